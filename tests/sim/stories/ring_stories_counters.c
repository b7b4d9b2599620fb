/*
 * Stories of counters: what is left of the one before must not come in, and
 * nothing that was added may go.
 */
#include "sim/stories/story.h"

#include "redis/command/command.h"
#include "storage/store/replicate.h"
#include "storage/store/state.h"
#include "storage/types/layout.h"
#include "storage/version/counter.h"

#include <stdio.h>

enum {
    KEYS = 10,
    APART_MS = 30, /* between two of them */
    LIVES_MS = 30 * 1000,
    SKEW_MS = 500, /* clock-skew-max-ms */
};

/* For each of the keys, with its number in the line. */
static void
call_each(struct sim *sim, const char *format, const char *reply)
{
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        char line[64], number[8];
        const char *at = strstr(format, "%u");

        (void)snprintf(number, sizeof(number), "%u", i);
        (void)snprintf(line, sizeof(line), "%.*s%s%s", (int)(at - format),
                       format, number, at + 2);
        SAYS(sim, 0, line, reply);
    }
}

/* An expired value goes a moment sooner at one node than at another. */
CASE(ring_counters, one_begun_anew_after_its_expiry_stays)
{
    struct sim *sim = ring_of(&STRICT, 3, 330);
    int64_t expires_ms[KEYS];
    char line[64];
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "INCRBY n%u 50", i);
        SAYS(sim, 0, line, ":50\r\n");
        expires_ms[i] = sim_wall_ms(sim, 0) + LIVES_MS;
        (void)snprintf(line, sizeof(line), "PEXPIREAT n%u %lld", i,
                       (long long)expires_ms[i]);
        SAYS(sim, 0, line, ":1\r\n");
        (void)sim_run_for(sim, APART_MS);
    }
    for (i = 0; i < KEYS; i++) {
        uint32_t primary;

        (void)sim_run_for(sim,
                          expires_ms[i] + SKEW_MS + 5 - sim_wall_ms(sim, 0));
        (void)snprintf(line, sizeof(line), "n%u", i);
        primary = primary_of(sim, 0, 3, line);
        (void)snprintf(line, sizeof(line), "INCR n%u", i);
        SAYS(sim, 0, line, ":1\r\n");
        (void)snprintf(line, sizeof(line), "GET n%u", i);
        SAYS(sim, (primary + 1) % 3, line, "$1\r\n1\r\n");
    }
    is_equal(sim, 3);
    call_each(sim, "GET n%u", "$1\r\n1\r\n");
    call_each(sim, "TTL n%u", ":-1\r\n");
    sim_free(sim);
}

/* Who comes back gets increments before anybody has compared its slots. */
CASE(ring_counters, an_old_amount_does_not_come_back_with_who_was_away_for_long)
{
    struct sim *sim = ring_of(&STRICT, 3, 331);
    uint32_t round;

    call_each(sim, "INCRBY n%u 100", ":100\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    call_each(sim, "DEL n%u", ":1\r\n");
    (void)sim_run_for(sim, 150 * 1000);
    call_each(sim, "INCR n%u", ":1\r\n");
    sim_heal(sim);
    for (round = 2; round <= 50; round++) {
        char reply[32];

        (void)snprintf(reply, sizeof(reply), ":%u\r\n", round);
        call_each(sim, "INCR n%u", reply);
    }
    is_equal(sim, 3);
    call_each(sim, "GET n%u", "$2\r\n50\r\n");
    sim_free(sim);
}

/* On both sides of a cut n is begun anew, each upon another time. */
static void
begin_apart(struct sim *sim, const uint32_t owners[3], int64_t between_ms)
{
    uint32_t one = 1u << owners[0], other = 1u << owners[1] | 1u << owners[2];
    uint32_t i;

    for (i = 0; i < 5; i++) {
        if (((one | other) >> i & 1) == 0) one |= 1u << i;
    }
    sim_partition(sim, one, other);
    (void)sim_run_for(sim, 30 * 1000);
    SAYS_SOON(sim, owners[0], "INCRBY n 1", ":1\r\n");
    (void)sim_run_for(sim, between_ms);
    SAYS_SOON(sim, owners[1], "INCRBY n 10", ":10\r\n");
    (void)sim_run_for(sim, 30 * 1000);
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++)
        SAYS(sim, i, "GET n", "$2\r\n11\r\n");
    sim_free(sim);
}

