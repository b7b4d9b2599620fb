/*
 * A flush takes effect at one moment, also under faults. While it runs, clients
 * on all nodes read old keys, and write pairs of new keys in transactions or
 * single ones.
 */
#include "cluster/replication/host/state.h"
#include "sim/stories/story.h"

#include <stdio.h>

enum {
    NODES = 5,
    OLD_KEYS = 64,
    CLIENTS = 15,
    WRITES_MAX = 2000,
    RECOVERY_MS = 9000,
};

enum fault {
    FAULT_NONE,
    FAULT_CRASH_COORDINATOR,
    FAULT_CRASH_OTHER,
    FAULT_ISOLATE_COORDINATOR,
    FAULT_ISOLATE_OTHER,
    FAULT_PAUSE_COORDINATOR,
    FAULT_CRASH_ALL,
    FAULTS,
};

enum { READER, WRITER, PAIR_WRITER, ROLES };

struct user {
    struct scene *scene;
    struct sim_conn *conn;
    uint32_t role;
    struct buf in;
    bool is_after; /* its request began after the flush was seen */
    uint32_t write;
};

struct scene {
    struct sim *sim;
    uint32_t seed, write_count;
    int64_t busy_until_ms;
    bool is_seen, is_over;
    struct user users[CLIENTS];
    struct {
        bool is_pair, must_stay;
    } writes[WRITES_MAX];
};

static void
send_next(void *context)
{
    struct user *user = context;
    struct scene *scene = user->scene;
    uint32_t n = scene->write_count;
    char line[96];

    if (scene->is_over || n == WRITES_MAX || sim_is_closed(user->conn)) return;
    if (user->role == READER) {
        (void)snprintf(line, sizeof(line), "EXISTS key:%u\r\n",
                       (uint32_t)rng_below(sim_rng(scene->sim), OLD_KEYS));
    } else if (user->role == WRITER) {
        (void)snprintf(line, sizeof(line), "INCR a%u\r\n", n);
    } else {
        (void)snprintf(line, sizeof(line), "MSETNX a%u 1 b%u 1\r\n", n, n);
    }
    if (user->role != READER) {
        user->write = scene->write_count++;
        scene->writes[n].is_pair = user->role == PAIR_WRITER;
    }
    user->is_after = scene->is_seen;
    sim_send(scene->sim, user->conn, bytes_str(line));
}

static void
on_reply(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct user *user = context;
    struct scene *scene = user->scene;
    int64_t now_ms = sim_now_ms(scene->sim);
    bool is_one;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&user->in, bytes.data, bytes.size);
    if (sim_reply_size(buf_bytes(&user->in)) == 0) return;
    is_one = bytes_equal(buf_bytes(&user->in), BYTES_LIT(":1\r\n"));
    if (user->role == READER) {
        cr_assert(!is_one || !user->is_after, "seed %u: an old key was read",
                  scene->seed);
        scene->is_seen |= !is_one && user->in.data[0] == ':';
    } else {
        scene->writes[user->write].must_stay = is_one && user->is_after;
    }
    user->in.used = 0;
    sim_at(scene->sim, now_ms + (now_ms < scene->busy_until_ms ? 1 : 300),
           send_next, user);
}

static uint32_t
count_prepares(struct sim *sim)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < NODES; i++)
        count += sim_is_up(sim, i) ? sim_sets(sim, i)->ledgers.prepares : 0;
    return count;
}

static void
inject(struct sim *sim, enum fault fault, uint32_t coordinator, uint32_t other)
{
    const uint32_t all = (1U << NODES) - 1;
    uint32_t victim = fault == FAULT_CRASH_OTHER || fault == FAULT_ISOLATE_OTHER
                          ? other
                          : coordinator;

    if (fault == FAULT_CRASH_COORDINATOR || fault == FAULT_CRASH_OTHER)
        sim_crash(sim, victim, rng_below(sim_rng(sim), 2) == 0);
    if (fault == FAULT_ISOLATE_COORDINATOR || fault == FAULT_ISOLATE_OTHER)
        sim_partition(sim, 1U << victim, all & ~(1U << victim));
    if (fault == FAULT_PAUSE_COORDINATOR)
        sim_pause(sim, victim, sim_now_ms(sim) + 3000);
    for (uint32_t i = 0; fault == FAULT_CRASH_ALL && i < NODES; i++)
        sim_crash(sim, i, false);
}

