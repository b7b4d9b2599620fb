/*
 * An attempt is:
 *
 *     lease the known keys --> run the body --> commit --> end the branches
 *
 * A short commit leaves out the leases (cross_short.h).
 *
 * The body is a script's handler, the commands of an EXEC, or one command. An
 * abandoned attempt has written nothing, unless has_committed says otherwise.
 */
#include "coord/txn/cross.h"
#include "coord/minority.h"

#include "base/ticks.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/one_set/own_reads.h"
#include "coord/one_set/waiting.h"
#include "coord/op_outbox.h"
#include "coord/queue/abandoned.h"
#include "coord/queue/client_order.h"
#include "coord/queue/late_delete.h"
#include "coord/queue/queue_item.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "coord/txn/cross_ahead.h"
#include "coord/txn/cross_commit.h"
#include "coord/txn/cross_copies.h"
#include "coord/txn/cross_dry.h"
#include "coord/txn/cross_effects.h"
#include "coord/txn/cross_lock.h"
#include "coord/txn/cross_placement.h"
#include "coord/txn/cross_plan.h"
#include "coord/txn/cross_preload.h"
#include "coord/txn/cross_scan.h"
#include "coord/txn/cross_short.h"
#include "coord/txn/cross_snapshot.h"
#include "coord/txn/cross_stage.h"
#include "coord/txn/key_locks.h"
#include "coord/waits.h"
#include "coord/windows/join.h"
#include "redis/command/acl/permit.h"
#include "redis/command/call_stats.h"
#include "redis/command/clock.h"
#include "redis/command/key_locks.h"
#include "redis/command/pubsub.h"
#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"
#include "redis/resp/reply_limit.h"

enum {
    FIBERS_KEPT = 256,
    FIRST_BYTES_MAX = 64 * 1024, /* of a buffer; it grows from there */
    SLICE_US = 2000,             /* of a script, before it gives way */
    SLICE_WORK = 1000, /* the same without a clock; a command is one unit */
    WORK_OF_PAUSE = 250,
};

static struct cross *
cross_of(struct nest *nest)
{
    return (struct cross *)nest;
}

static bool
is_exec(const struct cross *cross)
{
    return cross->call.spec->run == packed_run;
}

/* ---- scripts ---- */

static void
give_way(struct cross *cross, uint32_t work)
{
    if (cross->slice_us != cross->coord->env->wall_us) { /* a new turn */
        cross->slice_us = cross->coord->env->wall_us;
        cross->slice_ticks = ticks_now();
        cross->slice_work = 0;
    }
    cross->slice_work += work;
    if (ticks_off ? cross->slice_work >= SLICE_WORK
                  : (double)(ticks_now() - cross->slice_ticks) >
                        SLICE_US * ticks_per_us) {
        cross_sleep(cross, ticks_off);
        cross->slice_us = 0;
    }
}

/* Return false if the attempt was abandoned. */
static bool
locate(struct cross *cross, struct cmd_call *call)
{
    if (!cmd_locate(call, false)) cross_no_memory(cross);
    return cross_is_running(cross);
}

/* Return the execution time on all nodes, without the waits between them. */
static uint32_t
spent_so_far(const struct cross *cross)
{
    return cross->op->spent +
           call_stats_units(cross->coord->env,
                            ticks_now() - cross->resumed_ticks);
}

static void
answer_script(struct cross *cross, struct cmd_call *call)
{
    if (!locate(cross, call) || cross_ahead_answer(cross, call) ||
        cross_dry_run(cross, call))
        return;
    cross_plan(cross, call);
    if (!cross_copies_answer(cross, call)) {
        cross_stage(cross, NULL, 0);
        cross_ahead_note_staged(cross, call);
    }
    cross_reply(cross, call->reply);
    if (LIKELY(!cross_effects_are_due(cross))) return;
    cross_stage(cross, NULL, 0);
    cross_snapshot(cross);
    cross_effects_compact(cross);
}

