/*
 * Transactions under random faults. bank.h has the clients and their oracles.
 * In addition, the ring must converge, end every lease, empty its ledgers and
 * leak nothing.
 *
 *     bank_swarm [--seed FIRST] [--count SEEDS] [--nodes COUNT] [--noisy 1]
 *                [--commits 1] [--threads 1]
 *
 * With --commits, rings have several sets, and faults aim at open commits.
 *
 * Seeds from 1000000000 on have two data centres and scope local.
 */
#include "base/memory.h"
#include "cluster/replication/host/state.h"
#include "sim/past.h"
#include "sim/rule_fault.h"
#include "sim/swarms/bank.h"
#include "sim/threads.h"
#include "support/plain.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 16,
    RULE_SEEDS = 2,
    COMMIT_SEEDS = 4,
    STEP_MS = 100,
    CALM_MS = 1500,   /* how long clients work in a run without faults */
    STORMY_MS = 8000, /* and in one with faults */
    SETTLE_MS = 180 * 1000,
    LEASE_MS = 2200, /* until an abandoned branch has ended */
    QUIET_STEPS = 20,
    FAILURES_MAX = 10,
};

/* Each has found a bug. They are part of the default run. */
static const uint64_t once_failed[] = {
    SIM_TOKENS + 73,  SIM_TOKENS + 89,  SIM_TOKENS + 100,  SIM_TOKENS + 110,
    SIM_TOKENS + 264, SIM_TOKENS + 345, SIM_TOKENS + 1255, 3085216183,
    3046875469,       3046875532,       3046875438,        3046875189};

struct world {
    struct sim *sim;
    struct rng dice, rule_dice;
    struct bank_config bank;
    struct verdict verdict;
    bool has_logs, may_lose, moves_slots;
    bool is_shrinking; /* the last node has been asked to leave */
    uint32_t present;  /* nodes that have been started, and have not left */
    int64_t back_ms[SIM_NODES_MAX], heal_ms;
};

static uint32_t
roll(struct world *world, uint32_t sides)
{
    return (uint32_t)rng_below(&world->dice, sides);
}

static void
tell(const struct world *world, const char *what, uint32_t which)
{
    if (world->bank.is_noisy) {
        printf("%8lld ms  ---- %s %u\n", (long long)sim_now_ms(world->sim),
               what, which);
    }
}

/* Without logs, a second node loses its memory only after the ring is in sync.
 */
static void
crash(struct world *world, uint32_t node)
{
    if (!sim_is_up(world->sim, node) || !(world->has_logs || world->may_lose))
        return;
    tell(world, "crash", node);
    sim_crash(world->sim, node, roll(world, 2) == 0);
    world->may_lose = false;
    world->back_ms[node] = sim_now_ms(world->sim) + 100 + roll(world, 5000);
}

static void
cut(struct world *world)
{
    uint32_t all = (1u << world->present) - 1, side = 1 + roll(world, all);
    uint32_t other = roll(world, 3) == 0 ? 1 + roll(world, all) : all;

    if (world->heal_ms != 0) return;
    tell(world, "partition", side << 8 | (other & ~side));
    sim_partition(world->sim, side, other & ~side);
    world->heal_ms = sim_now_ms(world->sim) + 100 + roll(world, 5000);
}

/* Cut a node that holds a prepare or an outcome off from most others. A
 * coordinator nearly always outwaits that; see sloppy-after-ms. */
static void
interrupt_commit(struct world *world)
{
    uint32_t node = roll(world, world->present);
    uint32_t side = 1u << node | 1u << roll(world, world->present);

    if (world->heal_ms != 0 || !sim_is_up(world->sim, node) ||
        sim_sets(world->sim, node)->ledgers.records == 0)
        return;
    tell(world, "interrupt a commit; one side is", side);
    sim_partition(world->sim, side, ((1u << world->present) - 1) & ~side);
    world->heal_ms = sim_now_ms(world->sim) + 1500 + roll(world, 1500);
}

/* Slots move, so all sets are replaced several times. It may be refused. */
static void
change_weight(struct world *world, uint32_t node)
{
    char line[64];

    tell(world, "change the weight of", node);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY WEIGHT %u %u",
                   members_self_number(sim_members(world->sim, node)),
                   1 + roll(world, 3));
    (void)sim_call(world->sim, node, line);
}

