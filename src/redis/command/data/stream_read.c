/*
 * XREAD and XREADGROUP. Every stream is checked before any is read, so an error
 * leaves all groups unchanged.
 */
#include "base/memory.h"
#include "redis/command/blocking.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/notify.h"

enum {
    SOURCES_ON_STACK = 16,
    CLAIM_POLL_MS =
        100, /* the least wait for entries that are not pending yet */
};

struct request {
    bool is_group, no_ack;
    uint32_t group_at; /* the consumer follows it; 0: no GROUP */
    uint32_t first_key, key_count;
    uint64_t count;      /* 0: no limit */
    int64_t timeout_ms;  /* -1: no BLOCK */
    int64_t min_idle_ms; /* -1: no CLAIM */
};

struct source {
    struct store_key key;
    const struct collection *elements; /* NULL: not opened yet */
    struct stream_id after;            /* the greatest ID stands for ">" */
};

/* ---- arguments ---- */

static int32_t
find_keys(const struct bytes *args, uint32_t arg_count, uint32_t *at)
{
    uint32_t i = 1, count, key;

    while (i < arg_count && !bytes_is_nocase(args[i], "streams")) {
        if (bytes_is_nocase(args[i], "group")) {
            i += 3;
        } else if (bytes_is_nocase(args[i], "count") ||
                   bytes_is_nocase(args[i], "block") ||
                   bytes_is_nocase(args[i], "claim")) {
            i += 2;
        } else if (bytes_is_nocase(args[i], "noack")) {
            i++;
        } else {
            return -1;
        }
    }
    if (i + 1 >= arg_count || (arg_count - i) % 2 == 0) return -1;
    count = (arg_count - i) / 2;
    for (key = 0; key < count; key++)
        at[key] = i + 1 + key;
    return (int32_t)count;
}

static bool
parse_block(struct cmd_call *call, uint32_t at, int64_t *timeout_ms)
{
    return arguments_int_between(
               call, at, INT64_MIN, INT64_MAX,
               "ERR timeout is not an integer or out of range", timeout_ms) &&
           cmd_timeout_check(call, *timeout_ms);
}

static bool
needs_group(struct cmd_call *call, const struct request *request,
            const char *option)
{
    if (request->is_group) return true;
    reply_errorf(call->reply,
                 "ERR The %s option is only supported by XREADGROUP. You "
                 "called XREAD instead.",
                 option);
    return false;
}

static bool
parse_claim(struct cmd_call *call, uint32_t at, struct request *request)
{
    return needs_group(call, request, "CLAIM") &&
           arguments_int_between(
               call, at, INT64_MIN, INT64_MAX,
               "ERR min-idle-time is not an integer or out of range",
               &request->min_idle_ms) &&
           (request->min_idle_ms >= 0 ||
            arguments_fail(call,
                           "ERR min-idle-time must be a positive integer"));
}

/* Return the number of arguments that the option takes up, or 0. */
static uint32_t
parse_option(struct cmd_call *call, uint32_t at, struct request *request)
{
    uint32_t values = call->arg_count - at - 1;
    int64_t count;

    if (values >= 1 && cmd_arg_is(call, at, "block"))
        return parse_block(call, at + 1, &request->timeout_ms) ? 2 : 0;
    if (values >= 1 && cmd_arg_is(call, at, "count")) {
        if (!cmd_int_arg(call, at + 1, &count)) return 0;
        request->count = count > 0 ? (uint64_t)count : 0;
        return 2;
    }
    if (values >= 1 && cmd_arg_is(call, at, "claim"))
        return parse_claim(call, at + 1, request) ? 2 : 0;
    if (values >= 2 && cmd_arg_is(call, at, "group")) {
        request->group_at = at + 1;
        return needs_group(call, request, "GROUP") ? 3 : 0;
    }
    if (cmd_arg_is(call, at, "noack")) {
        request->no_ack = true;
        return needs_group(call, request, "NOACK") ? 1 : 0;
    }
    data_syntax_error(call);
    return 0;
}

static bool
parse_request(struct cmd_call *call, struct request *request)
{
    uint32_t at = 1;

    while (at + 1 >= call->arg_count || !cmd_arg_is(call, at, "streams")) {
        uint32_t size;

        if (at == call->arg_count) return arguments_syntax_error(call);
        size = parse_option(call, at, request);
        if (size == 0) return false;
        at += size;
    }
    request->first_key = at + 1;
    request->key_count = (call->arg_count - at) / 2;
    if ((call->arg_count - at) % 2 == 0) {
        reply_errorf(call->reply,
                     "ERR Unbalanced '%s' list of streams: for each stream key "
                     "an ID or '%c' must be specified.",
                     call->spec->name, request->is_group ? '>' : '$');
        return false;
    }
    if (!request->is_group) return true;
    if (request->group_at == 0)
        return arguments_fail(call, "ERR Missing GROUP option for XREADGROUP");
    return stream_arg_name(call, request->group_at + 1);
}

