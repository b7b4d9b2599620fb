/*
 * drop_events.h - delay the events of expiry and eviction until they are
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
#ifndef NODE_MESSAGES_DROP_EVENTS_H
#define NODE_MESSAGES_DROP_EVENTS_H

#include "cluster/replication/host/sets.h"

struct drop_events;
struct hub;

struct drop_events *drop_events_new(struct hub *hub);
/* Call it before the hub is freed. Accepts NULL. */
void drop_events_free(struct drop_events *drops);

/* ---- for store_listener; `sets` is NULL on a single node ---- */

enum drops_role {
    DROPS_FOLLOWER,
    DROPS_PRIMARY, /* its events must be delayed */
    DROPS_ALONE,   /* there is no quorum to wait for */
};

enum drops_role drop_events_role(struct sets *sets, uint32_t slot);
/* With DROPS_PRIMARY: delay the items of a loss. Return true if the key's
 * invalidation is delayed too. */
bool drop_events_add(struct drop_events *drops, struct sets *sets,
                     enum store_loss why, const struct store_key *key,
                     struct bytes events);
enum store_pace drop_events_pace(struct drop_events *drops, struct sets *sets,
                                 uint32_t slot);
struct store_announced drop_events_announced(struct sets *sets, uint32_t slot);

/* ---- at the end of each worker's turn, without the sets' lock ---- */

bool drop_events_exist(const struct drop_events *drops);
/* Send what has committed, and drop what this node can no longer commit. */
void drop_events_turn(struct drop_events *drops, struct sets *sets,
                      struct sets_time time, int64_t skew_ms);

#endif