/* It may be refused too. The node stops by itself once it has left. */
static void
dismiss_last(struct world *world, uint32_t node)
{
    uint32_t last = world->present - 1;
    char line[64];

    if (!sim_is_up(world->sim, last)) return;
    tell(world, "dismiss", last);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY LEAVE %u",
                   members_self_number(sim_members(world->sim, last)));
    (void)sim_call(world->sim, node, line);
    world->is_shrinking = true;
    sim_exit_when_stopped(world->sim);
}

static void
fault(struct world *world)
{
    uint32_t node = roll(world, world->present),
             kind = roll(world, world->moves_slots ? 10 : 8);

    if (kind < 2 || world->bank.has_only_crashes) {
        crash(world, node);
    } else if (kind < 4) {
        cut(world);
    } else if (kind < 6) {
        tell(world, "reset", 0);
        sim_reset_one(world->sim);
    } else if (kind == 6 && world->present < world->bank.nodes &&
               !world->is_shrinking) {
        tell(world, "join", world->present);
        sim_start(world->sim, world->present++);
    } else if (!sim_is_up(world->sim, node) ||
               sim_is_paused(world->sim, node)) {
        return;
    } else if (kind == 8) {
        change_weight(world, node);
    } else if (kind == 9) {
        if (world->present > 3 && !world->is_shrinking)
            dismiss_last(world, node);
    } else {
        tell(world, "pause", node);
        sim_pause(world->sim, node,
                  sim_now_ms(world->sim) + 1 + roll(world, 4000));
    }
}

/* End the faults that are due, and let a step pass. */
static void
step(struct world *world)
{
    int64_t now_ms = sim_now_ms(world->sim);
    uint32_t last = world->present - 1, i;

    if (world->is_shrinking && !sim_is_up(world->sim, last) &&
        world->back_ms[last] == 0) {
        tell(world, "has left:", last);
        world->present--;
    }
    for (i = 0; i < world->present; i++) {
        if (sim_is_up(world->sim, i) || now_ms < world->back_ms[i]) continue;
        tell(world, "start", i);
        world->back_ms[i] = 0;
        sim_start(world->sim, i);
    }
    if (world->heal_ms != 0 && now_ms >= world->heal_ms) {
        tell(world, "heal", 0);
        sim_heal(world->sim);
        world->heal_ms = 0;
    }
    (void)sim_run_for(world->sim, STEP_MS);
}

static void
settle(struct world *world, const struct bank *bank)
{
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;
    char why[120] = "clients are busy";
    uint32_t quiet = 0;

    while (quiet < QUIET_STEPS && sim_now_ms(world->sim) < until_ms) {
        step(world);
        quiet = (bank == NULL || bank_is_idle(bank)) && world->heal_ms == 0 &&
                        check_is_quiet(world->sim, world->present, why)
                    ? quiet + 1
                    : 0;
    }
    if (quiet < QUIET_STEPS) verdict_add(&world->verdict, "not quiet: %s", why);
}

static bool
has_lease(struct world *world, uint32_t node)
{
    return sim_is_up(world->sim, node) &&
           (leases_any(&node_shared(sim_node(world->sim, node))->leases) ||
            (world->bank.nodes > 1 &&
             sim_sets(world->sim, node)->ledgers.records > 0));
}

static void
check_leases(struct world *world)
{
    uint32_t i;

    for (i = 0; i < world->present; i++) {
        if (has_lease(world, i)) (void)sim_run_for(world->sim, LEASE_MS);
        if (has_lease(world, i))
            verdict_add(&world->verdict,
                        "node %u still has a lease or a record", i);
    }
}

/* With --rules 1, the accounts begin under a rule that ends in slices. */
static bool has_large_rule;

/* It has dice of its own, so that a seed keeps its other faults. */
static void
change_rule(struct world *world)
{
    static const char *const prefixes[] = {"account", "account", "list",
                                           "pair"};
    uint64_t dice = rng_next(&world->rule_dice);
    uint32_t node = (uint32_t)(dice >> 32) % world->present;

    if (dice % (has_large_rule ? 8 : 16) != 0 || world->bank.nodes == 1) return;
    tell(world, "change a rule at", node);
    sim_toggle_rule(world->sim, node, prefixes[dice / 16 % ARRAY_LEN(prefixes)],
                    0);
}

