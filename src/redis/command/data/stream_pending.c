/*
 * Commands over a group's pending entries: XACK, XPENDING, XCLAIM, XAUTOCLAIM.
 */
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/stream_common.h"
#include "redis/command/notify.h"

/* XAUTOCLAIM looks at this many pending entries for each that it may claim. */
enum { AUTOCLAIM_ATTEMPTS = 10, AUTOCLAIM_COUNT = 100 };

static bool
is_idle(const struct cmd_call *call, const struct stream_pending *pending,
        int64_t min_idle_ms)
{
    return stream_pending_is_released(pending) ||
           stream_idle_ms(call, pending->delivery_ms) >= min_idle_ms;
}

static void
run_xack(struct cmd_call *call)
{
    struct stream_pending pending;
    struct stream_group group;
    struct stream stream;
    struct stream_id id;
    int64_t count = 0;
    uint32_t at;

    if (!stream_key_write(call, &stream)) return;
    if (!stream_group_find(&stream, call->args[2], &group)) {
        reply_int(call->reply, 0);
        return;
    }
    if (!stream_arg_ids(call, 3)) return;
    for (at = 3; at < call->arg_count; at++) {
        if (!stream_is_plain_id(call->args[at], &id) ||
            !stream_pending_find(&stream, group.handle, id, &pending))
            continue;
        stream_pending_remove(&stream, &pending);
        count++;
    }
    reply_int(call->reply, count);
}

/* ---- XPENDING ---- */

static void
reply_pending_id(struct reply *reply, const struct stream *stream,
                 uint32_t group, uint64_t rank)
{
    struct stream_span span = {rank, 1};
    struct stream_pending pending;

    if (stream_pending_next(stream, group, &span, &pending))
        stream_reply_id(reply, pending.id);
}

static void
reply_summary(struct reply *reply, const struct stream *stream, uint32_t group)
{
    struct stream_span all =
        stream_pending_of_group(stream, group, STREAM_ID_MIN);
    struct stream_span consumers = stream_consumers(stream, group);
    struct stream_consumer consumer;
    int64_t count = 0;
    size_t place;

    reply_array(reply, 4);
    reply_int(reply, (int64_t)all.count);
    if (all.count == 0) {
        reply_null(reply);
        reply_null(reply);
        reply_null_array(reply);
        return;
    }
    reply_pending_id(reply, stream, group, all.rank);
    reply_pending_id(reply, stream, group, all.rank + all.count - 1);
    place = reply_defer(reply);
    while (stream_consumer_next(stream, &consumers, &consumer)) {
        struct stream_span owned =
            stream_pending_of_consumer(stream, consumer.handle, STREAM_ID_MIN);

        if (owned.count == 0) continue;
        reply_array(reply, 2);
        reply_bulk(reply, consumer.name);
        reply_bulk_int(reply, (int64_t)owned.count);
        count++;
    }
    reply_set_array(reply, place, count);
}

struct listing {
    int64_t min_idle_ms, count;
    struct stream_id first, last;
    uint32_t consumer_at; /* 0: all consumers */
};

static bool
parse_listing(struct cmd_call *call, struct listing *listing)
{
    uint32_t at = 3;

    if (call->arg_count < 6 || call->arg_count > 9)
        return arguments_syntax_error(call);
    if (cmd_arg_is(call, at, "idle")) {
        if (!cmd_int_arg(call, at + 1, &listing->min_idle_ms)) return false;
        if (call->arg_count < 8) return arguments_syntax_error(call);
        at += 2;
    }
    if (at + 3 < call->arg_count) listing->consumer_at = at + 3;
    return cmd_int_arg(call, at + 2, &listing->count) &&
           stream_arg_interval(call, at, at + 1, &listing->first,
                               &listing->last);
}

static struct stream_span
select_listed(const struct cmd_call *call, const struct stream *stream,
              uint32_t group, const struct listing *listing)
{
    struct stream_consumer consumer;

    if (listing->consumer_at == 0)
        return stream_pending_of_group(stream, group, listing->first);
    if (!stream_consumer_find(stream, group, call->args[listing->consumer_at],
                              &consumer))
        return (struct stream_span){0, 0};
    return stream_pending_of_consumer(stream, consumer.handle, listing->first);
}

