/*
 * ordered_disk.c - move values to the disk tier, for swarms with commit logs.
 */
#include "sim/ordered_world.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"

/* Nothing is in the page cache, so commands wait for their values. */
void
ordered_attach_disk(const struct ordered_world *world, uint32_t node)
{
    if (world->log == NULL) return;
    disk_tier_attach(
        sim_store(world->sim, node),
        &(struct disk_tier_io){.read = disk_read_place,
                               .self = sim_disk(world->sim, node)});
}

uint32_t
ordered_spill(const struct ordered_world *world, struct bytes name)
{
    struct sim *sim = world->sim;
    uint32_t spilled = 0;

    for (uint32_t i = 0; i < world->nodes; i++) {
        struct store *store;
        struct store_key key;
        struct found found;

        if (!sim_is_up(sim, i) || sim_log(sim, i) == NULL ||
            rng_below(sim_rng(sim), 4) == 0)
            continue;
        sim_finish_turns(sim, i);
        store = sim_store(sim, i);
        key = store_key(store, 0, name);
        store_lock(store, key.slot);
        found = lookup_key(store, &key);
        if (found.place.bucket != NULL)
            spilled += disk_tier_spill(store, &found);
        store_unlock(store, key.slot);
    }
    return spilled;
}
