/*
 * Membership changes through KULA.TOPOLOGY, and self-healing.
 */
#include "sim/stories/story.h"

#include "cluster/member/layout.h"
#include "cluster/topology/scale_policy/scale_policy.h"
#include "sim/inside.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 200, DETECTED_MS = 8000, LONG_MS = 40000 };

#define APPLIES(sim, node, change)                                             \
    expect(sim, node, "KULA.TOPOLOGY APPLY " change, "slots_after")
#define REJECTS(sim, node, change, why)                                        \
    expect(sim, node, "KULA.TOPOLOGY APPLY " change, why)

static void
expect(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    const char *reply = sim_call(sim, node, line);

    cr_assert(strstr(reply, part) != NULL, "%s: %s", line, reply);
}

/* Start `started` of 6 nodes and write the keys. `ring` must outlive the run.
 */
static struct sim *
filled_ring(struct sim_ring *ring, uint32_t started, const struct sim_log *log)
{
    struct sim *sim;

    ring->started = started;
    ring->seeds = 3;
    sim = ring_with_logs(ring, 6, started, log);
    set_keys(sim, 0, KEYS, "v");
    return sim;
}

/* The ring consists of the first `nodes`, has all keys and grants locks. */
static void
ends_with(struct sim *sim, uint32_t nodes)
{
    char line[64];
    uint32_t i;

    is_equal(sim, nodes);
    has_keys(sim, nodes - 1, KEYS, "v");
    for (i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SET lock:%u x NX", i);
        SAYS(sim, 0, line, "+OK\r\n");
    }
    sim_free(sim);
}

static void
configure(struct sim *sim, uint32_t node, enum setting id, const char *value)
{
    struct bytes word = bytes_str(value);
    char why[SETTING_WHY_BYTES];

    cr_assert(settings_set(sim->nodes[node].settings, id, &word, 1, why) == 0);
}

static void
restart(struct sim *sim, uint32_t node, bool is_empty)
{
    sim_crash(sim, node, false);
    if (is_empty) sim_wipe(sim, node);
    sim_start(sim, node);
}

static uint32_t
slots_of(struct sim *sim, uint32_t node)
{
    return ring_map_owned(ring_view_map(sim_ring_view(sim, 0)),
                          members_self_number(sim_members(sim, node)));
}

static uint64_t
epoch_of(struct sim *sim)
{
    return members_epoch(sim_members(sim, 0));
}

/* Run until node 0 has a later layout than `epoch`, with a change under way. */
static void
await_change(struct sim *sim, uint64_t epoch)
{
    for (uint32_t i = 0; i < LONG_MS && epoch_of(sim) == epoch; i++)
        (void)sim_run_for(sim, 1);
    cr_assert(members_layout(sim_members(sim, 0))->current != NULL);
}

/* Virtual time stands still while a node works, so only pauses count here. */
FULL_CASE(topology, a_leaving_node_frees_its_keys_without_pauses)
{
    enum { BATCHES = 200, BATCH_KEYS = 500 };
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint32_t freeing_ms = 0;

    for (uint32_t i = 0; i < BATCHES; i++) {
        char line[128];

        (void)snprintf(line, sizeof(line),
                       "EVAL \"for i=1,%d do redis.call('SET',KEYS[1]..i,1) "
                       "end\" 1 {%u}",
                       BATCH_KEYS, i);
        SAYS(sim, 0, line, "$-1\r\n");
    }
    APPLIES(sim, 0, "LEAVE node3:6379");
    for (uint32_t ms = 0; ms < LONG_MS && !sim->nodes[3].is_down; ms++) {
        uint64_t keys = store_count(sim_store(sim, 3), 0);

        freeing_ms += keys > 0 && keys < BATCHES * BATCH_KEYS * 2 / 3;
        (void)sim_run_for(sim, 1);
    }
    cr_assert(sim->nodes[3].is_down && store_count(sim_store(sim, 3), 0) == 0);
    cr_assert(freeing_ms < TICK_MS / 2, "%u ms", freeing_ms);
    ends_with(sim, 3);
}

