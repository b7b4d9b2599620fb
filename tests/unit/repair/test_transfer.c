/* Filling a pending owner: bytes sent, the throttle and progress. */
#include "unit/replica/world.h"

#include "repair/transfer.h"
#include "replica/dirty.h"

#include <stdio.h>

enum { KEYS = 4000, VALUE_BYTES = 1000, TOTAL = KEYS * VALUE_BYTES, NEW = 4 };

/* With N = 4, the new node is to get every key of the three owners. */
static struct world *
begin_join(void)
{
    struct world *world = world_new(3, 4, 2, 2);
    char key[16], value[VALUE_BYTES + 1];
    uint32_t i;

    world_map(world, true);
    world_run(world, 50);
    for (i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "key%u", i);
        (void)snprintf(value, sizeof(value), "%0*u", VALUE_BYTES, i);
        world_put(world, 1, 1u << 2 | 1u << 3, key, value);
    }
    world_start(world, NEW, STAMP_NEVER);
    world->nodes[NEW].status = RING_JOINING;
    world_health(world, NEW, PEER_JOINING, true);
    world_map(world, false);
    world->bytes = 0;
    return world;
}

static struct transfer_progress
run(struct world *world, int64_t limit, int64_t ms)
{
    struct transfer_progress progress = {0};

    for (; ms > 0; ms -= 10) {
        progress =
            transfer_tick(world->nodes[NEW].keeper, limit, world->now_ms);
        world_run(world, 10);
    }
    return progress;
}

CASE(transfer, each_key_is_sent_once)
{
    struct world *world = begin_join();
    uint32_t slot;

    for (slot = 0; slot < WORLD_SLOTS; slot++)
        replica_mark_dirty(world->nodes[2].replica, NEW, slot);
    cr_expect(run(world, 0, 2000).slots_left == 0);
    cr_expect(store_count(world->nodes[NEW].store, 0) == KEYS);
    cr_expect(lt(u64, world->bytes, TOTAL + TOTAL / 10));
    world_free(world);
}

CASE(transfer, keeps_the_limit_and_outlives_a_source)
{
    struct world *world = begin_join();
    struct transfer_progress half = run(world, TOTAL / 10, 5000);

    cr_expect(half.bytes > TOTAL * 4 / 10 && half.bytes < TOTAL * 6 / 10);
    cr_expect(half.bytes_left > TOTAL * 4 / 10 &&
              half.bytes_left < TOTAL * 6 / 10);
    cr_expect(half.rate > TOTAL / 13 && half.rate < TOTAL / 7);
    cr_expect(half.slots_done + half.slots_left == WORLD_SLOTS);
    world_cut(world, 1, true);
    (void)run(world, TOTAL / 10, 8000);
    cr_expect(store_count(world->nodes[NEW].store, 0) == KEYS);
    world_free(world);
}

CASE(transfer, a_displaced_pending_owner_fetches_only_its_final_slots)
{
    struct world *world = begin_join();
    uint32_t slot, expected = 0;

    world->replicas = 3;
    world_map(world, false);
    (void)run(world, 0, 3000);
    for (slot = 0; slot < WORLD_SLOTS; slot++) {
        const struct ring_list *list = ring_map_list(world->nodes[1].map, slot);

        if (list->pending == NEW)
            expected += store_slot_entries(world->nodes[1].store, slot);
    }
    cr_expect(expected < KEYS);
    cr_expect(eq(u64, atomic_load(&world->nodes[NEW].replica->repaired_keys),
                 expected));
    world_free(world);
}

/* Writes and dirty marks keep a comparison running during the handover. */
CASE(transfer, a_copy_that_was_handed_over_is_not_fetched_again)
{
    uint32_t delay_ms, slot, i;

    for (delay_ms = 0; delay_ms < 4; delay_ms++) {
        struct world *world = begin_join();
        struct node_of_world *node = &world->nodes[NEW];

        (void)run(world, 0, 1000);
        node->served = 0; /* stay pending */
        world_cut(world, 3, true);
        world->replicas = 3;
        world_map(world, false);
        for (i = 0; i < 40; i++) {
            for (slot = 0; slot < WORLD_SLOTS; slot++) {
                const char key[] = {(char)('0' + slot), '\0'};

                if (ring_map_list(node->map, world_slot(world, key))->pending !=
                    NEW)
                    world_put(world, 1, 1u << 2 | 1u << 3, key, "new");
                replica_mark_dirty(node->replica, 1, slot);
            }
            if (i == 20 + delay_ms) world_cut(world, 3, false);
            keeper_peer_changed(node->keeper, 1, world->now_ms);
            world_run(world, 1);
        }
        (void)run(world, 0, 2000);
        for (slot = 0; slot < WORLD_SLOTS; slot++) {
            if (ring_map_list(node->map, slot)->pending != NEW)
                cr_assert(store_slot_entries(node->store, slot) == 0);
        }
        world_free(world);
    }
}
