/*
 * gauges.h - the meaning of the gauges that members gossip.
 */
#ifndef CLUSTER_TOPOLOGY_GAUGES_H
#define CLUSTER_TOPOLOGY_GAUGES_H

#include "cluster/topology/scale_policy/scale_policy.h"

/* The scaling signals come first. DATA, FREE and PAYLOAD are in bytes.
 * PAYLOAD is DATA without the index. */
enum {
    GAUGE_DATA = SCALE_SIGNALS,
    GAUGE_FREE,
    GAUGE_FLAGS,
    GAUGE_PAYLOAD,
    GAUGE_TRAFFIC,
    /* The memory that all its data needs: */
    GAUGE_HELD,
    GAUGE_ROOM, /* what maxmemory leaves for that; 0: there is no limit */
};
enum {
    FLAG_VALID = 1,
    FLAG_SYNCED = 2,
    FLAG_OUT_HOOK = 4,
    FLAG_IN_HOOK = 8,
    FLAG_NO_EVICTION = 16,
    FLAG_OVERFULL = 32,       /* store_is_overfull() */
    FLAG_HAS_EVICTED = 64,    /* lately: load_meter.c */
    FLAG_WANTS_ONE_LOG = 128, /* its settings make a divided ring slow */
    FLAG_LOG_REFUSES = 256,   /* writes */
    FLAG_HOLDS_LIMIT = 512,   /* its files' limit is held back: low_limit.h */
};

/* Bits 10 to 15 of the flags hold the weight that the node would derive now, in
 * quarters (weights.h). They are 0 with ring-weight. */
static inline uint64_t
gauges_pack_size(double weight)
{
    return min_u64((uint64_t)(weight * 4), 63) << 10;
}

static inline double
gauges_unpack_size(const uint64_t *gauges)
{
    return (double)(gauges[GAUGE_FLAGS] >> 10 & 63) / 4;
}

/* A node's limits in MiB, above those. */
struct gauge_limits {
    uint32_t memory; /* GAUGE_UNLIMITED without maxmemory */
    uint32_t disk;   /* 0 without a disk tier */
};

enum { GAUGE_UNLIMITED = (1 << 24) - 1 };

static inline uint64_t
gauges_pack_limits(uint64_t memory_bytes, uint64_t disk_bytes)
{
    uint64_t memory =
        memory_bytes > 0 ? max_u64(memory_bytes >> 20, 1) : GAUGE_UNLIMITED;

    return min_u64(memory, GAUGE_UNLIMITED) << 16 |
           min_u64(disk_bytes >> 20, GAUGE_UNLIMITED) << 40;
}

static inline struct gauge_limits
gauges_unpack_limits(const uint64_t *gauges)
{
    return (struct gauge_limits){gauges[GAUGE_FLAGS] >> 16 & GAUGE_UNLIMITED,
                                 (uint32_t)(gauges[GAUGE_FLAGS] >> 40)};
}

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
