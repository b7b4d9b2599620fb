#include "storage/store/clock.h"

#include "storage/store/order.h"
#include "storage/store/replicate.h"
#include "storage/store/stamp_time.h"
#include "storage/store/write_context.h"

bool
clock_marks_stamps(const struct store *store, uint32_t slot)
{
    const struct write_context *context;

    if (store->ring == NULL) return false;
    context = store->ring->slots[slot].context;
    return order_of_store(store) != NULL ||
           (context != NULL && context->is_provisional);
}

static struct stamp
marked(const struct store *store, const struct slot *slot)
{
    uint32_t at = (uint32_t)(slot - store->slots);
    const struct write_context *context = store->ring->slots[at].context;

    if (UNLIKELY(context != NULL && context->is_provisional))
        return context->is_numbered ? stamp_numbered(slot->clock)
                                    : stamp_marked(slot->clock, true);
    return clock_marks_stamps(store, at) ? stamp_marked(slot->clock, false)
                                         : slot->clock;
}

int64_t
stamp_time_ms(const struct store *store, int64_t wall_ms)
{
    int64_t floor_ms = store->origin->stamp_floor_ms;
    int64_t cap_ms = store->origin->stamp_cap_ms;

    if (cap_ms != 0 && wall_ms > cap_ms) wall_ms = cap_ms;
    return wall_ms > floor_ms ? wall_ms : floor_ms;
}

void
stamp_time_raise(struct store *store, int64_t floor_ms)
{
    int64_t known_ms = store->stamp_floor_ms;

    while (known_ms < floor_ms &&
           !atomic_compare_exchange_weak(&store->stamp_floor_ms, &known_ms,
                                         floor_ms)) {
    }
}

void
stamp_time_cap(struct store *store, int64_t cap_ms)
{
    store->stamp_cap_ms = cap_ms;
}

struct stamp
clock_mint(struct store *store, struct slot *slot, int64_t wall_ms)
{
    int64_t floor_ms = store->origin->stamp_floor_ms;

    if (UNLIKELY(wall_ms < floor_ms) &&
        (store->ring == NULL ||
         !store->ring->slots[slot - store->slots].is_backdated))
        wall_ms = floor_ms;
    slot->clock.bits = max_u64(
        slot->clock.bits,
        atomic_load_explicit(&store->watches.mint_above, memory_order_relaxed));
    slot->clock = stamp_next(slot->clock, wall_ms, store->node);
    if (store->ring != NULL) slot->clock = marked(store, slot);
    if (UNLIKELY(slot->clock.bits > atomic_load_explicit(&store->stamp_mark,
                                                         memory_order_relaxed)))
        store_note_stamp(store, slot->clock);
    return slot->clock;
}

struct stamp
store_mint(struct store *store, uint32_t slot, int64_t wall_ms)
{
    return clock_mint(store, &store->slots[slot], wall_ms);
}

void
store_watch_stamps(struct store *store, struct stamp mark)
{
    atomic_store(&store->stamp_mark, mark.bits);
}

void
store_note_stamp(struct store *store, struct stamp promised)
{
    uint64_t known = atomic_load(&store->stamp_top);

    if (promised.bits <= atomic_load(&store->stamp_mark)) return;
    while (known < promised.bits &&
           !atomic_compare_exchange_weak(&store->stamp_top, &known,
                                         promised.bits)) {
    }
}

struct stamp
store_noted(const struct store *store)
{
    return (struct stamp){atomic_load(&store->stamp_top)};
}

struct stamp
store_clock(const struct store *store, uint32_t slot)
{
    return store->slots[slot].clock;
}

void
store_learn(struct store *store, uint32_t slot, struct stamp stamp)
{
    if (stamp.bits > store->slots[slot].clock.bits)
        store->slots[slot].clock = stamp;
}

struct stamp
clock_run_start(const struct store *store, uint32_t slot)
{
    if (LIKELY(store->ring == NULL)) return store->life;
    return store->ring->slots[slot].life.bits > store->life.bits
               ? store->ring->slots[slot].life
               : store->life;
}

void
clock_restart_run(struct store *store, uint32_t slot)
{
    store->ring->slots[slot].life.bits = store->slots[slot].clock.bits + 1;
}