static void
script_run(struct nest *nest, struct cmd_call *call)
{
    struct cross *cross = cross_of(nest);
    uint32_t before;

    give_way(cross, 1);
    cross_scan_lease_ahead(cross, call);
    before = spent_so_far(cross);
    cross->is_count_due = false;
    answer_script(cross, call);
    if (!cross->is_count_due || !cross_is_running(cross) ||
        !cross_plan_is_new(cross))
        return;
    call_stats_add(call, call_stats_ticks(spent_so_far(cross) - before));
}

static void
script_pause(struct nest *nest, bool must_wait)
{
    cross_dry_pause(cross_of(nest));
    if (must_wait) {
        cross_sleep(cross_of(nest), 1);
    } else {
        give_way(cross_of(nest), WORK_OF_PAUSE);
    }
}

static void
script_roll_back(struct nest *nest)
{
    cross_of(nest)->is_rolled_back = true;
}

/* Attempts commit independently, so each has its timeline to itself. */
static struct timeline
script_timeline(struct nest *nest)
{
    struct cross *cross = cross_of(nest);
    struct coord *coord = cross->coord;

    if (cross->timeline == 0) {
        cross->timeline = coord->idle_timeline != 0 ? coord->idle_timeline
                                                    : ++coord->last_timeline;
        coord->idle_timeline = 0;
    }
    return (struct timeline){TIMELINE_CROSS, cross->timeline};
}

static uint64_t
script_written_bytes(struct nest *nest)
{
    return cross_effects_written_bytes(cross_of(nest));
}

static const struct nest_ops CROSS_OPS = {.run = script_run,
                                          .pause = script_pause,
                                          .roll_back = script_roll_back,
                                          .timeline = script_timeline,
                                          .written_bytes = script_written_bytes,
                                          .commit_copies = CROSS_COMMIT_COPIES};

const struct op *
cross_op_of(struct nest *nest)
{
    return nest->ops == &CROSS_OPS ? cross_of(nest)->op : NULL;
}

static void
run_script(struct cross *cross, struct cmd_call *call)
{
    cross_stage(cross, NULL, 0);
    cross_reply(cross, &cross->reply);
    if (!cross_is_running(cross)) return;
    call->nest = &cross->nest;
    call->wall_ms = cross->wall_ms;
    call->reply->errors = 0;
    call->env->ticks = ticks_now();
    nest_run_script(call);
    cross_ahead_end(cross);
    if (cross_is_running(cross) && !cross->nest.is_dry)
        call_stats_note_nested(call);
}

/* ---- EXEC ---- */

/* Return the reply of a script that an earlier attempt rolled back, if any. */
static struct bytes
killed_reply(const struct cross *cross, uint32_t position)
{
    struct wire_reader reader = wire_reader(buf_bytes(&cross->killed));

    while (reader.at < reader.end) {
        uint64_t at = wire_varint(&reader);
        struct bytes reply = wire_bytes(&reader);

        if (at == position) return reply;
    }
    return bytes_of(NULL, 0);
}

/* A script that is rolled back restarts the EXEC, which then leaves it out. */
static void
run_queued_script(struct cross *cross, struct cmd_call *call, uint32_t position)
{
    struct bytes killed = killed_reply(cross, position);
    size_t start;

    cross_stage(cross, NULL, 0);
    cross_reply(cross, &cross->reply);
    start = cross->reply.out.used;
    if (killed.size > 0) {
        reply_raw(&cross->reply, killed);
        return;
    }
    run_script(cross, call);
    if (!cross->is_rolled_back || !cross_is_running(cross)) return;
    wire_put_varint(&cross->killed, position);
    wire_put_bytes(&cross->killed, buf_rest(&cross->reply.out, start));
    cross_abandon(cross, cross->reply.is_broken ? CROSS_FAILED : CROSS_RESTART);
}

/* Return false, with the error as its reply, if ACL rules refuse the command.
 */
static bool
is_permitted(struct cross *cross, const struct cmd_call *call)
{
    struct permit_error error;

    if (!(cross->client.flags & CLIENT_RESTRICTED) ||
        permit_call(call, PERMIT_EXEC, &error))
        return true;
    cross_stage(cross, NULL, 0);
    cross_reply(cross, &cross->reply);
    reply_error(&cross->reply, error.text);
    return false;
}