CASE(topology, half_the_ring_leaves_under_load)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 6, NULL);
    struct crowd crowd;

    crowd_start(&crowd, sim, 3);
    APPLIES(sim, 4, "LEAVE node3:6379 node4:6379 node5:16379");
    becomes_quiet(sim, 3, QUIET_MS);
    cr_assert(eq(u32, crowd.history.refused + crowd.history.unknown, 0));
    crowd_end(&crowd, 3, false);
    cr_assert(sim->nodes[3].is_down && sim->nodes[4].is_down &&
              sim->nodes[5].is_down);
    ends_with(sim, 3);
}

CASE(topology, the_ring_votes_on_every_join)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    uint32_t i;

    cr_assert(members_layout(sim_members(sim, 0))->count == 3);
    for (i = 3; i < 6; i++)
        sim_start(sim, i);
    becomes_quiet(sim, 6, QUIET_MS);
    cr_assert(members_layout(sim_members(sim, 0))->count == 6);
    ends_with(sim, 6);
}

CASE(topology, unsafe_and_malformed_changes_are_refused)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint64_t epoch = epoch_of(sim);

    REJECTS(sim, 0, "LEAVE 1 2", "2 of 3 copies");
    REJECTS(sim, 0, "FORCE LEAVE 1 2 3 4", "no node would be left");
    REJECTS(sim, 0, "FORCE REMOVE 2", "is up");
    REJECTS(sim, 0, "REPLACE 2 2", "named twice");
    REJECTS(sim, 0, "REPLICAS 4", "no longer overlap");
    REJECTS(sim, 0, "REPLICAS nowhere:3", "no node would be left");
    REJECTS(sim, 0, "REPLICAS 9", "from 1 to 8");
    REJECTS(sim, 0, "PROMOTE 1", "not a spare");
    REJECTS(sim, 0, "WEIGHT 1 0", "weight must be");
    REJECTS(sim, 0, "LEAVE 9", "is not the number");
    REJECTS(sim, 0, "CANCEL", "no change");
    REJECTS(sim, 0, "LEAVE", "syntax");
    REJECTS(sim, 0, "FORCE", "syntax");
    expect(sim, 0, "KULA.TOPOLOGY PLAN LEAVE 1", "slots_after");
    sim_crash(sim, 3, false);
    (void)sim_run_for(sim, DETECTED_MS);
    REJECTS(sim, 0, "LEAVE node3:6379", "use remove");
    REJECTS(sim, 0, "LEAVE node2:6379", "start or remove it first");
    cr_assert(epoch_of(sim) == epoch);
    sim_start(sim, 3);
    ends_with(sim, 4);
}

CASE(topology, every_node_restarts_empty_in_turn)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    uint32_t i;

    for (i = 0; i < 6; i++) {
        restart(sim, i % 3, true);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    ends_with(sim, 3);
}

CASE(topology, a_replacement_dies_and_is_replaced)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    int64_t lived_ms;

    for (lived_ms = 500; lived_ms < 5000; lived_ms += 500) {
        restart(sim, 2, true);
        (void)sim_run_for(sim, lived_ms);
        restart(sim, 2, true);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    ends_with(sim, 3);
}

CASE(topology, a_name_identifies_a_node_at_a_new_address)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    uint32_t slots;

    configure(sim, 3, SETTING_NODE_NAME, "cache-3");
    configure(sim, 4, SETTING_NODE_NAME, "cache-3");
    sim_start(sim, 4);
    (void)sim_run_for(sim, DETECTED_MS);
    slots = slots_of(sim, 4);
    sim_crash(sim, 4, true);
    sim_start(sim, 3);
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(slots > 0 && slots_of(sim, 3) == slots);
    /* While its namesake lives, a node is just one more member. */
    sim_wipe(sim, 4);
    sim_start(sim, 4);
    ends_with(sim, 5);
}

