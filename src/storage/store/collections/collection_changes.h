/*
 * collection_changes.h - apply change sets from another node or from the log.
 *
 * `changes` is one or more consecutive change sets. The key's slot is locked.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_CHANGES_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_CHANGES_H

#include "storage/store/replicate.h"

/* Return STORE_STORED, STORE_COVERED, STORE_LACKING or STORE_FULL. */
enum store_outcome collection_changes_apply(struct store *store,
                                            const struct store_key *key,
                                            struct bytes changes,
                                            int64_t wall_ms);

#endif
