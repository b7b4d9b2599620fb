/*
 * Crash a primary while its multi-key writes are on no other owner, or only on
 * their way. atomic.h has the clients and their oracles. In addition, the ring
 * must converge and leak nothing.
 *
 *     atomic_swarm [--seed FIRST] [--count SEEDS] [--noisy 1] [--failures MOST]
 *                  [--nodes COUNT] [--threads 1]
 *
 * In some seeds, a node leaves or changes its weight meanwhile, or a database
 * is pinned. A seed uses a random subset of the clients' jobs and one
 * disturbance:
 *
 *     clients start --> followers miss copies --> 0 to 150 ms --> crash
 *         --> clients use the survivors --> restart --> convergence --> oracles
 *
 * No write may be applied in part, and availability.h applies.
 */
#include "base/memory.h"
#include "cluster/replication/host/access.h"
#include "sim/past.h"
#include "sim/rule_fault.h"
#include "sim/swarms/atomic.h"
#include "sim/threads.h"
#include "storage/store/store.h"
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

/* These run too, unless --seed is given. */
static const uint64_t regression_seeds[] = {
    /* A write follows one that has ended as UNCERTAIN. */
    SIM_TOKENS + 241,
    SIM_TOKENS + 724,
    /* A host is lost during a handshake, and is back before that times out. */
    SIM_TOKENS + 47971847,
};

enum disturbance {
    NONE,
    LOSS,
    RESETS,
    STALL,
    SLOW,
    OVERTAKING,
    OUTAGE,
    DISTURBANCES
};

static const char *const disturbance_names[DISTURBANCES] = {
    "no disturbance", "lost copies",     "resets", "stall",
    "slow links",     "one slow worker", "outage"};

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
    uint32_t tag_count;
    bool is_last_leaving; /* the last node, which then stops by itself */
    bool has_any_primary; /* the tags are chosen whatever their primaries */
};

struct run {
    bool is_noisy;
    uint32_t nodes; /* 0: the seed decides */
    struct plain tally;
    struct atomic_totals totals;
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
        if (world->is_last_leaving &&
            !sim_is_up(world->sim, world->config.nodes - 1)) {
            world->is_last_leaving = false;
            world->config.nodes--;
        }
        quiet = check_is_quiet(world->sim, world->config.nodes, why) ? quiet + 1
                                                                     : 0;
    }
    if (quiet < steps) verdict_add(&world->verdict, "not quiet: %s", why);
}

static uint32_t
slot_of_tag(const struct world *world, char tag)
{
    const char name[] = {'{', tag, '}'};

    return store_key(sim_store(world->sim, world->primary), world->clients.db,
                     bytes_of(name, sizeof(name)))
        .slot;
}

static const struct ring_list *
owners_of(const struct world *world, char tag)
{
    return ring_map_list(ring_view_map(sim_ring_view(world->sim, 0)),
                         slot_of_tag(world, tag));
}

static uint32_t
primary_of(const struct world *world, char tag)
{
    return sets_primary(sim_sets(world->sim, 0), slot_of_tag(world, tag));
}

static void
choose_tags(struct world *world)
{
    char *tags = world->clients.tags, tag = (char)('a' + roll(world, 6));
    uint32_t primary = primary_of(world, tag), count = 0;

    for (; tag <= 'z' && count < world->tag_count; tag++) {
        if (world->has_any_primary || primary_of(world, tag) == primary)
            tags[count++] = tag;
    }
}

