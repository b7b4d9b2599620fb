/*
 * Commands over keys whatever they hold, and over whole databases.
 */
#include "base/glob.h"
#include "base/number.h"
#include "redis/command/collections.h"
#include "redis/command/data.h"
#include "redis/command/data/scan.h"
#include "redis/command/key_info.h"
#include "redis/command/notify.h"
#include "redis/command/search/definitions.h"
#include "redis/command/server/admin.h"
#include "redis/command/txn/large_copy.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/collections/last_edit.h"
#include "storage/store/moving.h"
#include "storage/store/reclaim.h"
#include "storage/store/write_context.h"

/* ---- a few keys by name ---- */

static void
run_del(struct cmd_call *call)
{
    uint32_t i;
    int64_t deleted = 0;

    for (i = 1; i < call->arg_count; i++) {
        struct store_key key = cmd_key(call, i);

        if (data_delete(call, &key)) deleted++;
    }
    reply_int(call->reply, deleted);
}

/* See coord/queue/late_delete.h. A new expiry alone spares no key, or a sliding
 * one would keep a stale value for good. */
static void
run_late_del(struct cmd_call *call)
{
    int64_t sum = 0, until_ms;

    for (uint32_t i = 1; i + 1 < call->arg_count; i += 2) {
        struct store_key key = cmd_key(call, i);
        const struct object *object = cmd_peek(call, &key);

        if (!number_parse_int(call->args[i + 1], &until_ms) ||
            (object != NULL &&
             last_edit_ms(call->store, &key, object) > until_ms)) {
            sum += LATE_DEL_SPARED;
        } else if (data_delete(call, &key)) {
            sum++;
        }
    }
    reply_int(call->reply, sum);
}

static void
run_exists(struct cmd_call *call)
{
    uint32_t i;
    int64_t found = 0;

    for (i = 1; i < call->arg_count; i++) {
        struct store_key key = cmd_key(call, i);

        if (data_read_quietly(call, &key) != NULL) found++;
    }
    reply_int(call->reply, found);
}

static void
run_touch(struct cmd_call *call)
{
    uint32_t i;
    int64_t found = 0;

    for (i = 1; i < call->arg_count; i++) {
        struct store_key key = cmd_key(call, i);

        if (cmd_read(call, &key) != NULL) found++;
    }
    reply_int(call->reply, found);
}

static void
run_type(struct cmd_call *call)
{
    struct object *object = data_read_quietly(call, &call->key);

    reply_status(call->reply, object == NULL
                                  ? "none"
                                  : value_type_name(object_type(object)));
}

/* ---- the same value under another name or number ---- */

/* The copy shares its elements with the original until either changes. */
static bool
copy_collection(struct cmd_call *call, const struct object *object,
                const struct store_key *key)
{
    struct collection_view view;
    struct collection *copy;

    if (large_copy_needs_pieces(call, &call->key)) {
        cmd_defer(call, CMD_SPANNING);
        return false;
    }
    copy = cmd_open_new(call, key, object_type(object), false);
    if (copy == NULL) return false;
    collection_copy(copy, collection_view_open(&view, call->store, object));
    collection_view_close(&view);
    if (!cmd_commit(call, call->reply->out.used)) return false;
    write_context_note_copy(call->store, &call->key, key);
    return true;
}

/*
 * Writes the value and expiry of `object` under another key. A counter
 * becomes the string of its sum: its shares belong to the old key's life.
 */
static bool
put_copy(struct cmd_call *call, const struct object *object,
         const struct store_key *key)
{
    char scratch[OBJECT_TEXT_ROOM];
    int64_t expire_ms = object_expiry_ms(object);
    struct store_write write = {
        .part_count = 1,
        .is_raw = (object->flags & OBJECT_RAW) != 0,
        .is_text = (object->flags & OBJECT_TEXT) != 0,
        .expire = expire_ms > 0 ? EXPIRE_AT : EXPIRE_NONE,
        .expire_ms = expire_ms,
    };

    if (!data_is_whole(call, object)) return false;
    if (object_type(object) != TYPE_STRING)
        return copy_collection(call, object, key);
    write.parts[0] = object_text(object, scratch);
    if (store_put(call->store, key, &write, call->wall_ms, NULL) == ERR_OK)
        return true;
    data_no_memory(call);
    return false;
}

