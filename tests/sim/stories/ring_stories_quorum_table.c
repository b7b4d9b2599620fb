/*
 * What each R and W of three copies costs and guarantees, and that R = 1 is as
 * fast as the default wherever it is set.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/read_leases.h"
#include "node/inside.h"
#include "sim/stories/coord_probe.h"

#include <stdio.h>

#define OK "+OK\r\n"
#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"

/* A hop takes 1 to 1.5 times HOP_MS. So one round trip takes at most 3 of them,
 * and two at least 4. */
enum { HOP_MS = 20, WARMING_READS = 30, TRIES = 5, DOWN_MS = 8000 };

/*
 * The table of "Choose the quorums" in consistency.md, to which
 * system/test_docs.py compares it. The columns are W and R; the round trips of
 * SET and of GET, at the primary and at a follower; whether reads are current;
 * and what fails without a follower, and without the primary.
 */
static const char *const ROWS[] = {
    "| Unset | Unset | 1, 1 | 0, 0 | Yes | Nothing | Nothing |",
    "| 3 | 1 | 1, 2 | 0, 0 | Yes | SET | SET |",
    "| 3 | 2 | 1, 2 | 1, 1 | Yes | SET | SET |",
    "| 3 | 3 | 1, 2 | 1, 1 | Yes | GET, SET | GET, SET |",
    "| 2 | 1 | 1, 1 | 0, 0 | No | Nothing | Nothing |",
    "| 2 | 2 | 1, 1 | 1, 1 | Yes | Nothing | Nothing |",
    "| 2 | 3 | 1, 1 | 1, 1 | Yes | GET | GET |",
    "| 1 | 1 | 0, 1 | 0, 0 | No | Nothing | Nothing |",
    "| 1 | 2 | 0, 1 | 1, 1 | No | Nothing | Nothing |",
    "| 1 | 3 | 0, 1 | 0, 1 | Yes | Nothing | GET |",
};

static struct sim_ring ring;
static struct sim *sim;
static uint32_t nodes, owners[3];
static int64_t hop_ms;

static void
ask(uint32_t node, const char *line, const char *reply)
{
    const char *got = sim_call_on(sim, node, 0, line);

    cr_assert(strcmp(got, reply) == 0, "node %u: %s: %s", node, line, got);
}

static void
ask_all(const char *line)
{
    for (uint32_t i = 0; i < nodes; i++)
        ask(i, line, OK);
}

static void
configure(const char *line)
{
    SAYS(sim, 0, line, OK);
    (void)sim_run_for(sim, 3000);
    becomes_quiet(sim, nodes, QUIET_MS);
    owners_of(sim, nodes, "key", owners);
}

static void
set_hops(int64_t delay_ms)
{
    hop_ms = delay_ms;
    for (uint32_t i = 0; i < nodes * nodes; i++) {
        if (i / nodes != i % nodes)
            sim_slow(sim, i / nodes, i % nodes, delay_ms);
    }
}

/* An R or W of 0 is unset. */
static void
begin(uint32_t count, uint32_t w, uint32_t r)
{
    char line[64];

    nodes = count;
    ring =
        (struct sim_ring){.replicas = 3, .write_quorum = w, .net_delay_ms = 1};
    sim = ring_of(&ring, nodes, 7100 + 10 * w + r);
    owners_of(sim, nodes, "key", owners);
    (void)snprintf(line, sizeof(line), "CONFIG SET read-quorum %u", r);
    if (r != 0) configure(line);
    ask(0, "SET key old", OK);
    set_hops(HOP_MS);
}

/* The least of some tries, because an unrelated entry can delay one. */
static uint32_t
round_trips(uint32_t node, const char *line, const char *reply)
{
    uint64_t least_ms = UINT64_MAX;

    for (uint32_t i = 0; i < TRIES; i++) {
        int64_t from_ms = sim_now_ms(sim);

        ask(node, line, reply);
        least_ms = min_u64(least_ms, (uint64_t)(sim_now_ms(sim) - from_ms));
        (void)sim_run_for(sim, 4 * HOP_MS);
    }
    return (uint32_t)(least_ms / (2 * (uint64_t)hop_ms));
}

static void
warm_up(uint32_t node)
{
    for (uint32_t i = 0; i < WARMING_READS; i++)
        ask(node, "GET key", OLD);
}

