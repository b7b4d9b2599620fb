/*
 * The order of pipelines under random faults. idioms.h has the clients and
 * their oracles.
 *
 *     idiom_swarm [--seed FIRST] [--count SEEDS] [--idiom NUMBER] [--strict 1]
 *                 [--noisy 1]
 *
 * --idiom selects one of enum idiom, and --strict sets `pipeline-order strict`.
 *
 * Any node may be slow for a moment. Only the victim, which starts as a
 * primary, fails. So every client's node keeps its quorums.
 */
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "sim/past.h"
#include "sim/swarms/idioms.h"
#include "support/plain.h"

enum {
    DEFAULT_SEEDS = 12,
    DELAYS = 6, /* before a failure, and after it */
    DELAY_MS = 200,
    SETTLE_MS = 60 * 1000,
    QUIET_STEPS = 20,
    FAILURES_MAX = 10,
};

struct world {
    struct sim *sim;
    struct rng dice;
    struct idioms_config config;
    struct idioms *idioms;
    struct verdict verdict;
};

static uint32_t
roll(struct world *world, uint32_t sides)
{
    return (uint32_t)rng_below(&world->dice, sides);
}

static void
tell(const struct world *world, const char *what, uint32_t node)
{
    if (world->config.is_noisy)
        printf("%8lld ms  ---- %s %u\n", (long long)sim_now_ms(world->sim),
               what, node);
}

/* Nothing is in the page cache, so commands wait for their values. */
static void
attach_disk(struct world *world, uint32_t node)
{
    if (!world->config.spills) return;
    disk_tier_attach(
        sim_store(world->sim, node),
        &(struct disk_tier_io){.read = disk_read_place,
                               .self = sim_disk(world->sim, node)});
}

static void
work(struct world *world, uint32_t ms)
{
    for (; ms > 0 && world->verdict.count == 0; ms--) {
        (void)idioms_step(world->idioms, true);
        (void)sim_run_for(world->sim, 1);
    }
}

static void
delay_a_node(struct world *world)
{
    struct sim *sim = world->sim;
    uint32_t nodes = world->config.nodes, node = roll(world, nodes);
    uint32_t other = (node + 1 + roll(world, nodes - 1)) % nodes;
    uint32_t ms = 20 + roll(world, DELAY_MS), kind = roll(world, 5);

    if (kind == 0) {
        tell(world, "pause", node);
        sim_pause(sim, node, sim_now_ms(sim) + ms);
    } else if (kind == 1) {
        tell(world, "stall a worker of", node);
        sim_stall_worker(sim, node, roll(world, sim_workers(sim)),
                         sim_now_ms(sim) + ms);
    } else {
        tell(world, "stall a link of", node);
        sim_cut(sim, node, other, true);
    }
    work(world, ms);
    sim_heal(sim);
    work(world, 50);
}

static void
fail_victim(struct world *world)
{
    struct sim *sim = world->sim;
    uint32_t victim = world->config.victim, nodes = world->config.nodes;
    uint32_t ms = 500 + roll(world, 1500), kind = roll(world, 4);

    if (kind == 0) {
        tell(world, "pause", victim);
        sim_pause(sim, victim, sim_now_ms(sim) + ms);
    } else if (kind == 1) {
        tell(world, "isolate", victim);
        sim_partition(sim, 1U << victim, ((1U << nodes) - 1) ^ 1U << victim);
    } else if (kind == 2) {
        tell(world, "reset a link of", victim);
        sim_reset_between(sim, victim,
                          (victim + 1 + roll(world, nodes - 1)) % nodes);
    } else {
        tell(world, "crash", victim);
        sim_crash(sim, victim, roll(world, 2) == 0);
    }
    work(world, ms);
    tell(world, "restore", victim);
    sim_heal(sim);
    if (!sim_is_up(sim, victim)) {
        sim_start(sim, victim);
        attach_disk(world, victim);
    }
    work(world, 500);
}

static void
settle(struct world *world)
{
    char why[120] = "";

    for (uint32_t ms = 0, quiet = 0;
         quiet < QUIET_STEPS && world->verdict.count == 0; ms += 100) {
        (void)sim_run_for(world->sim, 100);
        quiet = check_is_quiet(world->sim, world->config.nodes, why) ? quiet + 1
                                                                     : 0;
        if (ms > SETTLE_MS) verdict_add(&world->verdict, "not quiet: %s", why);
    }
}

