/*
 * The memory that eviction cannot free, from the store's counts and the last
 * pass of candidates_pass.c.
 */
#include "storage/store/eviction/policy.h"

#include "storage/store/eviction/candidates.h"
#include "storage/store/shed.h"

uint64_t
policy_protected_bytes(const struct store *store)
{
    uint64_t keys = 0, evictable = 0;
    struct store_stats stats;

    if (!policy_is_selective(store)) return 0;
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        keys += store_count(store, db);
        evictable += store_count_expires(store, db);
    }
    if (candidates_are_marked(store)) {
        int64_t marked = store->candidates.count;

        evictable = marked > 0 ? (uint64_t)marked : 0;
    }
    if (evictable >= keys) return 0;
    store_stats(store, &stats);
    stats.object_bytes -= min_u64(stats.object_bytes, shed_lent_bytes(store));
    /* A pass can take minutes. A node that has evicted all it can needs none.
     */
    if (evictable > 0 || candidates_are_stale(store))
        stats.object_bytes =
            min_u64(stats.object_bytes, store->candidates.protected_bytes);
    return stats.object_bytes +
           (uint64_t)store->table_bytes / keys * (keys - evictable);
}

uint64_t
policy_protected_disk_bytes(const struct store *store)
{
    return policy_is_selective(store) ? store->candidates.protected_disk_bytes
                                      : 0;
}

uint64_t
policy_unevictable_bytes(const struct store *store)
{
    struct store_stats stats;
    uint64_t kept;

    store_stats(store, &stats);
    kept = policy_evicts_some(store) ? policy_protected_bytes(store)
                                     : stats.object_bytes + stats.table_bytes;
    if (kept == 0) return 0;
    if (!policy_evicts_some(store))
        kept -= min_u64(kept, shed_lent_bytes(store));
    return kept + stats.used_bytes -
           min_u64(stats.used_bytes, stats.heap_bytes + stats.table_bytes);
}
