/*
 * Co-location rules on five nodes: changes with keys present, clients that go
 * on meanwhile, faults in every phase, and learning.
 */
#include "sim/stories/pubsub_client.h"

#include "sim/rule_fault.h"
#include "storage/store/moving.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 60, WRITERS = 6, DEPTH = 3, END_MS = 60 * 1000 };

#define OK "+OK\r\n"

static const char *PRINTF_LIKE(3, 4)
    callf(struct sim *sim, uint32_t node, const char *format, ...)
{
    char line[400];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    return sim_call(sim, node, line);
}

static bool
says(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    return strstr(sim_call(sim, node, line), part) != NULL;
}

static uint32_t
slot_at(struct sim *sim, uint32_t node, const char *key)
{
    return store_key(sim_store(sim, node), 0, bytes_str(key)).slot;
}

static uint32_t
slots_of_keys(struct sim *sim, uint32_t node)
{
    uint64_t slots = 0;
    char key[32];

    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "key:%u", i);
        slots |= UINT64_C(1) << slot_at(sim, node, key);
    }
    return (uint32_t)__builtin_popcountll(slots);
}

static enum placement_phase
phase_at(struct sim *sim, uint32_t node)
{
    const struct placement *placement = store_placement(sim_store(sim, node));

    return placement != NULL ? placement->phase : PLACEMENT_STABLE;
}

static void
reaches_phase(struct sim *sim, uint32_t node, enum placement_phase phase)
{
    int64_t until_ms = sim_now_ms(sim) + END_MS;

    while (phase_at(sim, node) != phase && sim_now_ms(sim) < until_ms)
        (void)sim_run_for(sim, 1);
    cr_assert(phase_at(sim, node) == phase, "node %u is not %s", node,
              placement_phase_name(phase));
}

/* The change is over, and the nodes together have three copies of each key. */
static void
has_no_strays(struct sim *sim, uint64_t keys)
{
    uint64_t copies = 0;

    becomes_quiet(sim, NODES, QUIET_MS);
    for (uint32_t node = 0; node < NODES; node++)
        reaches_phase(sim, node, PLACEMENT_STABLE);
    is_equal(sim, NODES);
    for (uint32_t node = 0; node < NODES; node++)
        copies += store_count(sim_store(sim, node), 0);
    cr_assert(eq(u64, copies, 3 * keys));
}

/* ---- Changes ---- */

CASE(placement, keys_of_every_type_follow_a_rule_there_and_back)
{
    static const char *const reads[] = {
        "GET key:n",         "HGETALL key:h",     "LRANGE key:l 0 -1",
        "PEXPIRETIME key:t", "ZRANGE key:z 0 -1", "XINFO GROUPS key:x",
        "EXISTS key:gone",   "GET key:{tag}",     "DBSIZE"};
    struct sim *sim = ring_of(&SLOPPY, NODES, 1);
    uint32_t tagged = slot_at(sim, 0, "key:{tag}");
    struct buf before = {0}, after = {0};

    set_keys(sim, 0, KEYS, "v");
    SAYS(sim, 1, "INCRBY key:n 7", ":7\r\n");
    SAYS(sim, 1, "HSET key:h a 1", ":1\r\n");
    SAYS(sim, 1,
         "EVAL \"for i=1,900 do redis.call('rpush',KEYS[1],i) end\" 1 key:l",
         "$-1\r\n");
    SAYS(sim, 1, "SET key:t v EX 100000", OK);
    SAYS(sim, 1, "ZADD key:z 1 a 2 b", ":2\r\n");
    SAYS(sim, 1, "XGROUP CREATE key:x g $ MKSTREAM", OK);
    SAYS(sim, 1, "MSET key:gone v key:{tag} v", OK);
    SAYS(sim, 1, "DEL key:gone", ":1\r\n");
    for (uint32_t round = 0; round < 3; round++) {
        struct buf *seen = round == 0 ? &before : &after;

        if (round > 0)
            cr_assert_str_eq(callf(sim, round + 1, "KULA.COLOCATE %s key:",
                                   round == 1 ? "ADD" : "DEL"),
                             OK);
        cr_assert(eq(int, slots_of_keys(sim, 4) == 1, round == 1));
        cr_assert(slot_at(sim, 0, "key:{tag}") == tagged);
        seen->used = 0;
        for (size_t i = 0; i < ARRAY_LEN(reads); i++)
            buf_must_printf(seen, "%s", sim_call(sim, round, reads[i]));
        cr_assert(bytes_equal(buf_bytes(&before), buf_bytes(seen)));
        has_keys(sim, round, KEYS, "v");
        has_no_strays(sim, KEYS + 7);
    }
    SAYS(sim, 3, "INCR key:n", ":8\r\n");
    cr_assert(says(sim, 4, "KULA.EVENTS", "added the rule \"key:\""));
    cr_assert(says(sim, 4, "KULA.COLOCATE", "excluded"));
    buf_deinit(&before);
    buf_deinit(&after);
    sim_free(sim);
}

