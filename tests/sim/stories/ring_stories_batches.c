/*
 * Commands that share a batch, mostly on three nodes.
 */
#include "sim/stories/story.h"

#include "base/memory.h"
#include "cluster/replication/host/access.h"
#include "storage/store/state.h"

#define FOUR(text) text text text text

static struct sim *sim;
static uint32_t owners[3]; /* the primary first */

static void
begin(const struct sim_ring *ring, uint64_t seed)
{
    sim = ring_of(ring, 3, seed);
    owners_of(sim, 3, "a", owners);
}

static void
end(void)
{
    sim_heal(sim);
    is_equal(sim, 3);
    sim_free(sim);
}

static struct rset_info
primary_log(void)
{
    struct sets *sets = sim_sets(sim, owners[0]);

    return rset_info(sets_find(sets, sets_id(sets, 0))->log);
}

static void
say_on(uint32_t node, uint32_t which, const char *lines)
{
    struct buf commands = {0};

    buf_must_printf(&commands, "%s", lines);
    sim_to_arrays(&commands);
    buf_must_add(&commands, "", 1);
    sim_say(sim, node, which, commands.data);
    buf_deinit(&commands);
}

static void
say(uint32_t node, const char *lines)
{
    say_on(node, 0, lines);
}

enum { OTHER = 2 }; /* a second connection to the worker of the first */

/* Two clients send in one turn. */
static void
say_both(uint32_t node, const char *first, const char *second)
{
    cr_assert(OTHER % sim_workers(sim) == 0);
    sim_send_together(sim, true);
    say(node, first);
    say_on(node, OTHER, second);
    sim_send_together(sim, false);
}

static const char *
replies_to(uint32_t node, const char *lines, uint32_t count)
{
    say(node, lines);
    return sim_hear(sim, node, 0, count);
}

static uint32_t
occurrences(const char *text, const char *word)
{
    uint32_t count = 0;

    for (; (text = strstr(text, word)) != NULL; text++)
        count++;
    return count;
}

static void
reports(uint32_t node, const char *text)
{
    cr_expect(strstr(sim_call(sim, node, "INFO everything"), text) != NULL,
              "node %u: %s", node, text);
}

#define IS(text, expected) cr_expect_str_eq(text, expected)

CASE(batches, writes_share_an_entry_and_count_as_single_commands)
{
    begin(&SLOPPY, 3401);
    for (uint32_t node = 0; node < 3; node++) {
        uint64_t before = primary_log().position.index;

        IS(replies_to(node,
                      "SET a 1\r\nINCR a\r\nSET b x\r\nINCR b\r\nINCR a\r\n"
                      "GET a\r\nGET b\r\nSTRLEN a\r\nGET c\r\n",
                      9),
           "+OK\r\n:2\r\n+OK\r\n-ERR value is not an integer or out of "
           "range\r\n"
           ":3\r\n$1\r\n3\r\n$1\r\nx\r\n:1\r\n$-1\r\n");
        cr_expect(le(u64, primary_log().position.index, before + 2));
        reports(node, "cmdstat_incr:calls=3,");
        reports(node, "cmdstat_get:calls=3,");
        reports(node, "errorstat_ERR:count=1\r");
        reports(node, "keyspace_misses:1\r");
    }
    end();
}

CASE(batches, clients_share_an_entry_for_all_kinds_of_writes)
{
    uint64_t before;

    begin(&SLOPPY, 3440);
    before = primary_log().position.index;
    say_both(owners[1],
             "MSET a 1 b 2\r\nMULTI\r\nINCR a\r\nGET b\r\nEXEC\r\nGETDEL a\r\n",
             "RPUSH q x y\r\nRPOPLPUSH q r\r\nLLEN r\r\nDEL q r\r\n");
    IS(sim_hear(sim, owners[1], 0, 6), "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*"
                                       "2\r\n:2\r\n$1\r\n2\r\n$1\r\n2\r\n");
    IS(sim_hear(sim, owners[1], OTHER, 4), ":2\r\n$1\r\ny\r\n:1\r\n:2\r\n");
    cr_expect(eq(u64, primary_log().position.index, before + 1));
    end();
}

