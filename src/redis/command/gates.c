/*
 * The gates run in Redis's order, so a command with two faults gets the same
 * error. Most commands pass them all with one comparison of flags.
 */
#include "redis/command/gates.h"

#include "base/err.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/permit.h"
#include "redis/command/container.h"
#include "redis/command/pubsub.h"
#include "redis/command/refusal.h"
#include "redis/command/scripting.h"
#include "redis/command/server/cluster/cluster.h"
#include "redis/command/server/ring/view.h"
#include "redis/command/server/save_rules.h"
#include "redis/command/tracking.h"
#include "redis/command/txn/multi.h"
#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"
#include "storage/log/room.h"
#include "storage/store/eviction/pressure.h"

#include <stdio.h>

enum { UNKNOWN_ARGS_MAX = 128 };  /* bytes of arguments shown, as Redis */
enum { LARGE_BYTES = 64 * 1024 }; /* such a write may be refused for its size */

/* The gates that refuse writes because of a node's state. The sweep in
 * tests/system/test_refusals.py needs a case for each. */
enum gate {
    GATE_OPEN,
    GATE_MEMORY,
    GATE_TIER,
    GATE_OWNER_MEMORY,
    GATE_SAVE,
    GATE_LOG_WRITES,
    GATE_LOG_GROWTH,
    GATE_OWNER_LOG,
};

bool
cmd_needs_auth(const struct cmd_call *call)
{
    return !(call->client->flags & CLIENT_AUTHENTICATED) &&
           !login_is_open(call->env->shared);
}

/* `message` without '-'; EXEC that is refused ends its transaction. */
static void
reject(struct cmd_call *call, const char *message)
{
    struct cmd_env *env = call->env;
    const char *text = message;

    /* Its commands come again one by one, and are counted then. */
    if (call->spec != NULL && call->spec->route == CMD_ROUTE_BATCH &&
        (call->client->flags & CLIENT_PROXY))
        return;
    if (call->spec != NULL && call->spec->route == CMD_ROUTE_WINDOW) {
        reply_error(call->reply, text);
        return;
    }
    /* The admin port only tests its user's rights; no client gets an error. */
    if (call->client->id == 0 && !(call->client->flags & CLIENT_PROXY)) {
        reply_error(call->reply, text);
        return;
    }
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
reject_unknown(struct cmd_call *call, const char *advice)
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
                   "ERR unknown command '%.*s', with args beginning with: %s%s",
                   (int)min_u64(call->args[0].size, 128), call->args[0].data,
                   args, advice);
    call->spec = NULL;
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
    return cmd_has_arity(call->spec, call->arg_count);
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

static NOINLINE bool
exceeds_tier(const struct cmd_shared *shared, size_t bytes)
{
    const struct log *log = atomic_load(&shared->log);

    return log != NULL && bytes > log_write_max(log);
}

/* Make room for a write, or return the gate that answers it with OOM. */
static inline enum gate
room_gate(const struct cmd_shared *shared, struct store *store, size_t bytes,
          int64_t wall_ms)
{
    /* the store is the loader's, who makes room himself */
    if (UNLIKELY(
            atomic_load_explicit(&shared->loading.is_on, memory_order_relaxed)))
        return GATE_OPEN;
    if (UNLIKELY(store_is_disk_full(store) ||
                 (bytes >= LARGE_BYTES && exceeds_tier(shared, bytes))))
        return GATE_TIER;
    return store_make_room(store, bytes, wall_ms) == ERR_OK ? GATE_OPEN
                                                            : GATE_MEMORY;
}

/* multi_queue() checks those itself. */
static bool
is_queued(const struct cmd_call *call)
{
    return (call->client->flags & CLIENT_MULTI) &&
           !(call->spec->flags & CMD_IN_MULTI);
}

static inline bool
has_room(struct cmd_call *call)
{
    size_t bytes = multi_bytes(call->client) + call_bytes(call);

    /* No key is evicted for a write that the container cannot take. */
    if (UNLIKELY(bytes >= LARGE_BYTES) && !is_queued(call) &&
        !container_admit_call(call, bytes))
        return false;
    return room_gate(call->env->shared, call->store, bytes, call->wall_ms) ==
           GATE_OPEN;
}

