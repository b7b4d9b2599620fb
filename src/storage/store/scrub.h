/*
 * scrub.h - the routine check of a slot.
 */
#ifndef STORAGE_STORE_SCRUB_H
#define STORAGE_STORE_SCRUB_H

#include "storage/store/store.h"

/* Like store_scrub_slot(), but leave the disk tier's paged headers untouched.
 * If the slot has any, its digest is checked only after other damage is found.
 */
bool scrub_resident(struct store *store, uint32_t slot, uint64_t *bytes_read);

#endif
