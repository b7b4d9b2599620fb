/*
 * Loads start before private reads, because a follower's entries wait for them.
 * Few private reads are under way, so a client's read waits behind few.
 */
#include "storage/persist/cold_reads.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/store/counts.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/key_use.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"

#include <string.h>

enum {
    READS_MAX = 16 * 1024,
    PRIVATE_UNDER_WAY = 96,
    AHEAD_SHARE = 32, /* of maxmemory */
    AHEAD_MAX = 16 * 1024 * 1024,
    MARK_BITS = 18,
    MARK_BITS_MIN = 10,
};

struct queue {
    struct cold_read *first, *last;
};

struct cold_reads {
    struct lock lock;
    struct queue loads, privates;
    _Atomic uint32_t queued, count, privates_under_way;
    _Atomic uint64_t bytes;
    _Atomic uint8_t marks[1 << MARK_BITS]; /* of keys that were reported once */
};

static struct cold_reads *
reads_of(const struct store *store)
{
    return store->tier != NULL ? atomic_load(&store->tier->reads) : NULL;
}

/* Return NULL unless the entry's value is external. */
static const struct object *
find_external(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    return found.place.bucket != NULL &&
                   place_heat(found.place) == HEAT_EXTERNAL
               ? place_object(found.place)
               : NULL;
}

static void
enqueue(struct cold_reads *reads, struct cold_read *read)
{
    struct queue *queue = read->is_private ? &reads->privates : &reads->loads;

    reads->count++;
    reads->bytes += read->extent.bytes;
    lock_take(&reads->lock);
    *(queue->first != NULL ? &queue->last->next : &queue->first) = read;
    queue->last = read;
    reads->queued++;
    lock_drop(&reads->lock);
}

struct cold_read *
cold_reads_begin(struct store *store, uint32_t slot, uint64_t hash,
                 uint32_t private_max)
{
    struct cold_reads *reads = reads_of(store);
    const struct object *object;
    struct disk_extent extent;
    struct cold_read *read;
    struct store_key key;

    if (reads == NULL || reads->count >= READS_MAX) return NULL;
    object = find_external(store, slot, hash);
    if (object == NULL) return NULL;
    key = lookup_key_of(store, slot, object);
    if (!disk_tier_locate(store, &key, &extent)) return NULL;
    read = mem_try(sizeof(*read) + key.name.size);
    if (read == NULL) return NULL;
    *read = (struct cold_read){.key = key,
                               .extent = extent,
                               .is_private = !extent.is_collection &&
                                             extent.bytes <= private_max,
                               .holders = 2};
    memcpy(read->name, key.name.data, key.name.size);
    read->key.name.data = read->name;
    enqueue(reads, read);
    return read;
}

/* Workers combine reads of one place. No value begins a byte before another, so
 * no client's read is combined with this one. */
struct cold_read *
cold_reads_begin_range(struct store *store, uint64_t place, uint32_t bytes)
{
    struct cold_reads *reads = reads_of(store);
    struct cold_read *read;

    if (reads == NULL || reads->count >= READS_MAX) return NULL;
    read = mem_must(sizeof(*read));
    *read =
        (struct cold_read){.key.name = BYTES_LIT(""),
                           .extent = {.place = place - 1, .bytes = bytes + 1},
                           .is_private = true,
                           .holders = 2};
    enqueue(reads, read);
    return read;
}

bool
cold_reads_export(struct store *store, const struct cold_read *read,
                  uint32_t slot, uint64_t hash, struct record *record)
{
    const struct object *object;
    struct bytes value;
    uint64_t at;

    if (read == NULL || !read->is_done || read->data.used == 0) return false;
    object = find_external(store, slot, hash);
    if (object == NULL || object_is_cold_collection(object)) return false;
    at = object_place(object) - read->extent.place;
    if (at >= read->data.used) at = 0; /* compaction may have copied it since */
    if (!disk_tier_plain_value(object, buf_rest(&read->data, at), &value) ||
        !store_head_of(store, slot, hash, 0, record) || !record->lacks_value)
        return false;
    record->value = value;
    record->lacks_value = false;
    store->fetched++;
    return true;
}

