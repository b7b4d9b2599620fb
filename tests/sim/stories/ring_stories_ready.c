/*
 * Restarts that wait for nothing but readiness, and stops of a last holder.
 * A low transfer-rate stands for a large data set.
 */
#include "base/memory.h"
#include "cluster/diagnosis/diagnosis.h"
#include "node/inside.h"
#include "node/readiness.h"
#include "node/reports/mistakes.h"
#include "sim/stories/steady_load.h"
#include "sim/stories/story.h"

#include <stdio.h>

enum { KEYS = 200, SEED = 2000000000, DETECTED_MS = 8000 };

enum ending { STOPPED, KILLED, WIPED };

static struct sim *
filled_ring(const struct sim_ring *ring, uint32_t nodes,
            const struct sim_log *log)
{
    struct sim *sim = ring_with_logs(ring, nodes, SEED + nodes, log);

    set_keys(sim, 0, KEYS, "v");
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "2kb");
    sim_exit_when_stopped(sim);
    return sim;
}

static bool
reports(struct sim *sim, uint32_t node, const char *state)
{
    const char *obstacle = readiness_obstacle(sim_node(sim, node));

    return strcmp(obstacle != NULL ? obstacle : "ready", state) == 0;
}

static void
await_state(struct sim *sim, uint32_t node, const char *state)
{
    for (int64_t ms = 0; !reports(sim, node, state); ms++) {
        cr_assert(ms < UP_MS, "node %u is not %s", node, state);
        (void)sim_run_for(sim, 1);
    }
}

static void
keeps_state(struct sim *sim, uint32_t node, const char *state)
{
    for (int64_t ms = 0; ms < DETECTED_MS; ms += 10) {
        cr_assert(reports(sim, node, state), "node %u is not %s", node, state);
        (void)sim_run_for(sim, 10);
    }
}

/* Stop the nodes of a bitmap together. Return how long that took. */
static int64_t
stop_nodes(struct sim *sim, uint32_t nodes)
{
    int64_t began_ms = sim_now_ms(sim);

    for (uint32_t i = 0; nodes >> i != 0; i++) {
        if (nodes >> i & 1) sim_say(sim, i, 0, "SHUTDOWN\r\n");
    }
    for (uint32_t i = 0; nodes >> i != 0; i++) {
        while ((nodes >> i & 1) && sim_is_up(sim, i)) {
            cr_assert(sim_now_ms(sim) < began_ms + UP_MS);
            (void)sim_run_for(sim, 1);
        }
    }
    return sim_now_ms(sim) - began_ms;
}

static void
restart(struct sim *sim, uint32_t node, enum ending ending)
{
    if (ending == KILLED)
        sim_crash(sim, node, false);
    else
        (void)stop_nodes(sim, 1U << node);
    if (ending == WIPED) sim_wipe(sim, node);
    sim_start(sim, node);
}

static uint64_t
keys_on(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    uint64_t count = 0;

    for (uint32_t slot = 0; slot < store_slot_count(store); slot++) {
        store_lock(store, slot);
        count += store_slot_entries(store, slot);
        store_unlock(store, slot);
    }
    return count;
}

static void
restart_in_turn(struct sim *sim, uint32_t nodes, enum ending ending)
{
    for (uint32_t node = 0; node < nodes; node++) {
        uint64_t held = keys_on(sim, node);

        restart(sim, node, ending);
        await_state(sim, node, "ready");
        cr_assert(eq(u64, keys_on(sim, node), held), "node %u, ending %d", node,
                  ending);
    }
    has_keys(sim, 0, KEYS, "v");
}

static void
restart_in_every_way(const struct sim_ring *ring, uint32_t nodes,
                     const struct sim_log *log)
{
    struct sim *sim = filled_ring(ring, nodes, log);

    restart_in_turn(sim, nodes, STOPPED);
    restart_in_turn(sim, nodes, KILLED);
    restart_in_turn(sim, nodes, WIPED);
    sim_free(sim);
}

CASE(ready, three_nodes_restart_in_turn)
{
    restart_in_every_way(&STRICT, 3, NULL);
}

CASE(ready, five_nodes_restart_in_turn)
{
    restart_in_every_way(&SLOPPY, 5, NULL);
}

CASE(ready, nodes_with_logs_restart_in_turn)
{
    restart_in_every_way(&SLOPPY, 3, &QUICK);
}

