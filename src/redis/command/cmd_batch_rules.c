/*
 * Which commands a batch can hold.
 */
#include "redis/command/cmd_batch.h"

#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"

/* The writes that need little more memory than their arguments. */
/* clang-format off */
static const char *const small_writes[] = {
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
enum cmd_batching
cmd_batch_class_of(const struct cmd_spec *row)
{
    if (nested_is_script(row)) return CMD_BATCHING_LARGE;
    if (row->key_shape == CMD_KEYS_NONE ||
        (row->flags & (CMD_ANY_KEYS | CMD_BLOCKING | CMD_ADMIN)))
        return CMD_BATCHING_NEVER;
    if (row->route == CMD_ROUTE_COMMIT)
        return row->flags & CMD_WRITE ? CMD_BATCHING_LARGE : CMD_BATCHING_NEVER;
    if (row->flags & CMD_INTERNAL)
        return row->run == packed_run ? CMD_BATCHING_LARGE : CMD_BATCHING_NEVER;
    if (row->route == CMD_ROUTE_SPLIT || row->span == CMD_SPAN_MOVE ||
        row->span == CMD_SPAN_POP || row->span == CMD_SPAN_EXISTS)
        return CMD_BATCHING_LARGE;
    if (strcmp(row->name, "pfcount") == 0) return CMD_BATCHING_ONE_KEY;
    if (row->key_shape != CMD_KEYS_ONE || row->key_first != 1 ||
        row->route != CMD_ROUTE_BY_KEYS)
        return CMD_BATCHING_NEVER;
    for (size_t i = 0; i < ARRAY_LEN(small_writes); i++) {
        if (strcmp(row->name, small_writes[i]) == 0) return CMD_BATCHING_SMALL;
    }
    if (row->flags & CMD_READONLY) return CMD_BATCHING_SMALL;
    return row->flags & CMD_WRITE ? CMD_BATCHING_LARGE : CMD_BATCHING_NEVER;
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
cmd_batch_takes(const struct cmd_call *call)
{
    if (call->spec->batching == CMD_BATCHING_NEVER ||
        call->arg_count > UINT8_MAX)
        return false;
    /* With one key, PFCOUNT combines nothing. */
    if (UNLIKELY(call->spec->batching == CMD_BATCHING_ONE_KEY))
        return call->arg_count == 2;
    /* In a pinned database, a script has a key even if it declares none. */
    if (UNLIKELY(call->spec->flags & CMD_NESTS))
        return call->key_count > 0 && call->key_args[0] != 0;
    if (call->spec->route == CMD_ROUTE_COMMIT)
        return call->key_count <= UINT8_MAX;
    return call->spec->run != packed_run || takes_transaction(call);
}