/* Find the primary and the followers of the first tag. */
static void
find_owners(struct world *world)
{
    const struct ring_list *list = owners_of(world, world->clients.tags[0]);
    uint32_t first = roll(world, FOLLOWERS), found = 0, node, i;

    for (node = 0; node < world->config.nodes; node++) {
        uint32_t number = members_self_number(sim_members(world->sim, node));

        for (i = 0; i < list->count; i++) {
            if (list->owners[i] != number) continue;
            if (number == primary_of(world, world->clients.tags[0]))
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
    if (roll(world, 2) == 0) return;
    /* Keep the followers from electing one of themselves until the crash. */
    tell(world, "stall the link between the followers of", world->primary);
    sim_partition(world->sim, 1u << world->followers[0],
                  1u << world->followers[1]);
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
    case OVERTAKING:
        tell(world, "stall the links of one worker of", world->primary);
        sim_stall_worker(world->sim, world->primary,
                         roll(world, world->config.workers),
                         sim_now_ms(world->sim) + 20 + roll(world, WINDOW_MS));
        break;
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

static uint32_t
count_entries(const struct world *world, uint32_t node)
{
    const struct sets *sets = sim_sets(world->sim, node);
    const struct local_set *local = sets_find(
        sets, sets_id(sets, slot_of_tag(world, world->clients.tags[0])));

    return local != NULL ? (uint32_t)rset_info(local->log).position.index : 0;
}

static uint32_t
count_arrivals(const struct world *world)
{
    return count_entries(world, world->followers[0]) +
           count_entries(world, world->followers[1]);
}

/* Wait for the moment of the crash. Most seeds choose one at which the
 * followers have just begun to receive something. */
static void
wait_for_crash(struct world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + WINDOW_MS;
    uint32_t arrivals = 1 + roll(world, 3);

    if (roll(world, 3) == 0) {
        wait_up_to(world, WINDOW_MS >> roll(world, 3));
        return;
    }
    if (world->disturbance != LOSS) wait_up_to(world, WINDOW_MS / 3);
    while (arrivals > 0 && sim_now_ms(world->sim) < until_ms) {
        uint32_t before = count_arrivals(world);

        (void)sim_run_for(world->sim, 1);
        arrivals -= count_arrivals(world) != before;
    }
    wait_up_to(world, 2);
}

/* The slots move while the primary crashes. The ring may refuse. */
static void
change_members(struct world *world)
{
    uint32_t last = world->config.nodes - 1;
    uint32_t number = members_self_number(sim_members(world->sim, last));
    char line[64];

    world->is_last_leaving = world->config.seed % 8 == 1 &&
                             last != world->primary &&
                             last != world->followers[0];
    tell(world, world->is_last_leaving ? "dismiss" : "change the weight of",
         last);
    (void)snprintf(line, sizeof(line),
                   world->is_last_leaving ? "KULA.TOPOLOGY APPLY LEAVE %u"
                                          : "KULA.TOPOLOGY APPLY WEIGHT %u 3",
                   number);
    (void)sim_call(world->sim, world->followers[0], line);
    sim_exit_when_stopped(world->sim);
}

/* A prefix hashes as the tag would, until its rule ends. */
static void
for_each_rule(struct world *world,
              bool (*call)(struct sim *sim, const char *prefix),
              const char *failure)
{
    for (const char *tag = world->clients.tags;
         world->clients.has_rules && *tag != '\0'; tag++) {
        if (!call(world->sim, (char[]){*tag, '\0'}))
            verdict_add(&world->verdict, "rule %c: %s", *tag, failure);
    }
}

static void
work(struct world *world, struct run *run)
{
    bool is_silent = roll(world, 3) == 0;
    uint32_t i;

    choose_tags(world);
    for_each_rule(world, sim_add_large_rule, "it was not added");
    find_owners(world);
    world->clients.primary = world->primary;
    world->clients.availability =
        availability_new(world->sim, world->config.nodes, &world->verdict);
    world->load = atomic_open(world->sim, &world->clients, &world->verdict);
    (void)sim_run_for(world->sim, 20 + roll(world, 40));
    /* Only pinning moves keys that have tags. */
    if (world->clients.has_rules) {
        sim_toggle_rule(world->sim, world->followers[0],
                        (char[]){world->clients.tags[0], '\0'}, 0);
        wait_up_to(world, 400);
    } else if (world->config.seed % 3 == 0 &&
               (world->tag_count == 1 || world->config.nodes == 3)) {
        sim_toggle_rule(world->sim, world->followers[0], NULL,
                        world->clients.db);
    }
    if (world->config.seed % 4 == 1 && world->config.nodes > 3)
        change_members(world);
    disturb(world);
    wait_for_crash(world);
    tell(world, is_silent ? "lose the host of" : "crash", world->primary);
    if (!is_silent && roll(world, 2) == 0) { /* nothing in flight arrives */
        for (i = 0; i < FOLLOWERS; i++)
            sim_reset_between(world->sim, world->primary, world->followers[i]);
    }
    sim_crash(world->sim, world->primary, is_silent);
    sim_heal(world->sim);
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
    for_each_rule(world, sim_has_keys_of_rule, "keys were lost");
    atomic_end(world->load, &run->totals);
    availability_free(world->clients.availability);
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
    return jobs;
}

static void
plan(struct world *world, uint32_t nodes)
{
    static const enum disturbance disturbances[] = {
        NONE,  LOSS, LOSS,       LOSS,       LOSS,  RESETS,
        STALL, SLOW, OVERTAKING, OVERTAKING, OUTAGE};
    static const uint32_t large_bytes[] = {0, 40000, 40000, 80000, 150000};
    struct atomic_config *clients = &world->clients;
    struct sim_config *config = &world->config;

    world->disturbance = disturbances[roll(world, ARRAY_LEN(disturbances))];
    config->nodes = clients->nodes = roll(world, 4) == 0 ? 5 : 3;
    config->workers = world->disturbance == OVERTAKING ? 2 + roll(world, 2)
                                                       : 1 + roll(world, 3);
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
    clients->clients = 2 + roll(world, 3);
    /* Clients of the primary go on writing while its links are disturbed. */
    clients->near_clients = roll(world, 6);
    clients->clients = (uint32_t)min_u64(
        clients->clients + clients->near_clients, ATOMIC_CLIENTS_MAX);
    clients->depth = 1 + roll(world, 4);
    clients->think_ms = 4u << roll(world, 5);
    clients->large_bytes = large_bytes[roll(world, ARRAY_LEN(large_bytes))];
    clients->jobs = plan_jobs(world);
    clients->db = roll(world, 8) == 0;
    world->tag_count = 1;
    if (clients->db != 0 || (config->nodes == 3 && roll(world, 3) == 0))
        world->tag_count = 2 + roll(world, ATOMIC_TAGS_MAX - 1);
    world->has_any_primary = roll(world, 4) != 0;
    if (nodes != 0) config->nodes = clients->nodes = nodes;
    if (config->nodes > 3 && (nodes != 0 || config->seed % 2 == 0))
        world->tag_count = 2 + roll(world, ATOMIC_TAGS_MAX - 1);
    /* The outage and the crash can leave a set without its quorum. A fork takes
     * its part of a mergeable EXEC whatever becomes of the other sets' parts.
     */
    if (world->disturbance == OUTAGE && !world->ring.is_strict &&
        config->nodes > 3 && (world->tag_count > 1 || clients->has_rules)) {
        if (clients->jobs & 1u << ATOMIC_MARK_MERGEABLE)
            clients->jobs |= 1u << ATOMIC_MARK_MULTI;
        clients->jobs &= ~(1u << ATOMIC_MARK_MERGEABLE);
    }
}

static bool has_threads, has_rules;

static void
run_seed(struct run *run, uint64_t number)
{
    const uint64_t seed = number % SIM_TOKENS;
    struct world world = {
        .dice = {seed}, .config.seed = seed, .clients.is_noisy = run->is_noisy};
    const struct atomic_config *clients = &world.clients;
    uint64_t blocks = mem_live_count();

    world.clients.has_rules = has_rules;
    plan(&world, run->nodes);
    if (number >= SIM_TOKENS) world.ring.vnodes = SIM_VNODES;
    world.ring.frees_numbers = past_frees_numbers(seed);
    if (has_threads) world.config.workers = sim_threads_of_seed(seed);
    world.config.compresses = sim_seed_compresses(world.config.seed);
    world.sim = sim_new(&world.config);
    if (has_threads) sim_interleave(world.sim, NULL, NULL);
    if (run->is_noisy) sim_be_noisy(world.sim);
    past_live(world.sim, clients->nodes, NULL, 0, &world.verdict);
    settle(&world, 3);
    if (clients->db != 0 &&
        sim_call(world.sim, 0, "CONFIG SET pinned-databases 1")[0] != '+')
        verdict_add(&world.verdict, "the database was not pinned");
    if (world.verdict.count == 0) work(&world, run);
    sim_free(world.sim);
    PLAIN_CHECK(
        &run->tally, world.verdict.count == 0,
        "--seed %llu%s%s (%u nodes, %u workers, %s%s, %s, %u KB, %s)\n%.*s",
        (unsigned long long)number, has_threads ? " --threads 1" : "",
        has_rules ? " --rules 1" : "", clients->nodes, world.config.workers,
        world.ring.is_strict ? "strict" : "sloppy",
        world.config.log != NULL ? ", logs" : "",
        clients->db != 0       ? "pinned"
        : world.tag_count == 1 ? "one slot"
                               : "several slots",
        clients->large_bytes / 1000, disturbance_names[world.disturbance],
        (int)world.verdict.text.used, world.verdict.text.data);
    verdict_deinit(&world.verdict);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(&run->tally, false, "--seed %llu leaks",
                    (unsigned long long)number);
}

/* The seed under way, for a run that ends by a signal. */
static uint64_t running;

static void
on_signal(int number)
{
    (void)printf("replay: tests/sim/atomic_swarm --seed %llu --count 1%s%s\n",
                 (unsigned long long)running, has_threads ? " --threads 1" : "",
                 has_rules ? " --rules 1" : "");
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t end = seed + plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    uint64_t failures = plain_option(argc, argv, "--failures", FAILURES_MAX);
    struct run run = {
        .nodes = (uint32_t)min_u64(plain_option(argc, argv, "--nodes", 0),
                                   SIM_NODES_MAX),
        .is_noisy = plain_option(argc, argv, "--noisy", 0) != 0};

    has_threads = plain_option(argc, argv, "--threads", 0) != 0;
    has_rules = plain_option(argc, argv, "--rules", 0) != 0;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (running = seed; running < end && run.tally.failed < failures;
         running++)
        run_seed(&run, running);
    for (size_t i = 0; plain_option(argc, argv, "--seed", 0) == 0 &&
                       i < ARRAY_LEN(regression_seeds);
         i++)
        run_seed(&run, running = regression_seeds[i]);
    if (argc == 1) {
        run.nodes = 5;
        /* A handover after a wait for a lease. */
        run_seed(&run, running = SIM_TOKENS + 246);
        /* A relay loses its coordinator. */
        run_seed(&run, running = SIM_TOKENS + 795);
        has_rules = true;
        run_seed(&run, running = 2);
    }
    printf("%llu requests done, %llu refused, %llu of unknown outcome\n",
           (unsigned long long)run.totals.done,
           (unsigned long long)run.totals.refused,
           (unsigned long long)run.totals.unknown);
    return plain_end(&run.tally);
}
