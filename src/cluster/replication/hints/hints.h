/*
 * hints.h - the limit on the store in which a node keeps others' writes.
 */
#ifndef CLUSTER_REPLICATION_HINTS_HINTS_H
#define CLUSTER_REPLICATION_HINTS_HINTS_H

#include "cluster/replication/hints/delivery.h"

struct hint_store {
    struct store *store;    /* owned; NULL while it is not needed */
    int64_t empty_since_ms; /* 0: it had hints at the last tick */
    uint64_t max_bytes;
    uint32_t hand; /* the slot that is evicted from next */
    uint64_t hash; /* and where in it */
};

/* What an eviction must know of the hints' delivery. */
struct hint_eviction {
    /* Return false if the slot's hints may go without a trace (traces.h). */
    bool (*needs_traces)(void *context, uint32_t slot);
    void *context;
    struct delivery *delivery;
    int64_t wall_ms;
};

/* Return true if `bytes` fit, after evicting hints as `keys` evicts keys. */
bool hint_store_make_room(struct hint_store *hints, const struct store *keys,
                          size_t bytes, const struct hint_eviction *eviction);
uint64_t hint_store_bytes(const struct hint_store *hints);
/* Return the store, and create it at the first call. */
struct store *hint_store_open(struct hint_store *hints,
                              const struct store *keys);
bool hint_store_fits(const struct hint_store *hints, size_t bytes);

#endif
