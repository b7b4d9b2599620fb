#include "cluster/replication/hints/hints.h"

#include "storage/store/eviction/policy.h"
#include "storage/store/merge/traces.h"
#include "storage/store/overwrite.h"
#include "storage/types/layout.h"

enum { EVICT_ENTRIES = 64, EVICT_STEPS = 1024 };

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

/* A hash whose fields all expire has an expiry, but no TTL. */
static bool
has_ttl(const struct record *record)
{
    return record->expire_ms != 0 &&
           (record->source == NULL || record->source->expire_ms != 0);
}

/* Evict some hints at the hand. Return true if there were any. */
static bool
evict_some(struct hint_store *hints, const struct store *keys,
           const struct hint_eviction *eviction)
{
    struct store_entry entries[EVICT_ENTRIES];
    struct store *store = hints->store;
    uint32_t slot = hints->hand, count;
    struct buf traces = {0};
    struct record record;
    bool needs_traces;

    store_lock(store, slot);
    count = store_entries(store, slot, hints->hash, EVICT_ENTRIES, entries,
                          &hints->hash);
    needs_traces = count > 0 && eviction->needs_traces(eviction->context, slot);
    for (uint32_t i = 0; i < count; i++) {
        if (!store_head_of(store, slot, entries[i].hash, 0, &record) ||
            !policy_may_evict(keys, record.db, record.key, has_ttl(&record)))
            continue;
        if (needs_traces && traces_is_needed(entries[i].newest, STAMP_NEVER)) {
            if (entries[i].is_tombstone) continue;
            traces_add(store, slot, entries[i].hash, STAMP_NEVER, &traces);
        }
        overwrite_remove(store, slot, entries[i].hash);
    }
    store_unlock(store, slot);
    traces_store(store, &traces, eviction->wall_ms);
    return count > 0;
}

/* Tombstones may take half of the store, unless nothing else makes space. */
static void
fold_tombstones(const struct hint_store *hints, const struct store *keys,
                bool is_stuck, const struct hint_eviction *eviction)
{
    struct store *store = hints->store;
    uint32_t slot = hints->hand;
    struct store_ring_stats stats;
    struct record floor;

    store_ring_stats(store, &stats);
    if ((!is_stuck && stats.tombstone_bytes <= hints->max_bytes / 2) ||
        !eviction->needs_traces(eviction->context, slot))
        return;
    store_lock(store, slot);
    if (traces_find_floor(store, keys, slot, STAMP_NEVER, 0, &floor)) {
        struct buf changed = {0};

        if (policy_evicts_database(keys, floor.db)) {
            store_raise_floor(store, slot, floor.db, floor.stamp,
                              eviction->wall_ms);
        } else {
            traces_put_marker(store, keys, &floor, STAMP_NEVER,
                              eviction->wall_ms, &changed);
        }
        buf_deinit(&changed);
        delivery_note(eviction->delivery, slot, 0);
    }
    store_unlock(store, slot);
}

bool
hint_store_make_room(struct hint_store *hints, const struct store *keys,
                     size_t bytes, const struct hint_eviction *eviction)
{
    uint32_t slot_count = store_slot_count(keys), steps = 0;
    uint64_t least;

    (void)hint_store_open(hints, keys);
    if (hint_store_fits(hints, bytes)) return true;
    if (bytes > hints->max_bytes || !policy_evicts_some(keys)) return false;
    least = hint_store_bytes(hints);
    /* Two laps that free nothing end it. In the second, it counts as stuck. */
    for (uint32_t passed = 0;
         passed <= 2 * slot_count && steps < EVICT_STEPS;) {
        if (hints->hash == 0) {
            hints->hand = (hints->hand + 1) % slot_count;
            passed++;
        }
        if (!evict_some(hints, keys, eviction)) continue;
        steps++;
        if (policy_evicts_all(keys) ||
            (hints->hash == 0 && policy_has_allkeys(keys)))
            fold_tombstones(hints, keys,
                            steps > EVICT_STEPS / 2 || passed > slot_count,
                            eviction);
        if (policy_evicts_all(keys) || hint_store_bytes(hints) < least)
            passed = 0;
        least = min_u64(least, hint_store_bytes(hints));
        if (hint_store_fits(hints, bytes)) return true;
    }
    return false;
}
