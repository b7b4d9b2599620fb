/*
 * pool.h - memory for the collections of one store.
 *
 * A store's pool takes its blocks from the store's heap, so that maxmemory
 * covers them and they can be defragmented. It also queues large trees, which
 * are freed a piece at a time (tree_sweep). Any thread that may use the heap
 * may call these functions.
 */
#ifndef STORAGE_TYPES_POOL_H
#define STORAGE_TYPES_POOL_H

#include "base/hash.h"
#include "base/lock.h"
#include "storage/object/heap.h"

/* Requests up to this size cannot fail. */
enum { POOL_MUST_BYTES = HEAP_BLOCK_MUST_BYTES };

struct pool {
    const struct hash_key *hash_key; /* borrowed; orders hashed elements */
    struct heap *heap; /* borrowed; NULL: use the general allocator */
    _Atomic int64_t bytes;
    _Atomic int64_t shield_bytes, mark_bytes; /* see layout_count_shields() */
    /* A collection that is known by its address, and must not move; or NULL. */
    const struct collection *_Atomic anchored;
    struct lock lock;
    void **garbage; /* owned */
    _Atomic uint32_t garbage_count;
    uint32_t garbage_room;
};

void pool_init(struct pool *pool, const struct hash_key *hash_key);
/* All blocks must have been given back. */
void pool_deinit(struct pool *pool);
uint64_t pool_bytes(const struct pool *pool);

/* Round a size up to what a block of that size occupies. */
size_t pool_good_size(const struct pool *pool, size_t size);
/* Like realloc. `had` is the size of `old`, or 0. Return NULL, leaving `old`
 * intact, if a size above POOL_MUST_BYTES is not available. */
WARN_UNUSED void *pool_resize(struct pool *pool, void *old, size_t had,
                              size_t size);
/* Zeroed; at most POOL_MUST_BYTES. */
void *pool_take(struct pool *pool, size_t size);
void pool_give(struct pool *pool, void *block, size_t size);

void pool_push_garbage(struct pool *pool, void *block);
/* Return NULL if the queue is empty. */
void *pool_pop_garbage(struct pool *pool);

#endif
