/*
 * Create, configure and free a store.
 */
#include "storage/store/store.h"

#include "base/memory.h"
#include "ring/slot.h"
#include "storage/object/codec.h"
#include "storage/store/collections/preload.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/training.h"
#include "storage/store/counts.h"
#include "storage/store/databases.h"
#include "storage/store/detached.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/flush.h"
#include "storage/store/index_hook.h"
#include "storage/store/observer.h"
#include "storage/store/reclaim.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/tier.h"
#include "storage/store/watch.h"
#include "storage/types/tree.h"

#include <string.h>

struct store *
store_new(const struct store_config *config)
{
    struct store *store = mem_try_aligned(sizeof(*store), 64);
    uint32_t i;

    ASSERT((config->slot_count & (config->slot_count - 1)) == 0);
    ASSERT(config->slot_count > 0 && config->slot_count <= SLOT_COUNT);
    ASSERT(config->node <= STAMP_NODE_MAX);
    if (store == NULL) return NULL;
    memset(store, 0, sizeof(*store));
    store->slot_count = config->slot_count;
    store->node = config->node;
    store->origin = store;
    store->compression.least_bytes = CODEC_VALUE_MIN;
    store->is_single = config->is_single;
    hash_key_init(&store->hash_key, config->hash_seed);
    pool_init(&store->pool, &store->hash_key);
    store->life = stamp_next(STAMP_NEVER, config->wall_ms, config->node);
    store->evictor.rng.state = config->rng_seed;
    atomic_init(&store->dice, config->rng_seed);
    atomic_init(&store->stamp_mark, UINT64_MAX);
    store->slots = mem_try_table(store->slot_count * sizeof(struct slot));
    store->expire_at = mem_try(store->slot_count * sizeof(uint32_t));
    store->heap = heap_new(!store->is_single);
    if (store->slots == NULL || store->expire_at == NULL ||
        store->heap == NULL) {
        mem_free(store->slots);
        mem_free(store->expire_at);
        heap_free(store->heap);
        mem_free(store);
        return NULL;
    }
    store->pool.heap = store->heap;
    memset(store->slots, 0, store->slot_count * sizeof(struct slot));
    store->needs_tidying = mem_must_zero(store->slot_count);
    store->changes = mem_must_zero(store->slot_count * sizeof(*store->changes));
    store->movers = mem_must_zero(store->slot_count);
    store->is_leased = mem_must_zero(store->slot_count);
    databases_init(store);
    for (i = 0; i < store->slot_count; i++) {
        atomic_init(&store->expire_at[i], EXPIRE_NEVER);
        store->slots[i].one.expire_at = EXPIRE_NEVER;
        store->slots[i].clock = store->life; /* even if the clock goes back */
    }
    return store;
}

void
store_free(struct store *store)
{
    uint32_t i;

    if (store == NULL) return;
    counts_publish(store);
    if (store->observer != NULL) store->observer->free(store->observer);
    store->observer = NULL;
    if (store->index_hook != NULL) store->index_hook->free(store);
    preload_free_all(store);
    mem_free(atomic_exchange(&store->watches.own, NULL));
    mem_free(store->watches.summary);
    for (i = 0; i < store->slot_count; i++) {
        (void)detached_free(store, i, UINT32_MAX);
        flush_entries(store, &store->slots[i], -1, STAMP_EPOCH_MS);
        slot_drop_directory(&store->slots[i]); /* if deletions emptied it */
        compression_finish(store, i);
        if (store->ring != NULL) mem_free(store->ring->slots[i].floors);
    }
    if (store->ring != NULL) mem_free(store->ring->slots);
    if (store->ring != NULL) mem_free(store->ring->last_edits);
    mem_free(store->ring);
    while (tree_sweep(&store->pool, UINT32_MAX))
        ;
    pool_deinit(&store->pool);
    mem_free(store->needs_tidying);
    mem_free(store->compression.slots);
    mem_free(store->compression.postponed.values);
    training_free(store);
    mem_free(store->changes);
    mem_free(store->is_leased);
    mem_free(store->loss_contexts);
    mem_free(store->movers);
    heap_free(store->heap);
    mapped_heap_free(store->heads);
    if (store->tier != NULL) store->tier->free(store->tier);
    mem_free(store->slots);
    mem_free(store->expire_at);
    databases_deinit(store);
    heat_free_ghosts(store);
    mem_free(store->use.counts);
    mem_free(store->policies.rules);
    mem_free(store->candidates.in_slot);
    mem_free(store);
}

uint32_t
store_slot_count(const struct store *store)
{
    return store->slot_count;
}

void
store_join_ring(struct store *store, int64_t skew_ms)
{
    struct ring *ring = store->ring;
    uint32_t i;

    if (ring != NULL) {
        store_lock_all(store);
        ring->skew_ms = skew_ms;
        store_unlock_all(store);
        return;
    }
    ring = mem_must(sizeof(*ring));
    memset((void *)ring, 0, sizeof(*ring));
    ring->skew_ms = skew_ms;
    ring->slots = mem_try_table(store->slot_count * sizeof(struct ring_slot));
    ASSERT(ring->slots != NULL);
    memset((void *)ring->slots, 0,
           store->slot_count * sizeof(struct ring_slot));
    for (i = 0; i < store->slot_count; i++) {
        atomic_init(&ring->slots[i].least, LEAST_NONE);
        ring->slots[i].walk_least = LEAST_NONE;
    }
    store_lock_all(store); /* nobody is in the middle of something */
    store->ring = ring;
    if (!store->is_held) watch_start(store);
    store_unlock_all(store);
}

void
store_set_node(struct store *store, uint32_t node, int64_t wall_ms)
{
    uint32_t i;

    ASSERT(node <= STAMP_NODE_MAX);
    store->node = node;
    store->life = stamp_next(STAMP_NEVER, wall_ms, node);
    for (i = 0; i < store->slot_count; i++)
        store_learn(store, i, store->life);
}

void
store_rekey(struct store *store, const uint8_t seed[32])
{
    uint32_t i;

    while (store_reclaim(store))
        ;
    for (i = 0; i < store->slot_count; i++)
        ASSERT(store->slots[i].used == 0);
    hash_key_init(&store->hash_key, seed);
}

struct store *
store_new_like(const struct store *store)
{
    struct store_config config = {
        .slot_count = store->slot_count,
        .node = store->node,
        .rng_seed = store->evictor.rng.state,
        .wall_ms = stamp_wall_ms(store->life),
        .is_single = store->is_single,
    };
    struct store *like = store_new(&config);

    ASSERT(like != NULL);
    like->hash_key = store->hash_key;
    like->origin = store;
    like->rules = store->rules;
    like->is_held = true;
    like->pinned = store_pinned_dbs(store);
    store_keep_siblings(like, atomic_load(&store->keeps_siblings));
    store_join_ring(like, store->ring != NULL ? store->ring->skew_ms : 0);
    return like;
}

void
store_share(struct store *store, bool is_shared)
{
    store->is_single = !is_shared;
    heap_share(store->heap, is_shared);
}
