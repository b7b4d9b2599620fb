/*
 * ordered_swarm.c - whole nodes with ordered replication, under random faults.
 *
 *     ordered_swarm [--seed N] [--count N] [--failures N] [--log 1] [--noisy 1]
 *                   [--threads 1] [--levels 1] [--home 1]
 *
 * With an even seed, one node at a time fails, joins or leaves, and the clients
 * of all others must get no error. With an odd seed, partitions and pauses come
 * on top of that, and errors are allowed. No seed loses a write or repeats one.
 *
 * --log adds commit logs and ordered_crashes.c. Each seed ends with a power
 * loss of all nodes. Unless appendfsync is always, the copies need only agree
 * then.
 *
 * With --levels, the ring starts at the previous release's feature level. It is
 * raised just before or during one of the events. Up to two nodes get the new
 * level an event or two earlier. Without arguments, the last seed has this
 * option.
 *
 * --home has two data centres and only-home-votes. That setting and the home
 * change just before or during the events, and every seed has partitions.
 */
#include "base/feature_level.h"
#include "cluster/member/inside.h"
#include "node/inside.h"
#include "node/services/settings/state.h"
#include "sim/ordered_world.h"
#include "sim/past.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>

enum {
    DEFAULT_SEEDS = 6,
    EVENTS = 6,
    FAILURES_MAX = 5,
    PAUSE_MAX_MS = 4000,
    WATCH_MS = 5,
    RETRY_MS = 100
};

struct run {
    struct ordered_world world;
    bool is_rough, is_raising, was_early;
    int64_t mixed_ms; /* while the nodes' levels differed */
};

struct options {
    bool has_log, has_threads, has_levels, has_home, is_noisy;
};

struct totals {
    uint64_t replies, errors;
    int64_t longest_ms, mixed_ms;
};

static uint64_t running;
static char running_options[64];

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

static void
wait_up_to(struct run *run, uint32_t most_ms)
{
    (void)sim_run_for(run->world.sim, 1 + roll(run, most_ms));
}

/* ---- Data centres ---- */

/* R = 5 makes reads linearizable everywhere, and a primary needs only two. */
static void
add_datacenters(struct sim_ring *ring, uint64_t seed)
{
    ring->datacenters = 2;
    ring->read_quorum = 5;
    ring->wan_delay_ms = 5 + (int64_t)(seed % 4) * 10;
    ring->scope = "all";
    ring->home = "dc1";
    ring->only_home_votes = seed % 4 != 0;
}

static void
change_votes(void *context)
{
    static const char *const lines[] = {
        "CONFIG SET only-home-votes yes\r\n",
        "CONFIG SET only-home-votes no\r\n",
        "CONFIG SET home-datacenter dc1\r\n",
        "CONFIG SET home-datacenter dc2\r\n",
        "CONFIG SET only-home-votes yes home-datacenter dc1\r\n",
        "CONFIG SET only-home-votes yes home-datacenter dc2\r\n"};
    struct run *run = context;
    struct sim *sim = run->world.sim;
    const char *line = lines[roll(run, ARRAY_LEN(lines))];
    uint32_t node = ordered_pick(&run->world, run->world.members);

    /* A node that has yet to join would keep the value to itself. */
    if (!run->world.is_calm && ordered_number(&run->world, node) != 0 &&
        !sim_ring_view(sim, node)->is_alone)
        sim_say(sim, node, 0, line);
}

/* ---- Feature levels ---- */

/* A level never falls, not even in a restart, and rises only on request. Until
 * a new node has met the ring, it may have a level of its own. */
static void
watch_levels(void *context)
{
    struct run *run = context;
    struct ordered_world *world = &run->world;
    uint32_t seen = 0;

    sim_at(world->sim, sim_now_ms(world->sim) + WATCH_MS, watch_levels, run);
    for (uint32_t i = 0; i < world->nodes; i++) {
        uint32_t level;

        if (ordered_number(world, i) == 0 ||
            sim_ring_view(world->sim, i)->is_alone)
            continue;
        level = ordered_level(world, i);
        if (level < run->world.levels[i] ||
            (level > world->level && !run->is_raising))
            ordered_fail(world, "node %u went from level %u to %u", i,
                         run->world.levels[i], level);
        run->world.levels[i] = level;
        seen |= 1U << level;
    }
    if (seen >> FEATURE_LEVEL_MAX && seen >> world->level & 1)
        run->mixed_ms += WATCH_MS;
}

