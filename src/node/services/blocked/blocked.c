/*
 * A blocked command is a series of passes over its keys. A pass is one attempt,
 * or in a ring several, if the keys are in several slots (listings.h). Those of
 * a stream command are under way together, in waves.
 *
 * From level 13, a pass takes effect at one instant. A wave is a bundle, which
 * runs in one window or not at all. A pop takes directly only from the keys of
 * its first attempt. For a later key it sends a bundle, which also keeps the
 * earlier keys empty. If bundles fail, a transaction over all keys decides.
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

#include "base/ascii.h"
#include "base/dlist.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "coord/queue/disconnect.h"
#include "coord/queue/order_rule.h"
#include "coord/windows/join.h"
#include "node/services/blocked/backlog.h"
#include "node/services/blocked/renewals.h"
#include "node/services/blocked/state.h"
#include "node/services/blocked/stream_replies.h"
#include "node/services/blocked/wakeups.h"
#include "node/services/service/api.h"
#include "node/services/settings/access.h"
#include "redis/command/acl/permit.h"
#include "redis/command/call_stats.h"
#include "redis/command/data.h"
#include "redis/command/gates.h"
#include "redis/command/saved_call.h"
#include "redis/resp/quorum_error.h"
#include "redis/resp/reply_limit.h"

enum { PROBE_MS = 1000, SOON_MS = 100, WAVE_MAX = 256, BUNDLES_MAX = 4 };

enum step { PARKED, PROBING, TAKING };
enum ending { END_NONE, END_TIMEOUT, END_ERROR };

struct pass {
    enum step step;
    bool is_split; /* else one attempt has all keys */
    bool is_exact;
    bool is_whole;     /* that attempt is a transaction */
    bool is_unbundled; /* its bundle has not run */
    /* Of an exact pop. 0 means none, as the first key needs no bundle. */
    uint32_t seen;            /* the first watched key that had something */
    uint32_t target;          /* the key that the bundle under way pops */
    uint32_t untried, oldest; /* no earlier key is untried, or asked */
    uint32_t sent; /* attempts whose replies come through the router */
    bool is_watching, has_more; /* see listings.h */
    bool is_ready;              /* a taking pass is to follow */
    bool has_failed, must_regroup;
    bool must_probe; /* renewing its registrations is not enough */
    int64_t began_ms;
    int64_t rest_ms; /* until the next probe, if it finds nothing */
};

struct blocked {
    struct hash_link by_serial;
    struct timer timer;
    struct worker *worker;
    struct session *session;
    uint64_t serial;
    struct saved_call command;
    struct pass pass;
    struct stream_replies gathered;
    struct buf verdict;  /* a reply that ends the command with this wave */
    bool is_too_large;   /* likewise */
    int64_t deadline_ms; /* 0: the command has not asked to block */
    enum ending ending;
    uint32_t likely;        /* the key that a pop expects to take from */
    uint8_t failed_bundles; /* since it was last parked */
    bool is_due, is_woken;
    bool is_key_by_key, is_uncounted;
    struct listing listings[]; /* by key */
};

static bool
is_retry(const struct blocked *blocked)
{
    return (blocked->session->client.flags & CLIENT_BLOCKED) != 0;
}

static struct waiter_id
id_of(const struct worker *worker, uint64_t serial)
{
    return (struct waiter_id){serial, mail_own_node(worker),
                              (uint8_t)worker_index(worker)};
}

/* Serials start at the wall clock, so a restarted node does not repeat them. */
static uint64_t
next_serial(struct worker *worker)
{
    uint64_t *last = &blocked_clients(worker)->last_serial;

    return *last = max_u64(*last + 1, worker_env(worker)->wall_us);
}

/* ---- creation and end ---- */

/* The reply of one attempt would not tell which mention an entry is for. */
static bool
is_repeated(const struct cmd_call *call, uint32_t key)
{
    for (uint32_t gap = 1; gap <= key && gap < LISTINGS_GROUP_MAX; gap++) {
        if (call->keys[key - gap].hash == call->keys[key].hash) return true;
    }
    return false;
}

