/*
 * Scripted scenarios in which a node's workers execute at the same time.
 * Connection i of a node belongs to worker i, modulo their number.
 */
#include "base/lock_order.h"
#include "cluster/replication/host/state.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"

#include <stdio.h>

enum { SLOW_MS = 500, CONNS = 8, ROUNDS = 150 };

/* Where a write stops. */
enum point { ADMITTED, BEFORE_HANDLER, AFTER_HANDLER, POINTS };

static struct ordered_world world;

static struct hold {
    uint32_t node, slot;
    enum point point;
    int64_t ms;      /* 0 once a write has stopped */
    uint32_t worker; /* of that write */
    uint32_t passed; /* yield points with the slot locked */
    bool is_read;
} hold;

#define HEARS(node, which, count, replies)                                     \
    cr_assert(eq(str,                                                          \
                 (char *)(uintptr_t)sim_hear(world.sim, node, which, count),   \
                 (char *)(uintptr_t)(replies)))
#define SAYS_ON(node, which, line, reply)                                      \
    cr_assert(eq(str,                                                          \
                 (char *)(uintptr_t)sim_call_on(world.sim, node, which, line), \
                 (char *)(uintptr_t)(reply)))

static int64_t
schedule(void *context, uint32_t node, uint32_t worker)
{
    int64_t ms = hold.ms;

    (void)context;
    if (ms == 0 || node != hold.node || lock_order.is_writing == hold.is_read ||
        lock_order.sets != SETS_MODE_EXECUTING)
        return SIM_GO_ON;
    hold.passed += sim_is_locked(world.sim, node, hold.slot);
    if (hold.passed < hold.point) return SIM_GO_ON;
    hold.ms = 0;
    hold.worker = worker;
    return ms;
}

static struct sim *
start(uint32_t nodes, uint32_t workers, const struct sim_log *log)
{
    world = (struct ordered_world){.nodes = nodes, .ring = STRICT, .log = log};
    ordered_start(&world, 1, workers, nodes, getenv("SIM_NOISY") != NULL);
    becomes_quiet(world.sim, nodes, UP_MS);
    sim_interleave(world.sim, schedule, NULL);
    return world.sim;
}

static void
end(void)
{
    if (ordered_settle(&world)) ordered_check_copies(&world);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    sim_free(world.sim);
}

static uint32_t
key_slot(const char *key)
{
    return store_key(sim_store(world.sim, 0), 0, bytes_str(key)).slot;
}

static uint32_t
leader(const char *key)
{
    return primary_of(world.sim, 0, world.nodes, key);
}

/* Run until a write that has been sent stops at the key's primary. */
static void
hold_write(const char *key, enum point point, int64_t ms)
{
    hold = (struct hold){
        .node = leader(key), .slot = key_slot(key), .point = point, .ms = ms};
    for (uint32_t i = 0; i < 5000 && hold.ms != 0; i++)
        (void)sim_run_for(world.sim, 1);
    cr_assert(hold.ms == 0);
}

static bool
is_held(void)
{
    return sim_is_suspended(world.sim, hold.node, hold.worker);
}

static void
write_beside(uint32_t primary, uint32_t slow)
{
    struct sim *sim = world.sim;
    uint32_t workers = sim_workers(sim),
             queued = workers + (slow + 1) % workers;

    SAYS(sim, primary, "SET a 0 EX 9", "+OK\r\n");
    sim_say(sim, primary, slow, "INCR a\r\n");
    hold_write("a", BEFORE_HANDLER, SLOW_MS);
    (void)sim_run_for(sim, 20);
    sim_say(sim, primary, queued, "INCR a\r\n");
    (void)sim_run_for(sim, 10);
    for (uint32_t other = 0; is_held(); other = (other + 1) % workers) {
        int64_t from_ms = sim_now_ms(sim);

        if (other == slow) continue;
        SAYS_ON(primary, other, "SET b 1 PX 300", "+OK\r\n");
        SAYS_ON(primary, other, "GET b", "$1\r\n1\r\n");
        cr_assert(sim_now_ms(sim) - from_ms < SLOW_MS / 4,
                  "worker %u of %u waited for worker %u", other, workers, slow);
    }
    HEARS(primary, slow, 1, ":1\r\n");
    HEARS(primary, queued, 1, ":2\r\n");
}

