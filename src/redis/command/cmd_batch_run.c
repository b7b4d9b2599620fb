/*
 * Decide which commands of a located batch can run now, and run them.
 */
#include "redis/command/cmd_batch.h"

#include "base/hash.h"
#include "bus/wire.h"
#include "redis/command/call_stats.h"
#include "redis/command/disk_values.h"
#include "redis/command/key_locks.h"
#include "redis/command/txn/nest.h"
#include "redis/resp/reply_limit.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/compression/compression.h"
#include "storage/store/replicate.h"

enum {
    /* A batch ends early once its replies, the values that it has expanded, or
       its growth of a full store have this size. */
    BYTES_MAX = 1 << 20,
    /* Or once its scripts have taken this long. */
    SCRIPTS_SPENT_MAX = 20 * 1000 * CALL_STATS_UNITS_PER_US,
};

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

/* ---- Early reads ---- */

bool
cmd_batch_version(const struct cmd_call *read, uint64_t *version)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(read, &count);

    *version = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct object *object = store_get(
            read->store, &keys[i], STORE_HEAD | STORE_NO_TOUCH, read->wall_ms);

        if (object != NULL &&
            ((object->flags & OBJECT_SIBLINGS) ||
             (object_is_indirect(object) &&
              field_expiry_is_used(object_indirect(object).collection))))
            return false;
        if (i > 0) *version = hash_mix(*version, i);
        if (object != NULL) *version ^= object_version(object);
    }
    return true;
}