void
cold_reads_end(struct store *store, struct cold_read *read)
{
    if (read == NULL || --read->holders > 0) return;
    store->tier->reads->count--;
    store->tier->reads->bytes -= read->extent.bytes;
    buf_deinit(&read->data);
    mem_free(read);
}

bool
cold_reads_are_many(const struct store *store)
{
    const struct cold_reads *reads = reads_of(store);

    return reads == NULL || reads->count > READS_MAX / 4 ||
           reads->bytes >
               min_u64(store->evictor.max_bytes / AHEAD_SHARE, AHEAD_MAX);
}

/* There are about as many marks as values in memory. So reads that are spread
 * over all keys rarely find theirs. */
static void
note_report(struct store *store, uint32_t slot, uint64_t hash)
{
    uint32_t bits = MARK_BITS_MIN;
    uint8_t mark = (uint8_t)(hash % UINT8_MAX + 1);
    uint64_t keys;

    keys = store_count_all(store);
    keys -= min_u64(keys, store_external_count(store));
    while (bits < MARK_BITS && keys >> bits > 1)
        bits++;
    if (atomic_exchange(&store->tier->reads->marks[hash >> (64 - bits)],
                        mark) != mark)
        return;
    heat_add_ghost(store, hash); /* so that it stays */
    cold_reads_end(store, cold_reads_begin(store, slot, hash, 0));
}

struct look {
    const struct mapped_heap *heads;
    bool is_paged;
};

static void
look_at_address(void *context, struct object *object)
{
    struct look *look = context;

    look->is_paged |= mapped_heap_has(look->heads, object);
}

bool
cold_reads_warm(struct store *store, uint32_t slot, uint64_t hash)
{
    struct look look = {store->heads, false};
    const struct table *table;
    uint32_t tag;

    if (store->tier == NULL || store->slots[slot].used == 0) return false;
    table = slot_table_of(&store->slots[slot], hash);
    tag = hash_tag(hash, table->depth);
    table_visit_tags(table, tag, tag + 1, look_at_address, &look);
    if (!cold_reads_are_many(store) &&
        (look.is_paged || find_external(store, slot, hash) != NULL))
        note_report(store, slot, hash);
    if (look.is_paged) key_use_note_tag(store, slot, hash);
    return look.is_paged;
}

static void
open_queue(struct store *store)
{
    struct cold_reads *reads = mem_must_zero(sizeof(*reads)), *none = NULL;

    if (!atomic_compare_exchange_strong(&store->tier->reads, &none, reads))
        mem_free(reads);
}

struct cold_read *
cold_reads_next(struct store *store)
{
    struct cold_reads *reads = reads_of(store);
    struct cold_read *read;
    struct queue *queue;

    if (reads == NULL && store->tier != NULL) open_queue(store);
    if (reads == NULL || reads->queued == 0) return NULL;
    lock_take(&reads->lock);
    queue = reads->loads.first == NULL &&
                    reads->privates_under_way < PRIVATE_UNDER_WAY
                ? &reads->privates
                : &reads->loads;
    read = queue->first;
    if (read != NULL) {
        queue->first = read->next;
        reads->queued--;
        reads->privates_under_way += read->is_private;
    }
    lock_drop(&reads->lock);
    return read;
}

void
cold_reads_finish(struct store *store, struct cold_read *read,
                  struct bytes data)
{
    if (read->is_private) {
        store->tier->reads->privates_under_way--;
        if (data.size > 0 &&
            buf_add(&read->data, data.data, data.size) != ERR_OK)
            buf_deinit(&read->data);
    }
    read->is_done = true;
    cold_reads_end(store, read);
}
