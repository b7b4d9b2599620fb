#include "command/cmd_batch.h"

#include "base/feature_level.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "command/call_stats.h"
#include "command/disk_values.h"
#include "command/families.h"
#include "command/key_locks.h"
#include "command/txn/packed.h"
#include "resp/reply_limit.h"
#include "store/replicate.h"

enum {
    /* A batch ends early once its replies, or its growth of a full store, have
     * this size. */
    BYTES_MAX = 1 << 20,
    TAIL_BYTES = 3,
};

/* The writes of level 4. Their replies are short, and they need little more
 * memory than their arguments. */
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

/* Commands that combine whole values, such as SUNION, may take long. */
uint8_t
cmd_batch_level_of(const struct cmd_spec *row)
{
    if (row->key_shape == CMD_KEYS_NONE ||
        (row->flags & (CMD_ANY_KEYS | CMD_BLOCKING | CMD_ADMIN)))
        return 0;
    if (row->route == CMD_ROUTE_COMMIT)
        return row->flags & CMD_WRITE ? FEATURE_LEVEL_5 : 0;
    if (row->flags & CMD_INTERNAL)
        return row->run == packed_run ? FEATURE_LEVEL_5 : 0;
    if (row->route == CMD_ROUTE_SPLIT || row->span == CMD_SPAN_MOVE ||
        row->span == CMD_SPAN_POP || row->span == CMD_SPAN_EXISTS)
        return FEATURE_LEVEL_5;
    if (row->key_shape != CMD_KEYS_ONE || row->key_first != 1 ||
        row->route != CMD_ROUTE_BY_KEYS)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(writes); i++) {
        if (strcmp(row->name, writes[i]) == 0) return FEATURE_LEVEL_ORDERED;
    }
    if (row->flags & CMD_READONLY) return FEATURE_LEVEL_ORDERED;
    return row->flags & CMD_WRITE ? FEATURE_LEVEL_5 : 0;
}

/* SRANDMEMBER and the like draw again. TTL and the like must not warm a key. */
bool
cmd_batch_is_repeatable(const struct cmd_spec *row)
{
    return row->key_shape == CMD_KEYS_ONE && !(row->flags & CMD_HEAD) &&
           strstr(row->name, "rand") == NULL;
}

/* A transaction's messages must keep their place among its client's. */
static bool
takes_transaction(const struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;

    if (!packed_open(&reader, call)) return false;
    while (packed_next_command(&reader, &command)) {
        if (command.spec->flags & CMD_PUBSUB) return false;
    }
    return true;
}

bool
cmd_batch_takes(const struct cmd_call *call, bool is_divisible)
{
    if (call->spec->batch_level == 0 || call->arg_count > UINT8_MAX)
        return false;
    if (call->spec->route == CMD_ROUTE_COMMIT)
        return is_divisible && call->key_count <= UINT8_MAX;
    if (is_divisible)
        return call->spec->run != packed_run || takes_transaction(call);
    /* SET with GET replies with a value. */
    return call->spec->batch_level == FEATURE_LEVEL_ORDERED &&
           !(call->spec->classify == write_class_set &&
             disk_values_is_asked_for(call));
}

struct bytes
cmd_batch_name(bool is_write)
{
    return is_write ? BYTES_LIT("kula.batch") : BYTES_LIT("kula.batch_ro");
}

/* ---- Reading ---- */

/* Return NULL unless the first `count` of `most` arguments are a command. */
static const struct cmd_spec *
spec_of(const struct bytes *args, uint32_t count, uint32_t most)
{
    const struct cmd_spec *spec =
        count >= 2 && count <= most ? cmd_find(args, count) : NULL;

    return spec != NULL && spec->batch_level != 0 && cmd_has_arity(spec, count)
               ? spec
               : NULL;
}

/* Return true if the command after `last` has the same name and arity. */
static inline bool
is_like(const struct cmd_batch_command *last, const struct bytes *args,
        uint32_t count)
{
    const struct bytes *name = args - last->arg_count;

    if (count != last->arg_count || args->size != name->size ||
        last->spec->key_first != 1)
        return false;
    for (size_t i = 0; i < name->size; i++) {
        if (args->data[i] != name->data[i]) return false;
    }
    return true;
}