CASE(topology, removal_ends_the_wait_for_a_dead_owner)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 4, NULL);

    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, DETECTED_MS);
    restart(sim, 2, false); /* its copies are partial now */
    (void)sim_run_for(sim, DETECTED_MS);
    APPLIES(sim, 0, "REMOVE node3:6379");
    becomes_quiet(sim, 3, QUIET_MS);
    sim_start(sim, 3);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(sim->nodes[3].is_down);
    ends_with(sim, 3);
}

CASE(topology, replace_after_waits_for_enough_nodes_and_uses_a_spare)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint64_t epoch = epoch_of(sim);

    sim_set_setting(sim, SETTING_REPLACE_AFTER, "20");
    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, 15000);
    cr_assert(epoch_of(sim) == epoch);
    becomes_quiet(sim, 3, QUIET_MS);
    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(members_layout(sim_members(sim, 0))->count == 3);
    configure(sim, 4, SETTING_RING_ROLE, "spare");
    sim_start(sim, 4);
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(members_layout(sim_members(sim, 0))->count == 3);
    cr_assert(eq(u64, store_count(sim_store(sim, 4), 0), KEYS));
    sim_free(sim);
}

CASE(topology, the_sides_of_a_partition_keep_each_other)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 5, NULL);

    sim_set_setting(sim, SETTING_REPLACE_AFTER, "5");
    sim_partition(sim, 0x07, 0x18);
    (void)sim_run_for(sim, LONG_MS);
    REJECTS(sim, 3, "REMOVE node0:6379", "majority");
    REJECTS(sim, 0, "REMOVE node3:6379", "only copies");
    sim_heal(sim);
    ends_with(sim, 5);
}

CASE(topology, self_healing_removes_no_node_that_may_hold_the_last_copies)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 5, NULL);
    uint64_t epoch = epoch_of(sim);

    sim_set_setting(sim, SETTING_REPLACE_AFTER, "5");
    sim_crash(sim, 4, true);
    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, 3 * LONG_MS);
    cr_assert(epoch_of(sim) == epoch);
    REJECTS(sim, 0, "REMOVE node3:6379 node4:6379", "only copies");
    APPLIES(sim, 0, "FORCE REMOVE node3:6379 node4:6379");
    ends_with(sim, 3);
}

CASE(topology, removing_a_dead_node_needs_free_memory)
{
    struct sim_ring ring = {
        .replicas = 1, .read_quorum = 1, .write_quorum = 1, .vnodes = 16};
    struct sim *sim = filled_ring(&ring, 3, NULL);
    char line[64];
    uint32_t i;

    for (i = 0; i < 3; i++)
        configure(sim, i, SETTING_MAXMEMORY_POLICY, "noeviction");
    for (i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SETRANGE large:%u 100000 x", i);
        SAYS(sim, 0, line, ":100001\r\n");
    }
    for (i = 0; i < 3; i++)
        configure(sim, i, SETTING_MAXMEMORY, "9mb");
    sim_set_setting(sim, SETTING_REPLACE_AFTER, "5");
    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, LONG_MS);
    REJECTS(sim, 0, "REMOVE node2:6379", "has room for");
    /* An empty successor adds nothing to the others. */
    sim_wipe(sim, 2);
    sim_start(sim, 2);
    becomes_quiet(sim, 3, QUIET_MS);
    sim_free(sim);
}