static bool
has_overfull_slots(const struct cmd_call *call)
{
    return UNLIKELY(atomic_load_explicit(&call->env->shared->has_overfull_slots,
                                         memory_order_relaxed));
}

struct gates_oom
gates_oom(const struct cmd_call *call)
{
    struct node_labels *labels = &call->env->shared->labels;
    bool is_own = !has_overfull_slots(call) ||
                  store_is_over_maxmemory(call->store) ||
                  store_is_disk_full(call->store);
    const char *label = is_own ? labels->own : labels->overfull;
    struct gates_oom oom = {GATES_OOM_TEXT};
    size_t bytes = multi_bytes(call->client) + call_bytes(call), used;

    if (bytes > CONTAINER_LARGE && call->env->has_refused_large)
        return (struct gates_oom){CONTAINER_OOM_TEXT};
    lock_take(&labels->lock);
    if (label[0] != '\0')
        (void)snprintf(oom.text, sizeof(oom.text), "%s Full: %.120s.",
                       GATES_OOM_TEXT, label);
    lock_drop(&labels->lock);
    used = strlen(oom.text);
    if (store_is_disk_full(call->store) ||
        exceeds_tier(call->env->shared, bytes)) {
        (void)snprintf(oom.text + used, sizeof(oom.text) - used,
                       " The write does not fit into disk-max-bytes.");
    } else if (used > strlen(GATES_OOM_TEXT)) {
        /* CONFIG SET may have changed only the client's node. */
        (void)snprintf(
            oom.text + used, sizeof(oom.text) - used,
            " 'kula-ctl config set maxmemory SIZE' changes all nodes.");
    }
    return oom;
}

static NOINLINE void
reject_oom(struct cmd_call *call)
{
    struct gates_oom oom = gates_oom(call);

    reject(call, oom.text);
}

/* The call's keys are located. */
static bool
names_overfull_slot(const struct cmd_call *call)
{
    const _Atomic uint64_t *slots = call->env->shared->overfull_slots;
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++) {
        if (atomic_load(&slots[keys[i].slot / 64]) >> keys[i].slot % 64 & 1)
            return true;
    }
    return false;
}

/* For a client's command, before its keys are located. */
static NOINLINE bool
grows_overfull_slot(const struct cmd_call *call)
{
    struct cmd_call located = *call;

    return (call->spec->flags & CMD_DENYOOM) && cmd_locate(&located, false) &&
           names_overfull_slot(&located);
}

static inline bool
admits_growth(struct cmd_call *call)
{
    return has_room(call) &&
           !(has_overfull_slots(call) && grows_overfull_slot(call));
}

/* A write without DENYOOM may yet expand a value, and cannot evict then. */
static inline void
evict_for_expansion(struct cmd_call *call)
{
    if ((call->spec->flags & (CMD_WRITE | CMD_DENYOOM)) == CMD_WRITE &&
        UNLIKELY(store_is_over_maxmemory(call->store)))
        (void)has_room(call);
}

bool
gates_names_overfull(const struct cmd_call *call)
{
    return has_overfull_slots(call) && names_overfull_slot(call);
}

bool
gates_has_room(struct cmd_call *call)
{
    return has_room(call) && !gates_names_overfull(call);
}

/* As in Redis 7.4, a full node queues reads and deletes. Kula counts the queue
 * in maxmemory, so a large one needs free memory whatever its commands. */
static bool
wants_room(const struct cmd_call *call)
{
    uint32_t flags = call->spec->flags;

    if (call->spec->run == multi_exec) flags = multi_flags(call->client);
    if (flags & CMD_DENYOOM) return true;
    return (call->client->flags & CLIENT_MULTI) &&
           !(call->spec->flags & CMD_IN_MULTI) &&
           multi_bytes(call->client) + call_bytes(call) >= LARGE_BYTES;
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
    size_t bytes = multi_bytes(call->client) + call_bytes(call);

    /* No segment is made for a write that room_gate() refuses. */
    if (!cmd_may_write(call) || store_is_disk_full(call->store) ||
        bytes > log_write_max(log))
        return LOG_ROOM_NOW;
    return log_room_for(log, bytes + (uint64_t)call->arg_count * BESIDE);
}

/* A few are more than what is left when others are refused. */
static inline enum log_room
room_of(const struct cmd_call *call, struct log *log)
{
    if (LIKELY(call_bytes(call) + multi_bytes(call->client) < LARGE_BYTES))
        return LOG_ROOM_NOW;
    return large_room(call, log);
}

