/*
 * tree.h - a counted, copy-on-write B+ tree of byte strings.
 *
 * Every collection type is built from this tree. Entries are addressed by rank,
 * and also by key if the user keeps them sorted. Both take O(log n).
 *
 * tree_share() takes a snapshot in O(1). Snapshots roll back failed commands,
 * and let a large value be sent or logged in pieces while it keeps changing.
 * Trees that share nodes may be used by different threads.
 */
#ifndef STORAGE_TYPES_TREE_H
#define STORAGE_TYPES_TREE_H

#include "storage/types/leaf.h"

enum {
    TREE_FANOUT = 31, /* a branch fills 640 bytes */
    TREE_HEIGHT_MAX = 12,
    TREE_LEAF_SORTED = 1024 - sizeof(struct leaf),
    TREE_LEAF_LARGE = 4096 - sizeof(struct leaf),
};

enum tree_shape {
    TREE_KEYS,  /* the entry is the key */
    TREE_PAIRS, /* varint (key size * 2 + a flag) | key | value */
};

struct tree {
    struct tree_node *root; /* NULL: empty */
    uint64_t bytes;         /* of all entries */
    uint32_t count;
    uint16_t leaf_bytes; /* a leaf splits above this, unless it has one entry */
    uint8_t shape;
};

/* A key in two pieces: up to 8 bytes of hash or score, then a name. */
struct tree_key {
    char head[8];
    size_t head_size;
    struct bytes name;
};

struct branch;

/* A position. Any change to the tree invalidates it. */
struct tree_cursor {
    struct branch *branches[TREE_HEIGHT_MAX]; /* from the root down */
    uint8_t at[TREE_HEIGHT_MAX];
    uint32_t depth;
    struct leaf *leaf; /* NULL in an empty tree */
    uint32_t index;    /* may be the leaf's count */
};

struct tree_pair {
    struct bytes key, value;
    bool flag;
};

static inline struct tree
tree_empty(enum tree_shape shape, uint32_t leaf_bytes)
{
    return (struct tree){.leaf_bytes = (uint16_t)leaf_bytes,
                         .shape = (uint8_t)shape};
}

/* A malformed entry gives a truncated pair and is never read past its end. */
struct tree_pair tree_pair_slowly(struct bytes entry);
static inline struct tree_pair
tree_pair(struct bytes entry)
{
    uint8_t lead = entry.size > 0 ? (uint8_t)entry.data[0] : 0x80;
    size_t size = lead / 2u;

    if (UNLIKELY(lead >= 0x80 || size >= entry.size))
        return tree_pair_slowly(entry);
    return (struct tree_pair){{entry.data + 1, size},
                              {entry.data + 1 + size, entry.size - 1 - size},
                              lead & 1};
}

enum { TREE_PAIR_LEAD_MAX = 5 };
/* Encode what precedes a pair's key into `room`. */
struct bytes tree_pair_lead(char room[TREE_PAIR_LEAD_MAX], size_t key_size,
                            bool flag);

/* Empty the tree. Large trees are left to tree_sweep(). */
void tree_clear(struct tree *tree, struct pool *pool);
/* Free about `budget` nodes of cleared trees. Return true if more remain. */
bool tree_sweep(struct pool *pool, uint32_t budget);
struct tree tree_share(const struct tree *tree, struct pool *pool);

/* `rank` may be the count, for appending. */
void tree_seek(const struct tree *tree, uint64_t rank,
               struct tree_cursor *cursor);
/* Position at `key` and return true, or where it belongs and return false. */
bool tree_find(const struct tree *tree, const struct tree_key *key,
               struct tree_cursor *cursor);
uint64_t tree_rank(const struct tree_cursor *cursor);
/* Move to the neighbouring entry, which must exist. */
void tree_step_slowly(struct tree_cursor *cursor, bool is_reverse);
static inline void
tree_step(struct tree_cursor *cursor, bool is_reverse)
{
    uint32_t index = is_reverse ? cursor->index - 1 : cursor->index + 1;

    if (LIKELY(index < cursor->leaf->node.count)) {
        cursor->index = index;
    } else {
        tree_step_slowly(cursor, is_reverse);
    }
}

static inline struct bytes
tree_entry(const struct tree_cursor *cursor)
{
    return leaf_entry(cursor->leaf, cursor->index);
}

/* One byte of the value whose key is a big-endian u32. */
struct tree_probe {
    uint32_t number, offset;
    uint8_t byte; /* the result; 0 if the entry is absent or shorter */
};

enum { TREE_PROBES_MAX = 64 };
/* Read the bytes together, so that their cache misses overlap. All keys must be
 * such numbers, except that one may be empty. */
void tree_probe(const struct tree *tree, struct tree_probe *probes,
                uint32_t count);

/* Insert the concatenation of `parts` before the cursor. Return false without
 * memory, which only happens to entries above POOL_MUST_BYTES / 2. The entries
 * are then unchanged. */
WARN_UNUSED bool tree_insert(struct tree *tree, struct pool *pool,
                             struct tree_cursor *cursor,
                             const struct bytes *parts, uint32_t count);
/* Truncate or extend the entry at the cursor, and return its bytes for writing.
 * Its key must not change. Return NULL as tree_insert() returns false. */
WARN_UNUSED char *tree_resize(struct tree *tree, struct pool *pool,
                              struct tree_cursor *cursor, size_t size);
/* Remove `count` entries from the cursor on. They must exist. */
void tree_remove(struct tree *tree, struct pool *pool,
                 struct tree_cursor *cursor, uint64_t count);

/* Move the tree's nodes out of the slabs that the pool's heap is evacuating,
 * from the leaf that has *rank on. Shared nodes stay. Each node visited costs
 * one of *budget. Return true at the end of the tree; otherwise *rank is where
 * to continue. */
bool tree_evacuate(struct tree *tree, struct pool *pool, uint64_t *rank,
                   int64_t *budget);

/* Check counts and sizes, and the order if `is_sorted`. */
bool tree_ok(const struct tree *tree, bool is_sorted);

#endif
