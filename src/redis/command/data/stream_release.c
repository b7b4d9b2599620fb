/*
 * Stream commands with an IDS list: XDELEX, XACKDEL and XNACK. They follow
 * Redis 8.8.
 */
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/notify.h"

/* The arguments from `first` to before `end`. `first` is 0 without IDS. */
struct id_list {
    uint32_t first, end;
};

/* Parse "IDS numids id ..." at *at, and move *at to its last word. */
static bool
parse_id_list(struct cmd_call *call, uint32_t *at, const char *count_error,
              const char *length_error, struct id_list *list)
{
    int64_t count;

    if (!arguments_int_between(call, *at + 1, 1, INT64_MAX, count_error,
                               &count))
        return false;
    list->first = *at + 2;
    if (count > call->arg_count - list->first)
        return arguments_fail(call, length_error);
    list->end = list->first + (uint32_t)count;
    *at = list->end - 1;
    return true;
}

static bool
check_ids(struct cmd_call *call, struct id_list list)
{
    struct stream_id id;

    for (; list.first < list.end; list.first++) {
        if (!stream_arg_id(call, list.first, &id)) return false;
    }
    return true;
}

/* An ID that has not been checked reads as 0-0, which no entry has. */
static bool
next_id(const struct cmd_call *call, struct id_list *list, struct stream_id *id)
{
    if (list->first == list->end) return false;
    if (!stream_is_plain_id(call->args[list->first++], id)) *id = STREAM_ID_MIN;
    return true;
}

/* ---- XDELEX and XACKDEL ---- */

enum deletion_status { NOT_FOUND = -1, DELETED = 1, STILL_REFERENCED = 2 };

struct deletion {
    struct stream stream;
    enum stream_policy policy;
    struct id_list ids;
};

static bool
open_deletion(struct cmd_call *call, uint32_t at, struct deletion *deletion)
{
    bool has_policy = false;

    *deletion = (struct deletion){.policy = STREAM_KEEP_REFERENCES};
    if (!stream_key_write(call, &deletion->stream)) return false;
    for (; at < call->arg_count; at++) {
        if (!has_policy &&
            stream_is_policy(call->args[at], &deletion->policy)) {
            has_policy = true;
        } else if (at + 1 == call->arg_count || !cmd_arg_is(call, at, "ids")) {
            return arguments_syntax_error(call);
        } else if (!parse_id_list(
                       call, &at,
                       "ERR Number of IDs must be a positive integer",
                       "ERR The `numids` parameter must match the number of "
                       "arguments",
                       &deletion->ids)) {
            return false;
        }
    }
    return deletion->ids.first != 0 ||
           arguments_fail(call, "ERR IDS option is required");
}

static enum deletion_status
delete_entry(struct cmd_call *call, struct deletion *deletion,
             struct stream_id id)
{
    struct stream *stream = &deletion->stream;

    if (deletion->policy == STREAM_ONLY_ACKNOWLEDGED &&
        stream_is_referenced(stream, id))
        return STILL_REFERENCED;
    if (deletion->policy == STREAM_DELETE_REFERENCES)
        stream_remove_references(stream, id);
    if (!stream_delete(stream, id)) return NOT_FOUND;
    notify_event(call, EVENTS_STREAM, "xdel", &call->key);
    return DELETED;
}

static void
run_xdelex(struct cmd_call *call)
{
    struct deletion deletion;
    struct stream_id id;

    if (!open_deletion(call, 2, &deletion) ||
        (deletion.stream.exists && !check_ids(call, deletion.ids)))
        return;
    reply_array(call->reply, deletion.ids.end - deletion.ids.first);
    while (next_id(call, &deletion.ids, &id))
        reply_int(call->reply, delete_entry(call, &deletion, id));
}

static void
run_xackdel(struct cmd_call *call)
{
    struct stream_pending pending;
    struct stream_group group;
    struct deletion deletion;
    struct stream_id id;
    bool has_group;

    if (!open_deletion(call, 3, &deletion)) return;
    has_group = stream_group_find(&deletion.stream, call->args[2], &group);
    if (has_group && !check_ids(call, deletion.ids)) return;
    reply_array(call->reply, deletion.ids.end - deletion.ids.first);
    while (next_id(call, &deletion.ids, &id)) {
        enum deletion_status status = NOT_FOUND;

        if (has_group &&
            stream_pending_find(&deletion.stream, group.handle, id, &pending)) {
            stream_pending_remove(&deletion.stream, &pending);
            status = delete_entry(call, &deletion, id);
            if (status == NOT_FOUND) status = DELETED; /* earlier */
        }
        reply_int(call->reply, status);
    }
}

