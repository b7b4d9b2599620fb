/*
 * The console computes its newest points in the same way (console/model.js).
 */
#include "system/admin/history.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"

#include <math.h>

enum { BUCKETS = 40 }; /* bucket i ends at 2^i microseconds */

enum figure {
    /* Rates of counters. */
    COMMANDS,
    ERRORS,
    HITS,
    MISSES,
    EVICTED,
    EXPIRED,
    OWNER_READS,
    LOCAL_READS,
    REFUSED_LEASES,
    BUS_BYTES,
    CROSS_RACK_BYTES,
    CPU,
    /* The others. */
    CPU_BUSIEST,
    RESIDENT,
    DATASET,
    MEDIAN,
    P99,
    FIGURES,
    COUNTERS = CPU_BUSIEST,
};

static const struct {
    const char *name, *section, *field;
} figures[FIGURES] = {
    {"commands_per_s", "stats", "total_commands_processed"},
    {"errors_per_s", "stats", "total_error_replies"},
    {"hits_per_s", "stats", "keyspace_hits"},
    {"misses_per_s", "stats", "keyspace_misses"},
    {"evicted_per_s", "stats", "primary_evicted_keys"},
    {"expired_per_s", "stats", "primary_expired_keys"},
    {"owner_reads_per_s", "ring", "owner_reads"},
    {"local_reads_per_s", "ring", "local_reads"},
    {"refused_leases_per_s", "ring", "read_leases_refused"},
    {"bus_bytes_per_s", "ring", "bus_input_bytes"},
    {"cross_rack_bytes_per_s", "ring", "cross_rack_input_bytes"},
    {"cpu_mean", "cpu", "used_cpu_user"},
    {"cpu_busiest", NULL, NULL},
    {"resident_bytes", "memory", "used_memory_rss"},
    {"dataset_bytes", "memory", "used_memory_dataset"},
    {"latency_median_us", NULL, NULL},
    {"latency_p99_us", NULL, NULL},
};

/* One node's counters at one time. */
struct reading {
    uint64_t run; /* a hash of its run id, which also identifies the node */
    bool times_execution;
    double seconds, counters[COUNTERS], buckets[BUCKETS];
};

struct point {
    int64_t wall_ms;
    double figures[FIGURES]; /* NAN: unknown */
};

struct history {
    struct reading *readings; /* owned; from the last answers */
    size_t reading_count;
    uint64_t added; /* points, ever */
    struct point points[HISTORY_POINTS];
};

struct history *
history_new(void)
{
    return mem_must_zero(sizeof(struct history));
}

void
history_free(struct history *history)
{
    if (history != NULL) mem_free(history->readings);
    mem_free(history);
}

/* ---- one node ---- */

static json_t *
info_field(const json_t *node, const char *section, const char *field)
{
    return json_object_get(
        json_object_get(json_object_get(node, "info"), section), field);
}

static double
read_figure(const json_t *node, enum figure which)
{
    return json_number_value(
        info_field(node, figures[which].section, figures[which].field));
}

/* `histogram` has cumulative counts, named "N" or "le_N" by their bound. */
static void
add_histogram(double buckets[BUCKETS], json_t *histogram)
{
    double below = 0;
    const char *name;
    json_t *total;

    json_object_foreach(histogram, name, total) {
        const char *digits = strncmp(name, "le_", 3) == 0 ? name + 3 : name;
        uint32_t at = 0;
        int64_t bound;

        if (!number_parse_int(bytes_str(digits), &bound)) continue;
        while (at + 1 < BUCKETS && INT64_C(1) << at < bound)
            at++;
        buckets[at] += json_number_value(total) - below;
        below = json_number_value(total);
    }
}

static void
read_node(const json_t *node, struct reading *reading)
{
    json_t *commands = json_object_get(node, "latency"), *command;
    const char *run = json_string_value(info_field(node, "server", "run_id"));
    const char *name;
    enum figure i;

    *reading = (struct reading){
        .run = hash_plain(bytes_str(run != NULL ? run : "")),
        .times_execution = commands != NULL,
        .seconds =
            json_number_value(info_field(node, "server", "server_time_usec")) /
            1e6};
    for (i = 0; i < COUNTERS; i++)
        reading->counters[i] = read_figure(node, i);
    reading->counters[CPU] +=
        json_number_value(info_field(node, "cpu", "used_cpu_sys"));
    json_object_foreach(commands, name, command) {
        add_histogram(reading->buckets,
                      json_object_get(command, "histogram_usec"));
    }
    if (commands != NULL) return;
    add_histogram(reading->buckets,
                  info_field(node, "ring", "coordinator_latency_read"));
    add_histogram(reading->buckets,
                  info_field(node, "ring", "coordinator_latency_write"));
}

