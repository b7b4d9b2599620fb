/*
 * Stories of reads: owners that answer late, and stand-ins that are asked.
 */
#include "sim/stories/story.h"
#include "support/scaled.h"

#include "cluster/member/ring_view.h"

#include <stdio.h>
#include <stdlib.h>

enum { LATE_MS = 100 };

static int64_t
took_to_read(struct sim *sim, uint32_t node, uint32_t count)
{
    int64_t from_ms = sim_now_ms(sim);
    uint32_t i;

    for (i = 0; i < count; i++)
        SAYS(sim, node, "GET k", "$1\r\nv\r\n");
    return sim_now_ms(sim) - from_ms;
}

/* A line of INFO ring. */
static uint64_t
info_of(struct sim *sim, uint32_t node, const char *name)
{
    const char *at = strstr(sim_call(sim, node, "INFO ring"), name);

    cr_assert(at != NULL, "no %s", name);
    return strtoull(at + strlen(name) + 1, NULL, 10);
}

/* ---- late answers ---- */

CASE(ring_reads, one_owner_that_answers_late_does_not_make_reads_slow)
{
    struct sim *sim = ring_of(&STRICT, 3, 201);
    uint32_t owners[3];
    int64_t quick_ms;

    owners_of(sim, 3, "k", owners);
    SAYS(sim, owners[2], "SET k v", "+OK\r\n");
    quick_ms = took_to_read(sim, owners[2], 100);
    sim_slow(sim, owners[0], owners[2], LATE_MS);
    cr_expect(took_to_read(sim, owners[2], 100) < quick_ms + 10 * LATE_MS);
    cr_expect(info_of(sim, owners[2], "hedged_reads") > 0);
    sim_slow(sim, owners[0], owners[2], 1);
    (void)sim_run_for(sim, 2000);
    sim_slow(sim, owners[1], owners[2], LATE_MS);
    cr_expect(took_to_read(sim, owners[2], 100) < quick_ms + 10 * LATE_MS);
    is_equal(sim, 3);
    sim_free(sim);
}

static void
gather(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    buf_must_add(context, bytes.data, bytes.size);
}

CASE(ring_reads, a_late_read_does_not_see_what_is_written_behind_it)
{
    struct sim *sim = ring_of(&STRICT, 5, 204);
    struct buf sent = {0}, got = {0}, expected = {0};
    struct sim_conn *conn;
    uint32_t owners[3], x = 0, i;

    owners_of(sim, 5, "k", owners);
    while (x == owners[0] || x == owners[1] || x == owners[2])
        x++;
    SAYS(sim, x, "SET k v", "+OK\r\n");
    (void)took_to_read(sim, x, 100);
    sim_slow(sim, x, owners[0], LATE_MS); /* its questions are late, too */
    conn = sim_connect(sim, x, 0, &got, NULL, gather);
    SAYS(sim, x, "SET k 0", "+OK\r\n");
    for (i = 0; i < 40; i++) {
        expected.used = got.used = 0;
        buf_must_printf(&expected, "$%d\r\n%u\r\n+OK\r\n", i < 10 ? 1 : 2, i);
        sim_send(sim, conn, BYTES_LIT("GET k\r\n"));
        (void)sim_run_for(sim, (int64_t)i * 2);
        sent.used = 0;
        buf_must_printf(&sent, "SET k %u\r\n", i + 1);
        sim_send(sim, conn, buf_bytes(&sent));
        (void)sim_run_for(sim, 1000);
        cr_assert(bytes_equal(buf_bytes(&got), buf_bytes(&expected)), "%.*s",
                  (int)got.used, got.data);
    }
    sim_disconnect(sim, conn);
    buf_deinit(&sent);
    buf_deinit(&got);
    buf_deinit(&expected);
    is_equal(sim, 5);
    sim_free(sim);
}

/* ---- stand-ins that act ---- */

/* Of five, those who own no copy of the key. */
static void
strangers_of(struct sim *sim, const char *key, uint32_t out[2], uint32_t *bits)
{
    uint32_t owners[3], count = 0, i;

    owners_of(sim, 5, key, owners);
    for (i = 0; i < 5; i++) {
        if (i != owners[0] && i != owners[1] && i != owners[2])
            out[count++] = i;
    }
    *bits = 1u << out[0] | 1u << out[1];
}

