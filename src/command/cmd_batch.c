#include "command/cmd_batch.h"

#include "bus/wire.h"
#include "command/call_stats.h"
#include "command/disk_values.h"
#include "command/families.h"
#include "command/key_locks.h"

enum {
    READ_BYTES_MAX = 1 << 20, /* of all replies */
    TAIL_BYTES = 3,
};

/* A write cannot be undone, so its reply must be short, and it must not need
 * much more memory than its arguments. */
/* clang-format off */
static const char *const writes[] = {
    "set", "setnx", "setex", "psetex", "append",
    "incr", "incrby", "incrbyfloat", "decr", "decrby",
    "expire", "expireat", "pexpire", "pexpireat", "persist",
    "hset", "hsetnx", "hmset", "hdel", "hincrby", "hincrbyfloat",
    "lpush", "rpush", "ltrim", "sadd", "srem",
    "zadd", "zincrby", "zrem", "zremrangebyrank", "zremrangebyscore", "geoadd",
    "xadd", "xack", "xdel", "xtrim",
};
/* clang-format on */

bool
cmd_batch_takes_row(const struct cmd_spec *row)
{
    const uint32_t special =
        CMD_ANY_KEYS | CMD_BLOCKING | CMD_INTERNAL | CMD_ADMIN;

    if (row->key_shape != CMD_KEYS_ONE || row->key_first != 1 ||
        row->route != CMD_ROUTE_BY_KEYS || (row->flags & special))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(writes); i++) {
        if (strcmp(row->name, writes[i]) == 0) return true;
    }
    return (row->flags & CMD_READONLY) != 0;
}

/* SET with GET replies with a value. */
bool
cmd_batch_takes(const struct cmd_call *call)
{
    return call->spec->is_batchable && call->arg_count <= UINT8_MAX &&
           !(call->spec->classify == write_class_set &&
             disk_values_is_asked_for(call));
}

const struct cmd_spec *
cmd_batch_spec(bool is_write)
{
    return cmd_find(
        is_write ? &BYTES_LIT("kula.batch") : &BYTES_LIT("kula.batch_ro"), 1);
}

void
cmd_batch_add(struct cmd_batch_index *index, const struct cmd_call *call)
{
    uint8_t class =
        (uint8_t)write_class_of(call->spec, call->args, call->arg_count);

    ASSERT(index->count < CMD_BATCH_MAX);
    if (index->count == 0 || class < index->bytes[0]) index->bytes[0] = class;
    index->bytes[++index->count] = (uint8_t)call->arg_count;
}

/* ---- Reading ---- */

struct cmd_batch_reader
cmd_batch_open(const struct bytes *args, uint32_t arg_count)
{
    struct bytes index = args[arg_count - 1];
    struct cmd_batch_reader reader = {args + 1, args + arg_count - 1, {0}};

    if (index.size > 1 && index.size <= 1 + CMD_BATCH_MAX)
        reader.counts = bytes_of(index.data + 1, index.size - 1);
    return reader;
}

bool
cmd_batch_next(struct cmd_batch_reader *reader, struct cmd_call *call)
{
    uint8_t count = reader->counts.size > 0 ? (uint8_t)*reader->counts.data : 0;

    if (count < 2 || count > reader->end - reader->args) return false;
    call->spec = cmd_find(reader->args, count);
    if (call->spec == NULL || !call->spec->is_batchable ||
        !cmd_has_arity(call->spec, count))
        return false;
    call->args = reader->args;
    call->arg_count = count;
    reader->args += count;
    reader->counts = bytes_of(reader->counts.data + 1, reader->counts.size - 1);
    return true;
}

bool
cmd_batch_read_results(struct bytes reply, uint32_t count,
                       struct cmd_batch_result *results)
{
    struct wire_reader pairs;
    size_t size, left;

    if (reply.size < TAIL_BYTES) return false;
    left = reply.size - TAIL_BYTES;
    size = bytes_little(reply.data + left, 2);
    if (reply.data[reply.size - 1] != 0 || size > left) return false;
    left -= size;
    pairs = wire_reader(bytes_of(reply.data + left, size));
    for (uint32_t i = 0; i < count; i++) {
        results[i].bytes = (uint32_t)wire_varint(&pairs);
        results[i].spent = (uint32_t)wire_varint(&pairs);
        if (results[i].bytes == 0 || results[i].bytes > left) return false;
        left -= results[i].bytes;
    }
    return left == 0 && wire_is_done(&pairs);
}

