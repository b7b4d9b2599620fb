#include "storage/store/shed.h"

#include "storage/store/eviction/measure.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/observer.h"
#include "storage/store/state.h"

void
shed_set_plan(struct store *store, const struct shed_plan *plan)
{
    struct shedding *shedding = &store->ring->shedding;

    ASSERT(plan->hooks != NULL && plan->deleted.bits <= plan->expired.bits);
    shedding->is_urgent = plan->is_urgent;
    shedding->hooks = plan->hooks;
    shedding->lent_bytes = plan->lent_bytes;
    shedding->spares_nothing = plan->spares_nothing;
    shedding->stops_shields = plan->stops_shields;
    shedding->expired = plan->expired.bits;
    shedding->deleted = plan->deleted.bits;
}

uint64_t
shed_lent_bytes(const struct store *store)
{
    const struct ring *ring = store->ring;

    return ring != NULL ? min_u64(ring->shedding.lent_bytes,
                                  (uint64_t)ring->tombstone_bytes)
                        : 0;
}

/* They cannot be shed, so they exceed their share only while memory is ample.
 */
bool
shed_has_many_shields(const struct store *store, uint64_t max_bytes)
{
    enum { SHARE = 25, AMPLE_SHARE = 4 }; /* of maxmemory */
    uint64_t bytes = (uint64_t)store->pool.shield_bytes;

    return max_bytes > 0 && bytes > max_bytes / SHARE &&
           (bytes > max_bytes / AMPLE_SHARE ||
            (uint64_t)used_bytes(store) >
                max_bytes / 2 + shed_lent_bytes(store));
}

/* The plan follows a tick, which a pipeline of first shields outruns. Further
 * ones cost little, and a map's undo copy would count them twice. */
bool
shed_stops_shields(const struct store *store, bool is_first)
{
    return store->ring->shedding.stops_shields ||
           (is_first &&
            shed_has_many_shields(store, store->evictor.goal_bytes));
}

struct shed_stats
shed_stats(const struct store *store)
{
    const struct ring *ring = store->ring;
    uint64_t all, receipts;

    if (ring == NULL) return (struct shed_stats){0};
    all = (uint64_t)ring->tombstone_bytes;
    receipts = (uint64_t)ring->shedding.receipt_bytes;
    return (struct shed_stats){
        .dead_bytes = all - min_u64(all, receipts),
        .deleted_bytes = (uint64_t)ring->shedding.deleted_bytes,
        .spared_bytes = ring->shedding.spared_bytes,
        .receipt_bytes = receipts,
        .shield_bytes = (uint64_t)store->pool.shield_bytes,
        .mark_bytes = (uint64_t)store->pool.mark_bytes,
        .shed_count = ring->shedding.shed_count,
        .late_evicted = ring->shedding.late_evicted,
        .late_kept = ring->shedding.late_kept,
    };
}

void
shed_set_through(struct store *store, uint32_t slot, struct stamp stamp)
{
    struct ring_slot *own = &store->ring->slots[slot];

    own->shed = stamp;
    if (stamp.bits != 0)
        observer_forgotten_through(store, slot, (struct stamp){own->logged});
}

struct stamp
shed_through(const struct store *store, uint32_t slot)
{
    return store->ring->slots[slot].shed;
}

void
shed_load_through(struct store *store, uint32_t slot, struct stamp stamp)
{
    store->ring->slots[slot].shed = stamp;
}

/* A shed key does not count as purged. A new counter starts above that stamp,
 * and would discard a silent member's increments. */
enum shed_verdict
shed_judge(struct store *store, uint32_t slot, const struct object *object)
{
    struct shedding *shedding = &store->ring->shedding;
    uint64_t newest = object_newest(object).bits;
    const struct shed_hooks *hooks;

    if (receipts_is_one(object)) return SHED_RECEIPT;
    if (newest >
        (object_expiry_ms(object) != 0 ? shedding->expired : shedding->deleted))
        return SHED_NOT_YET;
    hooks = shedding->hooks;
    if (newest > hooks->committed(hooks->context, slot).bits)
        return SHED_NOT_YET;
    if (!shedding->spares_nothing &&
        (receipts_cover(store, slot, object) ||
         hooks->spares(hooks->context, object_key(object))))
        return SHED_SPARED;
    if (newest > store->ring->slots[slot].shed.bits)
        shed_set_through(store, slot, (struct stamp){newest});
    atomic_fetch_add_explicit(&shedding->shed_count, 1, memory_order_relaxed);
    return SHED_DROP;
}
