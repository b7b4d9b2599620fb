/*
 * `replicas auto`: its choices, its quorums, and the writes that wait for it.
 */
#include "cluster/member/layout.h"
#include "cluster/replication/host/state.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/topology.h"
#include "node/inside.h"
#include "node/services/autoscale/load_meter.h"
#include "sim/inside.h"
#include "sim/stories/story.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/replicate.h"
#include "support/scaled.h"

#include <stdio.h>

enum { LIMIT_BYTES = 1 << 20, VALUE_BYTES = 4000, STEP_MS = 100 };

static const struct layout *
layout_of(struct sim *sim)
{
    return members_layout(sim_members(sim, 0));
}

static void
await_copies(struct sim *sim, uint32_t members, uint32_t copies)
{
    int64_t until_ms = sim_now_ms(sim) + QUIET_MS;

    while (layout_of(sim) == NULL || layout_of(sim)->count != members ||
           layout_of(sim)->replicas.count != copies ||
           topology_is_busy(sim_node(sim, 0)->ring->topology)) {
        cr_assert(sim_now_ms(sim) < until_ms, "no %u copies", copies);
        (void)sim_run_for(sim, STEP_MS);
    }
    (void)sim_run_for(sim, 2000); /* for the gauges */
}

static bool has_level_12; /* where a division weakens the guarantees */

/* So many `more` nodes can join. Only one such ring may exist at a time. */
static struct sim *
auto_ring_with(uint32_t nodes, uint32_t racks, uint32_t copies, uint32_t more)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = (struct sim_ring){.replicas = 3,
                             .is_auto = true,
                             .started = nodes,
                             .seeds = nodes,
                             .racks = racks,
                             .has_level_12 = has_level_12,
                             .net_delay_ms = 1};
    sim = sim_new(&(struct sim_config){
        .seed = 1, .nodes = nodes + more, .workers = 1, .ring = &ring});
    sim_set_setting(sim, SETTING_MAXMEMORY, "1mb");
    await_copies(sim, nodes, copies);
    return sim;
}

static struct sim *
auto_ring(uint32_t nodes, uint32_t racks, uint32_t copies)
{
    return auto_ring_with(nodes, racks, copies, 1);
}

static void
limit(struct sim *sim, uint32_t node, const char *size)
{
    const struct bytes value = bytes_str(size);
    char why[SETTING_WHY_BYTES];

    cr_assert(settings_set(sim->nodes[node].settings, SETTING_MAXMEMORY, &value,
                           1, why) == 0);
}

static void
explains(struct sim *sim, const char *reason)
{
    cr_assert(strstr(sim_call(sim, 0, "KULA.STATUS"), reason) != NULL, "%s",
              reason);
}

/* Store so many percent of LIMIT_BYTES. Return the most that node 1 held. */
static uint64_t
fill(struct sim *sim, uint32_t percent)
{
    char line[VALUE_BYTES + 32];
    uint64_t most = 0;

    for (uint32_t i = 0; i < LIMIT_BYTES / 100 * percent / VALUE_BYTES; i++) {
        (void)snprintf(line, sizeof(line), "SET key%u %0*u", i, VALUE_BYTES, i);
        SAYS(sim, 0, line, "+OK\r\n");
        most = max_u64(most,
                       load_meter_memory(&sim_node(sim, 1)->shared).held_bytes);
    }
    return most;
}

CASE(copies, racks_weights_and_limits_rule_out_all_copies)
{
    struct sim *sim = auto_ring(4, 3, 3);

    explains(sim, "one rack has at least half");
    explains(sim, "One more node there restores a copy on every node");
    (void)fill(sim, 60);
    (void)sim_run_for(sim, 3000);
    cr_assert(strstr(sim_call(sim, 0, "KULA.STATUS"), "One more node") == NULL);
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    (void)sim_run_for(sim, 3000);
    sim_start(sim, 4);
    await_copies(sim, 5, 5);
    cr_assert(layout_of(sim)->kind == TOPOLOGY_JOIN);
    limit(sim, 2, "0");
    await_copies(sim, 5, 3);
    explains(sim, "no maxmemory");
    limit(sim, 2, "1mb");
    await_copies(sim, 5, 5);
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY WEIGHT 2 2");
    await_copies(sim, 5, 3);
    explains(sim, "weights differ");
    sim_free(sim);
}

