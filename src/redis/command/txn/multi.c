/*
 * MULTI EXEC DISCARD WATCH UNWATCH.
 *
 * EXEC holds every slot that its commands and the watched keys live in, from
 * the check of the watched versions to the end of the last command: all or
 * nothing, and nobody sees a part.
 *
 *     slots of watched keys and queued commands -> lock, ascending
 *     versions as at WATCH? --no--> unlock, null
 *     run each with the locks held -> unlock
 */
#include "redis/command/txn/multi.h"

#include "base/memory.h"
#include "redis/command/clock.h"
#include "redis/command/container.h"
#include "redis/command/families.h"
#include "redis/command/key_locks.h"
#include "redis/command/outbox.h"
#include "redis/command/pubsub.h"
#include "redis/command/server/admin.h"
#include "redis/command/txn/large_copy.h"
#include "redis/command/txn/multi_inside.h"
#include "redis/command/txn/whole_exec.h"
#include "storage/persist/journal.h"
#include "storage/txn/walks.h"

enum { QUEUE_ROOM_FIRST = 8, WATCH_ROOM_FIRST = 4 };

void
multi_taint(struct client *client)
{
    if (client->flags & CLIENT_MULTI) client->flags |= CLIENT_DIRTY_EXEC;
}

static void
multi_free(struct multi_state *multi)
{
    uint32_t i;

    if (multi == NULL) return;
    for (i = 0; i < multi->count; i++)
        mem_free(multi->queue[i].args);
    mem_free(multi->queue);
    mem_free(multi);
}

static void
multi_unwatch(struct client *client)
{
    uint32_t i;

    if (client->watched_count > 0) {
        struct metrics *metrics = client->watched->metrics;

        metric_add(&metrics->clients_watching, UINT64_MAX);
        metric_add(&metrics->clients_watches, -(uint64_t)client->watched_count);
    }
    for (i = 0; i < client->watched_count; i++)
        mem_free(client->watched[i].name);
    mem_free(client->watched);
    client->watched = NULL;
    client->watched_count = 0;
    client->has_failed_watch = client->has_weak_read = false;
}

void
multi_discard(struct client *client)
{
    multi_free(client->multi);
    client->multi = NULL;
    client->flags &= ~(uint32_t)(CLIENT_MULTI | CLIENT_DIRTY_EXEC);
    multi_unwatch(client);
}

int64_t
multi_count(const struct client *client)
{
    const struct multi_state *multi =
        client->running != NULL ? client->running : client->multi;

    return multi != NULL ? (int64_t)multi->count : -1;
}

size_t
multi_bytes(const struct client *client)
{
    const struct multi_state *multi =
        client->running != NULL ? client->running : client->multi;

    return multi != NULL ? multi->bytes : 0;
}

uint32_t
multi_flags(const struct client *client)
{
    return client->multi != NULL ? client->multi->flags : 0;
}

uint32_t
multi_selected_db(const struct client *client)
{
    const struct multi_state *multi = client->multi;

    return multi != NULL && multi->count > 0 ? multi->db : client->db;
}

/* Return the error if the queue cannot have this size. EXEC holds one more copy
 * than a SET. */
static const char *
size_error(const struct cmd_call *call, size_t bytes)
{
    if (bytes > call->env->limits.query_bytes)
        return "ERR transaction exceeds client-query-buffer-limit, which by "
               "default follows the free memory";
    if (bytes > CONTAINER_LARGE &&
        !container_may_receive(call->env, bytes + bytes / 3, bytes))
        return "ERR transaction exceeds the free memory";
    return NULL;
}

static void
refuse(struct cmd_call *call, const char *message)
{
    multi_taint(call->client);
    reply_error(call->reply, message);
}

