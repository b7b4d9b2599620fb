/*
 * clock_swarm.c - one wrong clock at a time, under expiring keys and locks.
 *
 *     clock_swarm [--seed N] [--count N] [--noisy 1]
 *
 * Every key and lock must last for its TTL in the world's time, give or take
 * clock-skew-max-ms and a round trip. No ceiling may run ahead of that time.
 * The seed also chooses the ring's size, its links' delay, commit logs and
 * threads.
 *
 * In a third of the runs, all clocks then drift apart until no majority agrees,
 * and the faults go on. The nodes must keep one time, which is no faster than
 * the fastest clock and no slower than the slowest.
 */
#include "node/inside.h"
#include "sim/drift.h"
#include "sim/ordered_world.h"
#include "support/plain.h"
#include "support/scaled.h"

enum {
    DEFAULT_SEEDS = 8,
    EVENTS = 4,
    KEYS = 8, /* the first is a session of an hour, and odd ones are locks */
    SKEW_MS = 500,
    NODES_MOST = 5,
    DRIFT_PER_MILLE = 90, /* leases allow 100 */
    HOUR_MS = 3600 * 1000,
};

enum fault {
    STEP,
    BOOT,
    PEER_DOWN_STEP,
    CUT_OFF,
    SUSPEND,
    BOOT_ALL,
    JOIN,
    FAULTS
};

/* In the world's time, a key lives until the first and is gone by the second.
 */
struct lifetime {
    int64_t least_ms, most_ms;
};

struct run {
    struct ordered_world world;
    struct lifetime keys[KEYS];
    uint32_t members, wrong_node;
    int64_t wrong_by_ms, slack_ms;
    struct clock_drift drifts[NODES_MOST];
    int64_t drift_from_ms; /* 0: no clock drifts */
    bool is_noisy;
};

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

/* ---- The client and its oracle ---- */

/* Return what the fastest clock gains between two times. */
static int64_t
gain_ms(const struct run *run, int64_t from_ms, int64_t to_ms)
{
    return run->drift_from_ms != 0 ? (to_ms - from_ms) * DRIFT_PER_MILLE / 1000
                                   : 0;
}

static void
check_one_time(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;

    for (uint32_t i = 0; i < run->members; i++) {
        int64_t ms = sim_wall_ms(sim, i) - sim_wall_ms(sim, node);

        if (!(run->world.disturbed >> i & 1) &&
            sim_node(sim, i)->ring->time.is_ready && llabs(ms) > run->slack_ms)
            ordered_fail(&run->world, "node %u is %lld ms ahead of node %u", i,
                         (long long)ms, node);
    }
}

static void
check_key(struct run *run, uint32_t key, bool is_present, int64_t asked_ms)
{
    int64_t off_ms = is_present
                         ? asked_ms - run->keys[key].most_ms
                         : run->keys[key].least_ms - sim_now_ms(run->world.sim);

    if (off_ms > run->slack_ms)
        ordered_fail(&run->world, "key %u expired at least %lld ms too %s", key,
                     (long long)off_ms, is_present ? "late" : "early");
}

/* Return true unless the reply is null. */
static bool
call(struct run *run, uint32_t node, const char *line)
{
    const char *reply = sim_call(run->world.sim, node, line);

    run->world.replies++;
    if (reply[0] == '-' || reply[0] == '\0')
        ordered_fail(&run->world, "node %u: %s: %s", node, line, reply);
    return strcmp(reply, "$-1\r\n") != 0;
}

static void
write_key(struct run *run, uint32_t node, uint32_t key, int64_t ttl_ms)
{
    struct sim *sim = run->world.sim;
    int64_t asked_ms = sim_now_ms(sim);
    bool is_lock = key % 2 == 1, is_absolute = roll(run, 3) == 0, is_set;
    char line[80];

    is_absolute &= run->drift_from_ms == 0; /* no clock is right then */
    (void)snprintf(line, sizeof(line), "SET k%u v %s %lld%s", key,
                   is_absolute ? "PXAT" : "PX",
                   (long long)(is_absolute ? sim_true_ms(sim) : 0) + ttl_ms,
                   is_lock ? " NX" : "");
    is_set = call(run, node, line);
    if (is_lock) check_key(run, key, !is_set, asked_ms);
    if (is_set)
        run->keys[key] =
            (struct lifetime){asked_ms + ttl_ms - gain_ms(run, 0, ttl_ms),
                              sim_now_ms(sim) + ttl_ms};
}

