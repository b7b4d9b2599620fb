/*
 * waiting.h - STEP_IN_SET: wait for a set that runs on this node.
 *
 * A read first waits for a round of positions. Any command then waits for the
 * commit of what it wrote or saw. These functions need the sets' lock.
 */
#ifndef COORD_ONE_SET_WAITING_H
#define COORD_ONE_SET_WAITING_H

#include "cluster/replication/host/access.h"
#include "coord/op.h"
#include "coord/state.h"

/* Elections and retries extend a request to at most this many timeouts. */
enum { WAITING_TIMEOUTS_MAX = 30 };

static inline void
waiting_lock(const struct coord *coord)
{
    sets_enter(coord->ordered.sets,
               (struct sets_time){coord_now(coord), coord_wall(coord)});
}

/* Look at an op whose op->set describes the wait. If it must go on waiting, it
 * is in STEP_IN_SET afterwards. */
WARN_UNUSED struct outcome waiting_poll(struct coord *coord, struct op *op);

/* Wait in STEP_IN_SET for the next progress of the sets. */
WARN_UNUSED struct outcome waiting_go_on(struct coord *coord, struct op *op);

/* Return until when the op may be waiting for an election, or for its turn.
 * This needs no lock. */
int64_t waiting_disturbed_until_ms(const struct coord *coord,
                                   const struct op *op);

static inline bool
waiting_is_disturbed(const struct coord *coord, const struct op *op)
{
    return coord_now(coord) < waiting_disturbed_until_ms(coord, op);
}

/* A set can split between a command's routing and its execution. */
static inline bool
waiting_has_all_slots(const struct op *op, const struct local_set *local)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (!sets_has_slot(local, op->touched[i].slot)) return false;
    }
    return true;
}

/* For struct cmd_guard: wait for another member if one can replace the value.
 */
enum cmd_lost waiting_on_lost_value(void *self, bool is_stub);

/* For struct cmd_guard. `self` is a struct execution. */
struct timeline waiting_timeline(void *self);

/* If packets are lost in one direction, the members that no longer answer may
 * still be heard, and the set seems to have its quorum. Then only the age of an
 * op that awaits them shows the outage. Return true while its timeout should
 * stop for that. */
bool waiting_suggests_outage(const struct coord *coord, const struct op *op,
                             const struct local_set *local);

#endif
