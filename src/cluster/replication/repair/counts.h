/*
 * counts.h - totals of a node's repairs. Any thread may read them.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_COUNTS_H
#define CLUSTER_REPLICATION_REPAIR_COUNTS_H

#include <stdint.h>

struct repair_counts {
    _Atomic uint64_t keys_sent, record_bytes; /* as a primary */
    _Atomic uint64_t slots_differing, keys_received, keys_removed;
    _Atomic uint32_t sinks; /* copies that are being repaired now */
};

#endif
