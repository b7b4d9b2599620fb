/*
 * excerpt.h - a key's value, or the part of it that one command needs, as bytes
 * for a node that does not own the key.
 *
 *     absent       nothing
 *     string       u8 0 | u8 1 raw, 2 text | i64 expiry | the bytes
 *     collection   u8 enum value_type | u8 0 | i64 expiry | operations
 *
 * It has no version. The key's slot must be locked.
 */
#ifndef STORE_EXCERPT_H
#define STORE_EXCERPT_H

#include "base/buf.h"
#include "store/store.h"

struct collection;

/* A partial excerpt keeps the key's type. It has `ends` elements from each end
 * of a list, set or sorted set, at least one element of another collection, and
 * nothing of a string. */
struct excerpt_range {
    uint64_t ends;       /* 0: the whole value */
    struct bytes member; /* of a set; included if it exists */
};

/* Return false without memory, or if the value cannot be read. */
WARN_UNUSED bool excerpt_write(struct store *store, const struct store_key *key,
                               const struct excerpt_range *range,
                               int64_t wall_ms, struct buf *out);
/* Give the key this value. The caller undoes that before it unlocks the slot.
 * Return false without memory, or if the excerpt is malformed. */
WARN_UNUSED bool excerpt_put(struct store *store, const struct store_key *key,
                             struct bytes excerpt, int64_t wall_ms);
/* Return the type of an excerpt that is not empty. It is not validated. */
enum value_type excerpt_type(struct bytes excerpt);
/* Add its elements to a collection of that type. Fails as excerpt_put(). */
WARN_UNUSED bool excerpt_load(struct collection *collection,
                              struct bytes excerpt);

#endif
