/*
 * ring_swarm_large.c - make a small ring as slow as a large one that is spread
 * over a region. Its nodes are far apart, and load or refill for longer than
 * any timeout. A megabyte behind a narrow link stands for gigabytes.
 */
#include "sim/swarms/ring_swarm.h"

#include <stdio.h>

enum {
    BALLAST_KEYS = 400,
    BALLAST_BYTES = 3000,
    DELAY_LEAST_MS = 5,
    DELAY_SPAN_MS = 20,
    LOAD_LEAST_MS = 5000,
    LOAD_SPAN_MS = 40 * 1000,
    REFILL_MOST_MS = 60 * 1000,
    REFILL_ONE_IN = 50, /* steps */
};

static int64_t
roll(struct world *world, uint32_t below)
{
    return (int64_t)rng_below(&world->dice, below);
}

void
large_begin(struct world *world)
{
    char line[64];

    for (uint32_t i = 0; i < BALLAST_KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SETRANGE ballast:%u %d x", i,
                       BALLAST_BYTES - 1);
        (void)sim_call(world->sim, 0, line);
    }
    for (uint32_t a = 0; a < world->plan.nodes; a++) {
        for (uint32_t b = 0; b < a; b++) {
            int64_t delay_ms = DELAY_LEAST_MS + roll(world, DELAY_SPAN_MS);

            sim_slow(world->sim, a, b, delay_ms);
            sim_slow(world->sim, b, a, delay_ms);
        }
    }
}

/* A replacement has no slots at first, and so none that are unsettled. */
static bool
has_its_keys(struct sim *sim, uint32_t node)
{
    struct member_view view;

    if (!sim_is_up(sim, node) || check_sets_unrest(sim, node) != NULL)
        return false;
    for (uint32_t i = 0; members_at(sim_members(sim, node), i, &view); i++) {
        if (view.is_self) return view.facts->phase == MEMBER_NORMAL;
    }
    return false;
}

static bool
has_refill_ended(const struct world *world)
{
    return sim_now_ms(world->sim) >= world->refill.until_ms ||
           has_its_keys(world->sim, world->refill.node);
}

void
large_step(struct world *world, struct totals *totals)
{
    uint32_t node = (uint32_t)roll(world, world->present);

    if (world->refill.until_ms != 0) {
        if (!has_refill_ended(world)) return;
        sim_unthrottle(world->sim);
        world->refill.until_ms = 0;
    }
    if (!world->may_lose || !sim_is_up(world->sim, node) ||
        roll(world, REFILL_ONE_IN) != 0)
        return;
    faults_wipe(world, node, roll(world, 2) == 0);
    for (uint32_t from = 0; from < world->plan.nodes; from++)
        sim_throttle(world->sim, from, node);
    world->refill.node = node;
    world->refill.until_ms = world->back_ms[node] + REFILL_MOST_MS;
    totals->faults[LONG_REFILL]++;
}

void
large_start(struct world *world, uint32_t node)
{
    if (sim_disk(world->sim, node) != NULL && roll(world, 2) == 0) {
        sim_start_slowly(world->sim, node,
                         LOAD_LEAST_MS + roll(world, LOAD_SPAN_MS));
    } else {
        sim_start(world->sim, node);
    }
}

void
large_check(struct world *world)
{
    char line[64], length[16];

    if (world->plan.has_flushes || world->plan.has_evictions) return;
    (void)snprintf(length, sizeof(length), ":%d\r\n", BALLAST_BYTES);
    for (uint32_t i = 0; i < BALLAST_KEYS; i++) {
        (void)snprintf(line, sizeof(line), "STRLEN ballast:%u", i);
        if (strcmp(sim_call(world->sim, i % world->plan.nodes, line), length) !=
            0)
            verdict_add(&world->verdict, "ballast:%u is lost", i);
    }
}