CASE(batches, clients_keep_their_own_database_and_protocol)
{
    begin(&SLOPPY, 3441);
    (void)sim_call_on(sim, 0, OTHER, "HELLO 3");
    say_both(0, "GET a\r\nGET b\r\n", "GET a\r\nGET b\r\n");
    IS(sim_hear(sim, 0, 0, 2), "$-1\r\n$-1\r\n");
    IS(sim_hear(sim, 0, OTHER, 2), "_\r\n_\r\n");
    (void)sim_call_on(sim, 0, OTHER, "HELLO 2");
    (void)sim_call_on(sim, 0, OTHER, "SELECT 1");
    say_both(0, "INCR a\r\n", "INCR a\r\n");
    IS(sim_hear(sim, 0, 0, 1), ":1\r\n");
    IS(sim_hear(sim, 0, OTHER, 1), ":1\r\n");
    end();
}

CASE(batches, equal_reads_share_a_lookup_unless_they_are_random)
{
    uint32_t outsider = 0;

    sim = ring_of(&SLOPPY, 5, 3442);
    owners_of(sim, 5, "a", owners);
    while (outsider == owners[0] || outsider == owners[1] ||
           outsider == owners[2])
        outsider++;
    SAYS(sim, owners[0], "SADD a x y", ":2\r\n");
    say_both(outsider, FOUR("SISMEMBER a x\r\n"),
             "SISMEMBER a x\r\nSISMEMBER a z\r\n");
    IS(sim_hear(sim, outsider, 0, 4), FOUR(":1\r\n"));
    IS(sim_hear(sim, outsider, OTHER, 2), ":1\r\n:0\r\n");
    reports(owners[0], "coordinator_served:2\r");
    reports(owners[0], "keyspace_hits:6\r");
    reports(outsider, "cmdstat_sismember:calls=6,");
    say_both(outsider, FOUR(FOUR("SRANDMEMBER a\r\n")), "PING\r\n");
    cr_expect(occurrences(sim_hear(sim, outsider, 0, 16), "x") % 16 != 0);
    sim_free(sim);
}

enum { CROWD = 600, FEW = 24, DELAY_MS = 20 };

static void
say_increments(uint32_t which, uint32_t count)
{
    struct buf lines = {0};

    for (uint32_t i = 0; i < count; i++)
        buf_must_printf(&lines, "INCR {%u}%u\r\n", i % FEW, which);
    buf_must_add(&lines, "", 1);
    say_on(0, which, lines.data);
    buf_deinit(&lines);
}

CASE(batches, a_pipeline_does_not_wait_for_other_clients)
{
    sim = ring_of(&STRICT, 5, 2000003450);
    SAYS(sim, 0, "CONFIG SET pipeline-order none", "+OK\r\n");
    for (uint32_t node = 1; node < 5; node++)
        sim_slow(sim, 0, node, DELAY_MS);
    sim_send_together(sim, true);
    for (uint32_t round = 0; round < 20; round++) {
        int64_t from_ms;

        say_increments(0, CROWD);
        (void)sim_run_for(sim, 4);
        from_ms = sim_now_ms(sim);
        say_increments(OTHER, FEW);
        cr_assert(occurrences(sim_hear(sim, 0, OTHER, FEW), ":") == FEW);
        cr_expect(lt(i64, sim_now_ms(sim) - from_ms, 5 * DELAY_MS / 2));
        cr_assert(occurrences(sim_hear(sim, 0, 0, CROWD), ":") == CROWD);
    }
    sim_free(sim);
}

CASE(batches, large_replies_end_a_batch_of_writes_in_order)
{
    const char *replies;

    begin(&SLOPPY, 3443);
    SAYS(sim, owners[0], "SETBIT a 4799999 1", ":0\r\n");
    SAYS(sim, owners[0], "BITOP NOT a a", ":600000\r\n");
    replies =
        replies_to(owners[1], FOUR("APPEND a x\r\nGETEX a\r\n") "DEL a\r\n", 9);
    cr_expect(eq(u32, occurrences(replies, "$60000"), 4));
    cr_expect(strstr(replies, "xxx\r\n:600004\r\n$600004\r\n") != NULL);
    end();
}

