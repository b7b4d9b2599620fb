/*
 * lease_swarm.c - read leases under random faults, with default settings.
 *
 *     lease_swarm [--seed N] [--count N] [--noisy 1] [--quorums 1]
 *
 * All faults of an event hit one node, so no set forks. Reads must then be
 * linearizable, and the clients of other nodes get no error. The seed also
 * chooses the ring's size, commit logs and interleaved threads.
 *
 * With --quorums 1, and in some seeds of the default run, the ring starts with
 * R = 1 and W = N. One of them changes just before each fault.
 */
#include "coord/coord.h"
#include "node/inside.h"
#include "sim/swarms/lease_clients.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum { DEFAULT_SEEDS = 8, EVENTS = 4, DRIFT_PPM = 47000, FAULT_MS = 900 };

enum fault {
    KILL,
    FREEZE,
    STOP_CLOCK,
    CUT_ONE_WAY,
    ISOLATE,
    SLOW,
    RESET,
    SHUT_DOWN,
    JOIN,
    FAULTS
};

/* R + W > N also holds while a change to a neighbouring value spreads. */
enum quorums { ONE_AND_ALL, MAJORITY_AND_ALL, MAJORITIES, DEFAULTS };

struct run {
    struct ordered_world world;
    struct lease_clients clients;
    uint32_t members; /* the first nodes */
    bool is_noisy;
    bool has_prefix; /* that sets R = 1, in place of the ring */
    enum quorums quorums;
};

struct totals {
    uint64_t replies, reads, local_reads, stale;
};

static uint64_t running;
static bool running_has_quorums;

static void
on_abort(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)printf(
        "replay: tests/sim/lease_swarm --seed %llu --count 1 --quorums %d\n",
        (unsigned long long)running, running_has_quorums);
    (void)number;
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static int64_t
any_drift(struct run *run)
{
    return ((int64_t)roll(run, 3) - 1) * DRIFT_PPM;
}

static void
slow_down(struct run *run, uint32_t node, int64_t delay_ms)
{
    for (uint32_t i = 0; i < run->members; i++) {
        if (i != node) sim_slow(run->world.sim, i, node, delay_ms);
    }
}

/* A frozen node finds its clients' requests before it hears from the others. */
static void
freeze(struct run *run, uint32_t node, int64_t until_ms)
{
    struct sim *sim = run->world.sim;

    sim_pause(sim, node, until_ms);
    if (roll(run, 2)) sim_partition(sim, 1U << node, ~(1U << node) & 255);
    (void)sim_run(sim, until_ms + 50);
}

static void
disturb(struct run *run, enum fault fault, uint32_t node)
{
    struct sim *sim = run->world.sim;
    uint32_t other = (node + 1 + roll(run, run->members - 1)) % run->members;
    int64_t until_ms =
        sim_now_ms(sim) + 1 + roll(run, roll(run, 3) ? FAULT_MS : 40);

    if (run->is_noisy)
        printf("%lld: fault %u until %lld, nodes %u and %u\n",
               (long long)sim_now_ms(sim), fault, (long long)until_ms, node,
               other);
    switch (fault) {
    case KILL: sim_crash(sim, node, roll(run, 2)); break;
    case STOP_CLOCK:
        run->clients.has_clock_fault = true;
        sim_lease_clock(sim, node, until_ms, any_drift(run));
        freeze(run, node, until_ms);
        break;
    case FREEZE: freeze(run, node, until_ms); break;
    case CUT_ONE_WAY:
        if (roll(run, 2)) {
            sim_cut(sim, node, other, true);
        } else {
            sim_cut(sim, other, node, true);
        }
        break;
    case ISOLATE: sim_partition(sim, 1U << node, ~(1U << node) & 255); break;
    case SLOW: slow_down(run, node, 5 + roll(run, 60)); break;
    case SHUT_DOWN:
        (void)sim_call(sim, node, "SHUTDOWN");
        for (uint32_t i = 0; i < 1200 && sim_is_up(sim, node); i++)
            (void)sim_run_for(sim, 100);
        break;
    case JOIN:
        sim_start(sim, run->members++);
        (void)ordered_settle(&run->world);
        break;
    case RESET:
    case FAULTS: sim_reset_between(sim, node, other);
    }
    (void)sim_run(sim, until_ms);
    sim_heal(sim);
    if (fault == SLOW) slow_down(run, node, 1);
    if (!sim_is_up(sim, node)) sim_start(sim, node);
}

static void
configure(struct run *run, const char *line)
{
    if (strcmp(sim_call(run->world.sim, 0, line), "+OK\r\n") != 0)
        ordered_fail(&run->world, "%s has failed", line);
}

static void
set_quorum(struct run *run, const char *name, uint32_t copies)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "CONFIG SET %s %u", name, copies);
    configure(run, line);
}

