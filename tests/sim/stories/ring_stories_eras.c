/*
 * Rings that many members have left: what those cost, and how their numbers are
 * used again.
 */
#include "sim/stories/story.h"

#include "cluster/member/inside.h"
#include "node/inside.h"
#include "sim/inside.h"

#include <stdio.h>

enum { NODES = 6, KEYS = 50, STEP_MS = 50, LONG_MS = 60000 };

#define AWAIT(sim, most_ms, condition)                                         \
    for (int64_t until_ms = sim_now_ms(sim) + (most_ms); !(condition);         \
         (void)sim_run_for(sim, STEP_MS))                                      \
    cr_assert(sim_now_ms(sim) < until_ms, "never: %s", #condition)

/* Only one may exist at a time. */
static struct sim *
ring_of_three(bool frees_numbers, uint64_t seed)
{
    static struct sim_ring ring;

    ring = SLOPPY;
    ring.started = ring.seeds = 3;
    ring.frees_numbers = frees_numbers;
    return ring_with_logs(&ring, NODES, seed, &QUICK);
}

static uint32_t
era_of(struct sim *sim, uint32_t node)
{
    return members_era(sim_members(sim, node));
}

static uint32_t
number_of(struct sim *sim, uint32_t node)
{
    return members_self_number(sim_members(sim, node));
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
apply(struct sim *sim, uint32_t node, const char *change, uint32_t subject)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s node%u:6379",
                   change, subject);
    AWAIT(sim, LONG_MS, says(sim, node, line, "slots_after"));
}

static void
join(struct sim *sim, uint32_t node)
{
    sim_start(sim, node);
    becomes_quiet(sim, node + 1, QUIET_MS);
}

static void
leave(struct sim *sim, uint32_t last)
{
    apply(sim, 0, "LEAVE", last);
    AWAIT(sim, LONG_MS, is_removed(sim, last));
    sim_crash(sim, last, false);
    sim_wipe(sim, last);
    becomes_quiet(sim, last, QUIET_MS);
}

/* Remove the last node while it is down, so its files know nothing of that. */
static struct sim_files *
lose(struct sim *sim, uint32_t last)
{
    sim_crash(sim, last, false);
    apply(sim, 0, "REMOVE", last);
    becomes_quiet(sim, last, QUIET_MS);
    return sim_take_files(sim, last);
}

static void
await_era(struct sim *sim, uint32_t nodes, uint32_t era)
{
    for (uint32_t i = 0; i < nodes; i++)
        AWAIT(sim, LONG_MS, era_of(sim, i) == era);
}

/* Give a ring of three the rows and the layout that departures leave. */
static void
add_departures(struct sim *sim, uint32_t count)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct members *members = sim_members(sim, i);
        struct layout *next = layout_copy(members_layout(members));
        struct rng ids = {1};

        ring_enter(&sim_node(sim, i)->workers[0]);
        for (uint32_t number = 4; number < 4 + count; number++) {
            struct facts_record record = {.is_removed = true, .number = number};
            uint64_t id[2] = {rng_next(&ids), rng_next(&ids)};

            memcpy(record.id.bytes, id, sizeof(id));
            cr_assert(facts_merge(members, &record, 0));
            rumour_set(members, &rows_find(members, &record.id)->spread, 0);
            layout_remove(next, number);
        }
        next->epoch++;
        members_commit(members, next);
        ring_leave(&sim_node(sim, i)->workers[0]);
    }
}

static enum member_health
health_of(struct sim *sim, uint32_t seen_from, uint32_t number)
{
    struct member_view view;

    cr_assert(members_by_number(sim_members(sim, seen_from), number, &view));
    return view.health;
}

CASE(eras, departed_members_are_no_peers_and_in_no_report)
{
    struct sim *sim = ring_of_three(false, 1);

    join(sim, 3);
    join(sim, 4);
    leave(sim, 4);
    leave(sim, 3);
    (void)sim_run_for(sim, LONG_MS);
    for (uint32_t i = 0; i < 3; i++) {
        const struct node *node = sim_node(sim, i);

        cr_assert(eq(u32, node->workers[0].bus->peer_count, 2));
        cr_assert(lt(i64, node->ring->sets_forks_ms, sim_now_ms(sim)));
    }
    cr_assert(!says(sim, 0, "KULA.NODES", "removed"));
    cr_assert(says(sim, 0, "INFO ring", "ring_nodes_removed:2\r\n"));
    cr_assert(eq(u32, era_of(sim, 0), 0));
    sim_free(sim);
}

CASE(eras, departed_members_do_not_slow_the_news_of_a_death)
{
    struct sim *sim = ring_of_three(false, 2);
    uint32_t number = number_of(sim, 2);

    add_departures(sim, 3000);
    (void)sim_run_for(sim, 1000);
    sim_crash(sim, 2, true);
    AWAIT(sim, 5500,
          health_of(sim, 0, number) == MEMBER_DOWN &&
              health_of(sim, 1, number) == MEMBER_DOWN);
    sim_free(sim);
}