static void
work(struct world *world, struct bank_totals *totals)
{
    struct bank *bank = bank_open(world->sim, &world->bank, &world->verdict);
    int64_t until_ms =
        sim_now_ms(world->sim) + (world->bank.has_faults ? STORMY_MS : CALM_MS);

    while (sim_now_ms(world->sim) < until_ms) {
        if (world->bank.has_faults && roll(world, 12) == 0) fault(world);
        if (world->bank.aims_at_commits && roll(world, 3) == 0)
            interrupt_commit(world);
        change_rule(world);
        step(world);
    }
    bank_close(bank);
    settle(world, bank);
    check_leases(world);
    check_contents(world->sim, world->present, &world->verdict);
    if (has_large_rule && world->bank.nodes > 1 &&
        !sim_has_keys_of_rule(world->sim, "account"))
        verdict_add(&world->verdict, "keys of the rule were lost");
    bank_end(bank, totals);
}

static void
plan(struct world *world, struct sim_config *config, struct sim_ring *ring)
{
    static const uint32_t sizes[] = {1, 3, 3, 4, 5, 5, 5, 5, 6, 8};
    struct bank_config *bank = &world->bank;
    uint32_t size = sizes[roll(world, ARRAY_LEN(sizes))];

    if (bank->nodes == 0) bank->nodes = size;
    if (bank->aims_at_commits && bank->nodes < 4) bank->nodes = 5;
    bank->clients = 3 + roll(world, 8);
    bank->accounts = 2 + roll(world, 7);
    bank->db = roll(world, 8) == 0;
    bank->has_faults = bank->nodes > 1 && roll(world, 3) != 0;
    if (bank->aims_at_commits) {
        bank->db = 0;
        bank->has_faults = true;
    }
    bank->has_only_crashes = roll(world, 4) == 0;
    bank->has_one_list = bank->nodes <= 3 || bank->db != 0;
    world->has_logs = roll(world, 3) == 0;
    world->may_lose = true;
    world->present =
        bank->nodes - (bank->has_faults && !bank->has_only_crashes &&
                       bank->nodes > 3 && roll(world, 3) == 0);
    *ring = (struct sim_ring){
        .replicas = 3,
        .read_quorum = 2,
        .write_quorum = 2,
        .is_strict = roll(world, 3) == 0,
        .started = world->present,
        .net_delay_ms = 1 + roll(world, 2),
        .clock_offset_ms = 100 * (int64_t)roll(world, 2),
    };
    bank->is_strict = ring->is_strict;
    config->nodes = bank->nodes;
    config->workers = 1 + roll(world, 2);
    config->ring = ring;
}

/* Seeds in odd billions have data centres. */
enum { DATACENTERS_FROM = 1000 * 1000 * 1000, DATACENTER_SEEDS = 2 };

static void
add_datacenters(struct world *world, struct sim_config *config,
                struct sim_ring *ring)
{
    config->nodes = ring->started = world->present = world->bank.nodes = 6;
    world->bank.has_one_list = world->bank.db != 0; /* each primary commits */
    ring->datacenters = 2;
    ring->wan_delay_ms = 40;
    ring->scope = "local";
    ring->home = "dc1";
}

/* The seed under way, for a run that ends by a signal. */
static uint64_t running;
static char running_options[48];
static bool has_threads;