bool
cmd_waits_for_log(const struct cmd_call *call)
{
    struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);

    if (LIKELY(log == NULL)) return false;
    if (UNLIKELY(log_delays_writes(log) || store_tier_is_behind(call->store)) &&
        call->spec != NULL && cmd_may_write(call) &&
        !store_is_disk_full(call->store)) {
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

/* Return the gate that answers MISCONF, under stop-writes-on-bgsave-error. */
static inline enum gate
disk_gate(const struct cmd_shared *shared, const struct log *log, bool grows)
{
    const struct log_facts *facts = &shared->log_facts;

    if (UNLIKELY(facts->save_failed) && save_rules_have_failed(shared))
        return GATE_SAVE;
    if (log == NULL || facts->is_on_demand) return GATE_OPEN;
    if (!log_may_write(log)) return GATE_LOG_WRITES;
    if (grows && !log_may_grow(log)) return GATE_LOG_GROWTH;
    if (facts->follower_refuses || (grows && facts->follower_refuses_growth))
        return GATE_OWNER_LOG;
    return GATE_OPEN;
}

static const char *
disk_error(const struct log *log)
{
    return log_error(log) != 0 || log_refuses_large(log)
               ? log_error_text(log)
               : "No space left on device";
}

/* The row of KULA.EXEC says nothing about the commands in it. */
static bool
is_growing_transaction(const struct cmd_call *call)
{
    struct packed_reader reader;
    struct named_command command;

    if (call->spec->run != packed_run || !packed_open(&reader, call))
        return false;
    while (packed_next_command(&reader, &command)) {
        if (command.spec->flags & CMD_DENYOOM) return true;
    }
    return false;
}

static NOINLINE bool
passes_log(struct cmd_call *call, bool grows)
{
    struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);
    const struct cmd_shared *shared = call->env->shared;
    enum gate gate = disk_gate(shared, log, true);
    const char *way_out;
    char text[224];

    if (UNLIKELY(gate != GATE_OPEN) && !grows &&
        !(call->spec->flags & CMD_DENYOOM) && !is_growing_transaction(call))
        gate = disk_gate(shared, log, false);
    if ((call->spec->flags & CMD_RENEWS) &&
        UNLIKELY(store_is_disk_full(call->store)) && would_renew(call)) {
        reject_oom(call);
        return false;
    }
    if (gate == GATE_OPEN && log != NULL &&
        UNLIKELY(room_of(call, log) == LOG_ROOM_NONE) &&
        !shared->log_facts.is_on_demand)
        gate = GATE_LOG_GROWTH;
    if (LIKELY(gate == GATE_OPEN) || !is_disk_in_the_way(call)) return true;
    way_out = save_rules_way_out(shared->settings);
    if (gate == GATE_SAVE) {
        (void)snprintf(text, sizeof(text),
                       "MISCONF Errors writing the snapshot; writes are "
                       "refused until a save succeeds "
                       "(stop-writes-on-bgsave-error). Check the server's "
                       "log.%s",
                       way_out);
    } else {
        (void)snprintf(text, sizeof(text),
                       "MISCONF Errors writing to the AOF file: %s%s%s",
                       disk_error(log), way_out[0] != '\0' ? "." : "", way_out);
    }
    reject(call, text);
    return false;
}

static inline bool
needs_log_check(const struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;

    return (call->spec->flags & CMD_RENEWS) ||
           atomic_load_explicit(&shared->log_facts.save_failed,
                                memory_order_relaxed) ||
           atomic_load_explicit(&shared->log, memory_order_relaxed) != NULL;
}

bool
cmd_check_log(struct cmd_call *call)
{
    return LIKELY(!needs_log_check(call)) || passes_log(call, false);
}

bool
gates_check_branch_log(struct cmd_call *call, bool grows)
{
    return LIKELY(!needs_log_check(call)) || passes_log(call, grows);
}

/* Return true if this node's log refuses the command, but another may run it.
 * Whichever node executes a write in a ring checks its own log first. */
static NOINLINE bool
is_left_to_primary(const struct cmd_call *call)
{
    const struct log *log = atomic_load(&call->env->shared->log);

    return call->env->router != NULL && log != NULL &&
           !(log_may_write(log) && log_may_grow(log)) &&
           (call->spec->key_shape != CMD_KEYS_NONE ||
            call->spec->run == multi_exec);
}

