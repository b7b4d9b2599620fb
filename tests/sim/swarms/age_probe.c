/*
 * Every figure is a count or a virtual time, and so the same in every run.
 */
#include "sim/swarms/age_probe.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    TRIALS = 5, /* of each time; the median counts */
    STEP_MS = 50,
    DOWN_MOST_MS = 600 * 1000,
    OUTAGE_MS = 6000,
    NIGHT_MS = 8 * 3600 * 1000, /* a provisional share stays for an hour */
    REST_MS = 40 * 1000,        /* for the horizon to pass the last event */
    IDLE_S = 20,
    HEAP_EVERY_DAYS = 5, /* so on each weekday in turn */
    TRAILING_MS = 20,    /* for the last follower */
};

struct probe {
    struct age_load *load;
    struct past *past;
    struct sim *sim;
    struct results {
        struct age_row row;
        double times[TRIALS];
    } * results; /* shared with the copies of the process */
    uint32_t trial;
    int64_t (*event)(struct probe *probe);
};

/* ---- Peaks ---- */

static void
raise_to(struct age_row *row, enum age_figure figure, uint64_t value)
{
    if ((double)value > row->figures[figure])
        row->figures[figure] = (double)value;
}

static void
read_files(const struct past *past, struct age_row *row)
{
    for (uint32_t i = 0; i < past->nodes; i++) {
        struct log_stats stats;

        log_stats(sim_log(past->sim, i), &stats);
        raise_to(row, AGE_ROWS, members_count(sim_members(past->sim, i)));
        raise_to(row, AGE_MEMBERS_FILE,
                 sim_file(past->sim, i, NODE_FILE_MEMBERS).size);
        raise_to(row, AGE_CATALOG_FILE,
                 sim_file(past->sim, i, NODE_FILE_CATALOG).size);
        raise_to(row, AGE_LOG_FILES, stats.file_bytes);
    }
}

static uint64_t
heap_without(const struct disk *disk)
{
    uint64_t bytes = mem_live_bytes();

    for (uint32_t i = 0; i < disk->count; i++)
        bytes -= mem_room(disk->files[i].memory) +
                 mem_room(disk->files[i].safe) + mem_room(disk->files[i].lost);
    return bytes;
}

/* The nodes share a heap with the simulator. Theirs is what a crash frees. */
static void
measure_heap(struct probe *probe)
{
    for (uint32_t i = 0; i < probe->past->nodes; i++) {
        const struct disk *disk = sim_disk(probe->sim, i);
        uint64_t bytes = heap_without(disk);

        sim_crash(probe->sim, i, true);
        raise_to(&probe->results->row, AGE_HEAP, bytes - heap_without(disk));
    }
}

/* ---- Copies of the process ---- */

