/*
 * outage_swarm.c - any nodes are cut off or frozen, with default settings.
 *
 *     outage_swarm [--seed N] [--count N] [--noisy 1]
 *                  [--long 1 | --lone 1 | --majority 1]
 *
 * Outages last up to two seconds, and may only delay clients. Besides those of
 * outage_clients.h, even seeds have the clients of ordered_swarm, and odd ones
 * those of lease_swarm. With --long, outages last 4 to 20 s. So they do with
 * --lone, in rings of two and three with sloppy-quorum 1 and outage_rivals.h.
 * --majority has four to nine nodes with sloppy-quorum majority, and long
 * outages in three of four seeds.
 *
 * Without arguments, it runs a few seeds of each kind.
 */
#include "sim/swarms/lease_clients.h"
#include "sim/swarms/outage_clients.h"
#include "sim/swarms/outage_rivals.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 4,
    SHORT_OUTAGES = 3,
    LONG_OUTAGES = 2,
    SHORT_MS = 2000,
    GAP_MS = 3000,
    LONG_MS = 20000,
    STAGGER_MS = 800, /* between the first and the last return */
    /* Clients are busy around the start and the end of an outage. */
    BUSY_THINK_MS = 16,
    IDLE_THINK_MS = 250,
    BEFORE_MS = 300,
    AFTER_MS = 900,
    CALM_MS = 35000, /* after a start, until deletes leave no trace */
};

/* Long outages are of the kinds up to ONE_WAY, so who reaches whom is clear. */
enum fault {
    SPLIT,
    SPLIT_IN_THREE,
    ZONE,
    FREEZE,
    ONE_WAY,
    LINKS,
    BOTH,
    FAULTS
};

enum mode { SHORT, LONG, LONE, MAJORITY };

struct run {
    struct ordered_world world;
    struct outage_clients *clients;
    struct lease_clients readers;
    bool is_noisy, is_lone, serves_in_pairs, needs_majority;
};

static char replay[96];

static void
on_signal(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)puts(replay);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static uint32_t
all_nodes(const struct run *run)
{
    return (1U << run->world.nodes) - 1;
}

/* Return a bit for each of some nodes: at least one, and not all. */
static uint32_t
some_nodes(struct run *run)
{
    return 1 + roll(run, all_nodes(run) - 1);
}

static void
set_busy(struct run *run, bool is_busy)
{
    run->readers.is_resting = !is_busy;
    outage_clients_pace(run->clients, is_busy ? BUSY_THINK_MS : IDLE_THINK_MS);
}

/* ---- Outages ---- */

static void
choose_faults(struct run *run, enum fault fault, struct outage *outage)
{
    uint32_t side = some_nodes(run), other = some_nodes(run);

    if (fault == ZONE) side = 0111U << roll(run, 3) & all_nodes(run);
    if (fault == FREEZE || fault == BOTH)
        outage->frozen = roll(run, 16) == 0 ? all_nodes(run) : other;
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        uint32_t reached = side >> i & 1 ? side : ~side;

        if (fault == SPLIT_IN_THREE && !(side >> i & 1))
            reached &= other >> i & 1 ? other : ~other;
        if (fault == FREEZE || (fault == ONE_WAY && side >> i & 1))
            reached = UINT32_MAX;
        if (fault == LINKS) reached = some_nodes(run);
        outage->reached[i] = (reached | 1U << i) & all_nodes(run);
    }
}

static void
start_outage(struct run *run, enum fault fault, struct outage *outage)
{
    struct sim *sim = run->world.sim;

    choose_faults(run, fault, outage);
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        int64_t until_ms =
            outage->end_ms +
            roll(run, (uint32_t)(outage->healed_ms - outage->end_ms) + 1);
        bool is_frozen = outage->frozen >> i & 1;

        if (run->is_noisy)
            printf("%8lld ms  fault %u until %lld: node %u sends to %#x%s\n",
                   (long long)outage->start_ms, fault,
                   (long long)(is_frozen ? until_ms : outage->end_ms), i,
                   outage->reached[i], is_frozen ? ", and is frozen" : "");
        for (uint32_t k = 0; k < run->world.nodes; k++)
            sim_cut(sim, i, k, !(outage->reached[i] >> k & 1));
        if (is_frozen) sim_pause(sim, i, until_ms);
        outage->reached[i] &= is_frozen ? 1U << i : ~outage->frozen;
    }
}