static void
run_exec(struct cross *cross, struct packed_reader *reader)
{
    const struct bytes *written = NULL;
    struct named_command command;
    uint32_t position = 0;

    reply_array(&cross->reply, reader->command_count);
    while (cross_is_running(cross) && packed_next_command(reader, &command)) {
        struct cmd_call call = {
            .env = cross->call.env,
            .client = &cross->client,
            .spec = command.spec,
            .args = command.args,
            .arg_count = command.arg_count,
            .reply = &cross->reply,
            .store = cross->call.store,
            .wall_ms = cross->wall_ms,
            .is_in_exec = true,
            .db_count = reader->db_count,
        };

        cross->client.db = command.db;
        position++;
        pubsub_note_queued(&call, &written);
        if (cross->nest.is_dry && !nested_is_script(command.spec)) {
            if (locate(cross, &call)) (void)cross_dry_run(cross, &call);
            continue;
        }
        if (!cross->nest.is_dry && !is_permitted(cross, &call)) continue;
        if (command.spec->flags & CMD_NESTS) {
            run_queued_script(cross, &call, position);
        } else {
            cross_plan(cross, &call);
        }
    }
    cross->client.db = reader->db;
}

/* Note the watched keys. Return the flags of all commands. */
static uint32_t
survey_exec(struct cross *cross, struct packed_reader reader)
{
    struct named_command command;
    struct watch_token token;
    struct store_key key;
    uint32_t flags = 0, at;

    while (packed_next_watched(&reader, &key, &token) &&
           (at = cross_add_key(cross, &key)) != KEY_SET_NONE) {
        cross_keys(cross)[at].is_watched = true;
        cross_keys(cross)[at].watch = token;
    }
    while (packed_next_command(&reader, &command)) {
        flags |= command.spec->flags;
        cross->lock.is_needed |= cmd_is_over_all_keys(command.spec);
        cross->needs_leases |=
            cross->lock.is_needed || !cross_short_takes(command.spec);
    }
    if (reader.commands_left > 0)
        cross_answer(cross, BYTES_LIT("-ERR malformed transaction from another "
                                      "node\r\n"));
    return flags;
}

/* ---- attempts ---- */

static void
set_flags(struct cross *cross, uint32_t flags)
{
    const struct cmd_call *call = &cross->call;

    cross->flags = flags & CMD_NESTS ? BRANCH_SCRIPT : 0;
    cross->needs_room = (flags & CMD_DENYOOM) != 0;
    if (flags & CMD_WRITE) cross->flags |= BRANCH_WRITES;
    if ((call->spec->flags & CMD_WRITE) &&
        (write_class_of(call->spec, call->args, call->arg_count) ==
             WRITE_CONDITIONAL ||
         quorum_guards_claim(cross->coord, call)))
        cross->flags |= BRANCH_CONDITIONAL;
}

/* Return where this node's provisional writes to the keys are. */
static uint32_t
await_own_writes(struct cross *cross)
{
    uint32_t place;

    while ((place = own_reads_locate(cross->coord, cross->key_set.keys,
                                     cross->key_set.count)) ==
               OWN_WRITES_PENDING &&
           !cross->is_cancelled)
        cross_sleep(cross, RETRY_MS);
    return place;
}

/* Return false if this node stays on too small a side to serve the client. */
static bool
await_half(struct cross *cross)
{
    struct coord *coord = cross->coord;
    const struct asker *asker = &op_root(cross->op)->asker;

    while (minority_stops_clients(coord) && asker->link == NULL &&
           minority_bars(coord, asker, &cross->call)) {
        if (!coord->view->awaits_others || cross->is_cancelled) return false;
        cross_sleep(cross, RETRY_MS);
    }
    return true;
}

