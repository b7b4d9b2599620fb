#include "redis/command/data/stream_common.h"

#include "redis/command/data/arguments.h"

bool
stream_key_read(struct cmd_call *call, struct stream *stream)
{
    const struct collection *elements =
        cmd_open_read(call, &call->key, TYPE_STREAM);

    if (elements == NULL) return false;
    stream_open(stream, elements);
    return true;
}

bool
stream_key_write(struct cmd_call *call, struct stream *stream)
{
    struct collection *elements = cmd_open_write(call, &call->key, TYPE_STREAM);

    if (elements == NULL) return false;
    stream_open_writable(stream, elements);
    return true;
}

bool
stream_arg_group(struct cmd_call *call, const struct stream *stream,
                 struct stream_group *group)
{
    const struct bytes *args = call->args;

    if (stream_group_find(stream, args[2], group)) return true;
    reply_errorf(
        call->reply, "NOGROUP No such key '%.*s' or consumer group '%.*s'",
        (int)args[1].size, args[1].data, (int)args[2].size, args[2].data);
    return false;
}

bool
stream_arg_subcommand_group(struct cmd_call *call, const struct stream *stream,
                            struct stream_group *group)
{
    const struct bytes *args = call->args;

    if (stream_group_find(stream, args[3], group)) return true;
    reply_errorf(call->reply,
                 "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                 (int)args[3].size, args[3].data, (int)args[2].size,
                 args[2].data);
    return false;
}

bool
stream_arg_name(struct cmd_call *call, uint32_t at)
{
    if (call->args[at].size <= STREAM_NAME_MAX) return true;
    reply_errorf(call->reply,
                 "ERR group and consumer names are limited to %d bytes",
                 STREAM_NAME_MAX);
    return false;
}

bool
stream_is_policy(struct bytes word, enum stream_policy *policy)
{
    static const char *const names[] = {[STREAM_KEEP_REFERENCES] = "keepref",
                                        [STREAM_DELETE_REFERENCES] = "delref",
                                        [STREAM_ONLY_ACKNOWLEDGED] = "acked"};
    size_t i;

    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!bytes_is_nocase(word, names[i])) continue;
        *policy = (enum stream_policy)i;
        return true;
    }
    return false;
}

/* ---- IDs ---- */

bool
stream_is_plain_id(struct bytes text, struct stream_id *id)
{
    enum stream_id_form form = stream_id_parse(text, id);

    return form == STREAM_ID_FULL || form == STREAM_ID_MS_ONLY;
}

bool
stream_invalid_id(struct cmd_call *call)
{
    return arguments_fail(
        call, "ERR Invalid stream ID specified as stream command argument");
}

bool
stream_arg_id(struct cmd_call *call, uint32_t at, struct stream_id *id)
{
    return stream_is_plain_id(call->args[at], id) || stream_invalid_id(call);
}

bool
stream_arg_ids(struct cmd_call *call, uint32_t at)
{
    struct stream_id id;

    for (; at < call->arg_count; at++) {
        if (!stream_arg_id(call, at, &id)) return false;
    }
    return true;
}

bool
stream_arg_bound(struct cmd_call *call, uint32_t at, bool is_end,
                 struct stream_id *id)
{
    struct bytes text = call->args[at];
    bool is_exclusive = text.size > 1 && text.data[0] == '(';
    enum stream_id_form form;

    if (is_exclusive) text = bytes_of(text.data + 1, text.size - 1);
    form = stream_id_parse(text, id);
    if (form == STREAM_ID_INVALID || form == STREAM_ID_AUTO_SEQ ||
        (form == STREAM_ID_LIMIT && is_exclusive))
        return stream_invalid_id(call);
    if (form == STREAM_ID_MS_ONLY && is_end) id->seq = UINT64_MAX;
    if (!is_exclusive ||
        (is_end ? stream_id_decrement(id) : stream_id_increment(id)))
        return true;
    reply_errorf(call->reply, "ERR invalid %s ID for the interval",
                 is_end ? "end" : "start");
    return false;
}

bool
stream_arg_interval(struct cmd_call *call, uint32_t start_at, uint32_t end_at,
                    struct stream_id *first, struct stream_id *last)
{
    return stream_arg_bound(call, start_at, false, first) &&
           stream_arg_bound(call, end_at, true, last);
}

/* ---- replies ---- */

void
stream_reply_id(struct reply *reply, struct stream_id id)
{
    char text[STREAM_ID_TEXT_MAX];

    reply_bulk(reply, bytes_of(text, stream_id_format(text, id)));
}

static void
reply_id_and_fields(struct reply *reply, const struct stream_entry *entry)
{
    struct stream_fields fields;
    struct bytes name, value;

    stream_fields_open(&fields, entry);
    stream_reply_id(reply, entry->id);
    reply_array(reply, 2 * (int64_t)fields.count);
    while (stream_fields_next(&fields, &name, &value)) {
        reply_bulk(reply, name);
        reply_bulk(reply, value);
    }
}

void
stream_reply_entry(struct reply *reply, const struct stream_entry *entry)
{
    reply_array(reply, 2);
    reply_id_and_fields(reply, entry);
}

void
stream_reply_delivery(struct reply *reply, const struct stream_entry *entry,
                      int64_t idle_ms, int64_t delivery_count)
{
    reply_array(reply, 4);
    reply_id_and_fields(reply, entry);
    reply_int(reply, idle_ms);
    reply_int(reply, delivery_count);
}

void
stream_reply_owner(struct reply *reply, const struct stream *stream,
                   const struct stream_pending *pending)
{
    reply_bulk(reply, stream_pending_is_released(pending)
                          ? BYTES_LIT("")
                          : stream_consumer_name(stream, pending->consumer));
}

void
stream_reply_entries(struct reply *reply, struct stream_cursor *cursor,
                     uint64_t limit)
{
    size_t place = reply_defer(reply);
    struct stream_entry entry;
    uint64_t count = 0;

    while (!reply->is_broken && stream_next(cursor, &entry)) {
        stream_reply_entry(reply, &entry);
        if (++count == limit) break;
    }
    reply_set_array(reply, place, (int64_t)count);
}

int64_t
stream_idle_ms(const struct cmd_call *call, int64_t then_ms)
{
    return then_ms >= 0 && then_ms < call->wall_ms ? call->wall_ms - then_ms
                                                   : 0;
}
