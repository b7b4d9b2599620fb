/*
 * The pass over all entries that renews stale marks and measures the protected
 * keys. A change of policy restarts it.
 */
#include "storage/store/eviction/candidates.h"

#include "storage/store/eviction/heat.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/slot.h"

enum {
    STEP_WORK = 8192, /* slots, buckets and objects */
    REST_TICKS = 10,
};

static uint32_t
slot_keys(const struct store *store, uint32_t slot)
{
    return store->slots[slot].used - store_slot_tombstones(store, slot);
}

uint32_t
store_slot_candidates(const struct store *store, uint32_t slot)
{
    return candidates_are_marked(store)
               ? (uint32_t)store->candidates.in_slot[slot]
               : slot_keys(store, slot);
}

static void
measure(struct store *store, const struct object *object)
{
    struct candidate_pass *pass = &store->candidates.pass;

    /* Reading this header could wait for the disk, so assume the mean size. */
    if (mapped_heap_has(store->heads, object)) {
        pass->disk_bytes +=
            store_disk_bytes(store) / max_u64(store_external_count(store), 1);
        return;
    }
    pass->bytes += heap_cell_bytes(object_bytes(object)) +
                   (object_total_bytes(object) - object_bytes(object));
    if (!object_is_stub(object))
        pass->disk_bytes += object_external_bytes(object);
}

/* Return the work done. */
static uint32_t
visit_table(struct store *store, uint32_t slot, struct table *table)
{
    bool is_stale = candidates_are_stale(store);
    bool is_marked = candidates_are_marked(store);
    uint32_t work = table->bucket_count;

    if (is_marked && !is_stale &&
        store_slot_candidates(store, slot) == slot_keys(store, slot))
        return 0;
    for (uint32_t b = 0; b < table->bucket_count; b++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};
            bool is_protected;

            if (place.bucket->entry[i] == 0) continue;
            if (is_stale) (void)candidates_update(store, slot, place);
            is_protected = !(is_marked ? place_is_candidate(place)
                                       : place_has_expiry(place)) &&
                           heat_of(place) != HEAT_TOMBSTONE;
            if (is_protected) measure(store, place_object(place));
            work += is_stale || is_protected;
        }
    }
    return work;
}

bool
candidates_step(struct store *store)
{
    struct candidates *candidates = &store->candidates;
    struct candidate_pass *pass = &candidates->pass;
    uint64_t version = store->policies.version;
    uint32_t work = 0;

    if (pass->version != version)
        *pass = (struct candidate_pass){.version = version};
    while (pass->slot < store->slot_count && work < STEP_WORK) {
        struct table *table;

        if (!store_visit_slot(store, pass->slot)) return false;
        table = slot_table_of(&store->slots[pass->slot], pass->hash);
        work += 1 + visit_table(store, pass->slot, table);
        pass->hash = (pass->hash | UINT64_MAX >> table->depth) + 1;
        store_unlock(store, pass->slot);
        pass->slot += pass->hash == 0;
    }
    if (pass->slot < store->slot_count) return true;
    candidates->protected_bytes = pass->bytes;
    candidates->protected_disk_bytes = pass->disk_bytes;
    candidates->version = version;
    *pass =
        (struct candidate_pass){.version = version, .rest_ticks = REST_TICKS};
    return true;
}

static bool
all_keys_expire(const struct store *store)
{
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (store_count(store, db) > store_count_expires(store, db))
            return false;
    }
    return true;
}

void
candidates_tick(struct store *store)
{
    if (!policy_is_selective(store)) return;
    if (!candidates_are_marked(store) && all_keys_expire(store)) {
        store->candidates.protected_bytes = 0;
        store->candidates.protected_disk_bytes = 0;
        store->candidates.pass = (struct candidate_pass){0};
        return;
    }
    if (store->candidates.pass.rest_ticks > 0 && !candidates_are_stale(store)) {
        store->candidates.pass.rest_ticks--;
    } else {
        (void)candidates_step(store);
    }
}
