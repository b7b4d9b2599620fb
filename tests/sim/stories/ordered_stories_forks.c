/*
 * Scripted scenarios of writes without a quorum of owners.
 */
#include "cluster/replication/host/access.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"
#include "storage/store/eviction/pressure.h"

#include <errno.h>
#include <stdio.h>

enum { KEYS = 40, ALL = 31, MINORITY = 3, MAJORITY = ALL & ~MINORITY };

static struct ordered_world world;

static struct sim *
start_some(struct sim_ring ring, uint32_t nodes, uint32_t started,
           const struct sim_log *log)
{
    world = (struct ordered_world){.nodes = nodes, .ring = ring, .log = log};
    ordered_start(&world, 1, 2, started, getenv("SIM_NOISY") != NULL);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    sim_set_setting(world.sim, SETTING_SLOPPY_QUORUM, "2");
    return world.sim;
}

static struct sim *
start(struct sim_ring ring, uint32_t nodes, const struct sim_log *log)
{
    return start_some(ring, nodes, nodes, log);
}

static const struct sim_log always = {
    .policy = LOG_SYNC_ALWAYS, .segment_bytes = 64 * 1024, .task_most_ms = 2};

static const struct sim_ring usual = {
    .replicas = 3, .read_quorum = 2, .write_quorum = 2, .net_delay_ms = 2};

static bool
has_delivered(uint32_t node)
{
    const struct sets_status *status = sets_status(sim_sets(world.sim, node));

    return !status->has_undelivered && status->hint_count == 0;
}

static void
heal(void)
{
    sim_heal(world.sim);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    for (uint32_t node = 0; node < world.nodes; node++) {
        for (uint32_t i = 0; i < 100 && !has_delivered(node); i++)
            (void)sim_run_for(world.sim, 100);
        cr_assert(has_delivered(node), "node %u has not delivered", node);
    }
}

static void
end(void)
{
    ordered_check_copies(&world);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    sim_free(world.sim);
}

/* Run `command key:I rest` for every key. Return how many replies are `reply`;
 * all others must be NOQUORUM. */
static uint32_t
count_replies(uint32_t node, const char *command, const char *rest,
              const char *reply)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < KEYS; i++) {
        char line[128];
        const char *got;

        (void)snprintf(line, sizeof(line), "%s%u %s", command, i, rest);
        got = sim_call(world.sim, node, line);
        count += strcmp(got, reply) == 0;
        cr_assert(strcmp(got, reply) == 0 || strncmp(got, "-NOQUORUM", 9) == 0,
                  "%s: %s", line, got);
    }
    return count;
}

#define ALL_SAY(...) cr_assert(eq(u32, count_replies(__VA_ARGS__), KEYS))

static void
split(void)
{
    sim_partition(world.sim, MINORITY, MAJORITY);
    (void)sim_run_for(world.sim, 10000);
}

CASE(forks, with_two_of_five_dead_every_key_is_written_and_read)
{
    struct sim *sim = start(usual, 5, NULL);

    ALL_SAY(0, "SET old:", "1", "+OK\r\n");
    sim_crash(sim, 3, false);
    sim_crash(sim, 4, true);
    (void)sim_run_for(sim, 10000);
    ALL_SAY(0, "INCR old:", "", ":2\r\n");
    ALL_SAY(1, "HSET new:", "f v", ":1\r\n");
    ALL_SAY(2, "GET old:", "", "$1\r\n2\r\n");
    cr_assert(count_replies(0, "SET lock:", "x NX", "+OK\r\n") < KEYS);
    sim_start(sim, 3);
    sim_start(sim, 4);
    heal();
    ALL_SAY(4, "GET old:", "", "$1\r\n2\r\n");
    ALL_SAY(3, "HGET new:", "f", "$1\r\nv\r\n");
    end();
}