static void
begin_attempt(struct cross *cross, uint8_t proto)
{
    struct coord *coord = cross->coord;
    uint32_t place;

    cross->ending = CROSS_RUNNING;
    cross->nest.is_abandoned = cross->is_rolled_back = false;
    cross->nest.is_dry = cross->nest.has_committed = false;
    cross_ahead_begin(cross);
    cross_scan_forget(cross);
    cross->reply.out.used = cross->outbox.used = 0;
    cross->reply.is_broken = false;
    cross->planned = 0;
    cross->timeline = 0;
    cross->reply.proto = cross->client.proto = proto;
    cross->client.db = cross->op->db;
    cross_reset(cross);
    cross_add_declared_keys(cross);
    if (!await_half(cross)) cross_abandon(cross, CROSS_FAILED);
    place = await_own_writes(cross);
    if (cross->is_cancelled || abandoned_check_op(coord, cross->op))
        cross_abandon(cross, CROSS_FAILED);
    if (cross_is_running(cross) && !coord_is_alone(coord) &&
        quorum_is_lost(coord, &cross->call))
        cross_abandon(cross, CROSS_FAILED);
    /* Through a relay, it could reach the primary before they do. */
    if (place != OWN_WRITES_ANYWHERE && cross->op->is_write &&
        (quorum_of_call(coord, &cross->call).mode == MODE_STRICT ||
         quorum_guards_claim(coord, &cross->call)))
        cross_abandon(cross, CROSS_RETRY);
}

static void
attempt(struct cross *cross)
{
    struct packed_reader reader = {.commands_left = 1, .call = &cross->call};
    struct cmd_call call = cross->call;
    uint32_t flags = call.spec->flags;

    if (is_exec(cross)) {
        (void)packed_open(&reader, &cross->call);
        flags = survey_exec(cross, reader);
    }
    set_flags(cross, flags);
    cross_lock_take(cross);
    cross_short_begin(cross);
    if (cross->is_short) {
        cross->wall_ms = cmd_clock_read(cross->coord->env);
    } else {
        cross_lease_all(cross);
        cross_dry_check_leases(cross);
    }
    if (is_exec(cross)) {
        run_exec(cross, &reader);
    } else if (flags & CMD_NESTS) {
        run_script(cross, &call);
    } else {
        cross_plan(cross, &call);
    }
    if (cross->is_rolled_back) {
        cross->outbox.used = 0;
        return;
    }
    if (cross->nest.is_dry) cross_dry_end(cross);
    cross_commit(cross);
    cross_reply(cross, &cross->reply);
    cross_commit_publish(cross);
    if (cross->timeline != 0 && cross_is_running(cross))
        cross->coord->idle_timeline = cross->timeline;
}

static void
run_attempts(struct cross *cross)
{
    struct coord *coord = cross->coord;
    int64_t give_up_ms = INT64_MAX, attempts_ms = 0;
    uint8_t proto = cross->op->proto;

    for (;;) {
        int64_t began_ms = coord_now(coord);

        /* A script would lease the new slot for a round trip per command. */
        if (cross_placement_begin(cross) && (cross->flags & BRANCH_SCRIPT) &&
            cross->killed.used == 0 && !op_has(cross->op, OP_OWNS_CLIENT)) {
            cross->ending = CROSS_NEEDLESS;
            return;
        }
        begin_attempt(cross, proto);
        attempt(cross);
        cross_tell_sites(cross, false);
        /* A commit has checked the lock already. */
        if (cross->ending != CROSS_RESTART)
            cross_lock_release(cross, !cross_has_writes(cross));
        if (cross->has_committed || cross_is_running(cross) ||
            cross->ending > CROSS_RETRY)
            return;
        stat_add(&coord->stats.transaction_restarts);
        /* A primary that reports a conflict is at work. */
        if (cross->ending != CROSS_RETRY) give_up_ms = INT64_MAX;
        if (cross->ending == CROSS_RESTART) continue;
        /* So is one at which the attempt has waited. */
        attempts_ms += coord_now(coord) - began_ms;
        if (give_up_ms == INT64_MAX) {
            give_up_ms = coord_now(coord) + coord->timeout_ms;
        } else if (attempts_ms < WAITING_TIMEOUTS_MAX * coord->timeout_ms) {
            give_up_ms += coord_now(coord) - began_ms;
        }
        if (coord_now(coord) >= give_up_ms &&
            !(coord_has_bus(coord) && waiting_is_disturbed(coord, cross->op)))
            return;
        cross_sleep(cross, RETRY_MS);
    }
}

