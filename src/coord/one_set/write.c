/*
 * Every reply of a write is logged with an entry, even an error. A later write
 * of the connection relies on that entry, and so does a resend. Only a first
 * attempt that a full disk refuses is not, since that would fill it further.
 */
#include "coord/one_set/write.h"

#include "command/attempt.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/one_set/changes.h"
#include "coord/one_set/early_reply.h"
#include "coord/one_set/flush.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/move.h"
#include "coord/one_set/parallel.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/sloppy.h"
#include "coord/one_set/stubs.h"
#include "coord/one_set/verdict.h"
#include "coord/one_set/waiting.h"
#include "coord/op_outbox.h"
#include "coord/quorum.h"
#include "coord/slot_waits.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/phases.h"
#include "replication/host/forks/sloppy.h"
#include "replication/host/pause.h"
#include "replication/host/read_leases.h"

enum { HOLD_MS = 1, HOLDS_MAX = 20 };

/* ---- Executing ---- */

static void
append(struct coord *coord, struct bytes reply, struct bytes changes,
       struct bytes notes)
{
    struct op_set *set = &coord->op->set;

    set->ticket = local_set_append_notes(coord->ordered.local, &set->request,
                                         reply, changes, notes);
    coord->ordered.has_appended = true;
}

static bool
is_batch_of_phases(const struct coord *coord)
{
    return op_is_batch(coord->op) && cmd_batch_has_phases(coord->env->batch);
}

static void
append_reply(struct coord *coord, const struct cmd_call *call,
             struct bytes changes)
{
    size_t start = coord->ordered.reply_start;
    struct buf notes = {0};

    execute_check_reply(call, start);
    if (UNLIKELY(call->spec->route == CMD_ROUTE_COMMIT))
        phases_note(coord, call, buf_rest(&call->reply->out, start), &notes);
    if (is_batch_of_phases(coord))
        phases_note_batch(coord, call, buf_rest(&call->reply->out, start),
                          &notes);
    append(coord, buf_rest(&call->reply->out, start), changes,
           buf_bytes(&notes));
    if (UNLIKELY(notes.room > 0)) buf_deinit(&notes);
}

static bool
enter(void *self, struct cmd_call *call)
{
    struct coord *coord = self;

    /* Phases have been screened one by one, and FINISH holds its locks. */
    if ((!is_batch_of_phases(coord) && !parallel_is_unlocked(coord, call)) ||
        !set_stubs_enter(coord, call))
        return false;
    write_changes_begin(coord, call, coord->ordered.standins.needed > 0);
    lock_yield();
    return true;
}

static bool
extend(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    struct cmd_call one = *call;

    one.keys = &call->keys[call->key_count - 1];
    one.key_count = 1;
    if (!sets_has_slot(coord->ordered.local, one.keys->slot) ||
        !parallel_is_unlocked(coord, &one) || !set_stubs_extend(call) ||
        quorum_of_call(coord, &one).w > coord->exec.quorum.w)
        return false;
    write_changes_extend(coord, call);
    return true;
}

/* The entry takes its position while the slots are locked. A script that needs
 * more slots has been undone, and waits for them without the sets' lock. */
static void
leave(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    bool is_complete = write_changes_end(coord, call);
    bool is_undone = call->wants_slots || call->is_spanning || call->is_refused;
    struct local_set *local = coord->ordered.local;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    bool was_taken;

    if (is_complete && is_undone) return;
    was_taken = execution_lock(local->sets);
    if (!is_complete && (is_undone || !coord->ordered.is_oversized))
        sets_note_damage(local);
    if (is_undone) execution_unlock(local->sets, was_taken);
    if (is_undone || local->is_damaged) return;
    if (!is_complete || coord->ordered.changes.used > 0)
        read_leases_note_keys(local, keys, count);
    if (is_complete) {
        append_reply(coord, call, buf_bytes(&coord->ordered.changes));
    } else {
        append_reply(coord, call, BYTES_LIT("\0")); /* only the flags */
        rset_drop_backlog(local->log);
    }
}

static void
execute_flush(struct coord *coord, struct cmd_call *call)
{
    struct buf notes = {0};

    if (!flush_step_ends_hold(call) &&
        phases_delay_flush(coord, coord->ordered.local))
        return;
    if (flush_is_step(call)) {
        flush_step_execute(coord, call, &notes);
    } else {
        set_flush_execute(coord, call, coord->ordered.local, false);
    }
    read_leases_note_changes(coord->ordered.local,
                             buf_bytes(&coord->ordered.changes));
    append(coord, buf_rest(&call->reply->out, coord->ordered.reply_start),
           buf_bytes(&coord->ordered.changes), buf_bytes(&notes));
    buf_deinit(&notes);
}