CASE(forks, both_sides_of_a_partition_merge)
{
    start(usual, 5, NULL);
    ALL_SAY(0, "SET n:", "10", "+OK\r\n");
    ALL_SAY(0, "SET gone:", "old", "+OK\r\n");
    ALL_SAY(0, "SET last:", "old", "+OK\r\n");
    split();
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "INCR n:%u", i);
        cr_assert(sim_call(world.sim, 0, line)[0] == ':');
        cr_assert(sim_call(world.sim, 4, line)[0] == ':');
        (void)snprintf(line, sizeof(line), "DEL gone:%u", i);
        cr_assert(sim_call(world.sim, 1, line)[0] == ':');
    }
    ALL_SAY(4, "SET last:", "first", "+OK\r\n");
    ALL_SAY(0, "SET last:", "second", "+OK\r\n");
    ALL_SAY(1, "GET last:", "", "$6\r\nsecond\r\n");
    heal();
    ALL_SAY(2, "GET n:", "", "$2\r\n12\r\n");
    ALL_SAY(2, "GET gone:", "", "$-1\r\n");
    ALL_SAY(2, "GET last:", "", "$6\r\nsecond\r\n");
    end();
}

CASE(forks, elements_of_both_sides_survive_and_removed_ones_stay_removed)
{
    uint32_t written, members = 0;

    start(usual, 5, NULL);
    ALL_SAY(0, "SADD s:", "kept removed", ":2\r\n");
    split();
    written = count_replies(0, "SADD s:", "west", ":1\r\n");
    ALL_SAY(4, "SREM s:", "removed", ":1\r\n");
    ALL_SAY(4, "SADD s:", "east", ":1\r\n");
    heal();
    ALL_SAY(2, "SMISMEMBER s:", "kept removed east",
            "*3\r\n:1\r\n:0\r\n:1\r\n");
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "SISMEMBER s:%u west", i);
        members += sim_call(world.sim, 2, line)[1] == '1';
    }
    cr_assert(written > KEYS / 2 && members == written);
    end();
}

CASE(forks, a_tombstone_outlasts_the_fork)
{
    start(usual, 5, NULL);
    ALL_SAY(0, "SET k:", "old", "+OK\r\n");
    split();
    ALL_SAY(0, "SET k:", "forked", "+OK\r\n");
    ALL_SAY(0, "SET new:", "forked", "+OK\r\n");
    ALL_SAY(4, "DEL k:", "", ":1\r\n");
    (void)sim_run_for(world.sim, 50000);
    heal();
    ALL_SAY(2, "GET k:", "", "$-1\r\n");
    ALL_SAY(2, "GET new:", "", "$6\r\nforked\r\n");
    end();
}

CASE(forks, a_write_survives_the_loss_of_the_node_that_ran_it)
{
    struct sim *sim = start(usual, 5, NULL);

    split();
    ALL_SAY(0, "SET k:", "v", "+OK\r\n");
    sim_crash(sim, 0, false);
    sim_start(sim, 0);
    heal();
    ALL_SAY(4, "GET k:", "", "$1\r\nv\r\n");
    end();
}

CASE(forks, a_node_that_is_alone_refuses)
{
    struct sim *sim = start(usual, 3, NULL);

    SAYS(sim, 0, "SET k v", "+OK\r\n");
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, 10000);
    REFUSES(sim, 0, "SET k w", "-NOQUORUM");
    REFUSES(sim, 0, "GET k", "-NOQUORUM");
    heal();
    SAYS(sim, 0, "GET k", "$1\r\nv\r\n");
    end();
}

/* One link times out after the others, so it seems to have company. */
CASE(forks, a_node_that_is_cut_off_briefly_repeats_no_count)
{
    enum { CONNECTIONS = 8, ROUNDS = 8 };
    struct sim *sim = start(usual, 5, NULL);
    const struct sets_status *status = sets_status(sim_sets(sim, 0));
    int64_t calm_ms;

    for (uint32_t round = 0; round < ROUNDS; round++) {
        ALL_SAY(1, "SET n:", "5", "+OK\r\n");
        (void)sim_run_for(sim, 2000 + 37 * (int64_t)round);
        calm_ms = status->disturbed_ms;
        sim_partition(sim, 1, ALL & ~1U & ~(2U << round % 4));
        while (status->disturbed_ms == calm_ms)
            (void)sim_run_for(sim, 1);
        sim_partition(sim, 1, ALL & ~1U);
        for (uint32_t i = 0; i < CONNECTIONS; i++) {
            char line[32];

            (void)snprintf(line, sizeof(line), "INCR n:%u\r\n",
                           (round * CONNECTIONS + i) % KEYS);
            (void)sim_run_for(sim, 2);
            sim_say(sim, 0, i, line);
        }
        (void)sim_run_for(sim, 800);
        heal();
        for (uint32_t i = 0; i < CONNECTIONS; i++) {
            const char *got = sim_hear(sim, 0, i, 1);

            cr_assert(got[0] == '-' || strcmp(got, ":6\r\n") == 0, "%s", got);
        }
    }
    cr_assert(eq(u64, status->provisional_writes, 0));
    end();
}

