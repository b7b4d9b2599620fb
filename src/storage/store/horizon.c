#include "storage/store/horizon.h"

#include "storage/store/observer.h"
#include "storage/store/removals.h"
#include "storage/store/replicate.h"
#include "storage/store/stamp_time.h"

/* What is newer must stay. */
uint64_t
horizon_purge_limit(const struct store *store, uint32_t slot, int64_t wall_ms)
{
    uint64_t limit =
        stamp_next(STAMP_NEVER,
                   stamp_time_ms(store, wall_ms) - STORE_TOMBSTONE_MS, 0)
            .bits;

    limit = min_u64(limit, atomic_load_explicit(&store->ring->purge_bound,
                                                memory_order_relaxed));
    return min_u64(limit,
                   atomic_load_explicit(&store->ring->slots[slot].forgotten,
                                        memory_order_relaxed));
}

/* Of a counter that has expired its tombstone does not tell when it was last
 * added to: until then. (Of one that was removed, its expiry may be to come.)
 */
void
horizon_note_purged(struct ring_slot *ring, uint64_t newest, int64_t expire_ms,
                    int64_t wall_ms)
{
    uint64_t end = expire_ms > 0 && expire_ms <= wall_ms
                       ? stamp_next(STAMP_NEVER, expire_ms, 0).bits
                       : 0;

    ring->purged.bits = max_u64(ring->purged.bits, max_u64(newest, end));
}

bool
horizon_may_purge(const struct store *store, uint32_t slot, struct stamp newest,
                  int64_t wall_ms)
{
    return newest.bits <= horizon_purge_limit(store, slot, wall_ms);
}

bool
horizon_try_purge(struct store *store, uint32_t slot, struct stamp newest,
                  int64_t expire_ms, int64_t wall_ms)
{
    if (!horizon_may_purge(store, slot, newest, wall_ms)) return false;
    horizon_note_purged(&store->ring->slots[slot], newest.bits, expire_ms,
                        wall_ms);
    return true;
}

/* The limit alone would do, did it never go back, as it does when a member
 * joins of which nobody knows yet what it holds. */
struct stamp
horizon_purged_through(const struct store *store, uint32_t slot,
                       int64_t wall_ms)
{
    if (store->ring == NULL) return STAMP_NEVER;
    return (struct stamp){max_u64(store->ring->slots[slot].purged.bits,
                                  horizon_purge_limit(store, slot, wall_ms))};
}

static void
raise_to(_Atomic uint64_t *stamp, uint64_t bits)
{
    if (bits > atomic_load_explicit(stamp, memory_order_relaxed))
        atomic_store_explicit(stamp, bits, memory_order_relaxed);
}

void
store_set_repaired(struct store *store, uint32_t slot, struct stamp repaired,
                   struct stamp forgotten)
{
    struct ring_slot *ring = &store->ring->slots[slot];

    raise_to(&ring->repaired, repaired.bits);
    raise_to(&ring->forgotten, min_u64(forgotten.bits, repaired.bits));
}

void
store_log_forgotten(struct store *store, uint32_t slot)
{
    struct stamp forgotten = store_forgotten(store, slot);

    if (store->ring->slots[slot].logged == forgotten.bits) return;
    store->ring->slots[slot].logged = forgotten.bits;
    observer_forgotten_through(store, slot, forgotten);
}

struct stamp
store_repaired(const struct store *store, uint32_t slot)
{
    if (store->ring == NULL) return STAMP_NEVER;
    return (struct stamp){atomic_load_explicit(
        &store->ring->slots[slot].repaired, memory_order_relaxed)};
}

struct stamp
store_forgotten(const struct store *store, uint32_t slot)
{
    if (store->ring == NULL) return STAMP_NEVER;
    return (struct stamp){atomic_load_explicit(
        &store->ring->slots[slot].forgotten, memory_order_relaxed)};
}

struct stamp
store_evicted(const struct store *store, uint32_t slot)
{
    if (store->ring == NULL) return STAMP_NEVER;
    return (struct stamp){atomic_load_explicit(
        &store->ring->slots[slot].evicted, memory_order_relaxed)};
}

bool
horizon_raise_evicted(struct store *store, uint32_t slot, struct stamp stamp)
{
    _Atomic uint64_t *evicted = &store->ring->slots[slot].evicted;

    if (stamp.bits <= atomic_load_explicit(evicted, memory_order_relaxed))
        return false;
    atomic_store_explicit(evicted, stamp.bits, memory_order_relaxed);
    return true;
}

void
store_raise_evicted(struct store *store, uint32_t slot, struct stamp stamp)
{
    if (horizon_raise_evicted(store, slot, stamp))
        observer_evicted_through(store, slot, stamp);
    horizon_note_unseen(store, slot, store->slots[slot].removed);
}

void
store_set_purge_bound(struct store *store, struct stamp stamp)
{
    atomic_store_explicit(&store->ring->purge_bound, stamp.bits,
                          memory_order_relaxed);
}

/* A WATCH token is the slot's clock, and must not be outdated from the start.
 */
void
horizon_note_unseen(struct store *store, uint32_t slot, struct stamp seen)
{
    const struct ring_slot *ring = &store->ring->slots[slot];
    uint64_t dropped = max_u64(max_u64(ring->shed.bits, ring->purged.bits),
                               store_evicted(store, slot).bits);

    dropped = min_u64(dropped, store->slots[slot].clock.bits);
    if (dropped > seen.bits && store->watches.own != NULL)
        removals_add_unknown(store->watches.own, slot, dropped);
}