static void
run_seed(struct plain *tally, uint64_t number, struct bank_config options,
         struct bank_totals *totals)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 128 * 1024,
                                       .task_most_ms = 1,
                                       .load_most_ms = 200};
    const uint64_t seed = number % SIM_TOKENS;
    const bool has_datacenters = seed / DATACENTERS_FROM % 2 == 1;
    struct world world = {
        .dice = {seed}, .rule_dice = {~seed}, .bank = options};
    struct sim_config config = {
        .seed = seed, .delay_most_ms = 1, .rouse_most_ms = 1};
    uint64_t blocks = mem_live_count();
    struct sim_ring ring;

    (void)snprintf(running_options, sizeof(running_options), "%s%s%s",
                   has_large_rule ? " --rules 1" : "",
                   options.aims_at_commits ? " --commits 1" : "",
                   has_threads ? " --threads 1" : "");
    plan(&world, &config, &ring);
    world.moves_slots = seed % 4 == 3;
    if (has_datacenters) add_datacenters(&world, &config, &ring);
    if (number >= SIM_TOKENS) ring.vnodes = SIM_VNODES;
    ring.frees_numbers = past_frees_numbers(seed);
    if (world.has_logs) config.log = &log;
    if (has_threads) config.workers = sim_threads_of_seed(seed);
    config.compresses = sim_seed_compresses(config.seed);
    world.sim = sim_new(&config);
    if (has_threads) sim_interleave(world.sim, NULL, NULL);
    if (has_datacenters) /* W is not a majority */
        sim_set_setting(world.sim, SETTING_CONDITIONAL_WRITES, "safe");
    if (options.is_noisy) sim_be_noisy(world.sim);
    past_live(world.sim, world.present, NULL, 0, &world.verdict);
    settle(&world, NULL);
    if (world.bank.db != 0 &&
        sim_call(world.sim, 0, "CONFIG SET pinned-databases 1")[0] != '+')
        verdict_add(&world.verdict, "the database was not pinned");
    if (has_large_rule && world.bank.nodes > 1 &&
        !sim_add_large_rule(world.sim, "account"))
        verdict_add(&world.verdict, "the rule was not added");
    if (world.bank.nodes > 1 && !has_datacenters)
        world.bank.availability =
            availability_new(world.sim, world.bank.nodes, &world.verdict);
    if (world.verdict.count == 0) work(&world, totals);
    availability_free(world.bank.availability);
    sim_free(world.sim);
    PLAIN_CHECK(tally, world.verdict.count == 0,
                "--seed %llu%s (%u nodes%s%s%s)\n%.*s",
                (unsigned long long)number, running_options, world.bank.nodes,
                !world.bank.has_faults        ? ""
                : world.bank.has_only_crashes ? ", crashes"
                                              : ", faults",
                world.has_logs ? ", logs" : "", world.bank.db ? ", pinned" : "",
                (int)world.verdict.text.used, world.verdict.text.data);
    verdict_deinit(&world.verdict);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(tally, false, "--seed %llu leaks",
                    (unsigned long long)number);
}

static void
on_signal(int number)
{
    (void)printf("replay: tests/sim/bank_swarm --seed %llu --count 1%s\n",
                 (unsigned long long)running, running_options);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1), i;
    uint64_t count = plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    const struct bank_config options = {
        .nodes = (uint32_t)min_u64(plain_option(argc, argv, "--nodes", 0),
                                   SIM_NODES_MAX),
        .aims_at_commits = plain_option(argc, argv, "--commits", 0) != 0,
        .is_noisy = plain_option(argc, argv, "--noisy", 0) != 0};
    struct bank_totals totals = {0};
    struct plain tally = {0};

    has_threads = plain_option(argc, argv, "--threads", 0) != 0;
    has_large_rule = plain_option(argc, argv, "--rules", 0) != 0;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (i = 0; i < count && tally.failed < FAILURES_MAX; i++) {
        running = seed + i;
        run_seed(&tally, running, options, &totals);
    }
    for (i = 0; argc == 1 && i < ARRAY_LEN(once_failed); i++) {
        running = once_failed[i];
        run_seed(&tally, running, options, &totals);
    }
    for (i = 0; argc == 1 && i < COMMIT_SEEDS; i++) {
        running = seed + i + (i % 4 == 2 ? SIM_TOKENS : 0);
        run_seed(&tally, running, (struct bank_config){.aims_at_commits = true},
                 &totals);
    }
    if (argc == 1) {
        running = SIM_TOKENS + 7310013; /* all cells of a message meet locks */
        run_seed(&tally, running,
                 (struct bank_config){.nodes = 5, .aims_at_commits = true},
                 &totals);
    }
    for (i = 0; argc == 1 && i < DATACENTER_SEEDS; i++) {
        running = DATACENTERS_FROM + i;
        run_seed(&tally, running, options, &totals);
    }
    if (argc == 1) {
        running = 2046889426; /* a rule changes between routing and locking */
        has_threads = true;
        run_seed(&tally, running, options, &totals);
    }
    for (running = 1; argc == 1 && running <= RULE_SEEDS; running++) {
        has_threads = false;
        has_large_rule = true;
        run_seed(&tally, running, (struct bank_config){.nodes = 5}, &totals);
    }
    printf("%llu jobs done, %llu refused or aborted, %llu of unknown outcome; "
           "%llu on a fork\n",
           (unsigned long long)totals.done, (unsigned long long)totals.refused,
           (unsigned long long)totals.unknown,
           (unsigned long long)totals.forked);
    return plain_end(&tally);
}