/* ---- XREAD ---- */

static bool
check_stream(struct cmd_call *call, uint32_t id_at, struct source *source)
{
    char text[STREAM_ID_TEXT_MAX];
    struct stream stream;

    /* A blocked client keeps waiting if the key changes its type. */
    if (cmd_block_is_retry(call))
        return stream_arg_id(call, id_at, &source->after);
    source->elements = cmd_open_read(call, &source->key, TYPE_STREAM);
    if (source->elements == NULL) return false;
    if (cmd_arg_is(call, id_at, ">")) {
        return arguments_fail(
            call, "ERR The > ID can be specified only when calling XREADGROUP "
                  "using the GROUP <group> <consumer> option.");
    }
    if (!cmd_arg_is(call, id_at, "$") && !cmd_arg_is(call, id_at, "+"))
        return stream_arg_id(call, id_at, &source->after);
    stream_open(&stream, source->elements);
    source->after = stream.last_id;
    if (stream.length > 0 && cmd_arg_is(call, id_at, "+")) {
        source->after = stream_edge_id(&stream, true);
        (void)stream_id_decrement(&source->after);
    }
    cmd_block_rewrite(call, id_at,
                      bytes_of(text, stream_id_format(text, source->after)));
    return true;
}

static void
reply_key(struct reply *reply, struct bytes key)
{
    if (reply->proto == 2) reply_array(reply, 2);
    reply_bulk(reply, key);
}

static bool
read_stream(struct cmd_call *call, const struct request *request,
            struct source *source)
{
    struct stream_cursor cursor;
    struct stream stream;

    if (request->timeout_ms >= 0 &&
        !cmd_block_may_read(call, &source->key, source->after))
        return false;
    if (source->elements == NULL)
        source->elements = cmd_open_read(call, &source->key, TYPE_STREAM);
    if (source->elements == NULL) return false;
    stream_open(&stream, source->elements);
    if (stream_count_after(&stream, source->after, 1) == 0) return false;
    (void)stream_id_increment(&source->after);
    stream_seek(&cursor, &stream, source->after, STREAM_ID_MAX, false);
    reply_key(call->reply, source->key.name);
    stream_reply_entries(call->reply, &cursor, request->count);
    return true;
}

/* ---- XREADGROUP ---- */

struct reader {
    struct stream stream;
    struct stream_group group;
    struct stream_consumer consumer;
};

static bool
open_group(struct cmd_call *call, const struct request *request,
           const struct store_key *key, struct reader *reader)
{
    struct collection *elements = cmd_open_write(call, key, TYPE_STREAM);
    struct bytes name = call->args[request->group_at];

    if (elements == NULL) return false;
    stream_open_writable(&reader->stream, elements);
    if (stream_group_find(&reader->stream, name, &reader->group)) return true;
    reply_errorf(call->reply,
                 "NOGROUP No such key '%.*s' or consumer group '%.*s' in "
                 "XREADGROUP with GROUP option",
                 (int)key->name.size, key->name.data, (int)name.size,
                 name.data);
    return false;
}

static bool
check_group(struct cmd_call *call, const struct request *request,
            uint32_t id_at, struct source *source)
{
    struct reader reader;

    if (!open_group(call, request, &source->key, &reader)) return false;
    if (cmd_arg_is(call, id_at, "$")) {
        return arguments_fail(
            call, "ERR The $ ID is meaningless in the context of XREADGROUP: "
                  "use > for new entries, or an ID for this consumer's pending "
                  "entries after it.");
    }
    source->after = STREAM_ID_MAX;
    return cmd_arg_is(call, id_at, ">") ||
           stream_arg_id(call, id_at, &source->after);
}

static void
make_pending(struct cmd_call *call, struct reader *reader, struct stream_id id)
{
    struct stream_pending pending;
    uint32_t previous;

    /* After XGROUP SETID the entry may be pending already. */
    (void)stream_pending_find(&reader->stream, reader->group.handle, id,
                              &pending);
    previous = pending.consumer;
    pending.consumer = reader->consumer.handle;
    pending.delivery_ms = call->wall_ms;
    pending.delivery_count = 1;
    stream_pending_save(&reader->stream, &pending, previous);
}

/* Deliver up to one block's worth: a change would invalidate the cursor. */
static uint32_t
deliver_some(struct cmd_call *call, const struct request *request,
             struct reader *reader, uint64_t limit)
{
    struct stream_id ids[STREAM_BLOCK_ENTRIES_MAX];
    struct stream_id first = reader->group.last_id;
    struct stream_cursor cursor;
    struct stream_entry entry;
    uint32_t count = 0, i;

