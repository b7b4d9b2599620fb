/*
 * leaf.h - a packed array of byte strings: the leaves of a tree.
 *
 *     u16 start[count] | entry 0 | entry 1 | ...
 *
 * Starts are little endian and count from entry 0. An entry ends where the next
 * begins. These bytes are also the stored form of a small collection.
 */
#ifndef STORAGE_TYPES_LEAF_H
#define STORAGE_TYPES_LEAF_H

#include "storage/types/pool.h"

enum { LEAF_ENTRIES_MAX = 128 };

/* The start of a leaf or a branch. A node with several references is
 * immutable. One with none is borrowed and is never freed. */
struct tree_node {
    alignas(8) _Atomic uint32_t refs;
    uint16_t count;
    uint8_t height; /* 0: a leaf */
};

struct leaf {
    struct tree_node node;
    uint32_t size; /* of `bytes` */
    uint32_t room; /* of the allocation, this header included */
    char *bytes;   /* directly behind the header, unless borrowed */
};

static inline bool
tree_node_is_private(const struct tree_node *node)
{
    return atomic_load_explicit(&node->refs, memory_order_acquire) == 1;
}

/* Drop one reference. Return true if the caller must free the node. */
static inline bool
tree_node_unref(struct tree_node *node)
{
    uint32_t refs = atomic_load_explicit(&node->refs, memory_order_acquire);

    if (refs <= 1) return refs == 1;
    return atomic_fetch_sub(&node->refs, 1) == 1;
}

/* `index` may be the count. */
static inline uint32_t
leaf_start(const struct leaf *leaf, uint32_t index)
{
    if (index == leaf->node.count) return leaf->size - 2 * index;
    return (uint32_t)bytes_little(leaf->bytes + 2 * (size_t)index, 2);
}

static inline struct bytes
leaf_entry(const struct leaf *leaf, uint32_t index)
{
    uint32_t start = leaf_start(leaf, index);

    return bytes_of(leaf->bytes + 2 * (size_t)leaf->node.count + start,
                    leaf_start(leaf, index + 1) - start);
}

/* Make `leaf` a view of `bytes`. Check untrusted bytes with leaf_is_valid(). */
void leaf_borrow(struct leaf *leaf, struct bytes bytes, uint32_t count);
bool leaf_is_valid(const struct leaf *leaf);
void leaf_release(struct pool *pool, struct leaf *leaf);

/* Return a private leaf with the same entries and capacity for `size` bytes. It
 * replaces the caller's reference. `leaf` NULL gives an empty one. Return NULL
 * without memory; `leaf` is then unchanged. */
WARN_UNUSED struct leaf *leaf_reserve(struct pool *pool, struct leaf *leaf,
                                      size_t size);

/* The following need a private leaf with enough capacity. The first two return
 * the entry's bytes, of which the new ones are uninitialised. */
char *leaf_insert(struct leaf *leaf, uint32_t index, uint32_t size);
char *leaf_resize(struct leaf *leaf, uint32_t index, uint32_t size);
void leaf_remove(struct leaf *leaf, uint32_t index, uint32_t count);
/* Append the entries of `from`, starting at `index`. */
void leaf_append(struct leaf *leaf, const struct leaf *from, uint32_t index);

#endif
