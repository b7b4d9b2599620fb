/*
 * Crash a primary while its multi-key writes are on no other owner, or only on
 * their way. atomic.h has the clients and their oracles. In addition, the ring
 * must converge and leak nothing.
 *
 *     atomic_swarm [--seed FIRST] [--count SEEDS] [--noisy 1] [--failures MOST]
 *
 * A seed uses a random subset of the clients' jobs and one disturbance:
 *
 *     clients start --> followers miss copies --> 0 to 150 ms --> crash
 *         --> clients use the survivors --> restart --> convergence --> oracles
 */
#include "base/memory.h"
#include "sim/atomic.h"
#include "store/store.h"
#include "support/plain.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 100,
    STEP_MS = 100,
    SETTLE_MS = 180 * 1000,
    QUIET_STEPS = 12,
    WINDOW_MS = 150,
    SLOW_THINK_MS = 300, /* outside the window, to save CPU time */
    FAILURES_MAX = 10,
    FOLLOWERS = 2,
};

enum disturbance { NONE, LOSS, RESETS, STALL, SLOW, OUTAGE, DISTURBANCES };

static const char *const disturbance_names[DISTURBANCES] = {
    "no disturbance", "lost copies", "resets", "stall", "slow links", "outage"};

struct world {
    struct sim *sim;
    struct rng dice;
    struct sim_config config;
    struct sim_ring ring;
    struct sim_log log;
    struct atomic_config clients;
    struct atomic *load;
    struct verdict verdict;
    enum disturbance disturbance;
    uint32_t primary, followers[FOLLOWERS];
};

static uint32_t
roll(struct world *world, uint32_t sides)
{
    return (uint32_t)rng_below(&world->dice, sides);
}

static void
tell(const struct world *world, const char *what, uint32_t node)
{
    if (world->clients.is_noisy) {
        printf("%8lld ms  ---- %s node %u\n", (long long)sim_now_ms(world->sim),
               what, node);
    }
}

static void
wait_up_to(struct world *world, uint32_t most_ms)
{
    (void)sim_run_for(world->sim, roll(world, most_ms + 1));
}

static void
settle(struct world *world, uint32_t steps)
{
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;
    char why[120] = "";
    uint32_t quiet = 0;

    while (quiet < steps && sim_now_ms(world->sim) < until_ms) {
        (void)sim_run_for(world->sim, STEP_MS);
        quiet = check_is_quiet(world->sim, world->config.nodes, why) ? quiet + 1
                                                                     : 0;
    }
    if (quiet < steps) verdict_add(&world->verdict, "not quiet: %s", why);
}

/* Find the primary and the followers of one of the clients' keys. */
static void
find_owners(struct world *world)
{
    struct replica *replica = sim_replica(world->sim, 0);
    uint32_t slot = store_key(sim_store(world->sim, 0), world->clients.db,
                              bytes_str(atomic_any_key(world->load)))
                        .slot;
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t first = roll(world, FOLLOWERS), found = 0, node, i;

    for (node = 0; node < world->config.nodes; node++) {
        uint32_t number = members_self_number(sim_members(world->sim, node));

        for (i = 0; i < list->count; i++) {
            if (list->owners[i] != number) continue;
            if (number == replica_primary(replica, list))
                world->primary = node;
            else
                world->followers[(first + found++) % FOLLOWERS] = node;
        }
    }
    ASSERT(found == FOLLOWERS);
}

/* ---- disturbances ---- */

/* The followers from `first` on lose what the primary sends for a moment. */
static void
lose_copies(struct world *world, uint32_t first)
{
    uint32_t i;

    for (i = first; i < FOLLOWERS; i++) {
        tell(world, "hold copies for", world->followers[i]);
        sim_cut(world->sim, world->primary, world->followers[i], true);
    }
    wait_up_to(world, 60);
    for (i = first; i < FOLLOWERS; i++) {
        tell(world, "reset links to", world->followers[i]);
        sim_reset_between(world->sim, world->primary, world->followers[i]);
    }
    sim_heal(world->sim);
}

/* Reset single connections, so that other workers' links stay up. */
static void
reset_some(struct world *world)
{
    uint32_t count = 1 + roll(world, 6 * world->config.workers);

    tell(world, "reset random links, also of", world->primary);
    while (count-- > 0) {
        sim_reset_one(world->sim);
        wait_up_to(world, 2);
    }
}

/* Pause a follower for too short a time for it to be replaced. */
static void
stall(struct world *world, uint32_t node)
{
    tell(world, "pause", node);
    sim_pause(world->sim, node, sim_now_ms(world->sim) + 1 + roll(world, 150));
}

