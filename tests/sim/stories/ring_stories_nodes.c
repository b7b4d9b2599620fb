/*
 * Stories of nodes: joins, stand-ins, numbers, links that come and go.
 */
#include "cluster/replication/host/sets.h"
#include "sim/stories/story.h"
#include "support/scaled.h"

#include <stdio.h>

enum { MINUTE_MS = 60 * 1000 };

/* ---- the ring changes ---- */

CASE(ring_nodes, two_that_join_at_once_are_taken_in_one_by_one)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    struct crowd crowd;

    config.started = 3;
    config.seeds = 1;
    sim = ring_of(&config, 5, 202);
    set_keys(sim, 0, 100, "v");
    crowd_start(&crowd, sim, 3);
    (void)sim_run_for(sim, 500);
    sim_start(sim, 3);
    sim_start(sim, 4);
    becomes_quiet(sim, 5, QUIET_MS);
    cr_expect(crowd.history.refused == 0, "%u", crowd.history.refused);
    cr_expect(crowd.history.unknown == 0, "%u", crowd.history.unknown);
    crowd_end(&crowd, 5, true);
    has_keys(sim, 3, 100, "v");
    has_keys(sim, 4, 100, "v");
    sim_free(sim);
}

FULL_CASE(ring_nodes, a_newcomer_that_dies_stops_nobody)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    struct crowd crowd;
    uint32_t i;

    config.started = 3;
    config.seeds = 1;
    sim = ring_of(&config, 4, 202);
    set_keys(sim, 0, 100, "v");
    crowd_start(&crowd, sim, 3);
    sim_start(sim, 3);
    /* It must die before it owns slots, or two owners would be lost. */
    for (i = 0; strstr(sim_call(sim, 0, "INFO ring"), "ring_pending:0"); i++) {
        cr_assert(i < 1000);
        (void)sim_run_for(sim, 10);
    }
    (void)sim_run_for(sim, 50);
    sim_crash(sim, 3, true);
    sim_crash(sim, 1, false);
    (void)sim_run_for(sim, 2000);
    SAYS_SOON(sim, 0, "SET key:0 v0", "+OK\r\n");
    sim_start(sim, 1);
    (void)sim_run_for(sim, MINUTE_MS);
    has_keys(sim, 2, 100, "v");
    sim_start(sim, 3);
    crowd_end(&crowd, 4, false);
    has_keys(sim, 3, 100, "v");
    sim_free(sim);
}

static enum member_phase
phase_of(struct sim *sim, uint32_t node)
{
    struct members *members = sim_members(sim, node);
    struct member_view view;
    uint32_t i;

    for (i = 0; members != NULL && members_at(members, i, &view); i++)
        if (view.is_self) return view.facts->phase;
    return MEMBER_FRESH;
}

/* All that it should own would be its own at once, and be missing there. */
CASE(ring_nodes, a_newcomer_that_starts_again_is_still_a_newcomer)
{
    struct sim_ring config = STRICT;
    struct sim *sim;

    config.started = 1;
    config.seeds = 1;
    sim = ring_of(&config, 2, 214);
    set_keys(sim, 0, 100, "v");
    sim_start(sim, 1);
    while (phase_of(sim, 1) == MEMBER_FRESH)
        (void)sim_run_for(sim, 10);
    sim_crash(sim, 1, false);
    sim_start(sim, 1);
    (void)sim_run_for(sim, 200);
    cr_expect(eq(int, (int)phase_of(sim, 1), MEMBER_JOINING));
    has_keys(sim, 0, 100, "v");
    sim_crash(sim, 1, false);
    (void)sim_run_for(sim, 10 * 1000);
    SAYS(sim, 0, "SET key:0 v0", "+OK\r\n"); /* it has all, alone */
    sim_start(sim, 1);
    becomes_quiet(sim, 2, QUIET_MS);
    has_keys(sim, 1, 100, "v");
    sim_free(sim);
}

