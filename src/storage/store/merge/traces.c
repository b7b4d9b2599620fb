#include "storage/store/merge/traces.h"

#include "storage/store/collections/cold_collection.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/causality.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/overwrite.h"
#include "storage/store/shed.h"
#include "storage/types/overlay.h"
#include "storage/version/counter.h"

#define MARKER_PREFIX "\377kula.evicted"

enum { LISTED = 128, MARKER_BYTES = sizeof(MARKER_PREFIX) - 1 + 2 };

/* The tombstone directly follows `newest`, so that any later write wins. It
 * keeps a counter's expiry for the increments that another node adds. */
static void
add_tombstone(struct store *store, struct found found, struct stamp newest,
              struct buf *cells)
{
    const struct object *object = place_object(found.place);
    struct record record;
    struct tail seen;

    record_begin(&record, RECORD_TOMBSTONE, object_db(object),
                 object_key(object),
                 stamp_marked(stamp_next(newest, 0, store->node), true));
    if (causality_of_write(store, &found, 0, &seen) != NULL)
        record.vector = seen.vector;
    if (object_is_counter(object) && object_expiry_ms(object) != 0) {
        record.has_expiry = true;
        record.expire_ms = object_expiry_ms(object);
        record.expire_stamp = record.stamp;
    }
    store_note_stamp(store, record.stamp);
    cell_write(cells, record.stamp, &record);
}

void
traces_add(struct store *store, uint32_t slot, uint64_t hash,
           struct stamp since, struct buf *cells)
{
    struct found found = lookup_by_hash(store, slot, hash);
    struct stamp newest = object_newest(place_object(found.place));

    if (traces_is_needed(newest, since))
        add_tombstone(store, found, newest, cells);
}

void
traces_store(struct store *store, struct buf *cells, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(buf_bytes(cells));
    struct cell cell;

    while (!wire_is_done(&reader) && cell_read(&reader, store, &cell)) {
        store_lock(store, cell.key.slot);
        (void)store_merge(store, &cell.key, &cell.record, wall_ms, NULL);
        store_unlock(store, cell.key.slot);
    }
    buf_deinit(cells);
}

bool
traces_is_floor(const struct record *record)
{
    if (!stamp_is_provisional(record->stamp) || stamp_node(record->stamp) != 0)
        return false;
    if (record->kind == RECORD_FLOOR) return record->db < STORE_DBS;
    return record->kind == RECORD_TOMBSTONE &&
           record->key.size == MARKER_BYTES &&
           memcmp(record->key.data, MARKER_PREFIX, MARKER_BYTES - 2) == 0;
}

/* Return true, and its head, if a floor or marker may replace the entry. */
static bool
is_foldable(struct store *store, const struct store *keys, uint32_t slot,
            const struct store_entry *entry, struct stamp since,
            struct record *head)
{
    return entry->is_tombstone && traces_is_needed(entry->newest, since) &&
           store_head_of(store, slot, entry->hash, 0, head) &&
           !traces_is_floor(head) &&
           policy_may_evict(keys, head->db, head->key, false);
}

/* Entries are listed by hash, so the first ones are a random sample. */
bool
traces_find_floor(struct store *store, const struct store *keys, uint32_t slot,
                  struct stamp since, uint64_t kept, struct record *floor)
{
    struct store_entry entries[LISTED], sample[15];
    uint64_t next = 0, total = 0;
    uint32_t size = 0;

    do {
        uint32_t count =
            store_entries(store, slot, next, LISTED, entries, &next);

        for (uint32_t i = 0; i < count; i++) {
            uint32_t at = size;

            if (!is_foldable(store, keys, slot, &entries[i], since, floor) ||
                total++ >= ARRAY_LEN(sample))
                continue;
            for (;
                 at > 0 && sample[at - 1].newest.bits > entries[i].newest.bits;
                 at--)
                sample[at] = sample[at - 1];
            sample[at] = entries[i];
            size++;
        }
    } while (next != 0 && (total <= kept || size < ARRAY_LEN(sample)));
    if (total <= kept ||
        !store_head_of(store, slot, sample[(size - 1) / 2].hash, 0, floor))
        return false;
    record_begin(
        floor, RECORD_FLOOR, floor->db, bytes_of(NULL, 0),
        stamp_marked(stamp_next(sample[(size - 1) / 2].newest, 0, 0), true));
    floor->slot = slot;
    store_note_stamp(store, floor->stamp);
    return true;
}