/* Node 4 acts for sets whose other members go on, and node 3 hears both sides.
 * A primary that is gone for a moment must not send node 3 to the fork. */
CASE(forks, a_fork_is_not_used_while_the_quorum_changes_its_primary)
{
    struct sim *sim = start(usual, 5, NULL);

    ALL_SAY(3, "SET k:", "old", "+OK\r\n");
    sim_partition(sim, 1U << 4, 7);
    (void)sim_run_for(sim, 5000);
    ALL_SAY(3, "SET k:", "new", "+OK\r\n");
    for (uint32_t i = 0; i < 3 * KEYS; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "GET k:%u", i / 3);
        sim_reset_between(sim, 3, i % 3);
        (void)sim_run_for(sim, 3);
        SAYS(sim, 3, line, "$3\r\nnew\r\n");
        (void)sim_run_for(sim, 1100);
    }
    ALL_SAY(3, "SET more:", "new", "+OK\r\n");
    for (uint32_t other = 0; other < 3; other++) {
        sim_reset_between(sim, 3, other);
        (void)sim_run_for(sim, 3);
        cr_assert(eq(
            long, strtol(sim_call(sim, 3, "KEYS more:*") + 1, NULL, 10), KEYS));
        (void)sim_run_for(sim, 1100);
    }
    heal();
    end();
}

CASE(forks, a_data_centre_goes_on_alone_and_keeps_its_writes_in_its_logs)
{
    struct sim_ring ring = usual;
    struct sim *sim;

    ring.datacenters = 2;
    ring.wan_delay_ms = 20;
    ring.scope = "local";
    ring.home = "dc1";
    sim = start(ring, 6, &always);
    sim_set_setting(sim, SETTING_CONDITIONAL_WRITES, "available");
    ALL_SAY(0, "SET n:", "10", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    sim_partition(sim, 0x15, 0x2a);
    (void)sim_run_for(sim, 10000);
    ALL_SAY(0, "INCR n:", "", ":11\r\n");
    ALL_SAY(1, "INCRBY n:", "5", ":15\r\n");
    ALL_SAY(3, "RPUSH list:", "a", ":1\r\n");
    ALL_SAY(5, "RPUSH list:", "b", ":2\r\n");
    for (uint32_t node = 1; node < 6; node += 2)
        sim_crash(sim, node, true);
    for (uint32_t node = 1; node < 6; node += 2)
        sim_start(sim, node);
    heal();
    ALL_SAY(2, "GET n:", "", "$2\r\n16\r\n");
    ALL_SAY(2, "LLEN list:", "", ":2\r\n");
    end();
}

CASE(forks, concurrent_strings_become_siblings)
{
    struct sim_ring ring = usual;
    uint32_t pairs = 0;

    ring.keeps_siblings = true;
    start(ring, 5, NULL);
    ALL_SAY(0, "SET k:", "old", "+OK\r\n");
    split();
    ALL_SAY(0, "SET k:", "west", "+OK\r\n");
    ALL_SAY(4, "SET k:", "east", "+OK\r\n");
    heal();
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];
        const char *got;

        (void)snprintf(line, sizeof(line), "KULA.SIBLINGS k:%u", i);
        got = sim_call(world.sim, 2, line);
        pairs += strstr(got, "west") != NULL && strstr(got, "east") != NULL;
    }
    cr_assert(eq(u32, pairs, KEYS));
    end();
}

