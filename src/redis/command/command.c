/*
 * The dispatcher. Every command takes this path:
 *
 *     gates_pass() --no--> an error; MULTI is tainted
 *        | yes
 *     in MULTI? --yes--> multi_queue()
 *        | no
 *     run_unlocked(): keys -> slots -> locks -> spec->run -> unlock
 *        |
 *     call_stats_note(): calls, latency, errors; slow log; monitors
 */
#include "redis/command/command.h"

#include "base/fiber.h"
#include "redis/command/acl/permit.h"
#include "redis/command/call_stats.h"
#include "redis/command/clock.h"
#include "redis/command/collections.h"
#include "redis/command/disk_values.h"
#include "redis/command/gates.h"
#include "redis/command/key_locks.h"
#include "redis/command/notify.h"
#include "redis/command/outbox.h"
#include "redis/command/pubsub.h"
#include "redis/command/txn/multi.h"
#include "redis/command/txn/nest.h"
#include "redis/resp/count.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/store/compression/compression.h"
#include "storage/store/moving.h"
#include "storage/txn/walks.h"

/* Return true if the handler has written the replies that it owes since
 * `start`. One too few or too many would shift all later ones. */
static inline bool
has_replied(const struct cmd_call *call, size_t start)
{
    const uint32_t silent = CLIENT_WAITING | CLIENT_CLOSE | CLIENT_REPLY_OFF |
                            CLIENT_REPLY_SKIP_NEXT;
    int64_t count;

    if (call->reply->is_broken || (call->spec->flags & CMD_INTERNAL) ||
        call->result != CMD_DONE ||
        (call->nest != NULL && call->nest->is_abandoned))
        return true;
    count = resp_count(buf_rest(&call->reply->out, start));
    if (count == 0) return (call->client->flags & silent) != 0;
    return count == 1 ||
           (count > 1 && (pubsub_changes_subscriptions(call->spec) ||
                          call->spec->run == multi_exec));
}

static inline void
run_spec(struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    call->spec->run(call);
    ASSERT_SLOW(has_replied(call, start));
}

static inline void
run_and_commit(struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    if (UNLIKELY(call->spec->flags & CMD_ANY_KEYS) && call->nest == NULL) {
        local_nest_run(call);
        return;
    }
    run_spec(call);
    if (UNLIKELY(call->env->txn.is_open)) (void)cmd_commit(call, start);
}

static inline void
run_handler(struct cmd_call *call)
{
    if (UNLIKELY(notify_listening(call->env) != 0)) {
        notify_run(call, run_and_commit);
    } else {
        run_and_commit(call);
    }
}

static inline void
run_whole(struct cmd_call *call)
{
    if (LIKELY(!disk_values_may_be_needed(call)) || disk_values_load(call))
        run_handler(call);
}

static NOINLINE bool
is_leased(const struct cmd_call *call)
{
    struct leases *leases = &call->env->shared->leases;
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++) {
        if (leases_excludes(leases, keys[i].slot, call->lease_owner))
            return true;
    }
    return false;
}

/* A move waits for the transactions that had leased its keys, so they commit.
 */
bool
cmd_has_leaving_key(const struct cmd_call *call)
{
    struct leases *leases = &call->env->shared->leases;
    bool may_finish = call->spec->route == CMD_ROUTE_COMMIT;
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (call->lease_owner == LEASE_OVERRIDE) return false; /* it is prepared */
    if (lock_id_is_inner(call->lease_owner)) return false; /* a move waits */
    for (i = 0; i < count; i++) {
        if (store_key_is_leaving(call->store, &keys[i]) &&
            !(may_finish && leases_any(leases) &&
              leases_holder(leases, keys[i].slot).owner == call->lease_owner))
            return true;
    }
    return false;
}

static inline bool
is_excluded(const struct cmd_call *call)
{
    return (leases_any(&call->env->shared->leases) && is_leased(call)) ||
           (cmd_keys_are_moving(call->env->shared) &&
            cmd_has_leaving_key(call));
}

bool
cmd_is_excluded(const struct cmd_call *call)
{
    return is_excluded(call);
}