static void
reply_listing(struct cmd_call *call, const struct stream *stream,
              uint32_t group, const struct listing *listing)
{
    struct stream_span span = select_listed(call, stream, group, listing);
    struct reply *reply = call->reply;
    size_t place = reply_defer(reply);
    struct stream_pending pending;
    int64_t count = 0;

    while (count < listing->count && !reply->is_broken &&
           stream_pending_next(stream, group, &span, &pending) &&
           !stream_id_less(listing->last, pending.id)) {
        if (!is_idle(call, &pending, listing->min_idle_ms)) continue;
        reply_array(reply, 4);
        stream_reply_id(reply, pending.id);
        stream_reply_owner(reply, stream, &pending);
        reply_int(reply, stream_pending_is_released(&pending)
                             ? -1
                             : stream_idle_ms(call, pending.delivery_ms));
        reply_int(reply, pending.delivery_count);
        count++;
    }
    reply_set_array(reply, place, count);
}

static void
run_xpending(struct cmd_call *call)
{
    bool is_summary = call->arg_count == 3;
    struct listing listing = {0};
    struct stream_group group;
    struct stream stream;

    if ((!is_summary && !parse_listing(call, &listing)) ||
        !stream_key_read(call, &stream) ||
        !stream_arg_group(call, &stream, &group))
        return;
    if (is_summary) {
        reply_summary(call->reply, &stream, group.handle);
    } else {
        reply_listing(call, &stream, group.handle, &listing);
    }
}

/* ---- claims ---- */

struct claim {
    struct stream stream;
    struct stream_group group;
    struct stream_consumer consumer;
    int64_t min_idle_ms, delivery_ms;
    int64_t delivery_count; /* negative: count this delivery */
    bool is_forced, is_just_id;
};

static bool
parse_claim_int(struct cmd_call *call, uint32_t at, const char *error,
                int64_t *value)
{
    return arguments_int_between(call, at, INT64_MIN, INT64_MAX, error, value);
}

static bool
open_claim(struct cmd_call *call, struct claim *claim)
{
    return stream_key_write(call, &claim->stream) &&
           stream_arg_group(call, &claim->stream, &claim->group) &&
           stream_arg_name(call, 3);
}

static void
open_claimer(struct cmd_call *call, struct claim *claim)
{
    if (stream_consumer_open(&claim->stream, claim->group.handle, call->args[3],
                             call->wall_ms, &claim->consumer))
        notify_event(call, EVENTS_STREAM, "xgroup-createconsumer", &call->key);
    claim->consumer.seen_ms = call->wall_ms;
}

/* Give the entry to the claimer if it has been idle long enough. */
static bool
take(struct cmd_call *call, struct claim *claim, struct stream_pending *pending)
{
    uint32_t previous = pending->consumer;

    if (previous != 0 && !is_idle(call, pending, claim->min_idle_ms))
        return false;
    pending->consumer = claim->consumer.handle;
    pending->delivery_ms = claim->delivery_ms;
    if (claim->delivery_count >= 0) {
        pending->delivery_count = claim->delivery_count;
    } else if (!claim->is_just_id && pending->delivery_count < INT64_MAX) {
        pending->delivery_count++;
    }
    stream_pending_save(&claim->stream, pending, previous);
    claim->consumer.active_ms = call->wall_ms;
    return true;
}

static void
reply_claimed(struct reply *reply, const struct claim *claim,
              struct stream_id id)
{
    struct stream_entry entry;

    if (claim->is_just_id) {
        stream_reply_id(reply, id);
    } else if (stream_find(&claim->stream, id, &entry)) {
        stream_reply_entry(reply, &entry);
    }
}

/* Parse an option of XCLAIM that has a value. */
static bool
parse_claim_value(struct cmd_call *call, uint32_t at, struct claim *claim,
                  struct stream_id *last_id)
{
    bool has_value = at + 1 < call->arg_count;
    struct bytes name = call->args[at];
    int64_t idle_ms;