CASE(ring_counters, two_that_were_begun_apart_add_up)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 332);
    uint32_t owners[3];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "INCRBY n 100", ":100\r\n");
    SAYS(sim, 0, "DEL n", ":1\r\n");
    (void)sim_run_for(sim, 60 * 1000); /* forgotten */
    begin_apart(sim, owners, 30 * 1000);
}

CASE(ring_counters, also_where_something_was_evicted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 334);
    uint32_t owners[3], i;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "SET {n}x v", "+OK\r\n");
    (void)sim_run_for(sim, 10 * 1000);
    for (i = 0; i < 3; i++) {
        struct store *store = sim_store(sim, owners[i]);
        struct store_key key = store_key(store, 0, BYTES_LIT("{n}x"));

        store_lock(store, key.slot);
        cr_expect(store_evict(store, key.slot, key.hash,
                              store_newest(store, &key),
                              sim_wall_ms(sim, owners[i])));
        store_unlock(store, key.slot);
    }
    begin_apart(sim, owners, 30 * 1000);
}

CASE(ring_counters, also_where_something_else_expires_in_between)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 335);
    uint32_t owners[3];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "SET {n}t v EX 105", "+OK\r\n");
    (void)sim_run_for(sim, 60 * 1000);
    begin_apart(sim, owners, 30 * 1000);
}

/* Only a stand-in has an increment of a run that is over. It delivers that
 * while one owner is cut off. */
CASE(ring_counters, an_increment_handed_over_with_a_later_one_reaches_all)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 333);
    uint32_t owners[3], standin = 6, i;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 4, "n", owners);
    for (i = 0; i < 3; i++)
        standin -= owners[i];
    sim_partition(sim, 1u << owners[0] | 1u << standin,
                  1u << owners[1] | 1u << owners[2]);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, owners[0], "INCR n", ":1\r\n");
    sim_crash(sim, owners[0], true);
    sim_heal(sim);
    sim_partition(sim, 1u << standin, 15u & ~(1u << standin));
    sim_start(sim, owners[0]);
    (void)sim_run_for(sim, 15 * 1000);
    SAYS(sim, owners[0], "GET n", "$-1\r\n");
    sim_heal(sim);
    sim_partition(sim, 1u << owners[1], 15u & ~(1u << owners[1]));
    (void)sim_run_for(sim, 5000);
    SAYS(sim, owners[0], "INCR n", ":2\r\n");
    (void)sim_run_for(sim, 1000);
    sim_heal(sim);
    is_equal(sim, 4);
    for (i = 0; i < 4; i++)
        SAYS(sim, i, "GET n", "$1\r\n2\r\n");
    sim_free(sim);
}

/* ---- Folding old shares ---- */

enum { NODES = 5, FORK_MS = 8000, HORIZON_MS = 40 * 1000 };

static size_t
shares_of(struct sim *sim, uint32_t node, const char *name)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct record record;

    store_lock(store, key.slot);
    cr_assert(store_record(store, &key, sim_wall_ms(sim, node), &record));
    store_unlock(store, key.slot);
    return (record.value.size - COUNTER_BASE_BYTES) / COUNTER_SHARE_BYTES;
}

static uint64_t
conflicts_of(struct sim *sim, uint32_t nodes)
{
    struct store_ring_stats stats;
    uint64_t count = 0;

    for (uint32_t i = 0; i < nodes; i++) {
        store_ring_stats(sim_store(sim, i), &stats);
        count += stats.conflicts;
    }
    return count;
}

static void
increments(struct sim *sim, uint32_t node, const char *name, int count)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "INCR %s", name);
    for (int i = 0; i < count; i++)
        REFUSES(sim, node, line, ":");
}

static void
restart(struct sim *sim, uint32_t node)
{
    sim_exit(sim, node);
    sim_start(sim, node);
    (void)sim_run_for(sim, 3000);
}

