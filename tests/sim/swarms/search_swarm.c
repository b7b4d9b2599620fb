/*
 * search_swarm.c - searches under random faults, against a walk over the keys.
 *
 *     search_swarm [--seed N] [--count N] [--noisy 1]
 *
 * The seed chooses the ring and its features, which --noisy prints. "Search" in
 * the README has the oracles.
 */
#include "base/memory.h"
#include "sim/inside.h"
#include "sim/past.h"
#include "sim/rule_fault.h"
#include "sim/swarms/search_clients.h"
#include "sim/swarms/search_pauses.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 4,
    EVENTS = 4,
    FEW_KEYS = 100,
    MANY_KEYS = 500, /* for several blocks of rows */
    FULL_PAD_BYTES = 16000,
    FULL_BYTES = 1024 * 1024,
    LIMIT_MS = 50,
    SPILL_MS = 20,
    SHAKE_MS = 3000,  /* the longest interval of ordered_shake() */
    GOSSIP_MS = 1500, /* also its longest fault */
    RESYNC_MS = 2000, /* after a suspension; see node/time/README */
    DRIFT_PPM = 47000,
    HOUR_MS = 3600 * 1000,
};

enum fault { THAW, SPLIT, CLOCK, RULE, ONE_NODE, FAULTS = 2 * ONE_NODE };

struct run {
    struct ordered_world world;
    struct search_clients clients;
    struct sim_log log;
    bool is_rough; /* faults overlap */
    bool has_tier;
    uint64_t limited_lives[ORDERED_NODES_MAX];
    uint32_t wrong_node;
    int64_t wrong_by_ms;
};

static unsigned long long running, spilled, evicted;

static void
on_abort(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)printf("replay: tests/sim/search_swarm --seed %llu --count 1\n",
                 running);
    (void)number;
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

/* ---- Memory and disks ---- */

/* Move a value to disk long before a lack of memory would. */
static void
keep_spilling(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;
    uint32_t node = roll(run, run->world.nodes);
    struct store_key key;
    struct store *store;
    struct found found;
    char name[16];

    sim_at(sim, sim_now_ms(sim) + 1 + roll(run, SPILL_MS), keep_spilling, run);
    if (!sim_is_up(sim, node) || sim_log(sim, node) == NULL) return;
    for (uint32_t i = 0; i < sim_workers(sim); i++) {
        if (sim_is_suspended(sim, node, i)) return;
    }
    (void)snprintf(name, sizeof(name), DOC_KEY, roll(run, FEW_KEYS));
    store = sim_store(sim, node);
    key = store_key(store, 0, bytes_str(name));
    store_lock(store, key.slot);
    found = lookup_key(store, &key);
    if (found.place.bucket != NULL) spilled += disk_tier_spill(store, &found);
    store_unlock(store, key.slot);
}

/* A node attaches its tier only when it starts. */
static void
add_tier(struct run *run)
{
    struct sim *sim = run->world.sim;

    sim_set_setting(sim, SETTING_MAXMEMORY, "64mb");
    sim_set_setting(sim, SETTING_DISK_MAX_BYTES, "64mb");
    for (uint32_t node = 0; node < run->world.nodes; node++) {
        if (!sim_is_up(sim, node)) continue;
        sim_exit(sim, node);
        sim_start(sim, node);
    }
    (void)ordered_settle(&run->world);
    keep_spilling(run);
}

/* A store that starts has no limit. */
static void
keep_limiting(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;

    sim_at(sim, sim_now_ms(sim) + LIMIT_MS, keep_limiting, run);
    for (uint32_t node = 0; node < run->world.nodes; node++) {
        if (!sim_is_up(sim, node) ||
            run->limited_lives[node] == sim_life(sim, node))
            continue;
        sim_finish_turns(sim, node);
        store_limit(sim_store(sim, node), FULL_BYTES, POLICY_ALLKEYS_LRU);
        run->limited_lives[node] = sim_life(sim, node);
    }
}

static void
count_evictions(struct run *run)
{
    struct store_stats stats;

    for (uint32_t node = 0; node < run->world.nodes; node++) {
        if (!sim_is_up(run->world.sim, node)) continue;
        store_stats(sim_store(run->world.sim, node), &stats);
        evicted += stats.evicted;
    }
}

