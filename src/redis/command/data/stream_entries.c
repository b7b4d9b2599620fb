/*
 * Stream commands that add, remove or list entries.
 */
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/data/stream_idempotence.h"
#include "redis/command/notify.h"

enum { APPROXIMATE_LIMIT = 100 * STREAM_BLOCK_ENTRIES_MAX };

/* ---- the options of XADD and XTRIM ---- */

struct options {
    struct stream_trim trim;
    enum stream_policy policy;
    struct idempotence idempotence;
    bool trims, has_limit, has_policy, must_exist;
    uint32_t at; /* the next argument */
};

static bool
parse_size(struct cmd_call *call, uint32_t at, const char *name, uint64_t *size)
{
    int64_t value;

    if (!cmd_int_arg(call, at, &value)) return false;
    *size = (uint64_t)value;
    if (value >= 0) return true;
    reply_errorf(call->reply, "ERR The %s argument must be >= 0.", name);
    return false;
}

static bool
parse_threshold(struct cmd_call *call, bool is_length, struct options *options)
{
    uint32_t at = options->at + 1;

    if (options->trims) {
        return arguments_fail(call,
                              "ERR syntax error, MAXLEN and MINID options at "
                              "the same time are not compatible");
    }
    options->trims = true;
    if (at + 1 < call->arg_count) {
        options->trim.is_approximate = cmd_arg_is(call, at, "~");
        if (options->trim.is_approximate || cmd_arg_is(call, at, "=")) at++;
    }
    options->at = at + 1;
    return is_length ? parse_size(call, at, "MAXLEN", &options->trim.max_length)
                     : stream_arg_id(call, at, &options->trim.min_id);
}

/* Stop at the first argument that is not an option. */
static bool
parse_options(struct cmd_call *call, bool is_add, struct options *options)
{
    *options = (struct options){.trim.max_length = UINT64_MAX, .at = 2};
    while (options->at < call->arg_count) {
        uint32_t at = options->at;
        bool has_value = at + 1 < call->arg_count;

        if (bytes_equal(call->args[at], BYTES_LIT("*"))) break; /* most often */
        if (has_value && cmd_arg_is(call, at, "maxlen")) {
            if (!parse_threshold(call, true, options)) return false;
        } else if (has_value && cmd_arg_is(call, at, "minid")) {
            if (!parse_threshold(call, false, options)) return false;
        } else if (has_value && cmd_arg_is(call, at, "limit")) {
            if (!parse_size(call, at + 1, "LIMIT", &options->trim.limit))
                return false;
            options->has_limit = true;
            options->at += 2;
        } else if (is_add && cmd_arg_is(call, at, "nomkstream")) {
            options->must_exist = true;
            options->at++;
        } else if (!options->has_policy &&
                   stream_is_policy(call->args[at], &options->policy)) {
            options->has_policy = true;
            options->at++;
        } else if (is_add && idempotence_is_option(call, at)) {
            if (!idempotence_parse(call, &options->at, &options->idempotence))
                return false;
        } else {
            break;
        }
    }
    return true;
}

static bool
check_options(struct cmd_call *call, bool is_add, struct options *options)
{
    if (options->trim.limit > 0 && !options->trims) {
        return arguments_fail(call, "ERR syntax error, LIMIT cannot be used "
                                    "without specifying a trimming strategy");
    }
    if (!is_add && !options->trims) {
        return arguments_fail(call, "ERR syntax error, XTRIM must be called "
                                    "with a trimming strategy");
    }
    if (options->has_limit && !options->trim.is_approximate) {
        return arguments_fail(call, "ERR syntax error, LIMIT cannot be used "
                                    "without the special ~ option");
    }
    if (!options->has_limit && options->trim.is_approximate)
        options->trim.limit = APPROXIMATE_LIMIT;
    return true;
}

/* ---- XADD ---- */

/* With "*", `id` starts as the current millisecond. */
struct new_id {
    struct stream_id id;
    bool is_auto, is_auto_seq;
};

static bool
parse_new_id(struct cmd_call *call, struct bytes text, struct new_id *new_id)
{
    enum stream_id_form form;

    *new_id = (struct new_id){.id.ms = (uint64_t)call->wall_ms,
                              .is_auto = bytes_equal(text, BYTES_LIT("*"))};
    if (new_id->is_auto) return true;
    form = stream_id_parse(text, &new_id->id);
    new_id->is_auto_seq = form == STREAM_ID_AUTO_SEQ;
    return (form != STREAM_ID_INVALID && form != STREAM_ID_LIMIT) ||
           stream_invalid_id(call);
}

/* Fill in the automatic parts, so that the ID follows `last`. */
static bool
complete_id(struct cmd_call *call, struct stream_id last, struct new_id *new_id)
{
    struct stream_id next = last, *id = &new_id->id;

    if (!stream_id_increment(&next)) {
        return arguments_fail(call, "ERR The stream has exhausted the last "
                                    "possible ID, unable to add more items");
    }
    if (!stream_id_less(*id, next)) return true;
    if (new_id->is_auto || (new_id->is_auto_seq && id->ms == next.ms)) {
        *id = next;
        return true;
    }
    return arguments_fail(call, "ERR The ID specified in XADD is equal or "
                                "smaller than the target stream top item");
}