CASE(ring_nodes, those_who_join_in_two_halves_get_different_numbers)
{
    struct sim_ring config = STRICT;
    uint32_t numbers = 0, i, number;
    bool is_new;
    struct sim *sim;

    config.started = 3;
    sim = ring_of(&config, 5, 203);
    sim_partition(sim, 1u << 0 | 1u << 3, 1u << 1 | 1u << 2 | 1u << 4);
    sim_start(sim, 3);
    sim_start(sim, 4);
    (void)sim_run_for(sim, 30 * 1000);
    cr_expect(sim_members(sim, 3) == NULL ||
              members_self_number(sim_members(sim, 3)) == 0);
    cr_expect(members_self_number(sim_members(sim, 4)) != 0);
    sim_heal(sim);
    becomes_quiet(sim, 5, QUIET_MS);
    for (i = 0; i < 5; i++) {
        number = members_self_number(sim_members(sim, i));
        cr_assert(number > 0 && number < 32);
        is_new = (numbers >> number & 1) == 0;
        cr_expect(is_new, "%u twice", number);
        numbers |= 1u << number;
    }
    sim_free(sim);
}

FULL_CASE(ring_nodes, two_and_three_apart_for_long_lose_nothing)
{
    struct sim_ring config = STRICT;
    struct sim *sim;
    char line[64];
    uint32_t i;

    sim = ring_of(&config, 5, 204);
    set_keys(sim, 0, 60, "v");
    sim_partition(sim, 3u, 28u);
    (void)sim_run_for(sim, 10 * MINUTE_MS);
    for (i = 0; i < 60; i += 2) { /* what the larger half may write */
        const char *reply;

        (void)snprintf(line, sizeof(line), "SET key:%u w%u", i, i);
        reply = sim_call(sim, 3, line);
        if (reply[0] != '+') continue;
        (void)snprintf(line, sizeof(line), "SET key:%u v%u", i, i);
        SAYS_SOON(sim, 4, line, "+OK\r\n");
    }
    (void)sim_run_for(sim, 10 * MINUTE_MS);
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++)
        has_keys(sim, i, 60, "v");
    sim_free(sim);
}

/* ---- stand-ins ---- */

CASE(ring_nodes, a_copy_that_is_overwritten_while_it_is_handed_over_arrives)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 205);
    uint32_t owners[3], two, i;
    char line[32];

    owners_of(sim, 5, "k", owners);
    two = 1u << owners[1] | 1u << owners[2];
    sim_partition(sim, two, 31u & ~two);
    for (i = 100; i < 160; i++) {
        if (i == 120) sim_heal(sim);
        (void)snprintf(line, sizeof(line), "SET k %u", i);
        SAYS_SOON(sim, owners[0], line, "+OK\r\n");
    }
    sim_crash(sim, owners[0], false);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, owners[1], "GET k", "$3\r\n159\r\n");
    sim_start(sim, owners[0]);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++)
        SAYS(sim, i, "GET k", "$3\r\n159\r\n");
    sim_free(sim);
}

/* Whom a stand-in keeps a copy for may own the slot no more when it could have
 * it; and it may be the last. */
CASE(ring_nodes, a_copy_kept_for_who_is_no_owner_any_more_goes_to_who_is)
{
    enum { KEYS = 16 };
    struct sim_ring config = SLOPPY;
    struct sim *sim;
    uint32_t owners[3], keys[KEYS], count = 0, i;
    char line[64], reply[64];

    config.started = config.seeds = 4;
    sim = ring_of(&config, 5, 341);
    for (i = 0; count < KEYS; i++) { /* 2 owns none of them */
        (void)snprintf(line, sizeof(line), "key:%u", i);
        owners_of(sim, 4, line, owners);
        if (owners[0] + owners[1] + owners[2] == 0 + 1 + 3) keys[count++] = i;
    }
    sim_crash(sim, 3, true);
    (void)sim_run_for(sim, 20 * 1000);
    sim_cut(sim, 0, 1, true);
    sim_cut(sim, 1, 0, true);
    for (i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SET key:%u v%u", keys[i], keys[i]);
        if (strcmp(sim_call(sim, 0, line), "+OK\r\n") != 0) keys[i] = 0;
    }
    sim_crash(sim, 0, true); /* 2 alone has them now */
    (void)sim_run_for(sim, 20 * 1000);
    sim_heal(sim);
    sim_start(sim, 0);
    (void)sim_run_for(sim, 10 * 1000);
    sim_start(sim, 4);
    (void)sim_run_for(sim, 60 * 1000);
    sim_start(sim, 3);
    is_equal(sim, 5);
    for (i = 0, count = 0; i < KEYS; i++) {
        if (keys[i] == 0) continue;
        count++;
        (void)snprintf(line, sizeof(line), "GET key:%u", keys[i]);
        (void)snprintf(reply, sizeof(reply), "v%u", keys[i]);
        (void)snprintf(reply, sizeof(reply), "$%u\r\nv%u\r\n",
                       (uint32_t)strlen(reply), keys[i]);
        SAYS(sim, 1, line, reply);
    }
    cr_expect(count > KEYS / 4, "%u were acknowledged", count);
    sim_free(sim);
}

