/*
 * Random clients on rings with random faults, any number of seeds:
 *     tests/sim/ring_swarm --seed 17 --count 1             replays seed 17
 *     tests/sim/ring_swarm --seed 17 --count 1 --noisy 1   and prints its log
 *     tests/sim/ring_swarm --seed 17 --count 1 --watch r3  what befell a key
 *     tests/sim/ring_swarm --seed 17 --count 1 --log 1     nodes keep logs
 *     tests/sim/ring_swarm --seed 17 --count 1 --topology 1  members change
 *     tests/sim/ring_swarm --seed 17 --count 1 --types 1   collections
 *     tests/sim/ring_swarm --seed 17 --count 1 --datacenters 1  two or three
 *     tests/sim/ring_swarm --seed 17 --count 1 --hints 1   hints are lost
 *     tests/sim/ring_swarm --seed 17 --count 1 --threads 1 workers interleave
 *     tests/sim/ring_swarm --seed 17 --count 1 --large 1   long refills
 */
#include "sim/swarms/ring_swarm.h"

#include "base/memory.h"
#include "support/scaled.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { /* of a run without --seed */
       PROBE_SEEDS = SCALED(40, 5),
       SEVERAL_SEEDS = SCALED(45, 6),
       QUORUM_SEEDS = SCALED(30, 5),
       CHURN_SEEDS = SCALED(30, 4),
       TYPES_SEEDS = SCALED(16, 4),
       DATACENTER_SEEDS = SCALED(12, 3),
       HINTS_SEEDS = SCALED(16, 8),
       LARGE_SEEDS = SCALED(8, 4),
       LOG_SEEDS = SCALED(30, 6),
       LEAN_SEEDS = SCALED(15, 3), /* likewise */
};

static struct swarm_options with;

static const char *const fault_names[FAULT_KINDS] = {
    "memories lost, told",
    "memories lost, silently",
    "holders of hints wiped",
    "nodes that came back with their log",
    "rings all down at once",
    "pauses up to 1 s",
    "pauses up to 30 s",
    "partitions",
    "nodes cut off",
    "pairs cut apart",
    "links cut one way",
    "resets",
    "clock jumps up to 400 ms",
    "clock jumps up to 60 s",
    "joins under way",
    "membership changes proposed",
    "restarts with an empty directory",
    "removed nodes that joined again",
    "nodes lost during their drain",
    "full disks",
    "layouts agreed beside a full disk",
    "edits of the racks",
    "final rebalances that adopted racks",
    "long refills",
    "rings with slow links",
    "rings with clocks apart",
    "rings with clocks that drift",
    "rings of several workers",
    "rings without anti-entropy",
    "rings that keep siblings",
};

static const char *
option_text(int argc, char **argv, const char *name)
{
    int i;

    for (i = 1; i + 1 < argc; i++) {
        if (strcmp(argv[i], name) == 0) return argv[i + 1];
    }
    return NULL;
}