static void
write_highest_level(struct buf *text)
{
    const struct bytes name = BYTES_LIT("feature-level "),
                       old = buf_bytes(text);
    const char *line = memmem(old.data, old.size, name.data, name.size), *rest;
    struct buf changed = {0};

    ASSERT(line != NULL);
    line += name.size;
    rest = line + strspn(line, "0123456789");
    buf_must_add(&changed, old.data, (size_t)(line - old.data));
    buf_must_printf(&changed, "%d", FEATURE_LEVEL_MAX);
    buf_must_add(&changed, rest, (size_t)(old.data + old.size - rest));
    buf_deinit(text);
    *text = changed;
}

/* Gossip takes only a few ms. It compares the versions of the ring-wide
 * settings, so a level that is changed in place does not spread before the next
 * change. That node has heard of a raise, and the others have not. */
static void
raise_early(struct run *run, uint32_t node)
{
    struct ring *ring = sim_node(run->world.sim, node)->ring;

    sim_finish_turns(run->world.sim, node);
    write_highest_level(&ring_settings(ring)->agreed_text);
    write_highest_level(&ring->members->settings);
    (void)saved_write(ring->members); /* as gossip does for new settings */
    ring_settings(ring)->feature.settings_version = 0;
    run->is_raising = run->was_early = true;
}

/* A node refuses while a member is unreachable but not yet DOWN. It may also be
 * removed before it has told anybody, so the operator asks until the end. */
static void
raise_level(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;
    uint32_t raised = 0;

    for (uint32_t i = 0; i < run->world.nodes; i++)
        raised |= (uint32_t)(run->world.levels[i] == FEATURE_LEVEL_MAX) << i;
    run->is_raising = true;
    if (run->was_early ? run->world.members & ~raised
                       : !(run->world.members & raised))
        sim_say(sim, ordered_pick(&run->world, run->world.members), 0,
                "KULA.FEATURE RAISE FORCE\r\n");
    sim_at(sim, sim_now_ms(sim) + RETRY_MS, raise_level, run);
}

static void
start_raise(struct run *run)
{
    struct sim *sim = run->world.sim;

    if (roll(run, 2)) {
        sim_at(sim, sim_now_ms(sim) + roll(run, PAUSE_MAX_MS), raise_level,
               run);
    } else {
        raise_level(run);
        wait_up_to(run, RETRY_MS);
    }
}

static void
check_raise(struct run *run)
{
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        if (run->world.members >> i & 1 &&
            run->world.levels[i] != FEATURE_LEVEL_MAX)
            ordered_fail(&run->world, "node %u is still at level %u", i,
                         run->world.levels[i]);
    }
}

/* ---- A seed ---- */

static void
run_events(struct run *run)
{
    struct ordered_world *world = &run->world;
    uint32_t raising = world->level != 0 ? roll(run, EVENTS - 1) : EVENTS;

    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++) {
        wait_up_to(run, 500);
        if (i == raising) start_raise(run);
        if (world->level != 0 && i < raising && raising - i <= 2 &&
            roll(run, 3) > 0)
            raise_early(run, ordered_pick(&run->world, run->world.members));
        if (world->ring.home != NULL) {
            sim_at(world->sim, sim_now_ms(world->sim) + roll(run, 600),
                   change_votes, run);
            wait_up_to(run, 600);
        }
        if (world->has_threads && roll(run, 2)) sim_await_write(world->sim);
        ordered_disturb(world);
        if (world->log != NULL) ordered_crash(world);
        (void)ordered_settle(world);
        (void)sim_run_for(world->sim, 200);
        if (!run->is_rough) world->disturbed = 0;
    }
}

