#include "coord/keyed.h"

#include "cluster/replication/host/sets.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/minority.h"
#include "coord/one_set/route.h"
#include "coord/queue/client_order.h"
#include "coord/route.h"
#include "coord/scatter/multi_key.h"
#include "coord/state.h"
#include "redis/command/key_locks.h"
#include "redis/command/scripting.h"
#include "redis/command/txn/nest.h"
#include "redis/command/txn/nested.h"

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

/* As a write, a script that cannot write would have its reply logged, and be
 * refused by a full disk. */
static bool
is_read_sent_as_write(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    return (spec->flags & CMD_WRITE) &&
           (scripting_is_eval(spec) || scripting_is_evalsha(spec)) &&
           call->env->shared->scripting->only_reads(call->env, spec,
                                                    call->args[1]);
}

/* Return true if a script that has stopped here can run in the only set. */
static bool
belongs_in_set(const struct coord *coord, const struct op *op,
               const struct cmd_call *call)
{
    const struct sets *sets = coord->ordered.sets;

    return op->asker.parent == NULL && local_nest_has_met_key(call->env) &&
           sets_status(sets)->total == 1 && sets_is_ordered(sets, 0) &&
           !minority_stops_clients(coord) &&
           (!is_read_sent_as_write(call) ||
            local_nest_has_met_listing(call->env)); /* cheaper than locking */
}

/* A script that declares no key starts here, so it needs no quorum unless it
 * touches one. Then it starts again, like a script that declares an unused key,
 * or else as a cross-node transaction. */
static struct outcome
run_keyless_script(struct coord *coord, struct routing *routing,
                   struct cmd_call *call)
{
    struct op *op = routing->op;

    if (op == NULL || !(set_route_is_bound(op) || op_has(op, OP_HAS_TRIED))) {
        struct outcome outcome = execute_local(coord, routing, call);

        op = outcome.op;
        if (outcome.kind != OUTCOME_RUN_AGAIN ||
            !belongs_in_set(coord, op, call))
            return outcome;
        op->history &= (uint16_t)~OP_CROSS;
        client_order_stop(op->asker.client);
    }
    return key_locks_add_placeholder(call)
               ? run_in_set(coord, routing, call)
               : op_error(coord, op, "ERR out of memory");
}

struct outcome
keyed_run(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct outcome outcome;
    uint32_t count;

    if (minority_stops_clients(coord) &&
        minority_stops(coord, routing, call, &outcome))
        return outcome;
    (void)cmd_located_keys(call, &count);
    if (UNLIKELY(coord_is_alone(coord)))
        return execute_local(coord, routing, call);
    if (UNLIKELY(count == 0))
        return nested_is_script(call->spec)
                   ? run_keyless_script(coord, routing, call)
                   : execute_local(coord, routing, call);
    return ring_view_map(coord->view) != NULL
               ? run_in_set(coord, routing, call)
               : run_at_any_peer(coord, routing, call);
}
