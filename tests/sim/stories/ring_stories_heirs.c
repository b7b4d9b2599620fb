/*
 * replace-lost-majority: nodes without logs return empty at their addresses.
 */
#include "sim/stories/story.h"

#include "cluster/member/inside.h"
#include "node/inside.h"

#include <stdio.h>

#define OK "+OK\r\n"

enum { KEYS = 30, STEP_MS = 20, WAIT_MS = 30000, LONG_MS = 60000 };

#define AWAIT(sim, most_ms, condition)                                         \
    for (int64_t until_ms = sim_now_ms(sim) + (most_ms); !(condition);         \
         (void)sim_run_for(sim, STEP_MS))                                      \
    cr_assert(sim_now_ms(sim) < until_ms, "never: %s", #condition)

/* The first three nodes are the seeds. Only one ring may exist at a time. */
static struct sim *
ring_of_pods(uint32_t nodes, uint32_t started)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = SLOPPY;
    ring.seeds = 3;
    ring.started = started;
    sim = ring_of(&ring, nodes, 1);
    sim_set_setting(sim, SETTING_REPLACE_LOST_MAJORITY, "yes");
    set_keys(sim, 0, KEYS, "v");
    (void)sim_run_for(sim, 1000);
    return sim;
}

static void
lose(struct sim *sim, uint32_t node)
{
    sim_crash(sim, node, true);
    sim_wipe(sim, node);
}

static void
start(struct sim *sim, uint32_t node, uint32_t expected)
{
    sim_start(sim, node);
    sim_members(sim, node)->bootstrap_expect = expected;
}

/* Nodes 1 and 2 return empty. */
static void
replace_two(struct sim *sim)
{
    for (uint32_t node = 1; node < 3; node++)
        lose(sim, node);
    for (uint32_t node = 1; node < 3; node++)
        start(sim, node, 3);
}

static bool
has_forced(struct sim *sim, uint32_t node)
{
    return members_epoch(sim_members(sim, node)) >> 32 != 0;
}

static bool
is_removed(struct sim *sim, uint32_t node)
{
    return members_self_is_removed(sim_members(sim, node));
}

static bool
says(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    return strstr(sim_call(sim, node, line), part) != NULL;
}

static void
recovers_with_keys(struct sim *sim, uint32_t nodes)
{
    AWAIT(sim, LONG_MS, has_forced(sim, 0));
    AWAIT(sim, 10000, check_is_quiet(sim, nodes, NULL));
    has_keys(sim, nodes - 1, KEYS, "v");
    SAYS(sim, 1, "SET lock 1 NX", OK);
    sim_free(sim);
}

static void
starts_empty(struct sim *sim, uint32_t nodes)
{
    AWAIT(sim, 20000, check_is_quiet(sim, nodes, NULL));
    SAYS(sim, 1, "SET lock 1 NX", OK);
    SAYS(sim, nodes - 1, "DBSIZE", ":1\r\n");
    sim_free(sim);
}

CASE(heirs, the_survivor_waits_ten_timeouts_and_keeps_its_keys)
{
    struct sim *sim = ring_of_pods(3, 3);

    replace_two(sim);
    (void)sim_run_for(sim, WAIT_MS - 2000);
    cr_assert(!has_forced(sim, 0));
    cr_assert(says(sim, 0, "KULA.STATUS", "await-recovery"));
    (void)sim_run_for(sim, 3000);
    cr_assert(has_forced(sim, 0));
    recovers_with_keys(sim, 3);
}

CASE(heirs, the_advice_is_to_wait_while_they_are_known_but_not_heard)
{
    struct sim *sim = ring_of_pods(3, 3);

    replace_two(sim);
    (void)sim_run_for(sim, WAIT_MS / 2);
    for (uint32_t node = 1; node < 3; node++)
        sim_cut(sim, node, 0, true);
    sim_members(sim, 0)->heirs.count = 0;
    cr_assert(says(sim, 0, "KULA.STATUS", "await-recovery"));
    cr_assert_eq(sim_members(sim, 0)->heirs.count, 0);
    sim_heal(sim);
    recovers_with_keys(sim, 3);
}