CASE(ring_nodes, without_maxmemory_hints_have_room_for_longer_than_a_moment)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 213);
    uint32_t owners[3], two;

    owners_of(sim, 5, "k", owners);
    two = 1u << owners[1] | 1u << owners[2];
    sim_partition(sim, two, 31u & ~two);
    SAYS_SOON(sim, owners[0], "SET k 1", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    SAYS(sim, owners[0], "SET {k}2 2", "+OK\r\n");
    sim_free(sim);
}

/* The hint takes far longer than a link may stay silent. */
CASE(ring_nodes, a_large_hint_crosses_a_slow_link)
{
    struct sim_ring slow = SLOPPY;
    uint32_t owners[3], away, i;
    struct sim *sim;
    char line[1100];

    slow.slow_links = 1;
    sim = sim_new(&(struct sim_config){
        .seed = 3613, .nodes = 5, .workers = 3, .ring = &slow});
    becomes_quiet(sim, 5, UP_MS);
    owners_of(sim, 5, "h", owners);
    away = 1u << owners[1] | 1u << owners[2];
    sim_partition(sim, away, 0x1f & ~away);
    (void)sim_run_for(sim, ROUNDS_MS);
    for (i = 0; i < 400; i++) {
        (void)snprintf(line, sizeof(line), "HSET h f%u %01000u", i, i);
        SAYS(sim, owners[0], line, ":1\r\n");
    }
    sim_heal(sim);
    is_equal(sim, 5);
    sim_free(sim);
}

CASE(ring_nodes, more_hints_than_there_is_room_for_leave_marks)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 206);
    uint32_t i;

    sim_set_setting(sim, SETTING_HINTS_MAX_BYTES, "1024");
    (void)sim_run_for(sim, 1000);
    sim_crash(sim, 4, true);
    (void)sim_run_for(sim, 8000);
    set_keys(sim, 0, 300, "value-with-some-room-");
    sim_start(sim, 4);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++)
        has_keys(sim, i, 300, "value-with-some-room-");
    sim_free(sim);
}

/* ---- one dies and returns ---- */

/* Of the commands since then. */
static int64_t
slowest_ms(const struct history *history, int64_t since_ms)
{
    int64_t most_ms = 0;
    uint32_t i;

    for (i = 0; i < history->count; i++) {
        const struct item *item = &history->items[i];

        if (item->invoked_ms < since_ms || item->replied_ms == INT64_MAX)
            continue;
        if (item->replied_ms - item->invoked_ms > most_ms)
            most_ms = item->replied_ms - item->invoked_ms;
    }
    return most_ms;
}

/* Once all three have been away three times, they are all on probation. */
static void
returns_unnoticed(struct sim *sim)
{
    struct crowd crowd;
    uint32_t unknown, refused, i;
    int64_t from_ms;

    crowd_start(&crowd, sim, 3);
    for (i = 0; i < 12; i++) {
        sim_crash(sim, i % 3, false);
        (void)sim_run_for(sim, 1000 + 250 * i);
        unknown = crowd.history.unknown;
        refused = crowd.history.refused;
        from_ms = sim_now_ms(sim);
        sim_start(sim, i % 3);
        becomes_quiet(sim, 3, QUIET_MS);
        cr_expect(eq(u32, crowd.history.unknown, unknown), "return %u", i);
        cr_expect(eq(u32, crowd.history.refused, refused), "return %u", i);
        cr_expect(lt(i64, slowest_ms(&crowd.history, from_ms), 200),
                  "return %u", i);
    }
    crowd_end(&crowd, 3, false);
    sim_free(sim);
}

FULL_CASE(ring_nodes, while_one_returns_no_request_fails)
{
    uint64_t seed;

    for (seed = 1; seed <= (is_full_run() ? 20 : 1); seed++)
        returns_unnoticed(ring_of(&STRICT, 3, seed));
}

/* Connects to the lost host are still pending. A node that waited for them
 * would go on acting as the primary, beside the one that has returned. */