bool
gates_check_log(struct cmd_call *call)
{
    return LIKELY(!needs_log_check(call)) || is_left_to_primary(call) ||
           passes_log(call, false);
}

void
gates_check_logged(struct cmd_call *call, size_t start, bool is_write)
{
    const struct log *log =
        atomic_load_explicit(&call->env->shared->log, memory_order_acquire);

    if (LIKELY(log == NULL) || !is_write ||
        LIKELY(log_failed_at(log) == LOG_NO_FAILURE) ||
        call->reply->out.used <= start ||
        atomic_load(&call->env->shared->log_facts.is_on_demand) ||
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

static bool
passes_loading(struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;

    if (runs_while_loading(call)) return true;
    /* A log can take minutes to read, so peers run most commands meanwhile.
     * After that, waiting comes first, because the peers may be loading too. */
    if (atomic_load(&shared->loading.is_on) && is_passed_on(call)) return true;
    if (shared->host != NULL && shared->host->await_ring(call)) return false;
    if (is_passed_on(call)) return true;
    reject(call, why_loading(shared));
    return false;
}

static void
reject_subscribed(struct cmd_call *call)
{
    char message[256];

    (void)snprintf(message, sizeof(message),
                   "ERR Can't execute '%s': only (P|S)SUBSCRIBE / "
                   "(P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
                   "context",
                   call->spec->name);
    reject(call, message);
}

static bool
passes_pubsub(struct cmd_call *call)
{
    const char *error = call->env->shared->host->pubsub_gate(call);

    if (error != NULL) reject(call, error);
    return error == NULL && call->result != CMD_FETCHING;
}

static bool
passes_acl(struct cmd_call *call)
{
    struct permit_error error;

    if (permit_call(call, PERMIT_TOP_LEVEL, &error)) return true;
    reject(call, error.text);
    return false;
}

static bool
passes_cluster(struct cmd_call *call)
{
    char error[CLUSTER_MOVED_ROOM];

    if (!cluster_redirects(call, error)) return true;
    reject(call, error);
    return false;
}

/* Programs recognise a server without search by the error's start. */
static bool
passes_search(struct cmd_call *call)
{
    if (!call->spec->is_search || cmd_has_search(call->env->shared))
        return true;
    reject_unknown(call, "(to enable it, run: kula-ctl config set search yes)");
    return false;
}

static NOINLINE bool
passes_slowly(struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    if (call->client->flags & CLIENT_SENTINEL) {
        call->env->shared->host->sentinel(call);
        return false;
    }
    if (spec == NULL || (spec->flags & CMD_INTERNAL)) {
        reject_unknown(call, "");
        return false;
    }
    /* A node that is loading may not know its ring's settings yet. */
    if (!is_loading(call) && !passes_search(call)) return false;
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
    if ((call->client->flags & CLIENT_RESTRICTED) && !passes_acl(call))
        return false;
    if (is_loading(call) && !passes_loading(call)) return false;
    if (!passes_search(call)) return false;
    if (!cmd_has_level(call->env->shared, spec->level)) {
        reject(call, CMD_LEVEL_ERROR);
        return false;
    }
    if (cluster_is_client(call) && !passes_cluster(call)) return false;
    if ((call->client->flags & CLIENT_MULTI) && (spec->flags & CMD_NO_MULTI)) {
        reject(call, "ERR Command not allowed inside a transaction");
        return false;
    }
    if (wants_room(call) && !admits_growth(call)) {
        reject_oom(call);
        return false;
    }
    evict_for_expansion(call);
    if (!gates_check_log(call)) return false;
    if ((call->client->flags & CLIENT_SUBSCRIBED) && call->client->proto == 2 &&
        !pubsub_allows(spec)) {
        reject_subscribed(call);
        return false;
    }
    if ((call->client->flags & CLIENT_MONITOR) &&
        (spec->flags & (CMD_WRITE | CMD_READONLY | CMD_MAY_REPLICATE))) {
        reject(call, "ERR Replica can't interact with the keyspace");
        return false;
    }
    if ((spec->flags & CMD_PUBSUB) && !passes_pubsub(call)) return false;
    if (gates_await_key_use(call)) return false;
    if (call->client->flags & CLIENT_TRACKING) tracking_note_command(call);
    return true;
}

bool
gates_pass(struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    /* CMD_NO_MULTI stands for is_search, which would cost another test. */
    const uint32_t checked =
        CMD_SUBCOMMANDS | CMD_INTERNAL | CMD_PUBSUB | CMD_NO_MULTI;
    const uint32_t watched = CLIENT_AUTHENTICATED | CLIENT_MULTI |
                             CLIENT_MONITOR | CLIENT_SUBSCRIBED |
                             CLIENT_TRACKING | CLIENT_RESTRICTED |
                             CLIENT_CLUSTER | CLIENT_SENTINEL;

    if (UNLIKELY(spec == NULL || (spec->flags & checked) ||
                 !arity_is_right(call) || is_loading(call) ||
                 spec->needs_key_use != NULL ||
                 (spec->level != 0 &&
                  !cmd_has_level(call->env->shared, spec->level)) ||
                 (call->client->flags & watched) != CLIENT_AUTHENTICATED)) {
        return passes_slowly(call);
    }
    if ((spec->flags & CMD_DENYOOM) && UNLIKELY(!admits_growth(call))) {
        reject_oom(call);
        return false;
    }
    evict_for_expansion(call);
    return gates_check_log(call);
}

bool
cmd_may_write(const struct cmd_call *call)
{
    uint32_t flags = call->spec != NULL ? call->spec->flags : 0;

    if (call->spec != NULL && call->spec->run == multi_exec)
        flags |= multi_flags(call->client);
    return (flags & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0;
}

static bool
writes_unless_flagged(const struct cmd_env *env, const struct cmd_spec *spec,
                      const struct bytes *args)
{
    return (spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE)) &&
           !(nested_is_script(spec) && !(spec->flags & CMD_INTERNAL) &&
             env->shared->scripting->has_no_writes(env, spec, args[1]));
}

bool
cmd_is_paused_write(const struct cmd_call *call)
{
    const struct client *client = call->client;
    const struct cmd_spec *spec = call->spec;
    uint32_t count, i;

    if (spec->run != multi_exec || client->multi == NULL)
        return writes_unless_flagged(call->env, spec, call->args);
    for (i = 0; i < packed_count(client); i++) {
        const struct bytes *args = packed_at(client, i, &spec, &count);

        if (writes_unless_flagged(call->env, spec, args)) return true;
    }
    return false;
}

struct write_refusal
refusal_find(const struct cmd_env *env)
{
    const struct cmd_shared *shared = env->shared;
    const struct log *log =
        atomic_load_explicit(&shared->log, memory_order_acquire);
    /* A full node keeps the few bytes that its last write did not fit into.
     * But a cache must not evict for a write that nobody has sent. */
    size_t bytes = store_has_room(shared->store, LARGE_BYTES) ? 0 : LARGE_BYTES;
    enum gate gate = room_gate(shared, shared->store, bytes, env->wall_ms);

    if (gate == GATE_OPEN &&
        settings_int(shared->settings, SETTING_STOP_WRITES_ON_BGSAVE_ERROR))
        gate = disk_gate(shared, log, true);
    if (gate == GATE_OPEN && shared->has_overfull_slots)
        gate = GATE_OWNER_MEMORY;
    switch (gate) {
    case GATE_OPEN: break;
    case GATE_MEMORY:
        return (struct write_refusal){REFUSAL_MEMORY, "maxmemory"};
    case GATE_TIER:
        return (struct write_refusal){REFUSAL_TIER, "disk-max-bytes"};
    case GATE_OWNER_MEMORY:
        return (struct write_refusal){REFUSAL_OWNER, "another owner is full"};
    case GATE_SAVE:
        return (struct write_refusal){REFUSAL_DISK, "the last save failed"};
    case GATE_LOG_WRITES:
    case GATE_LOG_GROWTH:
        return (struct write_refusal){REFUSAL_DISK, disk_error(log)};
    case GATE_OWNER_LOG:
        return (struct write_refusal){REFUSAL_OWNER,
                                      "another owner cannot write to its disk"};
    }
    return (struct write_refusal){REFUSAL_NONE, NULL};
}

bool
cmd_check_room(struct cmd_call *call)
{
    if (LIKELY(gates_has_room(call))) return true;
    reject_oom(call);
    return false;
}