CASE(copies, a_ninth_or_small_node_divides_the_ring_first)
{
    for (uint32_t nodes = 5; nodes <= 8; nodes += 3) {
        struct sim *sim = auto_ring(nodes, 3, nodes);

        (void)fill(sim, 40);
        (void)sim_run_for(sim, 3000);
        if (nodes < 8) limit(sim, nodes, "500kb");
        sim_start(sim, nodes);
        for (uint32_t i = 0; i < 500; i++) {
            const struct ring_map *map = ring_view_map(sim_ring_view(sim, 0));

            for (uint32_t slot = 0; slot < ring_map_slot_count(map); slot++)
                cr_assert(ring_map_list(map, slot)->count == 3 ||
                          ring_map_list(map, slot)->pending == RING_NOBODY);
            (void)sim_run_for(sim, 20);
        }
        await_copies(sim, nodes + 1, 3);
        cr_assert(layout_of(sim)->kind == TOPOLOGY_JOIN);
        sim_free(sim);
    }
}

CASE(copies, writes_wait_for_the_smallest_node_with_another_down)
{
    struct sim *sim = auto_ring(6, 3, 6);

    sim_set_setting(sim, SETTING_MAXMEMORY, "1gb");
    limit(sim, 1, "1mb");
    sim_crash(sim, 5, false);
    cr_assert(fill(sim, 140) < LIMIT_BYTES);
    await_copies(sim, 6, 3);
    explains(sim, "too little memory");
    sim_free(sim);
}

CASE(copies, a_limit_that_is_lowered_just_before_a_tick_evicts_nothing)
{
    struct sim *sim = auto_ring(6, 3, 6);
    struct store_stats stats;

    sim_set_setting(sim, SETTING_MAXMEMORY, "1gb");
    for (uint32_t node = 0; node < 6; node++) /* the same size classes */
        store_limit(sim_store(sim, node), 20 * LIMIT_BYTES, POLICY_ALLKEYS_LRU);
    (void)fill(sim, 1200);
    for (uint32_t node = 0; node < 6; node++) {
        limit(sim, node, "12mb");
        store_approach_limit(sim_store(sim, node), 12 * LIMIT_BYTES,
                             POLICY_ALLKEYS_LRU);
        worker_tick(inside_turn(sim, node, 0), 0);
        inside_turn_end(sim, node, 0);
    }
    await_copies(sim, 6, 3);
    for (uint32_t node = 0; node < 6; node++) {
        store_stats(sim_store(sim, node), &stats);
        cr_assert(eq(u64, stats.evicted, 0), "node %u", node);
    }
    sim_free(sim);
}

/* Of the three pairs, at least one shares a set of the divided ring. */
CASE(copies, writes_go_on_if_a_division_would_lose_a_quorum)
{
    uint32_t stuck = 0;

    for (uint32_t other = 2; other < 5; other++) {
        struct sim *sim = auto_ring(6, 3, 6);

        sim_crash(sim, 5, false);
        sim_crash(sim, other, false);
        (void)sim_run_for(sim, 6000);
        stuck += fill(sim, 120) > LIMIT_BYTES;
        sim_start(sim, other);
        await_copies(sim, 6, 3);
        sim_free(sim);
    }
    cr_assert(stuck > 0 && stuck < 3);
}