CASE(ring_nodes, a_host_that_returns_is_reached_at_once)
{
    for (uint32_t seed = 1; seed <= 5; seed++) {
        struct sim *sim = ring_of(&STRICT, 3, seed);
        uint32_t number = sim_ring_view(sim, 0)->self;

        sim_crash(sim, 0, true);
        (void)sim_run_for(sim, 3000 + 200 * seed);
        sim_start(sim, 0);
        (void)sim_run_for(sim, 250);
        for (uint32_t i = 1; i < 3; i++) {
            cr_expect(sim_ring_view(sim, i)->health[number] & PEER_REACHABLE,
                      "seed %u, node %u", seed, i);
        }
        sim_free(sim);
    }
}

/* Its second worker has links before it has heard that it is one of a ring. */
FULL_CASE(ring_nodes,
          while_one_returns_that_waits_for_its_cores_no_request_fails)
{
    struct sim_config config = {.nodes = 3,
                                .workers = 2,
                                .ring = &STRICT,
                                .delay_most_ms = 2,
                                .rouse_most_ms = 40};

    for (config.seed = 1; config.seed <= (is_full_run() ? 10 : 1);
         config.seed++) {
        struct sim *sim = sim_new(&config);

        becomes_quiet(sim, 3, UP_MS);
        returns_unnoticed(sim);
    }
}

/* Somebody can reach it, and has not heard that it is only returning. */
static bool
is_taken_for_healthy(struct sim *sim, uint32_t node)
{
    uint32_t number = sim_ring_view(sim, node)->self, i;

    if (!(sim_ring_view(sim, node)->health[number] & PEER_RETURNING))
        return false;
    for (i = 0; i < 3; i++) {
        uint8_t health = sim_ring_view(sim, i)->health[number];

        if ((health & PEER_REACHABLE) && !(health & PEER_RETURNING))
            return true;
    }
    return false;
}

/* Its first gossip comes before the facts of its new life do. */
CASE(ring_nodes, who_returns_is_not_reached_before_that_is_known)
{
    struct sim_ring ring = STRICT;
    struct sim_config config = {.nodes = 3, .workers = 1, .ring = &ring};
    int64_t until_ms;

    ring.net_delay_ms = 60;
    for (config.seed = 1; config.seed <= (is_full_run() ? 40 : 4);
         config.seed++) {
        struct sim *sim = sim_new(&config);

        becomes_quiet(sim, 3, UP_MS);
        set_keys(sim, 0, 50, "v");
        sim_crash(sim, 1, false);
        (void)sim_run_for(sim, 1500);
        sim_start(sim, 1);
        until_ms = sim_now_ms(sim) + 1500;
        while (sim_now_ms(sim) < until_ms) {
            (void)sim_run_for(sim, 1);
            cr_assert(not(is_taken_for_healthy(sim, 1)), "seed %lu, %ld ms",
                      config.seed, (long)(until_ms - sim_now_ms(sim)));
        }
        sim_free(sim);
    }
}

/* It writes by itself what needs no copy; what does not, waits for one. */
CASE(ring_nodes, who_has_lost_a_value_and_is_alone_does_not_append_to_it)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;
    uint32_t owners[3];

    ring.read_quorum = ring.write_quorum = 1;
    sim = ring_of(&ring, 3, 216);
    owners_of(sim, 3, "k", owners);
    SAYS(sim, owners[0], "APPEND k a", ":1\r\n");
    (void)sim_run_for(sim, 1000);
    sim_crash(sim, owners[0], false);
    sim_partition(sim, 1u << owners[0], 7u & ~(1u << owners[0]));
    sim_start(sim, owners[0]);
    (void)sim_run_for(sim, 8000);
    REFUSES(sim, owners[0], "APPEND k b", "-NOQUORUM");
    SAYS(sim, owners[0], "SET l 1", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, owners[0], "GET k", "$1\r\na\r\n");
    SAYS(sim, owners[1], "GET l", "$1\r\n1\r\n");
    sim_free(sim);
}

/* ---- links ---- */

FULL_CASE(ring_nodes, a_node_that_flaps_harms_only_itself)
{
    struct sim *sim = ring_of(&STRICT, 3, 207);
    struct crowd crowd;
    uint32_t i;

    crowd_start(&crowd, sim, 2); /* clients of the other two */
    for (i = 0; i < 20; i++) {
        sim_partition(sim, 4u, 3u);
        (void)sim_run_for(sim, 1500);
        sim_heal(sim);
        (void)sim_run_for(sim, 1500);
    }
    crowd_end(&crowd, 3, false);
    sim_free(sim);
}

