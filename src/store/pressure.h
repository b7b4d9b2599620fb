/*
 * pressure.h - memory pressure in a ring, where only a slot's primary evicts.
 * No slot lock may be held during these calls.
 */
#ifndef STORE_PRESSURE_H
#define STORE_PRESSURE_H

#include "store/store.h"

struct store_pressure {
    uint64_t max_bytes;
    uint64_t evicted_bytes; /* for this node's own needs, since the last call */
    uint64_t short_bytes;   /* still needed, and left to the other primaries */
};

/* Make room for the copies that have arrived, and report the pressure. */
struct store_pressure store_relieve(struct store *store, int64_t wall_ms);
/* While eviction is deferred, store_make_room evicts nothing and admits writes
 * up to an eighth above maxmemory; the caller must have short_bytes evicted.
 * The store defers by itself when its own slots have no candidates. */
void store_defer_eviction(struct store *store, bool is_deferred);
/* Return true if copies have taken this node an eighth above maxmemory, and no
 * key can be evicted or moved to disk. */
bool store_is_overfull(const struct store *store);

#endif