static bool
may_run_without_memory(void *coord, const struct cmd_call *one)
{
    return !(one->spec->flags & (CMD_DENYOOM | CMD_RENEWS | CMD_NESTS)) &&
           parallel_may_run(coord, one);
}

/* Return false if none of the batch's commands can run. */
static bool
screen_batch(struct coord *coord, struct cmd_call *call, bool is_refused)
{
    struct cmd_shared *shared = coord->env->shared;

    if (is_batch_of_phases(coord))
        return !is_refused && phases_screen_batch(coord, call);
    if (is_refused)
        return cmd_check_log(call) &&
               cmd_batch_screen(call, may_run_without_memory, coord);
    return (coord->ordered.sets->ledgers.prepares == 0 &&
            !parallel_must_wait(coord, call) && !leases_any(&shared->leases) &&
            !cmd_keys_are_moving(shared) &&
            store_external_count(coord->store) == 0) ||
           cmd_batch_screen(call, parallel_may_run, coord);
}

/* Return false if the call has no reply. */
static bool
execute_keyed(struct coord *coord, struct cmd_call *call, bool is_refused)
{
    const struct cmd_guard guard = {enter,  leave, coord, waiting_on_lost_value,
                                    extend, true};
    bool has_reply = false;

    parallel_begin(coord);
    call->is_spanning =
        op_is_batch(coord->op) && !screen_batch(coord, call, is_refused);
    if (op_is_batch(coord->op) ? !call->is_spanning
                               : !parallel_must_wait(coord, call)) {
        call->guard = &guard;
        call->wants_slots = false;
        has_reply = cmd_execute(call, true);
        call->guard = NULL;
    }
    execution_end(coord->ordered.sets);
    return has_reply;
}

/* With an entry afterwards, the call has its reply unless it is spanning. */
static void
execute(struct coord *coord, struct cmd_call *call, bool is_refused)
{
    const struct bytes nothing = bytes_of(NULL, 0);
    struct op_set *set = &coord->op->set;
    bool has_reply = true;

    if (set->must_cancel) {
        set->verdict = SET_CANCELLED;
        append(coord, nothing, nothing, nothing);
        return;
    }
    /* A prepare is refused instead, so that its other sets let go of theirs. */
    if (sets_are_paused(coord->ordered.sets) && phase_of(call) == PHASE_NONE &&
        !is_batch_of_phases(coord) && !flush_step_ends_hold(call)) {
        set->delayed_ms = coord_now(coord);
        return;
    }
    if (!is_refused && call->spec->route == CMD_ROUTE_PEER_FLUSH) {
        execute_flush(coord, call);
        return;
    }
    if (!is_refused && call->spec->route == CMD_ROUTE_PEER_MOVE) {
        if (flush_hold_of(coord->ordered.local) != NULL) return;
        set_move_execute(coord, call, coord->ordered.local);
        read_leases_note_changes(coord->ordered.local,
                                 buf_bytes(&coord->ordered.changes));
        append_reply(coord, call, buf_bytes(&coord->ordered.changes));
        return;
    }
    if (op_is_batch(coord->op) ||
        (!is_refused && (LIKELY(call->spec->route != CMD_ROUTE_COMMIT) ||
                         phases_admit(coord, call))))
        has_reply = execute_keyed(coord, call, is_refused);
    if (coord->ordered.has_appended || coord->ordered.local->is_damaged) return;
    if (!has_reply && call->is_spanning) {
        set->verdict = SET_SPANNING;
        append(coord, nothing, nothing, nothing);
    } else if (!has_reply && attempt_is_grouped(call)) {
        reply_error(call->reply, ATTEMPT_REGROUP);
        append_reply(coord, call, nothing);
    } else if (!has_reply && phases_needs_keys(call)) {
        if (set_locks_refuse_short(coord, coord->ordered.local, call))
            append_reply(coord, call, nothing);
    } else if (has_reply || execute_refuse_lost_lease(call) ||
               set_locks_refuse(coord, coord->ordered.local, call)) {
        append_reply(coord, call, nothing);
    } else if (set_move_holds(coord, call)) {
        set->verdict = SET_CANCELLED;
        append(coord, nothing, nothing, nothing);
    }
}

/* ---- Admission ---- */