CASE(copies, a_w_of_three_outlasts_a_failure_and_still_meets_an_r_of_one)
{
    struct sim *sim = auto_ring(5, 3, 5);

    SAYS(sim, 0, "KULA.PREFIX SET three: w 3 mode strict", "+OK\r\n");
    SAYS(sim, 0, "SET three:1 old", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    (void)sim_call_on(sim, 4, 1, "KULA.QUORUM R 1");
    sim_partition(sim, 1U << 4, 017);
    SAYS(sim, 0, "SET three:1 new", "+OK\r\n");
    cr_assert(sim_call_on(sim, 4, 1, "GET three:1")[0] == '-');
    SAYS(sim, 0, "CONFIG SET write-quorum 3", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    SAYS(sim, 0, "SET other 1", "+OK\r\n");
    sim_free(sim);
}

CASE(copies, quorums_are_set_as_for_three_copies)
{
    struct sim *sim = auto_ring(6, 3, 6);

    SAYS(sim, 0, "CONFIG SET write-quorum 2 quorum-mode strict", "+OK\r\n");
    SAYS(sim, 0, "KULA.PREFIX SET all: w 3", "+OK\r\n");
    await_copies(sim, 6, 6);
    cr_assert(sim_ring_view(sim, 3)->write_quorum == 4);
    REFUSES(sim, 0, "CONFIG SET min-replicas-to-write 2", "-ERR");
    sim_say(sim, 0, 1, "KULA.QUORUM W 3\r\nSET all:1 1\r\nWAIT 7 0\r\n");
    cr_assert(strstr(sim_hear(sim, 0, 1, 3), "+OK\r\n:5\r\n") != NULL);
    sim_crash(sim, 5, false);
    (void)sim_run_for(sim, 6000);
    SAYS(sim, 0, "SET all:1 2", "+OK\r\n");
    cr_assert(sim_call_on(sim, 0, 1, "SET other 1")[0] == '-');
    sim_crash(sim, 2, false); /* the rest of its rack */
    SAYS(sim, 0, "SET other 2", "+OK\r\n");
    sim_free(sim);
}

struct offered {
    uint32_t write_percent, seconds;
    uint32_t cpu_percent; /* of node 1; a simulated node uses none by itself */
};

/* 500 commands a second. Return how often the copies changed. */
static uint32_t
offer(struct sim *sim, struct offered load)
{
    uint32_t changes = 0;

    for (uint32_t step = 0; step < load.seconds * 5; step++) {
        uint32_t copies = layout_of(sim)->replicas.count;
        int64_t until_ms = sim_now_ms(sim) + 200;
        struct buf lines = {0};

        for (uint32_t i = 0; i < 100; i++)
            buf_must_printf(
                &lines,
                i < load.write_percent ? "SET k%u 1\r\n" : "GET k%u\r\n", i);
        buf_must_add(&lines, "", 1);
        sim_say(sim, 1, 1, lines.data);
        cr_assert(strstr(sim_hear(sim, 1, 1, 100), "\n-") == NULL);
        buf_deinit(&lines);
        sim_node(sim, 1)->shared.facts.cpu_user_us +=
            UINT64_C(2000) * load.cpu_percent;
        (void)sim_run(sim, until_ms);
        changes += layout_of(sim)->replicas.count != copies;
    }
    return changes;
}

CASE(copies, writes_divide_the_ring_only_after_a_busy_minute)
{
    struct sim *sim = auto_ring(5, 3, 5);

    cr_assert(offer(sim, (struct offered){100, 25, 60}) == 0);
    cr_assert(offer(sim, (struct offered){100, 60, 90}) == 0);
    cr_assert(offer(sim, (struct offered){100, 20, 90}) == 1);
    explains(sim, "writes need more primaries");
    cr_assert(strstr(sim_call(sim, 0, "KULA.EVENTS"), "MSET") == NULL);
    cr_assert(offer(sim, (struct offered){100, 30, 30}) == 0);
    cr_assert(offer(sim, (struct offered){100, 35, 5}) == 1);
    sim_free(sim);
}

CASE(copies, the_cpu_gauge_covers_serial_work_on_a_node_with_idle_cores)
{
    static const struct {
        uint64_t cpu_ms, locked_ms, percent;
    } seconds[] = {{1600, 0, 20},
                   {1600, 900, 90},
                   {1600, 100, 20},
                   {50, 900, 5}}; /* the lock's holder was suspended */
    struct sim *sim = auto_ring(3, 3, 3);
    struct node *node = sim_node(sim, 0);
    const struct worker *worker = &node->workers[0];
    struct load_meter meter = {.cores = 8};

    worker->env->limits.us_per_tick = 0.5;
    for (size_t i = 0; i < ARRAY_LEN(seconds); i++) {
        uint64_t gauges[MEMBER_GAUGES] = {0};

        meter.sampled_ms = worker->env->now_ms - 1000;
        node->shared.facts.cpu_user_us += 1000 * seconds[i].cpu_ms;
        node->ring->sets->status.locked_ticks += 2000 * seconds[i].locked_ms;
        load_meter_read(&meter, worker, gauges);
        cr_assert(eq(u64, gauges[SCALE_CPU], seconds[i].percent));
    }
    sim_free(sim);
}

FULL_CASE(copies, strict_settings_prevent_a_division_but_undo_none)
{
    const struct offered busy = {100, 30, 90};
    struct sim *sim;

    has_level_12 = true;
    sim = auto_ring(5, 3, 5);
    cr_assert(offer(sim, (struct offered){10, 80, 90}) == 0);
    SAYS(sim, 3, "CONFIG SET multi-key-isolation yes", "+OK\r\n");
    cr_assert(offer(sim, busy) == 0);
    SAYS(sim, 3, "CONFIG SET multi-key-isolation no pipeline-order strict",
         "+OK\r\n");
    cr_assert(offer(sim, busy) == 0);
    SAYS(sim, 3, "CONFIG SET pipeline-order loose", "+OK\r\n");
    cr_assert(offer(sim, busy) == 1);
    explains(sim, "writes need more primaries; MSET is not atomic");
    cr_assert(strstr(sim_call(sim, 0, "KULA.EVENTS"),
                     "without pipeline-order strict") != NULL);
    sim_set_setting(sim, SETTING_MULTI_KEY_ISOLATION, "yes");
    cr_assert(offer(sim, busy) == 0);
    explains(sim, "primaries; pipelines can reorder");
    sim_free(sim);
}

CASE(copies, a_ring_that_grows_under_light_writes_keeps_all_copies)
{
    struct sim *sim = auto_ring_with(3, 3, 3, 3);

    (void)offer(sim, (struct offered){100, 5, 5});
    for (uint32_t node = 3; node < 6; node++)
        sim_start(sim, node);
    (void)offer(sim, (struct offered){100, 10, 5});
    cr_assert(layout_of(sim)->replicas.count == 6);
    sim_free(sim);
}

CASE(copies, a_quorum_of_three_with_one_keeps_three_copies)
{
    struct sim *sim;

    has_level_12 = true;
    sim = auto_ring(5, 3, 5);
    SAYS(sim, 0, "KULA.PREFIX SET all: w 3", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    explains(sim, "a copy on every node");
    SAYS(sim, 0, "CONFIG SET read-quorum 1", "+OK\r\n");
    await_copies(sim, 5, 3);
    explains(sim, "pairs a quorum of 3 with 1");
    cr_assert(strstr(sim_call(sim, 0, "KULA.TOPOLOGY PLAN REPLICAS auto"),
                     "without pipeline-order strict") != NULL);
    SAYS(sim, 0, "KULA.PREFIX SET all: r 2 w 3", "+OK\r\n");
    await_copies(sim, 5, 5);
    SAYS(sim, 0, "CONFIG SET write-quorum 3", "+OK\r\n");
    await_copies(sim, 5, 3);
    sim_free(sim);
}

/* Node 4 shares its rack with node 1, which fill() watches. */
CASE(copies, a_slow_refill_hinders_no_division)
{
    for (uint32_t has_new_disk = 0; has_new_disk < 2; has_new_disk++) {
        struct sim *sim = auto_ring(6, 3, 6);

        (void)fill(sim, 40);
        sim_set_setting(sim, SETTING_TRANSFER_RATE, "1kb");
        sim_crash(sim, 4, false);
        if (has_new_disk) sim_wipe(sim, 4);
        sim_start(sim, 4);
        (void)sim_run_for(sim, 10000);
        cr_assert(sets_status(sim_sets(sim, 4))->unfilled > 0);
        cr_assert(fill(sim, 130) < LIMIT_BYTES, "%u", has_new_disk);
        sim_set_setting(sim, SETTING_TRANSFER_RATE, "0");
        await_copies(sim, 6, 3);
        SAYS(sim, 4, "DBSIZE", ":340\r\n");
        sim_free(sim);
    }
}

CASE(copies, the_forecast_divides_only_for_plain_writes)
{
    static const struct scale_demand undivided[] = {
        {.reads = 1},
        {.reads = 9, .writes = 1},
        {.gathers = 1, .gather_slots = 20},
        {.transactions = 1, .transaction_slots = 5}};

    for (uint32_t nodes = 4; nodes <= RING_OWNERS_MAX; nodes++) {
        for (size_t i = 0; i < ARRAY_LEN(undivided); i++)
            cr_assert(scale_forecast_gain(&undivided[i], nodes) > 1.1);
        cr_assert(scale_forecast_gain(&(struct scale_demand){.writes = 1},
                                      nodes) < 0.7);
    }
}

/* Both the prior and the target count are then below the present owners. */
CASE(copies, a_majority_outlasts_the_cancellation_of_more_copies)
{
    struct sim *sim = auto_ring(6, 3, 6);
    const struct ring_view *view = sim_ring_view(sim, 0);
    bool is_cancelled = false;

    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS 3");
    await_copies(sim, 6, 3);
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS 6");
    for (uint32_t i = 0; i < 500; i++) {
        uint32_t owners = ring_map_list(ring_view_map(view), 0)->count;

        cr_assert(2 * view->write_quorum > owners);
        if (owners == 5 && !is_cancelled)
            is_cancelled =
                sim_call(sim, 0, "KULA.TOPOLOGY APPLY CANCEL")[0] == '*';
        (void)sim_run_for(sim, 20);
    }
    await_copies(sim, 6, 3);
    sim_free(sim);
}

CASE(copies, the_autoscaler_skips_a_size_that_would_divide)
{
    const struct scale_node node = {
        .is_up = true,
        .load = {.signals = {80, 10000},
                 .traffic.mix = {.gathers = SCALE_MIX_WHOLE,
                                 .gather_slots = 20,
                                 .transaction_slots = 1}}};
    const struct scale_node nodes[] = {node, node, node};
    struct scale_view view = {.config = {.copies = 3, .is_auto = true},
                              .nodes = nodes,
                              .node_count = 3};
    struct scale_policy policy = {.owners = 3};
    struct sim *sim = auto_ring(3, 3, 3);

    view.config.undivided_sizes =
        copies_by_size(sim_members(sim, 0), &(struct copies_load){0});
    scale_forecast_update(&policy, &view, 1);
    cr_assert(scale_forecast_step(&policy, 1) == 2);
    sim_free(sim);
}

/* Count the notes in the node's ledgers. A W of 3 there would mean all. */
static uint32_t
count_majority_notes(struct sim *sim, uint32_t node)
{
    const struct local_set *local;
    uint32_t count = 0;

    for (uint32_t at = 0;
         (local = sets_next_local(sim_sets(sim, node), &at));) {
        const struct ledger_record *record = ledger_next(&local->ledger, NULL);

        if (record == NULL) continue;
        cr_assert(record->note.copies <= 2);
        count += sim_ring_view(sim, node)->write_quorum > 2;
    }
    return count;
}

CASE(copies, a_flush_needs_only_a_majority_while_copies_are_added)
{
    struct sim *sim;
    uint32_t seen = 0;

    has_level_12 = true; /* so that all notes are those of flushes */
    sim = auto_ring(6, 3, 6);
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS 3");
    await_copies(sim, 6, 3);
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
    for (uint32_t i = 0; i < 1000; i++) {
        if (i % 25 == 0) sim_say(sim, 0, 1, "MSET a 1 b 1 c 1\r\nFLUSHALL\r\n");
        (void)sim_run_for(sim, 2);
        seen += count_majority_notes(sim, 1);
    }
    cr_assert(seen > 0);
    sim_free(sim);
}

CASE(copies, repeated_reads_of_a_cache_cost_other_nodes_nothing)
{
    enum { READS = 10000 }; /* a reported one takes nine bytes */
    struct sim *sim = auto_ring(6, 3, 6);
    const struct bus *bus = sim_node(sim, 2)->workers[0].bus;
    struct buf line = {0};
    uint64_t before;

    for (uint32_t i = 0; i < 6; i++)
        store_limit(sim_store(sim, i), 1 << 30, POLICY_ALLKEYS_LRU);
    SAYS(sim, 1, "SET k 1", "+OK\r\n");
    buf_must_printf(&line, "MGET");
    for (uint32_t i = 0; i < 200; i++)
        buf_must_printf(&line, " k");
    buf_must_add(&line, "", 1);
    before = bus->received_bytes;
    for (uint32_t i = 0; i < READS / 200; i++) {
        cr_assert(sim_call(sim, 1, line.data)[0] == '*');
        (void)sim_run_for(sim, 5);
    }
    cr_assert(bus->received_bytes - before < 2 * (uint64_t)READS);
    buf_deinit(&line);
    sim_free(sim);
}

CASE(copies, expiry_does_not_prolong_the_delay_of_a_blocked_division)
{
    struct crowding_input input = {.memory.room_bytes = 1000,
                                   .has_surplus = true,
                                   .node_timeout_ms = 3000};
    struct crowding crowding = {0};

    for (uint32_t i = 0; i < 100; i++, input.now_ms += STEP_MS) {
        input.memory.held_bytes = i % 2 == 0 ? 810 : 790;
        cr_assert((crowding_step(&crowding, &input) == CROWDING_FULL) ==
                  (i % 2 == 0 && i <= 60));
    }
    input.is_freeing = true;
    for (input.memory.held_bytes = 900; input.memory.held_bytes > 890;
         input.memory.held_bytes--)
        cr_assert(crowding_step(&crowding, &input) == CROWDING_HIGH);
}

CASE(copies, a_node_that_dies_while_it_joins_leaves_three_copies)
{
    struct sim *sim = auto_ring(4, 3, 3);

    sim_start(sim, 4);
    for (uint32_t i = 0; i < 2000 && layout_of(sim)->count < 5; i++)
        (void)sim_run_for(sim, 10);
    sim_crash(sim, 4, false);
    await_copies(sim, 5, 3);
    explains(sim, "a node is down");
    sim_start(sim, 4);
    await_copies(sim, 5, 5);
    sim_free(sim);
}

CASE(copies, a_w_of_all_covers_every_reader_during_a_division)
{
    struct sim *sim = auto_ring(6, 3, 6);
    uint32_t slow = primary_of(sim, 0, 6, "all:0") == 5 ? 4 : 5;

    SAYS(sim, 0, "KULA.PREFIX SET all: r 1 w 3", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    for (uint32_t i = 0; i < 6; i++) {
        if (i != slow) sim_slow(sim, i, slow, 20);
    }
    limit(sim, 1, "0"); /* it divides, and no write waits for that */
    for (uint32_t i = 100; i < 700; i++) {
        char line[32], reply[32];

        (void)snprintf(line, sizeof(line), "SET all:%u %u", i % 7, i);
        SAYS(sim, 0, line, "+OK\r\n");
        (void)snprintf(line, sizeof(line), "GET all:%u", i % 7);
        (void)snprintf(reply, sizeof(reply), "$3\r\n%u\r\n", i);
        SAYS(sim, slow, line, reply);
    }
    cr_assert(layout_of(sim)->replicas.count == 3);
    sim_free(sim);
}

CASE(copies, compression_brings_all_copies_back_only_if_they_arrive_compressed)
{
    struct sim *sim = auto_ring(6, 3, 6);

    (void)fill(sim, 110);
    await_copies(sim, 6, 3);
    for (uint32_t i = 0; i < 6; i++) {
        store_compress_cold(sim_store(sim, i), true);
        for (uint32_t tick = 0; tick < 20; tick++)
            (void)store_tick(sim_store(sim, i), 0, 0, sim_wall_ms(sim, i));
        store_compress_cold(sim_store(sim, i), false);
    }
    for (uint32_t i = 0; i < 400; i++) {
        (void)sim_run_for(sim, STEP_MS);
        cr_assert(layout_of(sim)->replicas.count == 3);
    }
    cr_assert(load_meter_memory(&sim_node(sim, 1)->shared).held_bytes <
              LIMIT_BYTES / 10);
    for (uint32_t i = 0; i < 6; i++)
        compression_force(sim_store(sim, i));
    await_copies(sim, 6, 6);
    for (uint32_t i = 0; i < 100; i++) {
        (void)sim_run_for(sim, STEP_MS);
        cr_assert(layout_of(sim)->replicas.count == 6);
    }
    sim_free(sim);
}

/* Lose a rack once the change has taken so many layouts. Return false if it has
 * ended before. */
static bool
spreads_without_rack(uint32_t nodes, uint32_t rack, uint32_t layouts)
{
    struct sim *sim = auto_ring(nodes, 3, nodes);
    uint64_t epoch;
    bool is_changing;

    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS 3");
    await_copies(sim, nodes, 3);
    SAYS(sim, 0, "CONFIG SET quorum-mode strict conditional-writes safe",
         "+OK\r\n");
    if (layouts % 2 == 0) SAYS(sim, 0, "CONFIG SET scope local", "+OK\r\n");
    (void)fill(sim, 20);
    epoch = layout_of(sim)->epoch;
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
    for (uint32_t i = 0; i < 2000 && layout_of(sim)->epoch < epoch + layouts;
         i++)
        (void)sim_run_for(sim, 2);
    is_changing = layout_of(sim)->current != NULL;
    for (uint32_t i = rack; i < nodes; i += 3)
        sim_crash(sim, i, false);
    for (uint32_t i = 0; i < 50; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SETNX new%u 1", i);
        SAYS(sim, i % 2 * 3, line, ":1\r\n");
        (void)snprintf(line, sizeof(line), "STRLEN key%u", i);
        SAYS(sim, i % 2 * 3, line, ":4000\r\n");
        (void)sim_run_for(sim, 400);
    }
    for (uint32_t i = rack; i < nodes; i += 3)
        sim_start(sim, i);
    await_copies(sim, nodes, nodes);
    sim_free(sim);
    return is_changing;
}

CASE(copies, every_step_towards_all_copies_survives_a_rack)
{
    for (uint32_t nodes = 5; nodes <= (is_full_run() ? 8 : 5); nodes++) {
        uint32_t layouts = 1;

        while (spreads_without_rack(nodes, 2 - nodes % 2, layouts))
            layouts++;
        cr_assert(layouts > 3);
    }
}

CASE(copies, a_ninth_node_is_replaced_before_the_ring_spreads)
{
    struct sim *sim = auto_ring(9, 3, 3);
    char line[64];

    (void)fill(sim, 20);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY LEAVE %u",
                   members_self_number(sim_members(sim, 8)));
    (void)sim_call(sim, 0, line);
    for (uint32_t i = 0; i < 500; i++) {
        const struct ring_map *map = ring_view_map(sim_ring_view(sim, 0));
        uint32_t owners = ring_map_list(map, 0)->count;

        cr_assert(owners == 3 || owners == 8);
        for (uint32_t slot = 0; slot < ring_map_slot_count(map); slot++)
            cr_assert(ring_map_list(map, slot)->count == owners);
        (void)sim_run_for(sim, 20);
    }
    await_copies(sim, 8, 8);
    cr_assert(layout_of(sim)->kind == TOPOLOGY_LEAVE);
    SAYS(sim, 0, "DBSIZE", ":52\r\n");
    sim_free(sim);
}

/* Return six nodes that are divided, and of which one has evicted a key. */
static struct sim *
full_cache(void)
{
    struct sim *sim = auto_ring(6, 3, 6);

    (void)fill(sim, 110);
    await_copies(sim, 6, 3);
    store_count_drops(sim_store(sim, 1), 0, 1);
    (void)sim_run_for(sim, 2000);
    return sim;
}

static void
flush_and_stay_divided(struct sim *sim)
{
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    (void)sim_run_for(sim, 5000);
    explains(sim, "has been full; if that is over, run 'kula-ctl replicas");
}

static bool
reports_evictions(struct sim *sim)
{
    struct member_view view;

    (void)sim_run_for(sim, 3000);
    cr_assert(members_by_number(
        sim_members(sim, 1), members_self_number(sim_members(sim, 1)), &view));
    return view.extras->gauges[GAUGE_FLAGS] & FLAG_HAS_EVICTED;
}

CASE(copies, only_an_operator_soon_spreads_a_cache_that_was_full)
{
    struct sim *sim = full_cache();

    SAYS(sim, 1, "CONFIG RESETSTAT", "+OK\r\n");
    flush_and_stay_divided(sim);
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
    await_copies(sim, 6, 6);
    cr_assert(!reports_evictions(sim));
    sim_free(sim);
}

CASE(copies, a_cache_that_stays_full_stays_divided)
{
    struct sim *sim = full_cache();

    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
    cr_assert(!reports_evictions(sim));
    cr_assert(layout_of(sim)->replicas.count == 3);
    explains(sim, "too little memory");
    store_count_drops(sim_store(sim, 1), 0, 1);
    flush_and_stay_divided(sim);
    sim_free(sim);
}

CASE(copies, more_memory_spreads_a_cache_that_was_full)
{
    struct sim *sim = full_cache();

    sim_set_setting(sim, SETTING_MAXMEMORY, "16mb");
    await_copies(sim, 6, 6);
    sim_free(sim);
}

CASE(copies, a_day_with_little_data_spreads_a_cache_that_was_full)
{
    const int64_t hour_ms = 3600 * 1000;
    struct sim *sim = full_cache();

    sim_skip(sim, 25 * hour_ms);
    cr_assert(reports_evictions(sim));
    becomes_quiet(sim, 6, QUIET_MS);
    flush_and_stay_divided(sim);
    sim_skip(sim, 23 * hour_ms);
    cr_assert(reports_evictions(sim));
    sim_skip(sim, hour_ms);
    await_copies(sim, 6, 6);
    sim_free(sim);
}

/* Return six nodes whose further copies are owners, but do not vote yet. */
static struct sim *
ring_before_promotion(void)
{
    struct sim *sim = auto_ring(6, 3, 6);

    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS 3");
    await_copies(sim, 6, 3);
    SAYS(sim, 0, "SET all:0 old", "+OK\r\n");
    (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
    /* Any earlier, it would keep three copies. */
    SAYS(sim, 0, "KULA.PREFIX SET all: r 1 w 3 mode strict", "+OK\r\n");
    for (uint32_t i = 0; i < 9000 && sim_ring_view(sim, 0)->auto_copies < 6;
         i++)
        (void)sim_run_for(sim, 1);
    cr_assert(layout_learning_set(layout_of(sim)) != NULL);
    return sim;
}

/* Return the first node after `node` that has this role for the key all:0. */
static uint32_t
next_with_role(struct sim *sim, uint32_t node, bool is_voter)
{
    const struct ring_set *set = ring_sets_of_slot(
        layout_of(sim)->sets,
        store_key(sim_store(sim, 0), 0, BYTES_LIT("all:0")).slot);
    int index;

    do
        index = ring_set_member_index(
            set, members_self_number(sim_members(sim, ++node)));
    while (ring_set_is_voter(set, (uint32_t)index) != is_voter);
    return node;
}

CASE(copies, learners_make_no_stop_or_removal_safe)
{
    struct sim *sim = ring_before_promotion();
    uint32_t first = next_with_role(sim, 0, true);
    char line[64];

    cr_assert(strstr(sim_call(sim, 0, "KULA.SAFETOSTOP"), "safe\r\n:0") !=
              NULL);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY REMOVE %u",
                   members_self_number(sim_members(sim, first)));
    sim_crash(sim, next_with_role(sim, first, true), false);
    sim_crash(sim, first, false);
    (void)sim_run_for(sim, 9000);
    cr_assert(strstr(sim_call(sim, 0, line), "may hold the only copies") !=
              NULL);
    sim_free(sim);
}

CASE(copies, three_is_no_majority_until_the_further_copies_vote)
{
    struct sim *sim = ring_before_promotion();

    SAYS(sim, 0, "KULA.PREFIX DEL all:", "+OK\r\n");
    cr_assert(!sim_ring_view(sim, 0)->three_is_majority);
    await_copies(sim, 6, 6);
    cr_assert(sim_ring_view(sim, 0)->three_is_majority);
    sim_free(sim);
}

CASE(copies, a_learner_that_is_cut_off_answers_no_strict_read)
{
    struct sim *sim = ring_before_promotion();
    uint32_t learner = next_with_role(sim, 0, false);

    sim_partition(sim, 1U << learner, 077 & ~(1U << learner));
    SAYS(sim, 0, "SET all:0 new", "+OK\r\n");
    (void)sim_run_for(sim, 6000);
    REFUSES(sim, learner, "GET all:0", "-NOQUORUM");
    sim_free(sim);
}
