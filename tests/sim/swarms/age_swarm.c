/*
 * Ten years in the life of a ring that scales daily: it must cost what it did
 * on its first day. The output is a tab-separated table with a header and a row
 * for each year, and then the result.
 *
 *     tests/sim/age_swarm             two short years
 *     tests/sim/age_swarm --long 1    ten real ones, as with KULA_FULL=1
 */
#include "sim/swarms/age_probe.h"

#include "base/memory.h"
#include "support/plain.h"
#include "support/scaled.h"

enum {
    BASE = 3,  /* nodes at night */
    EXTRA = 3, /* and further ones by day */
    YEARS_MAX = 10,
    DAY_MS = 24 * 3600 * 1000,
    PARTITION_MS = 6000,
    SETTLE_MS = 3000, /* after a skip, while a node is away */
    SLACK_MS = 1000,
};

#define KB UINT64_C(1024)
#define MB (1024 * KB)
#define GROWTH_MAX 1.2

enum rule {
    LIKE_FIRST_DAY, /* at most GROWTH_MAX times that */
    TIME,           /* the same, or SLACK_MS more */
    BOUNDED,        /* by `bound`, and no larger in the last year than before */
};

/* benchmarks.md states the bounds. Peaks are compared in whole units, such as
 * disk blocks. Otherwise any year could be the largest by chance. */
static const struct column {
    const char *name;
    enum rule rule;
    uint64_t bound, unit;
} COLUMNS[AGE_FIGURES] = {
    [AGE_DOWN_MS] = {.name = "down_ms", .rule = TIME},
    [AGE_RESTART_MS] = {.name = "restart_ms", .rule = TIME},
    [AGE_JOIN_MS] = {.name = "join_ms", .rule = TIME},
    [AGE_HEAL_MS] = {.name = "heal_ms", .rule = TIME},
    [AGE_IDLE_BUS] = {.name = "idle_bus_bytes"},
    [AGE_IDLE_EVENTS] = {.name = "idle_events"},
    [AGE_INCR_BUS] = {.name = "incr_bus_bytes"},
    [AGE_INCR_LOG] = {.name = "incr_log_bytes"},
    [AGE_INCR_EVENTS] = {.name = "incr_events"},
    [AGE_HSET_BUS] = {.name = "hset_bus_bytes"},
    [AGE_HSET_LOG] = {.name = "hset_log_bytes"},
    [AGE_HSET_EVENTS] = {.name = "hset_events"},
    [AGE_DEL_BUS] = {.name = "del_bus_bytes"},
    [AGE_DEL_LOG] = {.name = "del_log_bytes"},
    [AGE_DEL_EVENTS] = {.name = "del_events"},
    [AGE_COUNTER_BYTES] = {.name = "counter_bytes"},
    [AGE_REPORT_BYTES] = {.name = "report_bytes"},
    [AGE_ROWS] = {"member_rows", BOUNDED, 280, 20},
    [AGE_MEMBERS_FILE] = {"members_file_bytes", BOUNDED, 16 * KB, KB / 2},
    [AGE_CATALOG_FILE] = {"catalog_file_bytes", BOUNDED, 192 * KB, 16 * KB},
    [AGE_LOG_FILES] = {"log_file_bytes", BOUNDED, 3 * MB / 2, MB / 2},
    [AGE_HEAP] = {"heap_bytes", BOUNDED, 10 * MB, MB},
};

/* In days. */
struct calendar {
    uint32_t years, year, month, week, absence;
};

static const struct calendar SHORT = {2, 48, 24, 7, 2};
static const struct calendar LONG = {YEARS_MAX, 365, 30, 7, 30};

struct run {
    struct calendar calendar;
    struct verdict verdict;
    struct past past;
    struct age_load load;
    struct sim_files *old_files; /* owned; of a replaced node, or NULL */
    uint32_t year, departures;
    struct age_row rows[YEARS_MAX + 1]; /* the first day, and each year */
};

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->past.sim), below);
}

/* ---- Events ---- */

static void
call(struct run *run, const char *line)
{
    struct buf lines = {0};

    buf_must_printf(&lines, "%s\n", line);
    (void)age_send(&run->past, 0, &lines);
}