/* Cut an owner of n off, with one stand-in. */
static void
fork_at(struct sim *sim, const uint32_t owners[3], uint32_t owner)
{
    uint32_t others =
        31u & ~(1u << owners[0] | 1u << owners[1] | 1u << owners[2]);
    uint32_t few = 1u << owner | (others & (others - 1));

    sim_partition(sim, few, 31u & ~few);
    (void)sim_run_for(sim, FORK_MS);
}

static void
heals_to(struct sim *sim, const char *reply)
{
    sim_heal(sim);
    is_equal(sim, NODES);
    for (uint32_t i = 0; i < NODES; i++)
        SAYS(sim, i, "GET n", reply);
}

/* A set raises its horizon only after a write. */
static void
pass_horizon(struct sim *sim, uint32_t node)
{
    SAYS(sim, node, "SET {n}other v", "+OK\r\n");
    (void)sim_run_for(sim, HORIZON_MS);
}

static void
has_ttl(struct sim *sim, uint32_t nodes)
{
    for (uint32_t i = 0; i < nodes; i++)
        SAYS(sim, i, "EXPIRETIME n", ":4000000000\r\n");
}

/* Give n a share from each of three runs. Its sum is then 3. */
static struct sim *
ring_with_old_counter(uint32_t nodes, uint64_t seed)
{
    struct sim *sim = ring_with_logs(&SLOPPY, nodes, seed, &QUICK);

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    increments(sim, 0, "n", 1);
    SAYS(sim, 0, "EXPIREAT n 4000000000", ":1\r\n");
    for (int run = 0; run < 2; run++) {
        restart(sim, primary_of(sim, 0, nodes, "n"));
        increments(sim, 0, "n", 1);
    }
    return sim;
}

/* Only a merge tests whether the expiry is below the base. */
CASE(ring_counters, old_shares_are_folded_and_the_ttl_stays)
{
    struct sim *sim = ring_with_old_counter(NODES, 340);
    uint32_t owners[3];

    becomes_quiet(sim, NODES, QUIET_MS);
    pass_horizon(sim, 0);
    owners_of(sim, NODES, "n", owners);
    cr_assert(eq(sz, shares_of(sim, owners[0], "n"), 3));
    SAYS(sim, 0, "INCR n", ":4\r\n");
    is_equal(sim, NODES);
    restart(sim, owners[2]);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(eq(sz, shares_of(sim, owners[i], "n"), 1));
    fork_at(sim, owners, owners[2]);
    increments(sim, owners[2], "n", 1);
    heals_to(sim, "$1\r\n5\r\n");
    has_ttl(sim, NODES);
    sim_free(sim);
}

/* The reset ends the folded shares, and none that is born after it. */
static void
reset_on_fork(uint64_t seed, const char *reset, const char *reply,
              const char *sum)
{
    struct sim *sim = ring_with_old_counter(NODES, seed);
    uint32_t owners[3];
    size_t shares;

    becomes_quiet(sim, NODES, QUIET_MS);
    pass_horizon(sim, 0);
    owners_of(sim, NODES, "n", owners);
    fork_at(sim, owners, owners[0]);
    SAYS(sim, owners[0], reset, reply);
    increments(sim, owners[0], "n", 1);
    (void)sim_run_for(sim, 2000);
    increments(sim, owners[1], "n", 10);
    restart(sim, primary_of(sim, owners[1], NODES, "n"));
    (void)sim_run_for(sim, HORIZON_MS);
    increments(sim, owners[1], "n", 10);
    SAYS(sim, owners[1], "GET n", "$2\r\n23\r\n");
    shares = shares_of(sim, owners[1], "n");
    heals_to(sim, sum);
    cr_assert(eq(sz, shares, 2));
    sim_free(sim);
}

CASE(ring_counters, increments_follow_a_set_on_a_fork)
{
    reset_on_fork(341, "SET n 100", "+OK\r\n", "$3\r\n121\r\n");
}

CASE(ring_counters, increments_follow_a_del_on_a_fork)
{
    reset_on_fork(342, "DEL n", ":1\r\n", "$2\r\n21\r\n");
}

