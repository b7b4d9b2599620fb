/*
 * loan.h - pass a tenure to another owner without an election.
 *
 * The slot must be locked.
 */
#ifndef REPLICA_LOAN_H
#define REPLICA_LOAN_H

#include "replica/replica.h"

struct handover {
    struct stamp
        stamp;       /* the new tenure, promised by the giver; or STAMP_NEVER */
    bool is_settled; /* the giver's copy was whole, so its promise counts */
    uint64_t digest; /* of the giver's copy */
};

/* Format: varint slot, u64 stamp, u8 is_settled, u64 digest. */
void handover_write(struct buf *out, uint32_t slot,
                    const struct handover *handover);
struct handover handover_read(struct wire_reader *reader, uint64_t *slot);

/* Reserve the slot for a loan to member `to`, which may be this node. Return
 * false if it is reserved for another loan or is itself borrowed. */
bool replica_keep_for(struct replica *replica, uint32_t slot, uint32_t to,
                      uint64_t loan);
/* End that reservation. Return false if it did not exist. */
bool replica_keep_end(struct replica *replica, uint32_t slot, uint32_t to,
                      uint64_t loan);

/* Give up the tenure and promise `to` a stamp above `above` and replica_top().
 * The stamp is STAMP_NEVER if the slot is not promised to this node or a write
 * awaits its reply. */
struct handover replica_hand_over(struct replica *replica, uint32_t slot,
                                  uint32_t to, struct stamp above,
                                  int64_t wall_ms);

enum taken {
    TAKEN_NOT,  /* refused, usually because a newer tenure is promised here */
    TAKEN_PART, /* too few promises: the keeper must ask the other owners */
    TAKEN,      /* OPEN or HELD */
};

/* Accept a tenure that member `from` has handed over. */
enum taken replica_take_over(struct replica *replica, uint32_t slot,
                             const struct ring_list *list, uint32_t from,
                             const struct handover *handover, int64_t wall_ms);
/* The stamp that a new tenure must exceed: the slot's promise or clock. */
struct stamp replica_top(const struct replica *replica, uint32_t slot);

#endif