/* Links return in pairs of both directions, between end_ms and healed_ms. */
static void
end_outage(struct run *run, const struct outage *outage)
{
    struct sim *sim = run->world.sim;

    (void)sim_run(sim, outage->end_ms);
    while (sim_now_ms(sim) < outage->healed_ms) {
        uint32_t one = roll(run, run->world.nodes);
        uint32_t other = roll(run, run->world.nodes);

        sim_cut(sim, one, other, false);
        sim_cut(sim, other, one, false);
        (void)sim_run(sim, (int64_t)min_u64((uint64_t)sim_now_ms(sim) + 20,
                                            (uint64_t)outage->healed_ms));
    }
    if (run->is_noisy) printf("%8lld ms  healed\n", (long long)sim_now_ms(sim));
    sim_heal(sim);
    (void)sim_run_for(sim, AFTER_MS);
    set_busy(run, false);
}

static void
run_short_outage(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t ms = SHORT_MS - roll(run, roll(run, 2) ? 200 : SHORT_MS);
    struct outage outage = {.start_ms = sim_now_ms(sim)};

    outage.end_ms = outage.healed_ms = outage.start_ms + ms;
    if (roll(run, 3) == 0)
        outage.end_ms -= roll(run, (uint32_t)min_u64(ms, STAGGER_MS));
    start_outage(run, roll(run, FAULTS), &outage);
    end_outage(run, &outage);
    (void)sim_run(sim, outage.healed_ms + GAP_MS - BEFORE_MS);
}

static void
run_long_outage(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t most_ms = roll(run, 3) ? OUTAGE_SLOPPY_MS
                                    : LONG_MS - OUTAGE_SLOPPY_MS - STAGGER_MS;
    struct outage outage = {.start_ms = sim_now_ms(sim)};

    outage.end_ms = outage.start_ms + OUTAGE_SLOPPY_MS + roll(run, most_ms);
    outage.healed_ms =
        outage.end_ms + (roll(run, 2) ? roll(run, STAGGER_MS) : 0);
    outage.serves_alone = run->is_lone;
    outage.serves_in_pairs = run->serves_in_pairs;
    outage.needs_majority = run->needs_majority;
    start_outage(run, roll(run, ONE_WAY), &outage);
    outage_clients_expect(run->clients, &outage);
    set_busy(run, false);
    (void)sim_run(sim, outage.end_ms - BEFORE_MS - IDLE_THINK_MS);
    set_busy(run, true);
    end_outage(run, &outage);
    (void)sim_run(sim, outage.healed_ms + OUTAGE_RECOVERY_MS);
    (void)ordered_settle(&run->world);
}

/* ---- A seed ---- */

static void
run_outages(struct run *run, bool is_long, bool has_readers)
{
    struct ordered_world *world = &run->world;
    uint32_t count = is_long ? LONG_OUTAGES : SHORT_OUTAGES;
    struct outage_rivals *rivals =
        run->is_lone ? outage_rivals_start(world) : NULL;

    run->clients = outage_clients_start(world, is_long);
    if (!is_long && has_readers) lease_clients_start(&run->readers, world);
    if (!is_long && !has_readers) ordered_clients_start(world);
    for (uint32_t i = 0; i < count && world->failure[0] == '\0'; i++) {
        set_busy(run, true);
        (void)sim_run_for(world->sim, BEFORE_MS + roll(run, 100));
        (is_long ? run_long_outage : run_short_outage)(run);
    }
    if (!is_long && has_readers) lease_clients_end(&run->readers);
    if (!is_long && !has_readers) ordered_clients_end(world);
    outage_clients_end(run->clients);
    if (rivals != NULL) outage_rivals_end(rivals);
    if (world->failure[0] == '\0' && ordered_settle(world))
        ordered_check_copies(world);
}