CASE(topology, a_plan_says_how_much_a_cache_will_evict)
{
    struct sim_ring ring = {.replicas = 1, .read_quorum = 1, .write_quorum = 1};
    struct sim *sim = filled_ring(&ring, 2, NULL);
    const char *plan = "KULA.TOPOLOGY PLAN LEAVE node1:6379", *warning;
    uint64_t before, evicted;
    char line[64];
    long percent;

    for (uint32_t node = 0; node < 2; node++)
        store_limit(sim_store(sim, node), 16 << 20, POLICY_ALLKEYS_LRU);
    sim_set_setting(sim, SETTING_MAXMEMORY, "16mb");
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(strstr(sim_call(sim, 0, plan), "will evict") == NULL);
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SETRANGE large:%u 50000 x", i);
        SAYS(sim, 0, line, ":50001\r\n");
    }
    (void)sim_run_for(sim, DETECTED_MS);
    before =
        store_count(sim_store(sim, 0), 0) + store_count(sim_store(sim, 1), 0);
    warning = strstr(sim_call(sim, 0, plan), "will evict about ");
    cr_assert(warning != NULL);
    percent = strtol(warning + strlen("will evict about "), NULL, 10);
    APPLIES(sim, 0, "LEAVE node1:6379");
    becomes_quiet(sim, 1, QUIET_MS);
    evicted = before - store_count(sim_store(sim, 0), 0);
    cr_assert(labs(percent - (long)(100 * evicted / before)) <= 10,
              "%ld %% planned, %lu of %lu evicted", percent, evicted, before);
    sim_free(sim);
}

CASE(topology, force_does_not_skip_the_vote_in_a_brief_partition)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint64_t epoch = epoch_of(sim);

    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, LONG_MS);
    sim_partition(sim, 0x03, 0x04);
    (void)sim_run_for(sim, DETECTED_MS);
    REJECTS(sim, 0, "FORCE REMOVE node3:6379", "only be a brief partition");
    sim_heal(sim);
    (void)sim_run_for(sim, DETECTED_MS);
    APPLIES(sim, 0, "FORCE REMOVE node3:6379");
    await_change(sim, epoch);
    cr_assert(epoch_of(sim) == epoch + 1);
    ends_with(sim, 3);
}

CASE(topology, a_forced_removal_recovers_from_a_lost_majority)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 3, NULL);

    restart(sim, 1, true);
    restart(sim, 2, true);
    (void)sim_run_for(sim, LONG_MS);
    REJECTS(sim, 0, "REMOVE node1:6379 node2:6379", "majority");
    REJECTS(sim, 0, "FORCE REMOVE node1:6379", "all lost members");
    APPLIES(sim, 0, "FORCE REMOVE node1:6379 node2:6379");
    ends_with(sim, 3);
}

CASE(topology, a_change_survives_a_restart_of_all_nodes)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 5, &QUICK);
    uint64_t epoch = epoch_of(sim);
    uint32_t i;

    APPLIES(sim, 0, "LEAVE node3:6379 node4:6379");
    await_change(sim, epoch);
    for (i = 0; i < 5; i++)
        restart(sim, i, false);
    ends_with(sim, 3);
}

CASE(topology, removal_finishes_although_values_were_lost)
{
    struct sim_ring ring = {.replicas = 1, .read_quorum = 1, .write_quorum = 1};
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint64_t lost = store_count(sim_store(sim, 3), 0);
    char size[32];

    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, DETECTED_MS);
    APPLIES(sim, 0, "FORCE REMOVE node3:6379");
    is_equal(sim, 3);
    cr_assert(gt(u64, lost, 0));
    (void)snprintf(size, sizeof(size), ":%u\r\n", (unsigned)(KEYS - lost));
    SAYS(sim, 0, "DBSIZE", size);
    set_keys(sim, 1, KEYS, "v");
    ends_with(sim, 3);
}

/* The map has two owners for each key, while its set still has three. */
CASE(topology, transactions_go_on_while_a_change_waits_for_a_dead_owner)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 4, NULL);

    sim_crash(sim, 3, true);
    APPLIES(sim, 0, "FORCE REPLICAS 2");
    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "MSETNX a%u 1 b%u 1", i, i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    sim_free(sim);
}

/* The new sets could not elect a primary, so the old ones must go on. */
CASE(topology, a_smaller_write_quorum_waits_for_a_dead_owner)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 3, NULL);

    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, DETECTED_MS);
    sim_set_setting(sim, SETTING_WRITE_QUORUM, "1");
    (void)sim_run_for(sim, DETECTED_MS);
    set_keys(sim, 1, KEYS, "v");
    sim_start(sim, 2);
    becomes_quiet(sim, 3, QUIET_MS);
    cr_assert(members_layout(sim_members(sim, 0))->sets->sets[0].quorum == 1);
    ends_with(sim, 3);
}