static uint32_t
read_trips(uint32_t node)
{
    warm_up(node);
    return round_trips(node, "GET key", OLD);
}

static bool
holds_lease(uint32_t node)
{
    const struct sets *sets = sim_sets(sim, node);

    return read_leases_may_cover(
        sets, store_key(sim_store(sim, node), 0, BYTES_LIT("key")).slot);
}

/* The write reaches one follower late, and then both. */
static bool
reads_are_current(void)
{
    bool is_current = true;

    set_hops(1);
    for (uint32_t first_late = 2; first_late > 0; first_late--) {
        warm_up(owners[2]);
        for (uint32_t i = first_late; i < 3; i++)
            sim_slow(sim, owners[0], owners[i], 4 * HOP_MS);
        ask(owners[0], "SET key new", OK);
        is_current &=
            strcmp(sim_call_on(sim, owners[2], 0, "GET key"), NEW) == 0;
        set_hops(1);
        ask(owners[0], "SET key old", OK);
        (void)sim_run_for(sim, 1000);
    }
    return is_current;
}

/* List the commands that fail at either of the remaining nodes. */
static void
put_failures(struct buf *row, uint32_t lost)
{
    static const char *const commands[][2] = {{"GET", "GET key"},
                                              {"SET", "SET key old"}};
    const char *between = " ";

    sim_crash(sim, lost, true);
    (void)sim_run_for(sim, DOWN_MS);
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (sim_call(sim, (lost + 1) % 3, commands[i][1])[0] != '-' &&
            sim_call(sim, (lost + 2) % 3, commands[i][1])[0] != '-')
            continue;
        buf_must_printf(row, "%s%s", between, commands[i][0]);
        between = ", ";
    }
    buf_must_printf(row, "%s |", *between == ' ' ? " Nothing" : "");
}

static void
put_quorum(struct buf *row, uint32_t quorum)
{
    if (quorum == 0) {
        buf_must_printf(row, "| Unset ");
    } else {
        buf_must_printf(row, "| %u ", quorum);
    }
}

static void
check_row(const char *expected, uint32_t w, uint32_t r)
{
    struct buf row = {0};

    put_quorum(&row, w);
    put_quorum(&row, r);
    begin(3, w, r);
    for (uint32_t i = 0; i < 2; i++)
        buf_must_printf(&row, "%s %u", i == 0 ? "|" : ",",
                        round_trips(owners[i], "SET key old", OK));
    for (uint32_t i = 0; i < 2; i++)
        buf_must_printf(&row, "%s %u", i == 0 ? " |" : ",",
                        read_trips(owners[i]));
    buf_must_printf(&row, " | %s |", reads_are_current() ? "Yes" : "No");
    put_failures(&row, owners[2]);
    sim_free(sim);
    begin(3, w, r);
    put_failures(&row, owners[0]);
    sim_free(sim);
    buf_must_add(&row, "", 1);
    cr_expect(strcmp(row.data, expected) == 0, "%s", row.data);
    buf_deinit(&row);
}

CASE(quorum_table, every_r_and_w_of_three_copies)
{
    check_row(ROWS[0], 0, 0);
    for (uint32_t i = 0; i < 9; i++)
        check_row(ROWS[1 + i], 3 - i / 3, 1 + i % 3);
}

/* ---- R = 1 ---- */

enum place { AT_RING, AT_PREFIX, AT_CONNECTION, PLACES };

static void
begin_with_r_1(uint32_t count, uint32_t w, enum place place)
{
    begin(count, w, place == AT_RING);
    if (place == AT_PREFIX) configure("KULA.PREFIX SET key R 1");
    if (place == AT_CONNECTION) ask_all("KULA.QUORUM R 1");
}

static uint32_t
an_outsider(void)
{
    return (uint32_t)__builtin_ctz(
        ~(1U << owners[0] | 1U << owners[1] | 1U << owners[2]));
}

static uint64_t
ops_used(uint32_t node)
{
    return coord_probe_ops_used(sim_node(sim, node)->workers->coord);
}

CASE(read_one, is_local_and_current_if_writes_reach_all)
{
    for (enum place place = 0; place < PLACES; place++) {
        begin_with_r_1(3, 3, place);
        for (uint32_t i = 0; i < nodes; i++) {
            cr_expect(eq(u32, read_trips(i), 0), "place %u", place);
            cr_expect(eq(u32, round_trips(i, "DBSIZE", ":1\r\n"), 0));
        }
        cr_expect(reads_are_current(), "place %u", place);
        sim_free(sim);
    }
}

