/*
 * slot_move.h - the rules by which a slot passes from one set to the next.
 *
 * A slot's history is a series of moves, numbered from 1. In each, one set logs
 * an adoption, then writes, and finally a seal. The next move starts from the
 * keys at that seal, which are its *base*. The base of move 1 is empty.
 *
 * A node can be in both sets, but has the slot's keys only once. So there are
 * two records. The host logs them together with the keys. README has the steps.
 */
#ifndef REPLICA_SET_SLOT_MOVE_H
#define REPLICA_SET_SLOT_MOVE_H

#include "replica/set/set.h"

/* What one set's log says of a slot. A repair copies it. Zero: never adopted.
 */
struct slot_claim {
    uint64_t move;
    struct position base; /* the previous move's seal */
    struct position adoption;
    struct position seal; /* zero until then */
};

/* What a node's keys of a slot are. `move` never decreases. */
struct slot_copy {
    uint64_t move;
    struct position base; /* zero if unknown */
    struct position seal; /* the keys are those at this seal; zero if none */
    bool is_complete;     /* it has, or once had, the whole base */
    bool is_written;      /* in this move, so its adoption has committed */
};

#define SLOT_COPY_EMPTY ((struct slot_copy){.move = 1, .is_complete = true})

/* ---- The node's copy ---- */

/* Move `move` has begun from the committed seal `base`. A copy at that seal
 * becomes the base. Any other older copy becomes incomplete. */
void slot_copy_advance(struct slot_copy *copy, uint64_t move,
                       struct position base);
/* Advance if the set's seal has committed. Call it when the commit index moves.
 */
void slot_copy_observe(struct slot_copy *copy, const struct slot_claim *claim,
                       const struct rset_info *set);
/* A set without this node has committed its adoption in `move`. Returns true if
 * the keys may be dropped, or filled in advance for the next move. */
bool slot_copy_discard(struct slot_copy *copy, uint64_t move);

/* Return true if the keys are exactly the base of `move`. */
bool slot_copy_is_base(const struct slot_copy *copy, uint64_t move);
/* Return true if keys may be taken from any copy that is the base of `move`.
 * Check it for each key, and set is_complete after the last. */
bool slot_copy_lacks_base(const struct slot_copy *copy, uint64_t move);

/* ---- Commands ---- */

/* Ask after rset_poll_read() has returned true. */
bool slot_may_read(const struct slot_copy *copy,
                   const struct slot_claim *claim);
/* Return true if the primary may append a write or the seal. */
bool slot_may_write(const struct slot_copy *copy,
                    const struct slot_claim *claim,
                    const struct rset_info *set);
/* Return true if the primary may append the adoption in `move`. */
bool slot_may_adopt(const struct slot_copy *copy,
                    const struct slot_claim *claim, uint64_t move);

/* ---- Entries, at the primary and at followers ---- */

/* The answer to rset_host.can_apply for an adoption. */
bool slot_can_apply_adoption(const struct slot_copy *copy,
                             const struct slot_claim *adopted);
/* Returns true if a copy under repair must now fetch the keys. */
bool slot_apply_adoption(struct slot_copy *copy, struct slot_claim *claim,
                         const struct slot_claim *adopted);
/* Returns false if the keys belong to a later move, and must not change. */
bool slot_apply_write(struct slot_copy *copy, const struct slot_claim *claim);
void slot_apply_seal(struct slot_copy *copy, struct slot_claim *claim,
                     struct position seal, bool is_repairing);

/* ---- A set's repair, at the follower; `claim` is the primary's ---- */

/* Call it before any key, and again if the primary's copy, `source`, advances.
 * Returns true if the slot's keys must be compared. */
bool slot_begin_repair(struct slot_copy *copy, const struct slot_claim *claim,
                       const struct slot_copy *source);
/* Return true if the set's repair may read or replace these keys. */
bool slot_is_of_claim(const struct slot_copy *copy,
                      const struct slot_claim *claim);
void slot_end_repair(struct slot_copy *copy, const struct slot_claim *claim);
/* For rset_host.lead_from_mixed_copy: withdraw an adoption or a seal whose keys
 * the repair did not bring. Neither can have committed. */
void slot_abandon_repair(struct slot_copy *copy, struct slot_claim *claim,
                         struct position start);

#endif