static uint64_t
option(int argc, char **argv, const char *name, uint64_t otherwise)
{
    const char *text = option_text(argc, argv, name);

    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

/* The options that change what a seed does. */
enum {
    QUORUMS = 1,
    LOG = 2,
    LEAN = 4,
    TOPOLOGY = 8,
    TYPES = 16,
    DATACENTERS = 32,
    HINTS = 64,
    LARGE = 256
};

static const struct {
    const char *name;
    bool *is_on;
} switches[] = {
    {"--quorums", &with.quorums}, {"--log", &with.logs},
    {"--lean", &with.lean},       {"--topology", &with.churn},
    {"--types", &with.types},     {"--datacenters", &with.datacenters},
    {"--hints", &with.hints},     {"--threads", &with.threads},
    {"--large", &with.large}};

static uint32_t
options_of(int argc, char **argv)
{
    uint32_t options = 0, i;

    for (i = 0; i < ARRAY_LEN(switches); i++)
        options |= (uint32_t)(option(argc, argv, switches[i].name, 0) != 0)
                   << i;
    return options;
}

/* The seed under way, for a run that ends by a signal. */
static uint64_t running;

static void
print_replay(void)
{
    uint32_t i;

    printf("replay: tests/sim/ring_swarm --seed %llu --count 1",
           (unsigned long long)running);
    for (i = 0; i < ARRAY_LEN(switches); i++) {
        if (*switches[i].is_on) printf(" %s 1", switches[i].name);
    }
    printf("\n");
}

static void
on_signal(int number)
{
    print_replay();
    (void)fflush(stdout);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void
print_totals(const struct totals *totals, uint64_t seeds, double seconds)
{
    uint32_t i;

    printf("%llu commands (%llu refused, %llu unknown), %llu events\n",
           (unsigned long long)totals->commands,
           (unsigned long long)totals->refused,
           (unsigned long long)totals->unknown,
           (unsigned long long)totals->events);
    for (i = 0; i < FAULT_KINDS; i++) {
        printf("%8llu %s\n", (unsigned long long)totals->faults[i],
               fault_names[i]);
    }
    printf("%.0f seeds a minute, %.1f simulated hours\n",
           (double)seeds * 60 / (seconds > 0 ? seconds : 1),
           (double)totals->simulated_ms / 3.6e6);
}

/* Seeds of one run, in this order. */
struct span {
    uint64_t from, count;
    uint32_t options;
};

/* Every tenth seed twice: both runs are the same. */
static bool
check_seed(uint64_t seed, bool is_noisy, struct totals *totals)
{
    uint64_t trace = 0, again = 0, live = mem_live_count();
    bool is_ok;

    running = seed;
    is_ok = swarm_run_seed(seed, &with, is_noisy, false, &trace, totals);
    if (is_ok && seed % 10 == 0) {
        is_ok = swarm_run_seed(seed, &with, false, true, &again, totals) &&
                again == trace;
        if (!is_ok) printf("two runs of one seed differ\n");
    }
    if (mem_live_count() != live) {
        printf("blocks still allocated\n");
        is_ok = false;
    }
    if (!is_ok) print_replay();
    (void)fflush(stdout);
    return is_ok;
}

int
main(int argc, char **argv)
{
    uint64_t seed = option(argc, argv, "--seed", 101);
    uint64_t count = option(argc, argv, "--count", SCALED(140, 12)), i;
    uint64_t most = option(argc, argv, "--failures", 10);
    bool is_noisy = option(argc, argv, "--noisy", 0) != 0;
    bool is_all = option_text(argc, argv, "--seed") == NULL;
    const struct span chosen = {seed, count, options_of(argc, argv)};
    const struct span spans[] = {
        {SEVERAL_FROM, is_all ? SEVERAL_SEEDS : 0, 0},
        {PROBES_FROM, is_all ? PROBE_SEEDS : 0, 0},
        chosen,
        {SIM_TOKENS + seed, is_all ? count / 7 : 0, 0},
        {SIM_TOKENS + seed, is_all ? CHURN_SEEDS / 2 : 0, TOPOLOGY},
        {seed + count, is_all ? QUORUM_SEEDS : 0, QUORUMS},
        {seed, is_all ? LOG_SEEDS : 0, LOG},
        {seed, is_all ? LEAN_SEEDS : 0, LEAN},
        {seed, is_all ? CHURN_SEEDS : 0, TOPOLOGY},
        {seed, is_all ? TYPES_SEEDS : 0, TYPES},
        {PROBES_FROM, is_all ? TYPES_SEEDS / 2 : 0, TYPES | LOG},
        {seed, is_all ? TYPES_SEEDS : 0, TYPES | TOPOLOGY},
        {seed, is_all ? DATACENTER_SEEDS : 0, DATACENTERS},
        {PROBES_FROM, is_all ? DATACENTER_SEEDS / 2 : 0, DATACENTERS | LOG},
        {seed, is_all ? HINTS_SEEDS : 0, HINTS},
        {SEVERAL_FROM, is_all ? HINTS_SEEDS / 4 : 0, HINTS | LOG},
        {SEVERAL_FROM, is_all ? HINTS_SEEDS / 4 : 0, HINTS | TYPES},
        {seed, is_all ? LARGE_SEEDS : 0, LARGE | LOG},
    };
    uint64_t passed = 0, failed = 0;
    struct totals totals = {0};
    struct timespec from, to;
    uint32_t k;

    with.watched = option_text(argc, argv, "--watch");
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    (void)clock_gettime(CLOCK_MONOTONIC, &from);
    for (k = 0; k < ARRAY_LEN(spans); k++) {
        const struct span *span = &spans[k];
        bool is_short = is_all && !is_full_run();
        uint64_t count_now = is_short ? span->count / 4 : span->count;

        for (i = 0; i < ARRAY_LEN(switches); i++)
            *switches[i].is_on = span->options >> i & 1;
        for (i = 0; i < count_now && failed < most; i++) {
            bool is_ok = check_seed(span->from + i, is_noisy, &totals);

            passed += is_ok;
            failed += !is_ok;
        }
    }
    (void)clock_gettime(CLOCK_MONOTONIC, &to);
    print_totals(&totals, passed + failed,
                 (double)(to.tv_sec - from.tv_sec) +
                     (double)(to.tv_nsec - from.tv_nsec) / 1e9);
    if (is_all && totals.faults[LOST_HINTS] == 0) {
        printf("no seed wiped a holder of hints\n");
        failed++;
    }
    printf("%llu passed, %llu failed\n", (unsigned long long)passed,
           (unsigned long long)failed);
    return failed > 0;
}
