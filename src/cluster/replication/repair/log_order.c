/*
 * A list of all held keys would take too much memory. So each slot has a Bloom
 * filter of them, and each segment a count. The walk divides the segments into
 * bands by those counts, and for each band:
 *
 *     scan the slots --> a heap for each segment --> the queue --> taken
 *                        by offset                   being read
 *
 * Nothing here decides what the follower ends up with. A key that has moved may
 * be missed, and one that it has may be sent again. Later passes verify it all.
 */
#include "cluster/replication/repair/log_order.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/log/log.h"
#include "storage/persist/cold_reads.h"
#include "storage/persist/journal.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"

enum {
    WALKS_MAX = 3, /* the later ones are for keys that compaction has moved */
    /* A repair of fewer keys needs no extra pass. */
    UNORDERED_SHARE = 64,
    UNORDERED_MAX = 16 * 1024,
    BANDS = 16,
    BAND_KEYS_MIN = 64 * 1024,
    SCAN_BUCKETS = 1024, /* in one step */
    QUEUE_KEYS = 2048,
    /* One read. Reading the gap takes about as long as another request. */
    READ_KEYS = 512,
    READ_BYTES = 256 * 1024,
    GAP_BYTES = 32 * 1024,
};

struct held_key {
    uint64_t hash;
    uint32_t offset;
    uint16_t slot;
    uint16_t bytes; /* 0: in memory, or too large to share a read */
};

static_assert(CHUNK_BYTES <= UINT16_MAX, "see held_key");

struct segment {
    struct buf heap; /* struct held_key; only during its band */
    uint32_t held;
};

struct queued_key {
    struct held_key key;
    uint64_t place;
    struct cold_read *read;
};

struct plan {
    uint64_t unordered; /* keys that this pass may still send at once */
    uint64_t held;
    uint64_t first_id;   /* of segments[0] */
    struct buf segments; /* struct segment */
    struct buf *filters; /* owned; by a slot's index. NULL: no key is held */

    bool is_walking;
    size_t next, band_end;    /* indexes of segments */
    struct hand scan;         /* its slot is an index */
    uint64_t place;           /* of the last key that was queued */
    struct queued_key *queue; /* owned; a ring */
    uint32_t first, count;
};

struct log_order {
    const struct repair_scope *scope;
    uint32_t walks;
    struct plan plan; /* without `first_id`, no key is held back */
};

static struct segment *
segment_at(const struct plan *plan, size_t index)
{
    return (struct segment *)(void *)plan->segments.data + index;
}

static size_t
segment_count(const struct plan *plan)
{
    return plan->segments.used / sizeof(struct segment);
}

static struct queued_key *
queued_at(const struct plan *plan, uint32_t index)
{
    return &plan->queue[(plan->first + index) % QUEUE_KEYS];
}

/* ---- passes ---- */

struct log_order *
log_order_new(const struct repair_scope *scope)
{
    struct log_order *order = mem_must_zero(sizeof(*order));

    order->scope = scope;
    return order;
}

static void
clear_plan(struct log_order *order)
{
    struct plan *plan = &order->plan;

    for (uint32_t i = 0; i < plan->count; i++)
        cold_reads_end(order->scope->store, queued_at(plan, i)->read);
    for (size_t i = 0; i < segment_count(plan); i++)
        buf_deinit(&segment_at(plan, i)->heap);
    for (uint32_t i = 0; plan->filters != NULL && i < order->scope->slot_count;
         i++)
        buf_deinit(&plan->filters[i]);
    buf_deinit(&plan->segments);
    mem_free(plan->filters);
    mem_free(plan->queue);
    *plan = (struct plan){0};
}

void
log_order_free(struct log_order *order)
{
    if (order == NULL) return;
    clear_plan(order);
    mem_free(order);
}

void
log_order_begin_pass(struct log_order *order)
{
    struct store *store = order->scope->store;
    struct plan *plan = &order->plan;

    if (log_order_is_walking(order)) return;
    if (plan->held > 0 && !plan->is_walking) {
        plan->is_walking = true;
        plan->queue = mem_must_array(NULL, QUEUE_KEYS, sizeof(*plan->queue));
        order->walks++;
        return;
    }
    clear_plan(order);
    if (order->walks == WALKS_MAX || store_disk_bytes(store) == 0) return;
    store_lock(store, 0); /* keeps the log attached */
    if (journal_log(store) != NULL)
        plan->first_id = log_first(journal_log(store)) >> 32;
    store_unlock(store, 0);
    plan->unordered =
        min_u64(store_external_count(store) * order->scope->slot_count /
                    store_slot_count(store) / UNORDERED_SHARE,
                UNORDERED_MAX);
}

/* ---- holding keys back ---- */

/* A table goes by a hash's high bits, so these are independent of it. */
static uint64_t
filter_bits(uint64_t hash)
{
    return UINT64_C(1) << hash % 64 | UINT64_C(1) << hash / 64 % 64;
}