/* args[1] to args[2]; false after an error or if NX forbids it. */
static bool
rename_key(struct cmd_call *call, bool only_if_free)
{
    struct object *object = cmd_peek(call, &call->key);
    struct store_key to;

    if (object == NULL) {
        reply_error(call->reply, "ERR no such key");
        return false;
    }
    if (bytes_equal(call->args[1], call->args[2])) {
        if (only_if_free) reply_int(call->reply, 0);
        return !only_if_free;
    }
    to = cmd_key(call, 2);
    if (only_if_free && cmd_peek(call, &to) != NULL) {
        reply_int(call->reply, 0);
        return false;
    }
    if (!put_copy(call, object, &to)) return false;
    store_delete(call->store, &call->key, call->wall_ms);
    return true;
}

static void
run_rename(struct cmd_call *call)
{
    if (rename_key(call, false)) reply_ok(call->reply);
}

static void
run_renamenx(struct cmd_call *call)
{
    if (rename_key(call, true)) reply_int(call->reply, 1);
}

static void
same_object_error(struct cmd_call *call)
{
    reply_error(call->reply, "ERR source and destination objects are the same");
}

static void
run_copy(struct cmd_call *call)
{
    uint32_t db = call->client->db, i;
    struct object *object;
    bool replace = false;
    struct store_key to;

    for (i = 3; i < call->arg_count; i++) {
        if (cmd_arg_is(call, i, "replace")) {
            replace = true;
        } else if (cmd_arg_is(call, i, "db") && i + 1 < call->arg_count) {
            if (!data_db_arg(call, ++i, &db)) return;
        } else {
            data_syntax_error(call);
            return;
        }
    }
    if (db == call->client->db && bytes_equal(call->args[1], call->args[2])) {
        same_object_error(call);
        return;
    }
    object = cmd_read(call, &call->key);
    to = store_key(call->store, db, call->args[2]);
    if (object == NULL || (!replace && cmd_peek(call, &to) != NULL)) {
        reply_int(call->reply, 0);
        return;
    }
    if (put_copy(call, object, &to)) reply_int(call->reply, 1);
}

static void
run_move(struct cmd_call *call)
{
    struct object *object;
    struct store_key to;
    uint32_t db;

    if (!data_db_arg(call, 2, &db)) return;
    if (db == call->client->db) {
        same_object_error(call);
        return;
    }
    object = cmd_peek(call, &call->key);
    to = store_key(call->store, db, call->args[1]);
    if (object == NULL || cmd_peek(call, &to) != NULL) {
        reply_int(call->reply, 0);
        return;
    }
    if (!put_copy(call, object, &to)) return;
    store_delete(call->store, &call->key, call->wall_ms);
    reply_int(call->reply, 1);
}

/* What only the router carries out. */
static void
run_between_nodes(struct cmd_call *call)
{
    reply_error(call->reply, "ERR this command is for nodes of a ring");
}

/* ---- whole databases ---- */

static void
run_randomkey(struct cmd_call *call)
{
    struct buf *name = &call->env->scratch;

    name->used = 0;
    if (store_random(call->store, call->client->db, call->all_locked,
                     call->wall_ms, name)) {
        reply_bulk(call->reply, buf_bytes(name));
    } else {
        reply_null(call->reply);
    }
    data_trim_scratch(call);
}

static bool
is_everything(struct bytes pattern)
{
    return pattern.size == 1 && pattern.data[0] == '*';
}

struct keys_visit {
    struct reply *reply;
    struct bytes pattern;
    bool takes_all;
    int64_t count;
};

static void
visit_for_keys(void *context, const struct object *object)
{
    struct keys_visit *visit = context;
    struct bytes name = object_key(object);

    if (!visit->takes_all && !glob_match(visit->pattern, name, false)) return;
    reply_bulk(visit->reply, name);
    visit->count++;
}

