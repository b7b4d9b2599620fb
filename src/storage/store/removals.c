/*
 * A key's hash selects a bucket. A record that leaves it raises two bounds, its
 * bucket's and its slot's. A key without a record gets the lower of the two.
 *
 * The encoding is a sequence of items, in any order:
 *
 *     u16 index into `bounds` | u64 stamp
 *     u16 0xffff | u64 stamp | u64 id
 */
#include "storage/store/removals.h"

#include "base/lock.h"
#include "base/memory.h"
#include "ring/slot.h"

enum {
    BUCKETS = 1024,
    PINS = 2, /* a bucket's first records, with the latest pin first */
    RECORDS = PINS + 6,
    ITEM_RECORD = 0xffff,
};

static_assert(BUCKETS + 2 * SLOT_COUNT < ITEM_RECORD, "an index is a u16");

struct removal {
    uint64_t id; /* the key's hash, with the slot in place of its low bits */
    uint64_t stamp;
};

struct removal_bucket {
    struct lock lock;
    struct removal records[RECORDS];
    struct removal noop; /* the latest deletion of an absent key */
    uint64_t before_noop;
};

struct removals {
    uint32_t slot_count;
    struct removal_bucket buckets[BUCKETS];
    /* Of displaced records by bucket, then by slot; of unknown keys by slot. */
    _Atomic uint64_t bounds[];
};

static uint32_t
bound_count(uint32_t slot_count)
{
    return BUCKETS + 2 * slot_count;
}

struct removals *
removals_new(uint32_t slot_count)
{
    struct removals *table = mem_must_zero(
        sizeof(*table) + bound_count(slot_count) * sizeof(*table->bounds));

    table->slot_count = slot_count;
    return table;
}

static uint64_t
id_of(uint32_t slot, uint64_t hash)
{
    return hash / SLOT_COUNT * SLOT_COUNT + slot;
}

static uint32_t
bucket_index(uint64_t id)
{
    return id / SLOT_COUNT % BUCKETS;
}

static struct removal_bucket *
lock_bucket(struct removals *table, uint64_t id)
{
    struct removal_bucket *bucket = &table->buckets[bucket_index(id)];

    lock_take(&bucket->lock);
    return bucket;
}

static struct removal *
find(struct removal_bucket *bucket, uint64_t id)
{
    for (uint32_t i = 0; i < RECORDS; i++) {
        if (bucket->records[i].id == id) return &bucket->records[i];
    }
    return NULL;
}

/* ---- Bounds ---- */

static void
raise_bound(struct removals *table, uint32_t index, uint64_t stamp)
{
    uint64_t known = table->bounds[index];

    while (known < stamp &&
           !atomic_compare_exchange_weak(&table->bounds[index], &known, stamp))
        ;
}

static uint32_t
unknown_index(const struct removals *table, uint32_t slot)
{
    return BUCKETS + table->slot_count + slot;
}

static uint64_t
displaced_bound(const struct removals *table, uint64_t id)
{
    return min_u64(table->bounds[bucket_index(id)],
                   table->bounds[BUCKETS + id % SLOT_COUNT]);
}

void
removals_add_unknown(struct removals *table, uint32_t slot, uint64_t stamp)
{
    raise_bound(table, unknown_index(table, slot), stamp);
}

/* ---- Records ---- */

/* The oldest of the unpinned records and the new one is displaced. */
static void
insert(struct removals *table, struct removal_bucket *bucket,
       struct removal record)
{
    struct removal *oldest = &record;

    for (uint32_t i = PINS; i < RECORDS; i++) {
        if (bucket->records[i].stamp < oldest->stamp)
            oldest = &bucket->records[i];
    }
    raise_bound(table, bucket_index(oldest->id), oldest->stamp);
    raise_bound(table, BUCKETS + oldest->id % SLOT_COUNT, oldest->stamp);
    *oldest = record;
}

void
removals_add(struct removals *table, uint32_t slot, uint64_t hash,
             uint64_t stamp)
{
    uint64_t id = id_of(slot, hash);
    struct removal_bucket *bucket = lock_bucket(table, id);
    struct removal *record = find(bucket, id);

    if (record != NULL) {
        record->stamp = max_u64(record->stamp, stamp);
    } else if (stamp > displaced_bound(table, id)) {
        insert(table, bucket, (struct removal){id, stamp});
    }
    lock_drop(&bucket->lock);
}

void
removals_pin(struct removals *table, uint32_t slot, uint64_t hash)
{
    uint64_t id = id_of(slot, hash);
    struct removal_bucket *bucket = lock_bucket(table, id);
    struct removal *record = find(bucket, id), *pins = bucket->records;
    struct removal pin = {id, displaced_bound(table, id)};

    if (record != NULL) {
        pin = *record;
        *record = (struct removal){0};
    }
    if (record == NULL || record >= pins + PINS) {
        record = &pins[PINS - 1];
        if (record->stamp > displaced_bound(table, record->id))
            insert(table, bucket, *record);
    }
    for (; record > pins; record--)
        record[0] = record[-1];
    pins[0] = pin;
    lock_drop(&bucket->lock);
}