CASE(forks, stand_ins_run_commands_with_several_keys)
{
    start(usual, 5, NULL);
    split();
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "MSET {%u}a 1 {%u}b 2", i, i);
        SAYS(world.sim, 0, line, "+OK\r\n");
        (void)snprintf(line, sizeof(line), "MGET {%u}a {%u}b", i, i);
        SAYS(world.sim, 1, line, "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
    }
    heal();
    SAYS(world.sim, 4, "DBSIZE", ":80\r\n");
    end();
}

CASE(forks, a_full_ring_takes_writes_without_a_quorum)
{
    struct sim *sim = start(usual, 5, NULL);
    struct store_stats stats;
    uint64_t full_bytes;

    ALL_SAY(0, "SETRANGE old:", "500000 x", ":500001\r\n");
    for (uint32_t node = 2; node < 5; node++)
        sim_crash(sim, node, false);
    (void)sim_run_for(sim, 10000);
    for (uint32_t node = 0; node < 2; node++) {
        store_stats(sim_store(sim, node), &stats);
        store_approach_limit(sim_store(sim, node), stats.used_bytes - (8 << 20),
                             POLICY_ALLKEYS_LRU);
    }
    full_bytes = stats.used_bytes;
    for (uint32_t i = 0; stats.used_bytes > full_bytes - (7 << 20); i++) {
        cr_assert(i < 200, "the forks do not evict");
        ALL_SAY(0, "SET new:", "v", "+OK\r\n");
        store_stats(sim_store(sim, 1), &stats);
    }
    sim_free(sim);
}

CASE(forks, stand_ins_count_towards_a_quorum_of_all_owners)
{
    struct sim_ring ring = usual;
    uint64_t hints = 0;
    struct sim *sim;

    ring.read_quorum = ring.write_quorum = 3;
    sim = start(ring, 5, NULL);
    sim_crash(sim, 4, false);
    (void)sim_run_for(sim, 10000);
    ALL_SAY(0, "INCR n:", "", ":1\r\n");
    ALL_SAY(1, "INCR n:", "", ":2\r\n");
    (void)sim_run_for(sim, 5000);
    ALL_SAY(2, "GET n:", "", "$1\r\n2\r\n");
    for (uint32_t node = 0; node < 4; node++)
        hints += sets_status(sim_sets(sim, node))->hint_count;
    cr_assert(hints > KEYS / 4);
    sim_start(sim, 4);
    heal();
    ALL_SAY(4, "GET n:", "", "$1\r\n2\r\n");
    end();
}

/* ---- Hints in the commit log ---- */

static uint64_t
hints_at(uint32_t node)
{
    return sets_status(sim_sets(world.sim, node))->hint_count;
}

static void
restart(uint32_t nodes, bool has_lost_power)
{
    for (uint32_t node = 0; node < world.nodes; node++) {
        if (nodes >> node & 1) sim_crash(world.sim, node, has_lost_power);
    }
    for (uint32_t node = 0; node < world.nodes; node++) {
        if (nodes >> node & 1) sim_start(world.sim, node);
    }
}

/* Some of the keys have no owner on this side. */
/* A leave and a change of the co-location rules wait until there are none. */
CASE(hints, are_counted_before_they_are_acknowledged)
{
    start(usual, 5, NULL);
    split();
    for (uint32_t i = 0; hints_at(0) + hints_at(1) == 0; i++) {
        char line[64];

        cr_assert(i < KEYS);
        (void)snprintf(line, sizeof(line), "SET k:%u v", i);
        SAYS(world.sim, 0, line, "+OK\r\n");
        for (uint32_t node = 0; node < 2; node++) {
            const struct sets_status *status =
                sets_status(sim_sets(world.sim, node));

            cr_assert(status->hint_count > 0 || status->hints_taken == 0);
        }
    }
    heal();
    end();
}

