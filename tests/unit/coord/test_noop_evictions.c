/* Pipelined writes that change nothing, where evictions make owners differ. */
#include "cluster.h"

enum { ALL = 1 << 1 | 1 << 2 | 1 << 3 };

CASE(noop_evictions, nothing_is_pipelined_in_a_slot_that_evicts_young_keys)
{
    for (int64_t age_ms = 59 * 1000; age_ms <= 61 * 1000; age_ms += 2000) {
        struct store *store;
        const char *key;
        int64_t written_ms;
        uint32_t slot;

        cluster_begin(3);
        store = cluster_coord(1)->store;
        key = cluster_key(1);
        slot = world_slot(cluster_world(), key);
        written_ms = cluster_world()->wall_ms - age_ms;
        store_lock(store, slot);
        store_raise_evicted(store, slot,
                            stamp_next(STAMP_NEVER, written_ms, 1));
        store_unlock(store, slot);
        world_put(cluster_world(), 1, ALL, key, "v");
        cluster_send(1, "SETNX %s w", key);
        cr_expect(eq(int, cluster_send(1, "DEL %s", key)->step,
                     age_ms < 60 * 1000 ? STEP_RETRY : STEP_COPIES));
        cluster_run(50);
        EXPECT_TEXT(cluster_replies(1), ":0 :1");
        cluster_end();
    }
}

/* The other owners still have a version from before the tenure. */
CASE(noop_evictions, an_outdated_record_does_not_fail_them)
{
    const char *key;

    cluster_begin(3);
    key = cluster_key(1);
    for (uint32_t i = 1; i <= 3; i++) {
        struct store *store = cluster_coord(i)->store;
        struct store_key own = store_key(store, 0, bytes_str(key));
        struct record record;

        record_begin(&record, RECORD_VALUE, 0, own.name,
                     stamp_next(STAMP_NEVER, WALL - 1000, 2));
        record.value = bytes_str("old");
        store_lock(store, own.slot);
        cr_assert(store_merge(store, &own, &record, WALL, NULL) ==
                  STORE_STORED);
        store_unlock(store, own.slot);
    }
    world_put(cluster_world(), 1, 0, key, "new");
    cluster_send(1, "SETNX %s w", key);
    cluster_send(1, "SETNX %s w", key);
    cluster_send(1, "APPEND %s w", key);
    cluster_run(50);
    EXPECT_TEXT(cluster_replies(1), ":0 :0 :4");
    cluster_end();
}
