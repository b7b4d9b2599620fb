/*
 * Idempotent producers: XADD's options, XCFGSET and XIDMPRECORD. They follow
 * Redis 8.8.
 */
#include "redis/command/data/stream_idempotence.h"

#include "base/hash.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"

/* A stream takes the node's settings when it first needs limits. */
static struct stream_producers
producers_of(const struct cmd_call *call, const struct stream *stream)
{
    struct stream_producers producers = {
        .duration_s =
            (uint32_t)data_setting(call, SETTING_STREAM_IDMP_DURATION),
        .max_messages =
            (uint32_t)data_setting(call, SETTING_STREAM_IDMP_MAXSIZE)};

    (void)stream_producers_find(stream, &producers);
    return producers;
}

static bool
check_name(struct cmd_call *call, struct bytes name, const char *empty_error)
{
    if (name.size == 0) return arguments_fail(call, empty_error);
    if (name.size <= STREAM_NAME_MAX) return true;
    reply_errorf(call->reply,
                 "ERR producer and idempotent IDs are limited to %d bytes",
                 STREAM_NAME_MAX);
    return false;
}

/* ---- XADD ---- */

bool
idempotence_is_option(const struct cmd_call *call, uint32_t at)
{
    return (at + 1 < call->arg_count && cmd_arg_is(call, at, "idmpauto")) ||
           (at + 2 < call->arg_count && cmd_arg_is(call, at, "idmp"));
}

bool
idempotence_parse(struct cmd_call *call, uint32_t *at,
                  struct idempotence *idempotence)
{
    struct stream_message *message = &idempotence->message;

    if (idempotence->is_on) {
        return arguments_fail(
            call, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
    }
    idempotence->is_on = true;
    idempotence->is_auto = cmd_arg_is(call, *at, "idmpauto");
    message->producer = call->args[*at + 1];
    *at += 2;
    if (idempotence->is_auto) {
        return check_name(
            call, message->producer,
            "ERR syntax error, IDMPAUTO requires a non-empty producer ID");
    }
    message->name = call->args[(*at)++];
    return check_name(
               call, message->producer,
               "ERR syntax error, IDMP requires a non-empty producer ID") &&
           check_name(
               call, message->name,
               "ERR syntax error, IDMP requires a non-empty idempotent ID");
}

/* The digest is stored. It does not depend on the order of the fields. */
static struct bytes
name_by_content(char digest[8], struct stream_words entry)
{
    uint64_t sum = 0;
    uint32_t i;

    for (i = 0; i + 1 < entry.count; i += 2) {
        sum += hash_mix(hash_plain(entry.words[i]),
                        hash_plain(entry.words[i + 1]));
    }
    bytes_put_little(digest, sum, 8);
    return bytes_of(digest, 8);
}

bool
idempotence_is_duplicate(struct cmd_call *call, struct stream *stream,
                         struct stream_words entry,
                         struct idempotence *idempotence)
{
    if (idempotence->is_auto)
        idempotence->message.name = name_by_content(idempotence->digest, entry);
    idempotence->producers = producers_of(call, stream);
    if (!stream_message_find(stream, &idempotence->producers, call->wall_ms,
                             &idempotence->message))
        return false;
    idempotence->producers.duplicates++;
    stream_producers_save(stream, &idempotence->producers);
    return true;
}

void
idempotence_record(struct cmd_call *call, struct stream *stream,
                   struct stream_id id, struct idempotence *idempotence)
{
    idempotence->message.id = id;
    idempotence->producers.added++;
    stream_producers_save(stream, &idempotence->producers);
    stream_message_add(stream, &idempotence->message);
    stream_messages_prune(stream, &idempotence->producers,
                          idempotence->message.producer, call->wall_ms);
}

/* ---- XIDMPRECORD ---- */

static bool
open_existing(struct cmd_call *call, struct stream *stream)
{
    return stream_key_write(call, stream) &&
           (stream->exists || arguments_fail(call, "ERR no such key"));
}

static void
run_xidmprecord(struct cmd_call *call)
{
    struct idempotence record = {
        .message = {.producer = call->args[2], .name = call->args[3]}};
    struct stream_entry entry;
    struct stream stream;
    struct stream_id id;

    if (!stream_arg_id(call, 4, &id) ||
        !check_name(call, call->args[2], "ERR producer ID must be non-empty") ||
        !check_name(call, call->args[3],
                    "ERR idempotent ID must be non-empty") ||
        !open_existing(call, &stream))
        return;
    record.producers = producers_of(call, &stream);
    if (!stream_find(&stream, id, &entry)) {
        reply_error(call->reply, "ERR No such message in stream");
    } else if (!stream_message_find(&stream, &record.producers, call->wall_ms,
                                    &record.message)) {
        idempotence_record(call, &stream, id, &record);
        reply_ok(call->reply);
    } else if (stream_id_equal(record.message.id, id)) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "ERR IID already exists for this producer "
                                 "with a different stream ID");
    }
}

