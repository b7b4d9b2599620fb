/*
 * postponed.h - new values that wait for their compression.
 *
 * A ring applies writes under one lock for each node, before it confirms them.
 * Compressing there would keep every other thread and the client waiting. The
 * queue only names the keys, so they may change or go meanwhile.
 *
 * All functions are thread-safe.
 */
#ifndef STORAGE_STORE_COMPRESSION_POSTPONED_H
#define STORAGE_STORE_COMPRESSION_POSTPONED_H

#include "base/base.h"

struct store;

struct postponed_value {
    uint64_t hash;
    uint32_t slot, bytes;
};

/* The waiting values do not count against maxmemory, or writes would evict keys
 * for space that is about to be freed. */
uint64_t postponed_bytes(const struct store *store);
/* Return false if the queue is full. */
bool postponed_add(struct store *store, struct postponed_value value);
/* Remove the oldest values, up to `most` and about `bytes`. Return how many. */
uint32_t postponed_take(struct store *store, struct postponed_value *values,
                        uint32_t most, uint64_t bytes);
/* Return true if writers must help, or the queue would soon be full. */
bool postponed_is_behind(const struct store *store);

#endif