/* Return false if a W above the commit quorum cannot be met now. */
static bool
count_copies(struct coord *coord, const struct local_set *local)
{
    const struct ring_set *set = local->set;
    const struct op *op = coord->op;
    uint32_t slot = op->touched_count > 0 ? op->touched->slot : local->slots[0];
    uint32_t w = ring_view_cap(coord->exec.quorum.w,
                               ring_map_list(ring_view_map(coord->view), slot));
    uint32_t usable = 0;
    struct copy_plan standins;

    coord->op->set.copies = (uint8_t)w;
    coord->ordered.standins.needed = 0;
    if (w <= set->quorum) return true;
    for (uint32_t i = 0; i < set->member_count; i++) {
        usable += coord_link_is_usable(coord, set->members[i]) &&
                  rset_follower(local->log, i).keeps_up;
    }
    if (usable >= w) return true;
    if (!sloppy_make_up(coord, set, usable, w, &standins)) return false;
    coord->op->set.copies = (uint8_t)usable;
    coord->ordered.standins = standins;
    return true;
}

/* Return true if the write that this one follows may be waiting here. */
static bool
may_be_behind(const struct coord *coord, const struct op *op)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (slot_waits_has_others(coord, op->touched[i].slot)) return true;
    }
    return false;
}

static enum rset_admission
admit(struct coord *coord, const struct local_set *local, struct bytes *reply)
{
    struct op_set *set = &coord->op->set;
    struct rset_request request = set->request;

    /* A first attempt cannot have run in any earlier tenure. */
    if (request.since == 0) request.since = UINT64_MAX;
    if (set->must_cancel) request.after = 0;
    request.is_urgent = set->must_cancel || op_is_branch(coord->op) ||
                        is_batch_of_phases(coord) ||
                        coord->op->spec->route == CMD_ROUTE_PEER_FLUSH;
    /* A resend can reach another worker while its first attempt executes. */
    if (execution_has_session(local, request.session) ||
        !count_copies(coord, local))
        return RSET_REFUSED;
    if (!set_scope_begin_write(coord, local)) return RSET_REFUSED;
    return rset_admit(local->log, &request, reply, &set->ticket);
}

static struct outcome
await_commit(struct coord *coord, struct op *op, const struct local_set *local)
{
    op->set.run = local->run;
    op->set.tenure = rset_info(local->log).tenure;
    op_set_advance(&op->set, STAGE_COMMITTING);
    return waiting_poll(coord, op);
}

/* The write's cells are provisional, so that stand-ins can deliver them. Return
 * false if they cannot be sent. */
static bool
ship_to_standins(struct coord *coord, struct local_set *local)
{
    const struct sloppy_site site = {coord->ordered.sets, local->set->id, local,
                                     false};
    struct op_set *set = &coord->op->set;

    if (LIKELY(coord->ordered.standins.needed == 0) ||
        coord->ordered.changes.used <= 1 || set->verdict != SET_DONE)
        return true;
    (void)sloppy_begin_write(&site, 0);
    set->shipment = sloppy_ship(&site, &coord->ordered.standins,
                                buf_bytes(&coord->ordered.changes));
    return set->shipment != NULL;
}

static bool
needs_exclusive_use(const struct coord *coord, const struct cmd_call *call)
{
    return lock_order.sets == SETS_HOLD_EXCLUSIVE ||
           call->spec->route == CMD_ROUTE_PEER_FLUSH ||
           call->spec->route == CMD_ROUTE_PEER_MOVE ||
           coord->ordered.standins.needed > 0 ||
           !rset_is_steady(coord->ordered.local->log);
}

static struct outcome
run_admitted(struct coord *coord, struct cmd_call *call,
             struct local_set *local, bool is_refused)
{
    struct op *op = coord->op;

    if (!local_set_may_write(local)) return outcome_wait(op, HOLD_MS);
    if (is_refused && op->set.request.since == 0 && !op->set.must_cancel &&
        local_set_lacks_space(local)) {
        if (op_is_batch(op)) return verdict_apply(coord, op, SET_AGAIN);
        execute_take_reply(op, call, coord->ordered.reply_start);
        return verdict_apply(coord, op, SET_NOT_RUN);
    }
    coord->ordered.local = local;
    coord->ordered.has_appended = false;
    coord->ordered.changes.used = 0;
    if (needs_exclusive_use(coord, call) || parallel_is_ruled_out(local)) {
        guard_exclude(coord->ordered.sets);
        sets_begin_write(coord->ordered.sets);
    }
    execute(coord, call, is_refused);
    if (local->is_damaged && lock_order.sets != SETS_HOLD_RETURNED)
        local_set_check(local); /* another member runs it */
    if (!coord->ordered
             .has_appended) /* a lease, a lock, or a value elsewhere */
        return outcome_wait(op, op->set.awaits_value ? HOLD_MS : RETRY_MS);
    execute_take_reply(op, call, coord->ordered.reply_start);
    op_mark(op, OP_HAS_RUN);
    if (!ship_to_standins(coord, local)) return outcome_of(op, OUTCOME_FAILED);
    early_reply_send(coord, op, local);
    return await_commit(coord, op, local);
}