static void
run_seed(struct plain *tally, uint64_t number, struct options options,
         struct totals *totals)
{
    const bool has_log = options.has_log, has_threads = options.has_threads;
    const uint64_t seed = number % SIM_TOKENS;
    struct run run = {.is_rough = seed % 2 == 1 || options.has_home};
    struct ordered_world *world = &run.world;
    uint32_t started = options.has_home ? 6 + (uint32_t)(seed % 2)
                                        : 3 + (uint32_t)(seed / 2 % 3);
    const struct sim_log log = {
        .policy = (enum log_policy)((seed / 2 + seed / 6) % 3),
        .segment_bytes = 128 * 1024,
        .task_most_ms = 1 + (int64_t)(seed % 7),
        .load_most_ms = 200 * (int64_t)(seed / 4 % 2)};

    running = number;
    (void)snprintf(running_options, sizeof(running_options), "%s%s%s%s",
                   options.has_home ? " --home 1" : "",
                   options.has_log ? " --log 1" : "",
                   options.has_threads ? " --threads 1" : "",
                   options.has_levels ? " --levels 1" : "");
    world->has_threads = has_threads;
    world->log = has_log ? &log : NULL;
    world->nodes = options.has_home ? 8 : started + 1;
    if (options.has_levels) world->level = FEATURE_LEVEL_FLOOR;
    world->ring = (struct sim_ring){
        .replicas = 3,
        .read_quorum = 2,
        .write_quorum = 2,
        /* With two owners away, a set forks and a sloppy read may be stale. */
        .is_strict = run.is_rough || has_log,
        .vnodes = number >= SIM_TOKENS ? SIM_VNODES : 0,
        .net_delay_ms = 1 + (int64_t)(seed % 5),
        .clock_offset_ms = 100};
    if (options.has_home) add_datacenters(&world->ring, seed);
    world->ring.frees_numbers = past_frees_numbers(seed);
    ordered_start(world, seed,
                  has_threads ? sim_threads_of_seed(seed)
                              : 1 + (uint32_t)(seed / 6 % 3),
                  started, options.is_noisy);
    ordered_live(world, ORDERED_COUNTERS);
    if (options.has_levels) watch_levels(&run);
    if (run.is_rough) {
        world->disturbed = UINT32_MAX;
        ordered_shake(world);
    }
    ordered_clients_start(world);
    run_events(&run);
    if (has_log && world->failure[0] == '\0') {
        world->disturbed = UINT32_MAX;
        ordered_change_members(world, ordered_pick(world, world->members));
        ordered_cut_power(world);
    }
    world->is_calm = true;
    (void)sim_run_for(world->sim, 1500);
    (void)ordered_settle(world);
    ordered_clients_end(world);
    if (world->failure[0] == '\0') ordered_check_copies(world);
    if (options.has_levels) check_raise(&run);
    PLAIN_CHECK(tally, world->failure[0] == '\0',
                "%s\nreplay: tests/sim/ordered_swarm --seed %llu --count 1%s",
                world->failure, (unsigned long long)number, running_options);
    totals->replies += world->replies;
    totals->errors += world->errors;
    totals->mixed_ms += run.mixed_ms;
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
    struct options options = {
        .has_log = plain_option(argc, argv, "--log", 0) != 0,
        .has_threads = plain_option(argc, argv, "--threads", 0) != 0,
        .has_levels = plain_option(argc, argv, "--levels", 0) != 0,
        .has_home = plain_option(argc, argv, "--home", 0) != 0,
        .is_noisy = plain_option(argc, argv, "--noisy", 0) != 0};
    struct totals totals = {0};
    struct plain tally = {0};

    count += argc == 1;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (uint64_t i = 0; i < count && tally.failed < failures; i++) {
        options.has_levels |= argc == 1 && i == count - 1;
        run_seed(&tally, seed + i + (argc == 1 && i % 5 == 4 ? SIM_TOKENS : 0),
                 options, &totals);
    }
    if (options.has_levels)
        printf("feature levels were mixed for %lld ms\n",
               (long long)totals.mixed_ms);
    printf(
        "%llu replies, %llu of them errors; the longest undisturbed pipeline "
        "took %lld ms\n",
        (unsigned long long)totals.replies, (unsigned long long)totals.errors,
        (long long)totals.longest_ms);
    return plain_end(&tally);
}