    if (has_value && bytes_is_nocase(name, "idle")) {
        if (!parse_claim_int(call, at + 1,
                             "ERR Invalid IDLE option argument for XCLAIM",
                             &idle_ms))
            return false;
        claim->delivery_ms = idle_ms < 0 ? -1 : call->wall_ms - idle_ms;
        return true;
    }
    if (has_value && bytes_is_nocase(name, "time")) {
        return parse_claim_int(call, at + 1,
                               "ERR Invalid TIME option argument for XCLAIM",
                               &claim->delivery_ms);
    }
    if (has_value && bytes_is_nocase(name, "retrycount")) {
        return parse_claim_int(
            call, at + 1, "ERR Invalid RETRYCOUNT option argument for XCLAIM",
            &claim->delivery_count);
    }
    if (has_value && bytes_is_nocase(name, "lastid"))
        return stream_arg_id(call, at + 1, last_id);
    reply_errorf(call->reply, "ERR Unrecognized XCLAIM option '%.*s'",
                 (int)name.size, name.data);
    return false;
}

static bool
parse_claim_options(struct cmd_call *call, uint32_t at, struct claim *claim,
                    struct stream_id *last_id)
{
    for (; at < call->arg_count; at++) {
        if (cmd_arg_is(call, at, "force")) {
            claim->is_forced = true;
        } else if (cmd_arg_is(call, at, "justid")) {
            claim->is_just_id = true;
        } else if (!parse_claim_value(call, at++, claim, last_id)) {
            return false;
        }
    }
    /* Not an error: the client's clock may differ from ours. */
    if (claim->delivery_ms < 0 || claim->delivery_ms > call->wall_ms)
        claim->delivery_ms = call->wall_ms;
    return true;
}

static bool
claim_id(struct cmd_call *call, struct claim *claim, struct stream_id id)
{
    struct stream_pending pending;
    struct stream_entry entry;
    bool is_pending =
        stream_pending_find(&claim->stream, claim->group.handle, id, &pending);

    if (!stream_find(&claim->stream, id, &entry)) {
        if (is_pending) stream_pending_remove(&claim->stream, &pending);
        return false;
    }
    if (!is_pending) pending.delivery_count = 1;
    return (is_pending || claim->is_forced) && take(call, claim, &pending);
}

static void
run_xclaim(struct cmd_call *call)
{
    struct claim claim = {.delivery_ms = -1, .delivery_count = -1};
    struct stream_id id, last_id = STREAM_ID_MIN;
    uint32_t end = 5, at;
    int64_t count = 0;
    size_t place;

    while (end < call->arg_count && stream_is_plain_id(call->args[end], &id))
        end++;
    if (!open_claim(call, &claim) ||
        !parse_claim_int(call, 4,
                         "ERR Invalid min-idle-time argument for XCLAIM",
                         &claim.min_idle_ms) ||
        !parse_claim_options(call, end, &claim, &last_id))
        return;
    if (stream_id_less(claim.group.last_id, last_id)) {
        claim.group.last_id = last_id;
        stream_group_save(&claim.stream, &claim.group);
    }
    open_claimer(call, &claim);
    place = reply_defer(call->reply);
    for (at = 5; at < end; at++) {
        if (!stream_is_plain_id(call->args[at], &id) ||
            !claim_id(call, &claim, id))
            continue;
        reply_claimed(call->reply, &claim, id);
        count++;
    }
    reply_set_array(call->reply, place, count);
    stream_consumer_save(&claim.stream, &claim.consumer);
}

/* ---- XAUTOCLAIM ---- */

/* Its reply begins with the cursor, so the outcomes are collected first. */
struct outcome {
    struct stream_id id;
    bool is_deleted;
};

static bool
parse_autoclaim(struct cmd_call *call, struct claim *claim,
                struct stream_id *first, int64_t *count)
{
    uint32_t at;

    if (!parse_claim_int(call, 4,
                         "ERR Invalid min-idle-time argument for XAUTOCLAIM",
                         &claim->min_idle_ms) ||
        !stream_arg_bound(call, 5, false, first))
        return false;
    for (at = 6; at < call->arg_count; at++) {
        if (cmd_arg_is(call, at, "justid")) {
            claim->is_just_id = true;
        } else if (!cmd_arg_is(call, at, "count") || ++at == call->arg_count) {
            return arguments_syntax_error(call);
        } else if (!arguments_int_between(call, at, 1, INT64_MAX / 16,
                                          "ERR COUNT must be > 0", count)) {
            return false;
        }
    }
    return true;
}