/* With the slots locked; a lease, a move or the guard may refuse. */
static inline void
run_guarded(struct cmd_call *call)
{
    const struct cmd_guard *guard = call->guard;

    cmd_clock_update(call);
    if (is_excluded(call)) {
        cmd_defer(call, CMD_REFUSED);
    } else if (LIKELY(guard == NULL)) {
        run_whole(call);
        if (UNLIKELY(call->env->outbox.used > 0)) outbox_send_locked(call);
    } else if (guard->enter(guard->self, call)) {
        run_whole(call);
        guard->leave(guard->self, call);
    } else {
        cmd_defer(call, CMD_REFUSED);
    }
}

static NOINLINE void
run_many(struct cmd_call *call, bool is_located)
{
    struct cmd_env *env = call->env;

    /* A leaving key can change its slot at any moment. Locating it again could
     * give a slot outside the set that the command was routed to. */
    if (call->guard != NULL && cmd_keys_are_moving(env->shared) &&
        cmd_has_leaving_key(call)) {
        cmd_defer(call, CMD_REFUSED);
        return;
    }
    if (!is_located && !key_locks_locate(call)) {
        reply_error(call->reply, GATES_OOM_TEXT);
        return;
    }
    if (disk_values_fetch_heads(call, call->keys, call->key_count)) return;
    if (!call->is_in_batch) key_locks_prefetch(call);
    if (disk_values_may_be_needed(call) &&
        cmd_fetch(call, call->keys, call->key_count)) {
        cmd_defer(call, CMD_FETCHING);
        return;
    }
    if (call->spec->flags & CMD_ANY_KEYS) local_nest_prepare(call);
    key_locks_take(call);
    for (;;) {
        if (call->spec->flags & CMD_WRITE)
            journal_group_begin(call->store, env->slots, env->slot_count);
        call->result = CMD_DONE;
        run_guarded(call);
        if (LIKELY(call->result < CMD_NEEDS_SLOTS)) break;
        if (call->spec->flags & CMD_ANY_KEYS) local_nest_forget(call);
        if (call->result == CMD_SPANNING) {
            memset(env->slot_set, 0, sizeof(env->slot_set));
            break;
        }
        key_locks_widen(call);
    }
    cmd_slots_unlock(call);
}

/* A command of one key, where values are on disk. */
static NOINLINE void
run_beside_disk(struct cmd_call *call)
{
    if (disk_values_fetch_heads(call, &call->key, 1)) return;
    store_lock(call->store, call->key.slot);
    if (disk_values_may_be_needed(call) && !disk_values_prepare(call)) return;
    run_guarded(call);
    call->env->passing = NULL;
    store_unlock(call->store, call->key.slot);
}

static NOINLINE void
run_walk(struct cmd_call *call)
{
    struct leases *leases = &call->env->shared->leases;

    if (walks_begin(leases, call->store)) {
        run_spec(call);
        walks_end(leases);
    } else {
        cmd_defer(call, CMD_REFUSED);
    }
}

static inline void
run_unlocked(struct cmd_call *call, bool has_key)
{
    const struct cmd_spec *spec = call->spec;

    if (LIKELY(spec->key_shape == CMD_KEYS_ONE)) {
        uint32_t slot;

        if (UNLIKELY(!has_key)) {
            call->key = store_key(call->store, call->client->db,
                                  call->args[spec->key_first]);
        }
        if (UNLIKELY(store_external_count(call->store) > 0)) {
            run_beside_disk(call);
            return;
        }
        slot = call->key.slot;
        store_lock(call->store, slot);
        run_guarded(call);
        store_unlock(call->store, slot);
    } else if (spec->key_shape == CMD_KEYS_NONE) {
        cmd_clock_update(call);
        if (UNLIKELY(cmd_is_over_all_keys(spec)) && !call->is_in_exec &&
            call->env->router == NULL) {
            run_walk(call);
        } else {
            run_spec(call);
        }
    } else if (spec->route != CMD_ROUTE_BATCH) {
        run_many(call,
                 has_key && (call->is_in_batch || (spec->flags & CMD_ATTEMPT) ||
                             spec->route == CMD_ROUTE_COMMIT));
    } else if (spec->flags & CMD_WRITE) {
        run_many(call, has_key);
        /* A batch must not wait, because it has the commands of many clients.
         */
        if (call->result != CMD_DONE) cmd_defer(call, CMD_SPANNING);
    } else {
        run_spec(call);
    }
}