static void
partition(struct run *run)
{
    uint32_t one = roll(run, BASE), side = 1U << one | 1U << BASE;

    sim_partition(run->past.sim, side, ~side);
    (void)sim_run_for(run->past.sim, PARTITION_MS);
    age_load_counters(&run->load, one);
    age_load_round(&run->load, (one + 1) % BASE);
    sim_heal(run->past.sim);
    past_settle(&run->past, "a partition");
}

/* In even years, node 0 runs on: restarts would hide what a process keeps. */
static void
replace_and_restart(struct run *run)
{
    struct sim *sim = run->past.sim;
    uint32_t first = run->year % 2 == 0;
    uint32_t node = first + roll(run, BASE - first);

    sim_crash(sim, node, roll(run, 2));
    if (run->old_files == NULL) {
        run->old_files = sim_take_files(sim, node);
    } else {
        sim_wipe(sim, node);
    }
    sim_start(sim, node);
    past_settle(&run->past, "a replacement");
    run->departures++;
    for (node = first; node < BASE; node++)
        past_restart(&run->past, node);
}

static void
live_day(struct run *run)
{
    uint32_t day = run->load.day + 1;

    sim_skip(run->past.sim, DAY_MS);
    past_settle(&run->past, "a night");
    past_join(&run->past, EXTRA);
    for (uint32_t i = BASE; i < BASE + EXTRA; i++)
        age_load_user_file(&run->load, i);
    age_load_day(&run->load, roll(run, BASE + EXTRA));
    if (day % run->calendar.month == 0) partition(run);
    past_leave(&run->past, EXTRA);
    run->departures += EXTRA;
    if (day % run->calendar.week == 0) replace_and_restart(run);
}

/* The node stays a member, so the ring cannot scale meanwhile. */
static void
live_without_a_node(struct run *run)
{
    struct sim *sim = run->past.sim;
    uint32_t node = 1 + roll(run, BASE - 1);
    uint32_t number = members_self_number(sim_members(sim, node));

    call(run, "CONFIG SET replace-after 0");
    (void)sim_run_for(sim, SETTLE_MS);
    sim_crash(sim, node, true);
    for (uint32_t i = 0; i < run->calendar.absence; i++) {
        sim_skip(sim, DAY_MS);
        (void)sim_run_for(sim, SETTLE_MS);
        age_load_day(&run->load, 0);
    }
    sim_start(sim, node);
    past_settle(&run->past, "a return");
    if (members_self_number(sim_members(sim, node)) != number)
        verdict_add(&run->verdict, "a member that was down has lost its place");
    call(run, "CONFIG SET replace-after 3600");
}

/* The node that was replaced in the year's first week must exit as removed. The
 * probe then finds anything that it has revived. */
static void
start_old_files(struct run *run)
{
    struct sim *sim = run->past.sim;

    if (run->old_files == NULL) return;
    sim_put_files(sim, BASE, run->old_files);
    run->old_files = NULL;
    sim_start(sim, BASE);
    past_await_exit(&run->past, BASE);
    sim_wipe(sim, BASE);
    past_settle(&run->past, "a start from old files");
}

static void
stop_all(struct run *run)
{
    for (uint32_t i = 0; i < BASE; i++)
        sim_exit(run->past.sim, i);
    sim_skip(run->past.sim, DAY_MS / 2);
    for (uint32_t i = 0; i < BASE; i++)
        sim_start(run->past.sim, i);
    past_settle(&run->past, "a start of all nodes");
}

/* ---- The table ---- */

static void
print_header(void)
{
    printf("year\tdepartures");
    for (uint32_t i = 0; i < AGE_FIGURES; i++)
        printf("\t%s", COLUMNS[i].name);
    printf("\n");
}

static void
measure(struct run *run)
{
    struct age_row *row = &run->rows[run->year];

    if (run->verdict.count > 0) return;
    age_probe(&run->load, row);
    printf("%u\t%u", run->year, run->departures);
    for (uint32_t i = 0; i < AGE_FIGURES; i++)
        printf("\t%.*f", row->figures[i] < 100 && COLUMNS[i].rule != BOUNDED,
               row->figures[i]);
    printf("\n");
}