static void
change_quorums(struct run *run)
{
    uint32_t all = run->world.ring.replicas, majority = all / 2 + 1;
    enum quorums from = run->quorums, to = MAJORITY_AND_ALL;

    if (from == MAJORITY_AND_ALL) to = roll(run, 3) ? ONE_AND_ALL : MAJORITIES;
    if (from == MAJORITIES || to == MAJORITIES) {
        set_quorum(run, "write-quorum", to == MAJORITIES ? majority : all);
    } else if (!run->has_prefix) {
        set_quorum(run, "read-quorum", to == ONE_AND_ALL ? 1 : majority);
    } else {
        configure(run, to == ONE_AND_ALL ? "KULA.PREFIX SET counter R 1"
                                         : "KULA.PREFIX DEL counter");
    }
    run->quorums = to;
}

static void
run_event(struct run *run)
{
    struct ordered_world *world = &run->world;
    enum fault fault = roll(run, run->members < world->nodes ? FAULTS : JOIN);
    uint32_t node =
        fault == JOIN ? run->members : 1 + roll(run, run->members - 1);

    run->clients.is_resting = false;
    (void)sim_run_for(world->sim, 250 + roll(run, 100));
    if (run->quorums != DEFAULTS && roll(run, 3) != 0) change_quorums(run);
    world->disturbed = 1U << node;
    disturb(run, fault, node);
    (void)sim_run_for(world->sim, 400);
    run->clients.is_resting = true;
    (void)ordered_settle(world);
    run->clients.has_clock_fault = false;
    world->disturbed = 0;
}

static void
count_reads(struct run *run, struct totals *totals)
{
    struct sim *sim = run->world.sim;
    uint64_t before = totals->local_reads;

    for (uint32_t i = 0; i < run->members * sim_workers(sim); i++) {
        const struct coord_stats *stats = coord_stats(
            sim_node(sim, i % run->members)->workers[i / run->members].coord);

        totals->reads += stats->reads;
        totals->local_reads += stats->local_reads;
    }
    if (totals->local_reads == before)
        ordered_fail(&run->world, "no read has used a lease");
    totals->replies += run->world.replies;
    totals->stale += run->clients.stale;
}

static void
run_seed(struct plain *tally, uint64_t seed, bool is_noisy, bool has_quorums,
         struct totals *totals)
{
    const struct sim_log log = {.policy = (enum log_policy)(seed / 15 % 3),
                                .segment_bytes = 128 * 1024,
                                .task_most_ms = 3};
    struct run run = {.members = 3 + (uint32_t)(seed % 3),
                      .is_noisy = is_noisy,
                      .has_prefix = seed % 2 == 1,
                      .quorums = has_quorums ? ONE_AND_ALL : DEFAULTS};
    struct ordered_world *world = &run.world;

    running = seed;
    running_has_quorums = has_quorums;
    world->nodes = run.members + 1;
    world->has_threads = seed % 4 == 0;
    world->log = seed % 5 == 0 ? &log : NULL;
    world->ring =
        (struct sim_ring){.replicas = seed % 9 == 8 ? 5 : 3,
                          .racks = 3,
                          .vnodes = seed >= SIM_TOKENS ? SIM_VNODES : 0,
                          .net_delay_ms = 1 + (int64_t)(seed % 7 / 2),
                          .clock_offset_ms = 100};
    if (has_quorums) {
        world->ring.write_quorum = world->ring.replicas;
        world->ring.read_quorum = run.has_prefix ? 0 : 1;
        run.clients.writes_need_all = true;
    }
    ordered_start(world, seed,
                  world->has_threads ? sim_threads_of_seed(seed / 4) : 1,
                  run.members, is_noisy);
    ordered_live(world, LEASE_COUNTERS);
    for (uint32_t i = 0; i < world->nodes; i++)
        sim_lease_clock(world->sim, i, sim_now_ms(world->sim), any_drift(&run));
    if (has_quorums && run.has_prefix)
        configure(&run, "KULA.PREFIX SET counter R 1");
    lease_clients_start(&run.clients, world);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(&run);
    lease_clients_end(&run.clients);
    count_reads(&run, totals);
    PLAIN_CHECK(
        tally, world->failure[0] == '\0',
        "%s\nreplay: tests/sim/lease_swarm --seed %llu --count 1 --quorums %d",
        world->failure, (unsigned long long)seed, has_quorums);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 2));
    struct totals totals = {0};
    struct plain tally = {0};

    (void)signal(SIGABRT, on_abort);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++)
        run_seed(
            &tally, seed, plain_option(argc, argv, "--noisy", 0),
            plain_option(argc, argv, "--quorums", argc == 1 && seed % 3 == 2),
            &totals);
    printf("%llu requests; %llu of %llu reads were local; %llu were stale "
           "after a clock had stopped\n",
           (unsigned long long)totals.replies,
           (unsigned long long)totals.local_reads,
           (unsigned long long)totals.reads, (unsigned long long)totals.stale);
    return plain_end(&tally);
}