/* ---- XNACK ---- */

struct release {
    struct stream stream;
    struct stream_group group;
    struct id_list ids;
    bool is_silent, is_fatal, is_forced;
    int64_t delivery_count; /* negative: as the mode says */
};

static bool
parse_release_option(struct cmd_call *call, uint32_t *at,
                     struct release *release)
{
    struct bytes name = call->args[*at];
    bool has_value = *at + 1 < call->arg_count;

    if (has_value && bytes_is_nocase(name, "ids")) {
        return parse_id_list(call, at, "ERR numids must be a positive integer",
                             "ERR number of IDs doesn't match numids",
                             &release->ids);
    }
    if (has_value && bytes_is_nocase(name, "retrycount")) {
        return cmd_int_arg(call, ++*at, &release->delivery_count) &&
               (release->delivery_count >= 0 ||
                arguments_fail(call,
                               "ERR Invalid RETRYCOUNT value, must be >= 0"));
    }
    if (bytes_is_nocase(name, "force")) {
        release->is_forced = true;
        return true;
    }
    reply_errorf(call->reply, "ERR Unrecognized XNACK option '%.*s'",
                 (int)name.size, name.data);
    return false;
}

static bool
parse_release(struct cmd_call *call, struct release *release)
{
    uint32_t at;

    release->is_silent = cmd_arg_is(call, 3, "silent");
    release->is_fatal = cmd_arg_is(call, 3, "fatal");
    if (!release->is_silent && !release->is_fatal &&
        !cmd_arg_is(call, 3, "fail"))
        return arguments_fail(call, "ERR mode must be SILENT, FAIL, or FATAL");
    for (at = 4; at < call->arg_count; at++) {
        if (!parse_release_option(call, &at, release)) return false;
    }
    if (release->ids.first == 0)
        return arguments_fail(call, "ERR syntax error, expected IDS keyword");
    return check_ids(call, release->ids);
}

static bool
release_entry(struct release *release, struct stream_id id)
{
    struct stream *stream = &release->stream;
    struct stream_pending pending;
    struct stream_entry entry;

    if (!stream_pending_find(stream, release->group.handle, id, &pending) &&
        !(release->is_forced && stream_find(stream, id, &entry)))
        return false;
    if (release->delivery_count >= 0) {
        pending.delivery_count = release->delivery_count;
    } else if (release->is_fatal) {
        pending.delivery_count = INT64_MAX;
    } else if (release->is_silent && pending.delivery_count > 0) {
        pending.delivery_count--;
    }
    stream_pending_release(stream, &pending);
    return true;
}

static void
run_xnack(struct cmd_call *call)
{
    struct release release = {.delivery_count = -1};
    struct stream_id id;
    int64_t count = 0;

    if (!stream_key_write(call, &release.stream) ||
        !stream_arg_group(call, &release.stream, &release.group) ||
        !parse_release(call, &release))
        return;
    while (next_id(call, &release.ids, &id))
        count += release_entry(&release, id);
    reply_int(call->reply, count);
}

/* clang-format off */
const struct cmd_spec cmd_stream_release_table[] = {
    {.name = "xdelex", .group = "stream",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xdelex, .acl = "write stream fast",
     .key_spec = "RW delete", .since = "8.2.0",
     .complexity = "O(G log N) for each ID, with G groups",
     .summary = "Removes entries, with a policy for groups that need them.",
     .syntax = "key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]"},
    {.name = "xackdel", .group = "stream",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xackdel, .acl = "write stream fast",
     .key_spec = "RW update delete", .since = "8.2.0",
     .complexity = "O(G log N) for each ID, with G groups",
     .summary = "Acknowledges pending entries and removes them.",
     .syntax = "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]"},
    {.name = "xnack", .group = "stream",
     .args_min = 7, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xnack, .acl = "write stream fast",
     .key_spec = "RW update", .since = "8.8.0",
     .complexity = "O(log N) for each ID",
     .summary = "Releases pending entries, so that any consumer can claim them.",
     .syntax = "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] "
               "[RETRYCOUNT count] [FORCE]"},
    {.name = NULL},
};
/* clang-format on */
