/*
 * ordered_swarm.c - whole nodes with ordered replication, under random faults.
 *
 *     ordered_swarm [--seed N] [--count N] [--failures N] [--log 1] [--noisy 1]
 *                   [--threads 1]
 *
 * With an even seed, one node at a time fails, joins or leaves, and the clients
 * of all others must get no error. With an odd seed, partitions and pauses come
 * on top of that, and errors are allowed. No seed loses a write or repeats one.
 *
 * --log adds commit logs and ordered_crashes.c. Each seed ends with a power
 * loss of all nodes. Unless appendfsync is always, the copies need only agree
 * then.
 */
#include "sim/ordered_world.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum { DEFAULT_SEEDS = 6, EVENTS = 6, FAILURES_MAX = 5, PAUSE_MAX_MS = 4000 };

struct run {
    struct ordered_world world;
    bool is_rough, is_noisy, is_calm;
    uint32_t members; /* a bit for each node that is in the ring */
};

static uint64_t running;
static char running_options[32];

static void
on_signal(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)printf("replay: tests/sim/ordered_swarm --seed %llu --count 1%s\n",
                 (unsigned long long)running, running_options);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static uint32_t
pick(struct run *run, uint32_t among)
{
    for (;;) {
        uint32_t node = roll(run, run->world.nodes);

        if (among >> node & 1) return node;
    }
}

static void
wait_up_to(struct run *run, uint32_t most_ms)
{
    (void)sim_run_for(run->world.sim, 1 + roll(run, most_ms));
}

/* ---- Faults that lose no data, in the background ---- */

static void
heal(void *context)
{
    sim_heal(((struct run *)context)->world.sim);
}

static void
shake(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;
    uint32_t node = pick(run, run->members), side = roll(run, 256);
    int64_t until_ms = sim_now_ms(sim) + 1 + roll(run, 1500);

    if (run->is_calm) return;
    switch (roll(run, 4)) {
    case 0: sim_partition(sim, side, ~side & 255); break;
    case 1:
        sim_cut(sim, node, pick(run, run->members & ~(1U << node)), true);
        break;
    case 2:
        if (sim_is_up(sim, node)) sim_pause(sim, node, until_ms);
        break;
    default: sim_reset_one(sim);
    }
    sim_at(sim, until_ms, heal, run);
    sim_at(sim, sim_now_ms(sim) + 1 + roll(run, 3000), shake, run);
}

/* ---- One node at a time ---- */

static void
await_exit(struct run *run, uint32_t node)
{
    for (uint32_t i = 0; i < 1200 && sim_is_up(run->world.sim, node); i++)
        (void)sim_run_for(run->world.sim, 100);
    if (sim_is_up(run->world.sim, node))
        ordered_fail(&run->world, "node %u did not stop", node);
}

/* A proposal can be refused or lost while the ring is shaken. */
static void
remove_member(struct run *run, uint32_t node, uint32_t number, const char *how)
{
    struct sim *sim = run->world.sim;
    char line[64];

    run->members &= ~(1U << node);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s %u", how,
                   number);
    for (uint32_t i = 0; i < 100; i++) {
        uint32_t asked = pick(run, run->members);

        if (ordered_is_dismissed(&run->world, asked, number)) return;
        (void)sim_call(sim, asked, line);
        (void)sim_run_for(sim, 500);
    }
    ordered_fail(&run->world, "%s was not agreed", line);
}

static void
change_members(struct run *run, uint32_t node)
{
    struct ordered_world *world = &run->world;
    uint32_t outside = ~run->members & ((1U << world->nodes) - 1);
    uint32_t number = ordered_number(world, node);

    if (outside != 0 &&
        (__builtin_popcount(run->members) <= 3 || roll(run, 2))) {
        node = pick(run, outside);
        world->disturbed |= 1U << node;
        sim_wipe(world->sim, node);
        sim_start(world->sim, node);
        run->members |= 1U << node;
    } else if (roll(run, 2)) {
        remove_member(run, node, number, "LEAVE");
        await_exit(run, node);
    } else {
        sim_crash(world->sim, node, roll(run, 2));
        remove_member(run, node, number, "REMOVE");
    }
}