static void
run_keys(struct cmd_call *call)
{
    struct keys_visit visit = {
        .reply = call->reply,
        .pattern = call->args[1],
        .takes_all = is_everything(call->args[1]),
    };
    size_t place = reply_defer(call->reply);

    (void)store_scan(call->store, call->client->db, (struct store_span){0},
                     UINT64_MAX, call->all_locked, call->wall_ms,
                     visit_for_keys, &visit);
    reply_set_array(call->reply, place, visit.count);
}

struct scan_visit {
    struct scan_options options;
    struct reply *reply;
    int64_t count;
};

static void
visit_for_scan(void *context, const struct object *object)
{
    struct scan_visit *visit = context;
    const struct scan_options *options = &visit->options;

    if (!scan_matches_key(options, object)) return;
    reply_bulk(visit->reply, object_key(object));
    visit->count++;
}

static void
run_scan(struct cmd_call *call)
{
    struct scan_visit visit = {.reply = call->reply};
    size_t place = reply_defer(call->reply);
    uint64_t cursor, position;

    if (!scan_parse_cursor(call, 1, &cursor) ||
        !scan_parse_options(call, 2, &visit.options)) {
        return;
    }
    position =
        store_scan(call->store, call->client->db,
                   (struct store_span){store_scan_position(call->store, cursor),
                                       call->scan_end, call->scan_skipped},
                   (uint64_t)visit.options.count, call->all_locked,
                   call->wall_ms, visit_for_scan, &visit);
    scan_finish_reply(call->reply, place,
                      store_scan_cursor(call->store, cursor, position),
                      visit.count);
}

static void
run_dbsize(struct cmd_call *call)
{
    reply_int(call->reply, (int64_t)store_count(call->store, call->client->db));
}

static void
flush(struct cmd_call *call, int32_t db)
{
    const struct cmd_host *host = call->env->shared->host;

    if (call->arg_count > 2 ||
        (call->arg_count == 2 && !cmd_arg_is(call, 1, "sync") &&
         !cmd_arg_is(call, 1, "async"))) {
        data_syntax_error(call);
        return;
    }
    definitions_flush_alone(call, db);
    if (call->all_locked || call->is_in_exec || host == NULL) {
        if (call->all_locked && call->arg_count == 2 &&
            cmd_arg_is(call, 1, "async")) {
            store_flush_async(call->store, db, call->wall_ms);
        } else {
            store_flush(call->store, db, call->all_locked, call->wall_ms);
        }
        notify_flush(call);
        reply_ok(call->reply);
    } else {
        host->flush(call, db);
    }
}

static void
run_flushdb(struct cmd_call *call)
{
    flush(call, (int32_t)call->client->db);
}

static void
run_flushall(struct cmd_call *call)
{
    flush(call, -1);
}

/* ---- OBJECT ---- */

/* The object of OBJECT's key, or NULL after answering nil. */
static struct object *
read_inspected(struct cmd_call *call)
{
    struct object *object = data_read_quietly(call, &call->key);

    if (object == NULL) reply_null(call->reply);
    return object;
}

static void
run_object_encoding(struct cmd_call *call)
{
    struct object *object = read_inspected(call);

    if (object != NULL)
        reply_bulk_str(call->reply, key_info_encoding(call->store, object));
}

static void
run_object_freq(struct cmd_call *call)
{
    if (read_inspected(call) == NULL) return;
    if (!cmd_sees_lfu(call->env, call->client)) {
        reply_error(
            call->reply,
            "ERR An LFU maxmemory policy is not selected, access "
            "frequency not tracked. Set maxmemory-policy to allkeys-lfu or "
            "volatile-lfu, or use KULA.HOTKEYS, which works under any policy.");
        return;
    }
    reply_int(call->reply, store_frequency(call->store, &call->key));
}

static bool
shows_idle_time(const struct cmd_call *call)
{
    return !cmd_sees_lfu(call->env, call->client);
}

static void
run_object_idletime(struct cmd_call *call)
{
    if (read_inspected(call) == NULL) return;
    if (cmd_sees_lfu(call->env, call->client)) {
        reply_error(
            call->reply,
            "ERR An LFU maxmemory policy is selected, idle time not "
            "tracked. Use OBJECT FREQ, or set another maxmemory-policy.");
        return;
    }
    reply_int(call->reply,
              store_idle_s(call->store, &call->key, call->wall_ms));
}