    if (!stream_id_increment(&first)) return 0;
    stream_seek(&cursor, &reader->stream, first, STREAM_ID_MAX, false);
    while (count < min_u64(limit, ARRAY_LEN(ids)) &&
           stream_next(&cursor, &entry)) {
        if (request->min_idle_ms < 0) {
            stream_reply_entry(call->reply, &entry);
        } else {
            stream_reply_delivery(call->reply, &entry, 0, 0);
        }
        if (call->reply->is_broken) break;
        ids[count++] = entry.id;
    }
    stream_group_advance(&reader->stream, &reader->group, ids, count);
    for (i = 0; i < count && !request->no_ack; i++)
        make_pending(call, reader, ids[i]);
    return count;
}

/* Return the number of entries that were delivered. */
static uint64_t
deliver_new(struct cmd_call *call, const struct request *request,
            struct reader *reader, uint64_t limit)
{
    uint64_t total = 0, count;

    do {
        count = deliver_some(call, request, reader, limit - total);
        total += count;
    } while (count == STREAM_BLOCK_ENTRIES_MAX);
    stream_group_save(&reader->stream, &reader->group);
    return total;
}

static void
redeliver(struct cmd_call *call, struct reader *reader,
          struct stream_pending *pending)
{
    uint32_t previous = pending->consumer;

    pending->consumer = reader->consumer.handle;
    pending->delivery_ms = call->wall_ms;
    pending->delivery_count += pending->delivery_count < INT64_MAX;
    stream_pending_save(&reader->stream, pending, previous);
}

/* Deliver pending entries that have been idle for long enough. A deleted entry
 * stays pending, but leaves the index so that it is not visited again. */
static uint64_t
deliver_idle(struct cmd_call *call, const struct request *request,
             struct reader *reader, uint64_t limit)
{
    int64_t through_ms = call->wall_ms - request->min_idle_ms;
    uint32_t group = reader->group.handle;
    struct stream *stream = &reader->stream;
    struct stream_pending pending;
    struct stream_entry entry;
    struct stream_span span;
    uint64_t count = 0;

    stream_idle_create(stream, group);
    span = stream_idle_through(stream, group, through_ms > 0 ? through_ms : 0);
    while (count < limit && !call->reply->is_broken &&
           stream_idle_next(stream, group, &span, &pending)) {
        span.rank--; /* it leaves the span either way */
        if (!stream_find(stream, pending.id, &entry)) {
            stream_idle_remove(stream, &pending);
            continue;
        }
        stream_reply_delivery(call->reply, &entry,
                              stream_idle_ms(call, pending.delivery_ms),
                              pending.delivery_count);
        redeliver(call, reader, &pending);
        count++;
    }
    return count;
}

/* Return how long it will be at least until deliver_idle() has something. */
static int64_t
claim_delay_ms(const struct cmd_call *call, const struct request *request,
               const struct reader *reader)
{
    const struct stream *stream = &reader->stream;
    uint32_t group = reader->group.handle;
    struct stream_span span = stream_idle_through(stream, group, INT64_MAX);
    struct stream_pending oldest;
    int64_t delay_ms;

    if (!stream_idle_exists(stream, group)) return 0;
    if (!stream_idle_next(stream, group, &span, &oldest) ||
        oldest.delivery_ms > call->wall_ms)
        return (int64_t)max_u64((uint64_t)request->min_idle_ms, CLAIM_POLL_MS);
    delay_ms = request->min_idle_ms - stream_idle_ms(call, oldest.delivery_ms);
    return delay_ms > 0 ? delay_ms : 0;
}

/* For the ID ">". Return false, without a reply, if there is nothing. */
static bool
deliver_next(struct cmd_call *call, const struct request *request,
             struct reader *reader, struct bytes key, bool may_take)
{
    uint64_t limit = request->count > 0 ? request->count : UINT64_MAX;
    size_t start = call->reply->out.used, place;
    uint64_t count = 0;

    reply_key(call->reply, key);
    place = reply_defer(call->reply);
    if (request->min_idle_ms >= 0)
        count = deliver_idle(call, request, reader, limit);
    if (may_take) count += deliver_new(call, request, reader, limit - count);
    if (count == 0 && !call->reply->is_broken) {
        call->reply->out.used = start;
        return false;
    }
    reply_set_array(call->reply, place, (int64_t)count);
    reader->consumer.active_ms = call->wall_ms;
    return true;
}

static void
deliver_again(struct cmd_call *call, const struct request *request,
              struct reader *reader, struct stream_id after)
{
    struct stream *stream = &reader->stream;
    size_t place = reply_defer(call->reply);
    struct stream_pending pending;
    struct stream_entry entry;
    struct stream_span span;
    int64_t count = 0;