/* A phase names its set, so it cannot be sent to another. */
static void
set_branch_reply(struct op *op, enum branch_result result)
{
    const char reply[] = {BRANCH_TAG, (char)result};

    op_set_reply(op, bytes_of(reply, sizeof(reply)));
}

/* Return true if the set has its quorum, but no space for further entries. */
static bool
is_congested(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.backlog_bytes > local->sets->config.backlog_max &&
           info.is_established &&
           rset_outage(local->log).acting == RSET_NO_OWNER;
}

static struct outcome
run_locked(struct coord *coord, struct cmd_call *call, bool is_refused)
{
    struct op *op = coord->op;
    struct local_set *local = sets_find(coord->ordered.sets, op->set.id);
    struct bytes reply = {0};

    if (local != NULL && local->is_damaged) local_set_check(local);
    if (local == NULL || !rset_info(local->log).holds_tenure)
        return verdict_apply(coord, op, SET_AGAIN);
    if (!waiting_has_all_slots(op, local)) {
        if (op->set.request.since == 0) {
            if (phase_of(call) == PHASE_NONE)
                return verdict_apply(coord, op, SET_CANCELLED);
            set_branch_reply(op, BRANCH_LOST);
            return verdict_apply(coord, op, SET_NOT_RUN);
        }
        op->set.must_cancel = true; /* unless it ran before its keys moved */
    }
    op->set.verdict = SET_DONE;
    switch (admit(coord, local, &reply)) {
    case RSET_EXECUTE: return run_admitted(coord, call, local, is_refused);
    case RSET_DUPLICATE:
        if (reply.size == 0) op->set.verdict = SET_CANCELLED;
        op_set_reply(op, reply);
        op_mark(op, OP_HAS_RUN);
        return await_commit(coord, op, local);
    case RSET_SEALED:
        if (phase_of(call) == PHASE_NONE) {
            op->set.verdict = SET_CANCELLED;
        } else {
            set_branch_reply(op, BRANCH_UNKNOWN);
        }
        op->set.copies = 0;
        return await_commit(coord, op, local);
    case RSET_UNCERTAIN:
        op_mark(op, OP_HAS_RUN);
        return outcome_of(op, OUTCOME_FAILED);
    case RSET_EARLY:
        if (may_be_behind(coord, op)) break;
        return verdict_apply(coord, op, SET_AGAIN);
    case RSET_REFUSED:
        if (!is_congested(local)) break;
        op->set.delayed_ms = coord_now(coord);
        return outcome_wait(op, HOLD_MS);
    }
    /* Only its own node can send it again with a later `answered`. */
    if (op->set.holds == HOLDS_MAX) return verdict_apply(coord, op, SET_AGAIN);
    op->set.holds++;
    return outcome_wait(op, HOLD_MS);
}

struct outcome
set_write_run(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    struct outcome outcome;
    bool is_refused, is_phase;

    if (op_is_batch(coord->op)) {
        if (!cmd_batch_locate(call))
            return verdict_apply(coord, coord->op, SET_AGAIN);
        op_note_slots(coord->op, call);
    }
    is_refused = !flush_step_ends_hold(call) && !write_changes_admit(call);
    if (phases_needs_keys(call)) is_refused = !phases_check_node(call);
    op_outbox_note_tracking(coord);
    coord->exec.quorum = quorum_of_call(coord, call);
    coord->ordered.reply_start = start;
    /* A phase is admitted by the ledger, which no other may change meanwhile.
     */
    is_phase = phase_of(call) != PHASE_NONE || is_batch_of_phases(coord);
    if (is_phase) lock_take(&coord->ordered.sets->phases);
    waiting_lock(coord);
    outcome = run_locked(coord, call, is_refused);
    sets_leave(coord->ordered.sets);
    if (is_phase) lock_drop(&coord->ordered.sets->phases);
    call->reply->out.used = start;
    return outcome;
}
