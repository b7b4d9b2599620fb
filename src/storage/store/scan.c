/*
 * SCAN and RANDOMKEY.
 *
 * A cursor is slot << 32 | the leading 32 bits of the hash. It means the same
 * after any table has been resized or split, and on every node of the ring.
 * Within a slot, entries are visited in hash order, a range of tags at a time.
 * A page that can cover the whole database shows it at one moment (freeze.h).
 */
#include "storage/store/state.h"

#include "base/err.h"
#include "storage/store/freeze.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

enum { LOOKS_LEAST = 10000 }; /* entries of all databases in one scan */

struct scan {
    const struct store *store;
    uint32_t db, slot;
    uint64_t count, looks; /* entries of db, and of all, that are left to see */
    int64_t wall_ms;
    store_visit *visit;
    void *context;
    bool all_locked, is_frozen;
    struct slot_bitmap locked; /* by this scan */
};

static void
visit_live(void *context, struct object *object)
{
    struct scan *scan = context;

    if (object_db(object) != scan->db) return;
    if (object_is_hidden(object, scan->wall_ms)) return;
    if (lookup_is_stray(scan->store, scan->slot, object)) return;
    if (scan->count > 0) scan->count--;
    scan->visit(scan->context, object);
}

static bool
is_enough(const struct scan *scan)
{
    return scan->count == 0 || scan->looks == 0;
}

/* Visits part of one slot from hash position `from`; the next position, or
 * 2^32 at its end. */
static uint64_t
scan_slot(struct scan *scan, struct slot *slot, uint64_t from)
{
    uint32_t bits = dir_bits(slot);

    while (from < (UINT64_C(1) << 32) && !is_enough(scan)) {
        struct table *table = slot_table_of(slot, from << 32);
        uint32_t depth = table->depth, tag = hash_tag(from << 32, depth);
        uint64_t span = UINT64_C(1) << (32 - depth); /* of this table */
        uint64_t step = 0x10000, seen = table->used;

        if (table->used > scan->count) {
            step = scan->count * 0x10000 / table->used + 1;
            if (step > 0x10000u - tag) step = 0x10000u - tag;
            seen = step * table->used / 0x10000 + 1;
        }
        if (tag + step > 0x10000) step = 0x10000 - tag;
        table_visit_tags(table, tag, tag + (uint32_t)step, visit_live, scan);
        scan->looks -= min_u64(seen, scan->looks);
        /* tags are the 16 bits after `depth` bits: steps of span / 65536 */
        from = (from & ~(span - 1)) + ((uint64_t)tag + step) * (span >> 16);
    }
    ASSERT(bits <= DIR_BITS_MAX);
    return from;
}

/* The same, and take care of the slot's lock. No lock is taken after one that
 * guarded a visited key is dropped, so a page has no part of a transaction. */
static uint64_t
scan_with_lock(struct scan *scan, struct store *store, uint32_t at,
               uint64_t from)
{
    uint64_t *word = &scan->locked.words[at / 64], bit = UINT64_C(1) << at % 64;
    bool has_keys;

    if (scan->is_frozen) {
        if (!(*word & bit)) return UINT64_C(1) << 32;
        store_reclaim_slot(store, at);
    } else if (!scan->all_locked) {
        store_lock(store, at);
    }
    scan->slot = at;
    has_keys = store_slot_keys(store, at, scan->db) > 0;
    from =
        has_keys ? scan_slot(scan, &store->slots[at], from) : UINT64_C(1) << 32;
    if (scan->all_locked) return from;
    if (has_keys && !scan->is_frozen && !store->is_single) {
        *word |= bit;
    } else {
        *word &= ~bit;
        store_unlock(store, at);
    }
    return from;
}

