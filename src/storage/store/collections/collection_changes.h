/*
 * collection_changes.h - apply change sets from another node or from the log.
 *
 * `changes` is one or more consecutive change sets. The key's slot is locked.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_CHANGES_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_CHANGES_H

#include "storage/store/replicate.h"
#include "storage/types/change_set.h"

/* Return STORE_STORED, STORE_COVERED, STORE_LACKING or STORE_FULL. */
enum store_outcome collection_changes_apply(struct store *store,
                                            const struct store_key *key,
                                            struct bytes changes,
                                            int64_t wall_ms);
/* The same for `set`. It may also apply change sets from the start of `rest`,
 * each of which was made on the result of the one before, and skips those. */
enum store_outcome collection_changes_apply_from(struct store *store,
                                                 const struct store_key *key,
                                                 const struct change_set *set,
                                                 struct wire_reader *rest,
                                                 int64_t wall_ms);

#endif