static uint64_t
elections(struct sim *sim, uint32_t nodes)
{
    uint64_t count = 0;
    uint32_t i;

    for (i = 0; i < nodes; i++)
        count += sets_status(sim_sets(sim, i))->elections;
    return count;
}

static void
flap(struct sim *sim, uint32_t times)
{
    uint32_t i;

    for (i = 0; i < times; i++) {
        sim_partition(sim, 4u, 3u);
        (void)sim_run_for(sim, 1500);
        sim_heal(sim);
        (void)sim_run_for(sim, 2000);
    }
}

static bool
is_on_probation(struct sim *sim, uint32_t seen_from, uint32_t node)
{
    uint32_t number = members_self_number(sim_members(sim, node));

    return (ring_view_health(sim_ring_view(sim, seen_from), number) &
            PEER_PROBATION) != 0;
}

FULL_CASE(ring_nodes, a_node_that_comes_and_goes_moves_no_primaries)
{
    struct sim *sim = ring_of(&STRICT, 3, 211);
    struct crowd crowd;
    uint32_t unknown;
    uint64_t taken;

    crowd_start(&crowd, sim, 2);
    flap(sim, 4);
    cr_expect(is_on_probation(sim, 0, 2));
    taken = elections(sim, 3);
    unknown = crowd.history.unknown;
    flap(sim, 12);
    cr_expect(eq(u64, elections(sim, 3), taken));
    cr_expect(eq(u32, crowd.history.unknown, unknown));
    crowd_end(&crowd, 3, false);
    (void)sim_run_for(sim, MINUTE_MS);
    cr_expect(is_on_probation(sim, 0, 2) == false);
    cr_expect(eq(u32, primary_of(sim, 0, 3, "k"), 2));
    sim_free(sim);
}

CASE(ring_nodes, a_node_that_dies_again_and_again_is_no_primary)
{
    struct sim *sim = ring_of(&STRICT, 3, 212);
    uint32_t i;

    set_keys(sim, 0, 30, "v");
    for (i = 0; i < 3; i++) {
        sim_crash(sim, 2, false);
        (void)sim_run_for(sim, 5000);
        sim_start(sim, 2);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    cr_expect(is_on_probation(sim, 2, 2));
    cr_expect(is_on_probation(sim, 0, 2));
    cr_expect(eq(u32, sets_status(sim_sets(sim, 2))->led, 0));
    has_keys(sim, 2, 30, "v");
    SAYS(sim, 2, "SET k v", "+OK\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

FULL_CASE(ring_nodes, a_link_that_is_deaf_one_way_is_gone_round)
{
    struct sim *sim = ring_of(&STRICT, 3, 208);
    struct crowd crowd;
    uint32_t from, to;

    crowd_start(&crowd, sim, 3);
    for (from = 0; from < 3; from++) {
        for (to = 0; to < 3; to++) {
            if (from == to) continue;
            sim_cut(sim, from, to, true);
            (void)sim_run_for(sim, 8000);
            sim_heal(sim);
            (void)sim_run_for(sim, 4000);
        }
    }
    crowd_end(&crowd, 3, false);
    sim_free(sim);
}

/* A primary that expects forks gives the absent key a tombstone. */
CASE(ring_nodes, new_members_without_links_are_no_partition)
{
    struct sim *sim = ring_with_spares(5, 3, 1);
    uint32_t primary = primary_of(sim, 0, 3, "absent");

    for (uint32_t node = 3; node < 5; node++) {
        sim_slow(sim, node, primary, 200);
        sim_start(sim, node);
    }
    for (uint32_t turn = 0; turn < 20; turn++) {
        (void)sim_run_for(sim, 50);
        SAYS(sim, primary, "WATCH absent", "+OK\r\n");
        SAYS(sim, primary, "DEL absent", ":0\r\n");
        SAYS(sim, primary, "MULTI", "+OK\r\n");
        SAYS(sim, primary, "PING", "+QUEUED\r\n");
        SAYS(sim, primary, "EXEC", "*1\r\n+PONG\r\n");
    }
    sim_free(sim);
}
