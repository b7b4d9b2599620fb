/*
 * Set maxmemory. A ring node descends to a lower limit in steps (pressure.h).
 */
#include "storage/store/compression/compressor.h"
#include "storage/store/eviction/evict.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/eviction/room.h"
#include "storage/store/order.h"

enum {
    DESCENT_SHARE = 16, /* of the distance to a lower limit, in one step */
    DESCENT_LEAST_SHARE = 256, /* of the limit */
};

bool
store_is_over_maxmemory(const struct store *store)
{
    uint64_t max_bytes =
        atomic_load_explicit(&store->evictor.max_bytes, memory_order_relaxed);

    return max_bytes > 0 && used_bytes(store) > (int64_t)max_bytes;
}

static void
set_limits(struct store *store, uint64_t max_bytes, uint64_t goal_bytes,
           enum store_policy policy)
{
    struct evictor *evictor = &store->evictor;

    /* Another worker must not evict for a limit that was meant to refuse. */
    if (policy == POLICY_NOEVICTION) policy_set_default(store, policy);
    heap_set_limit(store->heap, goal_bytes);
    atomic_store(&evictor->goal_bytes, goal_bytes);
    atomic_store(&evictor->max_bytes, max_bytes);
    policy_set_default(store, policy);
}

void
store_limit(struct store *store, uint64_t max_bytes, enum store_policy policy)
{
    set_limits(store, max_bytes, max_bytes, policy);
}

void
store_approach_limit(struct store *store, uint64_t max_bytes,
                     enum store_policy policy)
{
    const struct evictor *evictor = &store->evictor;
    uint64_t before = atomic_load(&evictor->max_bytes);
    uint64_t used = (uint64_t)used_bytes(store);
    /* the limit under which the store would be just full */
    uint64_t start =
        2 * used - (uint64_t)(aim_bytes(used) - reserve_bytes(used));

    if (before != 0 && atomic_load(&evictor->policy) != POLICY_NOEVICTION)
        start = min_u64(start, before);
    /* No limit, or one that leaves no space for keys, applies at once. */
    if (order_of_store(store) == NULL ||
        !evict_has_candidates(store, policy_combined(store, policy)) ||
        max_bytes <= (uint64_t)atomic_load(&evictor->other_bytes))
        start = 0;
    set_limits(store, max_u64(start, max_bytes), max_bytes, policy);
}

void
store_step_limit(struct store *store)
{
    struct evictor *evictor = &store->evictor;
    uint64_t limit = atomic_load(&evictor->max_bytes);
    uint64_t goal = atomic_load(&evictor->goal_bytes);
    uint64_t step = limit / DESCENT_LEAST_SHARE + 1;

    if (limit == goal || limit == 0 || goal == 0) return;
    /* Compression may meet the goal without any eviction. */
    if (compressor_is_gaining(store) && used_bytes(store) > (int64_t)goal)
        return;
    if (limit > goal && !store_is_over_maxmemory(store))
        step = max_u64(step, (limit - goal) / DESCENT_SHARE);
    /* A limit that was set meanwhile stays. */
    (void)atomic_compare_exchange_strong(&evictor->max_bytes, &limit,
                                         max_u64(limit - step, goal));
}