CASE(ring_reads, what_stand_ins_alone_have_acknowledged_is_there_after_healing)
{
    struct sim_ring config = SLOPPY;
    struct sim *sim;
    uint32_t two[2], bits, i;

    config.read_quorum = 1;
    sim = ring_of(&config, 5, 210);
    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    SAYS(sim, 0, "SET {k}a old", "+OK\r\n");
    SAYS(sim, 0, "SET {k}n 41", "+OK\r\n");
    SAYS(sim, 0, "SET {k}b long", "+OK\r\n");
    strangers_of(sim, "{k}", two, &bits);
    sim_partition(sim, bits, 31u & ~bits);
    SAYS_SOON(sim, two[0], "SET {k}a new", "+OK\r\n");
    SAYS(sim, two[1], "GET {k}a", "$3\r\nnew\r\n");
    SAYS(sim, two[0], "SETEX {k}e 1000 v", "+OK\r\n");
    SAYS(sim, two[1], "INCR {k}n", ":1\r\n"); /* of what is known here */
    SAYS(sim, two[0], "INCRBY {k}n 10", ":11\r\n");
    for (i = 0; i < 2; i++) {
        REFUSES(sim, two[i], "GET {k}n", "-NOQUORUM");
        REFUSES(sim, two[i], "GET {k}b", "-NOQUORUM");
        REFUSES(sim, two[i], "APPEND {k}b x", "-NOQUORUM");
        REFUSES(sim, two[i], "SET {k}b x NX", "-NOQUORUM");
        REFUSES(sim, two[i], "EXPIRE {k}b 1", "-NOQUORUM");
    }
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++) {
        SAYS(sim, i, "GET {k}a", "$3\r\nnew\r\n");
        SAYS(sim, i, "GET {k}n", "$2\r\n52\r\n");
        SAYS(sim, i, "GET {k}e", "$1\r\nv\r\n");
        SAYS(sim, i, "GET {k}b", "$4\r\nlong\r\n");
    }
    sim_free(sim);
}

CASE(ring_reads, one_of_the_stand_ins_that_acted_may_die)
{
    uint32_t two[2], bits, dead, i;

    for (dead = 0; dead < 2; dead++) {
        struct sim *sim = ring_of(&SLOPPY, 5, 211 + dead);
        char line[32], expected[32];

        sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
        strangers_of(sim, "k", two, &bits);
        sim_partition(sim, bits, 31u & ~bits);
        (void)snprintf(line, sizeof(line), "SET k v%u", dead);
        (void)snprintf(expected, sizeof(expected), "$2\r\nv%u\r\n", dead);
        SAYS_SOON(sim, two[0], line, "+OK\r\n");
        sim_crash(sim, two[dead], false);
        sim_heal(sim);
        (void)sim_run_for(sim, 5000);
        for (i = 0; i < 5; i++) {
            if (i != two[dead]) SAYS_SOON(sim, i, "GET k", expected);
        }
        sim_start(sim, two[dead]);
        is_equal(sim, 5);
        sim_free(sim);
    }
}

CASE(ring_reads, in_strict_mode_nobody_acts_for_owners)
{
    struct sim *sim = ring_of(&STRICT, 5, 212);
    uint32_t two[2], bits;

    strangers_of(sim, "k", two, &bits);
    sim_partition(sim, bits, 31u & ~bits);
    (void)sim_run_for(sim, 5000);
    REFUSES(sim, two[0], "SET k v", "-NOQUORUM");
    REFUSES(sim, two[1], "INCR k", "-NOQUORUM");
    sim_heal(sim);
    is_equal(sim, 5);
    sim_free(sim);
}

/* (14d) What there is no room for is not acknowledged. */
CASE(ring_reads, stand_ins_that_are_full_acknowledge_nothing)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 213);
    uint32_t owners[3], two[2], bits, i, kept = 0;
    bool has[100];
    char line[1100];

    strangers_of(sim, "{k}", two, &bits);
    owners_of(sim, 5, "{k}", owners);
    for (i = 0; i < 2; i++)
        SAYS(sim, two[i], "CONFIG SET hints-max-bytes 16384", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    bits |= 1u << owners[0];
    sim_partition(sim, bits, 31u & ~bits);
    SAYS_SOON(sim, owners[0], "SET {k}first v", "+OK\r\n");
    for (i = 0; i < ARRAY_LEN(has); i++) {
        (void)snprintf(line, sizeof(line), "SET {k}%u %0500u", i, i);
        has[i] = strcmp(sim_call(sim, owners[0], line), "+OK\r\n") == 0;
        kept += has[i];
    }
    cr_expect(kept > 10 && kept < 70, "%u", kept);
    sim_crash(sim, owners[0], true); /* the stand-ins' copies are the only */
    sim_heal(sim);
    (void)sim_run_for(sim, 1000);
    sim_start(sim, owners[0]);
    is_equal(sim, 5);
    for (i = 0; i < ARRAY_LEN(has); i++) {
        char expected[1100];

        (void)snprintf(line, sizeof(line), "GET {k}%u", i);
        (void)snprintf(expected, sizeof(expected), "$500\r\n%0500u\r\n", i);
        if (has[i]) SAYS(sim, i % 5, line, expected);
    }
    sim_free(sim);
}