CASE(threads, a_slow_command_delays_only_its_worker_and_its_slot)
{
    uint64_t takeovers = 0;

    for (uint32_t i = 0; i < 6; i++) {
        struct sim *sim = start(3, 2 + i / 2, i % 2 ? &QUICK : NULL);

        /* Traffic spreads the channels. One that is moving cannot be taken
         * over. */
        for (uint32_t k = 0; k < 3 * sim_workers(sim); k++)
            SAYS_ON(k % 3, k / 3, "SET b 1", "+OK\r\n");
        (void)sim_run_for(sim, 200);
        for (uint32_t k = 0; k < 3 * sim_workers(sim); k++)
            write_beside(leader("a"), k % sim_workers(sim));
        takeovers += sets_status(sim_sets(sim, leader("a")))->takeovers;
        end();
    }
    cr_assert(takeovers > 0);
}

/* Stop a worker while it reads the key "a". */
static void
hold_read(uint32_t follower, uint32_t slow, int64_t ms)
{
    SAYS(world.sim, follower, "SET a 1", "+OK\r\n");
    hold = (struct hold){.node = follower,
                         .slot = key_slot("a"),
                         .point = BEFORE_HANDLER,
                         .ms = ms,
                         .is_read = true};
    sim_say(world.sim, follower, slow, "GET a\r\n");
    for (uint32_t i = 0; i < 5000 && hold.ms != 0; i++)
        (void)sim_run_for(world.sim, 1);
    cr_assert(is_held());
}

CASE(threads, an_entry_for_a_slow_read_stops_no_other_client)
{
    for (uint32_t slow = 0; slow < 2; slow++) {
        struct sim *sim = start(3, 2, slow ? &QUICK : NULL);
        uint32_t primary = leader("a"), follower = (primary + 1) % 3;

        hold_read(follower, slow, SLOW_MS);
        SAYS_ON(follower, !slow, "INCR a", ":2\r\n");
        SAYS(sim, primary, "SET b 1", "+OK\r\n");
        SAYS_ON(follower, !slow, "GET b", "$1\r\n1\r\n");
        SAYS_ON(follower, !slow, "GET a", "$1\r\n2\r\n");
        cr_assert(is_held());
        cr_assert(sim_hear(sim, follower, slow, 1)[0] == '$');
        end();
    }
}

CASE(threads, a_commit_that_needs_a_slow_follower_does_not_time_out)
{
    for (uint32_t slow = 0; slow < 4; slow++) {
        struct sim *sim = start(3, 4, NULL);
        uint32_t primary = leader("a"), away = (primary + 2) % 3, follower;

        sim_partition(sim, 1U << away, 7 & ~(1U << away));
        (void)sim_run_for(sim, 10000 + 250 * slow);
        follower = (primary + 1) % 3;
        hold_read(follower, slow, 10 * SLOW_MS);
        SAYS(sim, primary, "INCR a", ":2\r\n");
        cr_assert(sim_hear(sim, follower, slow, 1)[0] == '$');
        sim_heal(sim);
        end();
    }
}

CASE(threads, a_primary_is_deposed_while_a_write_executes)
{
    for (enum point point = 0; point < POINTS; point++) {
        struct sim *sim = start(3, 2, NULL);
        uint32_t old = leader("a"), other = (old + 1) % 3;

        SAYS(sim, old, "SET b 1", "+OK\r\n");
        sim_say(sim, old, 1, "INCR a\r\n");
        hold_write("a", point, 4000);
        sim_partition(sim, 1U << old, 7 & ~(1U << old));
        SAYS(sim, other, "MSET a 10 b 2", "+OK\r\n");
        sim_heal(sim);
        (void)sim_run_for(sim, 1500);
        cr_assert(is_held());
        SAYS_ON(old, 0, "GET b", "$1\r\n2\r\n");
        HEARS(old, 1, 1, ":11\r\n");
        SAYS(sim, other, "GET a", "$2\r\n11\r\n");
        end();
    }
}

