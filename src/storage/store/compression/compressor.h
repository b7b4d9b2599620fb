/*
 * compressor.h - the hand that compresses the values which were left plain.
 * No slot may be locked.
 */
#ifndef STORAGE_STORE_COMPRESSION_COMPRESSOR_H
#define STORAGE_STORE_COMPRESSION_COMPRESSOR_H

#include "storage/store/compression/plain.h"

/* Advance the hand at its usual pace: a tick allows the work, and steps do it
 * until one returns false. They take the evictor's lock. */
void compressor_tick(struct store *store);
bool compressor_step(struct store *store);

/* Return true if hurrying the hand may free memory. */
static inline bool
compressor_is_due(const struct store *store)
{
    return store->compression.unswept_slots > 0 && plain_is_compressing(store);
}

/* Return true if it is due, and its last steps have saved something. */
static inline bool
compressor_is_gaining(const struct store *store)
{
    return compressor_is_due(store) && !store->compression.is_in_vain;
}

/* ---- These need the evictor's lock. ---- */

/* While it is due, look at about `budget` bytes. Return the bytes saved. */
uint64_t compressor_hurry(struct store *store, uint64_t budget);
/* Tell the hand that memory is full, or has ample space again. `can_evict`
 * says whether eviction has any candidate. See enum hot_share. */
void compressor_note_full(struct store *store, bool can_evict);
void compressor_note_space(struct store *store);

#endif