uint32_t
cmd_batch_count(struct bytes index)
{
    size_t count;

    if (index.size == 0) return 0;
    count = (index.size - 1) / (*index.data & CMD_BATCH_DIVISIBLE ? 2 : 1);
    return count <= CMD_BATCH_MAX ? (uint32_t)count : 0;
}

bool
cmd_batch_read(struct cmd_batch *batch, const struct bytes *args,
               uint32_t arg_count)
{
    struct bytes index = args[arg_count - 1];
    const uint8_t *item = (const uint8_t *)index.data;
    const struct cmd_spec *spec = NULL;
    uint32_t at = 1, step;

    batch->count = cmd_batch_count(index);
    if (batch->count == 0) return false;
    batch->is_divisible = (*item++ & CMD_BATCH_DIVISIBLE) != 0;
    step = 1 + batch->is_divisible;
    for (uint32_t i = 0; i < batch->count; i++, item += step) {
        uint32_t most = arg_count - 1 - at;

        if (i == 0 || item[0] > most ||
            !is_like(&batch->commands[i - 1], &args[at], item[0]))
            spec = spec_of(&args[at], item[0], most);
        if (spec == NULL) return false;
        batch->commands[i] = (struct cmd_batch_command){
            .spec = spec,
            .first_arg = (uint16_t)at,
            .arg_count = item[0],
            .repeats = batch->is_divisible ? item[1] : 0,
        };
        at += item[0];
    }
    return at == arg_count - 1;
}

bool
cmd_batch_read_results(struct bytes reply, uint32_t count,
                       struct cmd_batch_result *results)
{
    struct wire_reader pairs;
    bool is_partial = false;
    size_t size, end, at = 0;

    if (reply.size < TAIL_BYTES) return false;
    end = reply.size - TAIL_BYTES;
    size = bytes_little(reply.data + end, 2);
    if (size > end) return false;
    end -= size;
    pairs = wire_reader(bytes_of(reply.data + end, size));
    for (uint32_t i = 0; i < count; i++) {
        results[i].at = (uint32_t)at;
        results[i].bytes = (uint32_t)wire_varint(&pairs);
        results[i].spent = (uint32_t)wire_varint(&pairs);
        is_partial |= results[i].bytes == 0;
        at += results[i].bytes;
    }
    return at == end && wire_is_done(&pairs) &&
           reply.data[reply.size - 1] == (is_partial ? CMD_BATCH_PARTIAL : 0);
}

static enum write_class
classify(const struct bytes *args, uint32_t count)
{
    struct wire_reader index = wire_reader(args[count - 1]);

    return (enum write_class)min_u64(wire_u8(&index) % CMD_BATCH_DIVISIBLE,
                                     WRITE_OVERWRITE);
}

/* Return false without memory. */
static bool
append_keys(struct cmd_call *call, const struct named_command *command)
{
    struct cmd_call packed;

    if (LIKELY(command->spec->key_shape == CMD_KEYS_ONE)) {
        struct store_key key =
            store_key(call->store, command->db, command->args[1]);

        store_prefetch_slot(call->store, &key);
        return key_locks_append(call, &call->env->keys, &key);
    }
    if (!(command->spec->flags & CMD_INTERNAL))
        return key_locks_append_command(call, command);
    packed = *call;
    packed.args = command->args;
    packed.arg_count = command->arg_count;
    if (!command->spec->locate(&packed)) return false;
    call->keys = packed.keys;
    call->key_args = packed.key_args;
    call->key_count = packed.key_count;
    return true;
}

/* Routing needs only one key, since all have the same set and quorum. A
 * malformed batch has none. */