void
traces_put_marker(struct store *store, const struct store *keys,
                  const struct record *floor, struct stamp since,
                  int64_t wall_ms, struct buf *changed)
{
    char name[MARKER_BYTES] = MARKER_PREFIX;
    const struct store_key key = store_key(
        store, floor->db, receipts_place_name(name, sizeof(name), floor->slot));
    struct store_entry entries[LISTED];
    struct record record;
    uint64_t next = 0;

    if (key.slot != floor->slot) return; /* a co-location rule matches it */
    record_begin(&record, RECORD_TOMBSTONE, key.db, key.name, floor->stamp);
    (void)store_merge(store, &key, &record, wall_ms, NULL);
    buf_must_add(changed, &key.hash, sizeof(key.hash));
    if (!store_head_of(store, key.slot, key.hash, 0, &record) ||
        !traces_is_floor(&record) || record.stamp.bits < floor->stamp.bits)
        return;
    do {
        uint32_t count =
            store_entries(store, key.slot, next, LISTED, entries, &next);

        for (uint32_t i = 0; i < count; i++) {
            if (entries[i].newest.bits > floor->stamp.bits ||
                !is_foldable(store, keys, key.slot, &entries[i], since,
                             &record) ||
                record.db != key.db)
                continue;
            overwrite_remove(store, key.slot, entries[i].hash);
            buf_must_add(changed, &entries[i].hash, sizeof(uint64_t));
        }
    } while (next != 0);
}

/* Return true if the floor takes some elements, or the expiry, of a newer key.
 */
static bool
is_torn_by(const struct object *object, struct stamp floor)
{
    struct collection *whole, rest;
    bool is_torn;

    if (!object_is_indirect(object)) return false;
    whole = object_indirect(object).collection;
    layout_share(&rest, whole);
    is_torn = overlay_clear(&rest, floor) &&
              (rest.elements.count != whole->elements.count ||
               rest.expire_ms != whole->expire_ms);
    layout_deinit(&rest);
    return is_torn;
}

static void
evict_before_floor(struct store *store, const struct record *floor,
                   bool is_admitted, uint64_t hash, struct buf *cells)
{
    struct found found = lookup_by_hash(store, floor->slot, hash);
    const struct object *object = place_object(found.place);
    struct stamp newest = object_newest(object);
    bool is_cold;

    if (object_db(object) != floor->db ||
        lookup_is_stray(store, floor->slot, object) ||
        !policy_may_evict(store, floor->db, object_key(object),
                          place_has_expiry(found.place)))
        return;
    is_cold = cold_is_cut_by(store, object, floor->stamp);
    if (is_cold) object = cold_fetch(store, &found);
    if (newest.bits <= floor->stamp.bits) {
        add_tombstone(store, found, floor->stamp, cells);
    } else if (object == NULL || is_torn_by(object, floor->stamp) ||
               (!is_admitted && object_is_counter(object) &&
                counter_base_stamp(object_value(object)).bits <=
                    floor->stamp.bits)) {
        add_tombstone(store, found, newest, cells);
    }
    if (is_cold && object != NULL) (void)cold_leave(store, &found);
}

bool
traces_admit_floor(struct store *store, const struct record *floor,
                   struct buf *cells)
{
    bool is_admitted =
        floor->kind == RECORD_FLOOR && policy_evicts_database(store, floor->db);
    struct store_entry entries[LISTED];
    uint64_t next = 0;

    if (floor->stamp.bits <= store_floor(store, floor->slot, floor->db).bits)
        return true;
    do {
        uint32_t count =
            store_entries(store, floor->slot, next, LISTED, entries, &next);

        for (uint32_t i = 0; i < count; i++) {
            if (!entries[i].is_tombstone &&
                (!is_admitted || entries[i].newest.bits > floor->stamp.bits))
                evict_before_floor(store, floor, is_admitted, entries[i].hash,
                                   cells);
        }
    } while (next != 0);
    return is_admitted;
}

bool
traces_are_too_many(const struct store *store, uint64_t *kept)
{
    uint64_t max_bytes = atomic_load(&store->evictor.max_bytes);
    uint64_t receipt_bytes = shed_stats(store).receipt_bytes;
    struct store_ring_stats dead;
    struct store_stats all;

    store_stats(store, &all);
    store_ring_stats(store, &dead);
    all.object_bytes -= min_u64(all.object_bytes, receipt_bytes);
    if (max_bytes == 0 || all.used_bytes < max_bytes - max_bytes / 8 ||
        dead.tombstone_bytes <= receipt_bytes + all.object_bytes / 4)
        return false;
    *kept = all.object_bytes / 4 / store_slot_count(store) * dead.tombstones /
            dead.tombstone_bytes;
    return true;
}