static void
disturb(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t node = pick(run, run->members);
    uint32_t other = pick(run, run->members & ~(1U << node));
    uint32_t kind = roll(run, 9);

    if (run->is_noisy)
        printf("%lld: event %u, nodes %u and %u\n", (long long)sim_now_ms(sim),
               kind, node, other);
    if (kind > 1 && kind != 6) run->world.disturbed |= 1U << node;
    switch (kind) {
    case 0: sim_reset_between(sim, node, other); break;
    case 1:
        sim_partition(sim, 1U << node, 1U << other);
        wait_up_to(run, PAUSE_MAX_MS);
        sim_heal(sim);
        break;
    case 2:
        sim_crash(sim, node, roll(run, 2));
        wait_up_to(run, PAUSE_MAX_MS);
        sim_start(sim, node);
        break;
    case 3:
        sim_pause(sim, node, sim_now_ms(sim) + 1 + roll(run, PAUSE_MAX_MS));
        (void)sim_run_for(sim, PAUSE_MAX_MS);
        break;
    case 4:
        sim_partition(sim, 1U << node, ~(1U << node) & 255);
        wait_up_to(run, PAUSE_MAX_MS);
        sim_heal(sim);
        break;
    case 5:
        (void)sim_call(sim, node, "SHUTDOWN");
        await_exit(run, node);
        wait_up_to(run, PAUSE_MAX_MS);
        if (!sim_is_up(sim, node)) sim_start(sim, node);
        break;
    case 6:
        sim_busy(sim, node, sim_now_ms(sim) + 1 + roll(run, PAUSE_MAX_MS));
        (void)sim_run_for(sim, PAUSE_MAX_MS);
        break;
    default: change_members(run, node);
    }
}

/* ---- A seed ---- */

static void
run_seed(struct plain *tally, uint64_t number, bool has_log, bool has_threads,
         bool is_noisy, struct ordered_world *totals)
{
    const uint64_t seed = number % SIM_TOKENS;
    struct run run = {.is_rough = seed % 2 == 1, .is_noisy = is_noisy};
    struct ordered_world *world = &run.world;
    uint32_t started = 3 + (uint32_t)(seed / 2 % 3);
    const struct sim_log log = {
        .policy = (enum log_policy)((seed / 2 + seed / 6) % 3),
        .segment_bytes = 128 * 1024,
        .task_most_ms = 1 + (int64_t)(seed % 7),
        .load_most_ms = 200 * (int64_t)(seed / 4 % 2)};

    running = number;
    world->has_threads = has_threads;
    world->log = has_log ? &log : NULL;
    world->nodes = started + 1;
    world->ring = (struct sim_ring){
        .replicas = 3,
        .read_quorum = 2,
        .write_quorum = 2,
        /* With two owners away, a set forks and a sloppy read may be stale. */
        .is_strict = run.is_rough || has_log,
        .vnodes = number >= SIM_TOKENS ? SIM_VNODES : 0,
        .net_delay_ms = 1 + (int64_t)(seed % 5),
        .clock_offset_ms = 100};
    run.members = (1U << started) - 1;
    ordered_start(world, seed,
                  has_threads ? sim_threads_of_seed(seed)
                              : 1 + (uint32_t)(seed / 6 % 3),
                  started, is_noisy);
    if (run.is_rough) {
        world->disturbed = UINT32_MAX;
        shake(&run);
    }
    ordered_clients_start(world);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++) {
        wait_up_to(&run, 500);
        if (has_threads && roll(&run, 2)) sim_await_write(world->sim);
        disturb(&run);
        if (has_log) ordered_crash(world);
        (void)ordered_settle(world);
        (void)sim_run_for(world->sim, 200);
        if (!run.is_rough) world->disturbed = 0;
    }
    if (has_log && world->failure[0] == '\0') {
        world->disturbed = UINT32_MAX;
        change_members(&run, pick(&run, run.members));
        ordered_cut_power(world);
    }
    run.is_calm = true;
    (void)sim_run_for(world->sim, 1500);
    (void)ordered_settle(world);
    ordered_clients_end(world);
    if (world->failure[0] == '\0') ordered_check_copies(world);
    PLAIN_CHECK(tally, world->failure[0] == '\0',
                "%s\nreplay: tests/sim/ordered_swarm --seed %llu --count 1%s",
                world->failure, (unsigned long long)number, running_options);
    totals->replies += world->replies;
    totals->errors += world->errors;
    if (world->longest_ms > totals->longest_ms)
        totals->longest_ms = world->longest_ms;
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t count =
        plain_option(argc, argv, "--count",
                     is_full_run() ? DEFAULT_SEEDS : SCALED(DEFAULT_SEEDS, 2));
    uint64_t failures = plain_option(argc, argv, "--failures", FAILURES_MAX);
    bool has_log = plain_option(argc, argv, "--log", 0) != 0;
    bool has_threads = plain_option(argc, argv, "--threads", 0) != 0;
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct ordered_world totals = {0};
    struct plain tally = {0};

    (void)snprintf(running_options, sizeof(running_options), "%s%s",
                   has_log ? " --log 1" : "",
                   has_threads ? " --threads 1" : "");
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (uint64_t i = 0; i < count && tally.failed < failures; i++)
        run_seed(&tally, seed + i + (argc == 1 && i % 5 == 4 ? SIM_TOKENS : 0),
                 has_log, has_threads, is_noisy, &totals);
    printf(
        "%llu replies, %llu of them errors; the longest undisturbed pipeline "
        "took %lld ms\n",
        (unsigned long long)totals.replies, (unsigned long long)totals.errors,
        (long long)totals.longest_ms);
    return plain_end(&tally);
}