CASE(placement, requests_are_checked)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 2);

    REFUSES(sim, 0, "KULA.COLOCATE ADD bull:*", "-ERR a * must be followed");
    REFUSES(sim, 0, "KULA.COLOCATE ADD \"\"", "-ERR a prefix must have");
    REFUSES(sim, 0, "KULA.COLOCATE DEL key:", "-ERR no such rule");
    REFUSES(sim, 0, "KULA.COLOCATE MOVE key:", "-ERR KULA.COLOCATE accepts");
    SAYS(sim, 1, "KULA.COLOCATE ADD bull:*:", OK);
    SAYS(sim, 2, "KULA.COLOCATE ADD bull:*:", OK);
    cr_assert(slot_at(sim, 3, "bull:a:1") == slot_at(sim, 3, "{bull:a:}"));
    cr_assert(slot_at(sim, 3, "bull:b:x:y") == slot_at(sim, 3, "{bull:b:}"));
    SAYS(sim, 1, "KULA.PREFIX SET bull:*: R 1", OK);
    SAYS(sim, 1, "KULA.PREFIX DEL bull:*:", OK);
    cr_assert(says(sim, 1, "KULA.COLOCATE LIST", "manual"));
    sim_crash(sim, 4, false);
    (void)sim_run_for(sim, 5000);
    REFUSES(sim, 1, "KULA.COLOCATE ADD key:", "-ERR every node");
    sim_free(sim);
}

/* Each slot's floor has another stamp, and the clocks differ. */
CASE(placement, keys_written_after_a_flush_survive_their_move)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;

    ring.clock_offset_ms = 200;
    sim = ring_with_logs(&ring, NODES, 3, &QUICK);
    for (uint32_t round = 0; round < 2; round++) {
        SAYS(sim, 0, "FLUSHALL", OK);
        for (uint32_t i = 0; i < 12; i++)
            cr_assert_str_eq(callf(sim, 0, "INCR key:%u", i), ":1\r\n");
        cr_assert_str_eq(
            callf(sim, 1, "KULA.COLOCATE %s key:", round ? "DEL" : "ADD"), OK);
        for (uint32_t node = 0; node < NODES; node++)
            sim_crash(sim, node, true);
        for (uint32_t node = 0; node < NODES; node++)
            sim_start(sim, node);
        has_no_strays(sim, 12);
        for (uint32_t i = 0; i < 12; i++)
            cr_assert_str_eq(callf(sim, 2, "INCR key:%u", i), ":2\r\n");
    }
    sim_free(sim);
}

CASE(placement, a_database_is_pinned_and_unpinned_with_its_keys)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 4);

    set_keys(sim, 0, KEYS, "v");
    SAYS(sim, 0, "SET a{tag} v", OK);
    SAYS(sim, 1, "CONFIG SET pinned-databases 0", OK);
    cr_assert(says(sim, 3, "CONFIG GET pinned-databases", "$1\r\n0"));
    cr_assert(slot_at(sim, 2, "a{tag}") == slot_at(sim, 2, "key:1"));
    has_keys(sim, 2, KEYS, "v");
    SAYS(sim, 4, "CONFIG SET pinned-databases none", OK);
    cr_assert(slots_of_keys(sim, 0) > 1);
    has_keys(sim, 3, KEYS, "v");
    has_no_strays(sim, KEYS + 1);
    sim_free(sim);
}

