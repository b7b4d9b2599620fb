/*
 * The full order of pipelines through delays, a failover and a division.
 * chain_history.h has the oracle.
 *
 *     chain_swarm [--seed FIRST] [--count SEEDS] [--noisy 1]
 *
 * Seeds take turns: three nodes, five with all copies, three again, and three
 * with `pipeline-order strict` that a fourth divides.
 */
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "sim/swarms/chain_clients.h"
#include "support/plain.h"

enum { DEFAULT_SEEDS = 4, WORK_MS = 250, HANG_MS = 60 * 1000 };

static uint32_t
roll(const struct ordered_world *world, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world->sim), below);
}

static uint64_t
count_sets(const struct ordered_world *world)
{
    return sets_status(sim_sets(world->sim, 0))->total;
}

static void
stall_a_link(const struct ordered_world *world)
{
    uint32_t node = roll(world, 3);

    if (roll(world, 2) == 0) {
        sim_stall_worker(world->sim, node, roll(world, sim_workers(world->sim)),
                         sim_now_ms(world->sim) + roll(world, 100));
        return;
    }
    sim_cut(world->sim, node, (node + 1 + roll(world, 2)) % 3, true);
    (void)sim_run_for(world->sim, roll(world, 100));
    sim_heal(world->sim);
}

/* It ends before sloppy service would begin. */
static void
fail_primary(struct ordered_world *world)
{
    struct sim *sim = world->sim;
    uint32_t node = world->nodes - 1, kind = roll(world, 5);
    int64_t end_ms = sim_now_ms(sim) + 300 + roll(world, 600);

    while (node > 0 &&
           ordered_number(world, node) != sets_primary(sim_sets(sim, 0), 0))
        node--;
    world->disturbed |= 1U << node;
    if (kind == 0) {
        sim_pause(sim, node, end_ms);
    } else if (kind == 1) {
        sim_partition(sim, 1U << node, ((1U << world->nodes) - 1) ^ 1U << node);
    } else if (kind == 2) {
        sim_reset_between(sim, node, (node + 1) % world->nodes);
    } else {
        sim_crash(sim, node, kind == 3);
    }
    (void)sim_run(sim, end_ms);
    sim_heal(sim);
    if (sim_is_up(sim, node)) return;
    sim_start(sim, node);
    ordered_attach_disk(world, node);
}

static void
divide(struct ordered_world *world, struct chain_clients *clients)
{
    int64_t end_ms = sim_now_ms(world->sim) + HANG_MS;

    world->disturbed |= 1U << 3;
    sim_start(world->sim, 3);
    ordered_attach_disk(world, 3);
    while (count_sets(world) == 1 && sim_now_ms(world->sim) < end_ms)
        chain_clients_work(clients, 1);
    if (count_sets(world) == 1) ordered_fail(world, "the ring has not divided");
    chain_clients_work(clients, WORK_MS);
}

static void
run_seed(struct ordered_world *world, struct chain_clients *clients,
         uint64_t seed, bool is_noisy)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1024 * 1024,
                                       .task_most_ms = 1,
                                       .load_most_ms = 400};
    uint32_t started = seed % 4 == 1 ? 5 : 3;
    bool divides = seed % 4 == 3;
    struct rng dice = {seed};

    world->nodes = started + divides;
    world->ring.replicas = started;
    world->ring.is_strict = rng_below(&dice, 4) == 0;
    world->ring.net_delay_ms = 1 + (int64_t)rng_below(&dice, 3);
    world->has_threads = rng_below(&dice, 2) == 0;
    world->log = rng_below(&dice, 2) == 0 ? &log : NULL;
    clients->has_large_values = rng_below(&dice, 3) == 0;
    ordered_start(world, seed, 1 + world->has_threads, started, is_noisy);
    ordered_live(world, 0);
    if (divides) sim_set_setting(world->sim, SETTING_PIPELINE_ORDER, "strict");
    if (count_sets(world) != 1) ordered_fail(world, "the ring is divided");
    for (uint32_t i = 0; i < started; i++)
        ordered_attach_disk(world, i);
    chain_clients_start(clients, world);
    for (uint32_t i = 0; i < 2; i++) {
        stall_a_link(world);
        chain_clients_work(clients, WORK_MS);
    }
    if (divides) divide(world, clients);
    fail_primary(world);
    chain_clients_work(clients, 2 * (int64_t)WORK_MS);
    chain_clients_end(clients);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end = first + plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    unsigned long long replies = 0, errors = 0, spilled = 0;
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++) {
        struct ordered_world world = {0};
        struct chain_clients clients = {0};
        uint64_t blocks = mem_live_count();

        run_seed(&world, &clients, seed,
                 plain_option(argc, argv, "--noisy", 0));
        PLAIN_CHECK(&tally,
                    world.failure[0] == '\0' && mem_live_count() == blocks,
                    "%s\nreplay: tests/sim/chain_swarm --seed %llu --count 1",
                    world.failure[0] != '\0' ? world.failure : "memory leaks",
                    (unsigned long long)seed);
        replies += world.replies;
        errors += world.errors;
        spilled += clients.spilled;
    }
    printf("%llu replies, of which %llu errors; %llu values went to disk\n",
           replies, errors, spilled);
    return plain_end(&tally);
}
