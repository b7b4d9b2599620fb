/*
 * The way of every command:
 *
 *     passes() --no--> reject: an error, MULTI is tainted
 *        | yes
 *     in MULTI? --yes--> multi_queue()
 *        | no
 *     run_unlocked(): keys -> slots -> locks -> spec->run -> unlock
 *        |
 *     account(): calls, ticks, latency, errors; slow log; monitors
 *
 * The gates stand in Redis's order, so that a command with two faults gets the
 * same error. Most commands pass them all by one comparison of flags.
 */
#include "command/command.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/ticks.h"
#include "command/latency.h"
#include "command/multi.h"
#include "command/packed.h"
#include "command/slowlog.h"
#include "store/journal.h"

#include <stdio.h>

enum {
    KEYS_ROOM_FIRST = 16,
    SLOTS_SORTED_MAX = 16, /* up to here, sorting beats the bit set */
    KEYS_WARM_MAX = 256,   /* prefetched together; more would push others out */
    UNKNOWN_ARGS_MAX = 128, /* bytes of arguments shown, as Redis */
};

static const char oom_text[] =
    "OOM command not allowed when used memory > 'maxmemory'.";

/* ---- gates ---- */

bool
cmd_needs_auth(const struct cmd_call *call)
{
    char *password;
    bool is_set;

    if (call->client->flags & CLIENT_AUTHENTICATED) return false;
    password = settings_text(call->env->shared->settings, SETTING_REQUIREPASS);
    is_set = password != NULL && password[0] != '\0';
    mem_free(password);
    return is_set;
}

/* `message` without '-'; EXEC that is refused ends its transaction. */
static void
reject(struct cmd_call *call, const char *message)
{
    struct cmd_env *env = call->env;
    const char *text = message;

    multi_taint(call->client);
    if (call->spec != NULL) {
        atomic_fetch_add_explicit(&env->stats[call->spec->index].rejected, 1,
                                  memory_order_relaxed);
    }
    if (call->spec != NULL && call->spec->run == multi_exec) {
        multi_discard(call->client);
        if (strncmp(text, "ERR ", 4) == 0) text += 4;
        reply_errorf(call->reply,
                     "EXECABORT Transaction discarded because of: %s", text);
        error_stats_note(&env->errors, BYTES_LIT("EXECABORT"));
    } else {
        reply_error(call->reply, text);
        error_stats_note(&env->errors, bytes_str(text));
    }
    metric_add(&env->metrics.error_replies, 1);
}

static void
reject_unknown(struct cmd_call *call)
{
    char args[UNKNOWN_ARGS_MAX + 8] = "", message[512];
    size_t used = 0;
    uint32_t i;

    for (i = 1; i < call->arg_count && used < UNKNOWN_ARGS_MAX; i++) {
        size_t room = UNKNOWN_ARGS_MAX - used;
        size_t size = min_u64(call->args[i].size, room);

        used += (size_t)snprintf(args + used, sizeof(args) - used, "'%.*s' ",
                                 (int)size, call->args[i].data);
    }
    (void)snprintf(message, sizeof(message),
                   "ERR unknown command '%.*s', with args beginning with: %s",
                   (int)min_u64(call->args[0].size, 128), call->args[0].data,
                   args);
    reject(call, message);
}

static void
reject_subcommand(struct cmd_call *call)
{
    char name[64], message[256];
    size_t i;

    for (i = 0; i < call->args[0].size && i < sizeof(name) - 1; i++) {
        char c = call->args[0].data[i];

        name[i] = c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c;
    }
    name[i] = '\0';
    (void)snprintf(
        message, sizeof(message), "ERR unknown subcommand '%.*s'. Try %s HELP.",
        (int)min_u64(call->args[1].size, 128), call->args[1].data, name);
    call->spec = NULL; /* as Redis: nobody's rejection */
    reject(call, message);
}

static bool
arity_is_right(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    int64_t count = call->arg_count;

    return count >= spec->args_min &&
           (spec->args_max == CMD_ARGS_ANY || count <= spec->args_max);
}