static bool
locate(struct cmd_call *call)
{
    struct wire_reader index = wire_reader(call->args[call->arg_count - 1]);
    struct named_command first = {.args = &call->args[1],
                                  .db = call->client->db};

    (void)wire_u8(&index);
    first.arg_count = wire_u8(&index);
    first.spec = spec_of(first.args, first.arg_count, call->arg_count - 2);
    return first.spec == NULL || append_keys(call, &first);
}

bool
cmd_batch_locate(struct cmd_call *call)
{
    struct cmd_batch *batch = call->env->batch;

    call->key_count = 0;
    if (batch == NULL) batch = call->env->batch = mem_must_zero(sizeof(*batch));
    if (!cmd_batch_read(batch, call->args, call->arg_count)) return false;
    for (uint32_t i = 0; i < batch->count; i++) {
        struct cmd_batch_command *one = &batch->commands[i];
        const struct named_command command = {one->spec,
                                              &call->args[one->first_arg],
                                              one->arg_count, call->client->db};

        one->first_key = (uint16_t)call->key_count;
        if (!append_keys(call, &command)) return false;
        if (call->key_count <= one->first_key ||
            call->key_count - one->first_key > UINT8_MAX ||
            (one->spec->route == CMD_ROUTE_COMMIT) !=
                cmd_batch_has_phases(batch) ||
            (one->spec->flags & ~call->spec->flags & CMD_WRITE))
            return false;
        one->key_count = (uint8_t)(call->key_count - one->first_key);
    }
    return true;
}

/* Make `one`, a copy of the batch's call, that of one of its commands. */
static inline void
focus(struct cmd_call *one, const struct cmd_call *call,
      const struct cmd_batch_command *command)
{
    bool has_list = command->spec->key_shape != CMD_KEYS_ONE;

    one->spec = command->spec;
    one->args = &call->args[command->first_arg];
    one->arg_count = command->arg_count;
    one->key = call->keys[command->first_key];
    one->keys = has_list ? &call->keys[command->first_key] : NULL;
    one->key_args = &call->key_args[command->first_key];
    one->key_count = has_list ? command->key_count : 0;
    one->is_in_batch = true;
}

void
cmd_batch_focus(struct cmd_call *one, const struct cmd_call *call, uint32_t at)
{
    focus(one, call, &call->env->batch->commands[at]);
}

/* ---- Screening ---- */

static bool
needs_stub(const struct cmd_call *one, bool is_locked)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(one, &count);
    bool is_stub = false;

    if (!disk_values_may_be_needed(one) || !store_has_stubs(one->store))
        return false;
    for (uint32_t i = 0; i < count && !is_stub; i++) {
        if (!is_locked) store_lock(one->store, keys[i].slot);
        is_stub = store_is_stub(one->store, &keys[i]);
        if (!is_locked) store_unlock(one->store, keys[i].slot);
    }
    return is_stub;
}

/* Values on disk are being read afterwards. */
static bool
must_wait(struct cmd_call *one)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(one, &count);

    return cmd_is_excluded(one) || disk_values_fetch_heads(one, keys, count) ||
           (disk_values_may_be_needed(one) && cmd_fetch(one, keys, count)) ||
           needs_stub(one, false);
}

bool
cmd_batch_screen(struct cmd_call *call,
                 bool (*allows)(void *self, const struct cmd_call *one),
                 void *self)
{
    struct cmd_batch *batch = call->env->batch;
    struct key_list *list = &call->env->keys;
    uint64_t skipped[SLOT_COUNT / 64] = {0};
    struct cmd_call one = *call;
    uint16_t kept = 0;

    for (uint32_t i = 0; i < batch->count; i++) {
        struct cmd_batch_command *command = &batch->commands[i];
        uint32_t first = command->first_key, end = first + command->key_count;

        for (uint32_t k = first; k < end; k++) {
            uint32_t slot = list->keys[k].slot;

            if (skipped[slot / 64] >> slot % 64 & 1)
                command->fate = CMD_BATCH_LATER;
        }
        focus(&one, call, command);
        if (!allows(self, &one) || must_wait(&one)) {
            if (!batch->is_divisible) return false;
            command->fate = CMD_BATCH_ALONE;
        }
        command->first_key = kept;
        for (uint32_t k = first; k < end; k++) {
            uint32_t slot = list->keys[k].slot;

            if (command->fate != CMD_BATCH_RUN) {
                skipped[slot / 64] |= UINT64_C(1) << slot % 64;
            } else {
                list->args[kept] = list->args[k];
                list->keys[kept++] = list->keys[k];
            }
        }
    }
    call->key_count = kept;
    call->key = list->keys[0];
    return kept > 0;
}