/* One block: the slices, then the bytes they point to. */
static struct bytes *
copy_args(const struct cmd_call *call, size_t bytes)
{
    struct bytes *args = mem_try(bytes);
    char *at;
    uint32_t i;

    if (args == NULL) return NULL;
    at = (char *)(args + call->arg_count);
    for (i = 0; i < call->arg_count; i++) {
        size_t size = call->args[i].size;

        if (size > 0) memcpy(at, call->args[i].data, size);
        args[i] = bytes_of(at, size);
        at += size;
    }
    return args;
}

static bool
queue_reserve(struct multi_state *multi)
{
    uint32_t room = multi->room == 0 ? QUEUE_ROOM_FIRST : multi->room * 2;
    struct queued *queue;

    if (multi->count < multi->room) return true;
    queue = mem_try_resize(multi->queue, room * sizeof(*queue));
    if (queue == NULL) return false;
    multi->queue = queue;
    multi->room = room;
    return true;
}

void
multi_queue(struct cmd_call *call)
{
    struct multi_state *multi = call->client->multi;
    size_t bytes = call->arg_count * sizeof(*call->args);
    struct bytes *args = NULL;
    const char *error;
    uint32_t i;

    ASSERT(multi != NULL);
    /* EXEC will refuse anyway: nothing more needs to be kept */
    if (call->client->flags & CLIENT_DIRTY_EXEC) {
        reply_status(call->reply, "QUEUED");
        return;
    }
    for (i = 0; i < call->arg_count; i++)
        bytes += call->args[i].size;
    error = size_error(call, multi->bytes + bytes);
    if (error != NULL) {
        refuse(call, error);
        return;
    }
    if (queue_reserve(multi)) args = copy_args(call, bytes);
    if (args == NULL) {
        refuse(call, "ERR out of memory");
        return;
    }
    multi->db = packed_db_after(
        call, &(struct named_command){call->spec, args, call->arg_count,
                                      multi_selected_db(call->client)});
    multi->queue[multi->count++] =
        (struct queued){call->spec, args, call->arg_count};
    multi->flags |= call->spec->flags;
    multi->multipliers += whole_exec_is_multiplier(call->spec);
    if (cmd_is_over_all_keys(call->spec)) multi->flags |= CMD_WHOLE;
    multi->bytes += bytes + sizeof(struct queued);
    reply_status(call->reply, "QUEUED");
}

/* ---- EXEC ---- */

/* Locate the keys of the queued commands. Return false without memory. */
static bool
locate_queue(struct cmd_call *call, const struct multi_state *multi)
{
    uint32_t db = call->client->db, i;

    call->key_count = 0;
    for (i = 0; i < multi->count; i++) {
        const struct queued *queued = &multi->queue[i];
        const struct named_command command = {queued->spec, queued->args,
                                              queued->arg_count, db};

        if (queued->spec->run == admin_debug && queued->arg_count > 2) {
            struct store_key key = store_key(call->store, db, queued->args[2]);

            if (!key_locks_append(call, &call->env->keys, &key)) return false;
        }
        if (!key_locks_append_command(call, &command)) return false;
        db = packed_db_after(call, &command);
    }
    return true;
}

/* True: values are being read from disk, so that no slot is locked over that.
 */
static NOINLINE bool
fetch_values(struct cmd_call *call, const struct multi_state *multi)
{
    uint32_t db = call->client->db, i;
    bool is_fetching = false;

    for (i = 0; i < multi->count; i++) {
        const struct queued *queued = &multi->queue[i];
        uint32_t *at;
        int32_t count, k;

        if (queued->spec->key_shape == CMD_KEYS_NONE ||
            (queued->spec->flags & CMD_HEAD)) {
            continue;
        }
        at = mem_must_array(NULL, queued->arg_count, sizeof(*at));
        count = cmd_keys(queued->spec, queued->args, queued->arg_count, at);
        for (k = 0; k < count; k++) {
            struct store_key key =
                store_key(call->store, db, queued->args[at[k]]);

            if (cmd_fetch(call, &key, 1)) is_fetching = true;
        }
        mem_free(at);
    }
    return is_fetching;
}