CASE(placement, a_new_member_takes_its_share_of_colocated_keys)
{
    struct sim *sim = ring_with_spares(NODES, NODES - 1, 5);

    set_keys(sim, 0, KEYS, "v");
    SAYS(sim, 1, "KULA.COLOCATE ADD k*:", OK);
    sim_start(sim, NODES - 1);
    has_no_strays(sim, KEYS);
    has_keys(sim, NODES - 1, KEYS, "v");
    /* A node without a log gets them back by repair. */
    for (uint32_t node = 0; node < NODES; node++) {
        sim_crash(sim, node, false);
        sim_start(sim, node);
        becomes_quiet(sim, NODES, QUIET_MS);
    }
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

/* ---- Clients across a change ---- */

CASE(placement, blocked_clients_are_served_afterwards)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 6);

    for (uint32_t round = 0; round < 2; round++) {
        int64_t pushed_ms;

        sim_say(sim, 0, 0, "BLPOP key:1 0\r\n");
        sim_say(sim, 1, 1, "BLPOP key:2 key:3 0\r\n");
        sim_say(sim, 2, 2, "BLMOVE key:4 key:5 LEFT LEFT 0\r\n");
        (void)sim_run_for(sim, 100);
        cr_assert_str_eq(
            callf(sim, 3, "KULA.COLOCATE %s key:", round ? "DEL" : "ADD"), OK);
        pushed_ms = sim_now_ms(sim);
        SAYS(sim, 4, "RPUSH key:1 a", ":1\r\n");
        SAYS(sim, 4, "RPUSH key:3 b", ":1\r\n");
        SAYS(sim, 4, "RPUSH key:4 c", ":1\r\n");
        cr_assert(strstr(sim_hear(sim, 0, 0, 1), "$1\r\na") != NULL);
        cr_assert(strstr(sim_hear(sim, 1, 1, 1), "$1\r\nb") != NULL);
        cr_assert_str_eq(sim_hear(sim, 2, 2, 1), "$1\r\nc\r\n");
        cr_assert(sim_now_ms(sim) - pushed_ms < 500, "it waited for a probe");
    }
    sim_free(sim);
}

static const char *
exec_on(struct sim *sim, uint32_t which)
{
    cr_assert_str_eq(sim_call_on(sim, 0, which, "MULTI"), OK);
    cr_assert_str_eq(sim_call_on(sim, 0, which, "PING"), "+QUEUED\r\n");
    return sim_call_on(sim, 0, which, "EXEC");
}

CASE(placement, watch_sees_writes_but_not_the_move)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 7);

    set_keys(sim, 0, 2, "v");
    cr_assert_str_eq(sim_call_on(sim, 0, 0, "WATCH key:0"), OK);
    cr_assert_str_eq(sim_call_on(sim, 0, 1, "WATCH key:1"), OK);
    cr_assert_str_eq(sim_call_on(sim, 0, 2, "WATCH key:2"), OK);
    SAYS(sim, 1, "SET key:2 v", OK);
    SAYS(sim, 1, "DEL key:2", ":1\r\n");
    (void)sim_run_for(sim, 2 * STORE_TOMBSTONE_MS); /* no trace is left */
    SAYS(sim, 1, "KULA.COLOCATE ADD key:", OK);
    SAYS(sim, 1, "SET key:1 w", OK);
    cr_assert_str_eq(exec_on(sim, 0), "*1\r\n+PONG\r\n");
    cr_assert_str_eq(exec_on(sim, 1), "*-1\r\n");
    cr_assert_str_eq(exec_on(sim, 2), "*-1\r\n");
    sim_free(sim);
}