/* ---- Running ---- */

static void
put_results(struct buf *out, const struct cmd_batch_result *results,
            uint32_t count)
{
    size_t start = out->used;
    bool is_partial = false;

    for (uint32_t i = 0; i < count; i++) {
        wire_put_varint(out, results[i].bytes);
        wire_put_varint(out, results[i].spent);
        is_partial |= results[i].bytes == 0;
    }
    wire_put_u16(out, (uint16_t)(out->used - start));
    wire_put_u8(out, is_partial ? CMD_BATCH_PARTIAL : 0);
}

/* The slots are locked. `most` limits the reply. */
static struct cmd_batch_result
run_logged(struct cmd_call *one, size_t most)
{
    struct reply *reply = one->reply;
    size_t start = reply->out.used;
    uint64_t hits = metric_get(&one->env->metrics.keyspace_hits);

    reply->most = start + most;
    one->is_refused = needs_stub(one, true);
    if (!one->is_refused) cmd_run_located(one);
    if (UNLIKELY(one->is_refused))
        return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
    if (UNLIKELY(reply->is_broken || (reply->out.used > start + most &&
                                      !(one->spec->flags & CMD_WRITE)))) {
        reply->is_broken = false;
        reply->out.used = start;
        if (!(one->spec->flags & CMD_WRITE)) {
            one->env->metrics.keyspace_hits = hits;
            return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
        }
        reply->most = SIZE_MAX;
        reply_error(reply, reply_limit_error(true));
    }
    return (struct cmd_batch_result){
        .bytes = (uint32_t)(reply->out.used - start),
        .spent = call_stats_units(one->env, call_stats_lap(one->env))};
}

static bool
has_overfilled(const struct cmd_call *one, int64_t data_bytes)
{
    return one->spec->batch_level != FEATURE_LEVEL_ORDERED &&
           store_data_bytes(one->store) - data_bytes > BYTES_MAX &&
           store_is_over_maxmemory(one->store);
}

/* The limit of the call's reply is that of each command's. */
static void
run_writes(struct cmd_call *call)
{
    const struct cmd_batch *batch = call->env->batch;
    struct cmd_batch_result results[CMD_BATCH_MAX];
    struct buf *out = &call->reply->out;
    size_t start = out->used, most = call->reply->most - start;
    int64_t data_bytes = store_data_bytes(call->store);
    struct cmd_call one = *call;
    bool has_ended = false;

    call->is_spanning =
        !batch->is_divisible && store_external_count(call->store) > 0;
    if (call->is_spanning) return;
    (void)call_stats_lap(call->env);
    for (uint32_t i = 0; i < batch->count; i++) {
        uint8_t fate = batch->commands[i].fate;

        if (UNLIKELY(has_ended || fate != CMD_BATCH_RUN)) {
            results[i] = (struct cmd_batch_result){
                .spent = fate != CMD_BATCH_RUN ? fate : CMD_BATCH_LATER};
            continue;
        }
        focus(&one, call, &batch->commands[i]);
        results[i] =
            run_logged(&one, one.spec->flags & CMD_WRITE
                                 ? most
                                 : min_u64(most, CMD_BATCH_LOGGED_READ_MAX));
        has_ended = results[i].bytes == 0 || out->used - start > BYTES_MAX ||
                    has_overfilled(&one, data_bytes);
    }
    put_results(out, results, batch->count);
    call->reply->most = start + most;
}