/* The first read finds no lease, and SUNION never goes in a frame of reads. */
CASE(read_one, takes_one_round_trip_from_outside_the_set)
{
    for (enum place place = 0; place < PLACES; place++) {
        int64_t from_ms;

        begin_with_r_1(5, 3, place);
        from_ms = sim_now_ms(sim);
        ask(an_outsider(), "GET key", OLD);
        cr_expect(lt(i64, sim_now_ms(sim) - from_ms, 4 * HOP_MS));
        /* With the usual hops, a lease can end before it is renewed. */
        set_hops(HOP_MS / 2);
        cr_expect(eq(u32, read_trips(an_outsider()), 1), "place %u", place);
        cr_expect(holds_lease(owners[0]), "place %u", place);
        cr_expect(eq(
            u32, round_trips(an_outsider(), "SUNION key{key}", "*0\r\n"), 1));
        sim_free(sim);
    }
}

/* A frame of reads cannot carry a connection's own R. */
CASE(read_one, needs_no_op_outside_the_set)
{
    for (enum place place = 0; place < AT_CONNECTION; place++) {
        uint64_t ops;

        begin_with_r_1(5, 3, place);
        set_hops(1);
        warm_up(an_outsider());
        ops = ops_used(an_outsider());
        ask(an_outsider(), "GET key", OLD);
        cr_expect(eq(u64, ops_used(an_outsider()), ops), "place %u", place);
        sim_free(sim);
    }
}

/* A lease at the primary would show that a forwarded read has used one. */
CASE(read_one, keeps_its_round_where_a_default_read_does)
{
    static const char *const choices[] = {"KULA.QUORUM MODE strict",
                                          "WATCH other", "CLIENT TRACKING on"};

    for (enum place place = 0; place < PLACES; place++) {
        begin_with_r_1(5, 3, place);
        for (size_t i = 0; i < ARRAY_LEN(choices); i++) {
            ask_all(choices[i]);
            warm_up(an_outsider());
            cr_expect(not(holds_lease(owners[0])), "%s", choices[i]);
            cr_expect(eq(u32, read_trips(owners[1]), 1), "%s", choices[i]);
            for (uint32_t k = 0; k < nodes; k++)
                ask(k, "RESET", "+RESET\r\n");
            if (place == AT_CONNECTION) ask_all("KULA.QUORUM R 1");
        }
        sim_free(sim);
    }
}

static void
read_for(uint32_t node, int64_t ms)
{
    for (int64_t end_ms = sim_now_ms(sim) + ms; sim_now_ms(sim) < end_ms;) {
        ask(node, "GET key", OLD);
        (void)sim_run_for(sim, 5);
    }
}

CASE(read_one, keeps_up_no_lease_if_any_copy_will_do)
{
    for (enum place place = 0; place < PLACES; place++) {
        begin_with_r_1(3, 3, place);
        warm_up(owners[1]);
        cr_assert(holds_lease(owners[1]));
        SAYS(sim, 0, "CONFIG SET write-quorum 2", OK);
        read_for(owners[1], 4000);
        cr_expect(not(holds_lease(owners[1])), "place %u", place);
        cr_expect(eq(u32, read_trips(owners[1]), 0));
        SAYS(sim, 0, "CONFIG SET write-quorum 3", OK);
        read_for(owners[1], 4000);
        cr_expect(holds_lease(owners[1]), "place %u", place);
        SAYS(sim, 0, "CONFIG SET read-quorum 2", OK);
        read_for(owners[1], 1000);
        cr_expect(not(holds_lease(owners[1])), "place %u", place);
        sim_free(sim);
    }
}

CASE(read_one, is_local_where_auto_copies_make_it_a_majority)
{
    nodes = 5;
    ring = (struct sim_ring){
        .replicas = 3, .is_auto = true, .write_quorum = 3, .net_delay_ms = 1};
    sim = sim_new(&(struct sim_config){
        .seed = 7140, .nodes = nodes, .workers = 1, .ring = &ring});
    sim_set_setting(sim, SETTING_MAXMEMORY, "100mb");
    (void)sim_run_for(sim, ROUNDS_MS);
    becomes_quiet(sim, nodes, QUIET_MS);
    cr_assert(eq(u32, sim_ring_view(sim, 0)->auto_copies, nodes));
    ask(0, "SET key old", OK);
    set_hops(HOP_MS);
    ask_all("KULA.QUORUM R 1");
    for (uint32_t i = 0; i < nodes; i++)
        cr_expect(eq(u32, read_trips(i), 0));
    sim_free(sim);
}