/*
 * Nothing is shared here, so the truth would be 1. Small integers answer what
 * Redis answers for the ones it shares: some clients' tests look at it.
 */
static void
run_object_refcount(struct cmd_call *call)
{
    enum { SHARED_INTS = 10000 };
    struct object *object = read_inspected(call);
    int64_t value;

    if (object == NULL) return;
    if (strcmp(key_info_encoding(call->store, object), "int") == 0 &&
        object_int(object, &value) && value >= 0 && value < SHARED_INTS) {
        reply_int(call->reply, INT32_MAX);
        return;
    }
    reply_int(call->reply, 1);
}

/* clang-format off */
const struct cmd_spec cmd_keys_table[] = {
    {.name = "del", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_WRITE,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .classify = write_class_delete,
     .route = CMD_ROUTE_SPLIT, .merge = CMD_MERGE_SUM,
     .run = run_del, .acl = "keyspace write slow",
     .tips = "request_policy:multi_shard,response_policy:agg_sum",
     .key_spec = "RM delete", .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Deletes keys.",
     .syntax = "key [key ...]"},
    {.name = "unlink", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .classify = write_class_delete,
     .route = CMD_ROUTE_SPLIT, .merge = CMD_MERGE_SUM,
     .run = run_del, .acl = "keyspace write fast",
     .tips = "request_policy:multi_shard,response_policy:agg_sum",
     .key_spec = "RM delete", .since = "4.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Deletes keys; here the same as DEL.",
     .syntax = "key [key ...]"},
    {.name = "kula.late_del", .group = "generic",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_WRITE | CMD_INTERNAL | CMD_SKIP_MONITOR,
     .key_first = 1, .key_last = -1, .key_step = 2,
     .classify = write_class_delete,
     .route = CMD_ROUTE_SPLIT, .merge = CMD_MERGE_SUM,
     .run = run_late_del, .acl = "write slow",
     .key_spec = "RM delete", .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Deletes the keys that have not been written after a time.",
     .syntax = "key unix-ms [key unix-ms ...]"},
    {.name = "exists", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .route = CMD_ROUTE_SPLIT, .merge = CMD_MERGE_SUM,
     .run = run_exists, .acl = "keyspace read fast",
     .tips = "request_policy:multi_shard,response_policy:agg_sum",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "How many of the keys exist.",
     .syntax = "key [key ...]"},
    {.name = "type", .group = "generic",
     .args_min = 2, .args_max = 2,
     .flags = CMD_HEAD | CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_type, .acl = "keyspace read fast",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "What kind of value a key holds.",
     .syntax = "key"},
    {.name = "touch", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .route = CMD_ROUTE_SPLIT, .merge = CMD_MERGE_SUM,
     .run = run_touch, .acl = "keyspace read fast",
     .tips = "request_policy:multi_shard,response_policy:agg_sum",
     .key_spec = "RO", .since = "3.2.1",
     .complexity = "O(N) for N keys",
     .summary = "Counts the keys that exist and keeps them warm.",
     .syntax = "key [key ...]"},
    {.name = "rename", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_RENEWS,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_RENAME,
     .run = run_rename, .acl = "keyspace write slow",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Gives a value another key, over whatever was there.",
     .syntax = "key newkey"},
    {.name = "renamenx", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_RENEWS | CMD_FAST,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_RENAME,
     .run = run_renamenx, .acl = "keyspace write fast",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Gives a value another key if that is free.",
     .syntax = "key newkey"},
    {.name = "copy", .group = "generic",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_OTHER_DB,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_STORE_SECOND,
     .run = run_copy, .acl = "keyspace write slow",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Copies a value to another key.",
     .syntax = "source destination [DB destination-db] [REPLACE]"},
    {.name = "move", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_RENEWS | CMD_FAST | CMD_OTHER_DB,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .span = CMD_SPAN_RENAME,
     .run = run_move, .acl = "keyspace write fast",
     .key_spec = "RW access update", .since = "1.0.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Moves a key to another database.",
     .syntax = "key db"},
    {.name = "randomkey", .group = "generic",
     .args_min = 1, .args_max = 1,
     .flags = CMD_READONLY | CMD_WHOLE,
     .route = CMD_ROUTE_READ_ALL, .merge = CMD_MERGE_ANY,
     .peer_command = "kula.random",
     .run = run_randomkey, .acl = "keyspace read slow",
     .tips = "request_policy:all_shards,nondeterministic_output",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "One key, at random.",
     .syntax = ""},
    {.name = "keys", .group = "generic",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_WHOLE,
     .route = CMD_ROUTE_READ_ALL, .merge = CMD_MERGE_CONCAT,
     .peer_command = "kula.keys",
     .run = run_keys, .acl = "keyspace read slow dangerous",
     .tips = "request_policy:all_shards,nondeterministic_output_order",
     .since = "1.0.0",
     .complexity = "O(N) for N keys in the database",
     .summary = "All keys that match a pattern.",
     .syntax = "pattern"},
    {.name = "scan", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_WHOLE,
     .route = CMD_ROUTE_SCAN, .peer_command = "kula.scan",
     .run = run_scan, .acl = "keyspace read slow",
     .tips = "nondeterministic_output,request_policy:special",
     .since = "2.8.0",
     .complexity = "O(1) per call, O(N) for a whole walk",
     .summary = "Walks over the keys a few at a time.",
     .syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type]"},
    {.name = "clusterscan", .group = "cluster",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_WHOLE,
     .route = CMD_ROUTE_SCAN, .peer_command = "kula.scan",
     .run = run_scan, .acl = "keyspace read slow",
     .tips = "nondeterministic_output",
     .since = "9.1.0",
     .complexity = "O(1) per call, O(N) for a whole walk",
     .summary = "Walks over the keys of all nodes, also on the cluster port.",
     .syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]"},
    {.name = "dbsize", .group = "server",
     .args_min = 1, .args_max = 1,
     .flags = CMD_READONLY | CMD_FAST,
     .route = CMD_ROUTE_READ_ALL, .merge = CMD_MERGE_SUM,
     .peer_command = "kula.count",
     .run = run_dbsize, .acl = "keyspace read fast",
     .tips = "request_policy:all_shards,response_policy:agg_sum",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "How many keys the database holds.",
     .syntax = ""},
    {.name = "flushdb", .group = "server",
     .args_min = 1, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_WHOLE,
     .route = CMD_ROUTE_FLUSH_DB, .merge = CMD_MERGE_OK,
     .peer_command = "kula.flush",
     .run = run_flushdb, .acl = "keyspace write slow dangerous",
     .tips = "request_policy:all_shards,response_policy:all_succeeded",
     .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Deletes all keys of the database.",
     .syntax = "[ASYNC | SYNC]"},
    {.name = "flushall", .group = "server",
     .args_min = 1, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_WHOLE,
     .route = CMD_ROUTE_FLUSH_ALL, .merge = CMD_MERGE_OK,
     .peer_command = "kula.flush",
     .run = run_flushall, .acl = "keyspace write slow dangerous",
     .tips = "request_policy:all_shards,response_policy:all_succeeded",
     .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Deletes all keys of all databases.",
     .syntax = "[ASYNC | SYNC]"},
    {.name = "kula.flush", .group = "server",
     .args_min = 2, .args_max = 5,
     .flags = CMD_WRITE | CMD_INTERNAL,
     .classify = write_class_overwrite,
     .route = CMD_ROUTE_PEER_FLUSH,
     .run = run_between_nodes, .acl = "write slow",
     .since = "1.0.0", .complexity = "O(slots)",
     .summary = "FLUSHALL and FLUSHDB on their way to a primary.",
     .syntax = "database [from until]"},
    {.name = "kula.delivered", .group = "server",
     .args_min = 1, .args_max = 1,
     .flags = CMD_READONLY | CMD_INTERNAL | CMD_SKIP_MONITOR | CMD_SKIP_SLOWLOG,
     .route = CMD_ROUTE_PEER_FLUSH,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(1)",
     .summary = "Tells a flush whether a node's sloppy writes have committed.",
     .syntax = ""},
    {.name = "kula.movekeys", .group = "server",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_INTERNAL | CMD_SKIP_MONITOR | CMD_SKIP_SLOWLOG,
     .route = CMD_ROUTE_PEER_MOVE,
     .run = run_between_nodes, .acl = "write slow",
     .since = "1.0.0", .complexity = "O(N) for N keys",
     .summary = "Reads or drops keys whose co-location rule changes.",
     .syntax = "head keys"},
    {.name = "kula.takekeys", .group = "server",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_INTERNAL | CMD_SKIP_MONITOR |
              CMD_SKIP_SLOWLOG,
     .route = CMD_ROUTE_PEER_MOVE,
     .run = run_between_nodes, .acl = "write slow",
     .since = "1.0.0", .complexity = "O(N) for N keys",
     .summary = "Stores keys in the slots that new co-location rules give.",
     .syntax = "head keys"},
    {.name = "kula.keys", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_READ, .merge = CMD_MERGE_CONCAT,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(keys)",
     .summary = "KEYS on its way to a primary.",
     .syntax = "pattern"},
    {.name = "kula.scan", .group = "server",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_READ,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(count)",
     .summary = "A whole SCAN of a node's slots, if it has few keys.",
     .syntax = "cursor [argument [argument ...]]"},
    {.name = "kula.scan_ahead", .group = "server",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_READ,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(count)",
     .summary = "A step of a SCAN over a primary's slots.",
     .syntax = "head [argument [argument ...]]"},
    {.name = "kula.count", .group = "server",
     .args_min = 1, .args_max = 1,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_READ, .merge = CMD_MERGE_SUM,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(slots)",
     .summary = "DBSIZE on its way to a primary.",
     .syntax = ""},
    {.name = "kula.random", .group = "server",
     .args_min = 1, .args_max = 1,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_READ, .merge = CMD_MERGE_ANY,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(keys)",
     .summary = "RANDOMKEY on its way to a primary.",
     .syntax = ""},
    {.name = "kula.wait", .group = "server",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_WAIT,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(slots)",
     .summary = "WAIT on its way to who ran the writes.",
     .syntax = "wanted milliseconds written-at moved led [slot ...]"},
    {.name = "kula.waitaof", .group = "server",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_WAIT,
     .run = run_between_nodes, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(replica sets)",
     .summary = "WAITAOF on its way to an owner.",
     .syntax = "milliseconds epoch"},
    {.name = "object", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow",
     .since = "2.2.3",
     .complexity = "Depends on the subcommand",
     .summary = "What is known about the inside of a key.",
     .syntax = "subcommand [key]"},
    {.name = "object|encoding", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_object_encoding, .acl = "keyspace read slow",
     .start = CMD_START_WHEN_EMPTY,
     .tips = "nondeterministic_output",
     .key_spec = "RO", .since = "2.2.3",
     .complexity = "O(1)",
     .summary = "How a value is kept, in Redis's words.",
     .syntax = "key"},
    {.name = "object|freq", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_HEAD | CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_object_freq, .acl = "keyspace read slow",
     .start = CMD_START_WHEN_EMPTY,
     .tips = "nondeterministic_output",
     .key_spec = "RO", .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "How hot a key is.",
     .syntax = "key"},
    {.name = "object|help", .group = "generic",
     .args_min = 2, .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "keyspace slow",
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands.",
     .syntax = ""},
    {.name = "object|idletime", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_HEAD | CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_object_idletime, .acl = "keyspace read slow",
     .needs_key_use = shows_idle_time,
     .start = CMD_START_WHEN_EMPTY,
     .tips = "nondeterministic_output",
     .key_spec = "RO", .since = "2.2.3",
     .complexity = "O(1)",
     .summary = "Seconds since a key was last used.",
     .syntax = "key"},
    {.name = "object|refcount", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_HEAD | CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_object_refcount, .acl = "keyspace read slow",
     .start = CMD_START_WHEN_EMPTY,
     .tips = "nondeterministic_output",
     .key_spec = "RO", .since = "2.2.3",
     .complexity = "O(1)",
     .summary = "How often a value is referred to.",
     .syntax = "key"},
    {.name = NULL},
};
/* clang-format on */