    (void)stream_id_increment(&after);
    span = stream_pending_of_consumer(stream, reader->consumer.handle, after);
    if (request->count > 0) span.count = min_u64(span.count, request->count);
    while (!call->reply->is_broken &&
           stream_pending_next(stream, reader->group.handle, &span, &pending)) {
        count++;
        if (stream_find(stream, pending.id, &entry)) {
            stream_reply_entry(call->reply, &entry);
            redeliver(call, reader, &pending);
        } else {
            reply_array(call->reply, 2);
            stream_reply_id(call->reply, pending.id);
            reply_null_array(call->reply);
        }
    }
    reply_set_array(call->reply, place, count);
}

static bool
serve_consumer(struct cmd_call *call, const struct request *request,
               const struct source *source, struct reader *reader,
               bool may_take)
{
    bool has_reply = true;

    if (stream_consumer_open(&reader->stream, reader->group.handle,
                             call->args[request->group_at + 1], call->wall_ms,
                             &reader->consumer))
        notify_event(call, EVENTS_STREAM, "xgroup-createconsumer",
                     &source->key);
    if (stream_id_equal(source->after, STREAM_ID_MAX)) {
        has_reply =
            deliver_next(call, request, reader, source->key.name, may_take);
    } else {
        reply_key(call->reply, source->key.name);
        deliver_again(call, request, reader, source->after);
    }
    reader->consumer.seen_ms = call->wall_ms;
    stream_consumer_save(&reader->stream, &reader->consumer);
    return has_reply;
}

static bool
read_group(struct cmd_call *call, const struct request *request,
           const struct source *source)
{
    bool may_wait = stream_id_equal(source->after, STREAM_ID_MAX) &&
                    request->timeout_ms >= 0;
    bool claims = request->min_idle_ms >= 0;
    bool may_take = !may_wait || cmd_block_may_deliver(
                                     call, &source->key,
                                     call->args[request->group_at], claims);
    struct reader reader;

    if (!open_group(call, request, &source->key, &reader)) return false;
    if (!cmd_block_is_probe(call) &&
        serve_consumer(call, request, source, &reader, may_take))
        return true;
    if (may_wait && claims)
        cmd_block_ready_in(call, claim_delay_ms(call, request, &reader));
    return false;
}

/* ---- both ---- */

static void
read_sources(struct cmd_call *call, const struct request *request,
             struct source *sources)
{
    int64_t served = 0;
    size_t place;
    uint32_t i;

    for (i = 0; i < request->key_count; i++) {
        uint32_t id_at = request->first_key + request->key_count + i;

        sources[i] =
            (struct source){.key = cmd_key(call, request->first_key + i)};
        if (request->is_group ? !check_group(call, request, id_at, &sources[i])
                              : !check_stream(call, id_at, &sources[i]))
            return;
    }
    place = reply_defer(call->reply);
    for (i = 0; i < request->key_count; i++) {
        served += request->is_group ? read_group(call, request, &sources[i])
                                    : read_stream(call, request, &sources[i]);
    }
    if (served == 0) {
        if (request->timeout_ms >= 0) cmd_block(call, request->timeout_ms);
        reply_null_array(call->reply);
    } else if (call->reply->proto == 2) {
        reply_set_array(call->reply, place, served);
    } else {
        reply_set_map(call->reply, place, served);
    }
}

static void
run_read(struct cmd_call *call)
{
    struct request request = {.is_group = (call->spec->flags & CMD_WRITE) != 0,
                              .timeout_ms = -1,
                              .min_idle_ms = -1};
    struct source few[SOURCES_ON_STACK], *sources = few;

    if (!parse_request(call, &request)) return;
    if (request.key_count > ARRAY_LEN(few))
        sources = mem_try(request.key_count * sizeof(*sources));
    if (sources == NULL) {
        data_no_memory(call);
        return;
    }
    read_sources(call, &request, sources);
    if (sources != few) mem_free(sources);
}

/* clang-format off */
const struct cmd_spec cmd_stream_read_table[] = {
    {.name = "xread", .group = "stream",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_BLOCKING | CMD_MOVABLEKEYS,
     .find_keys = find_keys,
     .run = run_read, .acl = "read stream slow blocking",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(log N + M) for each stream, for M entries returned",
     .summary = "Returns the stream entries after an ID, or waits.",
     .syntax = "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id "
               "[id ...]"},
    {.name = "xreadgroup", .group = "stream",
     .args_min = 7, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_BLOCKING | CMD_MOVABLEKEYS,
     .find_keys = find_keys,
     .run = run_read, .acl = "write stream slow blocking",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(M log N) for M entries returned",
     .summary = "Delivers stream entries to a consumer of a group, or waits.",
     .syntax = "GROUP group consumer [COUNT count] [BLOCK milliseconds] "
               "[CLAIM min-idle-time] [NOACK] STREAMS key [key ...] id "
               "[id ...]"},
    {.name = NULL},
};
/* clang-format on */
