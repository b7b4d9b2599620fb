/*
 * A blocked command is a series of passes over its keys (pass.h).
 *
 *     start --> TAKING ---- a reply or an error ----> the client is answered
 *                |  ^ ^                                    ^
 *        nothing |  | +------ ready ------+                | timeout,
 *                v  | woken               |                | CLIENT UNBLOCK
 *               PARKED <--- nothing --- PROBING            |
 *                |  +---- each second ----^                |
 *                +-----------------------------------------+
 *
 * Events only mark a client as due and wake its session. The work is done in
 * the session's turn, after the event loop has checked that it is connected.
 */
#include "node/services/blocked/blocked.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "node/services/blocked/pass.h"
#include "node/services/blocked/renewals.h"
#include "node/services/blocked/wakeups.h"
#include "node/services/settings/access.h"
#include "redis/command/acl/permit.h"
#include "redis/command/data.h"
#include "redis/command/gates.h"

/* Serials start at the wall clock, so a restarted node does not repeat them. */
static uint64_t
next_serial(struct worker *worker)
{
    uint64_t *last = &blocked_clients(worker)->last_serial;

    return *last = max_u64(*last + 1, worker_env(worker)->wall_us);
}

/* A node that is stopping would take an element that it may never deliver. */
static bool
may_attempt(const struct worker *worker)
{
    const struct cmd_shared *shared = worker_shared(worker);
    const struct ring *ring = worker_ring(worker);

    return (!atomic_load(&shared->is_loading) ||
            (atomic_load(&shared->passes_on) &&
             worker_env(worker)->router != NULL)) &&
           (ring == NULL || ring_is_running(ring));
}

/* Without a router the first attempt is the client's own call, so a command
 * that finds something allocates nothing. */
static void
start_alone(struct cmd_call *call, bool has_key)
{
    static const struct listing_group all_keys;
    struct worker *worker = worker_of_call(call);
    struct attempt attempt = {.id = pending_id_of(worker, next_serial(worker))};
    struct reply *reply = call->reply;
    size_t start = reply->out.used;
    struct blocked *blocked = NULL;
    bool has_run;

    call->attempt = &attempt;
    has_run = cmd_execute(call, has_key) == CMD_DONE;
    call->attempt = NULL;
    if (has_run && attempt.is_blocked && !reply->is_broken &&
        reply->out.data[start] != '-') {
        reply->out.used = start;
        blocked = pending_new(call, attempt.id.serial);
    } else if (has_run) {
        gates_check_logged(call, start, cmd_may_write(call));
    }
    if (blocked != NULL) {
        pass_begin(blocked, TAKING);
        if (pass_take_notice(blocked, &all_keys, &attempt.notice)) {
            pending_park(blocked, blocked->pass.rest_ms);
        } else {
            data_no_memory(call);
            pending_finish(blocked, reply, start);
        }
    }
    attempt_deinit(&attempt);
}

static void
start_in_ring(struct cmd_call *call)
{
    struct blocked *blocked;

    if (call->env->router != NULL) cmd_tell_monitors(call);
    call->client->attempt_ticks = 0;
    blocked = pending_new(call, next_serial(worker_of_call(call)));
    if (blocked == NULL) return;
    blocked->is_uncounted = true;
    pass_begin_first(blocked);
    pass_run(blocked, call->reply);
}

bool
blocked_start(struct cmd_call *call, bool has_key)
{
    if (!attempt_is_needed(call->spec, call->args, call->arg_count))
        return false;
    if (call->env->router == NULL) {
        start_alone(call, has_key);
        if (call->result < CMD_REFUSED) return true; /* else a slot is leased */
    }
    /* Malformed arguments give no keys; the handler has the error for them. */
    if (!cmd_locate(call, has_key) || call->key_count == 0) return false;
    start_in_ring(call);
    return true;
}

/* The user may have lost the command or a key while the client waited. */
static bool
is_still_permitted(struct blocked *blocked, struct reply *reply)
{
    const struct cmd_call call = pending_call_of(blocked);
    size_t start = reply->out.used;
    struct permit_error error;

    if (!(call.client->flags & CLIENT_RESTRICTED) ||
        permit_call(&call, PERMIT_TOP_LEVEL, &error))
        return true;
    reply_error(reply, error.text);
    pending_finish(blocked, reply, start);
    return false;
}

/* Return true if every key's primary still has the client's registration. */
static bool
can_skip_probe(const struct blocked *blocked)
{
    const struct saved_call *command = &blocked->command;
    const struct pass *pass = &blocked->pass;
    struct worker *worker = blocked->worker;
    const struct cmd_env *env = worker_env(worker);

    if (env->router == NULL || atomic_load(&env->shared->is_loading) ||
        blocked->is_woken || pass->must_probe || pass->has_failed ||
        pass->is_ready || env->now_ms - pass->began_ms >= WAITERS_LIFE_MS / 2)
        return false;
    for (uint32_t i = 0; i < command->key_count; i++) {
        const struct sets *sets = ring_sets(worker_ring(worker));
        const struct listing *listing = &blocked->listings[i];
        uint32_t slot =
            store_key(env->shared->store, blocked->session->client.db,
                      command->args[command->first_key + i])
                .slot;

        if (!listing->is_listed || !sets_is_ordered(sets, slot) ||
            sets_primary(sets, slot) != listing->node ||
            !renewals_cover(worker, listing->node, pass->began_ms))
            return false;
        renewals_want(worker, listing->node);
    }
    return true;
}