/* ---- XCFGSET ---- */

struct limit {
    const char *option, *name, *unit;
    int most;
};

static const struct limit DURATION = {"idmp-duration", "IDMP-DURATION",
                                      "seconds", STREAM_DURATION_MAX_S},
                          MAX_SIZE = {"idmp-maxsize", "IDMP-MAXSIZE", "entries",
                                      STREAM_MESSAGES_MAX};

/* *value is 0 until the option is seen. */
static bool
parse_limit(struct cmd_call *call, uint32_t at, const struct limit *limit,
            int64_t *value)
{
    if (at + 1 == call->arg_count || !cmd_arg_is(call, at, limit->option))
        return arguments_syntax_error(call);
    if (*value != 0) {
        reply_errorf(call->reply, "ERR %s specified multiple times",
                     limit->name);
        return false;
    }
    if (!cmd_int_arg(call, at + 1, value)) return false;
    if (*value >= 1 && *value <= limit->most) return true;
    reply_errorf(call->reply, "ERR %s must be between 1 and %d %s", limit->name,
                 limit->most, limit->unit);
    return false;
}

static void
run_xcfgset(struct cmd_call *call)
{
    int64_t duration_s = 0, max_messages = 0;
    struct stream_producers old, new;
    struct stream stream;
    uint32_t at;

    if (!open_existing(call, &stream)) return;
    if (call->arg_count == 2) {
        reply_error(call->reply,
                    "ERR At least one parameter must be specified");
        return;
    }
    for (at = 2; at < call->arg_count; at += 2) {
        if (cmd_arg_is(call, at, DURATION.option)
                ? !parse_limit(call, at, &DURATION, &duration_s)
                : !parse_limit(call, at, &MAX_SIZE, &max_messages))
            return;
    }
    new = old = producers_of(call, &stream);
    if (duration_s != 0) new.duration_s = (uint32_t)duration_s;
    if (max_messages != 0) new.max_messages = (uint32_t)max_messages;
    if (new.duration_s != old.duration_s ||
        new.max_messages != old.max_messages)
        stream_messages_clear(&stream);
    stream_producers_save(&stream, &new);
    reply_ok(call->reply);
}

/* clang-format off */
const struct cmd_spec cmd_stream_idempotence_table[] = {
    {.name = "xcfgset", .group = "stream",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xcfgset, .acl = "write stream fast",
     .key_spec = "RW update", .since = "8.6.0",
     .complexity = "O(log N)",
     .summary = "Sets how long a stream remembers idempotent messages.",
     .syntax = "key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]"},
    {.name = "xidmprecord", .group = "stream",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xidmprecord, .acl = "write stream fast",
     .key_spec = "RW update", .since = "8.6.2",
     .complexity = "O(log N)",
     .summary = "Marks an existing entry as an idempotent message.",
     .syntax = "key producer-id idempotent-id id"},
    {.name = NULL},
};
/* clang-format on */