static struct blocked *
blocked_new(struct cmd_call *call, uint64_t serial)
{
    size_t size =
        sizeof(struct blocked) + call->key_count * sizeof(struct listing);
    struct blocked *blocked = mem_try(size);

    if (blocked != NULL) memset(blocked, 0, size);
    if (blocked == NULL || !saved_call_init(&blocked->command, call)) {
        mem_free(blocked);
        data_no_memory(call);
        return NULL;
    }
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (call->keys[i].hash == session_of_call(call)->backlog_hash)
            blocked->likely = i;
        blocked->listings[i].slot = (uint16_t)call->keys[i].slot;
        blocked->listings[i].starts_attempt = blocked->command.has_ids &&
                                              call->env->router != NULL &&
                                              is_repeated(call, i);
    }
    blocked->worker = worker_of_call(call);
    blocked->session = session_of_call(call);
    blocked->serial = serial;
    blocked->session->blocked = blocked;
    call->client->flags |= CLIENT_WAITING;
    if (blocked_clients(blocked->worker)->by_serial.count == 0)
        blocked_clients(blocked->worker)->oldest_serial = serial;
    hash_index_add(&blocked_clients(blocked->worker)->by_serial,
                   &blocked->by_serial, hash_mix(serial, 0));
    return blocked;
}

static void
unlist(struct blocked *blocked, uint32_t key)
{
    const struct saved_call *command = &blocked->command;

    if (!blocked->listings[key].is_listed) return;
    wakeups_cancel(blocked->worker, blocked->listings[key].node,
                   blocked->serial, blocked->session->client.db,
                   command->args[command->first_key + key]);
}

/* Describe the client's own command, for those that only look at it. */
static struct cmd_call
call_of(const struct blocked *blocked)
{
    return (struct cmd_call){.env = worker_env(blocked->worker),
                             .client = &blocked->session->client,
                             .spec = blocked->command.spec,
                             .args = blocked->command.args,
                             .arg_count = blocked->command.arg_count,
                             .wall_ms = worker_env(blocked->worker)->wall_ms};
}

/* As on a single node, a command is charged what it does before it blocks. */
static void
count_once(struct blocked *blocked)
{
    struct cmd_call call = call_of(blocked);

    if (!blocked->is_uncounted) return;
    blocked->is_uncounted = false;
    call.reply = &(struct reply){0};
    call_stats_add(&call, call.client->attempt_ticks);
}

static void
blocked_free(struct blocked *blocked)
{
    struct worker *worker = blocked->worker;
    struct client *client = &blocked->session->client;
    uint32_t i;

    count_once(blocked);
    for (i = 0; i < blocked->command.key_count; i++)
        unlist(blocked, i);
    if (is_retry(blocked))
        metric_add(&worker_env(worker)->metrics.clients_blocked, (uint64_t)-1);
    client->flags &=
        ~(uint32_t)(CLIENT_WAITING | CLIENT_BLOCKED | CLIENT_REPLY_SKIPPED);
    blocked->session->blocked = NULL;
    timer_heap_cancel(&blocked_clients(worker)->timers, &blocked->timer);
    hash_index_remove(&blocked_clients(worker)->by_serial, &blocked->by_serial);
    saved_call_deinit(&blocked->command);
    stream_replies_deinit(&blocked->gathered);
    buf_deinit(&blocked->verdict);
    mem_free(blocked);
}

/* The client's reply is in `reply` from `start` on. */
static void
finish(struct blocked *blocked, struct reply *reply, size_t start)
{
    struct session *session = blocked->session;
    struct cmd_env *env = worker_env(blocked->worker);
    struct bytes text = buf_rest(&reply->out, start);

    if (text.size > 0 && text.data[0] == '-') {
        metric_add(&env->stats[blocked->command.spec->index].failed, 1);
        metric_add(&env->metrics.error_replies, 1);
        error_stats_note(&env->errors, text);
    }
    if (UNLIKELY(text.size >= env->limits.large_bytes)) {
        struct cmd_call call = call_of(blocked);

        call_stats_note_large(&call, 0, text.size);
    }
    if (session->client.flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIPPED))
        reply->out.used = start;
    session->out_largest = max_u64(session->out_largest, text.size);
    session->client.last_ms = env->now_ms;
    session->wants_more = session->is_stalled;
    /* Queue workers reconnect after a lost connection, but exit on an error. */
    if (reply_is_quorum_error(buf_rest(&reply->out, start)) &&
        disconnect_ends_blocking(worker_coord(blocked->worker),
                                 &session->client, text)) {
        reply->out.used = start;
        session->client.flags |= CLIENT_CLOSE;
        session->is_closing = true;
        session->wants_more = false;
    }
    blocked_free(blocked);
}