void
removals_undo(struct removals *table, uint32_t slot, uint64_t hash,
              uint64_t stamp)
{
    struct removal_bucket *bucket = lock_bucket(table, hash);
    struct removal *record = find(bucket, id_of(slot, hash));

    if (record != NULL) record->stamp = min_u64(record->stamp, stamp);
    if (bucket->noop.id == id_of(slot, hash)) bucket->noop.stamp = 0;
    lock_drop(&bucket->lock);
}

uint64_t
removals_last(struct removals *table, uint32_t slot, uint64_t hash)
{
    uint64_t id = id_of(slot, hash);
    struct removal_bucket *bucket = lock_bucket(table, id);
    const struct removal *record = find(bucket, id);
    uint64_t last = record != NULL ? record->stamp : displaced_bound(table, id);

    lock_drop(&bucket->lock);
    return max_u64(last, table->bounds[unknown_index(table, slot)]);
}

/* One table's record says nothing of what another has displaced. */
uint64_t
removals_last_merged(struct removals *table, uint32_t slot, uint64_t hash)
{
    bool is_any = slot == REMOVALS_ANY_SLOT;
    uint32_t first = is_any ? 0 : slot, count = is_any ? table->slot_count : 1;
    struct removal_bucket *bucket = lock_bucket(table, hash);
    uint64_t last = is_any ? table->bounds[bucket_index(hash)]
                           : displaced_bound(table, id_of(slot, hash));

    for (uint32_t i = 0; i < RECORDS; i++) {
        if (bucket->records[i].id - id_of(first, hash) < count)
            last = max_u64(last, bucket->records[i].stamp);
    }
    lock_drop(&bucket->lock);
    for (uint32_t i = 0; i < count; i++)
        last = max_u64(last, table->bounds[unknown_index(table, first + i)]);
    return last;
}

/* ---- Deletions of absent keys ---- */

static uint64_t
skip_noop(const struct removal_bucket *bucket, uint64_t id, uint64_t stamp)
{
    return stamp != 0 && bucket->noop.id == id && bucket->noop.stamp == stamp
               ? bucket->before_noop
               : stamp;
}

void
removals_add_noop(struct removals *table, uint32_t slot, uint64_t hash,
                  uint64_t before, uint64_t stamp)
{
    struct removal_bucket *bucket = lock_bucket(table, hash);

    bucket->before_noop = skip_noop(bucket, id_of(slot, hash), before);
    bucket->noop = (struct removal){id_of(slot, hash), stamp};
    lock_drop(&bucket->lock);
}

uint64_t
removals_skip_noop(struct removals *table, uint32_t slot, uint64_t hash,
                   uint64_t stamp)
{
    struct removal_bucket *bucket = lock_bucket(table, hash);

    stamp = skip_noop(bucket, id_of(slot, hash), stamp);
    lock_drop(&bucket->lock);
    return stamp;
}

/* ---- Encoding ---- */

/* Bounds come last, so they cover the records that are displaced meanwhile. */
void
removals_encode(struct removals *table, struct buf *out)
{
    for (uint32_t b = 0; b < BUCKETS; b++) {
        struct removal_bucket *bucket = &table->buckets[b];

        lock_take(&bucket->lock);
        for (uint32_t i = 0; i < RECORDS; i++) {
            if (bucket->records[i].stamp == 0) continue;
            wire_put_u16(out, ITEM_RECORD);
            wire_put_u64(out, bucket->records[i].stamp);
            wire_put_u64(out, bucket->records[i].id);
        }
        lock_drop(&bucket->lock);
    }
    for (uint32_t i = 0; i < bound_count(table->slot_count); i++) {
        if (table->bounds[i] == 0) continue;
        wire_put_u16(out, (uint16_t)i);
        wire_put_u64(out, table->bounds[i]);
    }
}

bool
removals_merge(struct removals *table, struct bytes encoded)
{
    struct wire_reader in = wire_reader(encoded);

    while (!wire_is_done(&in)) {
        uint32_t index = wire_u16(&in);
        uint64_t stamp = wire_u64(&in);
        uint64_t id = index == ITEM_RECORD ? wire_u64(&in) : 0;

        if (in.is_bad || id % SLOT_COUNT >= table->slot_count) return false;
        if (index == ITEM_RECORD) {
            removals_add(table, id % SLOT_COUNT, id, stamp);
        } else if (index < bound_count(table->slot_count)) {
            raise_bound(table, index, stamp);
        } else {
            return false;
        }
    }
    return true;
}