static void
reject_arity(struct cmd_call *call)
{
    char message[160];

    (void)snprintf(message, sizeof(message),
                   "ERR wrong number of arguments for '%s' command",
                   call->spec->name);
    reject(call, message);
}

static inline size_t
call_bytes(const struct cmd_call *call)
{
    size_t bytes = 0;
    uint32_t i;

    for (i = 1; i < call->arg_count; i++)
        bytes += call->args[i].size;
    return bytes;
}

static inline bool
has_room(struct cmd_call *call)
{
    size_t bytes = multi_bytes(call->client) + call_bytes(call);

    /* the store is the loader's, who makes room himself */
    if (UNLIKELY(atomic_load_explicit(&call->env->shared->loading.is_on,
                                      memory_order_relaxed)))
        return true;
    if (UNLIKELY(store_is_disk_full(call->store))) return false;
    return store_make_room(call->store, bytes, call->wall_ms) == ERR_OK;
}

/* In a transaction everything that would be kept needs room. */
static bool
wants_room(const struct cmd_call *call)
{
    uint32_t flags = call->spec->flags;

    if (call->spec->run == multi_exec) flags = multi_flags(call->client);
    if (flags & CMD_DENYOOM) return true;
    return (call->client->flags & CLIENT_MULTI) &&
           !(call->spec->flags & CMD_IN_MULTI);
}

/* This command is one that the log would have to take, which it can't. */
static NOINLINE bool
is_disk_in_the_way(const struct cmd_call *call)
{
    uint32_t flags = call->spec->flags;

    if (call->spec->run == multi_exec) flags = multi_flags(call->client);
    return (flags & CMD_WRITE) &&
           settings_int(call->env->shared->settings,
                        SETTING_STOP_WRITES_ON_BGSAVE_ERROR) != 0;
}

static NOINLINE enum log_room
large_room(const struct cmd_call *call, struct log *log)
{
    enum { BESIDE = 64 }; /* what the log says of a key besides, at most */

    if (call->spec == NULL || !cmd_may_write(call)) return LOG_ROOM_NOW;
    return log_room_for(log, multi_bytes(call->client) + call_bytes(call) +
                                 (uint64_t)call->arg_count * BESIDE);
}

/* A few are more than what is left when others are refused. */
static inline enum log_room
room_of(const struct cmd_call *call, struct log *log)
{
    enum { LARGE = 64 * 1024 };

    if (LIKELY(call_bytes(call) + multi_bytes(call->client) < LARGE))
        return LOG_ROOM_NOW;
    return large_room(call, log);
}

bool
cmd_waits_for_log(const struct cmd_call *call)
{
    struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);

    if (LIKELY(log == NULL)) return false;
    if (UNLIKELY(log_is_behind(log)) && call->spec != NULL &&
        cmd_may_write(call) && !store_is_disk_full(call->store)) {
        return true; /* else it is refused */
    }
    return room_of(call, log) == LOG_ROOM_SOON;
}

/* It would write anew what is there; not a GETEX that only reads, nor a time in
 * the past, which deletes. */
static bool
would_renew(const struct cmd_call *call)
{
    if (strcmp(call->spec->name, "getex") == 0) return call->arg_count > 2;
    return call->arg_count < 3 || call->args[2].size == 0 ||
           (call->args[2].data[0] != '-' && !cmd_arg_is(call, 2, "0"));
}

bool
cmd_check_log(struct cmd_call *call)
{
    struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);
    char text[96];

    if ((call->spec->flags & CMD_RENEWS) &&
        UNLIKELY(store_is_disk_full(call->store)) && would_renew(call)) {
        reject(call, oom_text);
        return false;
    }
    if (LIKELY(log == NULL) ||
        LIKELY(log_may_write(log) && room_of(call, log) != LOG_ROOM_NONE &&
               (log_may_grow(log) || !(call->spec->flags & CMD_DENYOOM))) ||
        !is_disk_in_the_way(call)) {
        return true;
    }
    (void)snprintf(
        text, sizeof(text), "MISCONF Errors writing to the AOF file: %s",
        log_error(log) != 0 ? log_error_text(log) : "No space left on device");
    reject(call, text);
    return false;
}

