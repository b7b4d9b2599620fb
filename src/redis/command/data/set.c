/*
 * Set commands that name their members. See also algebra.c and sample.c.
 */
#include "redis/command/data/elements.h"
#include "redis/command/families.h"

static void
run_sadd(struct cmd_call *call)
{
    struct collection *set = cmd_open_write(call, &call->key, TYPE_SET);
    int64_t added = 0;
    uint32_t at;

    if (set == NULL) return;
    for (at = 2; at < call->arg_count; at++) {
        struct element member = {.name = call->args[at]};

        added += collection_put(set, &member) == PUT_ADDED;
    }
    reply_int(call->reply, added);
}

static void
run_srem(struct cmd_call *call)
{
    elements_run_remove(call, TYPE_SET);
}

static void
run_smove(struct cmd_call *call)
{
    struct collection *source = cmd_open_write(call, &call->key, TYPE_SET);
    struct element member = {.name = call->args[3]}, found;
    struct store_key key = cmd_key(call, 2);
    struct collection *destination;
    bool exists;

    if (source == NULL) return;
    if (collection_count(source) == 0) { /* whatever the destination's type */
        reply_int(call->reply, 0);
        return;
    }
    destination = cmd_open_write(call, &key, TYPE_SET);
    if (destination == NULL) return;
    exists = collection_find(source, member.name, &found);
    if (exists && destination != source) {
        (void)collection_put(destination, &member);
        (void)collection_remove(source, member.name);
    }
    reply_int(call->reply, exists);
}

static void
run_scard(struct cmd_call *call)
{
    elements_run_count(call, TYPE_SET);
}

static void
run_sismember(struct cmd_call *call)
{
    elements_run_exists(call, TYPE_SET);
}

static void
run_smismember(struct cmd_call *call)
{
    const struct collection *set = cmd_open_read(call, &call->key, TYPE_SET);
    struct element found;
    uint32_t at;

    if (set == NULL) return;
    reply_array(call->reply, call->arg_count - 2);
    for (at = 2; at < call->arg_count; at++)
        reply_int(call->reply, collection_find(set, call->args[at], &found));
}

static void
run_smembers(struct cmd_call *call)
{
    const struct collection *set = cmd_open_read(call, &call->key, TYPE_SET);
    struct element_writer writer = {call->reply, SHOW_NAME, false};

    if (set == NULL) return;
    reply_set(call->reply, (int64_t)collection_count(set));
    elements_walk_all(set, elements_write, &writer);
}

/* clang-format off */
const struct cmd_spec cmd_set_table[] = {
    {.name = "sadd", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update, .is_claim = true,
     .run = run_sadd, .acl = "write set fast",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(log N) per member",
     .summary = "Adds members and returns how many are new.",
     .syntax = "key member [member ...]"},
    {.name = "srem", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update, .is_claim = true,
     .run = run_srem, .acl = "write set fast",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(log N) per member",
     .summary = "Removes members.",
     .syntax = "key member [member ...]"},
    {.name = "smove", .group = "set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_MOVE,
     .run = run_smove, .acl = "write set fast",
     .since = "1.0.0",
     .complexity = "O(log N)",
     .summary = "Moves a member to another set.",
     .syntax = "source destination member"},
    {.name = "scard", .group = "set",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_scard, .acl = "read set fast",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of members.",
     .syntax = "key"},
    {.name = "sismember", .group = "set",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_sismember, .acl = "read set fast",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(log N)",
     .summary = "Tests whether a member exists.",
     .syntax = "key member"},
    {.name = "smismember", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_smismember, .acl = "read set fast",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(log N) per member",
     .summary = "Tests whether each of several members exists.",
     .syntax = "key member [member ...]"},
    {.name = "smembers", .group = "set",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_smembers, .acl = "read set slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(N)",
     .summary = "Returns all members.",
     .syntax = "key"},
    {.name = NULL},
};
/* clang-format on */
