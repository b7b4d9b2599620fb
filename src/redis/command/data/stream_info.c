/*
 * XINFO: the state of a stream, its groups and their consumers.
 *
 * The fields of Redis 8 appear only where their features are in use, because
 * some clients of Redis 7 fail on a field that they do not know.
 */
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/server/admin.h"
#include "storage/types/stream_producer.h"

enum { FULL_COUNT = 10 };

static bool
open_existing(struct cmd_call *call, struct stream *stream)
{
    return stream_key_read(call, stream) &&
           (stream->exists || arguments_fail(call, "ERR no such key"));
}

static void
pair_id(struct reply *reply, const char *name, struct stream_id id)
{
    reply_bulk_str(reply, name);
    stream_reply_id(reply, id);
}

static void
pair_count(struct reply *reply, const char *name, uint64_t count)
{
    admin_pair_int(reply, name, (int64_t)count);
}

static void
pair_optional(struct reply *reply, const char *name, bool is_known,
              int64_t value)
{
    reply_bulk_str(reply, name);
    if (is_known) {
        reply_int(reply, value);
    } else {
        reply_null(reply);
    }
}

static void
begin_named(struct reply *reply, int64_t pairs, struct bytes name)
{
    reply_map(reply, pairs);
    reply_bulk_str(reply, "name");
    reply_bulk(reply, name);
}

/* Three pairs. */
static void
reply_position(struct reply *reply, const struct stream *stream,
               const struct stream_group *group)
{
    int64_t lag;
    bool has_lag = stream_group_lag(stream, group, &lag);

    pair_id(reply, "last-delivered-id", group->last_id);
    pair_optional(reply, "entries-read",
                  group->entries_read != STREAM_COUNT_UNKNOWN,
                  group->entries_read);
    pair_optional(reply, "lag", has_lag, lag);
}

static void
run_groups(struct cmd_call *call)
{
    struct reply *reply = call->reply;
    struct stream_group group;
    struct stream_span groups;
    struct stream stream;

    if (!open_existing(call, &stream)) return;
    groups = stream_groups(&stream);
    reply_array(reply, (int64_t)groups.count);
    while (stream_group_next(&stream, &groups, &group)) {
        begin_named(reply, 6, group.name);
        pair_count(reply, "consumers",
                   stream_consumers(&stream, group.handle).count);
        pair_count(reply, "pending",
                   stream_pending_of_group(&stream, group.handle, STREAM_ID_MIN)
                       .count);
        reply_position(reply, &stream, &group);
    }
}

static void
run_consumers(struct cmd_call *call)
{
    struct reply *reply = call->reply;
    struct stream_consumer consumer;
    struct stream_span consumers;
    struct stream_group group;
    struct stream stream;

    if (!open_existing(call, &stream) ||
        !stream_arg_subcommand_group(call, &stream, &group))
        return;
    consumers = stream_consumers(&stream, group.handle);
    reply_array(reply, (int64_t)consumers.count);
    while (stream_consumer_next(&stream, &consumers, &consumer)) {
        struct stream_span owned =
            stream_pending_of_consumer(&stream, consumer.handle, STREAM_ID_MIN);

        begin_named(reply, 4, consumer.name);
        pair_count(reply, "pending", owned.count);
        admin_pair_int(reply, "idle", stream_idle_ms(call, consumer.seen_ms));
        admin_pair_int(reply, "inactive",
                       consumer.active_ms < 0
                           ? -1
                           : stream_idle_ms(call, consumer.active_ms));
    }
}

/* ---- XINFO STREAM ---- */

struct report {
    struct reply *reply;
    struct stream stream;
    uint64_t limit; /* of each list of entries */
};

/* Two pairs, and a third if `released` is not 0. */
static void
report_pending(const struct report *report, uint32_t group,
               struct stream_span span, uint64_t released, bool names_consumer)
{
    const struct stream *stream = &report->stream;
    struct reply *reply = report->reply;
    struct stream_pending pending;

    pair_count(reply, "pel-count", span.count);
    if (released > 0) pair_count(reply, "nacked-count", released);
    span.count = min_u64(span.count, report->limit);
    reply_bulk_str(reply, "pending");
    reply_array(reply, (int64_t)span.count);
    while (!reply->is_broken &&
           stream_pending_next(stream, group, &span, &pending)) {
        reply_array(reply, names_consumer ? 4 : 3);
        stream_reply_id(reply, pending.id);
        if (names_consumer) stream_reply_owner(reply, stream, &pending);
        reply_int(reply, pending.delivery_ms);
        reply_int(reply, pending.delivery_count);
    }
}

static void
report_group(const struct report *report, const struct stream_group *group)
{
    const struct stream *stream = &report->stream;
    struct stream_span consumers = stream_consumers(stream, group->handle);
    struct reply *reply = report->reply;
    struct stream_consumer consumer;
    uint64_t released =
        stream_pending_of_consumer(stream, group->handle, STREAM_ID_MIN).count;

    begin_named(reply, 7 + (released > 0), group->name);
    reply_position(reply, stream, group);
    report_pending(
        report, group->handle,
        stream_pending_of_group(stream, group->handle, STREAM_ID_MIN), released,
        true);
    reply_bulk_str(reply, "consumers");
    reply_array(reply, (int64_t)consumers.count);
    while (stream_consumer_next(stream, &consumers, &consumer)) {
        begin_named(reply, 5, consumer.name);
        admin_pair_int(reply, "seen-time", consumer.seen_ms);
        admin_pair_int(reply, "active-time", consumer.active_ms);
        report_pending(
            report, group->handle,
            stream_pending_of_consumer(stream, consumer.handle, STREAM_ID_MIN),
            0, false);
    }
}

