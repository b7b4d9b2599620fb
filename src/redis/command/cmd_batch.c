/*
 * Decode a batch and its reply, and locate its keys.
 */
#include "redis/command/cmd_batch.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "redis/command/families.h"
#include "redis/command/key_locks.h"

enum { TAIL_BYTES = 3 };

struct bytes
cmd_batch_name(bool is_write)
{
    return is_write ? BYTES_LIT("kula.batch") : BYTES_LIT("kula.batch_ro");
}

/* Return NULL unless the first `count` of `most` arguments are a command. */
static const struct cmd_spec *
spec_of(const struct bytes *args, uint32_t count, uint32_t most)
{
    const struct cmd_spec *spec =
        count >= 2 && count <= most ? cmd_find(args, count) : NULL;

    return spec != NULL && spec->batching != CMD_BATCHING_NEVER &&
                   cmd_has_arity(spec, count)
               ? spec
               : NULL;
}

/* Return true if the command after `last` has the same name and arity. */
static inline bool
is_like(const struct cmd_batch_command *last, const struct bytes *all,
        uint32_t at, uint32_t count)
{
    const struct bytes *name = &all[last->first_arg], *args = &all[at];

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

    if (index.size == 0 || !(*index.data & CMD_BATCH_DIVISIBLE)) return 0;
    if (*index.data & CMD_BATCH_PROVES)
        index.size -= min_u64(index.size - 1, 8);
    count = (index.size - 1) / 2;
    return count <= CMD_BATCH_MAX ? (uint32_t)count : 0;
}

bool
cmd_batch_proves(const struct cmd_call *call, int64_t *wall_ms)
{
    struct bytes index = call->args[call->arg_count - 1];

    if (index.size <= 8 || !(*index.data & CMD_BATCH_PROVES)) return false;
    *wall_ms = (int64_t)bytes_little(index.data + index.size - 8, 8);
    return true;
}

bool
cmd_batch_read(struct cmd_batch *batch, const struct bytes *args,
               uint32_t arg_count)
{
    struct bytes index = args[arg_count - 1];
    const struct cmd_spec *spec = NULL;
    bool is_logged = args->size == cmd_batch_name(true).size;
    uint32_t at = 1;

    batch->count = cmd_batch_count(index);
    if (batch->count == 0) return false;
    batch->has_reads = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        const uint8_t *item = (const uint8_t *)index.data + 1 + 2 * (size_t)i;
        uint32_t most = arg_count - 1 - at;
        uint8_t extra = item[1];

        if (i == 0 || item[0] > most ||
            !is_like(&batch->commands[i - 1], args, at, item[0]))
            spec = spec_of(&args[at], item[0], most);
        if (spec == NULL) return false;
        batch->commands[i] = (struct cmd_batch_command){
            .spec = spec,
            .first_arg = (uint16_t)at,
            .arg_count = item[0],
        };
        at += item[0];
        batch->has_reads |= !(spec->flags & CMD_WRITE);
        if (is_logged) {
            batch->commands[i].order = extra;
            if ((extra & CMD_BATCH_EARLY) &&
                ((spec->flags & (CMD_WRITE | CMD_NESTS)) ||
                 at == arg_count - 1 || args[at++].size != sizeof(uint64_t)))
                return false;
        } else if (extra == CMD_BATCH_READ_DEPENDS && i > 0) {
            batch->commands[i].order = CMD_BATCH_DEPENDS;
        } else {
            batch->commands[i].repeats = extra;
        }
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

/* The key stands for the request's set, whose primary decodes the rest. */
static bool
locate_window(struct cmd_call *call)
{
    struct bytes slot = call->args[1];
    struct store_key key = {.name = BYTES_LIT("")};

    if (slot.size != 2) return true;
    key.slot =
        (uint32_t)bytes_little(slot.data, 2) % store_slot_count(call->store);
    return key_locks_append(call, &call->env->keys, &key);
}

static void
refuse_window(struct cmd_call *call)
{
    reply_error(call->reply, "ERR this node is in no ring");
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
     .run = cmd_batch_run_writes, .acl = "write slow", .since = "1.0.0",
     .complexity = "that of the commands",
     .summary = "Runs several commands as one entry of a log.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = "kula.batch_ro", .group = "generic",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | BATCH_FLAGS,
     .route = CMD_ROUTE_BATCH, .locate = locate,
     .run = cmd_batch_run_reads, .acl = "read slow", .since = "1.0.0",
     .complexity = "that of the commands",
     .summary = "Runs several reads with one confirmation.",
     .syntax = "command key [argument [argument ...]] index"},
    {.name = "kula.window", .group = "generic",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | BATCH_FLAGS,
     .route = CMD_ROUTE_WINDOW, .locate = locate_window,
     .classify = write_class_overwrite,
     .run = refuse_window, .acl = "write slow", .since = "2.0.0",
     .level = FEATURE_LEVEL_13,
     .complexity = "that of the commands",
     .summary = "Holds, orders or runs commands that span replica sets.",
     .syntax = "slot head body"},
    {.name = NULL},
};
/* clang-format on */