CASE(placement, a_scan_returns_the_keys_that_move_behind_its_cursor)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 8);
    const uint64_t all = (UINT64_C(1) << KEYS) - 1;

    set_keys(sim, 0, KEYS, "v");
    for (uint32_t round = 0; round < 2; round++) {
        unsigned long long cursor = 0;
        bool has_changed = false;
        uint64_t seen = 0;

        do {
            const char *at = callf(sim, 1, "SCAN %llu COUNT 2", cursor);

            cursor = strtoull(strchr(at + 4, '\n') + 1, NULL, 10);
            while ((at = strstr(at + 1, "key:")) != NULL)
                seen |= UINT64_C(1) << strtoul(at + 4, NULL, 10);
            if (has_changed || __builtin_popcountll(seen) < KEYS * 5 / 6)
                continue;
            has_changed = true;
            cr_assert_str_eq(
                callf(sim, 2, "KULA.COLOCATE %s key:", round ? "DEL" : "ADD"),
                OK);
        } while (cursor != 0);
        cr_assert(has_changed && seen == all);
    }
    sim_free(sim);
}

FULL_CASE(placement, commands_over_all_keys_see_each_key_once)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 9);

    set_keys(sim, 0, KEYS, "v");
    for (uint32_t round = 0; round < 4; round++) {
        sim_toggle_rule(sim, round, "key:", 0);
        reaches_phase(sim, 0, PLACEMENT_PENDING);
        for (uint32_t i = 0; phase_at(sim, 0) != PLACEMENT_STABLE; i++) {
            SAYS(sim, i % NODES, "DBSIZE", ":60\r\n");
            REFUSES(sim, (i + 2) % NODES, "KEYS *", "*60\r\n");
        }
        (void)sim_run_for(sim, 200);
    }
    for (uint32_t delay_ms = 0; delay_ms < 240; delay_ms += 12) {
        set_keys(sim, 0, 12, "v");
        sim_toggle_rule(sim, 1, "key:", 0);
        reaches_phase(sim, 0, PLACEMENT_PENDING);
        (void)sim_run_for(sim, delay_ms);
        SAYS(sim, delay_ms % NODES, "FLUSHALL", OK);
        reaches_phase(sim, 0, PLACEMENT_STABLE);
        (void)sim_run_for(sim, 200);
        SAYS(sim, 2, "DBSIZE", ":0\r\n");
    }
    sim_free(sim);
}

CASE(placement, tracking_goes_on)
{
    struct sim *sim = five_nodes(&SLOPPY, 10);
    struct peer *peer = peer_open(sim, 0, 1);

    SAYS(sim, 1, "SET key:1 v", OK);
    peer_send(peer, "HELLO 3\nCLIENT TRACKING ON");
    (void)peer_next(peer, RECOVERY_MS);
    HEARS(peer, "OK");
    ASKS(peer, "GET key:1", "v");
    SAYS(sim, 1, "KULA.COLOCATE ADD key:", OK);
    HEARS_NOTHING(peer);
    SAYS(sim, 2, "SET key:1 w", OK);
    HEARS(peer, "invalidate key:1");
    peer_close(peer);
    sim_free(sim);
}

/* ---- Faults ---- */

/* It pipelines increments of its own key, which must count 1, 2, 3 and so on.
 */
struct writer {
    struct sim *sim;
    struct sim_conn *conn;
    struct buf got;
    uint32_t key;
    int64_t sent, answered;
    bool is_stopped;
};

static void
write_more(struct writer *writer)
{
    char line[32];

    (void)snprintf(line, sizeof(line), "INCR key:n%u\r\n", writer->key);
    for (; !writer->is_stopped && writer->sent < writer->answered + DEPTH;
         writer->sent++)
        sim_send(writer->sim, writer->conn, bytes_str(line));
}

static void
on_counts(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct writer *writer = context;
    char expected[32];
    size_t size;

    (void)conn;
    cr_assert(bytes.size > 0, "the connection was closed");
    buf_must_add(&writer->got, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&writer->got))) > 0) {
        (void)snprintf(expected, sizeof(expected), ":%lld\r\n",
                       (long long)++writer->answered);
        cr_assert(
            bytes_equal(bytes_of(writer->got.data, size), bytes_str(expected)),
            "key:n%u: %.*s instead of %s", writer->key, (int)size,
            writer->got.data, expected);
        memmove(writer->got.data, writer->got.data + size,
                writer->got.used -= size);
    }
    write_more(writer);
}