/* Replace the reply that begins at `start` if the log failed while the command
 * ran: without replicas, the write would not survive the process. */
static inline void
check_logged(struct cmd_call *call, size_t start, bool is_write)
{
    const struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);

    if (LIKELY(log == NULL) || !is_write ||
        LIKELY(log_failed_at(log) == LOG_NO_FAILURE) ||
        call->reply->out.used <= start ||
        settings_int(call->env->shared->settings,
                     SETTING_STOP_WRITES_ON_BGSAVE_ERROR) == 0) {
        return;
    }
    call->reply->out.used = start;
    reply_errorf(call->reply,
                 "MISCONF Errors writing to the AOF file: %s; the command ran, "
                 "but a restart may lose its changes",
                 log_error_text(log));
}

static inline bool
is_loading(const struct cmd_call *call)
{
    /* acquire: the store's hash key is as it was made while loading */
    return atomic_load_explicit(&call->env->shared->is_loading,
                                memory_order_acquire);
}

/* Nothing that names or holds keys: what they hash to may be changing. */
static bool
runs_while_loading(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    if (!(spec->flags & CMD_LOADING) || spec->key_shape != CMD_KEYS_NONE)
        return false;
    return spec->run != multi_exec ||
           !(multi_flags(call->client) & (CMD_WRITE | CMD_READONLY));
}

/* The other nodes of the ring run it, as soon as this one has a link to any. */
static bool
is_passed_on(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    const struct cmd_router *router = call->env->router;

    if (!atomic_load(&call->env->shared->passes_on))
        return !is_loading(call); /* it has ended in this moment */
    if (router == NULL || !router->reaches_any(router->self) ||
        spec->run == multi_watch) {
        return false;
    }
    if (spec->run == multi_exec) {
        return (call->client->flags & CLIENT_DIRTY_EXEC) ||
               packed_kind(call->client) == PACKED_WHOLE;
    }
    /* PING and ECHO: whoever asks wants to know whether he would be served */
    return spec->key_shape != CMD_KEYS_NONE ||
           strcmp(spec->group, "connection") == 0;
}

static const char *
why_loading(const struct cmd_shared *shared)
{
    if (atomic_load(&shared->is_twin)) {
        return "DUPLICATE another node has this node's id (a copied data "
               "directory?); stop this process";
    }
    return atomic_load(&shared->loading.is_on)
               ? "LOADING Redis is loading the dataset in memory"
               : "LOADING this node has not found its ring yet (its log file "
                 "says more)";
}

static NOINLINE bool
passes_slowly(struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    if (spec == NULL || (spec->flags & CMD_INTERNAL)) {
        call->spec = NULL;
        reject_unknown(call);
        return false;
    }
    if ((spec->flags & CMD_SUBCOMMANDS) && call->arg_count >= 2) {
        reject_subcommand(call);
        return false;
    }
    if (!arity_is_right(call)) {
        reject_arity(call);
        return false;
    }
    if (!(spec->flags & CMD_NO_AUTH) && cmd_needs_auth(call)) {
        reject(call, "NOAUTH Authentication required.");
        return false;
    }
    if (is_loading(call) && !runs_while_loading(call) && !is_passed_on(call)) {
        reject(call, why_loading(call->env->shared));
        return false;
    }
    if ((call->client->flags & CLIENT_MULTI) && (spec->flags & CMD_NO_MULTI)) {
        reject(call, "ERR Command not allowed inside a transaction");
        return false;
    }
    if (wants_room(call) && !has_room(call)) {
        reject(call, oom_text);
        return false;
    }
    if (!cmd_check_log(call)) return false;
    if ((call->client->flags & CLIENT_MONITOR) &&
        (spec->flags & (CMD_WRITE | CMD_READONLY | CMD_MAY_REPLICATE))) {
        reject(call, "ERR Replica can't interact with the keyspace");
        return false;
    }
    return true;
}