CASE(batches, a_large_read_behind_a_write_is_not_logged)
{
    begin(&SLOPPY, 3446);
    SAYS(sim, owners[0], "SETRANGE a 99999 x", ":100000\r\n");
    IS(replies_to(owners[1], "EXPIRE a 100\r\nGET a\r\n", 2),
       ":1\r\n$100000\r\n");
    cr_expect(lt(sz, primary_log().reply_bytes, 1000));
    end();
}

CASE(batches, a_strict_read_does_not_take_its_neighbours_mode)
{
    sim = ring_of(&SLOPPY, 4, 3447);
    owners_of(sim, 4, "a", owners);
    SAYS(sim, owners[0], "KULA.PREFIX SET st: r 3 w 3 mode strict", "+OK\r\n");
    SAYS(sim, owners[0], "KULA.PREFIX SET sl: r 3 w 3 mode sloppy", "+OK\r\n");
    sim_crash(sim, owners[2], false);
    (void)sim_run_for(sim, 5000);
    cr_expect(strstr(replies_to(owners[0], "GET sl:{a}\r\nGET st:{a}\r\n", 2),
                     "$-1\r\n-NOQUORUM") != NULL);
    sim_free(sim);
}

CASE(batches, an_idle_workers_replies_are_released)
{
    begin(&SLOPPY, 3444);
    SAYS(sim, owners[0], "SETRANGE a 99999 x", ":100000\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        (void)sim_call(sim, node, "GETEX a");
        cr_expect(gt(sz, primary_log().reply_bytes, 100000));
        (void)sim_run_for(sim, 1000);
        cr_expect(lt(sz, primary_log().reply_bytes, 1000));
    }
    end();
}

CASE(batches, a_rejected_or_silent_command_keeps_its_place)
{
    begin(&SLOPPY, 3402);
    IS(replies_to(owners[1],
                  "INCR a\r\nINCR a\r\nINCR a b\r\nINCR a\r\n"
                  "SET a 7 GET\r\nINCR a\r\nPING\r\nCLIENT REPLY SKIP\r\n" FOUR(
                      "INCR a\r\n"),
                  10),
       ":1\r\n:2\r\n-ERR wrong number of arguments for 'incr' command\r\n:3\r\n"
       "$1\r\n3\r\n:8\r\n+PONG\r\n:10\r\n:11\r\n:12\r\n");
    end();
}

CASE(batches, they_take_effect_once_if_the_primary_dies_before_it_replies)
{
    begin(&STRICT, 3403);
    sim_cut(sim, owners[0], owners[1], true);
    say_both(owners[1], FOUR("INCR a\r\n") "PING\r\n" FOUR("INCR a\r\n"),
             "INCR b\r\n");
    SAYS_SOON(sim, owners[2], "GET a", "$1\r\n8\r\n");
    sim_crash(sim, owners[0], false);
    IS(sim_hear(sim, owners[1], 0, 9),
       ":1\r\n:2\r\n:3\r\n:4\r\n+PONG\r\n:5\r\n:6\r\n:7\r\n:8\r\n");
    IS(sim_hear(sim, owners[1], OTHER, 1), ":1\r\n");
    SAYS(sim, owners[1], "MGET a b", "*2\r\n$1\r\n8\r\n$1\r\n1\r\n");
    sim_start(sim, owners[0]);
    end();
}

/* A follower gets the smaller entry in one frame, and gathers the larger. */
CASE(batches, large_pops_get_their_logged_replies_from_the_next_primary)
{
    for (int size = 5000; size <= 60000; size *= 12) {
        struct buf pushes = {0}, replies = {0};

        begin(&STRICT, 3453);
        for (int i = 0; i < 5; i++) {
            buf_must_printf(&pushes, "RPUSH a %0*d\r\n", size, i);
            if (i < 4)
                buf_must_printf(&replies, "$%d\r\n%0*d\r\n", size, size, i);
        }
        buf_must_add(&pushes, "", 1);
        buf_must_add(&replies, "", 1);
        (void)replies_to(owners[2], pushes.data, 5);
        sim_cut(sim, owners[0], owners[1], true);
        say(owners[1], FOUR("LPOP a\r\n"));
        SAYS_SOON(sim, owners[2], "LLEN a", ":1\r\n");
        sim_crash(sim, owners[0], false);
        cr_expect(strcmp(sim_hear(sim, owners[1], 0, 4), replies.data) == 0);
        SAYS(sim, owners[1], "LLEN a", ":1\r\n");
        sim_start(sim, owners[0]);
        end();
        buf_deinit(&pushes);
        buf_deinit(&replies);
    }
}