CASE(hints, survive_a_power_loss_of_all_their_holders)
{
    start(usual, 5, &always);
    ALL_SAY(0, "SET gone:", "old", "+OK\r\n");
    ALL_SAY(0, "SET n:", "10", "+OK\r\n");
    split();
    ALL_SAY(0, "SET k:", "v", "+OK\r\n");
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "DEL gone:%u", i);
        cr_assert(sim_call(world.sim, 1, line)[0] == ':');
        (void)snprintf(line, sizeof(line), "INCR n:%u", i);
        cr_assert(sim_call(world.sim, 1, line)[0] == ':');
    }
    restart(MINORITY, true);
    (void)sim_run_for(world.sim, 10000);
    restart(MINORITY, true);
    heal();
    ALL_SAY(4, "GET k:", "", "$1\r\nv\r\n");
    ALL_SAY(4, "GET gone:", "", "$-1\r\n");
    ALL_SAY(4, "GET n:", "", "$2\r\n11\r\n");
    restart(ALL, false);
    for (uint32_t i = 0; i < 3000; i++) {
        (void)sim_run_for(world.sim, 1);
        cr_assert(hints_at(0) + hints_at(1) == 0, "delivered hints are back");
    }
    heal();
    end();
}

CASE(hints, survive_compaction_and_a_failed_sync)
{
    struct sim *sim = start(usual, 5, &always);
    uint64_t here;

    split();
    ALL_SAY(0, "SET k:", "v", "+OK\r\n");
    sim_disk(sim, 1)->errors[LOG_TASK_SYNC] = EIO;
    (void)sim_call(sim, 0, "MSET a 1 b 1 c 1 d 1 e 1 f 1");
    sim_disk(sim, 1)->errors[LOG_TASK_SYNC] = 0;
    (void)sim_run_for(sim, 20000);
    for (uint32_t node = 0; node < 2; node++) {
        here = log_here(sim_log(sim, node));
        cr_assert(sim_call(sim, node, "BGREWRITEAOF")[0] == '+');
        (void)sim_run_for(sim, 5000);
        cr_assert(log_first(sim_log(sim, node)) > here);
    }
    restart(MINORITY, true);
    heal();
    ALL_SAY(4, "GET k:", "", "$1\r\nv\r\n");
    end();
}

CASE(hints, survive_an_orderly_stop_while_the_owners_load)
{
    struct sim_log log = always;
    struct sim *sim = start(usual, 5, &log);

    for (uint32_t node = 2; node < 5; node++)
        sim_crash(sim, node, false);
    (void)sim_run_for(sim, 10000);
    ALL_SAY(0, "SET k:", "v", "+OK\r\n");
    log.load_most_ms = 60000;
    sim_start(sim, 2);
    for (uint32_t node = 0; node < 2; node++) {
        (void)sim_call(sim, node, "SHUTDOWN");
        (void)sim_run_for(sim, 100);
        cr_assert(not(sim_is_up(sim, node)));
    }
    log.load_most_ms = 0;
    for (uint32_t node = 0; node < 5; node++) {
        if (!sim_is_up(sim, node)) sim_start(sim, node);
    }
    heal();
    ALL_SAY(4, "GET k:", "", "$1\r\nv\r\n");
    end();
}

/* Three nodes have one set. */
static struct local_set *
only_set(uint32_t node)
{
    const struct sets *sets = sim_sets(world.sim, node);

    return sets_find(sets, sets_id(sets, 0));
}

static uint32_t
only_primary(void)
{
    uint32_t node = 0;

    while (node < 3 && !rset_info(only_set(node)->log).is_established)
        node++;
    cr_assert(node < 3);
    return node;
}

CASE(hints, of_a_fork_at_a_sealed_primary_survive_a_kill)
{
    struct sim *sim = start_some(usual, 4, 3, &always);
    uint32_t primary = only_primary(), fork = (primary + 1) % 3;

    sim_partition(sim, 1U << fork, 7 & ~(1U << fork));
    (void)sim_run_for(sim, 10000);
    SAYS(sim, fork, "KULA.QUORUM W 1", "+OK\r\n");
    SAYS(sim, fork, "SET k v", "+OK\r\n");
    sets_enter(sim_sets(sim, primary), sim_sets(sim, primary)->time);
    rset_seal(only_set(primary)->log);
    sets_leave(sim_sets(sim, primary));
    sim_heal(sim);
    (void)sim_run_for(sim, 10000);
    cr_assert(hints_at(fork) == 1 && store_count(sim_store(sim, fork), 0) == 0);
    restart(7, false);
    sim_start(sim, 3);
    heal();
    SAYS(sim, primary, "GET k", "$1\r\nv\r\n");
    end();
}