/* ---- W = N ---- */

/* The primary uses a stand-in for one follower, and then loses the other. Its
 * entry is lost, and the two followers run the write again. */
CASE(write_all, runs_once_if_the_primary_is_replaced)
{
    const struct sets_status *status;
    uint32_t client;

    begin(5, 3, 0);
    set_hops(1);
    status = sets_status(sim_sets(sim, owners[0]));
    client = an_outsider();
    sim_pause(sim, owners[2], sim_now_ms(sim) + 3100);
    (void)sim_run_for(sim, 3000);
    ask(client, "SET key 0", OK);
    cr_assert(gt(u64, status->provisional_writes, 0));
    sim_partition(sim, 1U << owners[0], 1U << owners[1] | 1U << owners[2]);
    ask(client, "INCR key", ":1\r\n");
    sim_heal(sim);
    (void)sim_run_for(sim, ROUNDS_MS);
    ask(client, "GET key", "$1\r\n1\r\n");
    is_equal(sim, nodes);
    sim_free(sim);
}

enum { SIX = 6, ALL_SIX = (1 << SIX) - 1, STALL_MS = 800 };

static uint64_t
provisional_writes(uint32_t node)
{
    return sets_status(sim_sets(sim, node))->provisional_writes;
}

static void
begin_six(const struct sim_log *log)
{
    nodes = SIX;
    ring =
        (struct sim_ring){.replicas = 3, .write_quorum = 3, .net_delay_ms = 1};
    sim = ring_with_logs(&ring, nodes, 7200, log);
    owners_of(sim, nodes, "key", owners);
}

/* Return while the primary uses a stand-in, just before the follower is back.
 */
static void
miss_a_follower(const char *line)
{
    sim_pause(sim, owners[2], sim_now_ms(sim) + 3030);
    (void)sim_run_for(sim, 3000);
    cr_assert(sim_call_on(sim, an_outsider(), 0, line)[0] != '-', "%s", line);
    cr_assert(gt(u64, provisional_writes(owners[0]), 0));
}

static void
cut_off_the_primary(void)
{
    sim_partition(sim, 1U << owners[0], 1U << owners[1] | 1U << owners[2]);
}

/* One client sends `first`, `stale` and `later`, and all are acknowledged. */
static const struct stale_case {
    const char *first, *stale, *later;
    const char *in_fork; /* the old primary's own write */
    const char *read, *after_restart, *after_fork;
} STALE_CASES[] = {
    {"INCR key", "INCR key\r\n", "INCR key", "INCRBY key 4", "GET key",
     "$1\r\n3\r\n", "$1\r\n7\r\n"},
    {"SET key 0", "SET key old\r\n", "SET key new", "SET {key}2 0", "GET key",
     NEW, NEW},
    {"SET key 0", "DEL key\r\n", "SET key new", "SET {key}2 0", "GET key", NEW,
     NEW},
    {"HSET key f 0", "HSET key f old\r\n", "HSET key f new", "HSET key g old",
     "HMGET key f g", "*2\r\n" NEW "$-1\r\n", "*2\r\n" NEW OLD},
    {"SET {key}2 0", "SADD key old\r\n", "SREM key old", "SADD key new",
     "SMEMBERS key", "*0\r\n", "*1\r\n" NEW},
};

/* The primary stalls with a request in its socket. When it runs that, its
 * successor has run it too, and a later write. So the lost entry has the latest
 * stamp. */
static void
run_stale_write(const struct stale_case *one)
{
    uint32_t client = an_outsider();
    uint64_t writes;
    int64_t end_ms;

    miss_a_follower(one->first);
    writes = provisional_writes(owners[0]);
    end_ms = sim_now_ms(sim) + STALL_MS;
    cut_off_the_primary();
    sim_pause(sim, owners[0], end_ms);
    sim_say(sim, client, 0, one->stale);
    cr_assert(sim_hear(sim, client, 0, 1)[0] != '-');
    cr_assert(sim_call_on(sim, client, 0, one->later)[0] != '-');
    cr_assert(lt(i64, sim_now_ms(sim), end_ms));
    (void)sim_run(sim, end_ms + 50);
    cr_assert(gt(u64, provisional_writes(owners[0]), writes));
}