CASE(batches, a_key_that_is_named_again_is_replicated_with_all_its_changes)
{
    struct buf lines = {0};

    begin(&SLOPPY, 3454);
    for (int i = 0; i < 100; i++) {
        buf_must_printf(&lines, "RPUSH a %d\r\nMSET", i);
        for (int j = 0; j < 10; j++)
            buf_must_printf(&lines, " k%d %d", (10 * i + j) % 700, i);
        buf_must_printf(&lines, "\r\n");
    }
    buf_must_add(&lines, "", 1);
    cr_expect(eq(
        u32, occurrences(replies_to(owners[1], lines.data, 200), "+OK"), 100));
    SAYS(sim, owners[2], "LLEN a", ":100\r\n");
    SAYS(sim, owners[2], "MGET k0 k699", "*2\r\n$2\r\n70\r\n$2\r\n69\r\n");
    buf_deinit(&lines);
    end();
}

CASE(batches, each_command_gets_the_error_of_a_lost_quorum)
{
    const char *replies;

    begin(&STRICT, 3404);
    sim_partition(sim, 1U << owners[1], 7U & ~(1U << owners[1]));
    replies = replies_to(owners[1], FOUR("INCR a\r\n") FOUR("GET b\r\n"), 8);
    cr_expect(eq(u32, occurrences(replies, "-UNCERTAIN"), 4));
    cr_expect(eq(u32, occurrences(replies, "-NOQUORUM"), 4));
    reports(owners[1], "errorstat_UNCERTAIN:count=4\r");
    end();
}

CASE(batches, large_replies_split_reads_without_counting_them_twice)
{
    begin(&SLOPPY, 3405);
    SAYS(sim, 0, "SETRANGE a 399999 x", ":400000\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        (void)replies_to(node,
                         FOUR("GET a\r\n") "PING\r\n" FOUR("STRLEN b\r\n"), 9);
        reports(node, "keyspace_hits:4\r");
        reports(node, "cmdstat_get:calls=4,");
        reports(node, "total_error_replies:0\r");
    }
    end();
}

CASE(batches, a_full_primary_refuses_only_the_commands_that_need_memory)
{
    const char *replies;

    begin(&SLOPPY, 3406);
    SAYS(sim, 0, "SADD a 1 2 3 4 5", ":5\r\n");
    sim_store(sim, owners[0])->evictor.max_bytes = 1;
    replies = replies_to(owners[1],
                         "SREM a 1\r\nSREM a 1 2 3\r\nSREM a 3\r\n"
                         "SREM a 4\r\nSADD a 6\r\n",
                         5);
    cr_expect(strstr(replies, ":1\r\n:2\r\n:0\r\n:1\r\n-OOM") == replies, "%s",
              replies);
    cr_expect(strstr(sim_call(sim, owners[0], "INFO commandstats"), "batch") ==
              NULL);
    sim_store(sim, owners[0])->evictor.max_bytes = 0;
    end();
}

CASE(batches, a_long_pipeline_on_one_key_takes_few_round_trips)
{
    enum { DELAY_MS = 20 };
    int64_t from_ms;

    begin(&SLOPPY, 3407);
    for (uint32_t i = 0; i < 9; i++)
        if (i / 3 != i % 3) sim_slow(sim, i / 3, i % 3, DELAY_MS);
    from_ms = sim_now_ms(sim);
    cr_expect(eq(u32,
                 occurrences(replies_to(owners[1],
                                        FOUR(FOUR("INCR a\r\n") "PING\r\n")
                                            FOUR(FOUR("GET a\r\n") "PING\r\n"),
                                        40),
                             "$2\r\n16\r\n"),
                 16));
    cr_expect(lt(i64, sim_now_ms(sim) - from_ms, 8 * DELAY_MS));
    from_ms = sim_now_ms(sim);
    cr_expect(
        strstr(replies_to(owners[1],
                          FOUR(FOUR("GET a\r\nMULTI\r\nINCR a\r\nEXEC\r\n")),
                          64),
               "$2\r\n31\r\n+OK\r\n+QUEUED\r\n*1\r\n:32\r\n") != NULL);
    cr_expect(lt(i64, sim_now_ms(sim) - from_ms, 8 * DELAY_MS));
    end();
}

