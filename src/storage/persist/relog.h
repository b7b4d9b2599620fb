/*
 * relog.h - write a large collection to the log again, a piece at a time.
 *
 * The pieces come from a snapshot, or from the log if the collection is cold.
 * Changes made meanwhile are logged between them as usual, and recovery applies
 * those after the last piece. One collection is written at a time, by the
 * thread that compacts the log.
 */
#ifndef STORAGE_PERSIST_RELOG_H
#define STORAGE_PERSIST_RELOG_H

#include "storage/store/store.h"

/* Return true if the object is too large to be logged at once. In that case it
 * is started here, unless another is under way, and the caller tries again
 * after relog_step() has returned true. The slot is locked. */
bool relog_defer(struct store *store, uint32_t slot, struct object *object);
/* Copy a cold collection's pieces at once. Return the bytes appended, or 0 if
 * one is unreadable or the log missed it. The slot is locked. */
uint64_t relog_cold(struct store *store, const struct store_key *key,
                    struct object *object);
/* Write about `bytes` more and add them to *written. Return true if nothing is
 * under way any more. No slot lock may be held. */
bool relog_step(struct store *store, uint64_t bytes, uint64_t *written);

#endif
