/*
 * Hash commands. Field expiry is in hash_expiry.c.
 */
#include "base/number.h"
#include "redis/command/data/elements.h"
#include "redis/command/families.h"

#include <math.h>
#include <stdckdint.h>

/* Return the number of new fields, or -1 after an error reply. */
static inline int64_t
set_fields(struct cmd_call *call)
{
    struct collection *hash;
    int64_t added = 0;
    uint32_t at;

    if (call->arg_count % 2 != 0) {
        (void)arguments_arity_error(call);
        return -1;
    }
    hash = cmd_open_write(call, &call->key, TYPE_HASH);
    if (hash == NULL) return -1;
    for (at = 2; at < call->arg_count; at += 2) {
        struct element field = {.name = call->args[at],
                                .value = call->args[at + 1]};

        added += collection_put(hash, &field) == PUT_ADDED;
    }
    return added;
}

static void
run_hset(struct cmd_call *call)
{
    int64_t added = set_fields(call);

    if (added >= 0) reply_int(call->reply, added);
}

static void
run_hmset(struct cmd_call *call)
{
    if (set_fields(call) >= 0) reply_ok(call->reply);
}

static void
run_hsetnx(struct cmd_call *call)
{
    struct collection *hash = cmd_open_write(call, &call->key, TYPE_HASH);
    struct element field = {.name = call->args[2], .value = call->args[3]}, old;
    bool is_new;

    if (hash == NULL) return;
    is_new = !collection_find(hash, field.name, &old);
    if (is_new) (void)collection_put(hash, &field);
    reply_int(call->reply, is_new);
}

static void
run_hdel(struct cmd_call *call)
{
    elements_run_remove(call, TYPE_HASH);
}

/* ---- increments ---- */

/* A missing field counts as 0. An existing one keeps its expiry. */
static struct element
find_number(const struct collection *hash, struct bytes name)
{
    struct element field;

    if (!collection_find(hash, name, &field))
        field = (struct element){.value = BYTES_LIT("0")};
    field.name = name;
    return field;
}

static void
run_hincrby(struct cmd_call *call)
{
    char text[NUMBER_INT_ROOM];
    struct collection *hash;
    struct element field;
    int64_t increment, sum;

    if (!cmd_int_arg(call, 3, &increment)) return;
    hash = cmd_open_write(call, &call->key, TYPE_HASH);
    if (hash == NULL) return;
    field = find_number(hash, call->args[2]);
    if (!number_parse_int(field.value, &sum)) {
        reply_error(call->reply, "ERR hash value is not an integer");
    } else if (ckd_add(&sum, sum, increment)) {
        reply_error(call->reply, "ERR increment or decrement would overflow");
    } else {
        field.value = bytes_of(text, number_format_int(text, sum));
        (void)collection_put(hash, &field);
        reply_int(call->reply, sum);
    }
}

static void
run_hincrbyfloat(struct cmd_call *call)
{
    char text[NUMBER_FLOAT_ROOM];
    long double increment, old;
    struct collection *hash;
    struct element field;

    if (!number_parse_float(call->args[3], &increment)) {
        reply_error(call->reply, "ERR value is not a valid float");
        return;
    }
    if (isinf(increment)) {
        reply_error(call->reply, "ERR value is NaN or Infinity");
        return;
    }
    hash = cmd_open_write(call, &call->key, TYPE_HASH);
    if (hash == NULL) return;
    field = find_number(hash, call->args[2]);
    if (!number_parse_float(field.value, &old)) {
        reply_error(call->reply, "ERR hash value is not a float");
    } else if (!isfinite(old + increment)) {
        reply_error(call->reply, "ERR increment would produce NaN or Infinity");
    } else {
        field.value =
            bytes_of(text, number_format_float(text, old + increment));
        (void)collection_put(hash, &field);
        reply_bulk(call->reply, field.value);
    }
}

/* ---- reads ---- */

static inline void
reply_value(struct cmd_call *call, const struct collection *hash, uint32_t at)
{
    struct element field;

    if (collection_find(hash, call->args[at], &field)) {
        reply_bulk(call->reply, field.value);
    } else {
        reply_null(call->reply);
    }
}

static void
run_hget(struct cmd_call *call)
{
    const struct collection *hash = cmd_open_read(call, &call->key, TYPE_HASH);

    if (hash != NULL) reply_value(call, hash, 2);
}

static void
run_hmget(struct cmd_call *call)
{
    const struct collection *hash = cmd_open_read(call, &call->key, TYPE_HASH);
    uint32_t at;

    if (hash == NULL) return;
    reply_array(call->reply, call->arg_count - 2);
    for (at = 2; at < call->arg_count; at++)
        reply_value(call, hash, at);
}