static uint32_t
find_primary(struct world *world)
{
    uint32_t slot = roll(world, store_slot_count(sim_store(world->sim, 0)));
    uint32_t number = sets_primary(sim_sets(world->sim, 0), slot);
    uint32_t node = world->config.nodes - 1;

    while (node > 0 &&
           members_self_number(sim_members(world->sim, node)) != number)
        node--;
    return node;
}

static void
run_clients(struct world *world, struct idioms_totals *totals)
{
    world->config.victim = find_primary(world);
    world->idioms =
        idioms_new(world->sim, &world->config, &world->verdict, totals);
    for (uint32_t i = 0; i < 2 * DELAYS && world->verdict.count == 0; i++) {
        if (i == DELAYS) fail_victim(world);
        delay_a_node(world);
    }
    for (uint32_t ms = 0;
         world->verdict.count == 0 && idioms_step(world->idioms, false); ms++) {
        (void)sim_run_for(world->sim, 1);
        if (ms > SETTLE_MS) verdict_add(&world->verdict, "a task hangs");
    }
}

static void
run_seed(struct plain *tally, uint64_t seed, struct idioms_config options,
         bool is_strict, struct idioms_totals *totals)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1024 * 1024,
                                       .task_most_ms = 1};
    struct world world = {.dice = {seed}, .config = options};
    struct sim_ring ring = {.replicas = 3, .read_quorum = 2, .write_quorum = 2};
    struct sim_config config = {.seed = seed + 2000000000,
                                .delay_most_ms = 1,
                                .rouse_most_ms = 1,
                                .ring = &ring};
    uint64_t blocks = mem_live_count();

    config.nodes = world.config.nodes = seed % 2 == 0 ? 3 : 5;
    /* By chance alone, a dozen seeds often omit an idiom. */
    world.config.sure = (enum idiom)(seed / 2 % IDIOMS);
    ring.has_level_12 = seed % 4 == 3; /* only there do ranks keep the order */
    config.workers = 1 + roll(&world, 2);
    config.cut_one_in = 4 * roll(&world, 2);
    ring.is_strict = roll(&world, 4) == 0;
    ring.net_delay_ms = 1 + roll(&world, 3);
    world.config.locks_keys = roll(&world, 2) == 0;
    world.config.spills = roll(&world, 2) == 0;
    if (world.config.spills) config.log = &log;
    config.compresses = sim_seed_compresses(config.seed);
    world.sim = sim_new(&config);
    if (options.is_noisy) sim_be_noisy(world.sim);
    if (is_strict) sim_set_setting(world.sim, SETTING_PIPELINE_ORDER, "strict");
    past_live(world.sim, config.nodes, NULL, 0, &world.verdict);
    settle(&world);
    for (uint32_t i = 0; i < config.nodes; i++)
        attach_disk(&world, i);
    run_clients(&world, totals);
    sim_free(world.sim);
    idioms_free(world.idioms);
    PLAIN_CHECK(tally, world.verdict.count == 0,
                "--seed %llu (%u nodes%s%s)\n%.*s", (unsigned long long)seed,
                config.nodes, world.config.locks_keys ? ", locked keys" : "",
                world.config.spills ? ", values on disk" : "",
                (int)world.verdict.text.used, world.verdict.text.data);
    verdict_deinit(&world.verdict);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(tally, false, "--seed %llu leaks",
                    (unsigned long long)seed);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t count = plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    bool is_strict = plain_option(argc, argv, "--strict", 0) != 0;
    const struct idioms_config options = {
        .only = (enum idiom)min_u64(plain_option(argc, argv, "--idiom", IDIOMS),
                                    IDIOMS),
        .is_noisy = plain_option(argc, argv, "--noisy", 0) != 0};
    struct idioms_totals totals = {0};
    struct plain tally = {0};
    uint64_t rarest = UINT64_MAX;

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t i = 0; i < count && tally.failed < FAILURES_MAX; i++)
        run_seed(&tally, seed + i, options, is_strict, &totals);
    for (uint32_t i = 0; i < IDIOMS; i++) {
        printf("idiom %u: %llu private and %llu shared trials\n", i,
               (unsigned long long)totals.checked[i][0],
               (unsigned long long)totals.checked[i][1]);
        rarest = min_u64(rarest,
                         min_u64(totals.checked[i][0], totals.checked[i][1]));
    }
    if (argc == 1)
        PLAIN_CHECK(&tally, rarest > 0 && totals.spilled > 0,
                    "the default seeds omit a case");
    return plain_end(&tally);
}
