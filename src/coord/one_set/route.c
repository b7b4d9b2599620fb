#include "coord/one_set/route.h"

#include "cluster/replication/host/transactions.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/minority.h"
#include "coord/one_set/direct_read.h"
#include "coord/one_set/flush.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/move.h"
#include "coord/one_set/own_reads.h"
#include "coord/one_set/read.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/sequences.h"
#include "coord/one_set/sloppy.h"
#include "coord/one_set/verdict.h"
#include "coord/one_set/waiting.h"
#include "coord/one_set/write.h"
#include "coord/queue/abandoned.h"
#include "coord/queue/batch.h"
#include "coord/quorum.h"
#include "coord/scatter/parts.h"
#include "coord/waits.h"
#include "coord/windows/format.h"
#include "redis/command/attempt.h"

enum { HOPS_MAX = 2 };

static bool
find_route(const struct coord *coord, uint64_t id, struct set_route *route)
{
    bool is_known;

    waiting_lock(coord);
    is_known = sets_route(coord->ordered.sets, id, route);
    sets_leave(coord->ordered.sets);
    return is_known;
}

static bool
is_other_and_usable(const struct coord *coord, uint32_t number)
{
    return number != RING_NOBODY && number != coord_self(coord) &&
           coord_link_is_usable(coord, number);
}

/* Return true for an op that only passes through this node. */
static bool
is_guest(const struct op *op)
{
    return op->is_write ? op->set.is_foreign : op->asker.hops > 0;
}

/* Return true if no primary can be hidden behind a broken link. */
static bool
reaches_all_survivors(const struct coord *coord, const struct ring_set *set)
{
    for (uint32_t i = 0; i < set->member_count; i++) {
        if (quorum_is_survivor(coord, set->members[i]) &&
            !coord_link_is_usable(coord, set->members[i]))
            return false;
    }
    return true;
}

/* Return true if too few members survive for waiting to make sense. */
static bool
is_hopeless(const struct coord *coord, const struct op *op,
            const struct cmd_call *call, const struct set_route *route)
{
    const struct ring_set *set = &route->set;
    uint32_t needed = set->quorum;

    if (!op->is_write)
        needed = (uint32_t)min_u64(needed, quorum_of_call(coord, call).r);
    /* The survivors have no primary, so they must be enough to elect one. */
    if (route->primary == RING_NOBODY && route->acting != RING_NOBODY &&
        reaches_all_survivors(coord, set))
        needed = (uint32_t)max_u64(needed, ring_set_election_quorum(set));
    return !route->is_waiting && verdict_lacks_members(coord, route, needed) &&
           ((op->is_write && op_has(op, OP_HAS_RUN)) ||
            !sloppy_has_hope(coord, op, call, set));
}

static struct outcome
pass_on(struct coord *coord, struct op *op, struct cmd_call *call,
        const struct set_route *route)
{
    uint32_t target = route->primary;
    int64_t until_ms;

    if (!is_other_and_usable(coord, target))
        target = is_guest(op) ? RING_NOBODY : set_scope_relay(coord, op, route);
    /* Nodes that disagree on the primary must not pass it in a circle. */
    if (is_guest(op) && (target == RING_NOBODY || op->asker.hops >= HOPS_MAX))
        return verdict_apply(coord, op, SET_AGAIN);
    if (route->primary == RING_NOBODY && is_hopeless(coord, op, call, route))
        return outcome_of(op, OUTCOME_FAILED);
    if (target == RING_NOBODY)
        return outcome_wait(op, route->is_waiting ? WAIT_NO_QUORUM
                                                  : WAIT_NO_PRIMARY);
    if (coord_link_is_backlogged(coord_link_to(coord, target))) {
        waits_stop_timeout(op, WAIT_LINK_FULL, coord_now(coord));
        return outcome_wait(op, WAIT_LINK_FULL);
    }
    /* The peer gets what remains of the deadline, and cannot know of delays. */
    until_ms = waiting_disturbed_until_ms(coord, op);
    if (op->asker.deadline_ms < until_ms) op->asker.deadline_ms = until_ms;
    /* A relay itself notices if its primary is replaced. A needless resend
     * would be answered without the messages of the first attempt. */
    op->set.asked_tenure =
        op->is_write && target != route->primary ? 0 : route->tenure;
    direct_read_begin(coord, op, call, route, target);
    return forward_call(coord, op, call, target);
}

