/*
 * wants.h - the values that this node must fetch from other nodes.
 *
 * A record of a large collection is only a header, and that of an uncommitted
 * multi-key write only a reference. When merging one returns STORE_PENDING, the
 * caller adds a want here, and the keeper fetches the value (repair/pull.h).
 * Any thread may call these; a slot lock may be held.
 */
#ifndef REPLICA_WANTS_H
#define REPLICA_WANTS_H

#include "replica/replica.h"

enum {
    WANTS_MAX = 1024,
    WANT_DELAY_MS = 10,    /* the missing changes may be on another link */
    WANT_FAILED_MS = 1000, /* how long wants_have_failed() remembers */
};

/* A private copy of a want, for the keeper. */
struct want {
    uint64_t id;
    uint32_t from, slot;
    uint64_t hash;
    struct buf record;      /* the header or reference, encoded */
    struct stamp tenure;    /* that came with it */
    struct stamp forgotten; /* the slot's forgotten-through at that time */
    bool is_adopted;        /* see replica_adopt() */
};

struct wants *wants_new(void);
void wants_free(struct wants *wants);

/* The slot must be locked. If the table is full, the want fails at once. */
void wants_add(struct replica *replica, uint32_t from,
               const struct store_key *key, const struct record *header,
               struct stamp tenure, bool is_adopted, int64_t wall_ms);
/* Return true while a whole copy of the key is being fetched. */
bool wants_is_copying(struct replica *replica, uint64_t hash);
/* A comparison of a slot is complete only when the first is false and the
 * second has not become true. */
bool wants_are_pending(struct replica *replica, uint32_t from, uint32_t slot);
bool wants_have_failed(struct replica *replica, uint32_t slot, int64_t wall_ms);

/* ---- for the keeper ---- */

bool wants_are_waiting(const struct replica *replica);
/* Take the oldest want for a reference, or for a header, that is due and whose
 * key is not being fetched. The caller frees out->record. */
bool wants_take(struct replica *replica, bool is_reference, int64_t wall_ms,
                struct want *out);
void wants_set_copying(struct replica *replica, uint64_t id, bool is_copying);
/* Remove a taken want. One that was added again meanwhile waits for a new turn.
 */
void wants_finish(struct replica *replica, uint64_t id, bool has_failed,
                  int64_t wall_ms);

#endif