static void
expect_no_outage(uint32_t node)
{
    const struct local_set *local;

    for (uint32_t at = 0;
         (local = sets_next_local(sim_sets(world.sim, node), &at));)
        cr_assert(local->acting_term == 0, "node %u has given up a quorum",
                  node);
}

/* The node is busy whenever another has a generation before it. */
static void
delay_handovers(uint32_t slow)
{
    struct sim *sim = world.sim;
    uint64_t delayed = sets_status(sim_sets(sim, slow))->epoch;

    for (uint32_t ms = 0; ms < 6000; ms++) {
        (void)sim_run_for(sim, 1);
        for (uint32_t node = 0; node < world.nodes; node++) {
            uint64_t epoch = sets_status(sim_sets(sim, node))->epoch;

            if (epoch > delayed) {
                sim_busy(sim, slow, sim_now_ms(sim) + 2 * SLOW_MS);
                delayed = epoch;
            }
            expect_no_outage(node);
        }
    }
}

CASE(threads, a_slow_command_in_a_handover_is_no_outage)
{
    struct sim *sim = start(5, 2, NULL);

    for (uint32_t slow = 0; slow < 5; slow++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY WEIGHT %u 3",
                       ordered_number(&world, (slow + 1) % 5));
        cr_assert(sim_call(sim, 0, line)[0] != '-');
        delay_handovers(slow);
        cr_assert(ordered_settle(&world));
    }
    end();
}

/* A new connection reaches a random worker. */
CASE(threads, a_resend_at_another_worker_does_not_run_again)
{
    struct sim *sim = start(3, 4, NULL);

    for (uint32_t i = 0; i < 4 * POINTS; i++) {
        uint32_t primary = leader("a"), client = (primary + 1) % 3;

        sim_say(sim, client, i % 4, "INCR a\r\n");
        hold_write("a", (enum point)(i % POINTS), SLOW_MS);
        sim_reset_between(sim, primary, client);
        HEARS(client, i % 4, 1, ":1\r\n");
        becomes_quiet(sim, 3, UP_MS);
        SAYS(sim, client, "GETDEL a", "$1\r\n1\r\n");
    }
    end();
}

static void
write_on_all_workers(uint32_t node)
{
    struct sim *sim = world.sim;

    for (uint32_t i = 0; i < CONNS; i++) {
        uint32_t key = (uint32_t)rng_below(sim_rng(sim), 400), hot = key % 8;
        char lines[256];

        (void)snprintf(lines, sizeof(lines),
                       "SETRANGE large%u %u x\r\nRPUSH list%u %0100u\r\n"
                       "PEXPIRE list%u %u\r\n",
                       key, 8000 + i, hot, key, hot, 1 + key / 16);
        sim_say(sim, node, i, lines);
    }
    for (uint32_t i = 0; i < CONNS; i++) {
        const char *replies = sim_hear(sim, node, i, 3);

        cr_assert(replies[0] == ':' && !strchr(replies, '-'), "%s", replies);
    }
}

CASE(threads, eviction_and_expiry_beside_writes_leave_equal_copies)
{
    for (uint32_t has_log = 0; has_log < 2; has_log++) {
        struct sim *sim = start(3, 4, has_log ? &QUICK : NULL);
        uint32_t primary = leader("a");
        struct store *store = sim_store(sim, primary);
        uint64_t repairs = sets_status(sim_sets(sim, primary))->repairs;
        struct store_stats stats;

        store_stats(store, &stats);
        store_limit(store, stats.used_bytes + (2 << 20), POLICY_ALLKEYS_LRU);
        sim_interleave(sim, NULL, NULL);
        for (uint32_t i = 0; i < ROUNDS; i++)
            write_on_all_workers(primary);
        store_stats(store, &stats);
        cr_assert(stats.evicted > 0 && stats.expired > 0);
        cr_assert(sets_status(sim_sets(sim, primary))->repairs == repairs);
        end();
    }
}