static inline bool
passes(struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    const uint32_t watched =
        CLIENT_AUTHENTICATED | CLIENT_MULTI | CLIENT_MONITOR;

    if (UNLIKELY(spec == NULL ||
                 (spec->flags & (CMD_SUBCOMMANDS | CMD_INTERNAL)) ||
                 !arity_is_right(call) || is_loading(call) ||
                 (call->client->flags & watched) != CLIENT_AUTHENTICATED)) {
        return passes_slowly(call);
    }
    if ((spec->flags & CMD_DENYOOM) && UNLIKELY(!has_room(call))) {
        reject(call, oom_text);
        return false;
    }
    return cmd_check_log(call);
}

bool
cmd_may_write(const struct cmd_call *call)
{
    uint32_t flags = call->spec != NULL ? call->spec->flags : 0;

    if (call->spec != NULL && call->spec->run == multi_exec)
        flags |= multi_flags(call->client);
    return (flags & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0;
}

/* ---- keys ---- */

int32_t
cmd_keys(const struct cmd_spec *spec, const struct bytes *args,
         uint32_t arg_count, uint32_t *at)
{
    int64_t last, i;
    int32_t count = 0;

    if (spec->find_keys != NULL) return spec->find_keys(args, arg_count, at);
    if (spec->key_first <= 0) return 0;
    last = spec->key_last >= 0 ? spec->key_last
                               : (int64_t)arg_count + spec->key_last;
    if (last >= (int64_t)arg_count) last = (int64_t)arg_count - 1;
    for (i = spec->key_first; i <= last; i += spec->key_step)
        at[count++] = (uint32_t)i;
    return count;
}

static bool
keys_reserve(struct cmd_env *env, uint32_t room)
{
    struct store_key *keys;
    uint32_t *key_args;

    if (room <= env->key_room) return true;
    if (room < KEYS_ROOM_FIRST) room = KEYS_ROOM_FIRST;
    keys = mem_try_resize(env->keys, room * sizeof(*keys));
    if (keys == NULL) return false;
    env->keys = keys;
    key_args = mem_try_resize(env->key_args, room * sizeof(*key_args));
    if (key_args == NULL) return false;
    env->key_args = key_args;
    env->key_room = room;
    return true;
}

/* Before anything is locked, in the same three waves as a session's batch. */
static void
warm_up(struct cmd_call *call)
{
    uint32_t count = (uint32_t)min_u64(call->key_count, KEYS_WARM_MAX), i;

    for (i = 0; i < count; i++)
        store_prefetch_slot(call->store, &call->keys[i]);
    for (i = 0; i < count; i++)
        store_prefetch_bucket(call->store, &call->keys[i]);
    for (i = 0; i < count; i++)
        store_prefetch_object(call->store, &call->keys[i]);
}

/* Finds and hashes the keys of a command with several; false: no memory. */
static bool
locate(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    int32_t count;
    uint32_t i;

    if (!keys_reserve(env, call->arg_count)) return false;
    count = cmd_keys(call->spec, call->args, call->arg_count, env->key_args);
    call->key_count = count > 0 ? (uint32_t)count : 0;
    call->keys = env->keys;
    call->key_args = env->key_args;
    for (i = 0; i < call->key_count; i++) {
        env->keys[i] = store_key(call->store, call->client->db,
                                 call->args[env->key_args[i]]);
    }
    if (call->key_count > 0) call->key = env->keys[0];
    return true;
}

struct store_key
cmd_key(const struct cmd_call *call, uint32_t at)
{
    uint32_t place = 0;

    if (call->spec->key_shape == CMD_KEYS_ONE &&
        at == (uint32_t)call->spec->key_first) {
        return call->key;
    }
    if (call->key_count > 0 && call->spec->find_keys == NULL &&
        at >= call->key_args[0]) {
        place = (at - call->key_args[0]) / (uint32_t)call->spec->key_step;
    }
    if (place >= call->key_count || call->key_args[place] != at)
        return store_key(call->store, call->client->db, call->args[at]);
    return call->keys[place];
}

/* ---- slots and their locks ---- */

void
cmd_slots_add(struct cmd_env *env, uint32_t slot)
{
    env->slot_set[slot / 64] |= (uint64_t)1 << slot % 64;
}

void
cmd_slots_lock(struct cmd_env *env)
{
    uint32_t word, i;

    env->slot_count = 0;
    for (word = 0; word < ARRAY_LEN(env->slot_set); word++) {
        uint64_t bits = env->slot_set[word];

        for (; bits != 0; bits &= bits - 1) {
            env->slots[env->slot_count++] =
                (uint16_t)(word * 64 + (uint32_t)__builtin_ctzll(bits));
        }
        env->slot_set[word] = 0;
    }
    for (i = 0; i < env->slot_count; i++)
        store_lock(env->shared->store, env->slots[i]);
}

void
cmd_slots_name_all(struct cmd_env *env)
{
    uint32_t i;

    env->slot_count = store_slot_count(env->shared->store);
    for (i = 0; i < env->slot_count; i++)
        env->slots[i] = (uint16_t)i;
}

void
cmd_slots_unlock(struct cmd_env *env)
{
    uint32_t i;

    store_group_end(env->shared->store, env->slots, env->slot_count);

    for (i = 0; i < env->slot_count; i++)
        store_unlock(env->shared->store, env->slots[i]);
    env->slot_count = 0;
}

/* Few keys: into env->slots, ascending, each once. */
static void
lock_sorted(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t count = 0, i, at;

    for (i = 0; i < call->key_count; i++) {
        uint16_t slot = (uint16_t)call->keys[i].slot;

        for (at = count; at > 0 && env->slots[at - 1] > slot; at--)
            ;
        if (at > 0 && env->slots[at - 1] == slot) continue;
        memmove(&env->slots[at + 1], &env->slots[at],
                (count - at) * sizeof(*env->slots));
        env->slots[at] = slot;
        count++;
    }
    env->slot_count = count;
    for (i = 0; i < count; i++)
        store_lock(env->shared->store, env->slots[i]);
}

/* SET key value [...] GET, or IFEQ: others of CMD_HEAD never do. */
static NOINLINE bool
asks_for_value(const struct cmd_call *call)
{
    uint32_t i;

    for (i = 3; i < call->arg_count; i++)
        if (cmd_arg_is(call, i, "get") || cmd_arg_is(call, i, "ifeq"))
            return strcmp(call->spec->name, "set") == 0;
    return false;
}

/* Some values are on disk, and this command looks at values. */
static inline bool
may_have_to_fetch(const struct cmd_call *call)
{
    return UNLIKELY(store_away_count(call->store) > 0) &&
           (!(call->spec->flags & CMD_HEAD) || asks_for_value(call));
}

/* False: the command is not run, as it would take the key for absent. For a
 * read that it is, if nobody is left who might have the value of a stub. */
static bool
can_do_without(struct cmd_call *call, const struct store_key *key)
{
    const struct cmd_guard *guard = call->guard;
    bool is_stub = store_is_stub(call->store, key);
    enum cmd_lost how = guard != NULL && guard->lost != NULL
                            ? guard->lost(guard->self, is_stub)
                            : CMD_LOST;

    call->is_refused = how == CMD_LOST_ELSEWHERE;
    if (call->is_refused) return false;
    if (is_stub && how == CMD_LOST_FOR_GOOD) return true;
    reply_error(call->reply, "ERR the value of a key can't be read from "
                             "disk; DEL or SET it");
    return false;
}

/* What is still on disk is read now. */
static NOINLINE bool
has_values(struct cmd_call *call)
{
    const struct store_key *keys = call->keys;
    uint32_t count = call->key_count, i;

    if (call->env->passing != NULL) return true;
    if (call->spec->key_shape == CMD_KEYS_ONE) {
        keys = &call->key;
        count = 1;
    }
    for (i = 0; i < count; i++) {
        if (!store_fetch(call->store, &keys[i], call->wall_ms) &&
            !can_do_without(call, &keys[i])) {
            return false;
        }
    }
    return true;
}

static inline void
run_whole(struct cmd_call *call)
{
    if (LIKELY(!may_have_to_fetch(call)) || has_values(call))
        call->spec->run(call);
}

/* With the slots locked; the guard may refuse. */
static inline void
run_guarded(struct cmd_call *call)
{
    const struct cmd_guard *guard = call->guard;

    if (LIKELY(guard == NULL)) {
        run_whole(call);
    } else if (guard->enter(guard->self, call)) {
        run_whole(call);
        guard->leave(guard->self, call);
    } else {
        call->is_refused = true;
    }
}

/* Whoever looked at what is not even a head in memory would wait for the disk,
 * and all others with him: it is read first, as a value is. */
static bool
fetch_some(struct cmd_call *call, const struct store_key *keys, uint32_t count,
           bool wants_values)
{
    const struct cmd_host *host = call->env->shared->host;
    struct store_away away;
    bool is_fetching = false;
    uint32_t i;

    for (i = 0; i < count; i++) {
        bool is_away;

        store_lock(call->store, keys[i].slot);
        is_away = store_is_head_away(call->store, &keys[i], &away) ||
                  (wants_values && store_is_away(call->store, &keys[i], &away));
        store_unlock(call->store, keys[i].slot);
        if (is_away && host->fetch(call, &keys[i], &away)) is_fetching = true;
    }
    return is_fetching;
}

bool
cmd_fetch(struct cmd_call *call, const struct store_key *keys, uint32_t count)
{
    return fetch_some(call, keys, count, true);
}

static bool
fetch_heads(struct cmd_call *call, const struct store_key *keys, uint32_t count)
{
    call->is_fetching = store_paged_count(call->store) > 0 &&
                        fetch_some(call, keys, count, false);
    return call->is_fetching;
}

static NOINLINE void
run_many(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t i;

    if (!locate(call)) {
        reply_error(call->reply, oom_text);
        return;
    }
    if (UNLIKELY(call->store != env->shared->store)) {
        /* a stand-in runs one key at a time, on the copies it holds */
        ASSERT(call->key_count == 1);
        store_lock(call->store, call->keys[0].slot);
        run_guarded(call);
        store_unlock(call->store, call->keys[0].slot);
        return;
    }
    if (fetch_heads(call, call->keys, call->key_count)) return;
    warm_up(call);
    if (may_have_to_fetch(call) &&
        cmd_fetch(call, call->keys, call->key_count)) {
        call->is_fetching = true;
        return;
    }
    if (call->key_count <= SLOTS_SORTED_MAX) {
        lock_sorted(call);
    } else {
        for (i = 0; i < call->key_count; i++)
            cmd_slots_add(env, call->keys[i].slot);
        cmd_slots_lock(env);
    }
    if (call->spec->flags & CMD_WRITE)
        store_group_begin(call->store, env->slots, env->slot_count);
    run_guarded(call);
    cmd_slots_unlock(env);
}

/* Its slot is locked; false: not any more, a value is being read for it. */
static bool
has_value_soon(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    struct store_away away;

    if (!store_is_away(call->store, &call->key, &away)) return true;
    if (!(call->spec->flags & CMD_WRITE)) {
        env->passing = store_pass(call->store, &call->key, &env->passing_room,
                                  call->wall_ms);
        if (env->passing != NULL) return true;
    }
    store_unlock(call->store, call->key.slot);
    if (store_make_room(call->store, away.bytes, call->wall_ms) == ERR_OK) {
        store_lock(call->store, call->key.slot);
        if (store_fetch_cached(call->store, &call->key, &away)) return true;
        store_unlock(call->store, call->key.slot);
    }
    call->is_fetching = env->shared->host->fetch(call, &call->key, &away);
    if (call->is_fetching) return false;
    store_lock(call->store, call->key.slot);
    return true;
}

/* A command of one key, where values are on disk. */
static NOINLINE void
run_beside_disk(struct cmd_call *call)
{
    if (fetch_heads(call, &call->key, 1)) return;
    store_lock(call->store, call->key.slot);
    if (may_have_to_fetch(call) && !has_value_soon(call)) return;
    run_guarded(call);
    call->env->passing = NULL;
    store_unlock(call->store, call->key.slot);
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
        if (UNLIKELY(store_away_count(call->store) > 0)) {
            run_beside_disk(call);
            return;
        }
        slot = call->key.slot;
        store_lock(call->store, slot);
        run_guarded(call);
        store_unlock(call->store, slot);
    } else if (spec->key_shape == CMD_KEYS_NONE) {
        spec->run(call);
    } else {
        run_many(call);
    }
}

