/*
 * Tombstones and element stamps while W nodes are silent. shed_swarm.c has the
 * common cases.
 */
#include "node/node.h"
#include "sim/slow_handoff.h"
#include "sim/squeeze.h"
#include "sim/stories/story.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/moving.h"
#include "storage/store/replicate.h"
#include "storage/store/shed.h"
#include "storage/store/state.h"

#include <stdio.h>

#define OK "+OK\r\n"
#define NIL "$-1\r\n"

enum {
    NODES = 4,
    MAX_BYTES = 16 << 20,
    NAME_BYTES = 20000,
    SEEDS = 2000000000
};

/* `near` and `second` are a quorum for {k}. `far` is its third owner. */
struct split {
    struct sim *sim;
    uint32_t near, second, far, stand_in;
};

static struct split
split_for(struct sim *sim, const char *key)
{
    uint32_t owners[3];

    owners_of(sim, NODES, key, owners);
    return (struct split){sim, owners[0], owners[1], owners[2],
                          6 - owners[0] - owners[1] - owners[2]};
}

static struct split
start(uint64_t seed, const struct sim_log *log)
{
    struct sim *sim = ring_with_logs(&SLOPPY, NODES, SEEDS + seed, log);

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    for (uint32_t node = 0; node < NODES; node++)
        SAYS(sim, node, "CONFIG SET maxmemory 16mb", OK);
    return split_for(sim, "{k}");
}

static void
isolate(const struct split *s, uint32_t one, uint32_t other)
{
    uint32_t nodes = 1u << one | 1u << other;

    sim_heal(s->sim);
    sim_partition(s->sim, nodes, 15u & ~nodes);
    (void)sim_run_for(s->sim, 6000);
}

static void
heal(const struct split *s)
{
    sim_heal(s->sim);
    is_equal(s->sim, NODES);
}

static void
limit_stores(const struct split *s, enum store_policy policy)
{
    for (uint32_t node = 0; node < NODES; node++)
        store_limit(sim_store(s->sim, node), MAX_BYTES, policy);
}

static struct shed_stats
stats_of(const struct split *s)
{
    return shed_stats(sim_store(s->sim, s->near));
}

/* Run a command on long names that take this percentage of maxmemory. */
static void
run_on_names(const struct split *s, uint32_t node, const char *before,
             const char *after, uint32_t percent)
{
    static char line[NAME_BYTES + 100];

    for (uint32_t i = 0; i < MAX_BYTES / 100 * percent / NAME_BYTES; i++) {
        (void)snprintf(line, sizeof(line), "%s%0*u %s", before, NAME_BYTES, i,
                       after);
        cr_assert(sim_call(s->sim, node, line)[0] != '-');
    }
}

/* The same, and then the memory runs short. */
static void
repeat(const struct split *s, uint32_t node, const char *before,
       const char *after, uint32_t percent)
{
    run_on_names(s, node, before, after, percent);
    squeeze_memory(s->sim, NODES, MAX_BYTES, 4000);
}

static void
churn(const struct split *s)
{
    repeat(s, s->near, "SET {k}churn", "x", 12);
    repeat(s, s->near, "DEL {k}churn", "", 12);
    cr_assert(stats_of(s).shed_count > 0);
}

CASE(ring_shed, no_delete_is_undone_while_memory_is_free)
{
    struct split s = start(15, NULL);

    limit_stores(&s, POLICY_NOEVICTION);
    SAYS(s.sim, s.near, "HSET {k}hash stays x f x", ":2\r\n");
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET {k} older", OK);
    SAYS(s.sim, s.far, "HSET {k}hash f older", ":0\r\n");
    (void)sim_run_for(s.sim, 1000);
    SAYS(s.sim, s.near, "DEL {k}", ":0\r\n");
    SAYS(s.sim, s.near, "SADD {k}large x", ":1\r\n");
    run_on_names(&s, s.near, "SREM {k}large ", "", 6);
    run_on_names(&s, s.near, "DEL {k}churn", "", 50);
    (void)sim_run_for(s.sim, 5000);
    SAYS(s.sim, s.near, "HDEL {k}hash f", ":1\r\n");
    cr_expect(stats_of(&s).dead_bytes > MAX_BYTES / 3);
    heal(&s);
    SAYS(s.sim, s.near, "GET {k}", NIL);
    SAYS(s.sim, s.near, "HGET {k}hash f", NIL);
    sim_free(s.sim);
}