CASE(eras, numbers_are_freed_only_beyond_the_limit)
{
    struct sim *sim = ring_of_three(false, 3);

    add_departures(sim, MEMBER_REMOVED_MAX);
    (void)sim_run_for(sim, LONG_MS / 2);
    cr_assert(eq(u32, era_of(sim, 0), 0));
    sim_free(sim);
    sim = ring_of_three(false, 3);
    (void)sim_run_for(sim, 5000);
    add_departures(sim, MEMBER_REMOVED_MAX + 1);
    await_era(sim, 3, 1);
    cr_assert(eq(u32, members_count(sim_members(sim, 1)), 3));
    sim_free(sim);
}

CASE(eras, a_full_ring_takes_the_node_that_has_waited)
{
    struct sim *sim = ring_of_three(false, 4);

    set_keys(sim, 0, KEYS, "v");
    add_departures(sim, MEMBER_MAX - 3);
    join(sim, 3);
    cr_assert(eq(u32, number_of(sim, 3), 4));
    has_keys(sim, 3, KEYS, "v");
    sim_free(sim);
}

CASE(eras, a_member_that_is_down_delays_freeing_and_keeps_its_place)
{
    struct sim *sim = ring_of_three(true, 5);

    join(sim, 3);
    leave(sim, 3);
    sim_crash(sim, 2, false);
    (void)sim_run_for(sim, LONG_MS);
    cr_assert(eq(u32, era_of(sim, 0), 0));
    sim_start(sim, 2);
    await_era(sim, 3, 1);
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(eras, a_ring_of_one_frees_numbers_and_restarts)
{
    struct sim *sim = ring_of_three(true, 6);

    set_keys(sim, 0, KEYS, "v");
    for (uint32_t last = 2; last > 0; last--) {
        apply(sim, 0, "FORCE LEAVE", last);
        AWAIT(sim, LONG_MS, is_removed(sim, last));
        sim_crash(sim, last, false);
    }
    await_era(sim, 1, 1);
    sim_crash(sim, 0, false);
    sim_start(sim, 0);
    SAYS_SOON(sim, 0, "SET k v", "+OK\r\n");
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

/* Node 4 returns with the files of a member whose number node 3 holds now. Its
 * settings are later than the ring's, as if it had run on for a while. */
CASE(eras, a_forgotten_node_exits_and_changes_nothing)
{
    struct sim *sim = ring_of_three(true, 7);
    struct sim_files *files;
    uint64_t epoch;

    join(sim, 3);
    set_keys(sim, 0, KEYS, "v");
    files = lose(sim, 3);
    await_era(sim, 3, 1);
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    join(sim, 3);
    cr_assert(eq(u32, number_of(sim, 3), 4));
    epoch = members_epoch(sim_members(sim, 0));
    sim_put_files(sim, 4, files);
    sim_partition(sim, 1U << 4, 15);
    sim_start(sim, 4);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 4, "CONFIG SET replace-after 77", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    sim_heal(sim);
    AWAIT(sim, 5000, is_removed(sim, 4));
    cr_assert(eq(u32, era_of(sim, 4), 0));
    (void)sim_run_for(sim, 5000);
    sim_crash(sim, 4, false);
    is_equal(sim, 4);
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    cr_assert(!says(sim, 0, "CONFIG GET replace-after", "77"));
    cr_assert(eq(u64, members_epoch(sim_members(sim, 0)), epoch));
    cr_assert(eq(u32, members_count(sim_members(sim, 0)), 4));
    sim_free(sim);
}

/* Give the node a layout that outranks the ring's, and has no other member. */
static void
force_recovery(struct sim *sim, uint32_t node)
{
    struct members *members = sim_members(sim, node);
    struct layout *next = layout_copy(members_layout(members));

    next->epoch += UINT64_C(1) << 32;
    for (uint32_t number = 1; number <= 3; number++)
        layout_remove(next, number);
    ring_enter(&sim_node(sim, node)->workers[0]);
    members_commit(members, next);
    ring_leave(&sim_node(sim, node)->workers[0]);
}

CASE(eras, a_forgotten_nodes_forced_recovery_removes_no_member)
{
    struct sim *sim = ring_of_three(true, 8);
    struct sim_files *files;

    join(sim, 3);
    files = lose(sim, 3);
    await_era(sim, 3, 1);
    sim_put_files(sim, 3, files);
    sim_partition(sim, 1U << 3, 7);
    sim_start(sim, 3);
    (void)sim_run_for(sim, 1000);
    force_recovery(sim, 3);
    sim_heal(sim);
    (void)sim_run_for(sim, 10000);
    sim_crash(sim, 3, false);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(!is_removed(sim, i) && era_of(sim, i) == 1);
    is_equal(sim, 3);
    sim_free(sim);
}

/* Its layout says that number 4 is removed, which is now another node's. */
CASE(eras, a_member_from_a_snapshot_spares_the_next_holder)
{
    struct sim *sim = ring_of_three(true, 9);

    join(sim, 3);
    leave(sim, 3);
    (void)sim_run_for(sim, 1500);
    cr_assert(eq(u32, era_of(sim, 2), 0));
    sim_copy(sim, 2, 5);
    await_era(sim, 3, 1);
    join(sim, 3);
    set_keys(sim, 0, KEYS, "v");
    sim_crash(sim, 2, false);
    sim_put_files(sim, 2, sim_take_files(sim, 5));
    sim_start(sim, 2);
    is_equal(sim, 4);
    cr_assert(!is_removed(sim, 2) && !is_removed(sim, 3));
    has_keys(sim, 2, KEYS, "v");
    sim_free(sim);
}

CASE(eras, the_next_holder_does_not_inherit_primaries_off)
{
    struct sim *sim = ring_of_three(true, 10);
    struct member_view view;
    struct bytes text;

    join(sim, 3);
    cr_assert(!says(sim, 0, "KULA.TOPOLOGY PRIMARIES OFF 4", "-ERR"));
    leave(sim, 3);
    await_era(sim, 3, 1);
    join(sim, 3);
    (void)sim_run_for(sim, 2000);
    cr_assert(members_by_number(sim_members(sim, 0), 4, &view));
    cr_assert(!view.facts->is_on_probation);
    (void)members_settings(sim_members(sim, 1), &text);
    cr_assert(memmem(text.data, text.size, "primaries-4 ", 12) == NULL);
    cr_assert(!says(sim, 0, "KULA.TOPOLOGY PRIMARIES OFF 4", "-ERR"));
    AWAIT(sim, 5000, view.facts->is_on_probation);
    sim_free(sim);
}

/* A node starts at various moments before the next era begins. */
CASE(eras, a_claim_beside_the_next_era_joins_or_is_removed)
{
    struct sim *sim = ring_of_three(true, 11);
    int64_t wait_ms;

    join(sim, 3);
    leave(sim, 3);
    wait_ms = -sim_now_ms(sim);
    await_era(sim, 1, 1);
    wait_ms += sim_now_ms(sim);
    sim_free(sim);
    for (int64_t early_ms = 25; early_ms < 250; early_ms += 25) {
        sim = ring_of_three(true, 11);
        join(sim, 3);
        leave(sim, 3);
        (void)sim_run_for(sim, wait_ms - early_ms);
        sim_start(sim, 3);
        AWAIT(sim, LONG_MS, check_is_quiet(sim, 4, NULL) || is_removed(sim, 3));
        sim_free(sim);
    }
}

/* Return true if node 0 promises number 9 to a stranger's claim of this era. */
static bool
grants(struct sim *sim, uint32_t era)
{
    struct members *members = sim_members(sim, 0);
    uint32_t before = members->promise_count;
    struct buf claim = {0};

    wire_put_node_id(&claim, &members->ring);
    wire_put_varint(&claim, 9);
    wire_put_varint(&claim, era);
    ring_enter(&sim_node(sim, 0)->workers[0]);
    claim_frame(
        members, &(struct node_id){{1}},
        &(struct frame){.type = FRAME_CLAIM, .payload = buf_bytes(&claim)});
    ring_leave(&sim_node(sim, 0)->workers[0]);
    buf_deinit(&claim);
    return members->promise_count > before;
}

CASE(eras, a_voter_grants_only_a_claim_of_its_own_era)
{
    struct sim *sim = ring_of_three(true, 12);

    join(sim, 3);
    leave(sim, 3);
    await_era(sim, 3, 1);
    cr_assert(!grants(sim, 0));
    cr_assert(!grants(sim, 2));
    cr_assert(grants(sim, 1));
    sim_free(sim);
}

/* The founder leaves, and a new node gets its number. */
CASE(eras, a_reused_number_brings_no_seniority)
{
    struct sim *sim = ring_of_three(true, 13);
    uint32_t first = 0, other;
    const char *event;

    join(sim, 3);
    while (number_of(sim, first) != 1)
        first++;
    other = (first + 1) % 3;
    apply(sim, other, "LEAVE", first);
    AWAIT(sim, LONG_MS, is_removed(sim, first));
    sim_crash(sim, first, false);
    sim_wipe(sim, first);
    AWAIT(sim, LONG_MS, era_of(sim, other) == 1);
    sim_start(sim, first);
    becomes_quiet(sim, 4, QUIET_MS);
    cr_assert(eq(u32, number_of(sim, first), 1));
    (void)sim_run_for(sim, 5000);
    for (uint32_t i = 0; i < 4; i++)
        cr_assert(says(sim, i, "KULA.SCALE", "leader\r\n:2\r\n"));
    /* The leader of changes records a join, with its number in the id. */
    join(sim, 4);
    event = strstr(sim_call(sim, other, "KULA.EVENTS"), "node 5 began to join");
    cr_assert(event != NULL && strstr(event, "-2-00\r\n") != NULL);
    cr_assert(strstr(event, "-1-00\r\n") == NULL);
    sim_free(sim);
}
