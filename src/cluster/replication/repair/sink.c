/*
 * A piece arrives behind exactly the entries that it reflects. Digests are
 * therefore compared on receipt, and what is equal then stays equal.
 */
#include "cluster/replication/repair/sink.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/rule.h"
#include "cluster/replication/repair/apply.h"
#include "ring/slot.h"
#include "storage/store/watch.h"

/* A request is sent only while no finer one waits. So a queue holds at most the
 * results of one window. */
enum { QUEUE_MAX = WINDOW_MAX * (FANOUT + 1) };
enum { WINDOW_MS = 10 }; /* of a round trip, for each further WINDOW */

struct task {
    enum piece_kind kind;
    struct hash_range range; /* for ASK_KEYS, one hash */
    uint32_t key_count;      /* for ASK_KEYS */
    int64_t asked_ms;
};

struct repair_sink {
    struct repair_scope scope;
    struct repair_link link;
    bool has_started;
    bool is_comparing;
    uint64_t passes;               /* that have begun */
    bool has_differed;             /* since this pass began */
    struct buf queues[ASK_KINDS];  /* stacks of struct hash_range */
    struct task asked[WINDOW_MAX]; /* a ring */
    uint32_t first, count;
    int64_t now_ms;         /* of the last piece */
    uint64_t round_trip_ms; /* the shortest, plus 1; 0: no answer yet */
    uint32_t counted;       /* the last differing slot, plus 1 */
    uint64_t keys_wanted;   /* by the answered requests of the first pass */
    uint64_t keys_received; /* in all passes */
    struct staging staging;
    struct buf piece;
    struct store_entry entries[LISTING_ENTRIES];
};

struct repair_sink *
repair_sink_new(const struct repair_scope *scope, struct repair_link link)
{
    struct repair_sink *sink = mem_must_zero(sizeof(*sink));

    sink->scope = *scope;
    sink->link = link;
    scope->counts->sinks++;
    return sink;
}

void
repair_sink_free(struct repair_sink *sink)
{
    if (sink == NULL) return;
    sink->scope.counts->sinks--;
    for (uint32_t i = 0; i < ASK_KINDS; i++)
        buf_deinit(&sink->queues[i]);
    staging_clear(&sink->staging);
    buf_deinit(&sink->piece);
    mem_free(sink);
}

/* ---- asking ---- */

/* If the link refuses it, the set starts another repair. */
static void
send_piece(const struct repair_sink *sink, struct bytes piece)
{
    (void)sink->link.send(sink->link.context, sink->link.to, piece);
}

static void
tell(const struct repair_sink *sink, uint8_t kind)
{
    send_piece(sink, bytes_of(&kind, 1));
}

static void
push(struct repair_sink *sink, enum piece_kind kind, struct hash_range range)
{
    ASSERT(sink->queues[kind].used < QUEUE_MAX * sizeof(range));
    buf_must_add(&sink->queues[kind], &range, sizeof(range));
}

static void
ask(struct repair_sink *sink, enum piece_kind kind)
{
    struct task *task =
        &sink->asked[(sink->first + sink->count++) % WINDOW_MAX];
    struct buf *queue = &sink->queues[kind], *piece = &sink->piece;
    uint32_t left = kind == ASK_KEYS ? FANOUT : 1;

    ASSERT_RULE(1, kind == ASK_GROUPS || sink->has_differed);
    task->kind = kind;
    task->key_count = 0;
    task->asked_ms = sink->now_ms;
    piece->used = 0;
    wire_put_u8(piece, (uint8_t)kind);
    for (; left > 0 && queue->used > 0; left--) {
        queue->used -= sizeof(task->range);
        memcpy(&task->range, queue->data + queue->used, sizeof(task->range));
        wire_put_varint(piece, task->range.index);
        wire_put_u64(piece, task->range.first);
        task->key_count += kind == ASK_KEYS;
    }
    if (kind != ASK_KEYS) wire_put_u64(piece, task->range.last);
    send_piece(sink, buf_bytes(piece));
}

/* Requests and entries wait behind the answers on their links. So all repairs
 * of a node share one window. It grows with the round trip, because nothing
 * waits behind an answer that is on the wire. */