/* ---- statistics ---- */

static NOINLINE void
account_errors(struct cmd_call *call, struct cmd_stats *stats)
{
    const struct reply *reply = call->reply;
    size_t at = reply->last_error;

    metric_add(&stats->failed, 1);
    metric_add(&call->env->metrics.error_replies, reply->errors);
    if (at < reply->out.used) {
        error_stats_note(&call->env->errors,
                         bytes_of(reply->out.data + at, reply->out.used - at));
    }
    call->reply->errors = 0;
}

static NOINLINE struct histogram *
new_histogram(struct cmd_stats *stats)
{
    stats->latency = mem_must_zero(sizeof(*stats->latency));
    return stats->latency;
}

static NOINLINE void
account_slow(struct cmd_call *call, uint64_t duration_us)
{
    slowlog_note(call, duration_us);
    latency_note_call(call, duration_us);
}

void
cmd_feed_monitors(struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;

    if (UNLIKELY(atomic_load_explicit(&shared->monitor_count,
                                      memory_order_relaxed) > 0) &&
        !(call->spec->flags & (CMD_SKIP_MONITOR | CMD_ADMIN))) {
        shared->host->feed(call);
    }
}

static inline void
account(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    struct cmd_stats *stats = &env->stats[call->spec->index];
    uint64_t now = ticks_now(), elapsed = now - env->ticks;
    uint64_t elapsed_us = (uint64_t)((double)elapsed * env->limits.us_per_tick);

    env->ticks = now;
    /* CONFIG SET may have changed a limit, which then counts for it, too */
    if (UNLIKELY(call->spec->flags & CMD_ADMIN)) cmd_env_refresh(env);
    metric_add(&stats->calls, 1);
    metric_add(&stats->ticks, elapsed);
    metric_add(&env->metrics.commands_processed, 1);
    if (LIKELY(env->limits.tracks_latency)) {
        struct histogram *latency = stats->latency;

        if (UNLIKELY(latency == NULL)) latency = new_histogram(stats);
        histogram_add(latency, elapsed_us);
    }
    if (UNLIKELY(call->reply->errors > 0)) account_errors(call, stats);
    if (UNLIKELY(elapsed_us >= env->limits.slow_us))
        account_slow(call, elapsed_us);
    if (env->router == NULL) cmd_feed_monitors(call);
}

