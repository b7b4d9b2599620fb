#include "storage/store/read_marks.h"

#include "bus/wire.h"
#include "storage/store/key_use.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"

enum { STEP_ENTRIES = 32 * 1024, WITH_HASH = KEY_USE_CODES };

void
read_marks_set_sharing(struct store *store, bool is_reporting,
                       int64_t unseen_ms)
{
    store->use.is_private = !is_reporting;
    store->use.unseen_ms = unseen_ms;
}

/* The next bucket that can hold entries whose home is at or before `last`. */
static struct bucket *
probe(const struct table *table, uint32_t first, uint32_t last, uint32_t step)
{
    uint32_t count = table->bucket_count, at = first + step;

    if (step >= count ||
        (at > last && bucket_passed(&table->buckets[(at - 1) % count]) == 0))
        return NULL;
    return &table->buckets[at < count ? at : at - count];
}

static bool
is_unique(const struct table *table, uint32_t tag)
{
    uint32_t home = table_home(table, tag), count = 0;
    const struct bucket *bucket;

    for (uint32_t step = 0; (bucket = probe(table, home, home, step)); step++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++)
            count += entry_tag(bucket->entry[i]) == tag;
    }
    return count == 1;
}

/* Reading a paged header could wait for the disk. */
static bool
may_hash(const struct store *store, struct place place)
{
    return !mapped_heap_has(store->heads, place_object(place));
}

static void
write_table(const struct store *store, const struct table *table,
            struct buf *out)
{
    for (uint32_t b = 0; b < table->bucket_count; b++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};
            uint32_t code = key_use_code(table, place);
            uint32_t tag = entry_tag(place.bucket->entry[i]);

            if (place.bucket->entry[i] == 0 || code == MARK_UNREAD) continue;
            if (is_unique(table, tag) || !may_hash(store, place)) {
                wire_put_little(out, code | tag << 8, 3);
            } else {
                wire_put_u8(out, (uint8_t)(code | WITH_HASH));
                wire_put_u64(out,
                             lookup_object_hash(store, place_object(place)));
            }
        }
    }
    wire_put_u8(out, MARK_UNREAD);
}

uint32_t
read_marks_write(struct store *store, uint32_t cursor,
                 const struct ring_map *map, uint32_t owner, struct buf *out)
{
    uint32_t budget = RECLAIM_STEP_ENTRIES;

    wire_put_u64(out, (uint64_t)store->use.now_ms);
    for (uint32_t seen = 0; cursor >> 16 < store->slot_count; seen++) {
        uint32_t slot = cursor >> 16, rest = UINT16_MAX;

        if (map == NULL || ring_list_owns(ring_map_list(map, slot), owner)) {
            const struct table *table;

            if (seen >= STEP_ENTRIES ||
                !store_visit_within(store, slot, &budget))
                return cursor;
            table = slot_table_of(&store->slots[slot], (uint64_t)cursor << 48);
            rest >>= table->depth;
            if (table->used > 0 && table->next_level != KEY_USE_UNREAD) {
                wire_put_u32(out, cursor & ~rest);
                wire_put_u8(out, (uint8_t)table->depth);
                write_table(store, table, out);
                seen += table->used;
            }
            store_unlock(store, slot);
        }
        cursor = (cursor | rest) + 1;
    }
    return READ_MARKS_END;
}

struct merge {
    struct store *store;
    struct slot *slot;
    struct key_use_import import;
};

/* The mark is for the hashes that equal `hash` outside the bits of `rest`. The
 * table may have split more or less often than the sender's. */
static void
merge_mark(const struct merge *merge, uint32_t code, uint64_t hash,
           uint64_t rest)
{
    struct table *table = slot_table_of(merge->slot, hash);
    uint32_t low = hash_tag(hash, table->depth);
    uint32_t high = hash_tag(hash | rest, table->depth);
    uint32_t first = table_home(table, low), last = table_home(table, high);
    bool is_tag_enough = rest >= UINT64_MAX >> (16 + table->depth);
    struct bucket *bucket;

    for (uint32_t step = 0; (bucket = probe(table, first, last, step));
         step++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {bucket, i};

            if (entry_tag(bucket->entry[i]) - low > high - low ||
                bucket->entry[i] == 0)
                continue;
            if (is_tag_enough || !may_hash(merge->store, place) ||
                (lookup_object_hash(merge->store, place_object(place)) &
                 ~rest) == hash)
                key_use_merge(&merge->import, table, place, code);
        }
    }
}

static void
merge_table(const struct merge *merge, uint64_t prefix, uint32_t depth,
            struct wire_reader *reader)
{
    uint32_t code;

    while ((code = wire_u8(reader)) != MARK_UNREAD) {
        bool has_hash = code & WITH_HASH;
        uint64_t hash = has_hash ? wire_u64(reader)
                                 : prefix | (uint64_t)wire_u16(reader)
                                                << (48 - depth);

        if (reader->is_bad) return;
        merge_mark(merge, code % WITH_HASH, hash,
                   has_hash ? 0 : UINT64_MAX >> (16 + depth));
    }
}

bool
read_marks_merge(struct store *store, struct bytes marks)
{
    struct wire_reader reader = wire_reader(marks);
    uint64_t clock_ms = wire_u64(&reader);
    uint32_t budget = RECLAIM_STEP_ENTRIES;
    struct merge merge = {.store = store};

    if (reader.is_bad || clock_ms > INT64_MAX) return false;
    key_use_begin_import(store, (int64_t)clock_ms, &merge.import);
    while (!wire_is_done(&reader)) {
        uint32_t cursor = wire_u32(&reader), depth = wire_u8(&reader);
        uint32_t slot = cursor >> 16;

        if (reader.is_bad || slot >= store->slot_count ||
            depth > DIR_BITS_MAX || !store_visit_within(store, slot, &budget))
            return false;
        merge.slot = &store->slots[slot];
        merge_table(&merge, (uint64_t)cursor << 48, depth, &reader);
        store_unlock(store, slot);
    }
    return !reader.is_bad;
}

bool
read_marks_are_in_step(const struct store *store, struct bytes marks)
{
    struct wire_reader reader = wire_reader(marks);
    int64_t skew_s =
        store->use.now_ms / 1000 - (int64_t)(wire_u64(&reader) / 1000);

    return skew_s >= -KEY_USE_SKEW_S && skew_s <= KEY_USE_SKEW_S;
}