USES_THREAD_LOCAL enum cmd_result
cmd_execute(struct cmd_call *call, bool has_key)
{
    call->result = CMD_DONE;
    run_unlocked(call, has_key);
    if (UNLIKELY(call->result != CMD_DONE)) return call->result;
    call->is_counted = !call_stats_is_deferred(call);
    if (!call->is_counted) {
        call->spent_ticks = call_stats_lap(call->env);
    } else if (LIKELY(!(call->spec->flags & CMD_INTERNAL))) {
        call_stats_note(call);
    } else if (call->spec->flags & CMD_ATTEMPT) {
        call->client->attempt_ticks += call_stats_lap(call->env);
    }
    return CMD_DONE;
}

USES_THREAD_LOCAL void
cmd_run(struct cmd_call *call, bool has_key)
{
    struct client *client = call->client;
    size_t start = call->reply->out.used;

    call->reply->errors = 0;
    call->keys = NULL;
    call->key_count = 0;
    call->is_taken = false;
    call->result = CMD_DONE;
    if (LIKELY(gates_pass(call))) {
        const struct cmd_router *router = call->env->router;

        if (UNLIKELY(call->env->hot_sampler.skip-- == 0)) {
            request_mix_sample(call, 1U << call->env->hot_sampler.shift);
            hot_keys_sample(call);
        }
        if (UNLIKELY((client->flags & CLIENT_MULTI) &&
                     !(call->spec->flags & CMD_IN_MULTI))) {
            multi_queue(call);
        } else if (UNLIKELY(call->spec->flags & CMD_BLOCKING) &&
                   call->env->shared->host != NULL &&
                   call->env->shared->host->block(call, has_key)) {
            if (UNLIKELY(call->result == CMD_FETCHING)) return;
        } else if (UNLIKELY(router != NULL)) {
            router->run(router->self, call, has_key);
            call->result = CMD_DONE; /* the router runs it again */
        } else {
            bool is_write = cmd_may_write(call); /* before EXEC ends MULTI */

            run_unlocked(call, has_key);
            if (UNLIKELY(call->result == CMD_FETCHING)) return;
            if (UNLIKELY(call->result != CMD_DONE)) {
                router = call->env->coordinator;
                router->run(router->self, call, false);
                call->result = CMD_DONE;
            } else {
                gates_check_logged(call, start, is_write);
                call_stats_note(call);
            }
        }
    } else if (call->result == CMD_FETCHING) {
        return;
    }
    if (UNLIKELY(client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP |
                                  CLIENT_REPLY_SKIP_NEXT))) {
        /* the confirmation of a subscription is a push */
        if ((client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP)) &&
            (!pubsub_changes_subscriptions(call->spec) ||
             (client->flags & CLIENT_MULTI)))
            call->reply->out.used = start;
        if ((client->flags & CLIENT_REPLY_SKIP) &&
            (client->flags & CLIENT_WAITING))
            client->flags |= CLIENT_REPLY_SKIPPED;
        client->flags &= ~(uint32_t)CLIENT_REPLY_SKIP;
        if (client->flags & CLIENT_REPLY_SKIP_NEXT) {
            client->flags &= ~(uint32_t)CLIENT_REPLY_SKIP_NEXT;
            client->flags |= CLIENT_REPLY_SKIP;
        }
    }
}

/* A script or transaction may use every key before it unlocks a slot. A small
 * transaction leaves its new values plain, since it may change them again. */
static void
release_plain_values(const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    bool is_large = (call->spec->flags & CMD_WRITE) &&
                    store_data_bytes(call->store) >
                        call->env->effects.data_bytes + CODEC_VALUE_MAX;

    for (uint32_t i = 0; i < count; i++) {
        if (is_large) {
            compression_finish(call->store, keys[i].slot);
        } else {
            compression_drop_copies(call->store, keys[i].slot);
        }
    }
}

void
cmd_run_located(struct cmd_call *call)
{
    call->reply->errors = 0;
    run_whole(call);
    if (call->is_in_exec || call->is_in_script) release_plain_values(call);
}

void
cmd_run_locked(struct cmd_call *call)
{
    if (UNLIKELY(call->client->flags & CLIENT_RESTRICTED) &&
        !permit_queued(call))
        return;
    if (call->nest != NULL) {
        call->nest->ops->run(call->nest, call);
        return;
    }
    if (effects_may_grow(call) && cmd_locate(call, false)) {
        cmd_run_located(call);
    } else {
        reply_error(call->reply, GATES_OOM_TEXT);
    }
    call_stats_note_nested(call);
}