static void
fill_window(struct repair_sink *sink)
{
    uint32_t sinks = sink->scope.counts->sinks;
    uint64_t shared = WINDOW * (1 + sink->round_trip_ms / WINDOW_MS);
    uint64_t window = min_u64((shared + sinks - 1) / sinks, WINDOW_MAX);

    for (uint32_t kind = ASK_KINDS; kind-- > 0;) {
        while (sink->count < window && sink->queues[kind].used > 0)
            ask(sink, kind);
    }
}

static void
begin_pass(struct repair_sink *sink)
{
    sink->is_comparing = true;
    sink->passes++;
    sink->has_differed = false;
    for (uint32_t index = 0; index < sink->scope.slot_count; index += SPAN)
        push(sink, ASK_GROUPS, (struct hash_range){index, 0, UINT64_MAX});
    fill_window(sink);
}

/* Passes repeat until one finds no difference. */
static void
advance(struct repair_sink *sink)
{
    fill_window(sink);
    if (sink->count == 0 && sink->has_differed) begin_pass(sink);
    if (sink->count > 0) return;
    ASSERT_RULE(2, !sink->has_differed);
    for (uint32_t kind = 0; kind < ASK_KINDS; kind++)
        ASSERT_RULE(2, sink->queues[kind].used == 0);
    sink->is_comparing = false;
    for (uint32_t i = 0; i < sink->scope.slot_count; i++)
        watch_note_repair(sink->scope.store, sink->scope.slots[i]);
    tell(sink, TELL_EQUAL);
}

/* ---- comparing ---- */

static bool
compare_digests(struct repair_sink *sink, const struct task *task,
                struct wire_reader *piece)
{
    uint32_t width = task->kind == ASK_GROUPS ? FANOUT : 1;
    uint64_t own[FANOUT];
    uint32_t count =
        scope_digests(&sink->scope, task->kind, task->range.index, own);

    for (uint32_t i = 0; i < count; i++) {
        if (wire_u64(piece) == own[i]) continue;
        sink->has_differed = true;
        push(sink, task->kind + 1,
             (struct hash_range){task->range.index + i * width, 0, UINT64_MAX});
    }
    return wire_is_done(piece);
}

/* Either end may have covered only a part of the range. */
static void
ask_for_rest(struct repair_sink *sink, const struct task *task, uint64_t last)
{
    if (last == task->range.last) return;
    push(sink, task->kind,
         (struct hash_range){task->range.index, last + 1, task->range.last});
}

/* Check up to FANOUT pairs that ascend by their first member within `range`,
 * and set *last to that of the last pair. */
static bool
check_pairs(struct wire_reader pairs, struct hash_range range, uint64_t *last)
{
    for (uint32_t i = 0; !wire_is_done(&pairs); i++) {
        uint64_t hash = wire_u64(&pairs);

        (void)wire_u64(&pairs);
        if (pairs.is_bad || i == FANOUT || hash < range.first ||
            hash > range.last || (i > 0 && hash <= *last))
            return false;
        *last = hash;
    }
    return true;
}

/* A slot counts only if its keys differ, not for its horizons. */
static void
count_slot(struct repair_sink *sink, uint32_t slot)
{
    sink->scope.counts->slots_differing += sink->counted != slot + 1;
    sink->counted = slot + 1;
}

static bool
compare_ranges(struct repair_sink *sink, const struct task *task,
               struct wire_reader *piece)
{
    struct hash_range covered = task->range, part = task->range;
    uint32_t slot = sink->scope.slots[covered.index], count, at = 0;
    struct bytes stamps = wire_bytes(piece);

    if (piece->is_bad || wire_is_done(piece) ||
        !check_pairs(*piece, task->range, &covered.last) ||
        repair_apply(&sink->scope, stamps, NULL, 0) != ERR_OK)
        return false;
    store_lock(sink->scope.store, slot);
    count =
        scope_entries(&sink->scope, &covered, LISTING_ENTRIES, sink->entries);
    store_unlock(sink->scope.store, slot);
    ask_for_rest(sink, task, covered.last);
    do {
        uint32_t start = at;

        part.last = min_u64(wire_u64(piece), covered.last);
        while (at < count && sink->entries[at].hash <= part.last)
            at++;
        if (wire_u64(piece) !=
            scope_entries_digest(sink->entries + start, at - start)) {
            push(sink, at == start ? ASK_VALUES : task->kind + 1, part);
            if (task->kind == ASK_SPAN) count_slot(sink, slot);
        }
        part.first = part.last + 1;
    } while (part.last < covered.last);
    return true;
}