static void
run_transaction(void *cross)
{
    run_attempts(cross);
    cross_lock_release(cross, false);
    cross_preload_end(cross);
    cross_commit_hold_reply(cross);
}

/* ---- on the worker's stack ---- */

static struct fiber *
take_fiber(struct coord *coord)
{
    return coord->fiber_count > 0 ? coord->fibers[--coord->fiber_count]
                                  : fiber_new();
}

static void
give_fiber(struct coord *coord, struct fiber *fiber)
{
    if (coord->fibers == NULL)
        coord->fibers = mem_must_array(NULL, FIBERS_KEPT, sizeof(void *));
    if (fiber != NULL && coord->fiber_count < FIBERS_KEPT) {
        coord->fibers[coord->fiber_count++] = fiber;
    } else {
        fiber_free(fiber);
    }
}

/* Return true if it has ended. The keys that it has located stay valid while it
 * waits, because other commands use another list. */
static bool
run_fiber(struct cross *cross)
{
    bool is_done;

    cross_swap_keys(cross, &cross->fiber_keys);
    is_done = fiber_resume(cross->fiber);
    cross_swap_keys(cross, &cross->fiber_keys);
    return is_done;
}

static void
cross_free(struct cross *cross)
{
    struct buf *buffers[] = {&cross->killed,     &cross->keys,
                             &cross->verdict,    &cross->sites,
                             &cross->steps,      &cross->moves,
                             &cross->step_keys,  &cross->log,
                             &cross->results,    &cross->answers,
                             &cross->outbox,     &cross->transfers,
                             &cross->spare_head, &cross->spare_commands,
                             &cross->lock.sets};
    uint32_t i;

    cross_drop_copies(cross);
    cross_ahead_free(cross);
    cross_scan_forget(cross);
    for (i = 0; i < ARRAY_LEN(buffers); i++)
        buf_deinit(buffers[i]);
    give_fiber(cross->coord, cross->fiber);
    cross->coord->cross_count--;
    cross->op->cross = NULL;
    key_locks_list_deinit(&cross->call_keys);
    key_locks_list_deinit(&cross->fiber_keys);
    key_set_deinit(&cross->key_set);
    reply_deinit(&cross->reply);
    client_deinit(&cross->client);
    mem_free(cross->args);
    mem_free(cross);
}

static void
reserve(struct buf *buf, size_t bytes)
{
    buf_must_reserve(buf, min_u64(bytes, FIRST_BYTES_MAX) + 64);
}

/* Most transactions have one command for each key, with a short reply. */
static void
reserve_buffers(struct cross *cross, size_t keys)
{
    enum { REPLY_BYTES = 8, SITES = 8 };

    reserve(&cross->log, cross->op->args.used);
    reserve(&cross->keys, keys * sizeof(struct cross_key));
    reserve(&cross->steps, keys * sizeof(struct cross_step));
    reserve(&cross->step_keys, keys * sizeof(uint32_t));
    reserve(&cross->results, keys * sizeof(struct cross_result));
    reserve(&cross->answers, keys * REPLY_BYTES);
    reserve(&cross->sites, min_u64(keys, SITES) * sizeof(struct cross_site));
}

