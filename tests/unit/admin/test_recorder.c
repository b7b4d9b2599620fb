#include "system/admin/history.h"

#include "support/case.h"

#include <math.h>
#include <stdio.h>

/* A node that has run `commands`, half of them in the bucket up to 64 us. */
static json_t *
answer(int number, const char *run, int seconds, int commands)
{
    return json_pack(
        "{s:i,s:{s:{s:s,s:I},s:{s:i},s:{s:f,s:f},s:{s:i},s:{s:{s:i,s:i,s:i}}}}",
        "number", number, "info", "server", "run_id", run, "server_time_usec",
        (json_int_t)seconds * 1000000, "stats", "total_commands_processed",
        commands, "cpu", "used_cpu_user", commands / 1000.0, "used_cpu_sys",
        commands / 1000.0, "memory", "used_memory_rss", 100, "ring",
        "coordinator_latency_read", "le_64", commands / 2, "le_1024", commands,
        "count", commands);
}

/* Add a point, and return one of its figures, or -1 if that is absent. */
static long
add(struct history *history, json_t *nodes, const char *name, double scale)
{
    json_t *points, *figure;
    long value;

    history_add(history, nodes, 0);
    points = history_points(history, 0);
    figure = json_object_get(
        json_array_get(points, json_array_size(points) - 1), name);
    value = figure != NULL ? lround(json_number_value(figure) * scale) : -1;
    json_decref(points);
    json_decref(nodes);
    return value;
}

CASE(history, rates_skip_a_node_that_restarted_or_was_absent)
{
    static const char rate[] = "commands_per_s";
    struct history *history = history_new();

#define TWO(a, b) json_pack("[o,o]", answer a, answer b)
    cr_assert_eq(add(history, TWO((1, "a", 0, 0), (2, "b", 0, 0)), rate, 1),
                 -1);
    cr_assert_eq(
        add(history, TWO((1, "a", 10, 100), (2, "b", 10, 300)), rate, 1), 40);
    cr_assert_eq(
        add(history, TWO((1, "a", 20, 200), (2, "c", 20, 900)), rate, 1), 10);
    cr_assert_eq(add(history, TWO((1, "a", 30, 0), (3, "d", 30, 900)), rate, 1),
                 -1);
    cr_assert_eq(add(history, TWO((1, "a", 40, 1000), (3, "d", 40, 3900)),
                     "cpu_mean", 100),
                 40);
    cr_assert_eq(add(history, TWO((1, "a", 50, 2000), (3, "d", 50, 6900)),
                     "cpu_busiest", 100),
                 60);
    cr_assert_eq(add(history, TWO((1, "a", 60, 3000), (3, "d", 60, 6900)),
                     "latency_median_us", 1),
                 64);
    cr_assert_eq(add(history, TWO((1, "a", 70, 3000), (3, "d", 70, 6900)),
                     "latency_p99_us", 1),
                 -1);
    cr_assert_eq(add(history, json_pack("[i,{}]", 1), "resident_bytes", 1), 0);
#undef TWO
    history_free(history);
}

CASE(history, keeps_an_hour)
{
    struct history *history = history_new();
    json_t *nodes = json_array(), *points;
    int64_t ms;

    for (ms = 0; ms <= INT64_C(3) * HISTORY_SPAN_MS; ms += 10000)
        history_add(history, nodes, ms);
    points = history_points(history, INT64_C(3) * HISTORY_SPAN_MS);
    cr_assert_eq(json_array_size(points), 361);
    cr_assert_eq(json_integer_value(
                     json_object_get(json_array_get(points, 0), "time_ms")),
                 INT64_C(2) * HISTORY_SPAN_MS);
    json_decref(points);
    json_decref(nodes);
    history_free(history);
}
