/*
 * Each place has its own module.
 */
#include "coord/keyed.h"

#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/multi_key.h"
#include "coord/ordered/route.h"
#include "coord/route.h"
#include "coord/standin.h"
#include "coord/state.h"
#include "sets/sets.h"

static struct outcome
run_in_set(struct coord *coord, struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (UNLIKELY(coord->op != NULL && op_has(coord->op, OP_KEY_BY_KEY)))
        return multi_key_run(coord, call);
    if (set_route_is_bound(coord) || route_has_one_list(coord, keys, count))
        return set_route_run(coord, call,
                             sets_id(coord->ordered.sets, keys[0].slot));
    return multi_key_run(coord, call);
}

struct outcome
keyed_run(struct coord *coord, struct cmd_call *call)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    struct place place;
    uint32_t count;

    (void)cmd_located_keys(call, &count);
    if (UNLIKELY(count == 0 || coord_is_alone(coord)))
        return execute_local(coord, call);
    if (coord_is_ordered(coord) && replica_map(coord->replica) != NULL)
        return run_in_set(coord, call);
    place = route_place(coord, call, is_write);
    switch (place.kind) {
    case PLACE_HERE:
        return is_write ? execute_write(coord, call)
                        : execute_read(coord, call);
    case PLACE_THERE:
        return forward_call(coord, call, place.number, place.may_hedge);
    case PLACE_ACTING: return standin_run(coord, call);
    case PLACE_PARTS: return multi_key_run(coord, call);
    case PLACE_BEHIND: return route_wait_behind(coord, call);
    case PLACE_NOWHERE: break;
    }
    if (replica_map(coord->replica) != NULL) return route_wait(coord, call);
    /* loading takes longer than a client would wait */
    return execute_refuse(
        coord, call,
        "LOADING this node is starting and reaches no other; retry");
}