static void
slow_down(struct world *world, uint32_t node)
{
    tell(world, "slow link to", node);
    sim_slow(world->sim, world->primary, node, 5 + roll(world, 60));
}

/* The first follower is away, perhaps until it is DOWN. It keeps its data. */
static void
outage(struct world *world)
{
    uint32_t node = world->followers[0], all = (1u << world->config.nodes) - 1;

    atomic_pace(world->load, SLOW_THINK_MS);
    if (world->config.log != NULL && world->log.policy == LOG_SYNC_ALWAYS &&
        roll(world, 2) == 0) {
        tell(world, "stop", node);
        sim_exit(world->sim, node);
    } else {
        tell(world, "isolate", node);
        sim_partition(world->sim, 1u << node, all & ~(1u << node));
    }
    wait_up_to(world, 4000);
    atomic_pace(world->load, world->clients.think_ms);
    (void)sim_run_for(world->sim, SLOW_THINK_MS / 2);
    tell(world, "bring back", node);
    sim_reset_between(world->sim, world->primary, node);
    sim_heal(world->sim);
    if (!sim_is_up(world->sim, node)) sim_start(world->sim, node);
    wait_up_to(world, WINDOW_MS);
    if (roll(world, 2) == 0) lose_copies(world, 1);
}

static void
disturb(struct world *world)
{
    uint32_t first = roll(world, 4) == 0, i; /* 1 spares a follower */

    switch (world->disturbance) {
    case LOSS: lose_copies(world, first); break;
    case RESETS: reset_some(world); break;
    case OUTAGE: outage(world); break;
    case STALL:
        for (i = first; i < FOLLOWERS; i++)
            stall(world, world->followers[i]);
        break;
    case SLOW:
        for (i = first; i < FOLLOWERS; i++)
            slow_down(world, world->followers[i]);
        break;
    case NONE:
    case DISTURBANCES: break;
    }
}

/* ---- one seed ---- */

static void
work(struct world *world, struct atomic_totals *totals)
{
    bool is_silent = roll(world, 3) == 0;
    uint32_t i;

    world->load = atomic_open(world->sim, &world->clients, &world->verdict);
    find_owners(world);
    (void)sim_run_for(world->sim, 20 + roll(world, 40));
    disturb(world);
    wait_up_to(world, roll(world, 2) == 0 ? WINDOW_MS : WINDOW_MS / 2);
    tell(world, is_silent ? "lose the host of" : "crash", world->primary);
    sim_crash(world->sim, world->primary, is_silent);
    for (i = 0; i < FOLLOWERS && world->disturbance == SLOW; i++)
        sim_slow(world->sim, world->primary, world->followers[i], 1);
    wait_up_to(world, 50);
    atomic_pace(world->load, SLOW_THINK_MS);
    wait_up_to(world, is_silent ? 4000 : 1500);
    tell(world, "start", world->primary);
    sim_start(world->sim, world->primary);
    wait_up_to(world, 500);
    atomic_close(world->load);
    settle(world, QUIET_STEPS);
    check_contents(world->sim, world->config.nodes, &world->verdict);
    atomic_end(world->load, totals);
}

/* Choose a few kinds of data, so that the keys in use are hot. */
static uint32_t
plan_jobs(struct world *world)
{
    static const struct {
        uint32_t always, sometimes;
    } kinds[] = {
        {1u << ATOMIC_MARK_MULTI, 1u << ATOMIC_MARK | 1u << ATOMIC_MARK_SCRIPT},
        {1u << ATOMIC_MARK_SCRIPT,
         1u << ATOMIC_MARK | 1u << ATOMIC_MARK_MERGEABLE},
        {1u << ATOMIC_MARK_MERGEABLE, 1u << ATOMIC_MARK},
        {1u << ATOMIC_PUSH | 1u << ATOMIC_LMOVE, 1u << ATOMIC_RENAMENX},
        {1u << ATOMIC_PUSH | 1u << ATOMIC_LMOVE, 0},
        {1u << ATOMIC_SADD | 1u << ATOMIC_SMOVE, 0},
        {1u << ATOMIC_TRANSFER, 1u << ATOMIC_DEPOSIT},
        {1u << ATOMIC_INCRBY | 1u << ATOMIC_INCRBY_MULTI, 1u << ATOMIC_RENAME},
    };
    uint32_t jobs = roll(world, 2) << ATOMIC_READ, count = 1 + roll(world, 3);

    while (count-- > 0) {
        uint32_t kind = roll(world, ARRAY_LEN(kinds));

        jobs |= kinds[kind].always;
        jobs |= kinds[kind].sometimes & roll(world, 1u << ATOMIC_JOBS);
    }
    /* A sloppy ring may take a short tenure after an outage. Mergeable writes
     * then merge key by key. */
    if (!world->ring.is_strict && world->disturbance == OUTAGE &&
        jobs >> ATOMIC_MARK_MERGEABLE & 1)
        jobs =
            (jobs & ~(1u << ATOMIC_MARK_MERGEABLE)) | 1u << ATOMIC_MARK_MULTI;
    return jobs;
}