static void
read_key(struct run *run, uint32_t node, uint32_t key)
{
    int64_t asked_ms = sim_now_ms(run->world.sim);
    char line[20];

    (void)snprintf(line, sizeof(line), "GET k%u", key);
    check_key(run, key, call(run, node, line), asked_ms);
}

static void
check_ceiling(struct run *run, uint32_t node)
{
    struct stamp ceiling = {sim_node(run->world.sim, node)->ring->ceiling};
    int64_t ahead_ms = stamp_wall_ms(ceiling) - sim_true_ms(run->world.sim);

    ahead_ms -= gain_ms(run, run->drift_from_ms, sim_now_ms(run->world.sim));
    if (ahead_ms > CEILING_AHEAD_MS + 1000 + run->slack_ms)
        ordered_fail(&run->world, "the ceiling of node %u is %lld ms ahead",
                     node, (long long)ahead_ms);
}

static void
work(struct run *run, int64_t ms)
{
    struct sim *sim = run->world.sim;

    for (int64_t end_ms = sim_now_ms(sim) + ms; sim_now_ms(sim) < end_ms;) {
        uint32_t node =
            roll(run, 2) ? run->wrong_node : roll(run, run->members);
        uint32_t key = roll(run, KEYS);

        if (!(run->world.disturbed >> node & 1)) {
            if (key > 0 && (key % 2 == 1 || roll(run, 4) == 0))
                write_key(run, node, key, 1000 + roll(run, 3000));
            read_key(run, node, key);
            check_ceiling(run, node);
            if (run->drift_from_ms != 0) check_one_time(run, node);
        }
        (void)sim_run_for(sim, roll(run, 150));
    }
}

/* ---- Faults ---- */

/* A repeated error makes the last wrong host and this one look like a majority.
 */
static void
make_wrong(struct run *run, uint32_t node)
{
    static const int64_t units_ms[] = {10, 30, 1000, HOUR_MS, 1000LL * HOUR_MS};

    sim_clock_jump(run->world.sim, run->wrong_node, -run->wrong_by_ms);
    if (run->wrong_by_ms == 0 || roll(run, 3) != 0) {
        run->wrong_by_ms = units_ms[roll(run, ARRAY_LEN(units_ms))];
        run->wrong_by_ms *= (int64_t)roll(run, 200) - 100;
    }
    run->wrong_node = node;
    sim_clock_jump(run->world.sim, node, run->wrong_by_ms);
}

static void
stop(struct run *run, uint32_t node)
{
    if (roll(run, 2))
        sim_exit(run->world.sim, node);
    else
        sim_crash(run->world.sim, node, false);
    run->world.disturbed |= 1U << node;
}

static void
disturb(struct run *run, enum fault fault, uint32_t node)
{
    struct sim *sim = run->world.sim;
    int64_t until_ms = sim_now_ms(sim) + 1000 + roll(run, 2000);

    switch (fault) {
    case BOOT: stop(run, node); break;
    case PEER_DOWN_STEP: stop(run, (node + 1) % run->members); break;
    case CUT_OFF:
        run->world.disturbed = 1U << node;
        sim_partition(sim, 1U << node, ~(1U << node) & 255);
        break;
    case SUSPEND:
        run->world.disturbed = 1U << node;
        sim_suspend(sim, node, until_ms, roll(run, 2));
        until_ms += 2000;
        break;
    case BOOT_ALL:
        for (uint32_t i = 0; i < run->members; i++)
            stop(run, i);
        break;
    case JOIN:
        sim_start(sim, run->members++);
        while (node_shared(sim_node(sim, node))->is_loading &&
               sim_now_ms(sim) < until_ms + 10000)
            (void)sim_run_for(sim, 10);
        break;
    case STEP:
    case FAULTS: break;
    }
    if (fault != BOOT || roll(run, 2)) work(run, until_ms - sim_now_ms(sim));
    sim_heal(sim);
    for (uint32_t i = 0; i < run->members; i++) {
        if (!sim_is_up(sim, i)) sim_start(sim, i);
    }
}

