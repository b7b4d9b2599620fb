/*
 * sibling_set.h - merge the concurrent writes of a key.
 *
 * Two sets merge to their union, without the writes that another write has
 * seen. Strings sort before deletions, and newer before older. The first is the
 * main write, which clients see.
 */
#ifndef STORAGE_STORE_MERGE_SIBLING_SET_H
#define STORAGE_STORE_MERGE_SIBLING_SET_H

#include "storage/object/siblings.h"

/* Large enough for the union of two normalized sets. */
struct sibling_set {
    struct cells all[2 * SIBLINGS_MAX];
    uint32_t count;
};

void sibling_set_add(struct sibling_set *set, const struct cells *cells);
/* `encoded` must pass siblings_ok. */
void sibling_set_add_encoded(struct sibling_set *set, struct bytes encoded);
/* Sort the set and drop the writes that another has seen, that are at or below
 * the floor, or that exceed the limits. Return how many exceeded the limits. */
uint32_t sibling_set_normalize(struct sibling_set *set, struct stamp floor);
/* Ignores the vectors. */
bool sibling_set_equal(const struct sibling_set *a,
                       const struct sibling_set *b);
/* Encode all but the main write. */
void sibling_set_encode(const struct sibling_set *set, struct buf *out);

#endif
