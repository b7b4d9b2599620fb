/*
 * ordered_crashes.c - faults that only a ring with commit logs survives.
 */
#include "log/order.h"
#include "node/inside.h"
#include "replication/host/sets.h"
#include "sim/inside.h"
#include "sim/ordered_world.h"

#include <errno.h>

enum { HANDOVER_MS = 4000, TROUBLE_MS = 5000 };

static uint32_t
roll(struct ordered_world *world, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world->sim), below);
}

static uint32_t
pick_up(struct ordered_world *world)
{
    for (;;) {
        uint32_t node = roll(world, world->nodes);

        if (sim_is_up(world->sim, node)) return node;
    }
}

/* Only appendfsync always promises that a power loss keeps a node's copy. */
static bool
may_cut_power(struct ordered_world *world)
{
    return world->log->policy == LOG_SYNC_ALWAYS && roll(world, 3) > 0;
}

/* Return 0 if the node's log does not promise to have all of its keys. */
static uint64_t
logged_digest(struct ordered_world *world, uint32_t node)
{
    struct log *log = sim_log(world->sim, node);

    return log != NULL && log_is_covered(log)
               ? log_node_digest(world->sim, node)
               : 0;
}

/* A killed process must recover exactly the keys that it had. */
static void
crash_all(struct ordered_world *world, bool has_lost_power)
{
    uint64_t digests[ORDERED_NODES_MAX] = {0};
    uint32_t down = 0;

    world->disturbed = UINT32_MAX;
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (!sim_is_up(world->sim, i)) continue;
        memset(sim_disk(world->sim, i)->errors, 0,
               sizeof(sim_disk(world->sim, i)->errors));
        if (sets_status(sim_node(world->sim, i)->ring->sets)->damaged > 0)
            ordered_fail(world, "an entry did not apply at node %u", i);
        if (!has_lost_power) digests[i] = logged_digest(world, i);
        sim_crash(world->sim, i, has_lost_power);
        down |= 1U << i;
    }
    while (down != 0) {
        uint32_t node = roll(world, world->nodes);

        if (!(down >> node & 1)) continue;
        (void)sim_run_for(world->sim, roll(world, 2) * roll(world, 1500));
        sim_start(world->sim, node);
        if (digests[node] != 0 &&
            digests[node] != log_node_digest(world->sim, node))
            ordered_fail(world, "node %u recovered other keys", node);
        down &= ~(1U << node);
    }
}

static void
await_handover(struct ordered_world *world)
{
    uint32_t node = pick_up(world);
    const struct sets *sets = sim_node(world->sim, node)->ring->sets;
    uint64_t epoch = sets_status(sets)->epoch;

    for (uint32_t i = 0; i < HANDOVER_MS && sim_is_up(world->sim, node) &&
                         sets_status(sets)->epoch == epoch;
         i++)
        (void)sim_run_for(world->sim, 1);
    (void)sim_run_for(world->sim, roll(world, 80));
}

/* With one owner down, a second crashes, and the ring must go on. */
static void
crash_two(struct ordered_world *world)
{
    uint32_t first, second;

    if (!ordered_settle(world)) return;
    world->disturbed = UINT32_MAX;
    first = pick_up(world);
    sim_crash(world->sim, first, may_cut_power(world));
    (void)sim_run_for(world->sim, roll(world, 3000));
    second = pick_up(world);
    sim_crash(world->sim, second, may_cut_power(world));
    sim_start(world->sim, second);
    (void)ordered_settle(world);
    sim_start(world->sim, first);
}

/* Any number of disks may be full, but only one drops what it was given. */
static void
fail_disks(struct ordered_world *world)
{
    if (!ordered_settle(world)) return;
    world->disturbed = UINT32_MAX;
    if (roll(world, 2)) {
        sim_disk(world->sim, pick_up(world))->errors[LOG_TASK_SYNC] = EIO;
    } else {
        for (uint32_t i = 1 + roll(world, 4); i > 0; i--)
            sim_disk(world->sim, pick_up(world))->errors[LOG_TASK_MAKE] =
                ENOSPC;
    }
    (void)sim_run_for(world->sim, 1 + roll(world, TROUBLE_MS));
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (!sim_is_up(world->sim, i)) continue;
        sim_disk(world->sim, i)->errors[LOG_TASK_SYNC] = 0;
        sim_disk(world->sim, i)->errors[LOG_TASK_MAKE] = 0;
    }
    (void)sim_run_for(world->sim, roll(world, 2) * roll(world, 2 * TROUBLE_MS));
    crash_all(world, may_cut_power(world));
}

void
ordered_crash(struct ordered_world *world)
{
    switch (roll(world, 6)) {
    case 0: crash_two(world); break;
    case 1: fail_disks(world); break;
    case 2:
    case 3:
        await_handover(world);
        crash_all(world, may_cut_power(world));
        break;
    default: break;
    }
}

void
ordered_cut_power(struct ordered_world *world)
{
    world->may_lose = world->log->policy != LOG_SYNC_ALWAYS;
    await_handover(world);
    crash_all(world, true);
}
