/*
 * loss_context.h - tells the store's listener which command has found a key
 * expired. The slot must be locked.
 */
#ifndef STORAGE_STORE_LOSS_CONTEXT_H
#define STORAGE_STORE_LOSS_CONTEXT_H

#include "storage/store/store.h"

/* Set it back to NULL before the slot is unlocked. */
void store_set_loss_context(struct store *store, uint32_t slot, void *context);
void *store_loss_context(const struct store *store, uint32_t slot);

#endif