CASE(heirs, every_missing_member_needs_one_that_lives)
{
    struct sim *sim = ring_of_pods(3, 3);

    replace_two(sim);
    (void)sim_run_for(sim, WAIT_MS - 5000);
    lose(sim, 2);
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(!has_forced(sim, 0));
    start(sim, 2, 3);
    recovers_with_keys(sim, 3);
}

CASE(heirs, nothing_happens_without_the_directive_or_with_a_log)
{
    for (uint32_t has_log = 0; has_log < 2; has_log++) {
        struct sim *sim = ring_of_pods(3, 3);

        if (has_log)
            sim_set_setting(sim, SETTING_APPENDONLY, "yes");
        else
            sim_set_setting(sim, SETTING_REPLACE_LOST_MAJORITY, "no");
        replace_two(sim);
        (void)sim_run_for(sim, LONG_MS);
        cr_assert(!has_forced(sim, 0));
        cr_assert(says(sim, 0, "KULA.STATUS", "restore-majority"));
        sim_free(sim);
    }
}

/* The second loss comes before the first heir is admitted. */
CASE(heirs, one_may_have_a_number_already)
{
    struct sim *sim = ring_of_pods(3, 3);

    lose(sim, 1);
    start(sim, 1, 3);
    AWAIT(sim, 5000, members_self_number(sim_members(sim, 1)) != 0);
    lose(sim, 2);
    start(sim, 2, 3);
    recovers_with_keys(sim, 3);
}

CASE(heirs, found_a_new_ring_if_the_survivor_dies_too)
{
    struct sim *sim = ring_of_pods(3, 3);

    replace_two(sim);
    (void)sim_run_for(sim, 10000);
    lose(sim, 0);
    start(sim, 0, 3);
    starts_empty(sim, 3);
}

CASE(heirs, one_with_a_number_exits_if_the_survivor_dies_too)
{
    struct sim *sim = ring_of_pods(3, 3);

    lose(sim, 1);
    start(sim, 1, 3);
    AWAIT(sim, 5000, members_self_number(sim_members(sim, 1)) != 0);
    for (uint32_t node = 0; node < 3; node += 2)
        lose(sim, node);
    for (uint32_t node = 0; node < 3; node += 2)
        start(sim, node, 3);
    AWAIT(sim, 10000, is_removed(sim, 1));
    lose(sim, 1);
    start(sim, 1, 3);
    starts_empty(sim, 3);
}

/* Nodes 3 to 5 hear of each other only through the seeds, which have no ring.
 */
CASE(heirs, that_are_no_seeds_forget_the_ring_too)
{
    struct sim *sim = ring_of_pods(6, 6);

    for (uint32_t node = 1; node < 6; node++)
        lose(sim, node);
    for (uint32_t node = 3; node < 6; node++)
        start(sim, node, 4);
    (void)sim_run_for(sim, 5000);
    lose(sim, 0);
    for (uint32_t node = 0; node < 3; node++)
        start(sim, node, 4);
    starts_empty(sim, 6);
}

CASE(heirs, keep_the_ring_of_a_survivor_that_is_cut_off)
{
    struct sim *sim = ring_of_pods(3, 3);

    replace_two(sim);
    (void)sim_run_for(sim, 5000);
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(members_has_ring(sim_members(sim, 1)) && !has_forced(sim, 0));
    sim_heal(sim);
    recovers_with_keys(sim, 3);
}

/* ---- a survivor that has missed writes ---- */

#define NIL "$-1\r\n"
#define OLD "$3\r\nold\r\n"

enum loss { RETURN_EMPTY, CRASH, STOP, FORCED_REMOVAL };