static void
stop_writers(struct sim *sim, struct writer *writers)
{
    int64_t until_ms = sim_now_ms(sim) + END_MS;

    for (uint32_t i = 0; i < WRITERS; i++)
        writers[i].is_stopped = true;
    for (struct writer *at = writers; at < writers + WRITERS; at++) {
        while (at->answered < at->sent && sim_now_ms(sim) < until_ms)
            (void)sim_run_for(sim, 10);
        cr_assert(at->answered == at->sent);
        sim_disconnect(sim, at->conn);
    }
}

static void
start_writers(struct sim *sim, struct writer *writers, uint32_t victim)
{
    for (uint32_t i = 0; i < WRITERS; i++) {
        writers[i].sim = sim;
        writers[i].key = i;
        writers[i].is_stopped = false;
        writers[i].conn =
            sim_connect(sim, (victim + 1 + i % (NODES - 1)) % NODES,
                        i % sim_workers(sim), &writers[i], NULL, on_counts);
        write_more(&writers[i]);
    }
}

static void
strike(struct sim *sim, uint32_t victim, uint32_t kind)
{
    uint32_t others = ((1u << NODES) - 1) & ~(1u << victim);

    if (kind < 2) sim_crash(sim, victim, kind == 1);
    if (kind == 2) sim_pause(sim, victim, sim_now_ms(sim) + 2500);
    if (kind == 3) sim_partition(sim, 1u << victim, others);
    for (uint32_t node = 0; kind == 4 && node < NODES; node++) {
        if (node != victim) sim_reset_between(sim, victim, node);
    }
    (void)sim_run_for(sim, (int64_t)rng_below(sim_rng(sim), 2500));
    sim_heal(sim);
    if (!sim_is_up(sim, victim)) sim_start(sim, victim);
}

/* Node 0 leads, so it is the victim of every other round. Return how many
 * changes took effect. */
static uint32_t
change_under_faults(uint64_t seed, uint32_t rounds, const struct sim_log *log)
{
    struct sim *sim = sim_new(&(struct sim_config){.seed = seed,
                                                   .nodes = NODES,
                                                   .workers = 1 + seed % 2,
                                                   .delay_most_ms = 20,
                                                   .ring = &SLOPPY,
                                                   .log = log});
    struct writer writers[WRITERS] = {0};
    struct rng dice = {seed};
    uint32_t switches;

    becomes_quiet(sim, NODES, UP_MS);
    set_keys(sim, 0, KEYS, "v");
    for (uint32_t round = 0; round < rounds; round++) {
        uint32_t victim = round % 2 ? (uint32_t)rng_below(&dice, NODES) : 0;
        uint32_t asker = (victim + 1) % NODES;

        start_writers(sim, writers, victim);
        sim_toggle_rule(sim, asker, "key:", 0);
        reaches_phase(sim, asker, (uint8_t)(PLACEMENT_PENDING + round % 3));
        (void)sim_run_for(sim, (int64_t)rng_below(&dice, 60));
        strike(sim, victim, (uint32_t)rng_below(&dice, 5));
        stop_writers(sim, writers);
        /* A stray that was left would bring the key back in the next round. */
        cr_assert_str_eq(callf(sim, asker, "DEL key:%u", KEYS - 1 - round),
                         ":1\r\n");
        reaches_phase(sim, asker, PLACEMENT_STABLE);
        becomes_quiet(sim, NODES, QUIET_MS);
    }
    has_no_strays(sim, KEYS - rounds + WRITERS);
    has_keys(sim, 3, KEYS - rounds, "v");
    for (uint32_t i = 0; i < WRITERS; i++) {
        cr_assert(strtoll(callf(sim, 2, "INCR key:n%u", i) + 1, NULL, 10) ==
                  writers[i].answered + 1);
        buf_deinit(&writers[i].got);
    }
    switches = store_switches(sim_store(sim, 0));
    sim_free(sim);
    return switches;
}

