/*
 * A marker, published after the command, ends its events. The marker can
 * overtake those of other nodes and of blocked clients, so as many are awaited
 * as Redis has sent.
 */
#include "events.h"

#include "tree.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { MARKER_MS = 60000, STRAGGLER_MS = 5000, DOUBTFUL_MS = 20 };

#define PREFIX "__keyevent@"

struct events {
    struct piece *lines;
    size_t count, skipped_misses;
    bool skips_misses;
};

void
events_start(struct pair *control, struct pair *listener)
{
    static const char *const enable[] = {"CONFIG", "SET",
                                         "notify-keyspace-events", "EAnm"};
    static const char *const subscribe[] = {"PSUBSCRIBE", PREFIX "*"};

    for (int side = 0; side < SIDES; side++) {
        pair_ask(control, (enum side)side, enable, 4);
        pair_ask(listener, (enum side)side, subscribe, 2);
    }
}

static bool
is_past(struct piece number, long long per_second)
{
    return strtoll(number.data, NULL, 10) / per_second <= time(NULL);
}

static enum events_leeway
leeway_of(const struct op *op)
{
    struct piece name = op->args[0].text;

    for (uint32_t i = 1; i + 1 < op->count; i++) {
        struct piece word = op->args[i].text, next = op->args[i + 1].text;

        if ((piece_is_word(word, "exat") && is_past(next, 1)) ||
            (piece_is_word(word, "pxat") && is_past(next, 1000)) ||
            piece_is_word(word, "fail"))
            return EVENTS_ANY;
    }
    return (name.size > 0 && (name.data[0] | 0x20) == 'x') ||
                   piece_is_word(name, "sort") || piece_is_word(name, "sort_ro")
               ? EVENTS_BUT_MISSES
               : EVENTS_EXACT;
}

enum events_leeway
events_leeway(const struct pair *pair, const struct op *op)
{
    enum events_leeway most = leeway_of(op);

    for (uint32_t i = 0; i < pair->queued_count; i++) {
        if (leeway_of(pair->queued[i]) > most)
            most = leeway_of(pair->queued[i]);
    }
    return most;
}

/* Return false for the marker, or if nothing came. */
static bool
read_event(struct pair *listener, enum side side, int patience_ms,
           struct arena *arena, struct events *events)
{
    struct piece reply = pair_receive(listener, side, patience_ms);
    const struct tree *message;
    struct piece channel, key;

    if (reply.size == 0) return false;
    message = tree_read(arena, arena_piece(arena, reply.data, reply.size));
    if (message->count != 4) die("a reply that is no pmessage");
    channel = message->kids[2].text;
    key = message->kids[3].text;
    if (piece_is(channel, PREFIX "end")) return false;
    /* Redis 7.0 stores a key whose time has passed, and expires it later. */
    if (memmem(channel.data, channel.size, ":expired", 8) != NULL) return true;
    if (events->skips_misses &&
        memmem(channel.data, channel.size, ":keymiss", 8) != NULL) {
        events->skipped_misses++;
        return true;
    }
    events->lines =
        realloc(events->lines, (events->count + 1) * sizeof(*events->lines));
    if (events->lines == NULL) die("out of memory");
    events->lines[events->count++] =
        arena_format(arena, "%.*s %.*s; ", (int)(channel.size - strlen(PREFIX)),
                     channel.data + strlen(PREFIX), (int)key.size, key.data);
    return true;
}

static int
by_text(const void *a, const void *b)
{
    return piece_order(*(const struct piece *)a, *(const struct piece *)b);
}

bool
events_collect(struct runner *runner, enum events_leeway leeway,
               struct piece lists[SIDES])
{
    static const char *const marker[] = {"PUBLISH", PREFIX "end", ""};
    struct pair *listener = &runner->listener;
    struct arena *arena = runner->arena;
    struct events all[SIDES] = {0};

    for (int side = 0; side < SIDES; side++) {
        struct events *events = &all[side];
        struct sink text = {0};

        events->skips_misses =
            leeway == EVENTS_BUT_MISSES || runner->rules.is_ring;
        pair_ask(&runner->control, (enum side)side, marker, 3);
        while (read_event(listener, (enum side)side, MARKER_MS, arena, events))
            continue;
        while (events->count < all[REFERENCE].count &&
               read_event(listener, OURS,
                          leeway == EVENTS_ANY ? DOUBTFUL_MS : STRAGGLER_MS,
                          arena, events))
            continue;
        if (runner->rules.is_ring && events->count > 1)
            qsort(events->lines, events->count, sizeof(struct piece), by_text);
        sink_text(&text, "events: ");
        for (size_t i = 0; i < events->count; i++)
            sink_put(&text, events->lines[i].data, events->lines[i].size);
        lists[side] = arena_piece(arena, text.data, text.size);
        sink_free(&text);
        free(events->lines);
    }
    return all[REFERENCE].skipped_misses == all[OURS].skipped_misses;
}
