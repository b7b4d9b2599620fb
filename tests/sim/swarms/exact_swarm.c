/*
 * A divided ring with default settings must behave like one Redis, through
 * faults and changes of members. exact_history.h has the oracle. Even seeds add
 * the blocking commands of exact_gates.h.
 *
 *     exact_swarm [--seed FIRST] [--count SEEDS] [--noisy 1] [--faults 0]
 *                 [--reads 0] [--old 1]
 *
 * --reads 0 leaves read-only pipelines out of the check. --old 1 runs feature
 * level 12, with the two settings that make it exact.
 */
#include "base/feature_level.h"
#include "base/hash.h"
#include "base/memory.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/state.h"
#include "sim/rule_fault.h"
#include "sim/swarms/exact_gates.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 4,
    EVENTS = 3,
    RUSH_MS = 100,
    WATCH_MS = 5,
    GOSSIP_MS = 2000,
    LEDGER_MS = 30 * 1000,
    OPERATOR = 1, /* a connection of sim_say() */
};

struct options {
    bool has_faults, checks_reads, is_old, is_noisy;
};

struct run {
    struct ordered_world world;
    struct exact_clients clients;
    struct exact_gates gates;
    struct options options;
    uint64_t leaders; /* a hash of the layouts and primaries */
    uint64_t spilled;
    bool spills;
};

static char replay[120];

static void
on_signal(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)puts(replay);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static uint32_t
roll(const struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static void
tell(const struct run *run, const char *what, uint32_t node)
{
    if (run->options.is_noisy)
        printf("%8lld ms  ---- %s node %u\n",
               (long long)sim_now_ms(run->world.sim), what, node);
}

/* Elections and handovers come at times of their own, and should meet a load.
 */
static void
watch_leaders(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;
    uint32_t steady = run->world.members & ~run->world.disturbed;
    uint32_t node = (uint32_t)__builtin_ctz(steady);
    const struct layout *layout = members_layout(sim_members(sim, node));
    uint64_t hash =
        hash_mix(layout->sets->epoch, sets_status(sim_sets(sim, node))->epoch);

    if (run->clients.is_resting) return;
    sim_at(sim, sim_now_ms(sim) + WATCH_MS, watch_leaders, run);
    for (uint32_t slot = 0; slot < layout->slot_count; slot++)
        hash = hash_mix(hash, sets_primary(sim_sets(sim, node), slot));
    if (hash != run->leaders) exact_clients_rush(&run->clients, RUSH_MS / 3);
    run->leaders = hash;
}

static void
rush(struct run *run, int64_t ms)
{
    exact_clients_rush(&run->clients, ms + RUSH_MS / 2);
    for (; ms > 0; ms -= WATCH_MS) {
        struct exact_name name =
            exact_key_name(exact_draw_text_key(&run->clients.load));

        if (run->spills)
            run->spilled += ordered_spill(&run->world, bytes_str(name.text));
        (void)sim_run_for(run->world.sim, ms < WATCH_MS ? ms : WATCH_MS);
    }
}

/* ---- What an operator does ---- */

static void
tell_all(struct run *run, const char *lines)
{
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        if (run->world.members >> i & 1)
            sim_say(run->world.sim, i, OPERATOR, lines);
    }
}

/* As kula-ctl does, pause all writes once none spans the sets. */
static void
pause_for_backup(struct run *run)
{
    tell_all(run, "KULA.BACKUP BEGIN\r\nKULA.BACKUP DRAIN\r\n");
    rush(run, 1 + roll(run, RUSH_MS));
    tell_all(run, "KULA.BACKUP PAUSE\r\n");
    rush(run, 1 + roll(run, RUSH_MS));
    tell_all(run, "KULA.BACKUP RESUME\r\nKULA.BACKUP END\r\n");
}

/* The flush is of another database, since the history has no place for it. It
 * must still wait for the ledgers. */
static void
operate(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t node = ordered_pick(&run->world, run->world.members);

    switch (roll(run, 8)) {
    case 0:
        tell(run, "pause for a backup, also at", node);
        pause_for_backup(run);
        break;
    case 1:
        tell(run, "flush at", node);
        sim_say(sim, node, OPERATOR, "SELECT 1\r\nFLUSHDB\r\n");
        break;
    case 2:
        tell(run, "change a co-location rule at", node);
        sim_toggle_rule(sim, node, EXACT_RULE_PREFIX, 0);
        break;
    default: break;
    }
}