/* ---- the ways in ---- */

bool
cmd_execute(struct cmd_call *call, bool has_key)
{
    call->is_refused = call->is_fetching = false;
    run_unlocked(call, has_key);
    if (UNLIKELY(call->is_refused || call->is_fetching)) return false;
    account(call);
    return true;
}

const char *
cmd_refuses_writes(const struct cmd_env *env)
{
    const struct cmd_shared *shared = env->shared;
    const struct log *log =
        atomic_load_explicit(&shared->log, memory_order_acquire);

    if (store_is_disk_full(shared->store)) return "disk-max-bytes";
    if (log != NULL && !log_may_write(log) &&
        settings_int(shared->settings, SETTING_STOP_WRITES_ON_BGSAVE_ERROR)) {
        return log_error_text(log);
    }
    if (atomic_load(&shared->loading.is_on)) return NULL;
    return store_make_room(shared->store, 0, env->wall_ms) == ERR_OK
               ? NULL
               : "maxmemory";
}

bool
cmd_check_room(struct cmd_call *call)
{
    if (LIKELY(has_room(call))) return true;
    reject(call, oom_text);
    return false;
}

bool
cmd_locate(struct cmd_call *call, bool has_key)
{
    const struct cmd_spec *spec = call->spec;

    switch ((enum cmd_key_shape)spec->key_shape) {
    case CMD_KEYS_NONE: return true;
    case CMD_KEYS_ONE:
        if (!has_key) {
            call->key = store_key(call->store, call->client->db,
                                  call->args[spec->key_first]);
        }
        return true;
    case CMD_KEYS_MANY: return locate(call);
    }
    return false;
}