/* The primary's share is older than the reset, and grows after it. */
CASE(ring_counters, an_older_reset_loses_to_later_increments)
{
    static const struct sim_ring defaults = {.replicas = 3, .net_delay_ms = 1};
    static const char *const resets[] = {"SET n 0", "SET n text EX 1000",
                                         "DEL n", "FLUSHALL"};

    for (size_t i = 0; i < ARRAY_LEN(resets); i++) {
        struct sim *sim = ring_of(&defaults, 3, 349);
        uint32_t primary = primary_of(sim, 0, 3, "n"), lone = (primary + 1) % 3;

        for (uint32_t node = 0; node < 3; node++)
            SAYS(sim, node, "CONFIG SET sloppy-quorum 1", "+OK\r\n");
        SAYS(sim, 0, "INCRBY n 5", ":5\r\n");
        SAYS(sim, 0, "EXPIREAT n 4000000000", ":1\r\n");
        SAYS(sim, 0, "SET {n}other v", "+OK\r\n");
        sim_partition(sim, 1u << lone, 7u & ~(1u << lone));
        (void)sim_run_for(sim, FORK_MS);
        cr_assert(sim_call(sim, lone, resets[i])[0] != '-', "%s", resets[i]);
        (void)sim_run_for(sim, 2000);
        increments(sim, primary, "n", 10);
        sim_heal(sim);
        is_equal(sim, 3);
        has_ttl(sim, 3);
        SAYS(sim, 0, "INCR n", ":16\r\n");
        SAYS(sim, 0, "EXISTS {n}other",
             strcmp(resets[i], "FLUSHALL") == 0 ? ":0\r\n" : ":1\r\n");
        sim_free(sim);
    }
}

/* Keep the horizon from passing the ring's upgrade (store/folding.c). */
static void
assume_recent_upgrade(struct sim *sim, uint32_t nodes)
{
    for (uint32_t i = 0; i < nodes; i++) {
        if (sim_is_up(sim, i))
            sim_store(sim, i)->ring->idle_rule_since = UINT64_MAX;
    }
}

/* One run increments n on a fork in two partitions. In the second, the primary
 * increments it too. Return how many shares that leaves at the primary. */
static size_t
fork_twice(uint64_t seed, int64_t between_ms, bool is_upgraded)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, seed);
    uint32_t owners[3];
    size_t shares;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    if (is_upgraded) assume_recent_upgrade(sim, NODES);
    owners_of(sim, NODES, "n", owners);
    increments(sim, 0, "n", 1);
    fork_at(sim, owners, owners[2]);
    increments(sim, owners[2], "n", 10);
    heals_to(sim, "$2\r\n11\r\n");
    (void)sim_run_for(sim, between_ms);
    pass_horizon(sim, 0);
    fork_at(sim, owners, owners[2]);
    increments(sim, owners[2], "n", 10);
    increments(sim, owners[0], "n", 1);
    shares = shares_of(sim, owners[0], "n");
    heals_to(sim, "$2\r\n22\r\n");
    cr_assert(eq(u64, conflicts_of(sim, NODES), 0));
    sim_free(sim);
    return shares;
}

CASE(ring_counters, a_recent_provisional_share_stays_open)
{
    cr_assert(eq(sz, fork_twice(343, 0, false), 2));
}

FULL_CASE(ring_counters, an_idle_provisional_share_is_folded)
{
    cr_assert(eq(sz, fork_twice(344, COUNTER_IDLE_MS, false), 1));
}

/* A fork of 0.9 would add to it again. */
FULL_CASE(ring_counters, after_an_upgrade_an_idle_provisional_share_stays)
{
    cr_assert(eq(sz, fork_twice(345, COUNTER_IDLE_MS, true), 2));
}

/* The silent member may have a copy from 0.1, with newer states of old shares.
 */
CASE(ring_counters, after_an_upgrade_an_old_horizon_closes_no_share)
{
    struct sim *sim = ring_with_old_counter(3, 346);
    uint32_t primary = primary_of(sim, 0, 3, "n");
    struct store *store = sim_store(sim, primary);
    uint32_t slot = store_key(store, 0, BYTES_LIT("n")).slot;
    struct stamp now;

    sim_crash(sim, (primary + 1) % 3, true);
    (void)sim_run_for(sim, 60 * 1000);
    assume_recent_upgrade(sim, 3);
    now = stamp_next(STAMP_NEVER, sim_wall_ms(sim, primary), 0);
    store_lock(store, slot);
    store_set_repaired(store, slot, now, now); /* as 1.0 did after a day */
    store_unlock(store, slot);
    SAYS(sim, primary, "INCR n", ":4\r\n");
    cr_assert(gt(sz, shares_of(sim, primary, "n"), 1));
    sim_free(sim);
}

