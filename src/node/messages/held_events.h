/*
 * held_events.h - hold the events of expiry and eviction until they are
 * committed.
 *
 * A primary that wakes from a freeze does not know yet that it was replaced. It
 * expires keys that clients have renewed at its successor. The entries for that
 * never commit, so their events are never sent.
 *
 * Expired hash fields change no key, so an entry is appended for their events.
 * It says up to which time they are announced. A successor goes on from there.
 *
 * Any thread may call these functions. The sets' lock guards the state.
 */
#ifndef NODE_MESSAGES_HELD_EVENTS_H
#define NODE_MESSAGES_HELD_EVENTS_H

#include "cluster/replication/host/sets.h"

struct held_events;
struct hub;

struct held_events *held_events_new(struct hub *hub);
/* Call it before the hub is freed. Accepts NULL. */
void held_events_free(struct held_events *held);

/* ---- for store_listener; `sets` is NULL on a single node ---- */

enum held_role {
    HELD_FOLLOWER,
    HELD_PRIMARY, /* its events must be held */
    HELD_ALONE,   /* there is no quorum to wait for */
};

enum held_role held_events_role(struct sets *sets, uint32_t slot);
/* With HELD_PRIMARY: hold the items of a loss. Return true if the key's
 * invalidation is held too. */
bool held_events_add(struct held_events *held, struct sets *sets,
                     enum store_loss why, const struct store_key *key,
                     struct bytes events);
enum store_pace held_events_pace(struct held_events *held, struct sets *sets,
                                 uint32_t slot);
struct store_announced held_events_announced(struct sets *sets, uint32_t slot);

/* ---- at the end of each worker's turn, without the sets' lock ---- */

bool held_events_exist(const struct held_events *held);
/* Send what has committed, and drop what this node can no longer commit. */
void held_events_turn(struct held_events *held, struct sets *sets,
                      struct sets_time time, int64_t skew_ms);

#endif