CASE(batches, reading_and_prolonging_one_value_takes_few_round_trips)
{
    enum { DELAY_MS = 20 };
    static const int sizes[] = {2000, 12000, 50000};
    struct buf set = {0};

    begin(&SLOPPY, 3451);
    for (uint32_t i = 0; i < 9; i++)
        if (i / 3 != i % 3) sim_slow(sim, i / 3, i % 3, DELAY_MS);
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        const char *replies;
        int64_t from_ms;

        set.used = 0;
        buf_must_printf(&set, "SET a v%0*d\r\nGET a\r\n", sizes[i], 0);
        (void)replies_to(owners[1], set.data, 2);
        from_ms = sim_now_ms(sim);
        replies =
            replies_to(owners[1], FOUR(FOUR("GET a\r\nEXPIRE a 99\r\n")), 32);
        cr_expect(eq(u32, occurrences(replies, "1\r\nv"), 16));
        cr_expect(eq(u32, occurrences(replies, "0\r\n:1\r\n"), 16));
        /* If each command waited for the last, it would be 64 delays or more.
         */
        cr_expect(lt(i64, sim_now_ms(sim) - from_ms, 16 * DELAY_MS));
    }
    buf_deinit(&set);
    end();
}

/* Ops stay in their pool, so the allocated blocks show how many were needed. */
CASE(batches, a_deep_pipeline_of_large_reads_needs_few_ops)
{
    enum { READS = 1000 };
    struct buf lines = {0};
    uint64_t blocks;

    begin(&SLOPPY, 3449);
    buf_must_printf(&lines, "SET a v%01500d\r\nGET a\r\n", 0);
    (void)replies_to(owners[1], lines.data, 2);
    lines.used = 0;
    for (uint32_t i = 0; i < READS; i++)
        buf_must_printf(&lines, "GET a\r\n");
    blocks = mem_live_count();
    cr_expect(
        eq(u32,
           occurrences(replies_to(owners[1], lines.data, READS), "$1501\r\nv"),
           READS));
    (void)sim_run_for(sim, 1500); /* spare items are freed */
    cr_expect(lt(u64, mem_live_count(), blocks + READS / 4));
    buf_deinit(&lines);
    end();
}

CASE(batches, a_new_expiry_travels_without_its_value)
{
    struct buf set = {0};

    begin(&SLOPPY, 3408);
    buf_must_printf(&set, "SET a v%03000d\r\n%c", 0, 0);
    IS(replies_to(owners[0], set.data, 1), "+OK\r\n");
    is_equal(sim, 3);
    sim_cut(sim, owners[0], owners[2], true); /* so the backlog stays */
    SAYS(sim, owners[0], "EXPIRE a 100", ":1\r\n");
    IS(replies_to(owners[0], FOUR("EXPIREAT a 4000000000\r\n"), 4),
       FOUR(":1\r\n"));
    cr_expect(gt(sz, primary_log().backlog_bytes, 0));
    cr_expect(lt(sz, primary_log().backlog_bytes, 1000));
    SAYS(sim, owners[1], "EXPIRETIME a", ":4000000000\r\n");
    cr_expect(eq(u64, sets_status(sim_sets(sim, owners[1]))->diverged, 0));
    buf_deinit(&set);
    end();
}

enum { BUSY_MS = 6000 }; /* then commands on a leased slot get BUSY */

/* Lease the slot of "L" at the primary. */
static struct lease *
take_lease_as(bool is_script, int64_t age_ms)
{
    struct leases *leases = &node_shared(sim_node(sim, owners[0]))->leases;
    uint16_t slot =
        (uint16_t)store_key(sim_store(sim, owners[0]), 0, BYTES_LIT("L")).slot;
    struct lease *lease =
        leases_enter(leases,
                     &(struct lease_request){.kind = LEASE_TRANSACTION,
                                             .owner = 1,
                                             .ticket = leases_ticket(leases),
                                             .is_script = is_script},
                     &slot, 1);

    cr_assert(leases_try(leases, lease, sim_now_ms(sim)));
    (void)sim_run_for(sim, age_ms);
    return lease;
}