static bool
parse_entry(struct cmd_call *call, struct options *options,
            struct new_id *new_id, struct stream_words *entry)
{
    uint32_t at = options->at, i;
    uint64_t bytes = 0;

    if (at < call->arg_count && !parse_new_id(call, call->args[at], new_id))
        return false;
    if (options->idempotence.is_on && at < call->arg_count &&
        !new_id->is_auto) {
        return arguments_fail(call, "ERR syntax error, IDMP/IDMPAUTO can be "
                                    "used only with auto-generated IDs");
    }
    if (!check_options(call, true, options)) return false;
    if (at + 3 > call->arg_count || (call->arg_count - at) % 2 == 0)
        return arguments_arity_error(call);
    if (!new_id->is_auto && !new_id->is_auto_seq &&
        stream_id_equal(new_id->id, STREAM_ID_MIN)) {
        return arguments_fail(
            call, "ERR The ID specified in XADD must be greater than 0-0");
    }
    entry->words = &call->args[at + 1];
    entry->count = call->arg_count - at - 1;
    for (i = 0; i < entry->count; i++)
        bytes += entry->words[i].size;
    return bytes <= STORE_VALUE_MAX / 2 ||
           arguments_fail(call, "ERR Elements are too large to be stored");
}

static void
run_xadd(struct cmd_call *call)
{
    struct stream_words entry = {0};
    struct new_id new_id = {0};
    struct options options;
    struct stream stream;

    if (!parse_options(call, true, &options) ||
        !parse_entry(call, &options, &new_id, &entry) ||
        !stream_key_write(call, &stream))
        return;
    if (!stream.exists && options.must_exist) {
        reply_null(call->reply);
        return;
    }
    if (options.idempotence.is_on &&
        idempotence_is_duplicate(call, &stream, entry, &options.idempotence)) {
        stream_reply_id(call->reply, options.idempotence.message.id);
        return;
    }
    if (!complete_id(call, stream.last_id, &new_id)) return;
    if (!stream_append(&stream, new_id.id, entry, &call->env->scratch)) {
        data_no_memory(call);
        return;
    }
    data_trim_scratch(call);
    if (options.idempotence.is_on)
        idempotence_record(call, &stream, new_id.id, &options.idempotence);
    notify_event(call, EVENTS_STREAM, "xadd", &call->key);
    if (options.trims &&
        stream_trim_by_policy(&stream, &options.trim, options.policy) > 0)
        notify_event(call, EVENTS_STREAM, "xtrim", &call->key);
    stream_reply_id(call->reply, new_id.id);
}

/* ---- removing ---- */

static void
run_xtrim(struct cmd_call *call)
{
    struct options options;
    struct stream stream;

    if (!parse_options(call, false, &options)) return;
    if (options.at < call->arg_count) {
        data_syntax_error(call);
        return;
    }
    if (!check_options(call, false, &options) ||
        !stream_key_write(call, &stream))
        return;
    reply_int(call->reply, (int64_t)stream_trim_by_policy(
                               &stream, &options.trim, options.policy));
}

static void
run_xdel(struct cmd_call *call)
{
    struct stream stream;
    struct stream_id id;
    int64_t deleted = 0;
    uint32_t at;

    if (!stream_key_write(call, &stream) ||
        (stream.exists && !stream_arg_ids(call, 2)))
        return;
    for (at = 2; at < call->arg_count; at++) {
        if (stream_is_plain_id(call->args[at], &id))
            deleted += stream_delete(&stream, id);
    }
    reply_int(call->reply, deleted);
}

/* ---- XSETID ---- */

struct position {
    struct stream_id last_id, max_deleted_id;
    int64_t entries_added; /* -1: unchanged */
};

static bool
parse_position(struct cmd_call *call, struct position *to)
{
    uint32_t at;

    *to = (struct position){.entries_added = -1};
    if (!stream_arg_id(call, 2, &to->last_id)) return false;
    for (at = 3; at + 1 < call->arg_count; at += 2) {
        if (cmd_arg_is(call, at, "entriesadded")) {
            if (!cmd_int_arg(call, at + 1, &to->entries_added)) return false;
            if (to->entries_added >= 0) continue;
            return arguments_fail(call, "ERR entries_added must be positive");
        }
        if (!cmd_arg_is(call, at, "maxdeletedid")) break;
        if (!stream_arg_id(call, at + 1, &to->max_deleted_id)) return false;
        if (stream_id_less(to->last_id, to->max_deleted_id)) {
            return arguments_fail(call,
                                  "ERR The ID specified in XSETID is smaller "
                                  "than the provided max_deleted_entry_id");
        }
    }
    return at == call->arg_count || arguments_syntax_error(call);
}