void
cmd_run(struct cmd_call *call, bool has_key)
{
    struct client *client = call->client;
    size_t start = call->reply->out.used;

    call->reply->errors = 0;
    call->keys = NULL;
    call->key_count = 0;
    call->is_taken = call->is_fetching = false;
    if (LIKELY(passes(call))) {
        const struct cmd_router *router = call->env->router;

        if (UNLIKELY((client->flags & CLIENT_MULTI) &&
                     !(call->spec->flags & CMD_IN_MULTI))) {
            multi_queue(call);
        } else if (UNLIKELY(router != NULL)) {
            router->run(router->self, call, has_key);
            call->is_fetching = false; /* the router runs it again */
        } else {
            bool is_write = cmd_may_write(call); /* before EXEC ends MULTI */

            run_unlocked(call, has_key);
            if (UNLIKELY(call->is_fetching)) return;
            check_logged(call, start, is_write);
            account(call);
        }
    }
    if (UNLIKELY(client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP |
                                  CLIENT_REPLY_SKIP_NEXT))) {
        if (client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP))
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

void
cmd_run_held(struct cmd_call *call)
{
    call->keys = NULL;
    call->key_count = 0;
    call->reply->errors = 0;
    switch ((enum cmd_key_shape)call->spec->key_shape) {
    case CMD_KEYS_NONE: break;
    case CMD_KEYS_ONE:
        call->key = store_key(call->store, call->client->db,
                              call->args[call->spec->key_first]);
        break;
    case CMD_KEYS_MANY:
        if (!locate(call)) {
            reply_error(call->reply, oom_text);
            account(call);
            return;
        }
        break;
    }
    run_whole(call);
    account(call);
    call->reply->errors = 0;
}