/* Add empty shares of other runs to n, after its only share. */
static void
add_open_shares(struct sim *sim, uint32_t node, size_t total)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, BYTES_LIT("n"));
    uint8_t value[COUNTER_BYTES_MAX];
    struct record record;

    store_lock(store, key.slot);
    cr_assert(store_record(store, &key, sim_wall_ms(sim, node), &record));
    for (uint32_t i = 1; i < total; i++) {
        record.stamp =
            stamp_marked(stamp_next(record.stamp, 0, 100 + i), false);
        record.value =
            bytes_of(value, counter_add(record.value, 0, record.stamp,
                                        record.stamp, true, value));
    }
    cr_assert(store_merge(store, &key, &record, sim_wall_ms(sim, node), NULL) ==
              STORE_STORED);
    store_unlock(store, key.slot);
}

static struct stamp
base_of(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, BYTES_LIT("n"));
    struct record record;
    struct stamp base;

    store_lock(store, key.slot);
    cr_assert(store_record(store, &key, sim_wall_ms(sim, node), &record));
    base = counter_base_stamp(record.value);
    store_unlock(store, key.slot);
    return base;
}

/* The fork folds the primary's share, to which the primary goes on adding. */
CASE(ring_counters, one_with_too_many_open_shares_heals)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 347);
    uint32_t owners[3];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, NODES, "n", owners);
    SAYS(sim, 0, "SET n 0 EXAT 4000000000", "+OK\r\n");
    increments(sim, 0, "n", 1);
    (void)sim_run_for(sim, 500);
    for (uint32_t i = 0; i < 3; i++)
        add_open_shares(sim, owners[i], COUNTER_SHARES_MAX);
    fork_at(sim, owners, owners[2]);
    increments(sim, owners[2], "n", 10);
    /* Otherwise it would export increments that may never commit. */
    cr_assert(!stamp_is_provisional(base_of(sim, owners[2])));
    increments(sim, owners[0], "n", 10);
    heals_to(sim, "$2\r\n21\r\n");
    has_ttl(sim, NODES);
    cr_assert(eq(u64, conflicts_of(sim, NODES), 2));
    sim_free(sim);
}

/* Damage the hint of a hash, so that no primary accepts its image. */
static bool
damage_hint(struct sim *sim, uint32_t node, const char *name)
{
    struct store *hints = sim_hints(sim, node);
    struct store_key key;
    struct record record;
    bool is_found;

    if (hints == NULL) return false;
    key = store_key(hints, 0, bytes_str(name));
    store_lock(hints, key.slot);
    is_found = store_record(hints, &key, sim_wall_ms(sim, node), &record);
    if (is_found) record.source->overlay->digest ^= 1;
    store_unlock(hints, key.slot);
    return is_found;
}

CASE(ring_counters, a_hint_that_never_merges_is_dropped_after_minutes)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 348);
    uint32_t owners[3], damaged = 0;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, NODES, "n", owners);
    fork_at(sim, owners, owners[2]);
    SAYS(sim, owners[2], "HSET {n}hash f v", ":1\r\n");
    increments(sim, owners[2], "n", 1);
    for (uint32_t i = 0; i < NODES; i++)
        damaged += damage_hint(sim, i, "{n}hash");
    cr_assert(eq(u32, damaged, 1));
    sim_heal(sim);
    (void)sim_run_for(sim, 30 * 1000);
    cr_assert(eq(u64, conflicts_of(sim, NODES), 0));
    (void)sim_run_for(sim, 4 * 60 * 1000);
    heals_to(sim, "$1\r\n1\r\n");
    /* It counts again if the delivery is repeated. */
    cr_assert(conflicts_of(sim, NODES) > 0);
    sim_free(sim);
}