CASE(topology, values_with_one_copy_survive_overlapping_changes)
{
    struct sim_ring ring = SLOPPY;
    int64_t gap_ms;

    ring.lean_least = 1;
    for (gap_ms = 300; gap_ms < 2500; gap_ms += is_full_run() ? 400 : 1200) {
        struct sim *sim = filled_ring(&ring, 6, NULL);

        SAYS(sim, 0, "KULA.PREFIX SET key n 1", "+OK\r\n");
        (void)sim_run_for(sim, DETECTED_MS);
        APPLIES(sim, 0, "LEAVE node4:6379 node5:6379");
        (void)sim_run_for(sim, gap_ms);
        APPLIES(sim, 0, "LEAVE node3:6379");
        ends_with(sim, 3);
    }
}

CASE(topology, cancel_restores_the_placement)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    uint64_t epoch = epoch_of(sim);
    uint32_t slots = slots_of(sim, 3);

    APPLIES(sim, 0, "LEAVE node3:6379");
    await_change(sim, epoch);
    APPLIES(sim, 0, "CANCEL");
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(eq(u32, slots_of(sim, 3), slots));
    ends_with(sim, 4);
}

CASE(topology, replicas_go_down_and_up_under_load)
{
    struct sim_ring ring = STRICT;
    struct sim *sim = filled_ring(&ring, 4, NULL);
    struct crowd crowd;

    crowd_start(&crowd, sim, 4);
    APPLIES(sim, 0, "REPLICAS 1");
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(ring_map_copies(ring_view_map(sim_ring_view(sim, 1))) == 1);
    sim_set_setting(sim, SETTING_WRITE_QUORUM, "3");
    (void)sim_run_for(sim, 1000);
    APPLIES(sim, 0, "REPLICAS 4");
    becomes_quiet(sim, 4, QUIET_MS);
    crowd_end(&crowd, 4, false);
    restart(sim, 1, false);
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(ring_map_copies(ring_view_map(sim_ring_view(sim, 1))) == 4);
    ends_with(sim, 4);
}

CASE(topology, a_spare_holds_slots_only_while_promoted)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 3, NULL);

    configure(sim, 3, SETTING_RING_ROLE, "spare");
    sim_start(sim, 3);
    becomes_quiet(sim, 4, QUIET_MS);
    restart(sim, 3, false);
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(slots_of(sim, 3) == 0);
    APPLIES(sim, 0, "PROMOTE 4");
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(store_count(sim_store(sim, 3), 0) > 0);
    APPLIES(sim, 0, "RETIRE 4");
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(store_count(sim_store(sim, 3), 0) == 0);
    ends_with(sim, 4);
}

/* Return true if the node has voted for the next generation of sets. */
static bool
has_accepted_a_generation(struct sim *sim, uint32_t node)
{
    struct layout *layout =
        layout_decode(buf_bytes(&members_vote(sim_members(sim, node))->value),
                      store_slot_count(sim_store(sim, node)));
    bool is_generation = layout != NULL && layout->sets_before != NULL;

    layout_free(layout);
    return is_generation;
}

/* The primary leaves. It seals its set while the other owners are cut off and
 * fork, so it cannot log their write. Return true if its repairs then removed
 * the key from both at once; it dies at that moment. */