/* `since` is 0 until an attempt is in doubt, and then the tenure that was known
 * before that attempt. */
static void
note_attempt(struct op *op, uint64_t tenure)
{
    if (!op_has(op, OP_HAS_RUN)) op->set.first_tenure = max_u64(tenure, 1);
    op->set.request.since = op_has(op, OP_HAS_RUN) ? op->set.first_tenure : 0;
}

/* Return true if a write that has not run should give its number back. */
static bool
must_start_again(const struct coord *coord, const struct op *op,
                 const struct cmd_call *call, const struct set_route *route)
{
    if (op->set.must_run_at != RING_NOBODY) return true;
    if (op_is_batch(op) &&
        (route->primary == RING_NOBODY || minority_stops_clients(coord) ||
         !sets_is_ordered(coord->ordered.sets, call->key.slot)))
        return true;
    return set_scope_is_lost(coord, op, quorum_of_call(coord, call)) ||
           sloppy_executor(coord, op, call, route) != RING_NOBODY;
}

/* A first attempt has been checked when it started, or joined its batch. */
static bool
resends_abandoned(struct coord *coord, const struct cmd_call *call,
                  struct op *op)
{
    if (LIKELY(!op_has(op, OP_HAS_RUN))) return false;
    return op->batch != NULL ? abandoned_check_batch(coord, op)
                             : abandoned_may_cancel(coord, call, op);
}

static struct outcome
run_write(struct coord *coord, struct op *op, struct cmd_call *call)
{
    struct set_route route;

    ASSERT(op->is_write && op->set.request.sequence != 0);
    op_set_restart(&op->set);
    /* The request that it follows has failed, and must not be overtaken. */
    if (!op->set.is_foreign && !sequences_refresh(coord, op)) {
        if (!op_has(op, OP_HAS_RUN))
            return verdict_apply(coord, op, SET_CANCELLED);
        op->set.must_cancel = true; /* an earlier attempt may still arrive */
    }
    /* If the first attempt has run, the primary still says so. Otherwise the
     * commands start again, and the abandoned ones are judged then. */
    if (resends_abandoned(coord, call, op)) op->set.must_cancel = true;
    /* With its set gone, nobody can tell if a write in doubt has run. */
    if (!find_route(coord, op->set.id, &route)) {
        return op->set.is_foreign || !op_has(op, OP_HAS_RUN)
                   ? verdict_apply(coord, op, SET_AGAIN)
                   : outcome_of(op, OUTCOME_FAILED);
    }
    if (!op->set.is_foreign && !op_has(op, OP_HAS_RUN) &&
        must_start_again(coord, op, call, &route))
        return verdict_apply(coord, op, SET_CANCELLED);
    if (!op->set.is_foreign) note_attempt(op, route.tenure);
    return route.primary == coord_self(coord)
               ? set_write_run(coord, op, call)
               : pass_on(coord, op, call, &route);
}

/* End a batch that has not run and never will. Its commands start again. */
static struct outcome
dissolve(struct coord *coord, struct op *op)
{
    if (op->batch == NULL) return verdict_apply(coord, op, SET_AGAIN);
    ASSERT(op->set.request.sequence == 0 && !op_has(op, OP_HAS_RUN));
    op->reply.used = 0;
    return outcome_of(op, OUTCOME_DONE);
}