static uint64_t *
filter_word(const struct buf *filter, uint64_t hash)
{
    size_t words = filter->used / sizeof(uint64_t);

    ASSERT(words > 0);
    return (uint64_t *)(void *)filter->data + (uint32_t)(hash >> 12) % words;
}

/* Extend a buffer with zeros. Return false without the memory. */
static bool
extend(struct buf *buf, size_t size)
{
    if (size <= buf->used) return true;
    if (buf_reserve(buf, size - buf->used) != ERR_OK) return false;
    memset(buf->data + buf->used, 0, size - buf->used);
    buf->used = size;
    return true;
}

/* A filter has a byte for each of its slot's entries. */
static bool
note_held(struct log_order *order, uint32_t index, uint32_t entries,
          uint64_t hash, size_t segment)
{
    struct plan *plan = &order->plan;
    struct buf *filter;

    if (plan->filters == NULL)
        plan->filters =
            mem_must_zero(order->scope->slot_count * sizeof(*plan->filters));
    filter = &plan->filters[index];
    if ((filter->used == 0 && !extend(filter, (size_t)(entries / 8 + 1) * 8)) ||
        !extend(&plan->segments, (segment + 1) * sizeof(struct segment)))
        return false;
    *filter_word(filter, hash) |= filter_bits(hash);
    segment_at(plan, segment)->held++;
    plan->held++;
    return true;
}

/* A tier that evicts needs the values in memory in order too (README). */
static uint64_t
ordered_place(const struct store *store, const struct object *object)
{
    return object_location(object) == LOCATION_DISK || policy_evicts_some(store)
               ? object_place(object)
               : 0;
}

bool
log_order_hold(struct log_order *order, uint32_t index, uint64_t hash)
{
    struct store *store = order->scope->store;
    uint32_t slot = order->scope->slots[index], entries;
    struct plan *plan = &order->plan;
    struct found found;
    uint64_t id = 0;

    if (plan->first_id == 0) return false;
    store_lock(store, slot);
    found = lookup_by_hash(store, slot, hash);
    if (found.place.bucket != NULL)
        id = ordered_place(store, place_object(found.place)) >> 32;
    entries = store_slot_entries(store, slot);
    store_unlock(store, slot);
    if (id < plan->first_id) return false;
    /* The follower may have asked before the walk brought it the key. */
    if (plan->is_walking) return true;
    if (plan->unordered == 0)
        return note_held(order, index, entries, hash, id - plan->first_id);
    plan->unordered--;
    return false;
}

/* ---- heaps: sorting a whole segment at once would delay clients ---- */

static void
heap_push(struct buf *heap, struct held_key key)
{
    size_t at = heap->used / sizeof(key);
    struct held_key *keys;

    if (buf_add(heap, &key, sizeof(key)) != ERR_OK) return;
    keys = (void *)heap->data;
    for (; at > 0 && keys[(at - 1) / 2].offset > key.offset; at = (at - 1) / 2)
        keys[at] = keys[(at - 1) / 2];
    keys[at] = key;
}

static void
heap_pop(struct buf *heap)
{
    struct held_key *keys = (void *)heap->data;
    size_t count = heap->used / sizeof(*keys) - 1, at = 0;

    for (size_t child = 1; child < count; child = 2 * at + 1) {
        child +=
            child + 1 < count && keys[child + 1].offset < keys[child].offset;
        if (keys[child].offset >= keys[count].offset) break;
        keys[at] = keys[child];
        at = child;
    }
    keys[at] = keys[count];
    heap->used -= sizeof(*keys);
}

/* ---- finding the keys of a band ---- */

static void
begin_band(struct plan *plan)
{
    uint64_t keys = max_u64(plan->held / BANDS, BAND_KEYS_MIN);

    while (keys > 0 && plan->band_end < segment_count(plan))
        keys -= min_u64(keys, segment_at(plan, plan->band_end++)->held);
    plan->scan = (struct hand){0};
}

static void
collect(struct log_order *order, const struct object *object)
{
    const struct store *store = order->scope->store;
    struct plan *plan = &order->plan;
    uint64_t place = object_place(object), hash;
    uint64_t index = (place >> 32) - plan->first_id;
    uint32_t bytes;

    if (index < plan->next || index >= plan->band_end ||
        segment_at(plan, index)->held == 0 || ordered_place(store, object) == 0)
        return;
    hash = lookup_object_hash(store, object);
    if (~*filter_word(&plan->filters[plan->scan.slot], hash) &
        filter_bits(hash))
        return;
    bytes = object_external_bytes(object);
    if (bytes > CHUNK_BYTES || object_is_cold_collection(object)) bytes = 0;
    heap_push(&segment_at(plan, index)->heap,
              (struct held_key){hash, (uint32_t)place,
                                (uint16_t)order->scope->slots[plan->scan.slot],
                                (uint16_t)bytes});
}

