/*
 * census.h - figures about a database's keys, for DBSIZE and INFO.
 *
 * Monitoring must not wait for a slow command, so these functions read counters
 * or skip locked slots. The caller has no slot locked.
 */
#ifndef STORAGE_STORE_CENSUS_H
#define STORAGE_STORE_CENSUS_H

#include "storage/store/reclaim.h"

/* Count the keys in these slots, apart from flushed ones. Leaving out strays
 * (moving.h) takes their slot's lock. If that is busy, they count unless
 * `may_wait`. */
uint64_t census_count(struct store *store, uint32_t db,
                      const struct slot_bitmap *slots, bool may_wait);
/* The same for all slots at one moment, while no keys are moving. Until a
 * ring's flush of this database has been reclaimed, that takes their locks, and
 * so needs `may_wait`. */
uint64_t census_count_all(struct store *store, uint32_t db, bool may_wait);
/* Estimate the mean TTL of the keys that have one. Return 0 without samples. */
double census_mean_ttl_ms(struct store *store, uint32_t db, int64_t wall_ms);

#endif