/* ---- what is seen, and by how many ---- */

CASE(ring_seen, one_owner_that_is_behind_in_two_keys_counts_once)
{
    struct sim *sim = ring_of(&STRICT, 3, 251);
    uint32_t owners[3], p, b, x;

    owners_of(sim, 3, "{k}1", owners);
    p = owners[0], b = owners[1], x = owners[2];
    (void)sim_call_on(sim, p, 0, "KULA.QUORUM W 1");
    (void)sim_call_on(sim, x, 0, "KULA.QUORUM R 3");
    SAYS(sim, p, "MSET {k}1 a {k}2 a", "+OK\r\n");
    (void)sim_run_for(sim, 3000);
    sim_slow(sim, p, b, 400);
    SAYS(sim, p, "MSET {k}1 b {k}2 b", "+OK\r\n"); /* x has it, b later */
    sim_slow(sim, p, x, 300);
    sim_say(sim, p, 0, "SET {k}1 c\r\nSET {k}2 c\r\n");
    cr_assert(strcmp(sim_hear(sim, p, 0, 2), "+OK\r\n+OK\r\n") == 0);
    cr_expect(eq(str,
                 (char *)(uintptr_t)sim_call_on(sim, x, 0, "MGET {k}1 {k}2"),
                 (char *)(uintptr_t) "*2\r\n$1\r\nc\r\n$1\r\nc\r\n"));
    sim_free(sim);
}

CASE(ring_seen, a_read_for_a_peer_does_not_see_what_is_written_behind_it)
{
    struct sim *sim = ring_of(&STRICT, 5, 252);
    struct buf got = {0};
    struct sim_conn *conn;
    uint32_t owners[3], x = 0;

    owners_of(sim, 5, "k", owners);
    while (x == owners[0] || x == owners[1] || x == owners[2])
        x++;
    SAYS(sim, x, "SET k 0", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    sim_slow(sim, owners[1], owners[0], 100);
    conn = sim_connect(sim, x, 0, &got, NULL, gather);
    sim_send(sim, conn, BYTES_LIT("GET k\r\nSET k 1\r\n"));
    (void)sim_run_for(sim, 40);
    sim_crash(sim, owners[1], false);
    (void)sim_run_for(sim, 3000);
    buf_must_add(&got, "", 1);
    cr_expect(eq(str, got.data, (char *)(uintptr_t) "$1\r\n0\r\n+OK\r\n"));
    sim_disconnect(sim, conn);
    buf_deinit(&got);
    sim_free(sim);
}

/* The second write finds another primary than the first, which is still on its
 * way to the one before. */
CASE(ring_seen,
     two_writes_of_a_client_keep_their_order_when_the_primary_changes)
{
    int64_t pause_ms, gap_ms;

    for (pause_ms = 500; pause_ms <= 500; pause_ms += 100) {
        for (gap_ms = 400; gap_ms <= 400; gap_ms += 100) {
            struct sim *sim = ring_of(&SLOPPY, 3, 256);
            struct buf got = {0};
            struct sim_conn *conn;
            uint32_t owners[3];

            owners_of(sim, 3, "k", owners);
            SAYS(sim, owners[2], "SET k 0", "+OK\r\n");
            conn = sim_connect(sim, owners[2], 0, &got, NULL, gather);
            sim_pause(sim, owners[0], sim_now_ms(sim) + pause_ms);
            sim_send(sim, conn, BYTES_LIT("SET k 1\r\n"));
            (void)sim_run_for(sim, gap_ms);
            sim_send(sim, conn, BYTES_LIT("SET k 2\r\nGET k\r\n"));
            (void)sim_run_for(sim, 5000);
            buf_must_add(&got, "", 1);
            if (strstr(got.data, "+OK\r\n$") != NULL) {
                cr_expect(strstr(got.data, "$1\r\n2\r\n") != NULL,
                          "%lld, %lld: %s", (long long)pause_ms,
                          (long long)gap_ms, got.data);
                SAYS(sim, owners[1], "GET k", "$1\r\n2\r\n");
            }
            sim_disconnect(sim, conn);
            buf_deinit(&got);
            sim_free(sim);
        }
    }
}

/* The primary and the next owner do not hear each other for a while, and the
 * client's node hears both. */
static void
write_twice_while_they_argue(int64_t cut_ms, int64_t wait_ms, int64_t gap_ms)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 259);
    struct buf got = {0};
    struct sim_conn *conn;
    uint32_t owners[3];

    owners_of(sim, 3, "k", owners);
    SAYS(sim, owners[2], "SET k 0", "+OK\r\n");
    conn = sim_connect(sim, owners[2], 0, &got, NULL, gather);
    sim_partition(sim, 1u << owners[0], 1u << owners[1]);
    (void)sim_run_for(sim, wait_ms);
    sim_send(sim, conn, BYTES_LIT("SET k 1\r\n"));
    (void)sim_run_for(sim, gap_ms);
    sim_send(sim, conn, BYTES_LIT("SET k 2\r\n"));
    (void)sim_run_for(sim, cut_ms);
    sim_heal(sim);
    (void)sim_run_for(sim, 5000);
    buf_must_add(&got, "", 1);
    if (strcmp(got.data, "+OK\r\n+OK\r\n") == 0)
        SAYS_SOON(sim, owners[1], "GET k", "$1\r\n2\r\n");
    sim_disconnect(sim, conn);
    buf_deinit(&got);
    sim_free(sim);
}