FULL_CASE(ready, random_restarts_under_load_fail_no_request)
{
    for (uint32_t seed = 0; seed < 6; seed++) {
        uint32_t nodes = 3 + seed % 4;
        struct sim *sim =
            ring_of(seed % 3 ? &SLOPPY : &STRICT, nodes, SEED + seed);
        struct steady_load *load;

        set_keys(sim, 0, KEYS, "v");
        sim_set_setting(sim, SETTING_TRANSFER_RATE, "20kb");
        sim_exit_when_stopped(sim);
        load = steady_load_new(sim, nodes);
        for (uint32_t node = 0; node < nodes; node++) {
            restart(sim, node, (enum ending)rng_below(sim_rng(sim), WIPED + 1));
            await_state(sim, node, "ready");
        }
        cr_expect(steady_load_end(load) == 0, "seed %u", seed);
        has_keys(sim, 0, KEYS, "v");
        sim_free(sim);
    }
}

CASE(ready, a_dead_member_does_not_hold_up_restarts)
{
    struct sim *sim = filled_ring(&SLOPPY, 5, NULL);

    sim_crash(sim, 4, true);
    (void)sim_run_for(sim, DETECTED_MS);
    restart_in_turn(sim, 4, STOPPED);
    sim_free(sim);
}

/* Whether or not the survivor is a primary, which can fill the other. */
CASE(ready, a_node_does_not_wait_for_absent_owners)
{
    for (uint32_t node = 0; node < 2; node++) {
        struct sim *sim = filled_ring(&SLOPPY, 3, NULL);

        sim_crash(sim, 2, true);
        (void)sim_run_for(sim, 1000);
        restart(sim, node, KILLED);
        await_state(sim, node, "ready");
        SAYS_SOON(sim, node, "SET k v", "+OK\r\n");
        set_keys(sim, node, KEYS, "w");
        keeps_state(sim, node, "ready");
        sim_free(sim);
    }
}

CASE(ready, a_partition_does_not_end_the_wait)
{
    struct sim *sim = filled_ring(&SLOPPY, 5, NULL);

    sim_set_setting(sim, SETTING_TRANSFER_RATE, "10");
    restart(sim, 0, STOPPED);
    await_state(sim, 0, "catching up");
    sim_partition(sim, 0x03, 0x1c);
    (void)sim_run_for(sim, DETECTED_MS);
    sim_heal(sim);
    (void)sim_run_for(sim, 3000);
    keeps_state(sim, 0, "catching up");
    sim_free(sim);
}

CASE(ready, an_additional_node_is_ready_while_it_is_filled)
{
    struct sim_ring ring = SLOPPY;

    ring.started = ring.seeds = 3;
    for (uint32_t dead = 0; dead < 2; dead++) {
        struct sim *sim = filled_ring(&ring, 4, NULL);

        if (dead) sim_crash(sim, 2, true);
        sim_set_setting(sim, SETTING_TRANSFER_RATE, "10");
        sim_start(sim, 3);
        await_state(sim, 3, "ready");
        keeps_state(sim, 3, "ready");
        cr_assert(keys_on(sim, 3) < KEYS / 2);
        sim_free(sim);
    }
}

/* Node 2 misses writes, and the others lose the backlog that has them. */
static struct sim *
ring_with_a_stale_log(void)
{
    struct sim *sim = filled_ring(&SLOPPY, 3, &QUICK);

    sim_set_setting(sim, SETTING_TRANSFER_RATE, "10");
    sim_partition(sim, 0x03, 0x04);
    (void)sim_run_for(sim, DETECTED_MS);
    set_keys(sim, 0, KEYS, "w");
    (void)stop_nodes(sim, 0x03);
    sim_start(sim, 0);
    sim_start(sim, 1);
    return sim;
}

CASE(ready, a_repair_counts_only_after_a_start)
{
    struct sim *sim = ring_with_a_stale_log();

    (void)sim_run_for(sim, DETECTED_MS);
    sim_heal(sim);
    await_state(sim, 2, "ready");
    keeps_state(sim, 2, "ready");
    cr_assert(sim_ring_view(sim, 2)->unsettled > 0);
    restart(sim, 2, STOPPED);
    await_state(sim, 2, "catching up");
    keeps_state(sim, 2, "catching up");
    sim_free(sim);
}

CASE(ready, a_ring_that_starts_from_its_logs_does_not_wait_for_repairs)
{
    struct sim *sim = ring_with_a_stale_log();

    sim_crash(sim, 1, false);
    sim_heal(sim);
    sim_slow(sim, 0, 2, 100);
    restart(sim, 0, KILLED);
    restart(sim, 2, KILLED);
    sim_throttle(sim, 0, 2);
    await_state(sim, 2, "ready");
    keeps_state(sim, 2, "ready");
    has_keys(sim, 2, KEYS, "w");
    sim_free(sim);
}

/* Node 2 is empty, and node 1 too unless `holders` is 2. Filling one of them
 * takes about `fill_s` seconds. */