static void
run_event(struct run *run)
{
    struct ordered_world *world = &run->world;
    /* Without a majority, a restart of all nodes makes the time a guess. */
    enum fault fault = roll(run, run->drift_from_ms != 0       ? BOOT_ALL
                                 : run->members < world->nodes ? FAULTS
                                                               : JOIN);
    uint32_t node = fault == JOIN ? run->members : roll(run, run->members);

    if (fault == BOOT_ALL && world->log == NULL) fault = BOOT;
    if (run->drift_from_ms == 0) make_wrong(run, node);
    run->wrong_node = node;
    if (run->is_noisy)
        printf("%lld: fault %u; node %u is wrong by %lld ms\n",
               (long long)sim_now_ms(world->sim), fault, node,
               (long long)run->wrong_by_ms);
    disturb(run, fault, node);
    if (fault == BOOT) world->disturbed = 0;
    work(run, fault == BOOT ? 3500 : 500);
    (void)ordered_settle(world);
    world->disturbed = 0;
    work(run, 1000);
}

static void
drift_apart(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t first = roll(run, run->members), jitter = 10;

    sim_clock_jump(sim, run->wrong_node, -run->wrong_by_ms);
    run->wrong_by_ms = 0;
    work(run, 2000);
    run->drift_from_ms = sim_now_ms(sim);
    /* A node acts on samples that are a second old, and so does its peer. */
    run->slack_ms += gain_ms(run, 0, 2000);
    for (uint32_t i = 0; i < run->members; i++) {
        run->drifts[i] = (struct clock_drift){
            .sim = sim,
            .node = (first + i) % run->members,
            .per_mille = i * (DRIFT_PER_MILLE - jitter) / (run->members - 1) +
                         roll(run, jitter)};
        clock_drift_run(&run->drifts[i]);
    }
    work(run, 18000);
    for (uint32_t i = 0; i < EVENTS / 2 && run->world.failure[0] == '\0'; i++)
        run_event(run);
}

/* Return the number of requests. */
static uint64_t
run_seed(struct plain *tally, uint64_t seed, bool is_noisy)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 128 * 1024,
                                       .task_most_ms = 3,
                                       .load_most_ms = 300};
    struct run run = {.members = seed % 4 == 3 ? 4 : 3, .is_noisy = is_noisy};
    struct ordered_world *world = &run.world;

    world->nodes = run.members + 1;
    world->has_threads = seed % 7 == 0;
    world->log = seed % 3 == 0 ? &log : NULL;
    world->ring =
        (struct sim_ring){.replicas = 3,
                          .vnodes = seed >= SIM_TOKENS ? SIM_VNODES : 0,
                          .net_delay_ms = seed % 5 == 0 ? 30 : 2,
                          .drift_ppm = 50};
    run.slack_ms = SKEW_MS + 3 * world->ring.net_delay_ms;
    ordered_start(world, seed, world->has_threads ? 2 : 1, run.members,
                  is_noisy);
    ordered_live(world, 0);
    write_key(&run, 0, 0, HOUR_MS);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(&run);
    if (roll(&run, 3) == 0 && world->failure[0] == '\0') drift_apart(&run);
    for (uint32_t i = 0; i < run.members; i++)
        read_key(&run, i, 0);
    PLAIN_CHECK(tally, world->failure[0] == '\0',
                "\n  %s\nreplay: tests/sim/clock_swarm --seed %llu --count 1",
                world->failure, (unsigned long long)seed);
    sim_free(world->sim);
    return world->replies;
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1), requests = 0;
    uint64_t count =
        plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 2));
    struct plain tally = {0};

    for (; count > 0; count--)
        requests +=
            run_seed(&tally, seed++, plain_option(argc, argv, "--noisy", 0));
    printf("%llu requests\n", (unsigned long long)requests);
    return plain_end(&tally);
}
