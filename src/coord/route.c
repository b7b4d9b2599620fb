#include "coord/route.h"

#include "cluster/replication/host/sets.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/state.h"

enum { HOPS_QUICK = 3 }; /* after this many, a command rests before each hop */

bool
route_may_pass_on(const struct coord *coord, const struct routing *routing)
{
    return routing->asker.hops < HOPS_QUICK ||
           coord_now(coord) >= routing->asker.rested_ms;
}

uint32_t
route_primary(const struct coord *coord, uint32_t slot)
{
    return sets_primary(coord->ordered.sets, slot);
}

bool
route_are_together(const struct coord *coord, uint32_t slot, uint32_t other)
{
    return sets_id(coord->ordered.sets, slot) ==
           sets_id(coord->ordered.sets, other);
}

bool
route_has_one_set(const struct coord *coord, const struct store_key *keys,
                  uint32_t count)
{
    const struct ring_map *map =
        coord_has_bus(coord) ? ring_view_map(coord->view) : NULL;
    uint32_t i;

    for (i = 1; map != NULL && i < count; i++) {
        if (!route_are_together(coord, keys[0].slot, keys[i].slot))
            return false;
    }
    return true;
}

/* Only the primary is certain to have all acknowledged writes. */
bool
route_has_whole_slot(const struct coord *coord, uint32_t slot)
{
    return route_primary(coord, slot) == coord_self(coord);
}

struct outcome
route_wait(struct coord *coord, struct routing *routing, struct cmd_call *call,
           enum wait_reason reason)
{
    if (!op_keep_call(coord, routing, call))
        return outcome_of(routing->op, OUTCOME_FAILED);
    op_note_slots(routing->op, call);
    return outcome_wait(routing->op, reason);
}