/* Return false without memory. */
static bool
cross_new(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    struct cross *cross = op->cross = mem_must_zero(sizeof(*cross));
    struct wire_reader reader = wire_reader(buf_bytes(&op->args));
    uint32_t i;

    coord->cross_count++;
    cross->nest.ops = &CROSS_OPS;
    cross->coord = coord;
    cross->op = op;
    cross->renew_ms = coord_now(coord) + coord->timeout_ms / 4;
    cross->client.flags = CLIENT_AUTHENTICATED | CLIENT_PROXY | op->flags;
    if (op->user != NULL) cross->client.flags |= CLIENT_RESTRICTED;
    cross->client.user = user_retain(op->user);
    cross->client.quorum = op->own;
    reply_init(&cross->reply);
    cross->reply.most = coord_reply_most(coord, op->is_write);
    cross->fiber = take_fiber(coord);
    cross->args = mem_try(op->arg_count * sizeof(*cross->args));
    if (cross->fiber == NULL || cross->args == NULL) {
        cross_free(cross);
        return false;
    }
    for (i = 0; i < op->arg_count; i++)
        cross->args[i] = wire_bytes(&reader);
    reserve_buffers(cross, call->key_count);
    cross->call = (struct cmd_call){
        .env = coord->env,
        .client = &cross->client,
        .spec = call->spec,
        .args = cross->args,
        .arg_count = op->arg_count,
        .reply = &cross->reply,
        .store = coord->store,
    };
    fiber_prepare(cross->fiber, run_transaction, cross);
    return true;
}

/* Return true for a DEL that was stopped so that start_command() adapts it. */
static bool
is_late_delete(const struct cross *cross)
{
    return !cross_is_running(cross) && !cross->has_committed &&
           late_delete_replaces(cross->op->spec) &&
           abandoned_check_op(cross->coord, cross->op);
}

bool
cross_is_optional(const struct coord *coord, const struct op *op,
                  const struct cmd_call *call)
{
    if (call->spec->route != CMD_ROUTE_SPLIT ||
        coord->env->limits.has_set_isolation ||
        quorum_of_call(coord, call).mode == MODE_STRICT)
        return false;
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (window_lacks_quorum(coord, call->keys[i].slot)) return true;
    }
    return op != NULL && op->is_write && op->met_stuck_hold &&
           passage_suits_quorum(coord, call);
}

/* Unlike a branch, a part can go to a stand-in, and can pass a stuck hold. But
 * after STUCK_LOCK_ERROR one part would fail while the others are written. */
static bool
must_be_split(const struct cross *cross)
{
    const struct cmd_call *call = &cross->call;
    struct bytes verdict = buf_bytes(&cross->verdict);
    bool lacks_keys = cross->ending == CROSS_RETRY ||
                      (cross->ending == CROSS_ANSWERED &&
                       reply_is_error_of(verdict, "NOQUORUM ") &&
                       !reply_is_error_of(verdict, STUCK_LOCK_ERROR));

    return lacks_keys && !cross->has_committed &&
           !route_has_one_set(cross->coord, call->keys, call->key_count) &&
           cross_is_optional(cross->coord, cross->op, call);
}

static struct outcome
conclude(struct coord *coord, struct op *op)
{
    struct cross *cross = op->cross;

    op->met_stuck_hold =
        cross->ending == CROSS_ANSWERED &&
        reply_is_error_of(buf_bytes(&cross->verdict), STUCK_HOLD_ERROR);
    if (cross->ending == CROSS_NEEDLESS || is_late_delete(cross) ||
        must_be_split(cross)) {
        op->history &= (uint16_t)~OP_CROSS;
        waits_stop_timeout(op, WAIT_TURN, coord_now(coord));
        return outcome_wait(op, WAIT_TURN);
    }
    if (cross->has_committed && !cross_is_running(cross))
        op_mark(op, OP_HAS_RUN);
    if (cross->ending == CROSS_ANSWERED && !cross->has_committed) {
        op_set_reply(op, buf_bytes(&cross->verdict));
        return outcome_of(op, OUTCOME_DONE);
    }
    if (!cross_is_running(cross)) return outcome_of(op, OUTCOME_FAILED);
    cross_placement_learn(cross);
    if (op_has(op, OP_OWNS_CLIENT) && op->asker.client != NULL)
        op->asker.client->db = cross->client.db;
    op_outbox_add(op, buf_bytes(&cross->outbox));
    if (cross->reply.is_broken)
        return op_error(coord, op, reply_limit_error(op->is_write));
    op_set_reply(op, buf_bytes(&cross->reply.out));
    return outcome_of(op, OUTCOME_DONE);
}

