/*
 * digest.h - a hash of one key's RDB items that does not depend on encodings.
 */
#ifndef CTL_MIGRATE_DIGEST_H
#define CTL_MIGRATE_DIGEST_H

#include "storage/rdb/item.h"

/* Zeroed memory is an absent key. KEY starts again. */
struct digest {
    bool exists;
    enum value_type type;
    int64_t expire_ms;
    uint64_t sum;
    uint64_t deliveries; /* a stream's consumers, delivery counts and times */
    const char *problem; /* why it cannot be compared */
    uint64_t rank, group, consumer;
};

void digest_add(struct digest *digest, const struct rdb_item *item);

#endif