static const struct sim_log EVERYSEC = {.policy = LOG_SYNC_EVERYSEC,
                                        .segment_bytes = 64 * 1024,
                                        .task_most_ms = 5,
                                        .load_most_ms = 100};

CASE(placement, no_write_is_lost_or_repeated_when_a_node_fails_meanwhile)
{
    uint32_t switches =
        change_under_faults(1, 3, NULL) + change_under_faults(2, 3, &EVERYSEC);

    cr_assert(switches > 0 && switches < 6, "%u took effect", switches);
}

FULL_CASE(placement, the_same_with_many_seeds)
{
    const char *first = getenv("SEED");
    uint64_t seed = first != NULL ? strtoull(first, NULL, 10) : 3;

    for (uint32_t i = 0; i < 24; i++, seed++) {
        printf("SEED=%llu\n", (unsigned long long)seed);
        (void)change_under_faults(seed, 10,
                                  seed % 3 == 0   ? NULL
                                  : seed % 3 == 1 ? &QUICK
                                                  : &EVERYSEC);
    }
}

/* The copies must be on disk before the switch, although the log is not. */
FULL_CASE(placement, a_power_loss_in_any_phase_keeps_what_was_synced)
{
    struct sim *sim = ring_with_logs(&SLOPPY, NODES, 11, &EVERYSEC);

    set_keys(sim, 0, KEYS, "v");
    for (uint32_t round = 0; round < 5; round++) {
        (void)sim_run_for(sim, 3000);
        sim_toggle_rule(sim, 1, "key:", 0);
        reaches_phase(sim, 0,
                      round < 2 ? PLACEMENT_CLEANING : PLACEMENT_HOLDING);
        (void)sim_run_for(sim, 30 * (int64_t)round);
        for (uint32_t node = 0; node < NODES; node++)
            sim_crash(sim, node, true);
        for (uint32_t node = 0; node < NODES; node++)
            sim_start(sim, node);
        has_no_strays(sim, KEYS);
        has_keys(sim, round, KEYS, "v");
    }
    sim_free(sim);
}

/* ---- Learning ---- */

/* Add jobs with one or two hot keys, until the list of rules has `wanted`. */
static bool
adds_jobs_until(struct sim *sim, uint32_t *next, uint32_t most, bool is_queue,
                const char *wanted)
{
    for (uint32_t end = *next + most; *next < end;) {
        for (uint32_t i = 0; i < 10; i++, ++*next) {
            cr_assert_str_eq(
                callf(sim, 1,
                      "EVAL \"redis.call('set', KEYS[1], 1) for i = 2, #KEYS "
                      "do redis.call('rpush', KEYS[i], 1) end\" %d q:job:%u "
                      "q:id%s",
                      is_queue ? 3 : 2, *next, is_queue ? " q:wait" : ""),
                "$-1\r\n");
        }
        if (says(sim, 1, "KULA.COLOCATE", wanted)) return true;
    }
    return false;
}

static const struct sim_ring NEAR = {
    .replicas = 3, .read_quorum = 2, .write_quorum = 2, .net_delay_ms = 1};

CASE(placement, a_queue_is_learned_and_undone_when_it_outgrows_the_limit)
{
    struct sim *sim = ring_of(&NEAR, NODES, 12);
    uint32_t jobs = 0;

    SAYS(sim, 0, "CONFIG SET colocation-max-keys 200", OK);
    cr_assert(adds_jobs_until(sim, &jobs, 100, true, "learned"));
    cr_assert(slot_at(sim, 1, "q:id") == slot_at(sim, 1, "{q:}"));
    cr_assert(adds_jobs_until(sim, &jobs, 1000, true, "too-large"));
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    has_no_strays(sim, jobs + 2);
    cr_assert(says(sim, 3, "KULA.EVENTS", "learned the rule \"q:\": "));
    cr_assert(says(sim, 3, "KULA.EVENTS", "undid the rule \"q:\": about"));
    sim_free(sim);
}