/* Return the error if the stream cannot take that position, or NULL. */
static const char *
position_error(const struct stream *stream, const struct position *to)
{
    if (!stream->exists) return "ERR no such key";
    if (stream_id_less(to->last_id, stream->max_deleted_id)) {
        return "ERR The ID specified in XSETID is smaller than current "
               "max_deleted_entry_id";
    }
    if (stream_id_less(to->last_id, stream_edge_id(stream, true))) {
        return "ERR The ID specified in XSETID is smaller than the target "
               "stream top item";
    }
    if ((uint64_t)to->entries_added < stream->length) {
        return "ERR The entries_added specified in XSETID is smaller than the "
               "target stream length";
    }
    return NULL;
}

static void
run_xsetid(struct cmd_call *call)
{
    struct position to;
    struct stream stream;
    const char *error;

    if (!parse_position(call, &to) || !stream_key_write(call, &stream)) return;
    error = position_error(&stream, &to);
    if (error != NULL) {
        reply_error(call->reply, error);
        return;
    }
    stream.last_id = to.last_id;
    if (to.entries_added >= 0)
        stream.entries_added = (uint64_t)to.entries_added;
    if (!stream_id_equal(to.max_deleted_id, STREAM_ID_MIN))
        stream.max_deleted_id = to.max_deleted_id;
    stream_save(&stream);
    reply_ok(call->reply);
}

/* ---- reading ---- */

static void
run_xlen(struct cmd_call *call)
{
    struct stream stream;

    if (stream_key_read(call, &stream))
        reply_int(call->reply, (int64_t)stream.length);
}

static void
range(struct cmd_call *call, bool is_reverse)
{
    struct stream_id first, last;
    struct stream_cursor cursor;
    struct stream stream;
    int64_t count = INT64_MAX;
    uint32_t at;

    if (!stream_arg_interval(call, is_reverse ? 3 : 2, is_reverse ? 2 : 3,
                             &first, &last))
        return;
    for (at = 4; at < call->arg_count; at += 2) {
        if (at + 1 == call->arg_count || !cmd_arg_is(call, at, "count")) {
            data_syntax_error(call);
            return;
        }
        if (!cmd_int_arg(call, at + 1, &count)) return;
    }
    if (!stream_key_read(call, &stream)) return;
    if (stream.exists && count <= 0) {
        reply_null_array(call->reply);
        return;
    }
    stream_seek(&cursor, &stream, first, last, is_reverse);
    stream_reply_entries(call->reply, &cursor, (uint64_t)count);
}

static void
run_xrange(struct cmd_call *call)
{
    range(call, false);
}

static void
run_xrevrange(struct cmd_call *call)
{
    range(call, true);
}

/* clang-format off */
const struct cmd_spec cmd_stream_entries_table[] = {
    {.name = "xadd", .group = "stream",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xadd, .acl = "write stream fast",
     .tips = "nondeterministic_output",
     .key_spec = "RW update", .since = "5.0.0",
     .complexity = "O(1), plus O(M) for M entries trimmed",
     .summary = "Appends an entry to a stream.",
     .syntax = "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO "
               "producer-id | IDMP producer-id idempotent-id] [<MAXLEN | "
               "MINID> [= | ~] threshold [LIMIT count]] <* | id> field value "
               "[field value ...]"},
    {.name = "xtrim", .group = "stream",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xtrim, .acl = "write stream slow",
     .tips = "nondeterministic_output",
     .key_spec = "RW delete", .since = "5.0.0",
     .complexity = "O(M) for M entries removed",
     .summary = "Removes the oldest entries of a stream.",
     .syntax = "key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF "
               "| DELREF | ACKED]"},
    {.name = "xdel", .group = "stream",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xdel, .acl = "write stream fast",
     .key_spec = "RW delete", .since = "5.0.0",
     .complexity = "O(log N) for each ID",
     .summary = "Removes entries from a stream.",
     .syntax = "key id [id ...]"},
    {.name = "xsetid", .group = "stream",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xsetid, .acl = "write stream fast",
     .key_spec = "RW update", .since = "5.0.0",
     .complexity = "O(log N)",
     .summary = "Sets the last ID and the counters of a stream.",
     .syntax = "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID "
               "max-deleted-id]"},
    {.name = "xlen", .group = "stream",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xlen, .acl = "read stream fast",
     .key_spec = "RO", .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of entries in a stream.",
     .syntax = "key"},
    {.name = "xrange", .group = "stream",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xrange, .acl = "read stream slow",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N + M) for M entries returned",
     .summary = "Returns the stream entries in a range of IDs.",
     .syntax = "key start end [COUNT count]"},
    {.name = "xrevrange", .group = "stream",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xrevrange, .acl = "read stream slow",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N + M) for M entries returned",
     .summary = "Returns the stream entries in a range of IDs, newest first.",
     .syntax = "key end start [COUNT count]"},
    {.name = NULL},
};
/* clang-format on */
