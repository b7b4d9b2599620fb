#include "node/services/blocked/pass.h"

#include "base/ascii.h"
#include "base/err.h"
#include "base/ticks.h"
#include "cluster/replication/host/sets.h"
#include "coord/queue/order_rule.h"
#include "coord/windows/join.h"
#include "node/services/blocked/backlog.h"
#include "node/services/blocked/renewals.h"
#include "redis/command/gates.h"
#include "redis/resp/reply_limit.h"

enum { WAVE_MAX = 256, BUNDLES_MAX = 4 };

/* A move between slots may run on a node that only borrows its source. */
static bool
is_spanning_move(const struct blocked *blocked)
{
    return worker_env(blocked->worker)->router != NULL &&
           blocked->command.spans_slots &&
           attempt_is_move(blocked->command.spec);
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

void
pass_begin(struct blocked *blocked, enum step step)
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

bool
pass_aim_at(struct blocked *blocked, uint32_t key)
{
    if (key == 0 || key >= WAVE_MAX || blocked->command.has_ids ||
        !may_bundle(blocked) || !needs_several_attempts(blocked, key + 1))
        return false;
    blocked->pass.target = key;
    return true;
}

void
pass_begin_first(struct blocked *blocked)
{
    /* A move must queue at its source before it takes anything. */
    pass_begin(blocked, is_spanning_move(blocked) ? PROBING : TAKING);
    if (blocked->pass.is_split && blocked->command.has_ids &&
        (blocked->command.spec->flags & CMD_WRITE) &&
        needs_several_attempts(blocked, blocked->command.key_count)) {
        /* Check every group before anything is delivered. */
        blocked->pass.step = PROBING;
        blocked->pass.is_ready = true;
    }
    (void)pass_aim_at(blocked, blocked->likely);
}

static bool
is_unlisted(const struct blocked *blocked)
{
    return blocked->pass.step == TAKING &&
           (blocked->pass.is_whole || is_spanning_move(blocked));
}

static void
finish_gathered(struct blocked *blocked, struct reply *reply)
{
    size_t start = reply->out.used;

    stream_replies_join(&blocked->gathered, reply);
    pending_finish(blocked, reply, start);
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

    pass_begin(blocked, TAKING);
    blocked->is_woken = is_woken;
}

/* An element may have moved to a key that the pass had seen. That wakes the
 * client, but a short timeout can come first. */
static bool
must_confirm_empty(const struct blocked *blocked)
{
    return blocked->pass.is_exact && blocked->pass.step == TAKING &&
           !blocked->command.has_ids && !pending_is_retry(blocked) &&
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
    } else if (pending_is_over(blocked) ||
               (!is_probe && blocked->deadline_ms == 0)) {
        pending_finish_empty(blocked, reply);
    } else if (must_confirm_empty(blocked)) {
        begin_whole_pass(blocked);
        return true;
    } else if (is_probe && pass->is_ready && !pending_is_paused(blocked)) {
        pass_begin(blocked, TAKING);
        return true;
    } else if (pass->has_failed || pass->is_ready) {
        pending_park(blocked, SOON_MS);
    } else if (blocked->is_woken || is_unlisted(blocked)) {
        pending_park(blocked, 0); /* it still has to register */
    } else {
        pending_park(blocked, pass->rest_ms);
    }
    return false;
}

bool
pass_take_notice(struct blocked *blocked, const struct listing_group *group,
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
         (pending_is_retry(blocked) || blocked->command.has_ids));
    renewals_want(blocked->worker, notice->node);
    for (uint32_t i = 0; i < count && !is_unlisted(blocked); i++) {
        uint32_t key = group->count > 0 ? group->keys[i] : i;
        struct listing *listing = &blocked->listings[key];

        if (listing->is_listed && listing->node != notice->node) {
            pending_unlist(blocked, key);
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
    if (!pending_is_retry(blocked)) return false;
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
        blocked->pass.step == PROBING && !pending_is_retry(blocked) &&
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
        fits = pass_take_notice(blocked, group, &notice);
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
        if (blocked->pass.target != 0 && !pending_is_retry(blocked))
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

    return (pending_is_retry(blocked) ? ATTEMPT_RETRY : 0) |
           (pass->step == PROBING ? ATTEMPT_PROBE : 0) |
           (is_unlisted(blocked) ? ATTEMPT_UNLISTED : 0) |
           (pass->is_exact && pass->is_watching ? ATTEMPT_WATCHES : 0) |
           (is_bundled ? ATTEMPT_BUNDLED : 0);
}

/* A whole pass uses its oldest ticket. With a younger one, it could give way to
 * a client that gives way to it on another key, and neither would go on. */
static uint64_t
ticket_of(const struct blocked *blocked)
{
    uint64_t ticket = blocked->listings[blocked->pass.untried].ticket;

    for (uint32_t i = 0;
         blocked->pass.is_whole && i < blocked->command.key_count; i++) {
        uint64_t own = blocked->listings[i].ticket;

        if (own != 0 && (ticket == 0 || own < ticket)) ticket = own;
    }
    return ticket;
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
        .id = pending_id_of(blocked->worker, blocked->serial),
        .ticket = ticket_of(blocked),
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

/* A ring of one set has no windows, but a client may still go key by key. */
static bool
lacks_bundle(const struct blocked *blocked)
{
    const struct pass *pass = &blocked->pass;

    return pass->is_exact && pass->step == TAKING && blocked->command.has_ids &&
           pass->untried == 0 && blocked->gathered.count == 0 &&
           !may_bundle(blocked) &&
           needs_several_attempts(blocked, blocked->command.key_count);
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
    if (lacks_bundle(blocked)) begin_whole_pass(blocked);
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
            pending_finish(blocked, reply, start);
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
            pending_finish(blocked, reply, start);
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
    } else if (pending_is_retry(blocked)) {
        pass_begin(blocked, blocked->pass.step);
    } else {
        pass_begin_first(blocked);
    }
}

/* Return true if an exact pass must take in another way, and has begun that. */
static bool
change_way(struct blocked *blocked)
{
    uint32_t seen = blocked->pass.seen;

    if (pending_is_over(blocked) || blocked->gathered.count > 0) return false;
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
        if (pass_aim_at(blocked, seen)) return true;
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
    } else if (blocked->pass.must_regroup && !pending_is_over(blocked)) {
        regroup(blocked);
        return !blocked->pass.is_split || has_untried(blocked);
    } else {
        return change_way(blocked) ||
               (!pending_is_over(blocked) && has_untried(blocked)) ||
               end_pass(blocked, reply);
    }
    pending_finish(blocked, reply, start);
    return false;
}

void
pass_run(struct blocked *blocked, struct reply *reply)
{
    do {
        if (blocked->pass.sent == 0 && !send_wave(blocked, reply)) return;
    } while (collect_wave(blocked, reply) && end_wave(blocked, reply));
}