static struct outcome
run_read(struct coord *coord, struct op *op, struct cmd_call *call)
{
    struct outcome outcome;
    struct set_route route;

    if (set_read_run(coord, op, call, &outcome)) return outcome;
    op_set_restart(&op->set);
    op->order.shown = (struct position){0};
    if (!find_route(coord, op->set.id, &route))
        return outcome_wait(op, WAIT_OWNERSHIP);
    if (!is_guest(op))
        route.primary = set_scope_reader(coord, op, call, &route);
    outcome = pass_on(coord, op, call, &route);
    if (UNLIKELY(op->was_dropped)) large_reads_note(coord, op);
    return outcome;
}

/* Each slot has its own stand-ins, and a reply names only one holder. A command
 * that cannot be split goes whole, since its stand-in may reach an owner. */
static bool
needs_several_standins(const struct coord *coord, const struct op *op)
{
    if (op->touched_count > PARTS_MAX ||
        (coord->env->limits.has_set_isolation &&
         settings_int(coord->env->shared->settings,
                      SETTING_MULTI_KEY_ISOLATION)))
        return false;
    for (uint32_t i = 1; i < op->touched_count; i++) {
        if (op->touched[i].slot != op->touched->slot) return true;
    }
    return false;
}

/* EXEC checks only the versions that WATCH saw. If it or a later read used a
 * fork, the read could be older than those, and EXEC would lose an update once
 * the quorum is back. Return true if the op has become strict for that. */
static bool
turns_strict(const struct coord *coord, struct op *op,
             const struct cmd_call *call)
{
    if (op->own.mode == MODE_STRICT || !own_reads_is_for_exec(op)) return false;
    if (!quorum_has_safe_key(coord, call)) {
        op_mark(op, OP_MAY_FORK);
        return false;
    }
    if (own_reads_leave_watch_early(coord, op)) return false;
    op->own.mode = MODE_STRICT;
    return true;
}

/* Return true if the command goes on without a quorum. */
static bool
try_sloppy(struct coord *coord, struct op *op, struct cmd_call *call,
           struct outcome *outcome)
{
    struct set_route route;
    uint32_t executor;

    if (!find_route(coord, op->set.id, &route)) return false;
    executor = sloppy_executor(coord, op, call, &route);
    if (op->set.must_run_at == OWN_WRITES_AT_STANDIN &&
        executor != RING_NOBODY && route.acting == RING_NOBODY)
        op->set.must_run_at = (uint16_t)executor;
    if (op->set.must_run_at != RING_NOBODY && op->set.must_run_at != executor) {
        *outcome = is_hopeless(coord, op, call, &route)
                       ? outcome_of(op, OUTCOME_FAILED)
                       : outcome_wait(op, WAIT_STANDIN);
        return true;
    }
    if (executor == RING_NOBODY || op_is_batch(op)) return false;
    /* A marked slot stays at its fork, and a guest must not go in a circle. */
    if (op->set.must_run_at == RING_NOBODY && op->asker.hops == 0 &&
        op->touched_count > 0 && is_other_and_usable(coord, route.relay))
        executor = route.relay;
    op_set_restart(&op->set);
    op->order.shown = (struct position){0};
    if (route.acting == RING_NOBODY && needs_several_standins(coord, op)) {
        /* A stand-in is chosen for no other command with several keys. */
        ASSERT(call->spec->route == CMD_ROUTE_SPLIT);
        op_mark(op, OP_KEY_BY_KEY);
        *outcome = outcome_of(op, OUTCOME_RUN_AGAIN);
    } else if (executor == coord_self(coord)) {
        *outcome = sloppy_run(coord, op, call, &route);
    } else if (op->asker.hops >= HOPS_MAX ||
               !coord_link_is_usable(coord, executor) ||
               coord_link_is_backlogged(coord_link_to(coord, executor))) {
        *outcome = outcome_wait(op, WAIT_STANDIN);
    } else {
        op->set.id = 0; /* its reply is no verdict of the set */
        *outcome = forward_call(coord, op, call, executor);
    }
    return true;
}