static struct store_key
watched_key(const struct cmd_call *call, const struct watched *watched)
{
    return store_key(call->store, watched->db,
                     bytes_of(watched->name, watched->name_bytes));
}

static bool
needs_all_slots(const struct multi_state *multi)
{
    return (multi->flags & (CMD_WHOLE | CMD_ANY_KEYS)) != 0;
}

static void
lock_all_needed(struct cmd_call *call, const struct multi_state *multi)
{
    const struct client *client = call->client;
    uint32_t i;

    if (needs_all_slots(multi)) {
        store_lock_all(call->store);
        cmd_slots_name_all(call->env);
        journal_group_begin(call->store, call->env->slots,
                            call->env->slot_count);
        return;
    }
    for (i = 0; i < client->watched_count; i++) {
        cmd_slots_add(call->env, watched_key(call, &client->watched[i]).slot);
    }
    for (i = 0; i < call->key_count; i++)
        cmd_slots_add(call->env, call->keys[i].slot);
    cmd_slots_lock(call);
    if (multi->flags & CMD_WRITE)
        journal_group_begin(call->store, call->env->slots,
                            call->env->slot_count);
}

static void
unlock_all_needed(struct cmd_call *call, const struct multi_state *multi)
{
    if (needs_all_slots(multi)) {
        journal_group_end(call->store, call->env->slots, call->env->slot_count);
        call->env->slot_count = 0;
        store_unlock_all(call->store);
    } else {
        cmd_slots_unlock(call);
    }
}

static bool
meets_lease(const struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t i;

    for (i = 0; leases_any(&env->shared->leases) && i < env->slot_count; i++) {
        if (leases_excludes(&env->shared->leases, env->slots[i], 0))
            return true;
    }
    return false;
}

static bool
meets_walk(const struct cmd_call *call, const struct multi_state *multi)
{
    return (multi->flags & CMD_WHOLE) && (multi->flags & CMD_WRITE) &&
           walks_exist(&call->env->shared->leases);
}

static bool
watched_are_unchanged(struct cmd_call *call)
{
    const struct client *client = call->client;
    uint32_t i;

    for (i = 0; i < client->watched_count; i++) {
        const struct watched *watched = &client->watched[i];
        struct store_key key = watched_key(call, watched);

        if (store_has_changed(call->store, &key, watched->token, call->wall_ms))
            return false;
    }
    return true;
}

static void
run_queue(struct cmd_call *call, const struct multi_state *multi, bool may_stop)
{
    uint32_t db = call->client->db, i;
    const struct bytes *written = NULL;
    struct whole_exec exec;

    call->client->running = multi;
    whole_exec_begin(&exec, call, may_stop && !(multi->flags & CMD_NESTS));
    /* A script has its own undo log, and the limit must hold for it. */
    if (UNLIKELY(may_stop) && !exec.can_undo) effects_begin(call, false);
    reply_array(call->reply, multi->count);
    for (i = 0; i < multi->count; i++) {
        const struct queued *queued = &multi->queue[i];
        struct cmd_call inner = {
            .env = call->env,
            .asker = call->asker,
            .client = call->client,
            .spec = queued->spec,
            .args = queued->args,
            .arg_count = queued->arg_count,
            .reply = call->reply,
            .store = call->store,
            .wall_ms = call->wall_ms,
            .all_locked = true,
            .is_in_exec = true,
        };

        pubsub_note_queued(&inner, &written);
        whole_exec_run(&exec, &inner);
        /* HELLO within the transaction decides for what follows */
        call->reply->proto = call->client->proto;
    }
    if (!whole_exec_end(&exec, call)) call->client->db = db;
    call->client->running = NULL;
}