FULL_CASE(ring_seen, two_writes_keep_their_order_while_two_nodes_argue)
{
    int64_t wait_ms, gap_ms;

    for (wait_ms = 300; wait_ms <= 900; wait_ms += 100) {
        for (gap_ms = 1; gap_ms <= 64; gap_ms *= 2)
            write_twice_while_they_argue(500, wait_ms, gap_ms);
    }
}

/* A transaction that only reads is compared with another owner like any read,
 * though it goes where writes go, and the next write follows it at once. */
CASE(ring_seen, a_transaction_that_reads_does_not_see_what_is_written_behind_it)
{
    struct sim *sim = ring_of(&STRICT, 3, 255);
    struct buf got = {0};
    struct sim_conn *conn;
    uint32_t owners[3], i;

    owners_of(sim, 3, "k", owners);
    sim_partition(sim, 1u << owners[0], 7u & ~(1u << owners[0]));
    SAYS_SOON(sim, owners[1], "SET k v", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, owners[0], "GET k", "$1\r\nv\r\n");
    sim_slow(sim, owners[0], owners[1], 20); /* each link another while */
    conn = sim_connect(sim, owners[1], 0, &got, NULL, gather);
    for (i = 0; i < 200; i++) {
        got.used = 0;
        sim_send(sim, conn,
                 BYTES_LIT("SET k 1\r\nMULTI\r\nGET k\r\nEXEC\r\n"
                           "SET k 2\r\nMOVE k 1\r\n"));
        (void)sim_run_for(sim, 200);
        buf_must_add(&got, "", 1);
        cr_assert(eq(str, got.data,
                     (char *)(uintptr_t) "+OK\r\n+OK\r\n+QUEUED\r\n"
                                         "*1\r\n$1\r\n1\r\n+OK\r\n:1\r\n"),
                  "round %u", i);
        SAYS(sim, owners[0], "FLUSHALL", "+OK\r\n");
    }
    sim_disconnect(sim, conn);
    buf_deinit(&got);
    is_equal(sim, 3);
    sim_free(sim);
}

/* What nobody has taken yet is shown to nobody, by whatever command. */
CASE(ring_seen, a_write_that_changes_nothing_shows_nothing_that_may_be_lost)
{
    static const char *const lines[] = {"GET k", "GETEX k", "SET k x NX GET",
                                        "BITFIELD k GET u8 0"};
    uint32_t owners[3], i;

    for (i = 0; i < ARRAY_LEN(lines); i++) {
        struct sim *sim = ring_of(&STRICT, 3, 257);
        struct sim_conn *conn;
        struct buf got = {0};

        owners_of(sim, 3, "k", owners);
        SAYS(sim, owners[0], "SET k old", "+OK\r\n");
        is_equal(sim, 3);
        conn = sim_connect(sim, owners[0], 0, &got, NULL, gather);
        sim_partition(sim, 1u << owners[0], 7u & ~(1u << owners[0]));
        sim_send(sim, conn, BYTES_LIT("SET k new\r\n"));
        (void)sim_run_for(sim, 5);
        /* Those that are writes have got an entry. */
        REFUSES(sim, owners[0], lines[i], i == 0 ? "-NOQUORUM" : "-UNCERTAIN");
        sim_disconnect(sim, conn);
        buf_deinit(&got);
        sim_free(sim);
    }
}