static void
heal_and_read(const char *line, const char *reply)
{
    sim_heal(sim);
    (void)sim_run_for(sim, ROUNDS_MS);
    ask(an_outsider(), line, reply);
    is_equal(sim, nodes);
    sim_free(sim);
}

CASE(write_all, delivers_no_lost_entry_after_a_restart)
{
    for (size_t i = 0; i < ARRAY_LEN(STALE_CASES); i++) {
        begin_six(&QUICK);
        run_stale_write(&STALE_CASES[i]);
        sim_crash(sim, owners[0], false);
        sim_start(sim, owners[0]);
        heal_and_read(STALE_CASES[i].read, STALE_CASES[i].after_restart);
    }
}

CASE(write_all, delivers_no_lost_entry_from_a_fork)
{
    for (size_t i = 0; i < ARRAY_LEN(STALE_CASES); i++) {
        uint32_t side;

        begin_six(NULL);
        sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
        run_stale_write(&STALE_CASES[i]);
        side = 1U << owners[1] | 1U << owners[2] | 1U << an_outsider();
        sim_partition(sim, side, ALL_SIX & ~side);
        (void)sim_run_for(sim, DOWN_MS);
        cr_assert(sim_call(sim, owners[0], STALE_CASES[i].in_fork)[0] != '-');
        heal_and_read(STALE_CASES[i].read, STALE_CASES[i].after_fork);
    }
}

/* A stand-in needs a list whole. By the time it could say so, the list has an
 * element that never commits, with a stamp from a fast clock. */
CASE(write_all, gives_a_stand_in_no_later_entry)
{
    uint32_t primary;

    begin_six(NULL);
    configure("CONFIG SET conditional-writes available");
    primary = owners[0];
    sim_clock_jump(sim, primary, 200);
    (void)sim_run_for(sim, 5000);
    miss_a_follower("RPUSH key 0");
    for (uint32_t i = 0; i < nodes; i++) {
        if (i != primary && i != owners[1]) sim_slow(sim, i, primary, 20);
    }
    sim_say(sim, primary, 0, "RPUSH key 1\r\n");
    (void)sim_run_for(sim, 12);
    cut_off_the_primary();
    sim_say(sim, primary, 1, "RPUSH key old\r\n");
    (void)sim_run_for(sim, 40);
    for (uint32_t i = 1; i < 3; i++)
        sim_reset_between(sim, primary, owners[i]);
    sim_crash(sim, primary, false);
    sim_heal(sim);
    ask(an_outsider(), "RPUSH key new", ":3\r\n");
    sim_start(sim, primary);
    heal_and_read("LINDEX key -1", NEW);
}

/* Both owners that have the writes lose their data. */
CASE(write_all, survives_at_the_stand_in_alone)
{
    static const char *const lines[] = {
        "INCRBY {key}n 2",    "INCRBY {key}n 5",  "HSET {key}h f old",
        "HSET {key}h g new",  "RPUSH {key}l old", "RPUSH {key}l new",
        "EXPIRE {key}h 1000", "DEL {key}gone"};
    uint32_t client;

    begin_six(NULL);
    configure("CONFIG SET conditional-writes available");
    client = an_outsider();
    ask(client, "SET {key}gone old", OK);
    sim_partition(sim, 1U << owners[2], ALL_SIX & ~(1U << owners[2]));
    miss_a_follower("SET key new");
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        cr_assert(sim_call(sim, client, lines[i])[0] == ':', "%s", lines[i]);
    for (uint32_t i = 0; i < 2; i++)
        sim_crash(sim, owners[i], false);
    for (uint32_t i = 0; i < 2; i++)
        sim_start(sim, owners[i]);
    sim_heal(sim);
    (void)sim_run_for(sim, ROUNDS_MS);
    ask(client, "MGET {key}n {key}gone", "*2\r\n$1\r\n7\r\n$-1\r\n");
    ask(client, "HMGET {key}h f g", "*2\r\n" OLD NEW);
    ask(client, "PERSIST {key}h", ":1\r\n");
    ask(client, "LRANGE {key}l 0 -1", "*2\r\n" OLD NEW);
    heal_and_read("GET key", NEW);
}