static bool
has_large_copy(const struct cmd_call *call, const struct multi_state *multi)
{
    uint32_t db = call->client->db;

    for (uint32_t i = 0; i < multi->count; i++) {
        const struct queued *queued = &multi->queue[i];
        const struct named_command command = {queued->spec, queued->args,
                                              queued->arg_count, db};

        if (large_copy_is_queued(call, &command))
            return packed_kind(call->client) == PACKED_WHOLE;
        db = packed_db_after(call, &command);
    }
    return false;
}

/* Return false after an error, or if the coordinator must run it. A script may
 * have to be undone and run again, which the coordinator provides for. */
static bool
lock_transaction(struct cmd_call *call, const struct multi_state *multi,
                 bool *may_stop)
{
    if ((multi->flags & CMD_NESTS) && call->env->coordinator != NULL) {
        cmd_defer(call, CMD_REFUSED);
        return false;
    }
    if (!locate_queue(call, multi)) {
        multi_discard(call->client);
        reply_error(call->reply, "EXECABORT Transaction discarded because of: "
                                 "out of memory");
        return false;
    }
    lock_all_needed(call, multi);
    *may_stop = (multi->flags & CMD_WRITE) &&
                whole_exec_needs_undo(call, multi->multipliers);
    if ((call->client->watched_count > 0 ||
         (multi->flags & (CMD_WRITE | CMD_READONLY))) &&
        (meets_lease(call) || meets_walk(call, multi) ||
         has_large_copy(call, multi))) {
        cmd_defer(call, CMD_REFUSED);
        unlock_all_needed(call, multi);
        return false;
    }
    return true;
}

void
multi_exec(struct cmd_call *call)
{
    struct client *client = call->client;
    struct multi_state *multi = client->multi;
    bool may_stop;

    if (!(client->flags & CLIENT_MULTI)) {
        reply_error(call->reply, "ERR EXEC without MULTI");
        return;
    }
    if (client->flags & CLIENT_DIRTY_EXEC) {
        multi_discard(client);
        reply_error(call->reply, "EXECABORT Transaction discarded because of "
                                 "previous errors.");
        return;
    }
    if (UNLIKELY(store_external_count(call->store) > 0) &&
        call->env->router == NULL && fetch_values(call, multi)) {
        cmd_defer(call, CMD_FETCHING);
        return;
    }
    if (!lock_transaction(call, multi, &may_stop)) return;
    cmd_clock_update(call);
    client->multi = NULL; /* ours: DISCARD and RESET may be queued */
    client->flags &= ~(uint32_t)CLIENT_MULTI;
    if (watched_are_unchanged(call)) {
        multi_unwatch(client);
        run_queue(call, multi, may_stop);
        outbox_send_locked(call);
    } else {
        multi_unwatch(client);
        reply_null_array(call->reply);
    }
    unlock_all_needed(call, multi);
    multi_free(multi);
}

static void
multi_start(struct cmd_call *call)
{
    struct client *client = call->client;

    if (client->flags & CLIENT_MULTI) {
        reply_error(call->reply, "ERR MULTI calls can not be nested");
        return;
    }
    client->multi = mem_must_zero(sizeof(*client->multi));
    client->flags |= CLIENT_MULTI;
    reply_ok(call->reply);
}

static void
discard(struct cmd_call *call)
{
    if (!(call->client->flags & CLIENT_MULTI)) {
        reply_error(call->reply, "ERR DISCARD without MULTI");
        return;
    }
    multi_discard(call->client);
    reply_ok(call->reply);
}

/* ---- WATCH ---- */

static size_t
watched_bytes(const struct client *client)
{
    size_t bytes = client->watched_count * sizeof(struct watched);
    uint32_t i;

    for (i = 0; i < client->watched_count; i++)
        bytes += client->watched[i].name_bytes;
    return bytes;
}

static bool
is_watched(const struct client *client, const struct store_key *key)
{
    uint32_t i;

    for (i = 0; i < client->watched_count; i++) {
        const struct watched *watched = &client->watched[i];

        if (watched->db == key->db &&
            bytes_equal(bytes_of(watched->name, watched->name_bytes),
                        key->name)) {
            return true;
        }
    }
    return false;
}

