/* Undoing a refused write when the previous value is on disk. */
#include "cluster.h"
#include "replica/tenure_history.h"
#include "support/case.h"
#include "unit/persist/tier_bed.h"

CASE(cold_undo, a_refused_write_does_not_remove_a_cold_collection)
{
    struct store *store;
    struct store_key key;
    struct store_sight sight;
    struct bed bed;
    uint32_t i;

    cluster_begin(3);
    store = cluster_coord(1)->store;
    key = store_key(store, 0, bytes_str(cluster_key(1)));
    bed_begin(&bed, store);
    for (i = 0; i < 3000; i++) {
        cluster_send(1, "HSET %s %u %0100u", cluster_key(1), i, i);
        cluster_deliver_all();
        EXPECT_TEXT(cluster_replies(1), ":1");
        (void)disk_work(bed.disk, bed.log, bed.now_ms);
    }
    (void)bed_send_away(&bed, &key);
    while (store_tier_is_busy(store)) {
        disk_tier_step(store, 1);
        (void)disk_work(bed.disk, bed.log, bed.now_ms);
    }
    cr_assert(store_look(store, &key, cluster_world()->wall_ms, &sight));
    cr_assert(sight.record.is_header);

    replica_note_disk(cluster_coord(2)->replica, true);
    replica_note_disk(cluster_coord(3)->replica, true);
    cluster_send(1, "SET %s new XX", cluster_key(1));
    cluster_deliver_all();
    /* Only the header was at hand, which cannot be put back. */
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "new");
    cluster_end();
    bed_end(&bed);
}