static void
remove_key(const struct repair_sink *sink, uint32_t slot, uint64_t hash)
{
    overwrite_remove(sink->scope.store, slot, hash);
    sink->scope.counts->keys_removed++;
}

/* Remove the keys that the primary lacks, and ask for those that differ. */
static bool
compare_entries(struct repair_sink *sink, const struct task *task,
                struct wire_reader *piece)
{
    struct hash_range covered = task->range;
    uint32_t slot = sink->scope.slots[covered.index], count, at = 0;
    const struct store_entry *own = sink->entries;
    struct store *store = sink->scope.store;
    uint64_t ignored = 0;

    covered.last = wire_u64(piece);
    if (piece->is_bad || covered.last < covered.first ||
        covered.last > task->range.last ||
        !check_pairs(*piece, covered, &ignored))
        return false;
    store_lock(store, slot);
    count =
        scope_entries(&sink->scope, &covered, LISTING_ENTRIES, sink->entries);
    while (!wire_is_done(piece)) {
        uint64_t hash = wire_u64(piece), version = wire_u64(piece);
        bool is_here;

        if (hash > covered.last) break;
        for (; at < count && own[at].hash < hash; at++)
            remove_key(sink, slot, own[at].hash);
        is_here = at < count && own[at].hash == hash;
        if (!is_here || own[at].version != version)
            push(sink, ASK_KEYS,
                 (struct hash_range){covered.index, hash, hash});
        at += is_here;
    }
    for (; at < count; at++)
        remove_key(sink, slot, own[at].hash);
    store_unlock(store, slot);
    ask_for_rest(sink, task, covered.last);
    return true;
}

/* ---- pieces and entries ---- */

static void
count_received(struct repair_sink *sink, uint32_t keys)
{
    sink->keys_received += keys;
    sink->scope.counts->keys_received += keys;
}

/* The primary may leave some keys of a request to a later pass. */
static uint32_t
count_keys(const struct store *store, uint8_t kind, struct wire_reader piece)
{
    struct change_item item;
    uint32_t count = 0;

    if (kind != PIECE_KEYS && kind != PIECE_KEYS_END)
        return kind == PIECE_STRING_END || kind == PIECE_IMAGE_BEGIN;
    while (!wire_is_done(&piece) && changes_read(&piece, store, &item))
        count++;
    return count;
}

static bool
take_values(struct repair_sink *sink, uint8_t kind, struct wire_reader *piece)
{
    struct staging *staging = &sink->staging;

    switch (kind) {
    case PIECE_KEYS:
    case PIECE_KEYS_END:
        staging_clear(staging);
        return repair_apply(&sink->scope, wire_rest(piece), NULL, 0) !=
               ERR_SYNTAX;
    case PIECE_STRING: return staging_add_string(staging, piece);
    case PIECE_STRING_END:
        return staging_end_string(staging, &sink->scope, piece);
    case PIECE_IMAGE_BEGIN:
        return staging_begin_image(staging, &sink->scope, piece);
    case PIECE_IMAGE: staging_add_image(staging, wire_rest(piece)); return true;
    case PIECE_IMAGE_END:
        tell(sink, staging_end_image(staging, sink->scope.store) ? TELL_TAKEN
                                                                 : TELL_BEHIND);
        return wire_is_done(piece);
    default: return false;
    }
}

static bool
take_range(struct repair_sink *sink, const struct task *task,
           struct wire_reader *piece)
{
    uint64_t last = wire_u64(piece);
    uint8_t count = wire_u8(piece);

    if (piece->is_bad || last < task->range.first || last > task->range.last ||
        !take_values(sink, PIECE_KEYS, piece))
        return false;
    count_received(sink, count);
    if (sink->passes == 1) sink->keys_wanted += count;
    ask_for_rest(sink, task, last);
    return true;
}

