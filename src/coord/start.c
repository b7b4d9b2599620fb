/*
 * The only place that maps enum cmd_route to modules.
 */
#include "coord/start.h"

#include "coord/execute.h"
#include "coord/frames.h"
#include "coord/keyed.h"
#include "coord/minority.h"
#include "coord/one_set/move.h"
#include "coord/one_set/own_reads.h"
#include "coord/one_set/route.h"
#include "coord/queue/abandoned.h"
#include "coord/route.h"
#include "coord/scatter/atomic_flush.h"
#include "coord/scatter/flush_all.h"
#include "coord/scatter/flush_survey.h"
#include "coord/scatter/keyspace.h"
#include "coord/scatter/wait_replicas.h"
#include "coord/scatter/wait_synced.h"
#include "coord/search/search.h"
#include "coord/search/serve.h"
#include "coord/txn/cross.h"
#include "coord/txn/finishing.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/participant.h"
#include "coord/txn/phases.h"
#include "coord/txn/transaction.h"
#include "storage/store/moving.h"
#include "storage/txn/walks.h"

static bool
walks_all_slots(const struct cmd_spec *spec)
{
    return (spec->route >= CMD_ROUTE_READ_ALL &&
            spec->route <= CMD_ROUTE_FLUSH_ALL) ||
           spec->route == CMD_ROUTE_PEER_READ;
}

/* Return true if the command must see acknowledged writes, but meets no locks.
 * A SCAN checks this for each step. */
static bool
needs_finished_commits(const struct cmd_call *call)
{
    enum cmd_route route = call->spec->route;

    return route == CMD_ROUTE_PEER_WAIT || route == CMD_ROUTE_PEER_READ ||
           route == CMD_ROUTE_READ_ALL;
}

/* Return true for a command of the transaction that holds all keys. */
static bool
has_lock(const struct routing *routing, const struct cmd_call *call)
{
    return call->client->quorum.w == REQUEST_W_OF_HOLDER ||
           atomic_flush_is_inner(routing->asker.parent);
}

/* On a single node, a command over all keys has met a transaction's lock. It
 * runs on its op, which cannot wait for a flush in the background. */
static struct outcome
run_after_lock(struct coord *coord, struct routing *routing,
               struct cmd_call *call)
{
    struct leases *leases = &coord->env->shared->leases;
    struct outcome outcome;

    if (set_locks_has_stuck_lock(coord))
        return execute_refuse(coord, routing, call, ALL_KEYS_BUSY_ERROR);
    /* Without a bus, nothing else stops its timeout. */
    if (routing->op != NULL) op_extend(coord, routing->op);
    if (routing->op == NULL || !walks_begin(leases, call->store))
        return route_wait(coord, routing, call, WAIT_FLUSH);
    call->is_in_exec = true;
    outcome = execute_local(coord, routing, call);
    walks_end(leases);
    return outcome;
}

static struct outcome
serve_flush(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    return call->spec->flags & CMD_WRITE
               ? set_route_flush(coord, routing, call)
               : flush_survey_serve(coord, routing, call);
}