static bool
watch_one(const struct cmd_call *call, const struct store_key *key,
          struct watch_token token)
{
    struct client *client = call->client;
    struct metrics *metrics = &call->env->metrics;
    uint32_t count = client->watched_count;
    struct watched *list = client->watched;
    char *name;

    /* the list doubles when its length is a power of two */
    if (count == 0 || (count >= WATCH_ROOM_FIRST && !(count & (count - 1)))) {
        uint32_t room = count == 0 ? WATCH_ROOM_FIRST : count * 2;

        list = mem_try_resize(list, room * sizeof(*list));
        if (list == NULL) return false;
        client->watched = list;
    }
    name = mem_try(key->name.size + 1);
    if (name == NULL) return false;
    if (key->name.size > 0) memcpy(name, key->name.data, key->name.size);
    list[count] = (struct watched){
        .name = name,
        .name_bytes = key->name.size,
        .db = key->db,
        .token = token,
        .metrics = metrics,
    };
    client->watched_count++;
    metric_add(&metrics->clients_watching, count == 0);
    metric_add(&metrics->clients_watches, 1);
    return true;
}

static struct watch_token
token_of(const struct cmd_call *call, const struct store_key *key)
{
    return store_watch_token(call->store, key, call->wall_ms);
}

void
multi_watch_tokens(struct cmd_call *call, const struct watch_token *tokens)
{
    struct client *client = call->client;
    size_t bytes = watched_bytes(client);
    uint32_t i;

    for (i = 1; i < call->arg_count; i++) {
        struct store_key key = cmd_key(call, i);

        if (is_watched(client, &key)) continue;
        bytes += sizeof(struct watched) + key.name.size;
        if (size_error(call, bytes) != NULL) {
            reply_error(call->reply,
                        "ERR watched keys exceed "
                        "client-query-buffer-limit or the free memory");
            return;
        }
        if (!watch_one(call, &key,
                       tokens != NULL ? tokens[i - 1] : token_of(call, &key))) {
            reply_error(call->reply, "ERR out of memory");
            return;
        }
    }
    reply_ok(call->reply);
}

void
multi_watch(struct cmd_call *call)
{
    if (call->client->flags & CLIENT_MULTI) {
        reply_error(call->reply, MULTI_WATCH_TEXT);
    } else {
        multi_watch_tokens(call, NULL);
    }
}

/* KULA.WATCH: for each key, u64 token and u8 1 if the key is absent. */
static void
read_tokens(struct cmd_call *call)
{
    char bytes[WATCH_TOKEN_BYTES];
    uint32_t i;

    reply_array(call->reply, call->key_count);
    for (i = 0; i < call->key_count; i++) {
        struct watch_token token = token_of(call, &call->keys[i]);

        bytes_put_little(bytes, token.value, 8);
        bytes[8] = (char)token.is_absent;
        reply_bulk(call->reply, bytes_of(bytes, sizeof(bytes)));
    }
}

static void
unwatch(struct cmd_call *call)
{
    multi_unwatch(call->client);
    reply_ok(call->reply);
}

/* ---- the rows ---- */

enum {
    MULTI_FLAGS =
        CMD_NOSCRIPT | CMD_LOADING | CMD_STALE | CMD_FAST | CMD_ALLOW_BUSY,
    PACKED_FLAGS = CMD_WRITE | CMD_INTERNAL | CMD_MOVABLEKEYS | CMD_NOSCRIPT
};