/* Worker 1 has no slot yet, and worker 2 has one. They go on when background
 * work waits for them. */
static int64_t
await_background(void *context, uint32_t node, uint32_t worker)
{
    uint32_t *stopped = context;

    if (node != hold.node || !lock_order.is_writing ||
        lock_order.sets != SETS_MODE_EXECUTING || (*stopped >> worker & 1) ||
        (worker == 2 && !sim_is_locked(world.sim, node, hold.slot)))
        return SIM_GO_ON;
    *stopped |= 1U << worker;
    return SLOW_MS;
}

/* Expiry drops one key, and then finds the other's slot busy. */
CASE(threads, a_write_follows_the_entry_that_drops_its_key)
{
    struct sim *sim = start(3, 3, NULL);
    uint32_t stopped = UINT32_MAX, primary = hold.node = leader("a");

    sim_interleave(sim, await_background, &stopped);
    for (uint32_t i = 0; i < 6; i++) {
        SAYS(sim, primary, "SET a x PX 20", "+OK\r\n");
        SAYS(sim, primary, "SET b x PX 10", "+OK\r\n");
        stopped = 0;
        hold.slot = key_slot(i % 2 ? "a" : "b");
        sim_say(sim, primary, 1 + i % 2, "SET a y\r\n");
        sim_say(sim, primary, 2 - i % 2, "SET b y\r\n");
        (void)sim_run_for(sim, 5);
        for (uint32_t node = 0; node < 3; node++)
            sim_clock_jump(sim, node, 1000);
        for (uint32_t k = 0; k < SLOW_MS && !sim_sets(sim, primary)->is_closed;
             k++)
            (void)sim_run_for(sim, 1);
        stopped = UINT32_MAX;
        sim_finish_turns(sim, primary);
        HEARS(primary, 1, 1, "+OK\r\n");
        HEARS(primary, 2, 1, "+OK\r\n");
        for (uint32_t node = 0; node < 3; node++)
            SAYS(sim, node, "EXISTS a b", ":2\r\n");
    }
    end();
}

static bool
read_cached(void *self, uint64_t place, char *out, size_t size)
{
    return disk_read_place(self, place, out, size) == size;
}

/* The hashes are logged as they leave memory, but not as part of the write. */
CASE(threads, a_write_moves_collections_to_disk_to_load_its_value)
{
    struct sim *sim = start(3, 2, &QUICK);
    uint32_t primary = leader("a");
    struct store *store = sim_store(sim, primary);
    struct store_key key = store_key(store, 0, BYTES_LIT("a"));
    struct store_stats stats;
    struct found found;

    disk_tier_attach(store,
                     &(struct disk_tier_io){.read = disk_read_place,
                                            .read_cached = read_cached,
                                            .self = sim_disk(sim, primary)});
    SAYS(sim, primary, "SETRANGE a 99 x", ":100\r\n");
    for (uint32_t i = 0; i < 400; i++) {
        char line[4096];

        (void)snprintf(line, sizeof(line), "HSET h%u f%u %04000u", i % 100, i,
                       i);
        SAYS(sim, primary, line, ":1\r\n");
    }
    (void)sim_run_for(sim, 1000);
    found = lookup_key(store, &key);
    cr_assert(disk_tier_spill(store, &found));
    sim_say(sim, primary, 1, "APPEND a y\r\n");
    hold_write("a", ADMITTED, SLOW_MS);
    store_stats(store, &stats);
    store_limit(store, stats.used_bytes - (256 << 10), POLICY_NOEVICTION);
    sim_finish_turns(sim, primary);
    cr_assert(store_external_count(store) > 1);
    HEARS(primary, 1, 1, ":101\r\n");
    end();
}

static bool is_counting = true;