static struct outcome
start_keyless(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    bool must_wait = walks_all_slots(call->spec) && !has_lock(routing, call);
    struct outcome outcome;

    if (minority_stops_clients(coord) &&
        minority_stops(coord, routing, call, &outcome))
        return outcome;
    /* A search pauses, so it needs an op on a single node too. */
    if (call->spec->route == CMD_ROUTE_SEARCH)
        return search_run(coord, routing, call);
    if (call->spec->route == CMD_ROUTE_PEER_SEARCH)
        return search_serve(coord, routing, call);
    if (coord_is_alone(coord) && routing->asker.parent != NULL)
        return transaction_run_local(coord, routing, call);
    if (coord_is_alone(coord) && cmd_is_over_all_keys(call->spec))
        return run_after_lock(coord, routing, call);
    if (coord_is_alone(coord) || ring_view_map(coord->view) == NULL)
        return execute_local(coord, routing, call);
    if (must_wait && set_locks_has_stuck_lock(coord))
        return execute_refuse(coord, routing, call, ALL_KEYS_BUSY_ERROR);
    /* Other nodes may have switched to the next rules. */
    if (must_wait && store_is_switching(coord->store))
        return route_wait(coord, routing, call, WAIT_OWNERSHIP);
    if (needs_finished_commits(call) &&
        finishing_is_awaited(coord, routing->op))
        return finishing_wait(coord, routing, call);
    if (must_wait && !(call->spec->flags & CMD_WRITE) &&
        atomic_flush_is_locking(coord))
        return route_wait(coord, routing, call, WAIT_FLUSH);
    if ((must_wait || call->spec->route == CMD_ROUTE_READ_SLOT) &&
        !(call->spec->flags & CMD_WRITE) && own_reads_delay_listings(coord))
        return route_wait(coord, routing, call, WAIT_OWN_WRITE);
    switch (call->spec->route) {
    case CMD_ROUTE_READ_ALL: return keyspace_read(coord, routing, call);
    case CMD_ROUTE_SCAN: return keyspace_scan(coord, routing, call);
    case CMD_ROUTE_FLUSH_DB:
        return flush_all_run(coord, routing, call, call->client->db);
    case CMD_ROUTE_FLUSH_ALL: return flush_all_run(coord, routing, call, -1);
    case CMD_ROUTE_WAIT:
        return wait_synced_is_for(call->spec)
                   ? wait_synced_run(coord, routing, call)
                   : wait_replicas_run(coord, routing, call);
    case CMD_ROUTE_PEER_READ: return keyspace_serve(coord, routing, call);
    case CMD_ROUTE_PEER_FLUSH: return serve_flush(coord, routing, call);
    case CMD_ROUTE_PEER_WAIT:
        return wait_synced_is_for(call->spec)
                   ? wait_synced_serve(coord, routing, call)
                   : wait_replicas_serve(coord, routing, call);
    case CMD_ROUTE_PEER_MOVE:
        return set_route_run(coord, routing, call, set_move_target(call));
    case CMD_ROUTE_READ_SLOT:
        if (routing->asker.parent != NULL) break;
        return keyspace_read_slot(coord, routing, call);
    case CMD_ROUTE_SEARCH:
    case CMD_ROUTE_PEER_SEARCH:
    case CMD_ROUTE_BY_KEYS:
    case CMD_ROUTE_SPLIT:
    case CMD_ROUTE_BATCH:
    case CMD_ROUTE_WINDOW:
    case CMD_ROUTE_WATCH:
    case CMD_ROUTE_EXEC:
    case CMD_ROUTE_STAGE:
    case CMD_ROUTE_COMMIT:
    case CMD_ROUTE_SELECT: break;
    }
    return routing->asker.parent != NULL
               ? transaction_run_local(coord, routing, call)
               : execute_local(coord, routing, call);
}

struct outcome
start_command(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    ASSERT(routing->op == NULL || routing->op->step == STEP_RETRY);
    if (spec->route == CMD_ROUTE_BATCH)
        return set_route_batch(coord, routing, call);
    if (UNLIKELY(spec->route == CMD_ROUTE_WINDOW))
        return set_route_window(coord, routing, call);
    if (routing->op != NULL && abandoned_may_be_op(coord, routing->op) &&
        !op_has(routing->op, OP_HAS_RUN) &&
        abandoned_may_cancel(coord, call, routing->op))
        return abandoned_restart(coord, call, routing->op);
    if (UNLIKELY(routing->op != NULL && op_has(routing->op, OP_CROSS)))
        return cross_run(coord, routing, call);
    if (UNLIKELY(spec->route == CMD_ROUTE_STAGE))
        return participant_stage(coord, routing, call);
    if (phase_of(call) != PHASE_NONE) {
        return coord_is_alone(coord) || ring_view_map(coord->view) == NULL
                   ? execute_refuse_branch(coord, routing, call, BRANCH_LOST)
                   : set_route_phase(coord, routing, call);
    }
    if (spec->route == CMD_ROUTE_WATCH)
        return transaction_watch(coord, routing, call);
    if (spec->key_shape != CMD_KEYS_NONE)
        return keyed_run(coord, routing, call);
    if (spec->route == CMD_ROUTE_EXEC)
        return transaction_exec(coord, routing, call);
    return start_keyless(coord, routing, call);
}