bool
set_route_is_bound(const struct op *op)
{
    return op != NULL && op->set.request.sequence != 0;
}

/* Return true, with the route, if a blocking read passes over nearer owners. */
static NOINLINE bool
goes_to_primary(const struct coord *coord, const struct op *op,
                const struct cmd_call *call, struct set_route *route)
{
    return !is_guest(op) && attempt_prefers_primary(call) &&
           quorum_of_call(coord, call).r > 1 &&
           find_route(coord, op->set.id, route) &&
           is_other_and_usable(coord, route->primary) &&
           ring_view_dc(coord->view, route->primary) ==
               ring_view_dc(coord->view, coord_self(coord));
}

/* The op has no number, so it follows no other request. */
static struct outcome
run_unbound(struct coord *coord, struct op *op, struct cmd_call *call,
            uint64_t id)
{
    bool is_first = !op_has(op, OP_HAS_TRIED), may_fork;
    struct outcome outcome;
    struct set_route route;

    ASSERT(!set_route_is_bound(op));
    op->set.id = id;
    op_mark(op, OP_HAS_TRIED);
    may_fork = op->touched_count == 0 || op->set.must_run_at != RING_NOBODY ||
               !sets_is_ordered(coord->ordered.sets, op->touched->slot);
    /* A script can also reach the fork of a key that it does not declare. */
    if (UNLIKELY(may_fork || (call->spec->flags & CMD_NESTS)) &&
        turns_strict(coord, op, call))
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    if (UNLIKELY(may_fork) && try_sloppy(coord, op, call, &outcome))
        return outcome;
    if (UNLIKELY(call->spec->flags & CMD_ATTEMPT) && is_first &&
        !op->is_write && goes_to_primary(coord, op, call, &route))
        return pass_on(coord, op, call, &route);
    if (!op->is_write) return run_read(coord, op, call);
    return !set_move_delays(coord, op, call) &&
                   sequences_open(coord, id, &op->set.request, 0)
               ? run_write(coord, op, call)
               : outcome_wait(op, WAIT_OWNERSHIP);
}

struct outcome
set_route_run(struct coord *coord, struct routing *routing,
              struct cmd_call *call, uint64_t id)
{
    bool is_bound = set_route_is_bound(routing->op);
    struct op *op = op_for_call(coord, routing, call);

    if (op->arg_count == 0 && !op_keep_args(op, call))
        return op_error(coord, op, "ERR out of memory");
    if (op->touched_count == 0) op_note_slots(op, call);
    op->set.holder = op->set.must_run_at = RING_NOBODY;
    if (UNLIKELY(own_writes_exist(coord->ordered.sets)) &&
        own_reads_must_wait(coord, call, op)) {
        op_set_restart(&op->set);
        return outcome_wait(op, WAIT_OWN_WRITE);
    }
    /* Only the set that has its number can recognize a resend. */
    if (is_bound) return run_write(coord, op, call);
    if (op_has(op, OP_HAS_TRIED)) {
        if (op->set.stage == STAGE_CONFIRMED && op->set.id == id)
            return run_unbound(coord, op, call, id);
        op_set_restart(&op->set);
        op->set.id = id;
    }
    if (id == 0) return outcome_wait(op, WAIT_OWNERSHIP);
    if (set_scope_is_lost(coord, op, quorum_of_call(coord, call)))
        return outcome_of(op, OUTCOME_FAILED);
    op->order.shown = (struct position){0};
    return run_unbound(coord, op, call, id);
}

struct outcome
set_route_batch(struct coord *coord, struct routing *routing,
                struct cmd_call *call)
{
    const struct sets *sets = coord->ordered.sets;
    struct op *op = routing->op;