static void
run_seed(struct plain *tally, uint64_t seed, enum mode mode, bool is_noisy,
         struct ordered_world *totals)
{
    const struct sim_log log = {.policy = (enum log_policy)(seed / 7 % 3),
                                .segment_bytes = 128 * 1024,
                                .task_most_ms = 3};
    static const char *const options[] = {"", " --long 1", " --lone 1",
                                          " --majority 1"};
    bool is_long = mode == MAJORITY ? seed / 2 % 4 != 0 : mode != SHORT;
    struct run run = {.is_noisy = is_noisy,
                      .is_lone = mode == LONE,
                      .serves_in_pairs = mode == LONG && seed % 9 < 3,
                      .needs_majority = mode == MAJORITY};
    struct ordered_world *world = &run.world;

    (void)snprintf(replay, sizeof(replay),
                   "replay: tests/sim/outage_swarm --seed %llu --count 1%s",
                   (unsigned long long)seed, options[mode]);
    world->nodes = 3 + (uint32_t)((seed + seed / 4) % 4);
    world->log = seed % 7 == 0 ? &log : NULL;
    world->ring = (struct sim_ring){
        .replicas = 3,
        .racks = seed % 3 == 0 ? 1 : 3,
        .is_strict = seed % 5 == 0,
        .vnodes = seed >= SIM_TOKENS ? SIM_VNODES : 0,
        .net_delay_ms = 1 + (int64_t)(seed % 11 / 4),
        /* Within the clock skew, an earlier sloppy write may win. */
        .clock_offset_ms = is_long ? 0 : 100};
    if (run.is_lone) {
        world->nodes = 2 + (uint32_t)(seed % 2);
        world->ring.replicas = seed % 4 == 0 ? 2 : 3;
        world->ring.is_strict = false;
    }
    if (run.needs_majority) {
        world->nodes = 4 + (uint32_t)((seed + seed / 6) % 6);
        world->ring.is_strict = false;
    }
    ordered_start(world, seed, 1 + (uint32_t)(seed / 3 % 2), world->nodes,
                  is_noisy);
    ordered_live(world, LEASE_COUNTERS);
    if (run.is_lone) {
        sim_set_setting(world->sim, SETTING_SLOPPY_QUORUM, "1");
        (void)sim_run_for(world->sim, CALM_MS);
    }
    if (run.serves_in_pairs)
        sim_set_setting(world->sim, SETTING_SLOPPY_QUORUM, "2");
    if (run.needs_majority)
        sim_set_setting(world->sim, SETTING_SLOPPY_QUORUM, "majority");
    run_outages(&run, is_long, seed % 2 == 1);
    PLAIN_CHECK(tally, world->failure[0] == '\0', "%s\n%s", world->failure,
                replay);
    totals->replies += world->replies;
    totals->errors += world->errors;
    if (world->longest_ms > totals->longest_ms)
        totals->longest_ms = world->longest_ms;
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 2));
    enum mode mode = plain_option(argc, argv, "--lone", 0)       ? LONE
                     : plain_option(argc, argv, "--long", 0)     ? LONG
                     : plain_option(argc, argv, "--majority", 0) ? MAJORITY
                                                                 : SHORT;
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct ordered_world totals = {0};
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (uint64_t seed = first; seed < end; seed++) {
        run_seed(&tally, seed, mode, is_noisy, &totals);
        if (argc > 1) continue;
        run_seed(&tally, seed, LONG, is_noisy, &totals);
        run_seed(&tally, seed, LONE, is_noisy, &totals);
        run_seed(&tally, seed, MAJORITY, is_noisy, &totals);
    }
    printf("%llu requests, %llu of them failed; the longest took %lld ms\n",
           (unsigned long long)totals.replies,
           (unsigned long long)totals.errors, (long long)totals.longest_ms);
    return plain_end(&tally);
}
