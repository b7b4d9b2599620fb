/*
 * digests.h - the upper levels of the Merkle tree: the root and groups of
 * slots.
 *
 * These functions run on any worker and take the slot locks themselves.
 */
#ifndef REPAIR_DIGESTS_H
#define REPAIR_DIGESTS_H

#include "replica/replica.h"

enum digests_form { DIGESTS_ROOT = 0, DIGESTS_GROUPS = 1 };

enum digests_status {
    DIGESTS_EQUAL_SETTLED = 0,
    DIGESTS_EQUAL = 1,
    DIGESTS_DIFFER = 2,
    DIGESTS_LISTS_DIFFER = 3,
};

/* The root covers the slots whose first owner is `asker` and that `other` owns
 * too. */
static inline bool
digests_in_root(const struct ring_list *list, uint32_t asker, uint32_t other)
{
    return list->count > 0 && list->owners[0] == asker &&
           ring_list_owns(list, other);
}

/* Combine the digests of those slots, after advancing their clocks to `learn`.
 */
uint64_t digests_root(struct replica *replica, const struct ring_map *map,
                      uint32_t asker, uint32_t other, struct stamp learn);
/* Append the answer to a DIGESTS frame to `out`. Return false if the frame is
 * malformed. */
bool digests_answer(struct replica *replica, uint32_t from,
                    struct bytes payload, struct buf *out);

#endif