/* ---- Faults ---- */

static void
stall(struct run *run)
{
    struct ordered_world *world = &run->world;
    struct sim *sim = world->sim;
    uint32_t node = ordered_pick(world, world->members);
    uint32_t ms = 1 + roll(run, 150);

    tell(run, "stall a link or worker of", node);
    if (roll(run, 2)) {
        sim_stall_worker(sim, node, roll(run, sim_workers(sim)),
                         sim_now_ms(sim) + ms);
    } else {
        sim_cut(sim, node, ordered_pick(world, world->members & ~(1U << node)),
                true);
    }
    rush(run, ms);
    sim_heal(sim);
}

/* The primary of slot 0 orders the windows, so half of the faults hit it. */
static uint32_t
pick_victim(struct run *run)
{
    struct ordered_world *world = &run->world;
    uint32_t node = ordered_pick(world, world->members);
    uint32_t orderer = sets_primary(sim_sets(world->sim, node), 0);

    if (roll(run, 2)) return node;
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (world->members >> i & 1 && ordered_number(world, i) == orderer)
            return i;
    }
    return node;
}

/* Unless the ring is strict, a fault ends before sloppy service begins. */
static void
fail_node(struct run *run)
{
    static const char *const names[] = {
        "pause", "isolate",   "reset a link of",        "cut a link of",
        "kill",  "power off", "join beside, or remove,"};
    struct ordered_world *world = &run->world;
    struct sim *sim = world->sim;
    uint32_t node = pick_victim(run), kind = roll(run, ARRAY_LEN(names));
    uint32_t other = ordered_pick(world, world->members & ~(1U << node));
    uint32_t members = world->members;
    int64_t end_ms =
        sim_now_ms(sim) + 50 + roll(run, world->ring.is_strict ? 2500 : 850);

    tell(run, names[kind], node);
    if (kind != 2 && kind != 3) world->disturbed |= 1U << node;
    switch (kind) {
    case 0: sim_pause(sim, node, end_ms); break;
    case 1: sim_partition(sim, 1U << node, members ^ 1U << node); break;
    case 2: sim_reset_between(sim, node, other); break;
    case 3: sim_partition(sim, 1U << node, 1U << other); break;
    case 4:
    case 5: sim_crash(sim, node, kind == 5); break;
    default: ordered_change_members(world, node);
    }
    if (world->members & ~members)
        ordered_attach_disk(world,
                            (uint32_t)__builtin_ctz(world->members & ~members));
    (void)sim_run(sim, end_ms);
    tell(run, "heal", node);
    sim_heal(sim);
    if (world->members >> node & 1 && !sim_is_up(sim, node)) {
        sim_start(sim, node);
        ordered_attach_disk(world, node);
    }
    exact_clients_rush(&run->clients, RUSH_MS / 2);
    (void)ordered_settle(world);
    exact_clients_drain(&run->clients);
    world->disturbed = 0;
}

/* ---- A seed ---- */

static void
check_ledgers(struct ordered_world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + LEDGER_MS;

    for (uint32_t i = 0; i < world->nodes; i++) {
        while (sim_is_up(world->sim, i) &&
               sim_sets(world->sim, i)->ledgers.records > 0) {
            if (sim_now_ms(world->sim) >= until_ms) {
                ordered_fail(world, "node %u keeps records in its ledgers", i);
                return;
            }
            (void)sim_run_for(world->sim, 100);
        }
    }
}

static void
configure(struct ordered_world *world, const char *line)
{
    const char *reply = sim_call(world->sim, 0, line);

    if (*reply != '+') ordered_fail(world, "%s got %s", line, reply);
}

