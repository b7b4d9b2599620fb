#include "replica/partition.h"

#include "replica/replica.h"

enum {
    PARTITION_AFTER_MS = 300, /* a link that is down for less is ignored */
    PARTITION_LINGER_MS = 30 * 1000, /* for hinted handoff and repair */
};

bool
partition_can_bypass(const struct keeper *keeper)
{
    const struct ring_list *list = keeper_list(keeper, 0);
    uint32_t w = replica_w(keeper->replica, list), silent = 0, i;

    /* two disjoint write quorums need stand-ins, or a W below a majority */
    if (keeper->peer_count < list->count && 2 * w > list->count) return false;
    for (i = 0; i < keeper->peer_count; i++) {
        uint32_t health =
            replica_health(keeper->replica, keeper->peers[i].number);

        if (health & PEER_REACHABLE) continue;
        if (!(health & PEER_SILENT)) return true;
        silent++;
    }
    return silent >= w;
}

void
partition_tick(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;

    if (!partition_can_bypass(keeper) || keeper->connected_ms == 0) {
        keeper->connected_ms = keeper->now_ms;
    } else if (keeper->now_ms >= keeper->connected_ms + PARTITION_AFTER_MS) {
        keeper->partitioned_ms = keeper->now_ms + PARTITION_LINGER_MS;
    }
    atomic_store_explicit(&replica->may_be_partitioned,
                          keeper->now_ms < keeper->partitioned_ms,
                          memory_order_relaxed);
}