static void
in_copy(struct probe *probe, void (*measure)(struct probe *probe))
{
    struct verdict *verdict = probe->past->verdict;
    int status = 1;
    pid_t child;

    if (verdict->count > 0) return;
    (void)fflush(stdout);
    child = fork();
    if (child == 0) {
        measure(probe);
        if (verdict->count > 0)
            printf("%.*s", (int)verdict->text.used, verdict->text.data);
        (void)fflush(stdout);
        _exit(verdict->count > 0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || status != 0)
        verdict_add(verdict, "a probe has failed");
}

/* ---- Times. Each function returns when its event began. ---- */

static bool
is_seen_down(const struct probe *probe, uint32_t number)
{
    for (uint32_t i = 0; i < probe->past->nodes; i++) {
        struct member_view view;

        if (sim_is_up(probe->sim, i) &&
            members_by_number(sim_members(probe->sim, i), number, &view) &&
            view.health != MEMBER_DOWN)
            return false;
    }
    return true;
}

static int64_t
lose_node(struct probe *probe)
{
    uint32_t node = probe->trial % probe->past->nodes;
    uint32_t number = members_self_number(sim_members(probe->sim, node));
    int64_t began_ms = sim_now_ms(probe->sim);

    sim_crash(probe->sim, node, true);
    while (!is_seen_down(probe, number) &&
           sim_now_ms(probe->sim) - began_ms < DOWN_MOST_MS)
        (void)sim_run_for(probe->sim, STEP_MS);
    return began_ms;
}

static int64_t
restart_node(struct probe *probe)
{
    int64_t began_ms = sim_now_ms(probe->sim);

    past_restart(probe->past, probe->trial % probe->past->nodes);
    return began_ms;
}

static int64_t
join_node(struct probe *probe)
{
    int64_t began_ms = sim_now_ms(probe->sim);

    past_join(probe->past, 1);
    return began_ms;
}

static int64_t
heal_partition(struct probe *probe)
{
    uint32_t node = probe->trial % probe->past->nodes;
    int64_t began_ms;

    sim_partition(probe->sim, 1U << node, ~(1U << node));
    (void)sim_run_for(probe->sim, OUTAGE_MS);
    age_load_round(probe->load, (node + 1) % probe->past->nodes);
    began_ms = sim_now_ms(probe->sim);
    sim_heal(probe->sim);
    past_settle(probe->past, "a partition");
    return began_ms;
}

/* The trials begin at different points of the gossip interval. */
static void
time_trial(struct probe *probe)
{
    int64_t began_ms;

    (void)sim_run_for(probe->sim, probe->trial * MEMBER_GOSSIP_MS / TRIALS);
    began_ms = probe->event(probe);
    probe->results->times[probe->trial] =
        (double)(sim_now_ms(probe->sim) - began_ms);
}

static int
compare_times(const void *one, const void *other)
{
    double a = *(const double *)one, b = *(const double *)other;

    return (a > b) - (a < b);
}

static void
time_event(struct probe *probe, enum age_figure figure,
           int64_t (*event)(struct probe *probe))
{
    double *times = probe->results->times;

    probe->event = event;
    for (probe->trial = 0; probe->trial < TRIALS; probe->trial++)
        in_copy(probe, time_trial);
    qsort(times, TRIALS, sizeof(*times), compare_times);
    probe->results->row.figures[figure] = times[TRIALS / 2];
}

/* ---- Counts ---- */

struct meter {
    double bus_bytes, log_bytes, events, seconds;
};

static struct meter
read_meter(const struct probe *probe, struct meter since)
{
    uint64_t log_bytes = 0;

    for (uint32_t i = 0; i < probe->past->nodes; i++) {
        struct log_stats stats;

        log_stats(sim_log(probe->sim, i), &stats);
        log_bytes += stats.appended - stats.rewritten;
    }
    return (struct meter){(double)sim_bus_bytes(probe->sim) - since.bus_bytes,
                          (double)log_bytes - since.log_bytes,
                          (double)sim_event_count(probe->sim) - since.events,
                          (double)sim_now_ms(probe->sim) / 1000 -
                              since.seconds};
}

static void
count_idle(struct probe *probe)
{
    struct meter used = read_meter(probe, (struct meter){0});

    (void)sim_run_for(probe->sim, IDLE_S * INT64_C(1000));
    used = read_meter(probe, used);
    probe->results->row.figures[AGE_IDLE_BUS] = used.bus_bytes / IDLE_S;
    probe->results->row.figures[AGE_IDLE_EVENTS] = used.events / IDLE_S;
}

/* Send the command for `keys` keys through each node, one at a time. Set the
 * three figures from `first` on, without what an idle ring would have used. */
static void
count_requests(struct probe *probe, enum age_figure first, const char *head,
               uint32_t keys, const char *tail)
{
    double *figures = probe->results->row.figures;
    struct meter used = read_meter(probe, (struct meter){0});
    uint32_t count = AGE_COUNTERS * probe->past->nodes;

    for (uint32_t i = 0; i < count; i++) {
        struct buf line = {0};

        buf_must_printf(&line, "%s%u %s\n", head, i % keys, tail);
        (void)age_send(probe->past, i / AGE_COUNTERS, &line);
    }
    (void)sim_run_for(probe->sim, TRAILING_MS);
    used = read_meter(probe, used);
    figures[first] =
        (used.bus_bytes - used.seconds * figures[AGE_IDLE_BUS]) / count;
    figures[first + 1] = used.log_bytes / count;
    figures[first + 2] =
        (used.events - used.seconds * figures[AGE_IDLE_EVENTS]) / count;
}

static void
count_sizes(struct probe *probe)
{
    /* The metrics and kula-ctl's tables are made from these. */
    static const char *const reports[] = {"INFO ring", "KULA.STATUS",
                                          "KULA.NODES", "KULA.TOPOLOGY STATUS"};
    struct age_row *row = &probe->results->row;
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < AGE_COUNTERS; i++) {
        struct buf line = {0};

        buf_must_printf(&line, "MEMORY USAGE counter:%u\n", i);
        raise_to(row, AGE_COUNTER_BYTES,
                 strtoull(age_send(probe->past, 0, &line) + 1, NULL, 10));
    }
    for (uint32_t i = 0; i < ARRAY_LEN(reports); i++)
        bytes += strlen(sim_call(probe->sim, 0, reports[i]));
    raise_to(row, AGE_REPORT_BYTES, bytes);
}