/* ---- Faults ---- */

/* The node finds its clients' searches before it hears of its successor. */
static void
freeze_and_thaw(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;
    int64_t until_ms = sim_now_ms(sim) + 1 + roll(run, 4000);

    run->world.disturbed |= 1U << node;
    sim_pause(sim, node, until_ms);
    sim_partition(sim, 1U << node, ~(1U << node) & 255);
    (void)sim_run(sim, until_ms + roll(run, 300));
    sim_heal(sim);
}

/* For long enough that a sloppy ring forks. */
static void
split(struct run *run, uint32_t node)
{
    struct ordered_world *world = &run->world;
    uint32_t side = 1U << node;

    if (run->is_rough) side |= 1U << ordered_pick(world, world->members ^ side);
    world->disturbed |= side;
    for (uint32_t left = 30 + roll(run, 40); left > 0; left--) {
        sim_partition(world->sim, side, ~side & 255); /* a shake heals it */
        if (left == 10) search_clients_administer(&run->clients);
        (void)sim_run_for(world->sim, 100);
    }
    sim_heal(world->sim);
}

/* One clock at a time is wrong. */
static void
step_clock(struct run *run, uint32_t node)
{
    struct sim *sim = run->world.sim;

    sim_clock_jump(sim, run->wrong_node, -run->wrong_by_ms);
    run->wrong_node = node;
    run->wrong_by_ms = roll(run, 2) ? 30 : HOUR_MS;
    run->wrong_by_ms *= (int64_t)roll(run, 200) - 100;
    sim_clock_jump(sim, node, run->wrong_by_ms);
    if (roll(run, 2)) {
        struct search_history *history = &run->clients.history;

        run->world.disturbed |= 1U << node;
        history->lag_ms = 1 + roll(run, 2000);
        history->lag_until_ms = sim_true_ms(sim) + history->lag_ms + RESYNC_MS;
        sim_suspend(sim, node, sim_now_ms(sim) + history->lag_ms, false);
    }
    (void)sim_run_for(sim, 2500);
}

static void
disturb(struct run *run)
{
    struct ordered_world *world = &run->world;
    uint32_t node = ordered_pick(world, world->members);
    enum fault fault = roll(run, FAULTS);

    if (world->is_noisy)
        printf("%lld: fault %u, node %u\n", (long long)sim_now_ms(world->sim),
               fault, node);
    switch (fault) {
    case THAW: freeze_and_thaw(run, node); break;
    case SPLIT: split(run, node); break;
    case CLOCK: step_clock(run, node); break;
    case RULE:
        sim_finish_turns(world->sim, node);
        sim_toggle_rule(world->sim, node, DOC_PREFIX "00", 0);
        (void)sim_run_for(world->sim, 2000);
        break;
    default: ordered_disturb(world);
    }
}

static void
run_event(struct run *run)
{
    struct ordered_world *world = &run->world;
    struct search_clients *clients = &run->clients;

    clients->may_search = clients->may_write = true;
    if (run->is_rough) {
        world->disturbed = UINT32_MAX;
        world->is_calm = false;
        ordered_shake(world);
    }
    (void)sim_run_for(world->sim, 1 + roll(run, 500));
    if (roll(run, 2)) search_clients_administer(clients);
    disturb(run);
    if (roll(run, 2)) search_clients_administer(clients);
    if (world->log != NULL && roll(run, 2)) ordered_crash(world);
    (void)ordered_settle(world);
    (void)sim_run_for(world->sim, 200);
    world->is_calm = true;
    clients->may_search = false;
    (void)sim_run_for(world->sim, run->is_rough ? SHAKE_MS : GOSSIP_MS);
    search_clients_compare(clients);
}

/* ---- A seed ---- */