CASE(placement, a_cache_with_one_index_gets_a_lower_limit)
{
    struct sim *sim = ring_of(&NEAR, NODES, 13);
    uint32_t jobs = 0;

    SAYS(sim, 0, "CONFIG SET colocation-max-keys 1000", OK);
    cr_assert(adds_jobs_until(sim, &jobs, 150, false, "too-large"));
    cr_assert(store_switches(sim_store(sim, 1)) == 0);
    becomes_quiet(sim, NODES, QUIET_MS);
    cr_assert(says(sim, 0, "KULA.EVENTS", "did not learn the rule \"q:\""));
    cr_assert(adds_jobs_until(sim, &jobs, 150, true, "learned"));
    sim_free(sim);
}

CASE(placement, nothing_is_learned_against_the_operator)
{
    struct sim *sim = ring_of(&NEAR, NODES, 14);
    uint32_t jobs = 0;

    SAYS(sim, 0, "CONFIG SET colocation-learning no", OK);
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    SAYS(sim, 0, "CONFIG SET colocation-learning yes", OK);
    cr_assert(adds_jobs_until(sim, &jobs, 100, true, "learned"));
    SAYS(sim, 0, "KULA.COLOCATE DEL q:", OK);
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    SAYS(sim, 0, "KULA.COLOCATE DEL q:", OK);
    cr_assert(adds_jobs_until(sim, &jobs, 100, true, "learned"));
    sim_free(sim);
}

CASE(placement, nothing_is_learned_over_or_below_an_operators_entry)
{
    struct sim *sim = ring_of(&NEAR, NODES, 15);
    uint32_t jobs = 0;

    SAYS(sim, 0, "KULA.COLOCATE ADD q:*:mail:", OK);
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    SAYS(sim, 0, "KULA.COLOCATE DEL q:*:mail:", OK);
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    SAYS(sim, 0, "KULA.COLOCATE DEL q:", OK);
    SAYS(sim, 0, "KULA.COLOCATE ADD q", OK);
    SAYS(sim, 0, "KULA.COLOCATE DEL q", OK);
    cr_assert(not(adds_jobs_until(sim, &jobs, 100, true, "learned")));
    sim_free(sim);
}

CASE(placement, a_large_key_prevents_a_rule_but_not_its_end)
{
    struct sim *sim = ring_of(&NEAR, NODES, 16);
    uint32_t jobs = 0;

    SAYS(sim, 0, "SETRANGE q:large 5000000 x", ":5000001\r\n");
    cr_assert(adds_jobs_until(sim, &jobs, 200, true, "too-large"));
    cr_assert(says(sim, 0, "KULA.EVENTS", "at most 4096 KB can be moved"));
    SAYS(sim, 0, "KULA.COLOCATE DEL q:", OK);
    SAYS(sim, 0, "DEL q:large", ":1\r\n");
    SAYS(sim, 0, "CONFIG SET colocation-max-keys 1000", OK);
    cr_assert(adds_jobs_until(sim, &jobs, 100, true, "learned"));
    SAYS(sim, 0, "SETRANGE q:large 5000000 x", ":5000001\r\n");
    SAYS(sim, 0, "CONFIG SET colocation-max-keys 100", OK);
    /* Ending a rule around an immovable key takes several slices. */
    cr_assert(adds_jobs_until(sim, &jobs, 3000, true, "too-large"));
    SAYS(sim, 2, "STRLEN q:large", ":5000001\r\n");
    sim_free(sim);
}

CASE(placement, a_crash_does_not_prolong_the_hold)
{
    struct sim *sim = ring_of(&NEAR, NODES, 17);
    uint32_t victim = 0;
    int64_t crashed_ms;

    while (members_self_number(sim_members(sim, victim)) != NODES)
        victim++;
    set_keys(sim, 0, KEYS, "v");
    sim_toggle_rule(sim, (victim + 1) % NODES, "key:", 0);
    reaches_phase(sim, (victim + 1) % NODES, PLACEMENT_HOLDING);
    sim_crash(sim, victim, false);
    crashed_ms = sim_now_ms(sim);
    SAYS(sim, (victim + 1) % NODES, "GET key:1", "$2\r\nv1\r\n");
    cr_assert(lt(i64, sim_now_ms(sim) - crashed_ms, 200));
    sim_free(sim);
}