/* ---- Running ---- */

static enum write_class
classify(const struct bytes *args, uint32_t count)
{
    struct wire_reader index = wire_reader(args[count - 1]);

    return (enum write_class)min_u64(wire_u8(&index), WRITE_OVERWRITE);
}

/* A malformed batch has no keys. */
static bool
locate(struct cmd_call *call)
{
    struct cmd_batch_reader reader =
        cmd_batch_open(call->args, call->arg_count);
    struct cmd_call one;
    uint32_t flags = 0;

    while (cmd_batch_next(&reader, &one)) {
        struct store_key key =
            store_key(call->store, call->client->db, one.args[1]);

        if (!key_locks_append(call, &call->env->keys, &key)) return false;
        flags |= one.spec->flags ^ call->spec->flags;
    }
    if (reader.counts.size > 0 || reader.args != reader.end ||
        (flags & CMD_WRITE))
        call->key_count = 0;
    return true;
}

static void
put_results(struct buf *out, const struct cmd_batch_result *results,
            uint32_t count)
{
    size_t start = out->used;

    for (uint32_t i = 0; i < count; i++) {
        wire_put_varint(out, results[i].bytes);
        wire_put_varint(out, results[i].spent);
    }
    wire_put_u16(out, (uint16_t)(out->used - start));
    wire_put_u8(out, 0);
}

/* Return false if the replies pass the offset `end`. */
static bool
run_commands(struct cmd_call *call, size_t end)
{
    struct cmd_batch_reader reader =
        cmd_batch_open(call->args, call->arg_count);
    struct cmd_batch_result results[CMD_BATCH_MAX];
    struct buf *out = &call->reply->out;
    struct cmd_call one = *call;
    uint32_t count = 0;

    one.keys = NULL;
    one.key_count = 0;
    (void)call_stats_lap(call->env);
    while (cmd_batch_next(&reader, &one)) {
        size_t start = out->used;

        one.key = call->keys[count];
        cmd_run_located(&one);
        if (out->used > end) return false;
        results[count++] = (struct cmd_batch_result){
            (uint32_t)(out->used - start),
            call_stats_units(call->env, call_stats_lap(call->env))};
    }
    put_results(out, results, count);
    return true;
}

/* A command whose value is not in memory may have to wait for it. */
static bool
may_run(struct cmd_call *call)
{
    if (call->key_count == 0) {
        reply_error(call->reply, "ERR malformed request from another node");
        return false;
    }
    call->is_spanning = store_external_count(call->store) > 0;
    return !call->is_spanning;
}

/* The client's output limit is for single replies. */
static void
run_writes(struct cmd_call *call)
{
    size_t most = call->reply->most;

    call->reply->most = SIZE_MAX;
    if (may_run(call)) (void)run_commands(call, SIZE_MAX);
    call->reply->most = most;
}

static void
run_reads(struct cmd_call *call)
{
    struct metrics *metrics = &call->env->metrics;
    uint64_t hits = metric_get(&metrics->keyspace_hits);
    uint64_t misses = metric_get(&metrics->keyspace_misses);
    size_t start = call->reply->out.used, events = call->env->outbox.used;

    if (!may_run(call) ||
        (run_commands(call, start + READ_BYTES_MAX) && !call->reply->is_broken))
        return;
    metrics->keyspace_hits = hits;
    metrics->keyspace_misses = misses;
    call->env->outbox.used = events;
    call->reply->out.used = start;
    call->reply->is_broken = false;
    call->is_spanning = true;
}

enum {
    BATCH_FLAGS = CMD_INTERNAL | CMD_MOVABLEKEYS | CMD_NOSCRIPT |
                  CMD_SKIP_MONITOR | CMD_HEAD
};

/* clang-format off */
const struct cmd_spec cmd_batch_table[] = {
    {.name = "kula.batch", .group = "generic",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | BATCH_FLAGS,
     .route = CMD_ROUTE_BATCH, .locate = locate, .classify = classify,
     .run = run_writes, .acl = "write slow", .since = "1.0.0",
     .complexity = "that of the commands",
     .summary = "Runs consecutive writes of a pipeline.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = "kula.batch_ro", .group = "generic",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | BATCH_FLAGS,
     .route = CMD_ROUTE_BATCH, .locate = locate,
     .run = run_reads, .acl = "read slow", .since = "1.0.0",
     .complexity = "that of the commands",
     .summary = "Runs consecutive reads of a pipeline.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = NULL},
};
/* clang-format on */
