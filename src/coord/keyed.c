#include "coord/keyed.h"

#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/one_set/route.h"
#include "coord/route.h"
#include "coord/scatter/multi_key.h"
#include "coord/state.h"
#include "replication/host/sets.h"

static struct outcome
run_in_set(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (UNLIKELY(routing->op != NULL && op_has(routing->op, OP_KEY_BY_KEY)))
        return multi_key_run(coord, routing, call);
    if (set_route_is_bound(routing->op) ||
        route_has_one_set(coord, keys, count))
        return set_route_run(coord, routing, call,
                             sets_id(coord->ordered.sets, keys[0].slot));
    return multi_key_run(coord, routing, call);
}

/* A node that has no map yet leaves the routing to a peer. */
static struct outcome
run_at_any_peer(struct coord *coord, struct routing *routing,
                struct cmd_call *call)
{
    uint32_t count, number;
    const struct store_key *keys = cmd_located_keys(call, &count);

    number = coord_link_pick(coord, count > 0 ? keys[0].slot : 0);
    if (number != RING_NOBODY)
        return forward_call(coord, op_for_call(coord, routing, call), call,
                            number);
    /* Loading takes longer than a client would wait. */
    return execute_refuse(
        coord, routing, call,
        "LOADING this node is starting and reaches no other; retry");
}

struct outcome
keyed_run(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    uint32_t count;

    (void)cmd_located_keys(call, &count);
    if (UNLIKELY(count == 0 || coord_is_alone(coord)))
        return execute_local(coord, routing, call);
    return ring_view_map(coord->view) != NULL
               ? run_in_set(coord, routing, call)
               : run_at_any_peer(coord, routing, call);
}