/* Keep the branches, and whoever waits for the reply, from timing out. */
static void
keep_alive(struct coord *coord, struct cross *cross)
{
    if (coord_now(coord) < cross->renew_ms) return;
    cross->renew_ms = coord_now(coord) + coord->timeout_ms / 4 + 1;
    cross_tell_sites(cross, true);
    cross_lock_renew(cross);
    op_extend(coord, cross->op);
}

static void
set_renewal_timer(struct coord *coord, const struct cross *cross)
{
    op_set_timer(coord, cross->op,
                 (uint32_t)(cross->renew_ms - coord_now(coord)));
}

struct outcome
cross_resume(struct coord *coord, struct op *op)
{
    struct cross *cross = op->cross;
    struct outcome outcome;
    bool is_done;

    cross->resumed_ticks = ticks_now();
    keep_alive(coord, cross);
    is_done = run_fiber(cross);
    op->spent = spent_so_far(cross);
    if (is_done) {
        outcome = conclude(coord, op);
        cross_free(cross);
        return outcome;
    }
    if (cross->is_asleep) return outcome_none();
    parts_free(op->parts);
    op->parts = cross->round;
    op->parts->left = op->parts->count;
    cross->round = NULL;
    set_renewal_timer(coord, cross);
    return outcome_of(op, OUTCOME_SCATTER);
}

struct outcome
cross_timer(struct coord *coord, struct op *op)
{
    if (op->cross->is_asleep) return cross_resume(coord, op);
    cross_placement_give_way(op->cross);
    keep_alive(coord, op->cross);
    set_renewal_timer(coord, op->cross);
    return outcome_none();
}

void
cross_wake_publishers(struct coord *coord)
{
    uint64_t progress = lanes_progress(coord->env->shared->hub);

    if (LIKELY(progress == coord->cross_progress)) return;
    coord->cross_progress = progress;
    for (struct op *op = coord->oldest; op != NULL; op = op->newer) {
        if (op->cross != NULL && op->cross->is_publishing)
            op_set_timer(coord, op, 0);
    }
}

/* A node that is loading leaves it to a peer. */
static struct outcome
pass_on(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    uint32_t number = coord_link_pick(coord, 0);

    if (number != RING_NOBODY && !op_has(routing->op, OP_OWNS_CLIENT))
        return forward_call(coord, routing->op, call, number);
    return execute_refuse(coord, routing, call,
                          "LOADING this node is starting; retry");
}

struct outcome
cross_run(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    bool has_args = op_keep_call(coord, routing, call);
    struct op *op = routing->op;

    if (!has_args) return op_error(coord, op, "ERR out of memory");
    op_mark(op, OP_CROSS);
    op_note_slots(op, call);
    op->order.shown = (struct position){0};
    /* The session keeps waiting commands more cheaply than the queue. */
    if (!op_is_plain_exec(op) && !queue_item_may_overlap(op->asker.item))
        client_order_stop(op->asker.client);
    if (!coord_is_alone(coord) && ring_view_map(coord->view) == NULL) {
        client_order_stop(op->asker.client);
        return pass_on(coord, routing, call);
    }
    if (coord->cross_count == CROSSES_MAX) {
        client_order_stop(op->asker.client);
        op_mark(op, OP_WAS_BEHIND);
        return outcome_wait(op, WAIT_TXN_LIMIT);
    }
    if (!cross_new(coord, op, call))
        return op_error(coord, op, "ERR out of memory");
    stat_add(&coord->stats.cross_transactions);
    return op_scatter(coord, op, parts_new(JOIN_TRANSACTION, op->proto));
}

void
cross_free_all(struct coord *coord)
{
    struct op *op;

    for (op = coord->oldest; op != NULL; op = op->newer) {
        if (op->cross == NULL) continue;
        op->cross->is_cancelled = true;
        cross_abandon(op->cross, CROSS_FAILED);
        while (!run_fiber(op->cross))
            ;
        cross_free(op->cross);
    }
    while (coord->fiber_count > 0)
        fiber_free(coord->fibers[--coord->fiber_count]);
    mem_free(coord->fibers);
    coord->fibers = NULL;
}