/* Return false if the budget ends before the slot. It must be locked. */
static bool
scan_slot(struct log_order *order, struct slot *slot, uint32_t *budget)
{
    struct hand *hand = &order->plan.scan;
    struct table *table;

    for (; (table = slot_hand_table(slot, hand)) != NULL; hand->bucket++) {
        struct bucket *bucket = &table->buckets[hand->bucket];

        if (*budget == 0) return false;
        --*budget;
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            if (hand->bucket + 1 < table->bucket_count)
                PREFETCH(place_object((struct place){bucket + 1, i}));
            if (bucket->entry[i] != 0)
                collect(order, place_object((struct place){bucket, i}));
        }
    }
    return true;
}

static void
scan(struct log_order *order)
{
    struct store *store = order->scope->store;
    struct hand *hand = &order->plan.scan;
    uint32_t budget = SCAN_BUCKETS;

    for (; hand->slot < order->scope->slot_count;
         *hand = (struct hand){.slot = hand->slot + 1}) {
        uint32_t slot = order->scope->slots[hand->slot];
        bool is_done;

        if (order->plan.filters[hand->slot].used == 0) continue;
        store_lock(store, slot);
        is_done = scan_slot(order, &store->slots[slot], &budget);
        store_unlock(store, slot);
        if (!is_done) return;
    }
}

/* ---- reading ahead ---- */

static struct cold_read *
read_alone(struct store *store, struct held_key key)
{
    struct cold_read *read;

    store_lock(store, key.slot);
    read = cold_reads_begin(store, key.slot, key.hash, CHUNK_BYTES);
    store_unlock(store, key.slot);
    return read;
}

/* Queue the segment's next keys, as far as one read covers the small values. */
static void
queue_keys(struct store *store, struct plan *plan, struct buf *heap)
{
    uint64_t id = plan->first_id + plan->next, from = 0, to = 0;
    uint32_t first = plan->count;
    struct cold_read *shared;

    do {
        struct held_key key = *(struct held_key *)(void *)heap->data;

        if (to > 0 &&
            (key.offset > to + GAP_BYTES || key.offset > from + READ_BYTES))
            break;
        if (key.bytes > 0 && to == 0) from = key.offset;
        if (key.bytes > 0) to = (uint64_t)key.offset + key.bytes;
        plan->place = log_place(id, key.offset);
        *queued_at(plan, plan->count++) = (struct queued_key){
            key, plan->place, key.bytes > 0 ? NULL : read_alone(store, key)};
        heap_pop(heap);
    } while (heap->used > 0 && plan->count - first < READ_KEYS &&
             !cold_reads_are_many(store));
    if (to == 0) return;
    shared = cold_reads_begin_range(store, log_place(id, from),
                                    (uint32_t)(to - from));
    for (uint32_t i = first; i < plan->count; i++) {
        if (queued_at(plan, i)->key.bytes > 0)
            queued_at(plan, i)->read = cold_reads_share(shared);
    }
    cold_reads_end(store, shared);
}

bool
log_order_is_walking(const struct log_order *order)
{
    const struct plan *plan = &order->plan;

    return plan->is_walking &&
           (plan->next < segment_count(plan) || plan->count > 0);
}

void
log_order_advance(struct log_order *order)
{
    struct store *store = order->scope->store;
    struct plan *plan = &order->plan;

    while (plan->next < segment_count(plan)) {
        struct buf *heap = &segment_at(plan, plan->next)->heap;

        if (plan->next == plan->band_end) begin_band(plan);
        if (plan->scan.slot < order->scope->slot_count) {
            scan(order);
            return;
        }
        if (plan->count > QUEUE_KEYS - READ_KEYS ||
            (plan->count > 0 && cold_reads_are_many(store)))
            return;
        if (heap->used > 0) {
            queue_keys(store, plan, heap);
        } else {
            buf_deinit(heap);
            plan->next++;
        }
    }
}

/* Compaction can overtake a walk. The shared read then lacks the value, and a
 * worker would block on reading it from its new place. */
static bool
has_moved(struct store *store, const struct queued_key *queued)
{
    struct found found;
    bool is_elsewhere;

    if (queued->key.bytes == 0) return false;
    store_lock(store, queued->key.slot);
    found = lookup_by_hash(store, queued->key.slot, queued->key.hash);
    is_elsewhere = found.place.bucket == NULL ||
                   object_place(place_object(found.place)) != queued->place;
    store_unlock(store, queued->key.slot);
    return is_elsewhere;
}

bool
log_order_take(struct log_order *order, uint32_t *slot, uint64_t *hash,
               struct cold_read **read)
{
    struct store *store = order->scope->store;
    struct plan *plan = &order->plan;

    while (plan->count > 0) {
        const struct queued_key *queued = queued_at(plan, 0);

        plan->first = (plan->first + 1) % QUEUE_KEYS;
        plan->count--;
        if (has_moved(store, queued)) {
            cold_reads_end(store, queued->read);
            continue;
        }
        *slot = queued->key.slot;
        *hash = queued->key.hash;
        *read = queued->read;
        return true;
    }
    return false;
}

uint64_t
log_order_place(const struct log_order *order)
{
    const struct plan *plan = &order->plan;

    if (plan->is_walking ? !log_order_is_walking(order) : plan->held == 0)
        return 0;
    return max_u64(plan->place, 1);
}
