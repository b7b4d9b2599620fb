/*
 * ordered_crashes.c - faults that only a ring with commit logs survives.
 */
#include "cluster/replication/host/state.h"
#include "node/inside.h"
#include "sim/inside.h"
#include "sim/ordered_world.h"
#include "storage/log/order.h"

#include <errno.h>

enum { HANDOVER_MS = 4000, TROUBLE_MS = 5000, SLOTS = 64 };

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

/* The slots that a node's log promises to have as they are now. */
struct logged {
    bool is_known[SLOTS];
    uint64_t digests[SLOTS];
};

/* A suspended worker may have changed its locked slots, or be in the middle of
 * a step. The comparison of the copies shows whether those recover to a prefix.
 */
static void
note_logged(struct sim *sim, uint32_t node, struct logged *logged)
{
    const struct store *store = sim_store(sim, node);
    const struct sets *sets = sim_sets(sim, node);
    struct log *log = sim_log(sim, node);

    ASSERT(store_slot_count(store) == SLOTS);
    if (log == NULL || !log_is_covered(log) || lock_is_taken(&sets->lock) ||
        sets->is_closed)
        return;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        logged->is_known[slot] = !sim_is_locked(sim, node, slot);
        logged->digests[slot] = store_digest(store, slot);
    }
}

static bool
has_recovered(const struct store *store, const struct logged *logged)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        if (logged->is_known[slot] &&
            logged->digests[slot] != store_digest(store, slot))
            return false;
    }
    return true;
}

/* A killed process must recover exactly the keys that it had. */
static void
crash_all(struct ordered_world *world, bool has_lost_power)
{
    struct logged logged[ORDERED_NODES_MAX] = {0};
    uint32_t down = 0;

    world->disturbed = UINT32_MAX;
    if (world->has_threads && roll(world, 4) > 0) {
        sim_await_write(world->sim);
        (void)sim_run_for(world->sim, roll(world, 100));
    }
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (!sim_is_up(world->sim, i)) continue;
        memset(sim_disk(world->sim, i)->errors, 0,
               sizeof(sim_disk(world->sim, i)->errors));
        if (sets_status(sim_node(world->sim, i)->ring->sets)->damaged > 0)
            ordered_fail(world, "an entry did not apply at node %u", i);
        if (!has_lost_power) note_logged(world->sim, i, &logged[i]);
        sim_crash(world->sim, i, has_lost_power);
        down |= 1U << i;
    }
    while (down != 0) {
        uint32_t node = roll(world, world->nodes);

        if (!(down >> node & 1)) continue;
        (void)sim_run_for(world->sim, roll(world, 2) * roll(world, 1500));
        sim_start(world->sim, node);
        if (!has_recovered(sim_store(world->sim, node), &logged[node]))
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
