/*
 * give.h - give tenures to a slot's new primary after it returns, before a
 * stop, or when the owners change.
 */
#ifndef REPLICA_GIVE_H
#define REPLICA_GIVE_H

#include "replica/replica.h"

struct keeper;

/* Send GIVE for the slots that have another primary and no write in flight.
 * Without `has_heirs` there are none. Return when to try the rest again. */
int64_t give_all(struct keeper *keeper, bool has_heirs);
/* Apply a GIVE frame. Return false if it is malformed. Any worker, without a
 * lock. */
bool give_take(struct replica *replica, uint32_t from, struct bytes payload,
               int64_t wall_ms);

/* Publish no further progress, so that this node stays RETURNING. */
void keeper_resign(struct keeper *keeper);
/* Undo keeper_resign. */
void keeper_resume(struct keeper *keeper);
/* Return true if no tenure is left that another owner is about to inherit. */
bool keeper_has_resigned(struct keeper *keeper);

/* Return true if the member is reachable, in sync and not stopping. */
static inline bool
keeper_may_inherit(const struct replica *replica, uint32_t number)
{
    return (replica_health(replica, number) &
            (PEER_REACHABLE | PEER_RETURNING)) == PEER_REACHABLE;
}

/* The slot's owners changed. If that makes this node its primary, wait for the
 * previous one to finish its writes. `old` may be NULL. Slot locked. */
void give_expect(struct keeper *keeper, uint32_t slot,
                 const struct ring_list *old, const struct ring_list *list);

/* Return true if this node was the last to hold or ask for the tenure, as far
 * as it knows. That includes a tenure that a restarted owner's ceiling has
 * ended, because such a promise names no successor. Slot locked. */
static inline bool
give_is_last_holder(const struct replica *replica, uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];

    return state->promised_to == replica->self ||
           (state->promised_to == RING_NOBODY &&
            state->promised.bits != replica->ceiling.bits);
}

/* Return true if a former primary must renew its tenure, which ended without a
 * successor, to finish the writes that it has begun. Slot locked. */
static inline bool
give_is_finishing(const struct replica *replica, uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];

    return state->is_wanted && !replica_is_still(replica, slot, false) &&
           (state->promised_to == replica->self ||
            state->promised_to == RING_NOBODY);
}

#endif
