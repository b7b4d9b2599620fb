/*
 * gauges.h - the meaning of the gauges that members gossip.
 */
#ifndef TOPOLOGY_GAUGES_H
#define TOPOLOGY_GAUGES_H

#include "topology/scale_policy.h"

/* The scaling signals come first. DATA, FREE and PAYLOAD are in bytes.
 * PAYLOAD is DATA without the index. Release 0.2 sends a TRAFFIC of 0, and
 * relays that of others. */
enum {
    GAUGE_DATA = SCALE_SIGNALS,
    GAUGE_FREE,
    GAUGE_FLAGS,
    GAUGE_PAYLOAD,
    GAUGE_TRAFFIC,
    /* Release 0.4 skips these two. The memory that all its data needs: */
    GAUGE_HELD,
    GAUGE_ROOM, /* what maxmemory leaves for that; 0: there is no limit */
};
enum {
    FLAG_VALID = 1,
    FLAG_SYNCED = 2,
    FLAG_OUT_HOOK = 4,
    FLAG_IN_HOOK = 8,
    FLAG_NO_EVICTION = 16,
    FLAG_OVERFULL = 32, /* store_is_overfull() */
    FLAG_HAS_EVICTED = 64,
};

static inline uint64_t
gauges_pack_traffic(struct scale_traffic traffic)
{
    return traffic.execution | (uint64_t)traffic.hot_percent << 8 |
           (uint64_t)traffic.hot_slot << 16 |
           (uint64_t)traffic.mix.writes << 32 |
           (uint64_t)traffic.mix.gathers << 38 |
           (uint64_t)traffic.mix.transactions << 44 |
           (uint64_t)traffic.mix.gather_slots << 50 |
           (uint64_t)traffic.mix.transaction_slots << 57;
}

static inline struct scale_traffic
gauges_unpack_traffic(uint64_t gauge)
{
    struct scale_mix mix = {gauge >> 32 & 63, gauge >> 38 & 63,
                            gauge >> 44 & 63, gauge >> 50 & 127,
                            (uint8_t)(gauge >> 57)};

    return (struct scale_traffic){(uint8_t)gauge, (uint8_t)(gauge >> 8),
                                  (uint16_t)(gauge >> 16), mix};
}

#endif