static void
report_full(const struct report *report)
{
    struct stream_span groups = stream_groups(&report->stream);
    struct stream_cursor cursor;
    struct stream_group group;

    reply_bulk_str(report->reply, "entries");
    stream_seek(&cursor, &report->stream, STREAM_ID_MIN, STREAM_ID_MAX, false);
    stream_reply_entries(report->reply, &cursor, report->limit);
    reply_bulk_str(report->reply, "groups");
    reply_array(report->reply, (int64_t)groups.count);
    while (stream_group_next(&report->stream, &groups, &group))
        report_group(report, &group);
}

static void
report_edge(const struct report *report, const char *name, bool is_last)
{
    struct stream_cursor cursor;
    struct stream_entry entry;

    reply_bulk_str(report->reply, name);
    stream_seek(&cursor, &report->stream, STREAM_ID_MIN, STREAM_ID_MAX,
                is_last);
    if (stream_next(&cursor, &entry)) {
        stream_reply_entry(report->reply, &entry);
    } else {
        reply_null(report->reply);
    }
}

/* Six pairs. */
static void
report_producers(const struct cmd_call *call, const struct stream *stream,
                 const struct stream_producers *producers)
{
    uint64_t producer_count;
    uint64_t message_count = stream_messages_count(
        stream, producers, call->wall_ms, &producer_count);

    pair_count(call->reply, "idmp-duration", producers->duration_s);
    pair_count(call->reply, "idmp-maxsize", producers->max_messages);
    pair_count(call->reply, "pids-tracked", producer_count);
    pair_count(call->reply, "iids-tracked", message_count);
    pair_count(call->reply, "iids-added", producers->added);
    pair_count(call->reply, "iids-duplicates", producers->duplicates);
}

static bool
parse_full(struct cmd_call *call, uint64_t *limit)
{
    int64_t count = FULL_COUNT;

    if ((call->arg_count != 4 && call->arg_count != 6) ||
        !cmd_arg_is(call, 3, "full") ||
        (call->arg_count == 6 && !cmd_arg_is(call, 4, "count"))) {
        admin_usage_error(call);
        return false;
    }
    if (call->arg_count == 6 && !cmd_int_arg(call, 5, &count)) return false;
    if (count < 0) count = FULL_COUNT;
    *limit = count == 0 ? UINT64_MAX : (uint64_t)count;
    return true;
}

static void
run_stream(struct cmd_call *call)
{
    struct report report = {.reply = call->reply};
    const struct stream *stream = &report.stream;
    bool is_full = call->arg_count > 3, has_producers;
    struct stream_producers producers;
    struct reply *reply = call->reply;

    if (!open_existing(call, &report.stream) ||
        (is_full && !parse_full(call, &report.limit)))
        return;
    has_producers = stream_producers_find(stream, &producers);
    reply_map(reply, (is_full ? 9 : 10) + (has_producers ? 6 : 0));
    pair_count(reply, "length", stream->length);
    /* There is no radix tree. Blocks are the nearest equivalent. */
    pair_count(reply, "radix-tree-keys", stream_block_total(stream));
    pair_count(reply, "radix-tree-nodes", stream_block_total(stream) + 1);
    pair_id(reply, "last-generated-id", stream->last_id);
    pair_id(reply, "max-deleted-entry-id", stream->max_deleted_id);
    pair_count(reply, "entries-added", stream->entries_added);
    pair_id(reply, "recorded-first-entry-id", stream_edge_id(stream, false));
    if (has_producers) report_producers(call, stream, &producers);
    if (is_full) {
        report_full(&report);
        return;
    }
    pair_count(reply, "groups", stream_groups(stream).count);
    report_edge(&report, "first-entry", false);
    report_edge(&report, "last-entry", true);
}

/* clang-format off */
const struct cmd_spec cmd_stream_info_table[] = {
    {.name = "xinfo", .group = "stream",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow",
     .since = "5.0.0",
     .complexity = "depends on the subcommand",
     .summary = "Describes streams."},
    {.name = "xinfo|stream", .group = "stream",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_stream, .acl = "read stream slow",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N); with FULL, O(log N) for each item returned",
     .summary = "Describes a stream.",
     .syntax = "key [FULL [COUNT count]]"},
    {.name = "xinfo|groups", .group = "stream",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_groups, .acl = "read stream slow",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N) for each group",
     .summary = "Lists the consumer groups of a stream.",
     .syntax = "key"},
    {.name = "xinfo|consumers", .group = "stream",
     .args_min = 4, .args_max = 4,
     .flags = CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_consumers, .acl = "read stream slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N) for each consumer",
     .summary = "Lists the consumers of a group.",
     .syntax = "key group"},
    {.name = "xinfo|help", .group = "stream",
     .args_min = 2, .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "stream slow",
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = NULL},
};
/* clang-format on */