static void
recover(struct sim *sim)
{
    sim_heal(sim);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!sim_is_up(sim, i)) sim_start(sim, i);
    }
    becomes_quiet(sim, NODES, QUIET_MS);
    for (uint32_t i = 0, steps = 0; i < NODES; i++) {
        while (sim_sets(sim, i)->ledgers.records > 0) {
            cr_assert(steps++ < 200, "a hold or an outcome remains");
            (void)sim_run_for(sim, 100);
        }
    }
}

static bool
exists(struct sim *sim, uint32_t node, const char *prefix, uint32_t number)
{
    const char *reply;
    char line[64];

    (void)snprintf(line, sizeof(line), "EXISTS %s%u", prefix, number);
    reply = sim_call(sim, node, line);
    cr_assert(reply[0] == ':', "%s: %s", line, reply);
    return reply[1] == '1';
}

static void
check_keys(const struct scene *scene, uint32_t node)
{
    bool is_flushed = scene->is_seen || !exists(scene->sim, node, "key:", 0);

    for (uint32_t i = 0; i < OLD_KEYS; i++)
        cr_assert(exists(scene->sim, node, "key:", i) != is_flushed,
                  "seed %u: the flush is partial", scene->seed);
    for (uint32_t i = 0; i < scene->write_count; i++) {
        bool has_a = exists(scene->sim, node, "a", i);

        cr_assert(has_a || !scene->writes[i].must_stay,
                  "seed %u: a new write is lost", scene->seed);
        cr_assert(!scene->writes[i].is_pair ||
                      exists(scene->sim, node, "b", i) == has_a,
                  "seed %u: a transaction is divided", scene->seed);
    }
}

static void
flush_under_fault(uint32_t seed)
{
    enum fault fault = seed % FAULTS;
    struct sim *sim =
        ring_with_logs(&STRICT, NODES, seed,
                       fault == FAULT_CRASH_ALL || seed % 2 ? &QUICK : NULL);
    struct scene scene = {.sim = sim, .seed = seed};
    uint32_t coordinator = seed % NODES;
    uint32_t other =
        (coordinator + 1 + (uint32_t)rng_below(sim_rng(sim), NODES - 1)) %
        NODES;

    set_keys(sim, 0, OLD_KEYS, "old");
    sim_slow(sim, coordinator, other, 15);
    scene.busy_until_ms = sim_now_ms(sim) + 250;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct user *user = &scene.users[i];

        *user = (struct user){.scene = &scene, .role = i % ROLES};
        user->conn = sim_connect(sim, i % NODES, 0, user, NULL, on_reply);
        send_next(user);
    }
    (void)sim_run_for(sim, 20);
    sim_say(sim, coordinator, 0, "FLUSHALL ASYNC\r\n");
    (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 150));
    inject(sim, fault, coordinator, other);
    if (fault == FAULT_NONE || fault == FAULT_CRASH_OTHER ||
        fault == FAULT_ISOLATE_OTHER) {
        const char *reply = sim_hear(sim, coordinator, 0, 1);

        cr_assert(strcmp(reply, "+OK\r\n") == 0, "seed %u: %s", seed, reply);
        scene.is_seen = true;
    }
    (void)sim_run_for(sim, 500 + (int64_t)rng_below(sim_rng(sim), 5000));
    scene.is_over = true;
    recover(sim);
    (void)sim_run_for(sim, 2000);
    check_keys(&scene, other);
    is_equal(sim, NODES);
    sim_free(sim);
    for (uint32_t i = 0; i < CLIENTS; i++)
        buf_deinit(&scene.users[i].in);
}

