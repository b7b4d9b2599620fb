/*
 * sites_swarm.c - faults of feeders, in two or three data centres with a home.
 *
 *     sites_swarm [--seed N] [--count N] [--noisy 1]
 *
 * The clients are those of lease_swarm. Their reads must be linearizable at
 * home, and may be stale elsewhere. The seed also chooses commit logs with disk
 * tiers, interleaved threads, and only-home-votes.
 */
#include "cluster/replication/host/summary.h"
#include "sim/inside.h"
#include "sim/swarms/lease_clients.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum { NODES = 6, EVENTS = 3, BALLAST_KEYS = 60, STALE_MS = 1000 };

enum fault {
    KILL,
    FREEZE,
    CUT_FROM_HOME,
    CUT_FROM_NEIGHBOUR,
    RESET,
    KILL_IN_REFILL,
    EMPTY_SITE,
    KILL_PRIMARY,
    FAULTS
};

struct run {
    struct ordered_world world;
    struct lease_clients clients;
    uint32_t sites, probes;
    bool is_noisy;
};

static unsigned long long running, spilled, fed_bytes;

static void
on_abort(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)printf("replay: tests/sim/sites_swarm --seed %llu --count 1\n",
                 running);
    (void)number;
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static uint32_t
site_of(const struct run *run, uint32_t node)
{
    uint32_t nodes = 0;

    for (uint32_t i = node % run->sites; i < NODES; i += run->sites)
        nodes |= 1U << i;
    return nodes;
}

static uint32_t
next_neighbour(const struct run *run, uint32_t node)
{
    return (node + run->sites) % NODES;
}

static bool
is_fed(const struct run *run, uint32_t node)
{
    return summary_totals(sim_sets(run->world.sim, node)).fed_slots > 0;
}

static void
attach_disk(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;

    if (run->world.log == NULL) return;
    disk_tier_attach(sim_store(sim, node),
                     &(struct disk_tier_io){.read = disk_read_place,
                                            .self = sim_disk(sim, node)});
}

static void
start(struct run *run, uint32_t node)
{
    if (sim_is_up(run->world.sim, node)) return;
    sim_start(run->world.sim, node);
    attach_disk(run, node);
}

/* ---- Values for repairs and disk tiers ---- */

static void
spill(struct sim *sim, uint32_t node, const char *name)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct found found;

    sim_finish_turns(sim, node);
    store_lock(store, key.slot);
    found = lookup_key(store, &key);
    if (found.place.bucket != NULL) spilled += disk_tier_spill(store, &found);
    store_unlock(store, key.slot);
}

/* Each change needs the value before it, which may be on disk. */
static void
change_ballast(struct run *run, uint32_t keys)
{
    struct sim *sim = run->world.sim;
    char name[32], line[64];

    for (uint32_t i = 0; i < BALLAST_KEYS; i++) {
        (void)snprintf(name, sizeof(name), "ballast%u", i);
        for (uint32_t node = 0; run->world.log != NULL && node < NODES; node++)
            spill(sim, node, name);
        if (i >= keys) continue;
        (void)snprintf(line, sizeof(line), "SETRANGE %s 3000 %u", name,
                       roll(run, 1000));
        if (sim_call(sim, 0, line)[0] != ':')
            ordered_fail(&run->world, "%s has failed", line);
    }
}

/* ---- Oracles ---- */

/* A write at home reaches the neighbours of a node that has just failed. */
static void
check_neighbours(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;
    char line[48];

    (void)snprintf(line, sizeof(line), "SET probe%u 1", ++run->probes);
    (void)sim_call(sim, 0, line);
    (void)sim_run_for(sim, STALE_MS);
    (void)snprintf(line, sizeof(line), "KULA.LOCAL probe%u", run->probes);
    for (uint32_t i = next_neighbour(run, node); i != node;
         i = next_neighbour(run, i)) {
        if (strstr(sim_call(sim, i, line), "-1\r\n") != NULL)
            ordered_fail(&run->world, "node %u is stale without node %u", i,
                         node);
    }
}

/* Return the nodes away from home that take the primary's entries. */
static uint32_t
direct_nodes(const struct run *run)
{
    uint32_t nodes = 0;

    for (uint32_t i = 0; i < NODES; i++)
        nodes |= (uint32_t)(i % run->sites != 0 && !is_fed(run, i)) << i;
    return nodes;
}

/* A node that has failed is shunned or on probation for a while. */
static void
check_crossings(struct run *run)
{
    int expected = (int)run->sites - 1;

    for (uint32_t i = 0;
         i < 120 && __builtin_popcount(direct_nodes(run)) != expected; i++)
        (void)sim_run_for(run->world.sim, 1000);
    if (__builtin_popcount(direct_nodes(run)) != expected)
        ordered_fail(&run->world, "the primary sends to the nodes %#x",
                     direct_nodes(run));
}

/* ---- Faults ---- */

static void
empty(struct run *run, uint32_t node)
{
    sim_crash(run->world.sim, node, false);
    if (run->world.log != NULL) log_node_wipe(run->world.sim, node);
}