/* Further askers of a read count towards its key's frequency. */
static void
touch_again(struct cmd_call *one, uint32_t repeats)
{
    if ((one->client->flags & (CLIENT_LFU | CLIENT_NO_TOUCH)) != CLIENT_LFU)
        return;
    store_lock(one->store, one->key.slot);
    while (repeats-- > 0)
        (void)store_get(one->store, &one->key, STORE_HEAD | STORE_TOUCH,
                        one->wall_ms);
    store_unlock(one->store, one->key.slot);
}

static struct cmd_batch_result
run_read(struct cmd_call *one, uint32_t repeats, size_t most)
{
    struct metrics *metrics = &one->env->metrics;
    uint64_t hits = metric_get(&metrics->keyspace_hits);
    uint64_t misses = metric_get(&metrics->keyspace_misses);
    struct reply *reply = one->reply;
    size_t start = reply->out.used, events = one->env->outbox.used;

    reply->most = start + most;
    reply->errors = 0;
    if (UNLIKELY(!cmd_execute(one, true) || reply->is_broken ||
                 (reply->out.used - start) * (repeats + 1) > BYTES_MAX)) {
        metrics->keyspace_hits = hits;
        metrics->keyspace_misses = misses;
        one->env->outbox.used = events;
        reply->out.used = start;
        reply->is_broken = false;
        return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
    }
    if (repeats > 0) {
        metric_add(&metrics->keyspace_hits,
                   (metric_get(&metrics->keyspace_hits) - hits) * repeats);
        metric_add(&metrics->keyspace_misses,
                   (metric_get(&metrics->keyspace_misses) - misses) * repeats);
        touch_again(one, repeats);
    }
    return (struct cmd_batch_result){
        .bytes = (uint32_t)(reply->out.used - start),
        .spent = call_stats_units(one->env, one->spent_ticks)};
}

/* Only reads of one key pass each other, so their first slots are enough. */
static void
skip_later_reads(const struct cmd_call *call, uint32_t at, uint32_t slot)
{
    struct cmd_batch *batch = call->env->batch;

    while (++at < batch->count) {
        if (call->keys[batch->commands[at].first_key].slot == slot)
            batch->commands[at].fate = CMD_BATCH_ALONE;
    }
}

/* Prefetch as many keys as stay in the CPU's cache, and return their end. */
static uint32_t
prefetch_from(const struct cmd_call *call, uint32_t first)
{
    uint32_t count = (uint32_t)min_u64(call->key_count - first, CMD_BATCH_MAX);

    store_prefetch(call->store, call->keys + first, count);
    return first + count;
}

/* Each command takes its own locks, and passes the guard by itself. */
static void
run_reads(struct cmd_call *call)
{
    const struct cmd_batch *batch = call->env->batch;
    struct cmd_batch_result results[CMD_BATCH_MAX];
    struct buf *out = &call->reply->out;
    size_t start = out->used, most = call->reply->most - start;
    struct cmd_call one = *call;
    uint32_t warm = prefetch_from(call, 0);
    size_t bytes = 0;

    (void)call_stats_lap(call->env);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct cmd_batch_command *command = &batch->commands[i];

        if (UNLIKELY(command->fate != CMD_BATCH_RUN || bytes > BYTES_MAX)) {
            results[i] = (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
            continue;
        }
        if ((uint32_t)command->first_key + command->key_count > warm)
            warm = prefetch_from(call, warm);
        focus(&one, call, command);
        results[i] = run_read(&one, command->repeats, min_u64(most, BYTES_MAX));
        bytes += (size_t)results[i].bytes * (command->repeats + 1U);
        if (UNLIKELY(results[i].bytes == 0))
            skip_later_reads(call, i, one.key.slot);
    }
    put_results(out, results, batch->count);
    call->reply->most = start + most;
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
     .summary = "Runs several commands as one entry of a log.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = "kula.batch_ro", .group = "generic",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | BATCH_FLAGS,
     .route = CMD_ROUTE_BATCH, .locate = locate,
     .run = run_reads, .acl = "read slow", .since = "1.0.0",
     .complexity = "that of the commands",
     .summary = "Runs several reads with one confirmation.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = NULL},
};
/* clang-format on */