static void
keep_counting(void *conn)
{
    if (!is_counting) return;
    sim_send(world.sim, conn, BYTES_LIT("INCR a\r\n"));
    sim_at(world.sim, sim_now_ms(world.sim) + 4, keep_counting, conn);
}

static void
expect_ascending(const char *replies, uint32_t count, long *last)
{
    for (; count > 0; count--) {
        long value;

        cr_assert(replies[0] == '$', "%s", replies);
        value = strtol(strchr(replies, '\n') + 1, NULL, 10);
        cr_assert(value >= *last, "%ld after %ld", value, *last);
        *last = value;
        replies += sim_reply_size(bytes_str(replies));
    }
}

/* Readers are at the primary, at followers and outside the set. */
CASE(threads, pipelined_reads_of_one_key_are_monotonic)
{
    enum { NODES = 4, READS = 12 };
    struct sim *sim = start(NODES, 3, NULL);
    struct buf reads = {0};
    long last[NODES] = {0};

    for (uint32_t i = 0; i < READS; i++)
        buf_must_printf(
            &reads,
            i % 6 == 0 ? "EVAL_RO \"return redis.call('get', KEYS[1])\" 1 a\r\n"
                       : "GET a\r\n");
    sim_to_arrays(&reads);
    buf_must_add(&reads, "", 1);
    SAYS(sim, 0, "INCR a", ":1\r\n");
    sim_interleave(sim, NULL, NULL);
    keep_counting(sim_connect(sim, leader("a"), 0, NULL, NULL, NULL));
    for (uint32_t i = 0; i < ROUNDS; i++) {
        for (uint32_t node = 0; node < NODES; node++)
            sim_say(sim, node, i % 3, reads.data);
        for (uint32_t node = 0; node < NODES; node++)
            expect_ascending(sim_hear(sim, node, i % 3, READS), READS,
                             &last[node]);
    }
    cr_assert(last[0] > ROUNDS);
    is_counting = false;
    buf_deinit(&reads);
    end();
}

/* It has no map, and passes the reads to a peer that may reorder them. */
static void
read_while_loading(const char *order, const char *replies)
{
    static struct sim_log slow;
    uint32_t primary, node;
    struct sim *sim;

    slow = QUICK;
    slow.load_most_ms = 8000;
    sim = start(3, 2, &slow);
    primary = leader("a");
    node = (primary + 1) % 3;
    SAYS(sim, primary, "MSET a 1 {a}b 1", "+OK\r\n");
    sim_set_setting(sim, SETTING_PIPELINE_ORDER, order);
    do {
        sim_crash(sim, node, false);
        sim_start(sim, node);
        (void)sim_run_for(sim, 1500);
    } while (!node_shared(sim_node(sim, node))->is_loading);
    for (uint32_t i = 1; i < 3; i++)
        sim_slow(sim, (node + i) % 3, node, 100);
    sim_say(sim, node, 0, "GET a\r\nGET {a}b\r\nGET a\r\n");
    (void)sim_run_for(sim, 40);
    SAYS(sim, primary, "MSET a 2 {a}b 2", "+OK\r\n");
    HEARS(node, 0, 3, replies);
    end();
}

CASE(threads, a_loading_node_sends_reads_of_one_key_one_by_one)
{
    read_while_loading("none", "$1\r\n1\r\n$1\r\n1\r\n$1\r\n2\r\n");
}

CASE(threads, a_loading_node_of_one_set_sends_all_reads_one_by_one)
{
    read_while_loading("loose", "$1\r\n1\r\n$1\r\n2\r\n$1\r\n2\r\n");
}