/* Fill `outcomes`, which has space for `count`. */
static void
claim_span(struct cmd_call *call, struct claim *claim, struct stream_span *span,
           uint64_t count, struct buf *outcomes)
{
    uint64_t attempts = count * AUTOCLAIM_ATTEMPTS, done = 0;
    struct stream *stream = &claim->stream;
    struct stream_pending pending;
    struct stream_entry entry;

    while (attempts-- > 0 && done < count &&
           stream_pending_next(stream, claim->group.handle, span, &pending)) {
        struct outcome outcome = {pending.id,
                                  !stream_find(stream, pending.id, &entry)};

        if (outcome.is_deleted) {
            stream_pending_remove(stream, &pending);
            span->rank--;
        } else if (!take(call, claim, &pending)) {
            continue;
        }
        buf_must_add(outcomes, &outcome, sizeof(outcome));
        done++;
    }
}

static void
reply_outcomes(struct reply *reply, const struct claim *claim,
               const struct buf *outcomes, bool is_deleted)
{
    size_t place = reply_defer(reply), at;
    struct outcome outcome;
    int64_t count = 0;

    for (at = 0; at < outcomes->used; at += sizeof(outcome)) {
        memcpy(&outcome, outcomes->data + at, sizeof(outcome));
        if (outcome.is_deleted != is_deleted) continue;
        if (is_deleted) {
            stream_reply_id(reply, outcome.id);
        } else {
            reply_claimed(reply, claim, outcome.id);
        }
        count++;
    }
    reply_set_array(reply, place, count);
}

static void
run_xautoclaim(struct cmd_call *call)
{
    struct claim claim = {.delivery_ms = call->wall_ms, .delivery_count = -1};
    struct buf *outcomes = &call->env->scratch;
    struct stream_pending next = {0};
    int64_t count = AUTOCLAIM_COUNT;
    struct stream_span span;
    struct stream_id first;
    uint64_t most;

    if (!parse_autoclaim(call, &claim, &first, &count) ||
        !open_claim(call, &claim))
        return;
    most = min_u64((uint64_t)count, collection_count(claim.stream.elements));
    outcomes->used = 0;
    if (buf_reserve(outcomes, most * sizeof(struct outcome)) != ERR_OK) {
        data_no_memory(call);
        return;
    }
    open_claimer(call, &claim);
    span = stream_pending_of_group(&claim.stream, claim.group.handle, first);
    claim_span(call, &claim, &span, most, outcomes);
    (void)stream_pending_next(&claim.stream, claim.group.handle, &span, &next);
    stream_consumer_save(&claim.stream, &claim.consumer);
    reply_array(call->reply, 3);
    stream_reply_id(call->reply, next.id);
    reply_outcomes(call->reply, &claim, outcomes, false);
    reply_outcomes(call->reply, &claim, outcomes, true);
    data_trim_scratch(call);
}

/* clang-format off */
const struct cmd_spec cmd_stream_pending_table[] = {
    {.name = "xack", .group = "stream",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xack, .acl = "write stream fast",
     .key_spec = "RW update", .since = "5.0.0",
     .complexity = "O(log N) for each ID",
     .summary = "Acknowledges pending stream entries.",
     .syntax = "key group id [id ...]"},
    {.name = "xpending", .group = "stream",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xpending, .acl = "read stream slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "5.0.0",
     .complexity = "O(M log N) for M entries or consumers examined",
     .summary = "Lists or summarizes the pending entries of a group.",
     .syntax = "key group [[IDLE min-idle-time] start end count [consumer]]"},
    {.name = "xclaim", .group = "stream",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xclaim, .acl = "write stream fast",
     .tips = "nondeterministic_output",
     .key_spec = "RW update", .since = "5.0.0",
     .complexity = "O(log N) for each ID",
     .summary = "Gives pending entries to another consumer.",
     .syntax = "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME "
               "unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] "
               "[LASTID lastid]"},
    {.name = "xautoclaim", .group = "stream",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_xautoclaim, .acl = "write stream fast",
     .tips = "nondeterministic_output",
     .key_spec = "RW delete", .since = "6.2.0",
     .complexity = "O(M log N) for a COUNT of M",
     .summary = "Finds idle pending entries and gives them to a consumer.",
     .syntax = "key group consumer min-idle-time start [COUNT count] [JUSTID]"},
    {.name = NULL},
};
/* clang-format on */