/* The survivor misses a DEL and a SET. Then the other two lose their data. */
static struct sim *
outlive(enum store_policy policy, bool is_primary, enum loss loss)
{
    struct sim *sim = ring_of_pods(3, 3);
    uint32_t survivor = (primary_of(sim, 0, 3, "session") + !is_primary) % 3;
    uint32_t others[2] = {(survivor + 1) % 3, (survivor + 2) % 3};
    char line[96];

    store_limit(sim_store(sim, survivor), 0, policy);
    SAYS(sim, 0, "SET session old EX 9999", OK);
    SAYS(sim, 0, "SET price old", OK);
    (void)sim_run_for(sim, 1000);
    sim_partition(sim, 1U << survivor, 7 & ~(1U << survivor));
    (void)sim_run_for(sim, 6000);
    SAYS(sim, others[0], "DEL session", ":1\r\n");
    SAYS(sim, others[0], "SET price new", OK);
    for (uint32_t i = 0; i < 2; i++) {
        if (loss == RETURN_EMPTY || loss == FORCED_REMOVAL)
            lose(sim, others[i]);
        else if (loss == CRASH)
            sim_crash(sim, others[i], false);
        else
            sim_exit(sim, others[i]);
    }
    sim_heal(sim);
    (void)snprintf(line, sizeof(line),
                   "KULA.TOPOLOGY APPLY FORCE REMOVE node%u:6379 node%u:6379",
                   others[0], others[1]);
    if (loss == FORCED_REMOVAL)
        AWAIT(sim, LONG_MS, says(sim, survivor, line, "slots_after"));
    for (uint32_t i = 0; i < 2; i++)
        start(sim, others[i], 3);
    AWAIT(sim, LONG_MS, says(sim, survivor, "SET lock 1 NX GET", "$"));
    return sim;
}

/* The first write after the recovery stays, so keys are dropped only once. */
static void
ends_with(struct sim *sim, const char *session, const char *price,
          bool has_event)
{
    SAYS_SOON(sim, 0, "GET lock", "$1\r\n1\r\n");
    SAYS(sim, 0, "GET session", session);
    is_equal(sim, 3);
    (void)sim_run_for(sim, 3000);
    for (uint32_t node = 0; node < 3; node++) {
        SAYS(sim, node, "GET session", session);
        SAYS(sim, node, "GET price", price);
        SAYS(sim, node, "GET lock", "$1\r\n1\r\n");
    }
    cr_assert(says(sim, 0, "KULA.EVENTS", "may have missed") == has_event);
    sim_free(sim);
}

CASE(heirs, a_cache_drops_what_its_survivor_cannot_prove_current)
{
    for (uint32_t is_primary = 0; is_primary < 2; is_primary++) {
        for (enum loss loss = RETURN_EMPTY; loss <= STOP; loss++)
            ends_with(outlive(POLICY_ALLKEYS_LRU, is_primary, loss), NIL, NIL,
                      true);
    }
}

CASE(heirs, protected_keys_stay_and_an_event_says_so)
{
    ends_with(outlive(POLICY_VOLATILE_LRU, false, RETURN_EMPTY), NIL, OLD,
              true);
    ends_with(outlive(POLICY_NOEVICTION, true, CRASH), OLD, OLD, true);
}

CASE(heirs, a_forced_removal_drops_nothing)
{
    ends_with(outlive(POLICY_ALLKEYS_LRU, false, FORCED_REMOVAL), OLD, OLD,
              false);
}