static inline bool
is_unchanged(const struct cmd_call *one)
{
    uint64_t version;

    return cmd_batch_version(one, &version) &&
           version ==
               bytes_little(one->args[one->arg_count].data, sizeof(version));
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

/* Values on disk are being read afterwards. An early read needs its value only
 * if that has just been written. */
static bool
must_wait(struct cmd_call *one, bool is_early)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(one, &count);

    if (cmd_is_excluded(one) || disk_values_fetch_heads(one, keys, count))
        return true;
    if (is_early) return false;
    return (disk_values_may_be_needed(one) && cmd_fetch(one, keys, count)) ||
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
    bool has_gap = false; /* in the commands of the current client */

    for (uint32_t i = 0; i < batch->count; i++) {
        struct cmd_batch_command *command = &batch->commands[i];
        uint32_t first = command->first_key, end = first + command->key_count;
        uint8_t order = call->spec->flags & CMD_WRITE ? command->order : 0;

        if (order & CMD_BATCH_NEW_CLIENT) has_gap = false;
        if (has_gap && (order & CMD_BATCH_DEPENDS))
            command->fate = CMD_BATCH_LATER;
        for (uint32_t k = first; k < end; k++) {
            uint32_t slot = list->keys[k].slot;

            if (skipped[slot / 64] >> slot % 64 & 1)
                command->fate = CMD_BATCH_LATER;
        }
        focus(&one, call, command);
        if (!allows(self, &one) || must_wait(&one, order & CMD_BATCH_EARLY))
            command->fate = CMD_BATCH_ALONE;
        has_gap |= command->fate != CMD_BATCH_RUN;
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
    one->result = needs_stub(one, true) ? CMD_REFUSED : CMD_DONE;
    if (one->result == CMD_DONE) cmd_run_located(one);
    if (UNLIKELY(one->result != CMD_DONE))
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

static struct cmd_batch_result
confirm_read(struct cmd_call *one, uint8_t order, size_t most)
{
    if (is_unchanged(one)) {
        wire_put_raw(&one->reply->out, CMD_BATCH_UNCHANGED);
        return (struct cmd_batch_result){
            .bytes = (uint32_t)CMD_BATCH_UNCHANGED.size};
    }
    if (order & CMD_BATCH_CHECK_ONLY)
        return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
    return run_logged(one, most);
}

/* A script that strays is undone, and needs a request of its own. */
static NOINLINE struct cmd_batch_result
run_script(struct cmd_call one, struct cmd_call *batch, size_t most,
           bool is_first)
{
    struct cmd_batch_result result;

    local_nest_join(&one, batch, is_first);
    result = run_logged(&one, most);
    if (one.result < CMD_NEEDS_SLOTS) return result;
    memset(one.env->slot_set, 0, sizeof(one.env->slot_set));
    return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
}

static bool
has_overfilled(const struct cmd_call *one, int64_t data_bytes)
{
    return one->spec->batching != CMD_BATCHING_SMALL &&
           store_data_bytes(one->store) - data_bytes > BYTES_MAX &&
           store_is_over_maxmemory(one->store);
}

/* Free the command's decoded copies. Return true if the batch's values have
 * lost too much of their compression, which only the unlock can restore. */
static NOINLINE bool
settle_compression(const struct cmd_call *one, uint64_t saved_bytes)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(one, &count);

    for (uint32_t i = 0; i < count; i++)
        compression_drop_copies(one->store, keys[i].slot);
    return compression_saved_bytes(one->store) + BYTES_MAX < saved_bytes;
}

/* The limit of the call's reply is that of each command's. */
void
cmd_batch_run_writes(struct cmd_call *call)
{
    const struct cmd_batch *batch = call->env->batch;
    struct cmd_batch_result results[CMD_BATCH_MAX];
    struct buf *out = &call->reply->out;
    size_t start = out->used, most = call->reply->most - start;
    int64_t data_bytes = store_data_bytes(call->store);
    uint64_t saved_bytes = compression_saved_bytes(call->store);
    struct cmd_call one = *call;
    uint64_t scripts = 0, spent = 0;
    bool has_ended = false;

    (void)call_stats_lap(call->env);
    for (uint32_t i = 0; i < batch->count; i++) {
        uint8_t fate = batch->commands[i].fate;
        size_t limit;

        if (UNLIKELY(has_ended || fate != CMD_BATCH_RUN)) {
            results[i] = (struct cmd_batch_result){
                .spent = fate != CMD_BATCH_RUN ? fate : CMD_BATCH_LATER};
            continue;
        }
        focus(&one, call, &batch->commands[i]);
        limit = one.spec->flags & CMD_WRITE
                    ? most
                    : min_u64(most, CMD_BATCH_LOGGED_READ_MAX);
        if (batch->commands[i].order & CMD_BATCH_EARLY) {
            results[i] = confirm_read(&one, batch->commands[i].order, limit);
        } else if (LIKELY(!(one.spec->flags & CMD_NESTS))) {
            results[i] = run_logged(&one, limit);
        } else {
            results[i] = run_script(one, call, limit, scripts++ == 0);
            spent += results[i].spent;
        }
        has_ended = spent > SCRIPTS_SPENT_MAX || results[i].bytes == 0 ||
                    out->used - start > BYTES_MAX ||
                    has_overfilled(&one, data_bytes);
        if (saved_bytes > 0) {
            focus(&one, call,
                  &batch->commands[i]); /* a script moves the keys */
            has_ended |= settle_compression(&one, saved_bytes);
        }
    }
    put_results(out, results, batch->count);
    call->reply->most = start + most;
}

void
cmd_batch_count_repeats(struct metrics *metrics, uint32_t repeats,
                        uint64_t hits, uint64_t misses)
{
    metric_add(&metrics->keyspace_hits,
               (metric_get(&metrics->keyspace_hits) - hits) * repeats);
    metric_add(&metrics->keyspace_misses,
               (metric_get(&metrics->keyspace_misses) - misses) * repeats);
}

void
cmd_batch_repeat(struct cmd_call *one, uint32_t repeats, uint64_t hits,
                 uint64_t misses)
{
    cmd_batch_count_repeats(&one->env->metrics, repeats, hits, misses);
    if ((one->client->flags & (CLIENT_LFU | CLIENT_NO_TOUCH)) != CLIENT_LFU)
        return;
    store_lock(one->store, one->key.slot);
    while (repeats-- > 0)
        (void)store_get(one->store, &one->key, STORE_HEAD | STORE_TOUCH,
                        one->wall_ms);
    store_unlock(one->store, one->key.slot);
}

/* With `most` 0, it only has its values fetched. */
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
    if (UNLIKELY(cmd_execute(one, true) != CMD_DONE || reply->is_broken ||
                 most == 0 ||
                 (reply->out.used - start) * (repeats + 1) > BYTES_MAX)) {
        metrics->keyspace_hits = hits;
        metrics->keyspace_misses = misses;
        one->env->outbox.used = events;
        reply->out.used = start;
        reply->is_broken = false;
        return (struct cmd_batch_result){.spent = CMD_BATCH_ALONE};
    }
    if (repeats > 0) cmd_batch_repeat(one, repeats, hits, misses);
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
void
cmd_batch_run_reads(struct cmd_call *call)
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
        if (command->order != 0 && i > 0 &&
            UNLIKELY(results[i - 1].bytes == 0)) {
            if (disk_values_may_be_needed(&one)) (void)run_read(&one, 0, 0);
            results[i] = (struct cmd_batch_result){.spent = CMD_BATCH_LATER};
            continue;
        }
        results[i] = run_read(&one, command->repeats, min_u64(most, BYTES_MAX));
        bytes += (size_t)results[i].bytes * (command->repeats + 1U);
        if (UNLIKELY(results[i].bytes == 0))
            skip_later_reads(call, i, one.key.slot);
    }
    put_results(out, results, batch->count);
    call->reply->most = start + most;
}
