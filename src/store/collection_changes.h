/*
 * collection_changes.h - apply change sets from another node or from the log.
 *
 * `changes` is one or more consecutive change sets. The key's slot is locked.
 */
#ifndef STORE_COLLECTION_CHANGES_H
#define STORE_COLLECTION_CHANGES_H

#include "store/replicate.h"

enum changes_fit {
    CHANGES_FIT,     /* they apply, or are here already */
    CHANGES_EARLY,   /* the key is absent or older than their base */
    CHANGES_FOREIGN, /* the key has a version that they do not lead from */
};

/* Tell whether collection_changes_apply() would succeed. `base` receives the
 * stamp that the changes were made on. */
enum changes_fit collection_changes_fit(struct store *store,
                                        const struct store_key *key,
                                        struct bytes changes,
                                        struct stamp *base);
/* Return STORE_STORED, STORE_COVERED, STORE_LACKING or STORE_FULL. */
enum store_outcome collection_changes_apply(struct store *store,
                                            const struct store_key *key,
                                            struct bytes changes,
                                            int64_t wall_ms);

#endif