/* It runs at the primary, between two writes of its client. What it read was
 * written by another node, in an earlier tenure, so that what the second
 * write left at the owner that is asked in the end may be news. */
CASE(ring_seen, a_read_between_two_writes_is_not_read_again_behind_the_second)
{
    struct sim *sim = ring_of(&STRICT, 3, 254);
    struct buf got = {0};
    struct sim_conn *conn;
    uint32_t owners[3];

    owners_of(sim, 3, "k", owners);
    sim_partition(sim, 1u << owners[0], 7u & ~(1u << owners[0]));
    SAYS_SOON(sim, owners[1], "SET k v", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, owners[0], "GET k", "$1\r\nv\r\n");
    sim_slow(sim, owners[0], owners[1], 100);
    conn = sim_connect(sim, owners[2], 0, &got, NULL, gather);
    sim_send(sim, conn,
             BYTES_LIT("PEXPIREAT k 5000000000001\r\nPEXPIRETIME k\r\n"
                       "PEXPIREAT k 5000000000002\r\n"));
    (void)sim_run_for(sim, 3000);
    buf_must_add(&got, "", 1);
    cr_expect(eq(str, got.data,
                 (char *)(uintptr_t) ":1\r\n:5000000000001\r\n:1\r\n"));
    sim_disconnect(sim, conn);
    buf_deinit(&got);
    is_equal(sim, 3);
    sim_free(sim);
}

FULL_CASE(ring_seen, flushall_of_many_nodes_is_acknowledged)
{
    struct sim_ring many = {.replicas = 3,
                            .read_quorum = 2,
                            .write_quorum = 2,
                            .is_strict = true,
                            .vnodes = 64,
                            .net_delay_ms = 3};
    struct sim_config config = {.seed = 253,
                                .nodes = is_full_run() ? SCALED(20, 10) : 8,
                                .ring = &many,
                                .slots = 2048,
                                .delay_most_ms = 2};
    struct sim *sim = sim_new(&config);

    becomes_quiet(sim, config.nodes, UP_MS * 3);
    SAYS(sim, 0, "SET k v", "+OK\r\n");
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    SAYS(sim, 3, "GET k", "$-1\r\n");
    sim_free(sim);
}

/* After a transaction across sets, a follower forwards its reads for a while.
 * Its next local read then overtakes those that are on their slow way. */
CASE(ring_seen, pipelined_reads_never_show_an_older_value)
{
    enum { READS = 150 };
    struct sim *sim = ring_of(&STRICT, 5, 258);
    uint32_t owners[3];
    struct buf got = {0};
    struct sim_conn *conn;
    const char *at;
    long last = 0;

    owners_of(sim, 5, "k", owners);
    conn = sim_connect(sim, owners[1], 0, &got, NULL, gather);
    sim_slow(sim, owners[1], owners[0], 150);
    sim_say(sim, owners[0], 1,
            "MULTI\r\nINCR k\r\nINCR a\r\nINCR b\r\nINCR c\r\nEXEC\r\n");
    cr_assert(strstr(sim_hear(sim, owners[0], 1, 6), "*4\r\n") != NULL);
    for (uint32_t i = 0; i < READS; i++) {
        sim_send(sim, conn, BYTES_LIT("GET k\r\n"));
        sim_say(sim, owners[0], 1, "INCR k\r\n");
        (void)sim_run_for(sim, 20);
    }
    (void)sim_run_for(sim, 3000);
    buf_must_add(&got, "", 1);
    at = got.data;
    for (uint32_t i = 0; i < READS; i++) {
        long value;

        cr_assert(at[0] == '$', "%.40s", at);
        at = strchr(at, '\n') + 1;
        value = strtol(at, NULL, 10);
        cr_assert(value >= last, "%ld after %ld", value, last);
        last = value;
        at = strchr(at, '\n') + 1;
    }
    cr_assert(last > READS / 2);
    sim_disconnect(sim, conn);
    buf_deinit(&got);
    sim_free(sim);
}