static void
plan(struct world *world)
{
    static const enum disturbance disturbances[] = {
        NONE, LOSS, LOSS, LOSS, LOSS, RESETS, STALL, SLOW, SLOW, OUTAGE};
    static const uint32_t large_bytes[] = {0, 40000, 40000, 80000, 150000};
    struct atomic_config *clients = &world->clients;
    struct sim_config *config = &world->config;

    world->disturbance = disturbances[roll(world, ARRAY_LEN(disturbances))];
    config->nodes = clients->nodes = roll(world, 4) == 0 ? 5 : 3;
    config->workers = 1 + roll(world, 3);
    config->delay_most_ms = config->rouse_most_ms = 1;
    config->ring = &world->ring;
    world->ring =
        (struct sim_ring){.replicas = 3, .read_quorum = 2, .write_quorum = 2};
    world->ring.is_strict = roll(world, 2) == 0;
    world->ring.net_delay_ms = 1 + roll(world, 6);
    world->log = (struct sim_log){
        .segment_bytes = 1024 * 1024, .task_most_ms = 1, .load_most_ms = 50};
    world->log.policy =
        roll(world, 2) == 0 ? LOG_SYNC_ALWAYS : LOG_SYNC_EVERYSEC;
    if (roll(world, 4) == 0) config->log = &world->log;
    clients->clients = 2 + roll(world, 5);
    clients->depth = 1 + roll(world, 4);
    clients->think_ms = 4u << roll(world, 5);
    clients->large_bytes = large_bytes[roll(world, ARRAY_LEN(large_bytes))];
    clients->jobs = plan_jobs(world);
    clients->db = roll(world, 8) == 0;
    /* An outage replaces the primaries of other slots. That may split a write
     * to several slots, as may different owner lists. */
    clients->slots = 1;
    if (clients->db != 0 ||
        (config->nodes == 3 && world->disturbance != OUTAGE &&
         roll(world, 3) == 0))
        clients->slots = 2 + roll(world, 4);
}

static void
run_seed(struct plain *tally, uint64_t seed, bool is_noisy,
         struct atomic_totals *totals)
{
    struct world world = {
        .dice = {seed}, .config.seed = seed, .clients.is_noisy = is_noisy};
    const struct atomic_config *clients = &world.clients;
    uint64_t blocks = mem_live_count();

    plan(&world);
    world.sim = sim_new(&world.config);
    if (is_noisy) sim_be_noisy(world.sim);
    settle(&world, 3);
    if (clients->db != 0 &&
        sim_call(world.sim, 0, "CONFIG SET pinned-databases 1")[0] != '+')
        verdict_add(&world.verdict, "the database was not pinned");
    if (world.verdict.count == 0) work(&world, totals);
    sim_free(world.sim);
    PLAIN_CHECK(tally, world.verdict.count == 0,
                "--seed %llu (%u nodes, %u workers, %s%s, %s, %u KB, %s)\n%.*s",
                (unsigned long long)seed, clients->nodes, world.config.workers,
                world.ring.is_strict ? "strict" : "sloppy",
                world.config.log != NULL ? ", logs" : "",
                clients->db != 0      ? "pinned"
                : clients->slots == 1 ? "one slot"
                                      : "several slots",
                clients->large_bytes / 1000,
                disturbance_names[world.disturbance],
                (int)world.verdict.text.used, world.verdict.text.data);
    verdict_deinit(&world.verdict);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(tally, false, "--seed %llu leaks",
                    (unsigned long long)seed);
}

/* The seed under way, for a run that ends by a signal. */
static uint64_t running;

static void
on_signal(int number)
{
    (void)printf("replay: tests/sim/atomic_swarm --seed %llu --count 1\n",
                 (unsigned long long)running);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t end = seed + plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    uint64_t failures = plain_option(argc, argv, "--failures", FAILURES_MAX);
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct atomic_totals totals = {0};
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (running = seed; running < end && tally.failed < failures; running++)
        run_seed(&tally, running, is_noisy, &totals);
    printf("%llu requests done, %llu refused, %llu of unknown outcome\n",
           (unsigned long long)totals.done, (unsigned long long)totals.refused,
           (unsigned long long)totals.unknown);
    return plain_end(&tally);
}
