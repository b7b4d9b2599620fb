/*
 * Which commands a batch can hold, at each feature level.
 */
#include "redis/command/cmd_batch.h"

#include "base/feature_level.h"
#include "redis/command/disk_values.h"
#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"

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
    if (nested_is_script(row)) return FEATURE_LEVEL_6;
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
    if (strcmp(row->name, "pfcount") == 0) return FEATURE_LEVEL_8;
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
    /* With one key, PFCOUNT combines nothing. */
    if (UNLIKELY(call->spec->batch_level == FEATURE_LEVEL_8))
        return call->arg_count == 2 &&
               cmd_has_level(call->env->shared, FEATURE_LEVEL_8);
    /* In a pinned database, a script has a key even if it declares none. */
    if (UNLIKELY(call->spec->flags & CMD_NESTS))
        return cmd_has_level(call->env->shared, FEATURE_LEVEL_6) &&
               call->key_count > 0 && call->key_args[0] != 0;
    if (call->spec->route == CMD_ROUTE_COMMIT)
        return is_divisible && call->key_count <= UINT8_MAX;
    if (is_divisible)
        return call->spec->run != packed_run || takes_transaction(call);
    /* SET with GET replies with a value. */
    return call->spec->batch_level == FEATURE_LEVEL_ORDERED &&
           !(call->spec->classify == write_class_set &&
             disk_values_is_asked_for(call));
}