static void
run_hstrlen(struct cmd_call *call)
{
    const struct collection *hash = cmd_open_read(call, &call->key, TYPE_HASH);
    struct element field;

    if (hash == NULL) return;
    reply_int(call->reply, collection_find(hash, call->args[2], &field)
                               ? (int64_t)field.value.size
                               : 0);
}

static void
run_hexists(struct cmd_call *call)
{
    elements_run_exists(call, TYPE_HASH);
}

static void
run_hlen(struct cmd_call *call)
{
    elements_run_count(call, TYPE_HASH);
}

static void
reply_all(struct cmd_call *call, uint32_t parts)
{
    const struct collection *hash = cmd_open_read(call, &call->key, TYPE_HASH);
    struct element_writer writer = {call->reply, parts, false};
    uint64_t count;

    if (hash == NULL) return;
    count = collection_count(hash);
    if (parts == (SHOW_NAME | SHOW_VALUE)) {
        reply_map(call->reply, (int64_t)count);
    } else {
        reply_array(call->reply, (int64_t)count);
    }
    collection_walk(hash, 0, count, false, elements_write, &writer);
}

static void
run_hgetall(struct cmd_call *call)
{
    reply_all(call, SHOW_NAME | SHOW_VALUE);
}

static void
run_hkeys(struct cmd_call *call)
{
    reply_all(call, SHOW_NAME);
}

static void
run_hvals(struct cmd_call *call)
{
    reply_all(call, SHOW_VALUE);
}

/* clang-format off */
const struct cmd_spec cmd_hash_table[] = {
    {.name = "hset", .group = "hash",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update,
     .run = run_hset, .acl = "write hash fast",
     .key_spec = "RW update", .since = "2.0.0",
     .complexity = "O(log N) per field",
     .summary = "Sets fields and returns how many are new.",
     .syntax = "key field value [field value ...]"},
    {.name = "hmset", .group = "hash",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update,
     .run = run_hmset, .acl = "write hash fast",
     .key_spec = "RW update", .since = "2.0.0",
     .complexity = "O(log N) per field",
     .summary = "Sets fields.",
     .syntax = "key field value [field value ...]"},
    {.name = "hsetnx", .group = "hash",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hsetnx, .acl = "write hash fast",
     .key_spec = "RW insert", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Sets a field if it does not exist.",
     .syntax = "key field value"},
    {.name = "hdel", .group = "hash",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update, .is_claim = true,
     .run = run_hdel, .acl = "write hash fast",
     .key_spec = "RW delete", .since = "2.0.0",
     .complexity = "O(log N) per field",
     .summary = "Deletes fields.",
     .syntax = "key field [field ...]"},
    {.name = "hincrby", .group = "hash",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hincrby, .acl = "write hash fast",
     .key_spec = "RW access update", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Adds an integer to a field.",
     .syntax = "key field increment"},
    {.name = "hincrbyfloat", .group = "hash",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hincrbyfloat, .acl = "write hash fast",
     .key_spec = "RW access update", .since = "2.6.0",
     .complexity = "O(log N)",
     .summary = "Adds a floating-point number to a field.",
     .syntax = "key field amount"},
    {.name = "hget", .group = "hash",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hget, .acl = "read hash fast",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Returns the value of a field.",
     .syntax = "key field"},
    {.name = "hmget", .group = "hash",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hmget, .acl = "read hash fast",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(log N) per field",
     .summary = "Returns the values of several fields.",
     .syntax = "key field [field ...]"},
    {.name = "hstrlen", .group = "hash",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hstrlen, .acl = "read hash fast",
     .key_spec = "RO", .since = "3.2.0",
     .complexity = "O(log N)",
     .summary = "Returns the length of a field's value.",
     .syntax = "key field"},
    {.name = "hexists", .group = "hash",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hexists, .acl = "read hash fast",
     .key_spec = "RO", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Tests whether a field exists.",
     .syntax = "key field"},
    {.name = "hlen", .group = "hash",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hlen, .acl = "read hash fast",
     .key_spec = "RO", .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of fields.",
     .syntax = "key"},
    {.name = "hgetall", .group = "hash",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hgetall, .acl = "read hash slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(N)",
     .summary = "Returns all fields and their values.",
     .syntax = "key"},
    {.name = "hkeys", .group = "hash",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hkeys, .acl = "read hash slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(N)",
     .summary = "Returns all field names.",
     .syntax = "key"},
    {.name = "hvals", .group = "hash",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hvals, .acl = "read hash slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(N)",
     .summary = "Returns all values.",
     .syntax = "key"},
    {.name = NULL},
};
/* clang-format on */