CASE(ring_shed, no_delete_is_undone_by_a_long_handoff_while_a_member_is_down)
{
    enum { HANDOFF_MS = 45000 };
    struct split s = start(17, NULL);

    limit_stores(&s, POLICY_NOEVICTION);
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET {k} older", OK);
    (void)sim_run_for(s.sim, 1000);
    SAYS(s.sim, s.near, "DEL {k}", ":0\r\n");
    run_on_names(&s, s.near, "DEL {k}churn", "", 20);
    sim_crash(s.sim, s.stand_in, false);
    postpone_handoff(s.sim, s.far, HANDOFF_MS);
    sim_heal(s.sim);
    (void)sim_run_for(s.sim, HANDOFF_MS + 2000);
    SAYS(s.sim, s.near, "GET {k}", NIL);
    /* The member that is down does not prolong the loan. */
    (void)sim_run_for(s.sim, HANDOFF_MS);
    cr_expect(stats_of(&s).dead_bytes < MAX_BYTES / 10);
    sim_free(s.sim);
}

CASE(ring_shed, tombstones_have_a_budget_without_maxmemory)
{
    struct split s = start(18, NULL);

    for (uint32_t node = 0; node < NODES; node++) {
        SAYS(s.sim, node, "CONFIG SET maxmemory 0", OK);
        node_shared(sim_node(s.sim, node))->facts.memory_limit_bytes =
            2 * MAX_BYTES;
    }
    sim_crash(s.sim, s.stand_in, false);
    (void)sim_run_for(s.sim, 45000);
    run_on_names(&s, s.near, "SET {k}churn", "x", 30);
    run_on_names(&s, s.near, "DEL {k}churn", "", 30);
    (void)sim_run_for(s.sim, 10000);
    cr_expect(stats_of(&s).dead_bytes < MAX_BYTES / 10);
    sim_free(s.sim);
}

/* The keys need nearly all the memory that the tombstones have. */
static void
fill_after_deleting(enum store_policy policy)
{
    struct split s = start(16, NULL);
    char keys[16];

    limit_stores(&s, policy);
    isolate(&s, s.far, s.stand_in);
    run_on_names(&s, s.near, "DEL {k}churn", "", 60);
    (void)sim_run_for(s.sim, 5000);
    cr_assert(eq(u64, stats_of(&s).shed_count, 0));
    cr_expect(policy_unevictable_bytes(sim_store(s.sim, s.near)) <
              MAX_BYTES / 4);
    run_on_names(&s, s.near, "SET {k}", "x", 60);
    cr_expect(stats_of(&s).shed_count > 0);
    heal(&s);
    (void)snprintf(keys, sizeof(keys), ":%d\r\n",
                   MAX_BYTES / 100 * 60 / NAME_BYTES);
    SAYS(s.sim, s.near, "DBSIZE", keys);
    sim_free(s.sim);
}

CASE(ring_shed, tombstones_go_before_a_write_is_refused)
{
    fill_after_deleting(POLICY_NOEVICTION);
}

CASE(ring_shed, tombstones_go_before_a_key_is_evicted)
{
    fill_after_deleting(POLICY_ALLKEYS_LRU);
}

CASE(ring_shed, expired_keys_go_before_deletions)
{
    struct split s = start(1, NULL);

    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET {k} older", OK);
    SAYS(s.sim, s.near, "DEL {k}", ":0\r\n");
    repeat(&s, s.near, "SET {k}", "x PX 100", 30);
    cr_expect(stats_of(&s).dead_bytes <= MAX_BYTES / 20);
    heal(&s);
    SAYS(s.sim, s.near, "GET {k}", NIL);
    sim_free(s.sim);
}