static double
limit_of(const struct run *run, uint32_t year, uint32_t figure)
{
    const struct column *column = &COLUMNS[figure];
    double first = run->rows[0].figures[figure], peak = 0;
    uint64_t units;

    if (column->rule == TIME && first * GROWTH_MAX < first + SLACK_MS)
        return first + SLACK_MS;
    if (column->rule != BOUNDED) return first * GROWTH_MAX;
    if (year < YEARS_MAX) return (double)column->bound;
    for (uint32_t i = 0; i <= YEARS_MAX / 2; i++) {
        if (run->rows[i].figures[figure] > peak)
            peak = run->rows[i].figures[figure];
    }
    units = ((uint64_t)peak + column->unit - 1) / column->unit;
    return (double)(units * column->unit);
}

static void
check_row(struct plain *tally, const struct run *run)
{
    for (uint32_t i = 0; i < AGE_FIGURES; i++) {
        double found = run->rows[run->year].figures[i];

        PLAIN_CHECK(tally, found <= limit_of(run, run->year, i),
                    "\n  in year %u, %s is %.1f; the limit is %.1f", run->year,
                    COLUMNS[i].name, found, limit_of(run, run->year, i));
    }
}

/* ---- A run ---- */

static void
live_year(struct run *run)
{
    uint32_t end = ++run->year * run->calendar.year;
    uint32_t summer = end - run->calendar.year / 2;

    if (run->year > 1) stop_all(run);
    while (run->load.day < end && run->verdict.count == 0) {
        if (run->load.day == summer) live_without_a_node(run);
        live_day(run);
        age_probe_peaks(&run->load, &run->rows[run->year]);
    }
    start_old_files(run);
    measure(run);
}

static void
run_seed(struct plain *tally, uint64_t seed, struct calendar calendar,
         bool is_noisy)
{
    static const struct sim_log log = {.policy = LOG_SYNC_EVERYSEC,
                                       .segment_bytes = 64 * KB,
                                       .task_most_ms = 2};
    static const struct sim_ring ring = {
        .replicas = 3, .seeds = BASE, .started = BASE, .clock_offset_ms = 20};
    uint64_t blocks = mem_live_count();
    struct sim *sim = sim_new(&(struct sim_config){.seed = seed,
                                                   .nodes = BASE + EXTRA,
                                                   .slots = 64,
                                                   .ring = &ring,
                                                   .log = &log});
    struct run run = {.calendar = calendar};

    run.past = (struct past){sim, &run.verdict, BASE};
    run.load.past = &run.past;
    if (is_noisy) sim_be_noisy(sim);
    sim_set_setting(sim, SETTING_AUTO_AOF_REWRITE_MIN_SIZE, "128kb");
    /* so that both sides of a partition add shares to the counters */
    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    past_settle(&run.past, "the start");
    age_load_day(&run.load, 0);
    age_probe_peaks(&run.load, &run.rows[0]);
    print_header();
    measure(&run);
    while (run.year < calendar.years && run.verdict.count == 0) {
        live_year(&run);
        check_row(tally, &run);
    }
    PLAIN_CHECK(tally, run.verdict.count == 0, "--seed %llu, day %u\n%.*s",
                (unsigned long long)seed, run.load.day,
                (int)run.verdict.text.used, run.verdict.text.data);
    verdict_deinit(&run.verdict);
    sim_free(sim);
    PLAIN_CHECK(tally, mem_live_count() == blocks, "--seed %llu leaks",
                (unsigned long long)seed);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t end = seed + plain_option(argc, argv, "--count", 1);
    struct calendar calendar =
        plain_option(argc, argv, "--long", is_full_run()) != 0 ? LONG : SHORT;
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    calendar.years = (uint32_t)min_u64(
        plain_option(argc, argv, "--years", calendar.years), YEARS_MAX);
    for (; seed < end; seed++)
        run_seed(&tally, seed, calendar,
                 plain_option(argc, argv, "--noisy", 0) != 0);
    return plain_end(&tally);
}