static bool
heal_into_a_sealed_set(int64_t partition_ms)
{
    struct sim_ring ring = {.replicas = 3, .read_quorum = 1, .write_quorum = 1};
    struct sim *sim = filled_ring(&ring, 3, NULL);
    uint32_t owners[3], forks;
    bool is_removed = false;
    char line[64];

    for (uint32_t i = 3; i < 5; i++) { /* they keep the majority */
        configure(sim, i, SETTING_RING_ROLE, "spare");
        sim_start(sim, i);
    }
    becomes_quiet(sim, 5, QUIET_MS);
    owners_of(sim, 5, "k", owners);
    forks = 1u << owners[1] | 1u << owners[2];
    (void)snprintf(line, sizeof(line),
                   "KULA.TOPOLOGY APPLY FORCE LEAVE node%u:6379", owners[0]);
    expect(sim, 3, line, "slots_after");
    while (!has_accepted_a_generation(sim, owners[0])) {
        cr_assert(sim_now_ms(sim) < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    sim_partition(sim, forks, 0x1f & ~forks);
    (void)sim_run_for(sim, partition_ms);
    cr_assert_str_eq(sim_call_on(sim, owners[1], 0, "KULA.QUORUM W 2"),
                     "+OK\r\n");
    cr_assert_str_eq(sim_call_on(sim, owners[1], 0, "SET k v"), "+OK\r\n");
    for (uint32_t i = 1; i < 3; i++)
        sim_slow(sim, owners[0], owners[i], 200);
    sim_heal(sim);
    for (uint32_t i = 0; i < DETECTED_MS && !is_removed; i++) {
        (void)sim_run_for(sim, 1);
        is_removed = store_count(sim_store(sim, owners[1]), 0) == KEYS &&
                     store_count(sim_store(sim, owners[2]), 0) == KEYS;
    }
    if (is_removed) restart(sim, owners[0], false);
    SAYS_SOON(sim, owners[1], "GET k", "$1\r\nv\r\n");
    sim_free(sim);
    return is_removed;
}

CASE(topology, a_write_keeps_its_copies_when_it_meets_a_sealed_primary)
{
    uint32_t crashes = 0;

    for (int64_t ms = DETECTED_MS; ms < DETECTED_MS + 1000; ms += 250)
        crashes += heal_into_a_sealed_set(ms);
    cr_assert(gt(u32, crashes, 0));
}

/* The autoscaler could otherwise take the newcomer for a spare. */
CASE(topology, a_successor_cannot_be_promoted_before_it_replaces)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    struct member_view view;

    restart(sim, 2, true);
    while (!members_by_number(sim_members(sim, 0), 4, &view) &&
           sim_now_ms(sim) < UP_MS)
        (void)sim_run_for(sim, 10);
    REJECTS(sim, 0, "PROMOTE 4", "is about to replace");
    ends_with(sim, 3);
}

CASE(topology, resetstat_does_not_inflate_the_gossiped_request_rate)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim = filled_ring(&ring, 3, NULL);
    struct members *members = sim_members(sim, 0);
    struct member_view view;
    uint32_t i;

    (void)sim_run_for(sim, 2000);
    SAYS(sim, 0, "CONFIG RESETSTAT", "+OK\r\n");
    for (i = 0; i < 20; i++) {
        (void)sim_run_for(sim, 100);
        cr_assert(
            members_by_number(members, members_self_number(members), &view));
        cr_assert(lt(u64, view.extras->gauges[SCALE_OPS], 10));
    }
    sim_free(sim);
}

CASE(topology, a_slow_join_changes_the_map_ever_less_often)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;
    uint64_t hash = 0;
    uint32_t maps = 0, i;

    ring.started = ring.seeds = 1;
    sim = sim_new(&(struct sim_config){
        .seed = 1, .nodes = 2, .slots = 16384, .ring = &ring});
    becomes_quiet(sim, 1, UP_MS);
    sim_slow(sim, 0, 1, 200);
    sim_start(sim, 1);
    for (i = 0; i < 300; i++) {
        uint64_t now = ring_map_hash(ring_view_map(sim_ring_view(sim, 0)));

        maps += now != hash;
        hash = now;
        (void)sim_run_for(sim, 100);
    }
    cr_assert(le(u32, maps, 10));
    becomes_quiet(sim, 2, UP_MS);
    sim_free(sim);
}

