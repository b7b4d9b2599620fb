#include "replication/hints/hints.h"

#include "store/overwrite.h"
#include "store/policy.h"

enum { EVICT_ENTRIES = 64, EVICT_SLOTS = 1024 };

uint64_t
hint_store_bytes(const struct hint_store *hints)
{
    struct store_stats stats = {0};

    if (hints->store != NULL) store_stats(hints->store, &stats);
    return stats.object_bytes;
}

struct store *
hint_store_open(struct hint_store *hints, const struct store *keys)
{
    if (hints->store == NULL) hints->store = store_new_like(keys);
    return hints->store;
}

bool
hint_store_fits(const struct hint_store *hints, size_t bytes)
{
    return hint_store_bytes(hints) + bytes <= hints->max_bytes;
}

/* Return true if the slot had any hint. */
static bool
evict_from(struct store *store, const struct store *keys, uint32_t slot)
{
    struct store_entry entries[EVICT_ENTRIES];
    struct record record;
    uint64_t next;
    uint32_t count;

    store_lock(store, slot);
    count = store_entries(store, slot, 0, EVICT_ENTRIES, entries, &next);
    for (uint32_t i = 0; i < count; i++) {
        if (store_head_of(store, slot, entries[i].hash, 0, &record) &&
            policy_may_evict(keys, record.db, record.key,
                             record.expire_ms != 0))
            overwrite_remove(store, slot, entries[i].hash);
    }
    store_unlock(store, slot);
    return count > 0;
}

bool
hint_store_make_room(struct hint_store *hints, const struct store *keys,
                     size_t bytes)
{
    uint32_t slot_count = store_slot_count(keys), visited = 0;

    (void)hint_store_open(hints, keys);
    if (hint_store_fits(hints, bytes)) return true;
    if (bytes > hints->max_bytes || !policy_evicts_some(keys)) return false;
    for (uint32_t i = 0; i < slot_count && visited < EVICT_SLOTS; i++) {
        hints->hand = (hints->hand + 1) % slot_count;
        if (!evict_from(hints->store, keys, hints->hand)) continue;
        visited++;
        if (hint_store_fits(hints, bytes)) return true;
    }
    return false;
}
