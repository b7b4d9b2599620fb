/*
 * ordered_faults.c - random faults and membership changes, for swarms of whole
 * nodes. None of them loses an acknowledged write.
 */
#include "sim/ordered_world.h"

#include <stdio.h>

enum { PAUSE_MAX_MS = 4000, DC1 = 0x55 /* the even nodes */ };

static uint32_t
roll(struct ordered_world *world, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world->sim), below);
}

uint32_t
ordered_pick(struct ordered_world *world, uint32_t among)
{
    for (;;) {
        uint32_t node = roll(world, world->nodes);

        if (among >> node & 1) return node;
    }
}

static void
wait_up_to(struct ordered_world *world, uint32_t most_ms)
{
    (void)sim_run_for(world->sim, 1 + roll(world, most_ms));
}

/* ---- Faults that lose no data, in the background ---- */

static void
heal(void *context)
{
    sim_heal(((struct ordered_world *)context)->sim);
}

void
ordered_shake(void *context)
{
    struct ordered_world *world = context;
    struct sim *sim = world->sim;
    uint32_t node = ordered_pick(world, world->members),
             side = roll(world, 256);
    int64_t until_ms = sim_now_ms(sim) + 1 + roll(world, 1500);

    if (world->is_calm) return;
    /* Cut the WAN, perhaps with one node on the wrong side. */
    if (world->ring.home != NULL && side % 2 == 0)
        side = DC1 ^ roll(world, 2) << node;
    switch (roll(world, 4)) {
    case 0: sim_partition(sim, side, ~side & 255); break;
    case 1:
        sim_cut(sim, node, ordered_pick(world, world->members & ~(1U << node)),
                true);
        break;
    case 2:
        if (sim_is_up(sim, node)) sim_pause(sim, node, until_ms);
        break;
    default: sim_reset_one(sim);
    }
    sim_at(sim, until_ms, heal, world);
    sim_at(sim, sim_now_ms(sim) + 1 + roll(world, 3000), ordered_shake, world);
}

/* ---- One node at a time ---- */

static void
await_exit(struct ordered_world *world, uint32_t node)
{
    for (uint32_t i = 0; i < 1200 && sim_is_up(world->sim, node); i++)
        (void)sim_run_for(world->sim, 100);
    if (sim_is_up(world->sim, node))
        ordered_fail(world, "node %u did not stop", node);
}

/* A proposal can be refused or lost while the ring is shaken. */
static void
remove_member(struct ordered_world *world, uint32_t node, uint32_t number,
              const char *how)
{
    struct sim *sim = world->sim;
    char line[64];

    world->members &= ~(1U << node);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s %u", how,
                   number);
    for (uint32_t i = 0; i < 100; i++) {
        uint32_t asked = ordered_pick(world, world->members);

        if (ordered_is_dismissed(world, asked, number)) return;
        (void)sim_call(sim, asked, line);
        (void)sim_run_for(sim, 500);
    }
    ordered_fail(world, "%s was not agreed", line);
}

/* Return the members that are in the node's data centre. */
static uint32_t
neighbours_of(const struct ordered_world *world, uint32_t node)
{
    if (world->ring.datacenters == 0) return world->members;
    return world->members & (uint32_t)DC1 << node % 2;
}

void
ordered_change_members(struct ordered_world *world, uint32_t node)
{
    uint32_t outside = ~world->members & ((1U << world->nodes) - 1);
    uint32_t number = ordered_number(world, node);

    if (outside != 0 && (__builtin_popcount(neighbours_of(world, node)) <= 3 ||
                         roll(world, 2))) {
        node = ordered_pick(world, outside);
        world->disturbed |= 1U << node;
        sim_wipe(world->sim, node);
        world->levels[node] = 0;
        sim_start(world->sim, node);
        world->members |= 1U << node;
    } else if (roll(world, 2)) {
        remove_member(world, node, number, "LEAVE");
        await_exit(world, node);
    } else {
        sim_crash(world->sim, node, roll(world, 2));
        remove_member(world, node, number, "REMOVE");
    }
}

void
ordered_disturb(struct ordered_world *world)
{
    struct sim *sim = world->sim;
    uint32_t node = ordered_pick(world, world->members);
    uint32_t other = ordered_pick(world, world->members & ~(1U << node));
    uint32_t kind = roll(world, 9);

    if (world->is_noisy)
        printf("%lld: event %u, nodes %u and %u\n", (long long)sim_now_ms(sim),
               kind, node, other);
    if (kind <= 1) world->unlinked |= 1U << node | 1U << other;
    if (kind > 1 && kind != 6) world->disturbed |= 1U << node;
    switch (kind) {
    case 0: sim_reset_between(sim, node, other); break;
    case 1:
        sim_partition(sim, 1U << node, 1U << other);
        wait_up_to(world, PAUSE_MAX_MS);
        sim_heal(sim);
        break;
    case 2:
        sim_crash(sim, node, roll(world, 2));
        wait_up_to(world, PAUSE_MAX_MS);
        sim_start(sim, node);
        break;
    case 3:
        sim_pause(sim, node, sim_now_ms(sim) + 1 + roll(world, PAUSE_MAX_MS));
        (void)sim_run_for(sim, PAUSE_MAX_MS);
        break;
    case 4:
        sim_partition(sim, 1U << node, ~(1U << node) & 255);
        wait_up_to(world, PAUSE_MAX_MS);
        sim_heal(sim);
        break;
    case 5:
        (void)sim_call(sim, node, "SHUTDOWN");
        await_exit(world, node);
        wait_up_to(world, PAUSE_MAX_MS);
        if (!sim_is_up(sim, node)) sim_start(sim, node);
        break;
    case 6:
        sim_busy(sim, node, sim_now_ms(sim) + 1 + roll(world, PAUSE_MAX_MS));
        (void)sim_run_for(sim, PAUSE_MAX_MS);
        break;
    default: ordered_change_members(world, node);
    }
}