const struct cmd_spec cmd_multi_table[] = {
    {.name = "multi",
     .group = "transactions",
     .args_min = 1,
     .args_max = 1,
     .flags = MULTI_FLAGS | CMD_IN_MULTI,
     .run = multi_start,
     .start = CMD_START_MULTI,
     .acl = "fast transaction",
     .since = "1.2.0",
     .complexity = "O(1)",
     .summary = "Starts a transaction: commands are queued until EXEC."},
    {.name = "exec",
     .group = "transactions",
     .args_min = 1,
     .args_max = 1,
     .flags = CMD_NOSCRIPT | CMD_LOADING | CMD_STALE | CMD_SKIP_SLOWLOG |
              CMD_IN_MULTI,
     .route = CMD_ROUTE_EXEC,
     .run = multi_exec,
     .acl = "slow transaction",
     .since = "1.2.0",
     .complexity = "the sum of the queued commands",
     .summary = "Runs the queued commands, all or none of them."},
    {.name = "discard",
     .group = "transactions",
     .args_min = 1,
     .args_max = 1,
     .flags = MULTI_FLAGS | CMD_IN_MULTI,
     .run = discard,
     .acl = "fast transaction",
     .since = "2.0.0",
     .complexity = "O(N) with N queued commands",
     .summary = "Forgets the queued commands and the watched keys."},
    {.name = "watch",
     .group = "transactions",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | MULTI_FLAGS | CMD_IN_MULTI,
     .key_first = 1,
     .key_last = -1,
     .key_step = 1,
     .route = CMD_ROUTE_WATCH,
     .run = multi_watch,
     .start = CMD_START_WHEN_EMPTY,
     .acl = "fast transaction",
     .key_spec = "RO",
     .since = "2.2.0",
     .complexity = "O(1) per key",
     .summary = "Lets the next EXEC run only if the keys stay as they are.",
     .syntax = "key [key ...]"},
    {.name = "unwatch",
     .group = "transactions",
     .args_min = 1,
     .args_max = 1,
     .flags = MULTI_FLAGS,
     .run = unwatch,
     .acl = "fast transaction",
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Forgets the watched keys."},
    {.name = "kula.exec",
     .group = "transactions",
     .args_min = 4,
     .args_max = CMD_ARGS_ANY,
     .flags = PACKED_FLAGS,
     .classify = packed_classify,
     .run = packed_run,
     .locate = packed_locate,
     .acl = "write slow",
     .since = "1.0.0",
     .complexity = "the sum of the commands in it",
     .summary = "A transaction on its way to the node that runs it.",
     .syntax = "databases watched argument [argument ...]"},
    {.name = "kula.exec_ro",
     .group = "transactions",
     .args_min = 4,
     .args_max = CMD_ARGS_ANY,
     .flags = (PACKED_FLAGS & ~CMD_WRITE) | CMD_READONLY,
     .run = packed_run,
     .locate = packed_locate,
     .acl = "read slow",
     .since = "1.0.0",
     .complexity = "the sum of the commands in it",
     .summary = "KULA.EXEC for commands that only read.",
     .syntax = "databases watched argument [argument ...]"},
    {.name = "kula.exec_nested",
     .group = "transactions",
     .args_min = 4,
     .args_max = CMD_ARGS_ANY,
     .flags = PACKED_FLAGS | CMD_NESTS,
     .run = packed_run,
     .locate = packed_locate,
     .acl = "write slow",
     .since = "1.0.0",
     .complexity = "the sum of the commands in it",
     .summary = "KULA.EXEC for commands that may use keys they do not name.",
     .syntax = "databases watched argument [argument ...]"},
    {.name = "kula.watch",
     .group = "transactions",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_HEAD | CMD_INTERNAL | CMD_NOSCRIPT,
     .key_first = 1,
     .key_last = -1,
     .key_step = 1,
     .route = CMD_ROUTE_SPLIT,
     .merge = CMD_MERGE_BY_KEY,
     .run = read_tokens,
     .acl = "read fast",
     .key_spec = "RO",
     .since = "1.0.0",
     .complexity = "O(1) per key",
     .summary = "Reads what WATCH remembers of the keys.",
     .syntax = "key [key ...]"},
    {.name = NULL},
};