/* Return the number of nodes that start. */
static uint32_t
choose_features(struct run *run, uint64_t number)
{
    struct ordered_world *world = &run->world;
    struct search_history *history = &run->clients.history;
    struct rng dice = {number % SIM_TOKENS};
    uint32_t started = 3 + (uint32_t)rng_below(&dice, 4);

    run->is_rough = rng_below(&dice, 2) == 0;
    world->has_threads = rng_below(&dice, 3) == 0;
    run->log = (struct sim_log){.policy = (enum log_policy)rng_below(&dice, 3),
                                .segment_bytes = 128 * 1024,
                                .task_most_ms = 3,
                                .load_most_ms = 200};
    switch (rng_below(&dice, 6)) {
    case 0: world->log = &run->log; break;
    case 1: world->log = &run->log, run->has_tier = true; break;
    case 2: history->may_evict = true; break;
    case 3: history->may_fork = run->is_rough = true; break;
    default: break;
    }
    world->nodes = started + 1;
    world->ring = (struct sim_ring){
        .replicas = 3,
        .is_auto = rng_below(&dice, 4) == 0 && !history->may_evict,
        .is_strict = (run->is_rough || world->log) && !history->may_fork,
        .vnodes = number >= SIM_TOKENS ? SIM_VNODES : 0,
        .net_delay_ms = 1 + (int64_t)rng_below(&dice, 4),
        .clock_offset_ms = 100,
        .frees_numbers = past_frees_numbers(number % SIM_TOKENS)};
    run->clients.pad_bytes = history->may_evict ? FULL_PAD_BYTES
                             : run->has_tier    ? 300
                                                : 0;
    search_history_init(history, rng_below(&dice, 4) == 0 && !history->may_evict
                                     ? MANY_KEYS
                                     : FEW_KEYS);
    return started;
}

static void
run_seed(struct run *run, uint64_t number, bool is_noisy)
{
    const uint64_t seed = number % SIM_TOKENS;
    struct ordered_world *world = &run->world;
    const struct search_history *history = &run->clients.history;
    uint32_t started = choose_features(run, number);

    running = number;
    if (is_noisy)
        printf("%u nodes, %u keys; rough %d, threads %d, log %d, tier %d, "
               "eviction %d, forks %d, replicas auto %d\n",
               started, history->key_count, run->is_rough, world->has_threads,
               world->log != NULL, run->has_tier, history->may_evict,
               history->may_fork, world->ring.is_auto);
    ordered_start(world, seed,
                  world->has_threads ? sim_threads_of_seed(seed)
                                     : 1 + (uint32_t)(seed % 2),
                  started, is_noisy);
    ordered_live(world, 0);
    if (run->has_tier) add_tier(run);
    if (history->may_evict) {
        sim_set_setting(world->sim, SETTING_MAXMEMORY, "16mb");
        keep_limiting(run);
    }
    for (uint32_t i = 0; i < world->nodes; i++)
        sim_lease_clock(world->sim, i, sim_now_ms(world->sim),
                        ((int64_t)roll(run, 3) - 1) * DRIFT_PPM);
    run->clients.world = world;
    search_pause_randomly(seed % 3 != 0 ? world->sim : NULL);
    search_clients_start(&run->clients);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(run);
    count_evictions(run);
    search_pause_randomly(NULL);
    sim_free(world->sim);
    search_clients_end(&run->clients);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 1));
    struct search_totals totals = {0};
    struct plain tally = {0};

    (void)signal(SIGABRT, on_abort);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++) {
        struct run run = {.clients.totals = totals};
        uint64_t live = mem_live_count();

        run_seed(&run, seed, plain_option(argc, argv, "--noisy", 0));
        PLAIN_CHECK(
            &tally, run.world.failure[0] == '\0' && mem_live_count() == live,
            "%s\nreplay: tests/sim/search_swarm --seed %llu --count 1",
            run.world.failure[0] ? run.world.failure : "memory leaks", running);
        totals = run.clients.totals;
    }
    printf("%llu searches beside %llu writes; %llu more got NOQUORUM, and %llu "
           "writes had an unknown outcome; %llu searches at rest; %llu copies "
           "were evicted, and %llu went to disk\n",
           (unsigned long long)totals.searches,
           (unsigned long long)totals.writes,
           (unsigned long long)totals.refused,
           (unsigned long long)totals.unknown_writes,
           (unsigned long long)totals.exact, evicted, spilled);
    return plain_end(&tally);
}
