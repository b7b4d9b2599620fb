#include "storage/types/pool.h"

#include "base/memory.h"

#include <string.h>

void
pool_init(struct pool *pool, const struct hash_key *hash_key)
{
    *pool = (struct pool){.hash_key = hash_key};
}

void
pool_deinit(struct pool *pool)
{
    ASSERT(pool->garbage_count == 0 && pool->bytes == 0);
    mem_free(pool->garbage);
}

uint64_t
pool_bytes(const struct pool *pool)
{
    return (uint64_t)atomic_load_explicit(&pool->bytes, memory_order_relaxed);
}

static void
count(struct pool *pool, int64_t bytes)
{
    atomic_fetch_add_explicit(&pool->bytes, bytes, memory_order_relaxed);
}

size_t
pool_good_size(const struct pool *pool, size_t size)
{
    return pool->heap != NULL ? heap_block_bytes(pool->heap, size)
                              : mem_good_size(size);
}

void *
pool_resize(struct pool *pool, void *old, size_t had, size_t size)
{
    void *block;

    if (LIKELY(pool->heap != NULL)) {
        block = heap_block_resize(pool->heap, old, had, size);
    } else {
        block = size <= POOL_MUST_BYTES ? mem_must_array(old, 1, size)
                                        : mem_try_resize(old, size);
    }
    if (block != NULL) count(pool, (int64_t)size - (int64_t)had);
    return block;
}

void *
pool_take(struct pool *pool, size_t size)
{
    ASSERT(size <= POOL_MUST_BYTES);
    return memset(pool_resize(pool, NULL, 0, size), 0, size);
}

void
pool_give(struct pool *pool, void *block, size_t size)
{
    if (block == NULL) return;
    count(pool, -(int64_t)size);
    if (LIKELY(pool->heap != NULL)) {
        heap_block_give(pool->heap, block, size);
    } else {
        mem_free(block);
    }
}

void
pool_push_garbage(struct pool *pool, void *block)
{
    lock_take(&pool->lock);
    if (pool->garbage_count == pool->garbage_room) {
        pool->garbage_room = 2 * pool->garbage_room + 64;
        pool->garbage =
            mem_must_array(pool->garbage, pool->garbage_room, sizeof(void *));
    }
    pool->garbage[pool->garbage_count++] = block;
    lock_drop(&pool->lock);
}

void *
pool_pop_garbage(struct pool *pool)
{
    void *block = NULL;

    if (pool->garbage_count == 0) return NULL;
    lock_take(&pool->lock);
    if (pool->garbage_count > 0) block = pool->garbage[--pool->garbage_count];
    lock_drop(&pool->lock);
    return block;
}