static struct lease *
take_lease(int64_t age_ms)
{
    return take_lease_as(true, age_ms);
}

static void
end_lease(struct lease *lease)
{
    cr_expect(leases_leave(&node_shared(sim_node(sim, owners[0]))->leases,
                           lease) == 0);
    end();
}

CASE(batches, a_lease_that_was_frozen_with_its_node_causes_no_error)
{
    struct lease *lease;

    begin(&SLOPPY, 3409);
    lease = take_lease_as(false, 0);
    sim_say(sim, owners[0], 0, "SET L 1\r\n");
    (void)sim_run_for(sim, 50);
    for (uint32_t node = 0; node < 3; node++)
        sim_pause(sim, node, sim_now_ms(sim) + BUSY_MS + 500);
    (void)sim_run_for(sim, BUSY_MS + 600);
    cr_expect(leases_leave(&node_shared(sim_node(sim, owners[0]))->leases,
                           lease) != 0); /* the SET still waits */
    cr_expect(eq(str, (char *)sim_hear(sim, owners[0], 0, 1), "+OK\r\n"));
    end();
}

CASE(batches, a_leased_key_fails_only_its_own_command)
{
    struct lease *lease;

    begin(&SLOPPY, 3409);
    lease = take_lease(BUSY_MS);
    for (uint32_t node = 0; node < 3; node++) {
        const char *replies = replies_to(
            node, "GET a\r\nSET a 1\r\nSET b 1\r\nSET L 1\r\nSET c 1\r\n", 5);

        cr_expect(eq(u32, occurrences(replies, "-BUSY"), 1));
        cr_expect(eq(u32, occurrences(replies, "+OK"), 3));
        SAYS(sim, node, "RPUSH q 1", ":1\r\n");
        SAYS(sim, node, "BLPOP q L 1", "*2\r\n$1\r\nq\r\n$1\r\n1\r\n");
    }
    end_lease(lease);
}

/* The second pipeline is under way before its node hears of the lease. */
CASE(batches, a_leased_key_delays_no_other_client_and_is_not_overtaken)
{
    struct lease *lease;

    begin(&SLOPPY, 3445);
    lease = take_lease(0);
    sim_slow(sim, owners[0], owners[1], 50);
    say_both(owners[1], "MSET L 1 a 1\r\nAPPEND a 2\r\n",
             "INCR b\r\nINCR c\r\n");
    (void)sim_run_for(sim, 10);
    say(owners[1], "APPEND a 3\r\nGET a\r\n");
    IS(sim_hear(sim, owners[1], OTHER, 2), ":1\r\n:1\r\n");
    SAYS(sim, owners[2], "GET a", "$-1\r\n");
    cr_expect(leases_leave(&node_shared(sim_node(sim, owners[0]))->leases,
                           lease) != 0);
    IS(sim_hear(sim, owners[1], 0, 4), "+OK\r\n:2\r\n:3\r\n$3\r\n123\r\n");
    end();
}

CASE(batches, a_part_on_a_leased_key_waits_alone_and_is_not_overtaken)
{
    struct lease *lease;

    sim = ring_of(&SLOPPY, 5, 3450);
    SAYS(sim, 0, "CONFIG SET pipeline-order none", "+OK\r\n");
    owners_of(sim, 5, "L", owners);
    lease = take_lease(0);
    say_both(owners[1],
             "MSET a 1 L 2 b 3 c 4\r\nAPPEND L 5\r\nMGET c L b a\r\n",
             "MSET d 6 e 7 f 8 g 9 h 0 i 1\r\nEXISTS d e f g h i j\r\n");
    IS(sim_hear(sim, owners[1], OTHER, 2), "+OK\r\n:6\r\n");
    (void)sim_run_for(sim, 20);
    cr_expect(leases_leave(&node_shared(sim_node(sim, owners[0]))->leases,
                           lease) != 0);
    IS(sim_hear(sim, owners[1], 0, 3),
       "+OK\r\n:2\r\n*4\r\n$1\r\n4\r\n$2\r\n25\r\n$1\r\n3\r\n$1\r\n1\r\n");
    sim_free(sim);
}