/* Return the node's previous reading, unless it has restarted or its counters
 * were reset. */
static const struct reading *
find_previous(const struct history *history, const struct reading *now)
{
    size_t i;

    for (i = 0; i < history->reading_count; i++) {
        const struct reading *before = &history->readings[i];

        if (before->run == now->run && before->seconds < now->seconds &&
            before->counters[COMMANDS] <= now->counters[COMMANDS])
            return before;
    }
    return NULL;
}

/* ---- the ring ---- */

static void
add_rates(struct point *point, double buckets[BUCKETS],
          const struct reading *now, const struct reading *before)
{
    double *busiest = &point->figures[CPU_BUSIEST];
    uint32_t i;

    for (i = 0; i < COUNTERS; i++) {
        double rate = (now->counters[i] - before->counters[i]) /
                      (now->seconds - before->seconds);

        if (rate > 0) point->figures[i] += rate;
        if (i == CPU && rate > *busiest) *busiest = rate;
    }
    for (i = 0; i < BUCKETS && now->times_execution == before->times_execution;
         i++) {
        if (now->buckets[i] > before->buckets[i])
            buckets[i] += now->buckets[i] - before->buckets[i];
    }
}

/* Interpolate within a bucket, whose lower bound is half its upper one. */
static double
quantile(const double buckets[BUCKETS], double fraction)
{
    double rank = 0;
    uint32_t i;

    for (i = 0; i < BUCKETS; i++)
        rank += buckets[i] * fraction;
    for (i = 0; i < BUCKETS; i++) {
        if (buckets[i] > 0 && rank <= buckets[i])
            return (double)(UINT64_C(1) << i) * (1 + rank / buckets[i]) / 2;
        rank -= buckets[i];
    }
    return (double)NAN;
}

void
history_add(struct history *history, const json_t *nodes, int64_t wall_ms)
{
    size_t count = json_array_size(nodes), compared = 0, i;
    struct reading *readings =
        mem_must_array(NULL, count + 1, sizeof(*readings));
    struct point point = {.wall_ms = wall_ms};
    double buckets[BUCKETS] = {0};

    for (i = 0; i < count; i++) {
        const json_t *node = json_array_get(nodes, i);
        const struct reading *before;

        read_node(node, &readings[i]);
        point.figures[RESIDENT] += read_figure(node, RESIDENT);
        point.figures[DATASET] += read_figure(node, DATASET);
        before = find_previous(history, &readings[i]);
        if (before == NULL) continue;
        add_rates(&point, buckets, &readings[i], before);
        compared++;
    }
    if (compared > 0) point.figures[CPU] /= (double)compared;
    for (i = 0; i <= CPU_BUSIEST && compared == 0; i++)
        point.figures[i] = (double)NAN;
    point.figures[MEDIAN] = quantile(buckets, 0.5);
    point.figures[P99] = quantile(buckets, 0.99);
    history->points[history->added++ % HISTORY_POINTS] = point;
    mem_free(history->readings);
    history->readings = readings;
    history->reading_count = count;
}

json_t *
history_points(const struct history *history, int64_t wall_ms)
{
    uint64_t at = history->added - min_u64(history->added, HISTORY_POINTS);
    json_t *points = json_array();
    uint32_t i;

    for (; at < history->added; at++) {
        const struct point *point = &history->points[at % HISTORY_POINTS];
        json_t *row;

        if (wall_ms - point->wall_ms > HISTORY_SPAN_MS) continue;
        row = json_pack("{s:I}", "time_ms", (json_int_t)point->wall_ms);
        for (i = 0; i < FIGURES; i++) {
            if (!isfinite(point->figures[i])) continue;
            (void)json_object_set_new(row, figures[i].name,
                                      json_real(point->figures[i]));
        }
        (void)json_array_append_new(points, row);
    }
    return points;
}
