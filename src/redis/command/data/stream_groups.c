/*
 * XGROUP: creating and removing consumer groups and consumers.
 */
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/server/admin.h"
#include "redis/command/txn/nest.h"

static bool
open_existing(struct cmd_call *call, struct stream *stream)
{
    if (!stream_key_write(call, stream)) return false;
    return stream->exists ||
           arguments_fail(
               call, "ERR The XGROUP subcommand requires the key to exist. "
                     "XGROUP CREATE with MKSTREAM makes an empty stream.");
}

static bool
open_group(struct cmd_call *call, struct stream *stream,
           struct stream_group *group)
{
    return open_existing(call, stream) &&
           stream_arg_subcommand_group(call, stream, group);
}

static bool
usage_error(struct cmd_call *call)
{
    admin_usage_error(call);
    return false;
}

/* `makes_stream` is NULL if MKSTREAM is not allowed. */
static bool
parse_options(struct cmd_call *call, int64_t *entries_read, bool *makes_stream)
{
    uint32_t at;

    *entries_read = STREAM_COUNT_UNKNOWN;
    for (at = 5; at < call->arg_count; at++) {
        if (makes_stream != NULL && cmd_arg_is(call, at, "mkstream")) {
            *makes_stream = true;
            continue;
        }
        if (!cmd_arg_is(call, at, "entriesread") || ++at == call->arg_count)
            return usage_error(call);
        if (!cmd_int_arg(call, at, entries_read)) return false;
        if (*entries_read < STREAM_COUNT_UNKNOWN) {
            return arguments_fail(
                call, "ERR value for ENTRIESREAD must be positive or -1");
        }
    }
    return true;
}

/* As in Redis 8, a group cannot have read more than was ever added. */
static int64_t
cap_entries_read(const struct cmd_call *call, const struct stream *stream,
                 int64_t count)
{
    if (count == STREAM_COUNT_UNKNOWN || nest_limits_of(call).has_old_rules)
        return count;
    return (int64_t)min_u64((uint64_t)count, stream->entries_added);
}

static void
run_create(struct cmd_call *call)
{
    struct stream_group group = {.name = call->args[3]}, other;
    bool makes_stream = false;
    struct stream stream;

    if (!parse_options(call, &group.entries_read, &makes_stream) ||
        !(makes_stream ? stream_key_write(call, &stream)
                       : open_existing(call, &stream)) ||
        (call->arg_count > 8 && !usage_error(call)) ||
        !stream_arg_name(call, 3))
        return;
    group.last_id = stream.last_id;
    if (!cmd_arg_is(call, 4, "$") && !stream_arg_id(call, 4, &group.last_id))
        return;
    if (stream_group_find(&stream, group.name, &other)) {
        reply_error(call->reply,
                    "BUSYGROUP Consumer Group name already exists");
        return;
    }
    group.entries_read = cap_entries_read(call, &stream, group.entries_read);
    stream_group_create(&stream, &group);
    reply_ok(call->reply);
}

static void
run_setid(struct cmd_call *call)
{
    struct stream_group group;
    struct stream stream;
    int64_t entries_read;

    if (!parse_options(call, &entries_read, NULL) ||
        !open_group(call, &stream, &group) ||
        (call->arg_count > 7 && !usage_error(call)))
        return;
    if (cmd_arg_is(call, 4, "$")) {
        group.last_id = stream.last_id;
    } else if (stream_id_parse(call->args[4], &group.last_id) !=
                   STREAM_ID_LIMIT &&
               !stream_arg_id(call, 4, &group.last_id)) {
        return;
    }
    group.entries_read = cap_entries_read(call, &stream, entries_read);
    stream_group_save(&stream, &group);
    reply_ok(call->reply);
}

static void
run_destroy(struct cmd_call *call)
{
    struct stream_group group;
    struct stream stream;
    bool exists;

    if (!open_existing(call, &stream)) return;
    exists = stream_group_find(&stream, call->args[3], &group);
    if (exists) stream_group_destroy(&stream, &group);
    reply_int(call->reply, exists);
}

static void
run_createconsumer(struct cmd_call *call)
{
    struct stream_consumer consumer;
    struct stream_group group;
    struct stream stream;

    if (!open_group(call, &stream, &group) || !stream_arg_name(call, 4)) return;
    reply_int(call->reply,
              stream_consumer_open(&stream, group.handle, call->args[4],
                                   call->wall_ms, &consumer));
}

static void
run_delconsumer(struct cmd_call *call)
{
    struct stream_consumer consumer;
    struct stream_group group;
    struct stream stream;
    uint64_t pending = 0;

    if (!open_group(call, &stream, &group)) return;
    if (stream_consumer_find(&stream, group.handle, call->args[4], &consumer))
        pending = stream_consumer_delete(&stream, &consumer);
    reply_int(call->reply, (int64_t)pending);
}

/* clang-format off */
const struct cmd_spec cmd_stream_groups_table[] = {
    {.name = "xgroup", .group = "stream",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow",
     .since = "5.0.0",
     .complexity = "depends on the subcommand",
     .summary = "Manages consumer groups."},
    {.name = "xgroup|create", .group = "stream",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_create, .acl = "write stream slow",
     .key_spec = "RW insert", .since = "5.0.0",
     .complexity = "O(log N)",
     .summary = "Creates a consumer group.",
     .syntax = "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]"},
    {.name = "xgroup|setid", .group = "stream",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_setid, .acl = "write stream slow",
     .key_spec = "RW update", .since = "5.0.0",
     .complexity = "O(log N)",
     .summary = "Sets the last delivered ID of a group.",
     .syntax = "key group <id | $> [ENTRIESREAD entries-read]"},
    {.name = "xgroup|destroy", .group = "stream",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_destroy, .acl = "write stream slow",
     .key_spec = "RW delete", .since = "5.0.0",
     .complexity = "O(M) for M consumers and pending entries",
     .summary = "Deletes a consumer group.",
     .syntax = "key group"},
    {.name = "xgroup|createconsumer", .group = "stream",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_createconsumer, .acl = "write stream slow",
     .key_spec = "RW insert", .since = "6.2.0",
     .complexity = "O(log N)",
     .summary = "Adds a consumer to a group.",
     .syntax = "key group consumer"},
    {.name = "xgroup|delconsumer", .group = "stream",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_delconsumer, .acl = "write stream slow",
     .key_spec = "RW delete", .since = "5.0.0",
     .complexity = "O(M log N) for M pending entries",
     .summary = "Deletes a consumer and its pending entries.",
     .syntax = "key group consumer"},
    {.name = "xgroup|help", .group = "stream",
     .args_min = 2, .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "stream slow",
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = NULL},
};
/* clang-format on */