/* ---- Outages in a handover ---- */

/* As if a primary had ordered it, and had needed a stand-in. */
static void
put_numbered_key(uint32_t node, struct stamp stamp)
{
    struct store *store = sim_store(world.sim, node);
    const struct store_key key = store_key(store, 0, BYTES_LIT("numbered"));
    struct record record;

    record_begin(&record, RECORD_VALUE, 0, key.name, stamp_numbered(stamp));
    record.value = BYTES_LIT("1");
    store_lock(store, key.slot);
    cr_assert(store_merge(store, &key, &record, sim_true_ms(world.sim), NULL) ==
              STORE_STORED);
    store_unlock(store, key.slot);
}

/* Node 3 joins, and two owners die before the seal has committed. */
static void
lose_quorum_in_a_handover(bool survives_primary, const struct sim_log *log)
{
    struct sim *sim = start_some(usual, 4, 3, log);
    uint32_t primary = only_primary();
    uint32_t survivor = survives_primary ? primary : (primary + 1) % 3;
    uint64_t epoch = sets_status(sim_sets(sim, survivor))->epoch;

    ALL_SAY(0, "SET n:", "10", "+OK\r\n");
    ALL_SAY(0, "SET gone:", "old", "+OK\r\n");
    ALL_SAY(0, "HSET h:", "old 1", ":1\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        if (log == NULL)
            put_numbered_key(node,
                             stamp_next(STAMP_NEVER, sim_true_ms(sim), 1));
        if (node != primary) sim_slow(sim, primary, node, 150);
    }
    sim_start(sim, 3);
    /* The survivor may hear of the generation only from node 3. */
    while (sets_status(sim_sets(sim, survivor))->epoch == epoch &&
           sets_status(sim_sets(sim, 3))->epoch <= epoch)
        cr_assert(sim_run_for(sim, 1) && sim_now_ms(sim) < 60000);
    sim_partition(sim, 1U << survivor | 8, 7 & ~(1U << survivor));
    (void)sim_run_for(sim, 10000);
    cr_assert(only_set(survivor) == NULL);

    ALL_SAY(3, "GET gone:", "", "$3\r\nold\r\n");
    ALL_SAY(3, "DEL gone:", "", ":1\r\n");
    ALL_SAY(3, "INCR n:", "", ":11\r\n");
    ALL_SAY(survivor, "INCR n:", "", ":12\r\n");
    ALL_SAY(survivor, "HSET h:", "old 1 new 2", ":1\r\n");
    ALL_SAY(3, "HLEN h:", "", ":2\r\n");
    ALL_SAY(3, "GET gone:", "", "$-1\r\n");
    cr_assert(count_replies(3, "SET lock:", "x NX", "+OK\r\n") == 0);
    if (log == NULL) REFUSES(sim, 3, "INCR numbered", "-NOQUORUM");
    SAYS(sim, 3, "MSET {t}a 1 {t}b 2", "+OK\r\n");
    SAYS(sim, 3, "MGET {t}a {t}b", "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
    SAYS(sim, 3, "EVAL_RO \"return redis.call('get',KEYS[2])\" 2 {t}a {t}b",
         "$1\r\n2\r\n");
    if (log != NULL) restart(1U << survivor | 8, true);
    for (uint32_t node = 0; node < 3; node++) {
        if (node != primary) sim_slow(sim, primary, node, 1);
    }
    heal();
    ALL_SAY(1, "GET n:", "", "$2\r\n12\r\n");
    ALL_SAY(1, "HLEN h:", "", ":2\r\n");
    ALL_SAY(1, "GET gone:", "", "$-1\r\n");
    SAYS(sim, 1, "MGET {t}a {t}b", "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
    end();
}

CASE(forks, a_follower_serves_sloppy_requests_in_a_stuck_handover)
{
    lose_quorum_in_a_handover(false, NULL);
}

CASE(forks, a_sealed_primary_serves_sloppy_requests_in_a_stuck_handover)
{
    lose_quorum_in_a_handover(true, &always);
}