CASE(ring_flush, is_one_moment_under_each_fault)
{
    for (uint32_t seed = 1; seed <= 2 * FAULTS; seed++)
        flush_under_fault(seed);
}

FULL_CASE(ring_flush, is_one_moment_with_more_seeds)
{
    for (uint32_t seed = 100; seed < 100 + 10 * FAULTS; seed++)
        flush_under_fault(seed);
}

/* ---- While the coordinator's view of the sets is out of date ---- */

static void
ignore_reply(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context, (void)conn, (void)bytes;
}

/* Every two milliseconds, a client writes a pair of keys in a MULTI. */
static void
write_pairs(struct scene *scene, int64_t for_ms)
{
    char lines[96];

    for (int64_t ms = 0; ms < for_ms; ms += 2) {
        uint32_t n = scene->write_count++;

        scene->writes[n].is_pair = true;
        (void)snprintf(lines, sizeof(lines),
                       "MULTI\r\nSETNX a%u 1\r\nSETNX b%u 1\r\nEXEC\r\n", n, n);
        sim_send(scene->sim, scene->users[n % CLIENTS].conn, bytes_str(lines));
        (void)sim_run_for(scene->sim, 2);
    }
}

/* The coordinator reaches only one other node, and then all again. Slow links
 * keep its view out of date. Return true if the flush was acknowledged. */
static bool
flush_as_a_partition_heals(const struct sim_ring *ring, uint32_t seed)
{
    struct sim *sim = ring_of(ring, NODES, seed);
    struct scene scene = {.sim = sim, .seed = seed};
    uint32_t coordinator = seed % NODES, bridge = (seed + 1) % NODES;
    uint32_t others = ((1U << NODES) - 1) & ~(1U << coordinator);

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    set_keys(sim, 0, OLD_KEYS, "old");
    for (uint32_t i = 0; i < CLIENTS; i++)
        scene.users[i].conn =
            sim_connect(sim, (bridge + i % (NODES - 1)) % NODES, 0, NULL, NULL,
                        ignore_reply);
    sim_partition(sim, 1U << coordinator, others & ~(1U << bridge));
    /* A set forks only after the wait for its quorum. */
    (void)sim_run_for(sim, 4000 + (int64_t)rng_below(sim_rng(sim), 1000));
    sim_say(sim, coordinator, 0, "FLUSHDB\r\n");
    write_pairs(&scene, 20);
    for (uint32_t i = 0; i < NODES; i++)
        sim_slow(sim, coordinator, i, 10 + 5 * i);
    sim_heal(sim);
    write_pairs(&scene, 300);
    scene.is_seen = sim_hear(sim, coordinator, 0, 1)[0] == '+';
    recover(sim);
    if (scene.is_seen) check_keys(&scene, bridge);
    sim_free(sim);
    return scene.is_seen;
}

static void
flush_after_partitions(const struct sim_ring *ring, uint32_t first,
                       uint32_t count)
{
    uint32_t acknowledged = 0;

    for (uint32_t seed = first; seed < first + count; seed++)
        acknowledged += flush_as_a_partition_heals(ring, seed);
    cr_assert(acknowledged >= count / 2, "only %u", acknowledged);
}

CASE(ring_flush, divides_no_transaction_as_a_partition_heals)
{
    flush_after_partitions(&STRICT, 1, 10);
}

CASE(ring_flush, sloppy_mode_does_not_mistake_a_healed_set_for_a_fork)
{
    flush_after_partitions(&SLOPPY, 1, 10);
}

FULL_CASE(ring_flush, follows_a_partition_with_more_seeds)
{
    flush_after_partitions(&STRICT, 100, 100);
}