static void
check_rest(struct probe *probe)
{
    static const char *const gauges[] = {
        "element_stamp_bytes", "tombstone_bytes", "hints_pending_bytes"};

    for (uint32_t node = 0; node < probe->past->nodes; node++) {
        const char *info = sim_call(probe->sim, node, "INFO ring");

        for (uint32_t i = 0; i < ARRAY_LEN(gauges); i++) {
            char zero[48];

            (void)snprintf(zero, sizeof(zero), "\n%s:0\r", gauges[i]);
            if (strstr(info, zero) == NULL)
                verdict_add(probe->past->verdict, "at rest, node %u has %s",
                            node, gauges[i]);
        }
    }
}

static void
measure_all(struct probe *probe)
{
    sim_skip(probe->sim, NIGHT_MS);
    (void)sim_run_for(probe->sim, REST_MS);
    /* A key sheds what an event has left in it at its next write. */
    age_load_round(probe->load, 0);
    (void)sim_run_for(probe->sim, REST_MS);
    time_event(probe, AGE_DOWN_MS, lose_node);
    time_event(probe, AGE_RESTART_MS, restart_node);
    time_event(probe, AGE_JOIN_MS, join_node);
    time_event(probe, AGE_HEAL_MS, heal_partition);
    count_idle(probe);
    age_load_check(probe->load);
    count_sizes(probe);
    check_rest(probe);
    count_requests(probe, AGE_INCR_BUS, "INCR counter:", AGE_COUNTERS, "");
    count_requests(probe, AGE_HSET_BUS, "HSET hash:", AGE_HASHES, "field0 new");
    count_requests(probe, AGE_DEL_BUS, "DEL counter:", AGE_COUNTERS, "");
    past_rest(probe->past);
}

static void
fill_row(struct age_load *load, struct age_row *row,
         void (*measure)(struct probe *probe))
{
    struct probe probe = {
        .load = load, .past = load->past, .sim = load->past->sim};

    probe.results = mmap(NULL, sizeof(*probe.results), PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(probe.results != MAP_FAILED);
    probe.results->row = *row;
    in_copy(&probe, measure);
    *row = probe.results->row;
    (void)munmap(probe.results, sizeof(*probe.results));
}

void
age_probe_peaks(struct age_load *load, struct age_row *row)
{
    read_files(load->past, row);
    if (load->day % HEAP_EVERY_DAYS == 1) fill_row(load, row, measure_heap);
}

void
age_probe(struct age_load *load, struct age_row *row)
{
    fill_row(load, row, measure_all);
}