CASE(ring_shed, a_fork_keeps_its_deletions)
{
    struct split s = start(2, NULL);

    repeat(&s, s.near, "SET {k}", "x", 30);
    isolate(&s, s.far, s.stand_in);
    SAYS(s.sim, s.stand_in, "CONFIG SET hints-max-bytes 8mb", OK);
    repeat(&s, s.far, "DEL {k}", "", 30);
    sim_crash(s.sim, s.stand_in, false);
    sim_start(s.sim, s.stand_in);
    heal(&s);
    SAYS(s.sim, s.near, "DBSIZE", ":0\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, keys_with_receipts_stay_up_to_a_quarter)
{
    struct split s = start(3, NULL);

    isolate(&s, s.far, s.far);
    SAYS(s.sim, s.stand_in, "CONFIG SET hints-max-bytes 8mb", OK);
    SAYS(s.sim, s.near, "KULA.QUORUM W 3", OK);
    repeat(&s, s.near, "SET {k}", "x", 30);
    isolate(&s, s.far, s.stand_in);
    repeat(&s, s.second, "DEL {k}", "", 22);
    cr_expect(eq(u64, stats_of(&s).shed_count, 0));
    repeat(&s, s.second, "DEL {k}", "", 30);
    cr_expect(stats_of(&s).dead_bytes <= MAX_BYTES / 4);
    sim_free(s.sim);
}

static void
redeliver_many_keys(enum store_policy policy)
{
    struct split s = start(4, NULL);
    struct buf line = {0};

    limit_stores(&s, policy);
    isolate(&s, s.far, s.stand_in);
    for (uint32_t batch = 0; batch < 10; batch++) {
        line.used = 0;
        buf_must_printf(&line, "MSET");
        for (uint32_t i = 0; i < 1000; i++)
            buf_must_printf(&line, " {k}%u x", 1000 * batch + i);
        buf_must_add(&line, "\r\n", sizeof("\r\n"));
        sim_say(s.sim, s.far, 1, line.data);
        cr_assert_str_eq(sim_hear(s.sim, s.far, 1, 1), OK);
    }
    isolate(&s, s.far, s.far);
    cr_expect((stats_of(&s).receipt_bytes < MAX_BYTES / 63) ==
              (policy == POLICY_ALLKEYS_LRU));
    SAYS(s.sim, s.near,
         "EVAL \"for i = 0, 9999 do redis.call('DEL', '{k}' .. i) end\" 1 {k}",
         NIL);
    churn(&s);
    cr_expect(stats_of(&s).dead_bytes <= MAX_BYTES / 20);
    heal(&s);
    SAYS(s.sim, s.near, "DBSIZE", ":0\r\n");
    buf_deinit(&line);
    sim_free(s.sim);
}

CASE(ring_shed, many_receipts_spare_no_other_key)
{
    redeliver_many_keys(POLICY_NOEVICTION);
}

CASE(ring_shed, a_cache_keeps_few_receipts_and_revives_nothing)
{
    redeliver_many_keys(POLICY_ALLKEYS_LRU);
}

CASE(ring_shed, a_restarted_owner_undoes_nothing_after_the_receipts_have_gone)
{
    struct split s = start(5, &QUICK);

    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET {k} old", OK);
    SAYS(s.sim, s.far, "SADD {k}set old", ":1\r\n");
    heal(&s);
    (void)sim_run_for(s.sim, 60 * 1000);
    cr_assert(eq(u64, stats_of(&s).receipt_bytes, 0));
    sim_exit(s.sim, s.far);
    SAYS(s.sim, s.near, "DEL {k} {k}set", ":2\r\n");
    churn(&s);
    SAYS(s.sim, s.near, "SADD {k}set new", ":1\r\n");
    sim_exit(s.sim, s.near);
    sim_exit(s.sim, s.second);
    sim_start(s.sim, s.near);
    sim_start(s.sim, s.second);
    (void)sim_run_for(s.sim, 10 * 1000);
    sim_start(s.sim, s.far);
    heal(&s);
    SAYS(s.sim, s.near, "GET {k}", NIL);
    SAYS(s.sim, s.near, "SMEMBERS {k}set", "*1\r\n$3\r\nnew\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, a_rate_limiter_ignores_the_increments_of_an_earlier_window)
{
    struct split s = start(6, NULL);

    SAYS(s.sim, s.near, "INCR {k}shared", ":1\r\n");
    SAYS(s.sim, s.near, "EXPIRE {k}shared 20", ":1\r\n");
    (void)sim_run_for(s.sim, 100);
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "INCRBY {k}shared 50", ":51\r\n");
    SAYS(s.sim, s.far, "INCRBY {k}own 50", ":50\r\n");
    SAYS(s.sim, s.far, "EXPIRE {k}own 10", ":1\r\n");
    (void)sim_run_for(s.sim, 20 * 1000);
    churn(&s);
    SAYS(s.sim, s.near, "INCR {k}shared", ":1\r\n");
    SAYS(s.sim, s.near, "EXPIRE {k}shared 1000", ":1\r\n");
    SAYS(s.sim, s.near, "INCR {k}own", ":1\r\n");
    heal(&s);
    SAYS(s.sim, s.near, "MGET {k}shared {k}own",
         "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, maps_without_stamps_stay_compact_and_take_late_elements)
{
    struct split s = start(7, NULL);
    char usage[32];

    SAYS(s.sim, s.near, "SADD {k}a x", ":1\r\n");
    SAYS(s.sim, s.near, "SADD {k}large x", ":1\r\n");
    (void)snprintf(usage, sizeof(usage), "%s",
                   sim_call(s.sim, s.near, "MEMORY USAGE {k}a"));
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SADD {k}a late", ":1\r\n");
    repeat(&s, s.near, "SREM {k}large ", "", 5);
    SAYS(s.sim, s.near, "SADD {k}b x", ":1\r\n");
    SAYS(s.sim, s.near, "MEMORY USAGE {k}b", usage);
    SAYS(s.sim, s.near, "SREM {k}a x", ":1\r\n");
    heal(&s);
    SAYS(s.sim, s.near, "SMEMBERS {k}a", "*1\r\n$4\r\nlate\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, a_cache_evicts_a_map_that_cannot_take_a_late_deletion)
{
    struct split s = start(8, NULL);

    limit_stores(&s, POLICY_ALLKEYS_LRU);
    SAYS(s.sim, s.near, "HSET {k} outdated x", ":1\r\n");
    SAYS(s.sim, s.near, "SADD {k}large x", ":1\r\n");
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "DEL {k}", ":1\r\n");
    repeat(&s, s.near, "SREM {k}large ", "", 5);
    SAYS(s.sim, s.near, "HSET {k} later x", ":1\r\n");
    isolate(&s, s.far, s.far);
    SAYS_SOON(s.sim, s.near, "EXISTS {k}", ":0\r\n");
    SAYS(s.sim, s.near, "HSET {k} again x", ":1\r\n");
    heal(&s);
    SAYS(s.sim, s.near, "HKEYS {k}", "*1\r\n$5\r\nagain\r\n");
    cr_expect(strstr(sim_call(s.sim, s.near, "INFO ring"),
                     "late_writes_evicted:1\r\n") != NULL);
    sim_free(s.sim);
}

CASE(ring_shed, a_new_expiry_brings_no_deleted_value_back)
{
    static const struct {
        const char *key, *write, *far, *near, *read, *reply;
    } rows[] = {
        {"{k}a", "SET {k}a old", "PING", "PING", "GET {k}a", NIL},
        {"{k}b", "SET {k}b 50", "PING", "INCR {k}b", "INCR {k}b", ":2\r\n"},
        {"{k}c", "INCR {k}c", "PING", "PING", "GET {k}c", NIL},
        {"{k}d", "HSET {k}d old x", "PING", "PING", "EXISTS {k}d", ":0\r\n"},
        {"{k}e", "SADD {k}e old", "SADD {k}e new", "PING", "SMEMBERS {k}e",
         "*1\r\n$3\r\nnew\r\n"},
        {"{k}f", "ZADD {k}f 1 old", "PING", "ZADD {k}f 1 new", "ZCARD {k}f",
         ":1\r\n"},
        {"{k}s", "SET {k}s old", "PING", "SET {k}s new", "GET {k}s",
         "$3\r\nnew\r\n"},
    };
    struct split s = start(9, NULL);
    char line[64];

    limit_stores(&s, POLICY_NOEVICTION);
    SAYS(s.sim, s.near, "KULA.PREFIX SET {k}s conflict siblings", OK);
    SAYS(s.sim, s.near, "SET {k}text stays", OK);
    SAYS(s.sim, s.near, "SADD {k}map stays", ":1\r\n");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_assert(sim_call(s.sim, s.near, rows[i].write)[0] != '-');
    (void)sim_run_for(s.sim, 2000);
    isolate(&s, s.far, s.stand_in);
    SAYS(s.sim, s.near, "DEL {k}a {k}b {k}c {k}d {k}e {k}f {k}s", ":7\r\n");
    churn(&s);
    SAYS_SOON(s.sim, s.far, "EXPIRE {k}text 1000", ":1\r\n");
    SAYS(s.sim, s.far, "EXPIRE {k}map 1000", ":1\r\n");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        (void)snprintf(line, sizeof(line), "EXPIRE %s 1000", rows[i].key);
        SAYS(s.sim, s.far, line, ":1\r\n");
        cr_assert(sim_call(s.sim, s.far, rows[i].far)[0] != '-');
        cr_assert(sim_call(s.sim, s.near, rows[i].near)[0] != '-');
    }
    heal(&s);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_str_eq(sim_call(s.sim, s.near, rows[i].read), rows[i].reply,
                         "%s", rows[i].read);
    cr_expect(strstr(sim_call(s.sim, s.near, "KULA.SIBLINGS {k}s"), "old") ==
              NULL);
    SAYS(s.sim, s.near, "PERSIST {k}text", ":1\r\n");
    SAYS(s.sim, s.near, "PERSIST {k}map", ":1\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, a_sibling_brings_no_deleted_value_back)
{
    struct split s = start(14, NULL);

    limit_stores(&s, POLICY_NOEVICTION);
    SAYS(s.sim, s.near, "KULA.PREFIX SET {k}s conflict siblings", OK);
    SAYS(s.sim, s.near, "SET {k}s old", OK);
    (void)sim_run_for(s.sim, 2000);
    isolate(&s, s.far, s.stand_in);
    SAYS(s.sim, s.near, "DEL {k}s", ":1\r\n");
    churn(&s);
    sim_partition(s.sim, 1u << s.far, 1u << s.stand_in);
    (void)sim_run_for(s.sim, 6000);
    SAYS(s.sim, s.stand_in, "KULA.QUORUM R 1 W 1", OK);
    SAYS_SOON(s.sim, s.stand_in, "SET {k}s new", OK);
    isolate(&s, s.far, s.stand_in);
    REFUSES(s.sim, s.far, "KULA.SIBLINGS {k}s", "*2\r\n");
    heal(&s);
    REFUSES(s.sim, s.near, "KULA.SIBLINGS {k}s", "*1\r\n");
    SAYS(s.sim, s.near, "GET {k}s", "$3\r\nnew\r\n");
    sim_free(s.sim);
}

CASE(ring_shed, restarted_owners_know_how_far_they_have_shed)
{
    struct split s = start(12, &QUICK);
    const uint32_t owners[] = {s.near, s.second};
    uint32_t slot = store_key(sim_store(s.sim, 0), 0, bytes_str("{k}")).slot;
    uint64_t shed;

    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET {k} older", OK);
    SAYS(s.sim, s.near, "DEL {k}", ":0\r\n");
    churn(&s);
    shed = sim_store(s.sim, s.near)->ring->slots[slot].shed.bits;
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 2; i++)
            sim_exit(s.sim, owners[i]);
        for (uint32_t i = 0; i < 2; i++) {
            sim_start(s.sim, owners[i]);
            (void)sim_run_for(s.sim, 5000);
            cr_expect(
                sim_store(s.sim, owners[i])->ring->slots[slot].shed.bits >=
                shed);
            cr_assert(sim_call(s.sim, owners[i], "BGREWRITEAOF")[0] == '+');
        }
        (void)sim_run_for(s.sim, 10 * 1000);
    }
    limit_stores(&s, POLICY_ALLKEYS_LRU);
    heal(&s);
    SAYS(s.sim, s.near, "GET {k}", NIL);
    sim_free(s.sim);
}

CASE(ring_shed, a_receipt_follows_its_key_to_another_slot)
{
    struct split s = split_for(start(13, &QUICK).sim, "job:1");
    struct store *store = sim_store(s.sim, s.near);
    uint32_t slot = store_key(store, 0, bytes_str("job:1")).slot;
    struct store_key key;

    limit_stores(&s, POLICY_NOEVICTION);
    isolate(&s, s.far, s.stand_in);
    SAYS_SOON(s.sim, s.far, "SET job:1 old", OK);
    sim_heal(s.sim);
    SAYS_SOON(s.sim, s.near, "GET job:1", "$3\r\nold\r\n");
    SAYS_SOON(s.sim, s.near, "KULA.COLOCATE ADD job:", OK);
    for (uint32_t i = 0;
         i < 600 && (store_switches(store) == 0 || store->is_moving); i++)
        (void)sim_run_for(s.sim, 100);
    cr_assert(store_key(store, 0, bytes_str("job:1")).slot != slot);
    s = split_for(s.sim, "job:1");
    slot = store_key(store, 0, bytes_str("job:1")).slot;
    cr_expect(eq(u32, sim_store(s.sim, s.near)->ring->slots[slot].receipts, 1));
    sim_crash(s.sim, s.far, false);
    SAYS(s.sim, s.near, "DEL job:1", ":1\r\n");
    repeat(&s, s.near, "SET job:", "x", 12);
    repeat(&s, s.near, "DEL job:", "", 12);
    cr_assert(stats_of(&s).shed_count > 0);
    key = store_key(store, 0, bytes_str("job:1"));
    cr_expect(store_version(sim_store(s.sim, s.near), &key) != 0);
    sim_start(s.sim, s.far);
    heal(&s);
    SAYS(s.sim, s.near, "GET job:1", NIL);
    sim_free(s.sim);
}