CASE(heirs, a_cache_that_loses_one_copy_at_a_time_keeps_its_keys)
{
    struct sim *sim = ring_of_pods(3, 3);

    for (uint32_t turn = 0; turn < 6; turn++) {
        for (uint32_t node = 0; node < 3; node++)
            store_limit(sim_store(sim, node), 0, POLICY_ALLKEYS_LRU);
        sim_crash(sim, turn % 3, false);
        if (turn >= 3) sim_wipe(sim, turn % 3);
        start(sim, turn % 3, 3);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

/* Five copies, of which two commit a write and four elect a primary. */
static struct sim *
cache_of_five(uint32_t *primary)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = SLOPPY;
    ring.replicas = 5;
    sim = ring_of(&ring, 5, 1);
    for (uint32_t node = 0; node < 5; node++)
        store_limit(sim_store(sim, node), 0, POLICY_ALLKEYS_LRU);
    SAYS(sim, 0, "SET session old", OK);
    (void)sim_run_for(sim, 1000);
    *primary = primary_of(sim, 0, 5, "session");
    return sim;
}

/* The nodes crash together, and return empty. */
static void
crash_caches(struct sim *sim, uint32_t first, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        sim_crash(sim, (first + i) % 5, false);
    sim_heal(sim);
    for (uint32_t i = 0; i < count; i++) {
        sim_start(sim, (first + i) % 5);
        store_limit(sim_store(sim, (first + i) % 5), 0, POLICY_ALLKEYS_LRU);
    }
    becomes_quiet(sim, 5, LONG_MS);
}

CASE(heirs, a_primary_with_a_surviving_follower_keeps_its_keys)
{
    for (uint32_t count = 2; count <= 3; count++) {
        uint32_t primary;
        struct sim *sim = cache_of_five(&primary);

        crash_caches(sim, primary + 1, count);
        for (uint32_t node = 0; node < 5; node++)
            SAYS(sim, node, "GET session", OLD);
        cr_assert(!says(sim, primary, "KULA.EVENTS", "may have missed"));
        sim_free(sim);
    }
}

/* Whether or not a voter of its successor survives to depose it. */
CASE(heirs, a_replaced_primary_of_five_revives_no_key)
{
    for (uint32_t count = 2; count <= 4; count++) {
        uint32_t primary;
        struct sim *sim = cache_of_five(&primary);

        sim_partition(sim, 1U << primary, 31 & ~(1U << primary));
        (void)sim_run_for(sim, 6000);
        SAYS(sim, (primary + 1) % 5, "DEL session", ":1\r\n");
        crash_caches(sim, primary + 1, count);
        for (uint32_t node = 0; node < 5; node++)
            SAYS(sim, node, "GET session", NIL);
        sim_free(sim);
    }
}

static void
commit(struct sim *sim, uint32_t node, struct layout *next)
{
    ring_enter(&sim_node(sim, node)->workers[0]);
    members_commit(sim_members(sim, node), next);
    ring_leave(&sim_node(sim, node)->workers[0]);
}

/* Cut off node 0, and let the others begin an era without it. */
static void
miss_an_era(struct sim *sim)
{
    struct layout *next = layout_copy(members_layout(sim_members(sim, 1)));

    sim_partition(sim, 1, 016);
    next->epoch++;
    next->era++;
    commit(sim, 1, next);
    (void)sim_run_for(sim, 5000);
    cr_assert(members_era(sim_members(sim, 2)) == 1 &&
              members_era(sim_members(sim, 0)) == 0);
}

/* Node 3 has taken the later era from the majority, but has got no number. */
CASE(heirs, a_later_era_that_only_an_empty_node_has_is_dropped)
{
    struct sim *sim = ring_of_pods(4, 3);

    miss_an_era(sim);
    start(sim, 3, 3);
    members_pause_claim(sim_members(sim, 3), true);
    AWAIT(sim, 5000, members_era(sim_members(sim, 3)) == 1);
    sim_heal(sim);
    sim_partition(sim, 010, 7);
    replace_two(sim);
    AWAIT(sim, LONG_MS, has_forced(sim, 0) && check_is_quiet(sim, 3, NULL));
    sim_heal(sim);
    AWAIT(sim, 20000, has_forced(sim, 3));
    members_pause_claim(sim_members(sim, 3), false);
    (void)sim_run_for(sim, 5000);
    cr_assert(!is_removed(sim, 1) && !is_removed(sim, 2));
    recovers_with_keys(sim, 4);
}

/* The old majority still runs, as after a forced deletion of its pods. */
CASE(heirs, a_recovery_outranks_an_old_side_in_a_later_era)
{
    struct sim *sim = ring_of_pods(4, 3);

    miss_an_era(sim);
    AWAIT(sim, LONG_MS,
          says(sim, 0, "KULA.TOPOLOGY APPLY FORCE REMOVE node1:6379 node2:6379",
               "slots_after"));
    sim_heal(sim);
    AWAIT(sim, 20000, is_removed(sim, 1) && is_removed(sim, 2));
    cr_assert(!is_removed(sim, 0));
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}