CASE(ring_flush, a_fork_takes_it_only_in_sloppy_mode)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 1);

    set_keys(sim, 0, OLD_KEYS, "old");
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, RECOVERY_MS);
    sim_say(sim, 0, 0, "KULA.QUORUM W 1 MODE strict\r\nFLUSHDB\r\n");
    cr_assert(strstr(sim_hear(sim, 0, 0, 2), "-NOQUORUM") != NULL);
    sim_say(sim, 0, 1, "KULA.QUORUM W 1\r\nFLUSHDB\r\n");
    cr_assert_str_eq(sim_hear(sim, 0, 1, 2), "+OK\r\n+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 1, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

CASE(ring_flush, concurrent_flushes_all_succeed)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 1);

    set_keys(sim, 0, OLD_KEYS, "old");
    for (uint32_t i = 0; i < NODES; i++)
        sim_say(sim, i, 0, "FLUSHDB\r\nDBSIZE\r\n");
    for (uint32_t i = 0; i < NODES; i++)
        cr_assert(strcmp(sim_hear(sim, i, 0, 2), "+OK\r\n:0\r\n") == 0);
    recover(sim);
    sim_free(sim);
}

/* Some pair of neighbours is a quorum of the deciding set. */
static void
lose_a_quorum(bool is_decided)
{
    for (uint32_t first = 0; first < NODES; first++) {
        struct sim *sim = ring_with_logs(&SLOPPY, NODES, 1, &QUICK);

        sim_say(sim, first, 0, "FLUSHALL\r\n");
        for (uint32_t ms = 0; count_prepares(sim) < 2 * NODES; ms++) {
            cr_assert(ms < 1000);
            (void)sim_run_for(sim, 1);
        }
        for (uint32_t most = 0, ms = 0;
             is_decided && count_prepares(sim) >= most; ms++) {
            cr_assert(ms < 1000);
            most = count_prepares(sim);
            (void)sim_run_for(sim, 1);
        }
        sim_crash(sim, first, true);
        sim_crash(sim, (first + 1) % NODES, true);
        (void)sim_run_for(sim, RECOVERY_MS);
        set_keys(sim, (first + 2) % NODES, OLD_KEYS, "new");
        recover(sim);
        is_equal(sim, NODES);
        has_keys(sim, (first + 2) % NODES, OLD_KEYS, "new");
        sim_free(sim);
    }
}

CASE(ring_flush, a_lost_quorum_leaves_no_set_locked)
{
    lose_a_quorum(false);
}

CASE(ring_flush, a_set_that_flushes_late_keeps_its_sloppy_writes)
{
    lose_a_quorum(true);
}

CASE(ring_flush, a_restart_does_not_renew_an_abandoned_hold)
{
    struct sim *sim = ring_with_logs(&SLOPPY, NODES, 1, &QUICK);
    int64_t held_ms = 0;

    sim_say(sim, 0, 0, "FLUSHALL\r\n");
    for (uint32_t ms = 0; count_prepares(sim) < 4; ms++) {
        cr_assert(ms < 1000);
        (void)sim_run_for(sim, 1);
    }
    for (uint32_t i = 0; i < NODES; i++)
        sim_crash(sim, i, false);
    (void)sim_run_for(sim, 2000);
    for (uint32_t i = 0; i < NODES; i++)
        sim_start(sim, i);
    for (int64_t ms = 0; ms < RECOVERY_MS; ms += 50) {
        (void)sim_run_for(sim, 50);
        if (count_prepares(sim) > 0) held_ms += 50;
    }
    cr_assert(gt(i64, held_ms, 0));
    cr_assert(lt(i64, held_ms, 1500));
    SAYS(sim, 1, "SET k v", "+OK\r\n");
    sim_free(sim);
}

CASE(ring_flush, one_that_cannot_succeed_holds_no_set)
{
    for (uint32_t down = 1; down < NODES; down++) {
        struct sim *sim = ring_of(&SLOPPY, NODES, 1);

        sim_crash(sim, down, true);
        (void)sim_run_for(sim, RECOVERY_MS);
        sim_say(sim, 0, 0, "KULA.QUORUM W 3\r\nFLUSHALL\r\n");
        for (uint32_t i = 0; i < 50; i++) {
            (void)sim_run_for(sim, 10);
            cr_assert(eq(u32, count_prepares(sim), 0));
        }
        cr_assert(strstr(sim_hear(sim, 0, 0, 2), "-NOQUORUM") != NULL);
        sim_free(sim);
    }
}