static void
kill_in_refill(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;
    uint32_t neighbour = next_neighbour(run, node);
    const struct sets_status *status;

    empty(run, neighbour);
    start(run, neighbour);
    status = sets_status(sim_sets(sim, neighbour));
    for (uint32_t i = 0; i < 5000 && status->received_bytes == 0; i++)
        (void)sim_run_for(sim, 1);
    (void)sim_run_for(sim, roll(run, 20));
    sim_crash(sim, node, roll(run, 2));
}

static void
disturb(struct run *run, enum fault fault, uint32_t node)
{
    struct sim *sim = run->world.sim;

    switch (fault) {
    case KILL:
    case KILL_PRIMARY: sim_crash(sim, node, roll(run, 2)); break;
    case FREEZE:
        sim_pause(sim, node, sim_now_ms(sim) + STALE_MS + roll(run, 1000));
        break;
    case CUT_FROM_HOME: sim_partition(sim, 1U << node, site_of(run, 0)); break;
    case CUT_FROM_NEIGHBOUR:
        sim_cut(sim, node, next_neighbour(run, node), true);
        break;
    case KILL_IN_REFILL: kill_in_refill(run, node); break;
    case EMPTY_SITE:
        for (uint32_t i = node % run->sites; i < NODES; i += run->sites)
            empty(run, i);
        break;
    case RESET:
    case FAULTS: sim_reset_between(sim, node, next_neighbour(run, node));
    }
}

static uint32_t
choose_victim(struct run *run, enum fault fault)
{
    uint32_t primary = sets_primary(sim_sets(run->world.sim, 0), 0);
    uint32_t node = 1 + roll(run, run->sites - 1);

    for (uint32_t i = 0; fault == KILL_PRIMARY && i < NODES; i++) {
        if (ordered_number(&run->world, i) == primary) return i;
    }
    for (uint32_t i = 0; i < NODES && is_fed(run, node); i++)
        node = next_neighbour(run, node);
    return node;
}

static void
run_event(struct run *run)
{
    struct ordered_world *world = &run->world;
    enum fault fault = roll(run, FAULTS);
    uint32_t node = choose_victim(run, fault);

    if (run->is_noisy)
        printf("%lld: fault %u, node %u\n", (long long)sim_now_ms(world->sim),
               fault, node);
    run->clients.is_resting = false;
    change_ballast(run, 5);
    (void)sim_run_for(world->sim, 250 + roll(run, 100));
    world->disturbed = fault == KILL_IN_REFILL || fault == EMPTY_SITE
                           ? site_of(run, node)
                           : 1U << node;
    disturb(run, fault, node);
    if (fault <= RESET) {
        check_neighbours(run, node);
    } else {
        (void)sim_run_for(world->sim, roll(run, 600));
    }
    sim_heal(world->sim);
    for (uint32_t i = 0; i < NODES; i++)
        start(run, i);
    (void)sim_run_for(world->sim, 400);
    run->clients.is_resting = true;
    (void)ordered_settle(world);
    world->disturbed = 0;
}

static void
run_seed(struct plain *tally, uint64_t seed, bool is_noisy)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1024 * 1024,
                                       .task_most_ms = 2,
                                       .load_most_ms = 400};
    struct run run = {.sites = seed % 3 == 0 ? 3 : 2, .is_noisy = is_noisy};
    struct ordered_world *world = &run.world;

    running = seed;
    world->nodes = NODES;
    world->log = seed % 2 == 0 ? &log : NULL;
    world->has_threads = seed % 5 == 0;
    world->ring = (struct sim_ring){.replicas = NODES / run.sites,
                                    .read_quorum = 2,
                                    .write_quorum = 2,
                                    .datacenters = run.sites,
                                    .net_delay_ms = 1,
                                    .wan_delay_ms = 10 + (int64_t)(seed % 23),
                                    .scope = "local",
                                    .home = "dc1",
                                    .only_home_votes = seed / 2 % 2 == 1};
    ordered_start(world, seed, 1 + world->has_threads, NODES, is_noisy);
    ordered_live(world, LEASE_COUNTERS);
    sim_set_setting(world->sim, SETTING_QUORUM_TIMEOUT_MS, "2000");
    (void)sim_run_for(world->sim, 3000); /* the primary moves home */
    for (uint32_t i = 0; i < NODES; i++)
        attach_disk(&run, i);
    change_ballast(&run, BALLAST_KEYS);
    check_crossings(&run);
    run.clients.stale_nodes = ~site_of(&run, 0);
    lease_clients_start(&run.clients, world);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(&run);
    lease_clients_end(&run.clients);
    check_crossings(&run);
    ordered_check_copies(world);
    for (uint32_t i = 0; i < NODES; i++) {
        if (i % run.sites != 0)
            fed_bytes += sets_status(sim_sets(world->sim, i))->sent_bytes;
    }
    PLAIN_CHECK(tally, world->failure[0] == '\0',
                "%s\nreplay: tests/sim/sites_swarm --seed %llu --count 1",
                world->failure, running);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end = first + plain_option(argc, argv, "--count", SCALED(4, 2));
    struct plain tally = {0};

    (void)signal(SIGABRT, on_abort);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++)
        run_seed(&tally, seed, plain_option(argc, argv, "--noisy", 0));
    printf("feeders sent %llu bytes in repairs; %llu values went to disk\n",
           fed_bytes, spilled);
    return plain_end(&tally);
}