/* The script takes leases, and shares only the held key with the EXEC. */
static void
race_with_lease(const char *held, const char *other, const char *third,
                uint32_t client, enum point point)
{
    struct sim *sim = world.sim;
    bool is_first;
    char line[256];

    (void)snprintf(line, sizeof(line),
                   "MULTI\r\nGETSET %s 1\r\nGETSET %s 1\r\nEXEC\r\n", held,
                   other);
    sim_say(sim, client, 4, line); /* its worker learns the fences */
    (void)sim_hear(sim, client, 4, 4);
    (void)sim_run_for(sim, 500);
    (void)snprintf(line, sizeof(line),
                   "MULTI\r\nINCR %s\r\nINCR %s\r\nEXEC\r\n", other, held);
    sim_say(sim, client, 4, line);
    hold_write(held, point, 60);
    (void)snprintf(line, sizeof(line),
                   "EVAL \"local n = redis.call('get', KEYS[1]) * 10 "
                   "return redis.call('mset', KEYS[1], n, KEYS[2], n)\" "
                   "2 %s %s\r\n",
                   held, third);
    sim_say(sim, hold.node, (hold.worker + 1) % 4, line);
    (void)sim_run_for(sim, 30);
    sim_slow(sim, hold.node, leader(third), 100); /* the EXEC ends first */
    HEARS(hold.node, (hold.worker + 1) % 4, 1, "+OK\r\n");
    sim_slow(sim, hold.node, leader(third), 2);
    is_first =
        strstr(sim_hear(sim, client, 4, 4), "*2\r\n:2\r\n:2\r\n") != NULL;
    (void)snprintf(line, sizeof(line), "INCR %s", held);
    SAYS(sim, client, line, is_first ? ":21\r\n" : ":12\r\n");
}

/* The set of an EXEC's first key decides, and the other prepares. */
CASE(threads, a_lease_is_granted_while_a_short_prepare_executes)
{
    char b[2] = "b", c[2] = "c";

    (void)start(5, 4, NULL);
    while (leader(b) == leader("a"))
        b[0]++;
    while (leader(c) == leader("a") || leader(c) == leader(b))
        c[0]++;
    for (uint32_t i = 0; i < 5 * POINTS; i++) {
        race_with_lease("a", b, c, i % 5, (enum point)(i % POINTS));
        race_with_lease(b, "a", c, i % 5, (enum point)(i % POINTS));
    }
    end();
}

CASE(threads, a_flush_waits_for_an_executing_write)
{
    for (uint32_t nodes = 3; nodes <= 4; nodes++) {
        struct sim *sim = start(nodes, 2, &QUICK);
        uint32_t primary = leader("a");

        for (uint32_t i = 0; i < 2 * POINTS; i++) {
            SAYS(sim, primary, "RPUSH a x", ":1\r\n");
            sim_say(sim, primary, 1, "RPUSH a y\r\n");
            hold_write("a", (enum point)(i % POINTS), SLOW_MS);
            SAYS_ON(primary, 0, i % 2 ? "FLUSHALL ASYNC" : "FLUSHALL",
                    "+OK\r\n");
            HEARS(primary, 1, 1, ":2\r\n");
            for (uint32_t node = 0; node < nodes; node++)
                SAYS(sim, node, "EXISTS a", ":0\r\n");
        }
        end();
    }
}

/* Another worker's later write is acknowledged, so its step has been synced. */
CASE(threads, a_crash_keeps_nothing_of_an_executing_write)
{
    for (uint32_t cuts_power = 0; cuts_power < 2; cuts_power++) {
        struct sim *sim = start(3, 2, &QUICK);
        uint32_t primary = leader("a");

        sim_say(sim, primary, 1, "MSET a 1 {a}2 1\r\n");
        hold_write("a", AFTER_HANDLER, SLOW_MS);
        SAYS_ON(primary, 0, "INCR b", ":1\r\n");
        cr_assert(is_held());
        for (uint32_t node = 0; node < 3; node++)
            sim_crash(sim, node, cuts_power);
        for (uint32_t node = 0; node < 3; node++)
            sim_start(sim, node);
        cr_assert(store_digest(sim_store(sim, primary), key_slot("a")) == 0);
        becomes_quiet(sim, 3, UP_MS);
        SAYS(sim, primary, "MGET a {a}2 b", "*3\r\n$-1\r\n$-1\r\n$1\r\n1\r\n");
        end();
    }
}