static bool
is_over(const struct blocked *blocked)
{
    return is_retry(blocked) &&
           (blocked->ending != END_NONE ||
            worker_env(blocked->worker)->now_ms >= blocked->deadline_ms);
}

static void
finish_empty(struct blocked *blocked, struct reply *reply)
{
    size_t start = reply->out.used;

    if (blocked->ending == END_ERROR) {
        reply_error(reply, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else {
        reply_null_array(reply);
    }
    finish(blocked, reply, start);
}

/* ---- passes ---- */

/* A move between slots may run on a node that only borrows its source. */
static bool
is_spanning_move(const struct blocked *blocked)
{
    return worker_env(blocked->worker)->router != NULL &&
           blocked->command.spans_slots &&
           attempt_is_move(blocked->command.spec);
}

static bool
is_paused(const struct blocked *blocked)
{
    const struct cmd_env *env = worker_env(blocked->worker);

    return is_retry(blocked) &&
           atomic_load(&env->shared->pause_until_ms) > env->now_ms &&
           ((blocked->command.spec->flags & CMD_WRITE) ||
            !atomic_load(&env->shared->pause_only_writes));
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

/* Such a pass reads no entry. In a window, it could fix `$` so late that it
 * misses an entry that was sent after it. */
static bool
only_fixes_ids(const struct saved_call *command)
{
    const struct bytes *ids =
        &command->args[command->first_key + command->key_count];

    for (uint32_t i = 0; command->has_ids && i < command->key_count; i++) {
        if (!bytes_equal(ids[i], BYTES_LIT("$"))) return false;
    }
    return command->has_ids;
}

/* A window or a transaction needs every quorum. */
static bool
may_be_exact(const struct blocked *blocked)
{
    const struct coord *coord = worker_coord(blocked->worker);

    for (uint32_t i = 0; i < blocked->command.key_count; i++) {
        if (window_lacks_quorum(coord, blocked->listings[i].slot)) return false;
    }
    return cmd_has_level(worker_shared(blocked->worker), FEATURE_LEVEL_13) &&
           !only_fixes_ids(&blocked->command) &&
           order_rule_is_chain(coord, &blocked->session->client);
}

static void
begin_pass(struct blocked *blocked, enum step step)
{
    bool is_split = worker_env(blocked->worker)->router != NULL &&
                    blocked->command.spans_slots &&
                    blocked->command.key_count > 1;

    blocked->pass =
        (struct pass){.step = step,
                      .is_split = is_split,
                      .is_exact = is_split && may_be_exact(blocked),
                      .began_ms = worker_env(blocked->worker)->now_ms,
                      .rest_ms = PROBE_MS};
    blocked->is_woken = false;
    for (uint32_t i = 0; i < blocked->command.key_count; i++)
        blocked->listings[i].state = KEY_UNTRIED;
}

/* Return true if that many keys, from the first on, cannot share an attempt. */
static bool
needs_several_attempts(const struct blocked *blocked, uint32_t count)
{
    return blocked->is_key_by_key ||
           !listings_share_attempt(blocked->listings, count,
                                   ring_sets(worker_ring(blocked->worker)));
}

static bool
may_bundle(const struct blocked *blocked)
{
    return blocked->pass.is_exact && blocked->pass.step == TAKING &&
           window_is_available(worker_coord(blocked->worker));
}

/* Make a pass that has just begun pop this key first, if that needs a bundle.
 */
static bool
aim_at(struct blocked *blocked, uint32_t key)
{
    if (key == 0 || key >= WAVE_MAX || blocked->command.has_ids ||
        !may_bundle(blocked) || !needs_several_attempts(blocked, key + 1))
        return false;
    blocked->pass.target = key;
    return true;
}

static void
begin_first_pass(struct blocked *blocked)
{
    /* A move must queue at its source before it takes anything. */
    begin_pass(blocked, is_spanning_move(blocked) ? PROBING : TAKING);
    if (blocked->pass.is_split && blocked->command.has_ids &&
        (blocked->command.spec->flags & CMD_WRITE) &&
        needs_several_attempts(blocked, blocked->command.key_count)) {
        /* Check every group before anything is delivered. */
        blocked->pass.step = PROBING;
        blocked->pass.is_ready = true;
    }
    (void)aim_at(blocked, blocked->likely);
}

static bool
is_unlisted(const struct blocked *blocked)
{
    return blocked->pass.step == TAKING &&
           (blocked->pass.is_whole || is_spanning_move(blocked));
}

static void
set_timer(struct blocked *blocked, int64_t due_ms)
{
    timer_heap_set(&blocked_clients(blocked->worker)->timers, &blocked->timer,
                   due_ms < blocked->deadline_ms ? due_ms
                                                 : blocked->deadline_ms);
}

static void
park(struct blocked *blocked, int64_t delay_ms)
{
    struct cmd_env *env = worker_env(blocked->worker);

    count_once(blocked);
    if (!is_retry(blocked)) metric_add(&env->metrics.clients_blocked, 1);
    blocked->session->client.flags |= CLIENT_BLOCKED;
    blocked->pass.step = PARKED;
    blocked->failed_bundles = 0;
    blocked->likely = 0;
    /* Timeouts are often whole seconds. A probe just before one is wasted. */
    if (delay_ms == PROBE_MS &&
        blocked->deadline_ms - env->now_ms <= PROBE_MS + SOON_MS)
        delay_ms += SOON_MS;
    set_timer(blocked, env->now_ms + delay_ms);
}

static void
finish_gathered(struct blocked *blocked, struct reply *reply)
{
    size_t start = reply->out.used;

    stream_replies_join(&blocked->gathered, reply);
    finish(blocked, reply, start);
}

static void
begin_whole_pass(struct blocked *blocked)
{
    blocked->pass = (struct pass){.step = TAKING,
                                  .is_whole = true,
                                  .began_ms = blocked->pass.began_ms,
                                  .rest_ms = PROBE_MS};
}

/* A WAKE that has come meanwhile still counts. */
static void
restart_pass(struct blocked *blocked)
{
    bool is_woken = blocked->is_woken;

    begin_pass(blocked, TAKING);
    blocked->is_woken = is_woken;
}

/* An element may have moved to a key that the pass had seen. That wakes the
 * client, but a short timeout can come first. */
static bool
must_confirm_empty(const struct blocked *blocked)
{
    return blocked->pass.is_exact && blocked->pass.step == TAKING &&
           !blocked->command.has_ids && !is_retry(blocked) &&
           !blocked->pass.has_failed &&
           blocked->deadline_ms - worker_env(blocked->worker)->now_ms <
               PROBE_MS / 2 &&
           needs_several_attempts(blocked, blocked->command.key_count);
}

/* Return true if another pass has begun. */
static bool
end_pass(struct blocked *blocked, struct reply *reply)
{
    const struct pass *pass = &blocked->pass;
    bool is_probe = pass->step == PROBING;

    if (blocked->gathered.count > 0) {
        finish_gathered(blocked, reply);
    } else if (is_over(blocked) || (!is_probe && blocked->deadline_ms == 0)) {
        finish_empty(blocked, reply);
    } else if (must_confirm_empty(blocked)) {
        begin_whole_pass(blocked);
        return true;
    } else if (is_probe && pass->is_ready && !is_paused(blocked)) {
        begin_pass(blocked, TAKING);
        return true;
    } else if (pass->has_failed || pass->is_ready) {
        park(blocked, SOON_MS);
    } else if (blocked->is_woken || is_unlisted(blocked)) {
        park(blocked, 0); /* it still has to register */
    } else {
        park(blocked, pass->rest_ms);
    }
    return false;
}

/* ---- attempts ---- */

/* An empty group stands for all keys. Return false without memory. */
static bool
take_notice(struct blocked *blocked, const struct listing_group *group,
            const struct notice *notice)
{
    int64_t now_ms = worker_env(blocked->worker)->now_ms;
    uint32_t count =
        group->count > 0 ? group->count : blocked->command.key_count;

    if (blocked->deadline_ms == 0) {
        /* The clock is rounded down, and a timeout must not come early. */
        blocked->deadline_ms =
            notice->timeout_ms == 0 || notice->timeout_ms >= INT64_MAX - now_ms
                ? INT64_MAX
                : now_ms + notice->timeout_ms + 1;
    }
    blocked->pass.has_more = notice->is_ready && blocked->pass.is_watching;
    if (notice->ready_key != 0 && notice->ready_key <= group->count) {
        uint32_t key = group->keys[notice->ready_key - 1];

        if (blocked->pass.seen == 0 || key < blocked->pass.seen)
            blocked->pass.seen = key;
        blocked->pass.has_more = false;
    }
    blocked->pass.is_ready |= notice->is_ready && !blocked->pass.is_watching;
    if (notice->retry_ms != 0 && notice->retry_ms < blocked->pass.rest_ms)
        blocked->pass.rest_ms = notice->retry_ms;
    /* A key that seemed to have something to take is not registered. */
    blocked->pass.must_probe |=
        notice->retry_ms != 0 || is_unlisted(blocked) ||
        (blocked->pass.step == TAKING &&
         (is_retry(blocked) || blocked->command.has_ids));
    renewals_want(blocked->worker, notice->node);
    for (uint32_t i = 0; i < count && !is_unlisted(blocked); i++) {
        uint32_t key = group->count > 0 ? group->keys[i] : i;
        struct listing *listing = &blocked->listings[key];

        if (listing->is_listed && listing->node != notice->node) {
            unlist(blocked, key);
            blocked->pass.must_probe = true; /* a CANCEL may be on its way */
        }
        listing->ticket = notice->ticket;
        listing->node = notice->node;
        listing->is_listed = true;
    }
    return saved_call_rewrite(&blocked->command, group->keys, group->count,
                              notice->rewrites);
}

/* Return true for an error that the client need not see. */
static bool
is_passing_error(const struct blocked *blocked, struct bytes text)
{
    if (!is_retry(blocked)) return false;
    if (ascii_starts_with(text, "-NOQUORUM") ||
        ascii_starts_with(text, "-LOADING") ||
        ascii_starts_with(text, "-BUSY "))
        return true;
    return blocked->pass.step == PROBING &&
           (ascii_starts_with(text, "-UNCERTAIN") ||
            ascii_starts_with(text, "-MISCONF"));
}

/* Keep the wave's first error. */
static bool
take_error(struct blocked *blocked, struct bytes text)
{
    blocked->pass.has_failed = true;
    /* The client must get the error of the first stream that has one. */
    if (blocked->command.has_ids && !blocked->is_key_by_key &&
        blocked->pass.step == PROBING && !is_retry(blocked) &&
        (ascii_starts_with(text, "-NOGROUP") ||
         ascii_starts_with(text, "-WRONGTYPE"))) {
        blocked->pass.must_regroup = true;
        return true;
    }
    return is_passing_error(blocked, text) || blocked->verdict.used > 0 ||
           buf_add(&blocked->verdict, text.data, text.size) == ERR_OK;
}

/* Take an attempt's reply out of `reply`. Return false if it is the client's.
 */
static bool
absorb(struct blocked *blocked, const struct listing_group *group,
       struct reply *reply, size_t start)
{
    struct bytes text = buf_rest(&reply->out, start);
    enum listing_state next = KEY_TRIED;
    struct notice notice;
    bool fits = true;

    blocked->session->fetch_tries = 0;
    if (reply->is_broken || text.size == 0 || blocked->is_too_large) {
        fits = false;
    } else if (attempt_read_notice(text, &notice)) {
        fits = take_notice(blocked, group, &notice);
    } else if (ascii_starts_with(text, "-" ATTEMPT_REGROUP)) {
        blocked->pass.must_regroup = true;
        next = KEY_UNTRIED;
    } else if (ascii_starts_with(text, "-" ATTEMPT_UNBUNDLED)) {
        blocked->pass.is_unbundled = true;
    } else if (text.data[0] == '-') {
        fits = take_error(blocked, text);
    } else if (group->count > 0 && blocked->command.has_ids) {
        fits = stream_replies_add(&blocked->gathered, &blocked->command, group,
                                  text) &&
               blocked->gathered.text.used <= reply->most;
    } else {
        if (blocked->pass.target != 0 && !is_retry(blocked))
            backlog_note(blocked->worker, blocked->session, &blocked->command,
                         blocked->pass.target);
        return false;
    }
    listings_settle(blocked->listings, group, next,
                    blocked->pass.has_more ? KEY_UNTRIED : next);
    blocked->is_too_large = !fits;
    reply->out.used = start;
    reply->is_broken = false;
    return true;
}

/* Return true if a key of an earlier attempt may have been filled meanwhile. */
static bool
only_watches(const struct blocked *blocked)
{
    const struct pass *pass = &blocked->pass;

    if (pass->target != 0) return pass->untried < pass->target;
    return pass->is_exact && pass->step == TAKING && pass->untried > 0 &&
           !blocked->command.has_ids;
}

/* Choose the keys of the next attempt, and return its `takes`. */
static uint8_t
choose_keys(struct blocked *blocked, struct listing_group *group)
{
    struct pass *pass = &blocked->pass;
    uint32_t most = blocked->is_key_by_key ? 1 : LISTINGS_GROUP_MAX;
    uint32_t end = blocked->command.key_count;
    uint8_t takes;

    group->count = 0;
    if (!pass->is_split) return 0;
    if (pass->target != 0) end = pass->target + (pass->untried == pass->target);
    takes = listings_choose(blocked->listings, pass->untried,
                            (uint32_t)min_u64(pass->untried + most, end),
                            ring_sets(worker_ring(blocked->worker)),
                            pass->step == TAKING && !blocked->command.has_ids);
    listings_group(blocked->listings, pass->untried, group);
    pass->is_watching = takes > 0 || only_watches(blocked);
    pass->has_more = false;
    return only_watches(blocked) ? 0 : takes;
}

/* Of the attempt whose keys have just been chosen. */
static uint8_t
flags_of(const struct blocked *blocked, const struct listing_group *group)
{
    const struct pass *pass = &blocked->pass;
    bool is_bundled =
        pass->target != 0 || (blocked->command.has_ids && may_bundle(blocked) &&
                              group->count < blocked->command.key_count);

    return (is_retry(blocked) ? ATTEMPT_RETRY : 0) |
           (pass->step == PROBING ? ATTEMPT_PROBE : 0) |
           (is_unlisted(blocked) ? ATTEMPT_UNLISTED : 0) |
           (pass->is_exact && pass->is_watching ? ATTEMPT_WATCHES : 0) |
           (is_bundled ? ATTEMPT_BUNDLED : 0);
}

enum sending { ANSWERED, SENT, FETCHING };

static enum sending
send_attempt(struct blocked *blocked, struct listing_group *group,
             struct reply *reply)
{
    const uint32_t silent = CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP;
    struct cmd_env *env = worker_env(blocked->worker);
    struct client *client = &blocked->session->client;
    uint32_t was_silent = client->flags & silent;
    uint8_t takes = choose_keys(blocked, group);
    struct attempt attempt = {
        .flags = flags_of(blocked, group),
        .id = id_of(blocked->worker, blocked->serial),
        .ticket = blocked->listings[blocked->pass.untried].ticket,
        .takes = takes,
    };
    struct saved_call *command = &blocked->command;
    uint32_t arg_count = saved_call_select(command, group->keys, group->count);
    char header[ATTEMPT_HEADER_BYTES];
    struct cmd_call call = {
        .env = env,
        .client = client,
        .spec = attempt_wrap(&attempt, command->spec, header,
                             command->attempt_args),
        .args = command->attempt_args,
        .arg_count = arg_count,
        .reply = reply,
        .store = env->shared->store,
        .wall_ms = env->wall_ms,
    };

    if (blocked->pass.step == TAKING && !gates_check_log(&call))
        return ANSWERED;
    if (env->router == NULL) {
        enum cmd_result result = cmd_execute(&call, false);

        if (result == CMD_DONE) return ANSWERED;
        if (result == CMD_FETCHING) return FETCHING;
    }
    client->flags &= ~silent; /* or the router would drop the reply */
    client->is_bundling = (attempt.flags & ATTEMPT_BUNDLED) != 0;
    env->coordinator->run(env->coordinator->self, &call, false);
    client->is_bundling = false;
    client->flags |= was_silent;
    return client->op_count > blocked->pass.sent ? SENT : ANSWERED;
}

static bool
has_untried(struct blocked *blocked)
{
    struct pass *pass = &blocked->pass;
    uint32_t count = blocked->command.key_count;

    pass->untried =
        listings_find(blocked->listings, pass->untried, count, KEY_UNTRIED);
    return pass->is_split && pass->untried < count;
}

static bool
wave_has_more(struct blocked *blocked)
{
    const struct pass *pass = &blocked->pass;

    if (pass->target != 0)
        return has_untried(blocked) && pass->untried <= pass->target;
    return blocked->command.has_ids && pass->sent < WAVE_MAX &&
           !pass->must_regroup && has_untried(blocked);
}

/* The three steps of a wave return false if the client must wait, or has been
 * answered and `blocked` is freed. */
static bool
send_wave(struct blocked *blocked, struct reply *reply)
{
    struct pass *pass = &blocked->pass;
    size_t start = reply->out.used;
    struct listing_group group;

    worker_env(blocked->worker)->ticks = ticks_now();
    pass->oldest = pass->untried;
    do {
        enum sending result = send_attempt(blocked, &group, reply);

        if (result == FETCHING) {
            listings_settle(blocked->listings, &group, KEY_UNTRIED,
                            KEY_UNTRIED);
            return false;
        }
        if (result == SENT) {
            pass->sent++;
        } else if (!absorb(blocked, &group, reply, start)) {
            finish(blocked, reply, start);
            return false;
        }
    } while (wave_has_more(blocked));
    return true;
}

static bool
collect_wave(struct blocked *blocked, struct reply *reply)
{
    const struct cmd_router *router = worker_env(blocked->worker)->coordinator;
    struct client *client = &blocked->session->client;
    struct pass *pass = &blocked->pass;
    size_t start = reply->out.used;
    struct listing_group group;

    for (; pass->sent > 0; pass->sent--) {
        (void)router->collect(router->self, client, &reply->out, 0);
        if (client->op_count == pass->sent) return false;
        group.count = 0;
        if (pass->is_split) {
            pass->oldest = listings_find(blocked->listings, pass->oldest,
                                         blocked->command.key_count, KEY_ASKED);
            ASSERT(pass->oldest < blocked->command.key_count);
            listings_group(blocked->listings, pass->oldest, &group);
        }
        if (!absorb(blocked, &group, reply, start)) {
            finish(blocked, reply, start);
            return false;
        }
    }
    return true;
}

/* Go on key by key. Streams that have given entries are not read again. */
static void
regroup(struct blocked *blocked)
{
    blocked->is_key_by_key = blocked->command.spans_slots = true;
    if (blocked->gathered.count > 0) {
        blocked->pass.must_regroup = false;
        blocked->pass.untried = 0;
    } else if (is_retry(blocked)) {
        begin_pass(blocked, blocked->pass.step);
    } else {
        begin_first_pass(blocked);
    }
}

/* Return true if an exact pass must take in another way, and has begun that. */
static bool
change_way(struct blocked *blocked)
{
    uint32_t seen = blocked->pass.seen;

    if (is_over(blocked) || blocked->gathered.count > 0) return false;
    if (blocked->pass.is_unbundled) {
        /* A pop then looks again. A stream would find the same obstacle. */
        if (!blocked->command.has_ids &&
            ++blocked->failed_bundles < BUNDLES_MAX) {
            restart_pass(blocked);
            return true;
        }
    } else if (seen == 0 ||
               (has_untried(blocked) && blocked->pass.untried < seen)) {
        return false;
    } else {
        restart_pass(blocked);
        if (aim_at(blocked, seen)) return true;
    }
    begin_whole_pass(blocked);
    return true;
}

static bool
end_wave(struct blocked *blocked, struct reply *reply)
{
    bool is_write = (blocked->command.spec->flags & CMD_WRITE) != 0;
    size_t start = reply->out.used;

    if (blocked->pass.target != 0) blocked->session->backlog_hash = 0;
    blocked->pass.target = 0;
    /* Entries that were delivered from other streams must reach the client. */
    if (is_write && blocked->gathered.count > 0) blocked->verdict.used = 0;
    if (blocked->is_too_large) {
        reply_error(reply, reply_limit_error(is_write));
    } else if (blocked->verdict.used > 0) {
        reply_raw(reply, buf_bytes(&blocked->verdict));
    } else if (blocked->pass.must_regroup && !is_over(blocked)) {
        regroup(blocked);
        return !blocked->pass.is_split || has_untried(blocked);
    } else {
        return change_way(blocked) ||
               (!is_over(blocked) && has_untried(blocked)) ||
               end_pass(blocked, reply);
    }
    finish(blocked, reply, start);
    return false;
}

/* Run attempts until one has to be waited for, or the client is parked or
 * answered. */
static void
run_pass(struct blocked *blocked, struct reply *reply)
{
    do {
        if (blocked->pass.sent == 0 && !send_wave(blocked, reply)) return;
    } while (collect_wave(blocked, reply) && end_wave(blocked, reply));
}

/* ---- starting ---- */

/* Without a router the first attempt is the client's own call, so a command
 * that finds something allocates nothing. */
static void
start_alone(struct cmd_call *call, bool has_key)
{
    static const struct listing_group all_keys;
    struct worker *worker = worker_of_call(call);
    struct attempt attempt = {.id = id_of(worker, next_serial(worker))};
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
        blocked = blocked_new(call, attempt.id.serial);
    } else if (has_run) {
        gates_check_logged(call, start, cmd_may_write(call));
    }
    if (blocked != NULL) {
        begin_pass(blocked, TAKING);
        if (take_notice(blocked, &all_keys, &attempt.notice)) {
            park(blocked, blocked->pass.rest_ms);
        } else {
            data_no_memory(call);
            finish(blocked, reply, start);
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
    blocked = blocked_new(call, next_serial(worker_of_call(call)));
    if (blocked == NULL) return;
    blocked->is_uncounted = true;
    begin_first_pass(blocked);
    run_pass(blocked, call->reply);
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

/* ---- events ---- */

/* The user may have lost the command or a key while the client waited. */
static bool
is_still_permitted(struct blocked *blocked, struct reply *reply)
{
    const struct cmd_call call = call_of(blocked);
    size_t start = reply->out.used;
    struct permit_error error;

    if (!(call.client->flags & CLIENT_RESTRICTED) ||
        permit_call(&call, PERMIT_TOP_LEVEL, &error))
        return true;
    reply_error(reply, error.text);
    finish(blocked, reply, start);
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
    if (is_over(blocked) &&
        !(blocked->pass.sent > 0 && blocked->pass.step == TAKING)) {
        if (blocked->pass.sent > 0)
            router->forget(router->self, &session->client);
        finish_empty(blocked, worker_reply(worker));
        return;
    }
    if (blocked->pass.step == PARKED) {
        if (!is_due || !is_still_permitted(blocked, worker_reply(worker)))
            return;
        if (!may_attempt(worker)) {
            park(blocked, SOON_MS);
            return;
        }
        if (can_skip_probe(blocked)) {
            park(blocked, PROBE_MS);
            return;
        }
        begin_pass(blocked,
                   blocked->is_woken && !is_paused(blocked) ? TAKING : PROBING);
        (void)aim_at(blocked, blocked->likely);
        set_timer(blocked, INT64_MAX);
    }
    run_pass(blocked, worker_reply(worker));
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
    blocked_free(session->blocked);
}

bool
blocked_unblock(struct session *session, bool is_error)
{
    struct blocked *blocked = session->blocked;

    if (blocked == NULL || !is_retry(blocked) || is_over(blocked)) return false;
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