static void
start(struct run *run, uint64_t number)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1024 * 1024,
                                       .task_most_ms = 1,
                                       .load_most_ms = 200};
    static const uint32_t sizes[] = {4, 5, 6, 6, 4, 5, 6, 8};
    const uint64_t seed = number % SIM_TOKENS;
    struct ordered_world *world = &run->world;
    struct exact_load *load = &run->clients.load;
    uint32_t started = sizes[seed % ARRAY_LEN(sizes)];
    struct rng dice = {seed};

    world->nodes = started < 8 ? started + 1 : started;
    world->ring.replicas = 3;
    world->ring.vnodes = number >= SIM_TOKENS ? SIM_VNODES : 0;
    world->ring.racks = started == 6 && rng_below(&dice, 2) ? 3 : 0;
    world->ring.is_strict = rng_below(&dice, 4) == 0;
    world->ring.net_delay_ms = 1 + (int64_t)rng_below(&dice, 3);
    world->ring.clock_offset_ms = 100;
    world->has_threads = rng_below(&dice, 3) == 0;
    world->log = rng_below(&dice, 3) == 0 ? &log : NULL;
    world->level = run->options.is_old ? FEATURE_LEVEL_12 : 0;
    run->spills = world->log != NULL && rng_below(&dice, 3) > 0;
    load->padding = run->spills ? 400 : 0;
    load->has_large_values = rng_below(&dice, 3) == 0;
    load->hot_in_ten = 4 * (uint32_t)rng_below(&dice, 3);
    run->clients.ignores_reads = !run->options.checks_reads;
    ordered_start(world, seed,
                  world->has_threads ? 2 : 1 + (uint32_t)rng_below(&dice, 2),
                  started, run->options.is_noisy);
    ordered_live(world, 0);
    for (uint32_t i = 0; i < started; i++)
        ordered_attach_disk(world, i);
    /* Three copies would refuse writes while a node is down. */
    if (rng_below(&dice, 3) == 0)
        configure(world, run->options.has_faults
                             ? "KULA.PREFIX SET " EXACT_QUORUM_PREFIX
                               " mode strict"
                             : "KULA.PREFIX SET " EXACT_QUORUM_PREFIX " w 3");
    if (run->options.is_old) {
        sim_set_setting(world->sim, SETTING_PIPELINE_ORDER, "strict");
        sim_set_setting(world->sim, SETTING_MULTI_KEY_ISOLATION, "yes");
    }
    (void)sim_run_for(world->sim, GOSSIP_MS);
}

static void
run_seed(struct run *run, uint64_t number)
{
    struct ordered_world *world = &run->world;
    bool has_gates = number % 2 == 0 && !run->options.is_old;

    start(run, number);
    exact_clients_start(&run->clients, world);
    if (has_gates) exact_gates_start(&run->gates, &run->clients);
    watch_leaders(run);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++) {
        rush(run, RUSH_MS);
        operate(run);
        if (run->options.has_faults && roll(run, 2)) stall(run);
        rush(run, 1 + roll(run, RUSH_MS));
        if (run->options.has_faults && i > 0) fail_node(run);
    }
    exact_clients_end(&run->clients);
    if (has_gates) exact_gates_end(&run->gates);
    if (world->failure[0] == '\0') check_ledgers(world);
    if (world->failure[0] == '\0') ordered_check_copies(world);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t count =
        plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 1));
    const struct options options = {
        .has_faults = plain_option(argc, argv, "--faults", 1) != 0,
        .checks_reads = plain_option(argc, argv, "--reads", 1) != 0,
        .is_old = plain_option(argc, argv, "--old", 0) != 0,
        .is_noisy = plain_option(argc, argv, "--noisy", 0) != 0};
    unsigned long long replies = 0, errors = 0, spilled = 0, gates = 0;
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct run run = {.options = options};
        uint64_t blocks = mem_live_count();

        (void)snprintf(
            replay, sizeof(replay),
            "replay: tests/sim/exact_swarm --seed %llu --count 1%s%s%s",
            (unsigned long long)seed, options.has_faults ? "" : " --faults 0",
            options.checks_reads ? "" : " --reads 0",
            options.is_old ? " --old 1" : "");
        run_seed(&run, seed);
        if (mem_live_count() != blocks && run.world.failure[0] == '\0')
            strcpy(run.world.failure, "memory leaks");
        PLAIN_CHECK(&tally, run.world.failure[0] == '\0', "%s\n%s",
                    run.world.failure, replay);
        replies += run.world.replies;
        errors += run.world.errors;
        spilled += run.spilled;
        gates += run.gates.checks;
    }
    printf("%llu replies, of which %llu errors; %llu values went to disk; "
           "%llu gates held\n",
           replies, errors, spilled, gates);
    return plain_end(&tally);
}