    if (set_route_is_bound(op))
        return set_route_run(coord, routing, call, op->set.id);
    if (op->is_write || !sets_is_ordered(sets, call->key.slot) ||
        (op_has(op, OP_HAS_TRIED) && op->set.stage != STAGE_CONFIRMED))
        return dissolve(coord, op);
    return set_route_run(coord, routing, call, sets_id(sets, call->key.slot));
}

/* As for the phases of a transaction, below. */
static struct outcome
route_flush_step(struct coord *coord, struct routing *routing,
                 struct cmd_call *call, const struct flush_step *step)
{
    struct sets *sets = coord->ordered.sets;
    size_t start = call->reply->out.used;
    bool is_late;

    waiting_lock(coord);
    is_late = step->phase <= FLUSH_LOCK
                  ? ring_set_epoch(step->set) != sets_status(sets)->epoch
                  : transactions_have_ended(sets, step->set);
    sets_leave(sets);
    if (!is_late || set_route_is_bound(routing->op))
        return set_route_run(coord, routing, call, step->set);
    reply_int(call->reply, FLUSH_REFUSED);
    return execute_finish(coord, routing, call, start);
}

struct outcome
set_route_flush(struct coord *coord, struct routing *routing,
                struct cmd_call *call)
{
    uint64_t id = set_flush_target(coord, call);
    size_t start = call->reply->out.used;
    struct flush_step step;

    if (flush_is_step(call) && flush_step_read(call->args[1], &step))
        return route_flush_step(coord, routing, call, &step);
    if (id == 0)
        return execute_refuse(coord, routing, call,
                              "ERR malformed request from another node");
    if (set_route_is_bound(routing->op) ||
        ring_set_epoch(id) == sets_status(coord->ordered.sets)->epoch)
        return set_route_run(coord, routing, call, id);
    reply_raw(call->reply, PARTS_UNANSWERED); /* the round is repeated */
    return execute_finish(coord, routing, call, start);
}

/* A new record would only delay the seal of an old set. */
struct outcome
set_route_phase(struct coord *coord, struct routing *routing,
                struct cmd_call *call)
{
    struct branch_head head;
    bool has_ended;

    (void)branch_read_head(call->args[1], &head);
    if (set_route_is_bound(routing->op))
        return set_route_run(coord, routing, call, head.set);
    if (head.phase <= PHASE_DECIDE &&
        ring_set_epoch(head.set) != sets_status(coord->ordered.sets)->epoch)
        return execute_refuse_branch(coord, routing, call, BRANCH_LOST);
    waiting_lock(coord);
    has_ended = transactions_have_ended(coord->ordered.sets, head.set);
    sets_leave(coord->ordered.sets);
    return has_ended
               ? execute_refuse_branch(coord, routing, call, BRANCH_UNKNOWN)
               : set_route_run(coord, routing, call, head.set);
}

/* An old set takes no new hold or order. One that has ended has no order, so it
 * denies every piece. It may still have a piece's replies. */
struct outcome
set_route_window(struct coord *coord, struct routing *routing,
                 struct cmd_call *call)
{
    struct sets *sets = coord->ordered.sets;
    size_t start = call->reply->out.used;
    struct window_head head;
    bool is_late;

    if (!window_head_read(call->args[2], &head) || coord_is_alone(coord) ||
        ring_view_map(coord->view) == NULL)
        return execute_refuse(coord, routing, call,
                              "ERR malformed request from another node");
    if (set_route_is_bound(routing->op) || head.step == WINDOW_RUN)
        return set_route_run(coord, routing, call, head.set);
    waiting_lock(coord);
    is_late = head.step == WINDOW_ASK
                  ? transactions_have_ended(sets, head.set)
                  : ring_set_epoch(head.set) != sets_status(sets)->epoch;
    sets_leave(sets);
    if (!is_late) return set_route_run(coord, routing, call, head.set);
    reply_raw(call->reply,
              head.step == WINDOW_ASK ? WINDOW_EMPTY : WINDOW_REFUSED);
    return execute_finish(coord, routing, call, start);
}