static bool
take_answer(struct repair_sink *sink, const struct task *task, uint8_t kind,
            struct wire_reader *piece)
{
    if (task->kind == ASK_KEYS) {
        count_received(sink, count_keys(sink->scope.store, kind, *piece));
        return take_values(sink, kind, piece);
    }
    if (task->kind <= ASK_SLOTS)
        return kind == PIECE_DIGESTS && compare_digests(sink, task, piece);
    if (kind == PIECE_VALUES)
        return task->kind == ASK_VALUES && take_range(sink, task, piece);
    if (kind == PIECE_RANGES)
        return task->kind < ASK_ENTRIES && compare_ranges(sink, task, piece);
    return kind == PIECE_ENTRIES && compare_entries(sink, task, piece);
}

/* The shortest round trip is the one that no queue has lengthened. */
static void
note_round_trip(struct repair_sink *sink, const struct task *task)
{
    uint64_t took_ms = (uint64_t)(sink->now_ms - task->asked_ms) + 1;

    if (sink->round_trip_ms == 0 || took_ms < sink->round_trip_ms)
        sink->round_trip_ms = took_ms;
}

bool
repair_sink_receive(struct repair_sink *sink, struct bytes piece,
                    int64_t now_ms)
{
    struct wire_reader reader = wire_reader(piece);
    const struct task *task = &sink->asked[sink->first];
    uint8_t kind = wire_u8(&reader);

    /* Each worker reads the clock for itself. */
    if (now_ms > sink->now_ms) sink->now_ms = now_ms;
    if (!sink->has_started) {
        if (kind != PIECE_START ||
            wire_u64(&reader) != scope_list_digest(&sink->scope) ||
            !wire_is_done(&reader))
            return false;
        sink->has_started = sink->has_differed = true;
    } else {
        if (sink->count == 0 || !take_answer(sink, task, kind, &reader))
            return false;
        if (task->kind == ASK_KEYS && kind != PIECE_KEYS_END) return true;
        if (sink->passes == 1) sink->keys_wanted += task->key_count;
        note_round_trip(sink, task);
        sink->first = (sink->first + 1) % WINDOW_MAX;
        sink->count--;
    }
    advance(sink);
    return true;
}

bool
repair_sink_apply(struct repair_sink *sink, struct bytes changes,
                  int64_t wall_ms)
{
    int error = repair_apply(&sink->scope, changes, &sink->staging, wall_ms);

    sink->has_differed |= error != ERR_OK;
    return error != ERR_SYNTAX;
}

bool
repair_sink_finish(struct repair_sink *sink)
{
    if (!sink->has_started || sink->is_comparing) return false;
    if (!sink->has_differed) return true;
    advance(sink);
    return false;
}

/* ---- progress ---- */

static void
mark_slots(const struct repair_sink *sink, enum piece_kind kind, uint32_t index,
           uint64_t *marks)
{
    uint32_t width = kind == ASK_GROUPS ? SPAN : kind == ASK_SLOTS ? FANOUT : 1;
    uint32_t end = (uint32_t)min_u64(index + width, sink->scope.slot_count);

    for (; index < end; index++)
        marks[index / 64] |= UINT64_C(1) << index % 64;
}

static uint32_t
slots_to_compare(const struct repair_sink *sink)
{
    uint64_t marks[SLOT_COUNT / 64] = {0};
    uint32_t left = 0;

    if (sink->passes != 1)
        return sink->passes == 0 ? sink->scope.slot_count : 0;
    for (uint32_t i = 0; i < sink->count; i++) {
        const struct task *task = &sink->asked[(sink->first + i) % WINDOW_MAX];

        mark_slots(sink, task->kind, task->range.index, marks);
    }
    for (uint32_t kind = 0; kind < ASK_KINDS; kind++) {
        const struct buf *queue = &sink->queues[kind];
        const struct hash_range *ranges = (const void *)queue->data;

        for (size_t i = 0; i < queue->used / sizeof(*ranges); i++)
            mark_slots(sink, kind, ranges[i].index, marks);
    }
    for (uint32_t i = 0; i < ARRAY_LEN(marks); i++)
        left += (uint32_t)__builtin_popcountll(marks[i]);
    return left;
}

/* Compared slots count by the share of their keys that has arrived. */
uint32_t
repair_sink_slots_left(const struct repair_sink *sink)
{
    uint64_t done = sink->scope.slot_count - slots_to_compare(sink);

    if (sink->keys_received < sink->keys_wanted)
        done = done * sink->keys_received / sink->keys_wanted;
    return (uint32_t)max_u64(sink->scope.slot_count - done, 1);
}