/* ---- helpers for handlers ---- */

struct object *
cmd_peek(struct cmd_call *call, const struct store_key *key)
{
    uint32_t touch =
        call->client->flags & CLIENT_NO_TOUCH ? STORE_NO_TOUCH : STORE_TOUCH;

    if (UNLIKELY(call->env->passing != NULL)) {
        ASSERT(key->hash == call->key.hash); /* the value that passes is its */
        return call->env->passing;
    }
    if (call->spec->flags & CMD_HEAD) touch |= STORE_HEAD;
    return store_get(call->store, key, (enum store_touch)touch, call->wall_ms);
}

struct object *
cmd_read(struct cmd_call *call, const struct store_key *key)
{
    struct object *object = cmd_peek(call, key);
    struct metrics *metrics = &call->env->metrics;

    metric_add(object != NULL ? &metrics->keyspace_hits
                              : &metrics->keyspace_misses,
               1);
    return object;
}

bool
cmd_int_arg(struct cmd_call *call, uint32_t at, int64_t *value)
{
    if (number_parse_int(call->args[at], value)) return true;
    reply_error(call->reply, "ERR value is not an integer or out of range");
    return false;
}

bool
cmd_arg_is(const struct cmd_call *call, uint32_t at, const char *lower)
{
    return bytes_is_nocase(call->args[at], lower);
}