/* The MSET has another W, so it is alone in its batch. */
CASE(batches, a_lone_write_on_a_leased_key_delays_no_other_client)
{
    struct lease *lease;

    begin(&SLOPPY, 3448);
    SAYS(sim, owners[1], "KULA.PREFIX SET all: w 3", "+OK\r\n");
    lease = take_lease(0);
    say_both(owners[1], "MSET L 1 all:a 1\r\nAPPEND L 2\r\n", "INCR b\r\n");
    IS(sim_hear(sim, owners[1], OTHER, 1), ":1\r\n");
    cr_expect(leases_leave(&node_shared(sim_node(sim, owners[0]))->leases,
                           lease) != 0);
    IS(sim_hear(sim, owners[1], 0, 2), "+OK\r\n:2\r\n");
    end();
}

CASE(batches, writes_keep_their_order_if_they_are_split_after_a_disconnection)
{
    struct buf commands = {0};
    struct sim_conn *conn;
    struct lease *lease;

    begin(&SLOPPY, 3410);
    lease = take_lease(BUSY_MS);
    sim_slow(sim, owners[1], owners[0], 50);
    buf_must_printf(&commands, "SET L 1\r\nAPPEND a 0\r\nAPPEND a 1\r\nAPPEND "
                               "a 2\r\nPING\r\nAPPEND a 3\r\n");
    sim_to_arrays(&commands);
    conn = sim_connect(sim, owners[1], 0, NULL, NULL, NULL);
    sim_send(sim, conn, buf_bytes(&commands));
    (void)sim_run_for(sim, 20);
    sim_disconnect(sim, conn);
    (void)sim_run_for(sim, 2000);
    SAYS(sim, owners[0], "GET a", "$4\r\n0123\r\n");
    buf_deinit(&commands);
    end_lease(lease);
}

/* Each waits for the one before, and together they outlast the timeout. */
CASE(batches, a_departed_clients_waiting_writes_all_run)
{
    struct buf commands = {0};
    struct sim_conn *conn;

    sim = ring_of(&SLOPPY, 5, 3432);
    for (uint32_t i = 0; i < 25; i++)
        sim_slow(sim, i / 5, i % 5, 20);
    for (uint32_t i = 0; i < 50; i++)
        buf_must_printf(&commands, "MSET a %u b 1 c 1 d 1\r\nAPPEND a .\r\n",
                        i);
    conn = sim_connect(sim, 0, 0, NULL, NULL, NULL);
    sim_send(sim, conn, buf_bytes(&commands));
    (void)sim_run_for(sim, 10);
    sim_disconnect(sim, conn);
    (void)sim_run_for(sim, 5000); /* each command takes two round trips */
    SAYS_SOON(sim, 1, "GET a", "$3\r\n49.\r\n");
    buf_deinit(&commands);
    sim_free(sim);
}

CASE(batches, a_leased_key_does_not_hold_up_a_pop_on_a_fork)
{
    static const struct sim_ring ring = {
        .replicas = 3, .read_quorum = 1, .write_quorum = 1, .net_delay_ms = 2};
    struct lease *lease;
    uint32_t down;

    begin(&ring, 3433);
    SAYS(sim, owners[1], "CONFIG SET conditional-writes available", "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    down = owners[0];
    sim_crash(sim, down, false);
    sim_crash(sim, owners[2], false);
    owners[0] = owners[1];
    lease = take_lease(BUSY_MS);
    SAYS(sim, owners[0], "RPUSH q 1", ":1\r\n");
    SAYS(sim, owners[0], "BLPOP q L 1", "*2\r\n$1\r\nq\r\n$1\r\n1\r\n");
    sim_start(sim, down);
    sim_start(sim, owners[2]);
    end_lease(lease);
}

/* The pop's attempt meets the lease, and is refused after the timeout. */
CASE(batches, a_pop_that_has_timed_out_does_not_try_its_keys_again)
{
    struct lease *lease;

    begin(&SLOPPY, 3434);
    say(owners[1], "BLPOP q L 0.5\r\n");
    (void)sim_run_for(sim, 480);
    sim_slow(sim, owners[1], owners[0], 100);
    lease = take_lease(0);
    SAYS(sim, owners[0], "RPUSH q 1", ":1\r\n");
    cr_expect_str_eq(sim_hear(sim, owners[1], 0, 1), "*-1\r\n");
    SAYS(sim, owners[0], "LLEN q", ":1\r\n");
    end_lease(lease);
}
