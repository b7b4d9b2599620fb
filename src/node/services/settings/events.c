/*
 * Each event is a line of the ring-wide text (agreed.c), which is gossiped,
 * merged and saved. So every member has the history, and it outlives the node
 * that recorded it.
 *
 *     event:TIME-NODE-SEQUENCE  version (Unix ms)  SOURCE ACTION TEXT
 *
 * The name sorts by time. KULA.EVENTS merges these with the transitions that
 * this node has seen (member/transitions.h).
 */
#include "node/services/settings/events.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/printable.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/state.h"

#include <stdarg.h>
#include <stdio.h>

static const char *const sources[] = {"operator", "self-healing", "autoscale",
                                      "learning"};
static const struct bytes prefix = {"event:", 6};

static void
replicate(struct worker *worker, const char *line)
{
    const struct ring *ring = worker_ring(worker);
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    uint32_t sequence = 0;
    char name[64];

    pairs_take(pairs, buf_bytes(&ring_settings(ring)->agreed_text));
    do {
        (void)snprintf(name, sizeof(name), "%s%013lld-%u-%02u", prefix.data,
                       (long long)worker_env(worker)->wall_ms,
                       members_self_number(ring_members(ring)), sequence++);
    } while (pairs_version(pairs, bytes_str(name)) != 0);
    mem_free(pairs);
    (void)agreed_put(worker, bytes_str(name), bytes_str(line));
}

void
events_record(struct worker *worker, enum event_source source,
              const char *action, const char *format, ...)
{
    struct ring *ring = worker_ring(worker);
    char text[EVENT_TEXT_BYTES], line[EVENT_TEXT_BYTES + 64];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    /* It may include several lines of a hook's output. */
    for (char *at = line; *at != '\0'; at++)
        if (ascii_is_space(*at)) *at = ' ';
    printable_copy(text, sizeof(text), bytes_str(line));
    (void)snprintf(line, sizeof(line), "%s: %s: %s", sources[source], action,
                   text);
    ring_log(ring, line);
    (void)snprintf(line, sizeof(line), "%s %s %s", sources[source], action,
                   text);
    replicate(worker, line);
}

void
events_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);

    lock_take(ring_lock(ring));
    transitions_note(&ring_settings(ring)->transitions, ring_members(ring),
                     worker_env(worker)->wall_ms);
    lock_drop(ring_lock(ring));
}

static void
put_field(struct reply *reply, const char *name, struct bytes value)
{
    char text[EVENT_TEXT_BYTES];

    printable_copy(text, sizeof(text), value);
    control_put_text(reply, name, text);
}

/* Write the first word of `text` as a field, and return the rest. */
static struct bytes
put_word(struct reply *reply, const char *name, struct bytes text)
{
    const char *space = memchr(text.data, ' ', text.size);
    size_t size = space != NULL ? (size_t)(space - text.data) : text.size;

    put_field(reply, name, bytes_of(text.data, size));
    size += space != NULL;
    return bytes_of(text.data + size, text.size - size);
}

/* Write the transitions from `at` up to a time. Return the index of the next.
 */
static uint32_t
put_transitions(struct reply *reply, const struct transitions *transitions,
                uint32_t at, uint64_t until_ms)
{
    for (; at < transitions->count; at++) {
        const struct transition *one = &transitions->list[at];

        if ((uint64_t)one->wall_ms > until_ms) break;
        reply_map(reply, 6);
        reply_bulk_str(reply, "id");
        reply_bulkf(reply, "%013lld-%u-seen", (long long)one->wall_ms,
                    one->number);
        control_put_int(reply, "time_ms", (uint64_t)one->wall_ms);
        control_put_text(reply, "source", "gossip");
        control_put_text(reply, "action", one->kind->action);
        reply_bulk_str(reply, "text");
        reply_bulkf(reply, "node %u %s", one->number, one->kind->text);
        control_put_int(reply, "number", one->number);
    }
    return at;
}

void
control_events(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    const struct ring_settings *state = ring_settings(worker_ring(worker));
    struct reply *reply = call->reply;
    size_t place = reply_defer(reply);
    uint32_t count = 0, seen = 0, i;

    ring_enter(worker);
    pairs_take(pairs, buf_bytes(&state->agreed_text));
    for (i = 0; i < pairs->count; i++) {
        const struct pair *pair = &pairs->list[i];
        struct bytes name = pair->name, rest;

        if (name.size < prefix.size ||
            memcmp(name.data, prefix.data, prefix.size) != 0)
            continue;
        seen = put_transitions(reply, &state->transitions, seen, pair->version);
        reply_map(reply, 5);
        put_field(reply, "id",
                  bytes_of(name.data + prefix.size, name.size - prefix.size));
        control_put_int(reply, "time_ms", pair->version);
        rest = put_word(reply, "source", pair->value);
        rest = put_word(reply, "action", rest);
        put_field(reply, "text", rest);
        count++;
    }
    seen = put_transitions(reply, &state->transitions, seen, UINT64_MAX);
    ring_leave(worker);
    reply_set_array(reply, place, count + seen);
    mem_free(pairs);
}
