/*
 * WATCH of absent keys, while other keys vanish and the rules change. The
 * clocks differ, so a stamp of one slot means nothing in another.
 */
#include "sim/stories/story.h"
#include "storage/store/moving.h"
#include "storage/store/state.h"

#include <stdio.h>

enum { NODES = 5, WATCHERS = NODES * 8, PATIENCE_MS = 120 * 1000 };

#define OK "+OK\r\n"

static struct sim *sim;
static bool is_written[WATCHERS]; /* watcher i watches job:i */

static void
begin(uint64_t seed)
{
    static struct sim_ring ring;

    ring = SLOPPY;
    ring.clock_offset_ms = 240;
    ring.started = ring.seeds = NODES;
    sim = ring_of(&ring, NODES + 1, seed);
}

static const char *
on_job(const char *command, uint32_t job)
{
    static char line[64];

    (void)snprintf(line, sizeof(line), "%s job:%u", command, job);
    return line;
}

static const char *
watcher_says(uint32_t i, const char *line)
{
    return sim_call_on(sim, i % NODES, i / NODES, line);
}

static void
watch_all(void)
{
    for (uint32_t i = 0; i < WATCHERS; i++) {
        is_written[i] = false;
        cr_assert_str_eq(watcher_says(i, on_job("WATCH", i)), OK);
    }
}

static void
create_and_delete(uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        SAYS(sim, 0, on_job("INCR", i), ":1\r\n");
        SAYS(sim, 0, on_job("DEL", i), ":1\r\n");
        if (i < WATCHERS) is_written[i] = true;
    }
}

/* Also churn unwatched keys in most slots. */
static void
write_without_a_trace(uint32_t first, uint32_t count)
{
    int64_t until_ms = sim_now_ms(sim) + PATIENCE_MS;

    create_and_delete(first, count);
    create_and_delete(WATCHERS, 100);
    for (uint32_t node = 0; node < NODES; node++) {
        while (sim_store(sim, node)->ring->tombstones > 0) {
            cr_assert(sim_now_ms(sim) < until_ms);
            (void)sim_run_for(sim, 500);
        }
    }
}

/* Many of these transactions span two sets. */
static bool
commits(uint32_t i)
{
    const char *reply;

    cr_assert_str_eq(watcher_says(i, "MULTI"), OK);
    (void)watcher_says(i, "SET other v");
    reply = watcher_says(i, "EXEC");
    cr_assert(reply[0] == '*', "%s", reply);
    return reply[1] == '1';
}

static void
only_the_written_fail(void)
{
    for (uint32_t i = 0; i < WATCHERS; i++)
        cr_assert(commits(i) != is_written[i], "job:%u", i);
}

CASE(watch, the_deletion_of_other_keys_is_no_change)
{
    begin(1);
    create_and_delete(0, 20);
    watch_all();
    write_without_a_trace(15, 10);
    only_the_written_fail();
    sim_free(sim);
}

CASE(watch, a_move_is_no_change_and_hides_none)
{
    begin(2);
    for (uint32_t round = 0; round < 2; round++) {
        create_and_delete(30, 5);
        watch_all();
        write_without_a_trace(0, 5);
        create_and_delete(5, 5);
        SAYS(sim, 1,
             round == 0 ? "KULA.COLOCATE ADD job:" : "KULA.COLOCATE DEL job:",
             OK);
        write_without_a_trace(10, 5);
        create_and_delete(15, 5);
        only_the_written_fail();
    }
    sim_free(sim);
}

CASE(watch, a_write_between_two_moves_is_a_change)
{
    begin(3);
    watch_all();
    SAYS(sim, 1, "KULA.COLOCATE ADD job:", OK);
    write_without_a_trace(0, 10);
    SAYS(sim, 1, "KULA.COLOCATE DEL job:", OK);
    only_the_written_fail();
    sim_free(sim);
}

CASE(watch, a_write_is_seen_in_a_slot_whose_clock_is_behind)
{
    begin(4);
    /* The ring must tolerate the skew. Stamps would not follow a step back. */
    for (uint32_t i = 0; i < NODES; i++) {
        sim_tolerate_skew(sim, i, 60000);
        if (i != primary_of(sim, 0, NODES, "job:"))
            sim_clock_jump(sim, i, 10000);
    }
    (void)sim_run_for(sim, ROUNDS_MS);
    set_keys(sim, 0, 200, "v"); /* these do not move */
    watch_all();
    SAYS(sim, 1, "KULA.COLOCATE ADD job:", OK);
    create_and_delete(0, 20);
    only_the_written_fail();
    sim_free(sim);
}

CASE(watch, a_join_is_no_change)
{
    begin(5);
    write_without_a_trace(0, 10);
    watch_all();
    sim_start(sim, NODES);
    becomes_quiet(sim, NODES + 1, QUIET_MS);
    write_without_a_trace(0, 10);
    only_the_written_fail();
    sim_free(sim);
}

CASE(watch, a_new_owner_misses_no_change)
{
    begin(6);
    watch_all();
    write_without_a_trace(0, WATCHERS);
    sim_start(sim, NODES);
    becomes_quiet(sim, NODES + 1, QUIET_MS);
    only_the_written_fail();
    sim_free(sim);
}

/* As arq adds jobs. */
CASE(watch, learning_a_rule_drops_no_job)
{
    enum { PRODUCERS = WATCHERS / NODES };

    begin(8);
    for (uint32_t job = 0, end = UINT32_MAX; job < end; job++) {
        uint32_t i = job % PRODUCERS * NODES; /* all at node 0 */

        cr_assert(job < 5000, "no rule was learned");
        if (job >= PRODUCERS) {
            (void)watcher_says(i, "MULTI");
            (void)watcher_says(i, on_job("INCR", job - PRODUCERS));
            (void)watcher_says(i, on_job("ZADD job:queue 1", job));
            cr_assert_str_eq(watcher_says(i, "EXEC"), "*2\r\n:1\r\n:1\r\n");
        }
        cr_assert_str_eq(watcher_says(i, on_job("WATCH", job)), OK);
        if (end == UINT32_MAX && store_switches(sim_store(sim, 0)) > 0)
            end = job + 2 * PRODUCERS;
    }
    sim_free(sim);
}