CASE(topology, a_spare_does_not_found_the_ring)
{
    struct sim *sim =
        sim_new(&(struct sim_config){.seed = 2, .nodes = 6, .ring = &SLOPPY});
    uint32_t i;

    for (i = 1; i < 6; i++) {
        configure(sim, i, SETTING_RING_ROLE, "spare");
        restart(sim, i, true);
    }
    becomes_quiet(sim, 6, UP_MS);
    for (i = 1; i < 6; i++)
        cr_assert(slots_of(sim, i) == 0);
    sim_free(sim);
}

/* Node 0 has `weight`, the others 1. Nobody is 10 % above its share. */
static void
is_balanced(struct sim *sim, uint32_t nodes, double weight)
{
    double unit = 3.0 * sim->config.slots / (nodes - 1 + weight);
    uint32_t i;

    becomes_quiet(sim, nodes, QUIET_MS);
    for (i = 0; i < nodes; i++) {
        double share = slots_of(sim, i) / unit / (i == 0 ? weight : 1);

        cr_assert(share < 1.1 && share > 0.85, "node %u of %u, weight %g: %g",
                  i, nodes, weight, share);
    }
}

FULL_CASE(topology, slots_follow_the_weights)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;

    ring.vnodes = 64;
    sim = sim_new(&(struct sim_config){
        .seed = 1, .nodes = 7, .slots = 2048, .ring = &ring});
    is_balanced(sim, 7, 1);
    APPLIES(sim, 0, "WEIGHT node0:6379 2");
    is_balanced(sim, 7, 2);
    APPLIES(sim, 0, "WEIGHT node0:6379 0.5");
    is_balanced(sim, 7, 0.5);
    APPLIES(sim, 0, "LEAVE node5:6379 node6:6379");
    is_balanced(sim, 5, 0.5);
    sim_free(sim);
}

CASE(topology, nodes_that_start_together_get_equal_shares)
{
    struct sim_ring ring = SLOPPY;
    struct sim_config config = {.nodes = 7, .slots = 1024, .ring = &ring};
    uint32_t most = 3 * config.slots / config.nodes * 103 / 100, i;

    ring.vnodes = 64;
    ring.net_delay_ms = 30;
    for (config.seed = 4; config.seed <= (is_full_run() ? 6 : 4);
         config.seed++) {
        struct sim *sim = sim_new(&config);

        becomes_quiet(sim, config.nodes, UP_MS);
        for (i = 0; i < config.nodes; i++)
            cr_assert(le(u32, slots_of(sim, i), most));
        sim_free(sim);
    }
}

/* Its seals may have got out, and then requests wait for that layout. */
CASE(topology, a_dead_proposers_layout_arrives_before_requests_time_out)
{
    enum { TIMEOUT_MS = 1000 };

    for (uint32_t is_silent = 0; is_silent < 2; is_silent++) {
        struct sim *sim = ring_with_spares(4, 3, 1);
        uint64_t old = epoch_of(sim);
        uint32_t leader = 0;

        while (members_self_number(sim_members(sim, leader)) != 1)
            leader++;
        set_keys(sim, 0, 20, "v");
        for (uint32_t i = 1; i < 4; i++)
            sim_slow(sim, leader, (leader + i) % 4, 5);
        sim_start(sim, 3);
        for (uint32_t ms = 0; members_epoch(sim_members(sim, leader)) == old;
             ms++) {
            cr_assert(ms < LONG_MS);
            (void)sim_run_for(sim, 1);
        }
        if (is_silent) sim_partition(sim, 1U << leader, 15 ^ 1U << leader);
        for (uint32_t i = 1; i < 4; i++) {
            cr_assert(members_epoch(sim_members(sim, (leader + i) % 4)) == old);
            sim_reset_between(sim, leader, (leader + i) % 4);
        }
        sim_crash(sim, leader, is_silent);
        (void)sim_run_for(sim, TIMEOUT_MS);
        for (uint32_t i = 1; i < 4; i++)
            cr_expect(members_epoch(sim_members(sim, (leader + i) % 4)) > old,
                      "silent: %u", is_silent);
        has_keys(sim, (leader + 1) % 3, 20, "v");
        sim_free(sim);
    }
}