void
blocked_continue(struct worker *worker, struct session *session)
{
    const struct cmd_router *router = worker_env(worker)->coordinator;
    struct blocked *blocked = session->blocked;
    bool is_due = blocked->is_due;

    access_review(worker);
    if ((session->client.flags & CLIENT_KILLED) || session->fetches > 0) return;
    blocked->is_due = false;
    /* An attempt that may take an element decides the outcome itself. */
    if (pending_is_over(blocked) &&
        !(blocked->pass.sent > 0 && blocked->pass.step == TAKING)) {
        if (blocked->pass.sent > 0)
            router->forget(router->self, &session->client);
        pending_finish_empty(blocked, worker_reply(worker));
        return;
    }
    if (blocked->pass.step == PARKED) {
        if (!is_due || !is_still_permitted(blocked, worker_reply(worker)))
            return;
        if (!may_attempt(worker)) {
            pending_park(blocked, SOON_MS);
            return;
        }
        if (can_skip_probe(blocked)) {
            pending_park(blocked, PROBE_MS);
            return;
        }
        pass_begin(blocked, blocked->is_woken && !pending_is_paused(blocked)
                                ? TAKING
                                : PROBING);
        (void)pass_aim_at(blocked, blocked->likely);
        pending_set_timer(blocked, INT64_MAX);
    }
    pass_run(blocked, worker_reply(worker));
}

static void
make_due(struct blocked *blocked)
{
    blocked->is_due = true;
    worker_wake(blocked->worker, blocked->session);
}

void
blocked_forget(struct session *session)
{
    pending_free(session->blocked);
}

bool
blocked_unblock(struct session *session, bool is_error)
{
    struct blocked *blocked = session->blocked;

    if (blocked == NULL || !pending_is_retry(blocked) ||
        pending_is_over(blocked))
        return false;
    blocked->ending = is_error ? END_ERROR : END_TIMEOUT;
    make_due(blocked);
    return true;
}

/* An attempt that registers and then runs again may take an element, and so
 * never send its notice. Only the WAKE tells of that registration. */
static void
note_listed(struct blocked *blocked, const struct wakeup *wake)
{
    const struct saved_call *command = &blocked->command;
    uint32_t i;

    for (i = 0; i < command->key_count; i++) {
        if (!bytes_equal(command->args[command->first_key + i], wake->key))
            continue;
        if (!blocked->is_woken || i < blocked->likely) blocked->likely = i;
        if (blocked->listings[i].is_listed) continue;
        blocked->listings[i].node = wake->from.node;
        blocked->listings[i].is_listed = true;
    }
}

static void
on_wake(struct worker *worker, const struct wakeup *wake)
{
    uint64_t serial = wake->from.serial;
    struct hash_link *link = hash_index_first(
        &blocked_clients(worker)->by_serial, hash_mix(serial, 0));

    for (; link != NULL; link = hash_index_next(link)) {
        struct blocked *blocked = CONTAINER_OF(link, struct blocked, by_serial);

        if (blocked->serial != serial) continue;
        note_listed(blocked, wake);
        blocked->is_woken = true;
        make_due(blocked);
        return;
    }
    wakeups_cancel(worker, wake->from.node, serial, wake->db, wake->key);
}

static void
blocked_on_letter(struct worker *worker, const struct letter *letter)
{
    struct wakeup wakeup;

    if (!wakeups_decode(letter->payload, &wakeup)) return;
    if (letter->kind == MAIL_WAKE) on_wake(worker, &wakeup);
    if (letter->kind == MAIL_CANCEL) wakeups_on_cancel(worker, &wakeup);
}

void
blocked_turn_end(struct worker *worker)
{
    struct timer_heap *timers = &blocked_clients(worker)->timers;
    struct timer *timer;

    while ((timer = timer_heap_first(timers)) != NULL &&
           timer->due_ms <= worker_env(worker)->now_ms) {
        timer_heap_cancel(timers, timer);
        make_due(CONTAINER_OF(timer, struct blocked, timer));
    }
}

static int64_t
blocked_deadline_ms(const struct worker *worker)
{
    const struct timer *timer =
        timer_heap_first(&blocked_clients(worker)->timers);

    if (mail_is_waiting(worker) ||
        waiters_has_touched(worker_shared(worker)->waiters))
        return worker_env(worker)->now_ms;
    return timer != NULL ? timer->due_ms : INT64_MAX;
}

static void
blocked_tick(struct worker *worker)
{
    struct session *session;

    if (worker_index(worker) == 0)
        waiters_expire(worker_shared(worker)->waiters,
                       worker_env(worker)->now_ms);
    if (blocked_clients(worker)->by_serial.count == 0 ||
        worker_env(worker)->router == NULL)
        return;
    renewals_tick(worker);
    if (!renewals_notice_ring_change(worker)) return;
    for (session = worker_sessions(worker); session != NULL;
         session = session->next) {
        if (session->blocked == NULL) continue;
        session->blocked->pass.must_probe = true;
        make_due(session->blocked);
    }
}

static void
blocked_release(struct node *node)
{
    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        struct blocked_clients *clients = blocked_clients(node_worker(node, i));

        timer_heap_deinit(&clients->timers);
        mem_free(clients->renewals);
    }
}

const struct service blocked_service = {
    .id = SERVICE_BLOCKED,
    .worker_bytes = sizeof(struct blocked_clients),
    .tick = blocked_tick,
    .deadline_ms = blocked_deadline_ms,
    .mail = {MAIL_WAKE, MAIL_CANCEL},
    .letter = blocked_on_letter,
    .release = blocked_release,
};