uint64_t
store_scan(struct store *store, uint32_t db, struct store_span span,
           uint64_t count, bool all_locked, int64_t wall_ms, store_visit *visit,
           void *context)
{
    struct scan scan = {
        .store = store,
        .db = db,
        .count = count > 0 ? count : 1,
        .looks = max_u64(LOOKS_LEAST, min_u64(count, UINT64_MAX / 10) * 10),
        .wall_ms = wall_ms,
        .visit = visit,
        .context = context,
        .all_locked = all_locked};
    uint64_t at = span.cursor >> 32, from = span.cursor & UINT32_MAX;
    uint32_t end = span.end;

    if (end == 0 || end > store->slot_count) end = store->slot_count;
    /* Go on past the last key, so that the scan ends now. */
    if (store_count(store, db) == scan.count) scan.count++;
    if (store_count(store, db) == 0 && at < end) {
        at = end;
        from = 0;
    }
    scan.is_frozen = !all_locked && !store->is_single && at == 0 && from == 0 &&
                     end == store->slot_count && span.skipped == NULL &&
                     store_count(store, db) < scan.count;
    if (scan.is_frozen) (void)freeze_begin(store, db, &scan.locked);
    while (at < end && !is_enough(&scan)) {
        if (store_is_flushed(store, (uint32_t)at, db) ||
            (span.skipped != NULL && (span.skipped[at / 64] >> at % 64 & 1))) {
            from = 0;
            at++;
            continue;
        }
        from = scan_with_lock(&scan, store, (uint32_t)at, from);
        if (from >= UINT64_C(1) << 32) {
            from = 0;
            at++;
        }
    }
    if (!all_locked && !store->is_single) freeze_end(store, &scan.locked);
    if (at >= store->slot_count) return 0;
    return at << 32 | from;
}

/* A live entry of db in the table, looking on from a random place. */
static struct object *
random_in_table(const struct table *table, uint32_t db, uint64_t dice,
                int64_t wall_ms)
{
    uint32_t n = table->bucket_count * BUCKET_ENTRIES, i;
    uint32_t at = n > 0 ? (uint32_t)(dice % n) : 0;

    for (i = 0; i < n; i++, at = at + 1 == n ? 0 : at + 1) {
        uint64_t entry =
            table->buckets[at / BUCKET_ENTRIES].entry[at % BUCKET_ENTRIES];
        struct object *object = entry_object(entry);

        if (entry != 0 && object_db(object) == db &&
            !object_is_hidden(object, wall_ms)) {
            return object;
        }
    }
    return NULL;
}

static bool
random_in_slot(struct store *store, uint32_t at, uint32_t db, uint64_t dice,
               int64_t wall_ms, struct buf *name)
{
    struct slot *slot = &store->slots[at];
    uint32_t count = slot_table_count(slot), i;

    for (i = 0; i < count; i++) {
        const struct table *table =
            slot_table(slot, (uint32_t)(dice + i) & (count - 1));
        const struct object *object =
            random_in_table(table, db, dice >> 16, wall_ms);
        struct bytes key;

        if (object == NULL || lookup_is_stray(store, at, object)) continue;
        key = object_key(object);
        name->used = 0;
        return buf_add(name, key.data, key.size) == ERR_OK;
    }
    return false;
}

/* Any thread, any locks held: a counter, mixed. */
static uint64_t
roll(struct store *store)
{
    return hash_mix(
        atomic_fetch_add_explicit(&store->dice, 1, memory_order_relaxed),
        store->life.bits);
}

/* A key may have moved to a slot that the search had passed. */
static bool
random_at_one_moment(struct store *store, uint32_t db, uint64_t dice,
                     int64_t wall_ms, struct buf *name)
{
    struct slot_bitmap locked;
    bool found = false;

    (void)freeze_begin(store, db, &locked);
    for (uint32_t at = 0; at < store->slot_count && !found; at++) {
        if (!(locked.words[at / 64] >> at % 64 & 1) ||
            store_is_flushed(store, at, db))
            continue;
        store_reclaim_slot(store, at);
        found = store_slot_keys(store, at, db) > 0 &&
                random_in_slot(store, at, db, dice, wall_ms, name);
    }
    freeze_end(store, &locked);
    return found;
}

bool
store_random(struct store *store, uint32_t db, bool all_locked, int64_t wall_ms,
             struct buf *name)
{
    uint64_t dice = roll(store);
    uint32_t first = (uint32_t)(dice >> 40) & (store->slot_count - 1), i;

    if (store_count(store, db) == 0) return false;
    for (i = 0; i < store->slot_count; i++) {
        uint32_t at = (first + i) & (store->slot_count - 1);
        bool found = false;

        if (store_is_flushed(store, at, db)) continue;
        if (!all_locked) store_lock(store, at);
        if (store_slot_keys(store, at, db) > 0) {
            found = random_in_slot(store, at, db, dice, wall_ms, name);
        }
        if (!all_locked) store_unlock(store, at);
        if (found) return true;
    }
    /* A search of many expired keys must not stop the other threads. */
    return !all_locked && !store->is_single &&
           store_count(store, db) <= LOOKS_LEAST &&
           random_at_one_moment(store, db, dice, wall_ms, name);
}
