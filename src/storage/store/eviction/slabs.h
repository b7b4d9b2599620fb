/*
 * slabs.h - empty sparse slabs by moving their objects. The caller holds the
 * evictor's lock, and no slot.
 */
#ifndef STORAGE_STORE_EVICTION_SLABS_H
#define STORAGE_STORE_EVICTION_SLABS_H

#include "storage/store/state.h"

/* Empty the sparsest slab. Return false if that gained nothing. */
bool slabs_empty_one(struct store *store);
/* Empty up to `bytes` of slabs, if much of the heap is free cells. */
void slabs_gather(struct store *store, uint64_t bytes);
/* For the tick: return the slabs that compression has freed to the system, once
 * they have stayed idle for some seconds. */
void slabs_return_saved(struct store *store);

#endif
