/*
 * copied.h - replicate RENAME, COPY and MOVE without the elements.
 *
 * An entry normally has only each key's final state. Copies of large
 * collections come before that, in the order in which they were made. Each
 * follows the change sets that its source had got until then. So one entry can
 * add to a set, swap it with another through a third name, and set its expiry.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_COPIED_H
#define CLUSTER_REPLICATION_REPAIR_COPIED_H

#include "storage/store/write_context.h"

struct copied_keys {
    struct store *store;
    /* Return the version that followers have, which will be updated, or NULL if
     * the key is not one of the entry's. */
    uint64_t *(*version_of)(void *self, const struct store_key *key);
    void *self;
};

/* Write the copies whose source the followers have, and remove from the context
 * what they cover. Its changes must still be in order, and the slots locked. */
void copied_write(struct buf *out, struct write_context *context,
                  const struct copied_keys *keys);

#endif