static struct sim *
ring_with_holders(uint32_t holders, enum ending ending, uint32_t fill_s)
{
    struct sim *sim = filled_ring(&SLOPPY, 3, NULL);
    char line[64];

    for (uint32_t i = 0; i < 25 * fill_s; i++) {
        (void)snprintf(line, sizeof(line), "SETRANGE large:%u 1999 x", i);
        SAYS(sim, 0, line, ":2000\r\n");
    }
    for (uint32_t node = 2; node >= holders; node--) {
        for (uint32_t from = 0; from < node; from++)
            sim_throttle(sim, from, node);
        restart(sim, node, ending);
    }
    for (uint32_t node = holders; node < 3; node++)
        await_state(sim, node, "catching up");
    (void)sim_run_for(sim, 300); /* the holders hear that they are empty */
    return sim;
}

/* Stop the first nodes at once, and start each as soon as it has exited. */
static void
restart_together(struct sim *sim, uint32_t count)
{
    for (uint32_t node = 0; node < count; node++)
        sim_say(sim, node, 0, "SHUTDOWN\r\n");
    for (uint32_t started = 0, ms = 0; started < count; ms++) {
        cr_assert(ms < UP_MS);
        (void)sim_run_for(sim, 1);
        if (sim_is_up(sim, ms % count)) continue;
        sim_start(sim, ms % count);
        started++;
    }
}

CASE(ready, the_last_holders_fill_another_owner_before_they_stop)
{
    for (uint32_t round = 0; round < 4; round++) {
        uint32_t holders = 1 + round % 2;
        struct sim *sim =
            ring_with_holders(holders, round < 2 ? STOPPED : KILLED, 6);

        restart_together(sim, holders);
        sim_unthrottle(sim);
        sim_set_setting(sim, SETTING_TRANSFER_RATE, "0");
        becomes_quiet(sim, 3, UP_MS);
        has_keys(sim, 0, KEYS, "v");
        sim_free(sim);
    }
}

CASE(ready, a_last_holder_waits_for_slow_owners_but_not_for_dead_ones)
{
    struct sim *sim = ring_with_holders(1, STOPPED, 20);
    int64_t took_ms;

    sim_partition(sim, 0x01, 0x06);
    took_ms = stop_nodes(sim, 0x01);
    cr_assert(took_ms > 1500 && took_ms < 6000, "%lld", (long long)took_ms);
    sim_free(sim);
}

CASE(ready, a_last_holder_obeys_shutdown_timeout)
{
    struct sim *sim = ring_with_holders(1, STOPPED, 20);
    int64_t took_ms;

    sim_set_setting(sim, SETTING_SHUTDOWN_TIMEOUT, "2");
    took_ms = stop_nodes(sim, 0x01);
    cr_assert(took_ms >= 1800 && took_ms < 2200, "%lld", (long long)took_ms);
    sim_free(sim);
}

CASE(ready, a_last_holder_does_not_fill_nodes_that_stop_too)
{
    struct sim *sim = ring_with_holders(1, STOPPED, 20);

    /* Its links need some seconds for what they have queued. */
    cr_assert(lt(i64, stop_nodes(sim, 0x07), 8000));
    sim_free(sim);
}

static void
count_refusal(void *self, const struct finding *finding)
{
    cr_assert(strstr(finding->text, "other direction") == NULL, "%s",
              finding->text);
    *(uint32_t *)self += strstr(finding->text, "is refused") != NULL;
}

static bool
never_misses(void *self, const char *host)
{
    (void)self;
    (void)host;
    return false;
}

/* Run for so long, and return how often node 0 reported a refusal. */
static uint32_t
count_refusals(struct sim *sim, int64_t for_ms)
{
    uint32_t count = 0;

    for (int64_t ms = 0; ms < for_ms; ms += 10) {
        (void)sim_run_for(sim, 10);
        mistakes_tick(sim_node(sim, 0));
        mistakes_report(sim_node(sim, 0),
                        &(struct diagnosis_sink){count_refusal, &count});
    }
    return count;
}

/* It calls some round trips before the call in return is answered. */
CASE(ready, no_firewall_is_blamed_while_a_node_returns)
{
    struct sim *sim = ring_of(&SLOPPY, 3, SEED);
    struct mistakes *mistakes = mistakes_start(
        sim_node(sim, 0),
        &(struct mistakes_host){.certificate_misses = never_misses});

    sim_slow(sim, 0, 2, 50);
    sim_slow(sim, 2, 0, 50);
    sim_crash(sim, 2, false);
    cr_assert(count_refusals(sim, DETECTED_MS) > 0);
    sim_start(sim, 2);
    (void)count_refusals(sim, DETECTED_MS);
    cr_assert(eq(u32, count_refusals(sim, DETECTED_MS), 0));
    sim_free(sim);
    mem_free(mistakes);
}
