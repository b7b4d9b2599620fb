#include "storage/store/sweep.h"

#include "storage/store/reclaim.h"
#include "storage/store/slot.h"
#include "storage/store/table.h"

enum { TICK_BUDGET = 4096 }; /* about half a millisecond */

/* Equal shares, and what one sweep leaves goes to the others. */
uint64_t
sweep_allowance(struct store *store, enum sweep_kind kind, uint64_t demand)
{
    uint64_t share = 0;

    store->sweep_demand[kind] = demand;
    for (uint32_t round = 0; round < SWEEPS; round++) {
        uint64_t left = TICK_BUDGET, unmet = 0;

        for (uint32_t i = 0; i < SWEEPS; i++) {
            left -= min_u64(store->sweep_demand[i], share);
            unmet += store->sweep_demand[i] > share;
        }
        if (unmet > 0) share += left / unmet;
    }
    return min_u64(demand, share);
}

struct visitor {
    int64_t wall_ms;
    store_visit *visit;
    void *context;
};

static void
visit_if_live(void *self, struct object *object)
{
    const struct visitor *visitor = self;

    if (!object_is_hidden(object, visitor->wall_ms))
        visitor->visit(visitor->context, object);
}

bool
sweep_step(struct store *store, struct sweep *at, uint32_t budget,
           int64_t wall_ms, store_visit *visit, void *context)
{
    struct visitor visitor = {wall_ms, visit, context};
    uint32_t seen = 0;

    while (at->slot < store->slot_count && seen < budget &&
           !store_is_reclaiming(store) && store_try_lock(store, at->slot)) {
        const struct table *table =
            slot_table_of(&store->slots[at->slot], at->hash);

        table_visit_tags(table, 0, 0x10000, visit_if_live, &visitor);
        seen += table->used > 0 ? table->used : 1;
        at->hash = (at->hash | UINT64_MAX >> table->depth) + 1;
        store_unlock(store, at->slot);
        at->slot += at->hash == 0;
    }
    return at->slot == store->slot_count;
}
