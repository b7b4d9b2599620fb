#include "storage/store/folding.h"

#include "storage/store/stamp_time.h"
#include "storage/store/state.h"

void
folding_set_bounds(struct store *store, struct stamp committed, int64_t wall_ms)
{
    struct ring *ring = store->ring;

    ring->committed = committed.bits;
    if (ring->idle_rule_since == 0) {
        ring->idle_rule_since =
            stamp_next(STAMP_NEVER, stamp_time_ms(store, wall_ms), 0).bits;
    }
}

/*
 * Until the horizon has passed the raise to level 12, older releases' writes
 * may be undelivered. Those of 0.9 add to idle provisional shares. Those of 0.1
 * are whole counters of any age. Up to 1.0, time alone could move a horizon
 * past them, so such a horizon must not close their shares.
 */
struct counter_horizon
folding_horizon(const struct store *store, uint32_t slot)
{
    const struct stamp all = {UINT64_MAX};
    struct stamp horizon = store_forgotten(store, slot);
    uint64_t since;

    if (store->ring == NULL) return (struct counter_horizon){all, all};
    since = store->ring->idle_rule_since;
    if (since != 0 && horizon.bits > since)
        return (struct counter_horizon){horizon, horizon};
    horizon.bits = min_u64(horizon.bits, store->ring->committed);
    return (struct counter_horizon){.ordered = horizon};
}
