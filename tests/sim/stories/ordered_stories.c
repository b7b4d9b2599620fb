/*
 * Scripted scenarios of ordered replication on whole nodes.
 */
#include "cluster/replication/host/state.h"
#include "node/inside.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"

#include <stdio.h>

static struct ordered_world world;

static struct sim *
start(uint32_t started, uint32_t nodes)
{
    world = (struct ordered_world){.nodes = nodes,
                                   .ring = {.replicas = 3,
                                            .read_quorum = 2,
                                            .write_quorum = 2,
                                            .net_delay_ms = 2}};
    ordered_start(&world, 1, 2, started, getenv("SIM_NOISY") != NULL);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    return world.sim;
}

static void
end(void)
{
    if (ordered_settle(&world)) ordered_check_copies(&world);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    sim_free(world.sim);
}

static const struct sets *
sets_at(uint32_t node)
{
    return sim_node(world.sim, node)->ring->sets;
}

/* The node that leads the key's set, as node `asked` sees it. */
static uint32_t
leader(uint32_t asked, const char *key)
{
    uint32_t slot =
        store_key(sim_store(world.sim, asked), 0, bytes_str(key)).slot;
    uint32_t node = 0;

    while (node < world.nodes &&
           ordered_number(&world, node) != sets_primary(sets_at(asked), slot))
        node++;
    cr_assert(node < world.nodes);
    return node;
}

static void
fill(uint32_t node, uint32_t count, uint32_t bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        char line[2048];

        (void)snprintf(line, sizeof(line), "SET key:%u %0*u", i, (int)bytes, i);
        SAYS(world.sim, node, line, "+OK\r\n");
    }
}

#define HEARS(sim, node, count, replies)                                       \
    cr_assert(eq(str, (char *)(uintptr_t)sim_hear(sim, node, 0, count),        \
                 (char *)(uintptr_t)(replies)))

CASE(ordered, a_write_whose_reply_was_lost_runs_once)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "n"), client = (primary + 1) % 3;

    SAYS(sim, client, "RPUSH jobs a b c", ":3\r\n");
    sim_cut(sim, primary, client, true);
    sim_say(sim, client, 0, "INCR n\r\nSET n 9 NX\r\nLPOP jobs\r\nDEL n\r\n");
    (void)sim_run_for(sim, 100);
    SAYS(sim, primary, "LLEN jobs", ":2\r\n");
    sim_crash(sim, primary, false);
    HEARS(sim, client, 4, ":1\r\n$-1\r\n$1\r\na\r\n:1\r\n");
    SAYS(sim, client, "EXISTS n", ":0\r\n");
    SAYS(sim, client, "LLEN jobs", ":2\r\n");
    sim_heal(sim);
    sim_start(sim, primary);
    end();
}

/* Routing takes no lock, so it can see two slots in a set that has split by the
 * time of the execution. This keeps that view in place for a while. */
CASE(ordered, a_command_does_not_run_in_a_set_that_lacks_one_of_its_slots)
{
    struct sim *sim = start(5, 5);
    uint32_t node = leader(0, "a");
    struct store *store = sim_store(sim, node);
    struct sets *sets = sim_sets(sim, node);
    uint32_t first = store_key(store, 0, BYTES_LIT("a")).slot, second;
    char other[2] = "a", line[32];
    uint64_t id;

    do {
        other[0]++;
        cr_assert(other[0] <= 'z');
        second = store_key(store, 0, bytes_str(other)).slot;
        id = sets_id(sets, second);
    } while (sets_view(sets, id)->local != NULL);
    (void)snprintf(line, sizeof(line), "MSET a 1 %s 2", other);
    SAYS(sim, node, line, "+OK\r\n");
    sets->ids[second] = sets_id(sets, first);
    (void)snprintf(line, sizeof(line), "MGET a %s\r\n", other);
    sim_say(sim, node, 0, line);
    (void)sim_run_for(sim, 50);
    sets->ids[second] = id;
    HEARS(sim, node, 1, "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
    sets->ids[second] = sets_id(sets, first);
    (void)snprintf(line, sizeof(line), "RENAME a %s\r\nGET %s\r\n", other,
                   other);
    sim_say(sim, node, 0, line);
    (void)sim_run_for(sim, 50);
    cr_assert(store_slot_entries(store, second) == 0);
    sets->ids[second] = id;
    HEARS(sim, node, 2, "+OK\r\n$1\r\n1\r\n");
    end();
}

/* The part for A and B waits for the SET, and meanwhile their set splits. */
CASE(ordered, a_part_that_splits_again_waits_for_earlier_commands)
{
    struct sim *sim = start(5, 5);
    uint32_t node = leader(0, "a");
    struct store *store = sim_store(sim, node);
    struct sets *sets = sim_sets(sim, node);
    char b[2] = "a", c[2] = "a", line[64];
    uint32_t slot;
    uint64_t id;

    sim_set_setting(sim, SETTING_PIPELINE_ORDER, "none"); /* or MGET is whole */
    (void)sim_run_for(sim, 200);
    do {
        b[0]++;
        cr_assert(b[0] <= 'z');
        slot = store_key(store, 0, bytes_str(b)).slot;
        id = sets_id(sets, slot);
    } while (sets_view(sets, id)->local == NULL || leader(0, b) == node);
    while (leader(0, c) == node || leader(0, c) == leader(0, b))
        c[0]++;
    (void)snprintf(line, sizeof(line), "MSET a 1 %s 2 %s 3", b, c);
    SAYS(sim, node, line, "+OK\r\n");
    sim_cut(sim, node, leader(0, b), true);
    (void)snprintf(line, sizeof(line), "SET %s 4\r\n", b);
    sim_say(sim, node, 0, line);
    (void)sim_run_for(sim, 5);
    sets->ids[slot] = sets_id(sets, store_key(store, 0, BYTES_LIT("a")).slot);
    (void)snprintf(line, sizeof(line), "MGET a %s %s\r\n", b, c);
    sim_say(sim, node, 0, line);
    (void)sim_run_for(sim, 5);
    sets->ids[slot] = id;
    (void)sim_run_for(sim, 300);
    sim_heal(sim);
    HEARS(sim, node, 2, "+OK\r\n*3\r\n$1\r\n1\r\n$1\r\n4\r\n$1\r\n3\r\n");
    end();
}

CASE(ordered, a_busy_primary_stays_and_its_clients_wait)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "n"), client = (primary + 1) % 3;
    uint64_t elections = sets_status(sets_at(client))->elections +
                         sets_status(sets_at((primary + 2) % 3))->elections;

    sim_busy(sim, primary, sim_now_ms(sim) + 5000);
    sim_say(sim, client, 0, "INCR n\r\nGET other\r\n");
    HEARS(sim, client, 2, ":1\r\n$-1\r\n");
    cr_assert(elections ==
              sets_status(sets_at(client))->elections +
                  sets_status(sets_at((primary + 2) % 3))->elections);
    end();
}

CASE(ordered, with_one_owner_down_a_second_can_restart)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "n"), dead = (primary + 1) % 3;

    sim_crash(sim, dead, false);
    SAYS(sim, primary, "INCR n", ":1\r\n");
    SAYS(sim, primary, "SHUTDOWN", "");
    (void)sim_run_for(sim, 100);
    sim_start(sim, primary);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    SAYS(sim, primary, "INCR n", ":2\r\n");
    sim_start(sim, dead);
    end();
}

/* The third owner may be alive, with the only copy of a lock. */
CASE(ordered, after_a_crash_without_data_the_set_waits_for_its_absent_owner)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "lock"), second = (primary + 1) % 3;
    uint32_t third = (primary + 2) % 3;

    sim_partition(sim, 1U << third, 7U & ~(1U << third));
    SAYS(sim, primary, "SET lock mine NX", "+OK\r\n");
    sim_crash(sim, second, false);
    sim_heal(sim);
    sim_partition(sim, 1U << primary, 7U & ~(1U << primary));
    sim_reset_between(sim, primary, third);
    sim_start(sim, second);
    (void)sim_run_for(sim, 10000);
    REFUSES(sim, third, "SET lock yours NX", "-NOQUORUM");
    sim_heal(sim);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    SAYS(sim, third, "GET lock", "$4\r\nmine\r\n");
    end();
}

CASE(ordered, with_two_of_five_dead_only_sloppy_reads_reach_every_key)
{
    struct sim *sim = start(5, 5);
    uint32_t refused = 0;

    fill(0, 100, 1);
    sim_crash(sim, 3, false);
    sim_crash(sim, 4, true);
    (void)sim_run_for(sim, 5000);
    sim_say(sim, 0, 0, "KULA.QUORUM MODE strict\r\n");
    HEARS(sim, 0, 1, "+OK\r\n");
    for (uint32_t i = 0; i < 100; i++) {
        char line[32], reply[32];

        (void)snprintf(line, sizeof(line), "GET key:%u", i);
        (void)snprintf(reply, sizeof(reply), "$%u\r\n%u\r\n", i < 10 ? 1U : 2U,
                       i);
        SAYS(sim, i % 3, line, reply);
        refused += strncmp(sim_call_on(sim, 0, 0, line), "-NOQUORUM", 9) == 0;
    }
    cr_assert(refused > 0);
    sim_free(sim);
}

CASE(ordered, a_forced_removal_continues_from_the_last_copy)
{
    struct sim *sim = start(3, 3);
    char line[64];

    fill(0, 100, 1);
    (void)sim_run_for(sim, 100);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY FORCE REMOVE %u %u",
                   ordered_number(&world, 1), ordered_number(&world, 2));
    sim_crash(sim, 1, true);
    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, 40000);
    REFUSES(sim, 0, "INCR n", "-NOQUORUM");
    cr_assert(sim_call(sim, 0, line)[0] != '-');
    cr_assert(ordered_settle(&world), "%s", world.failure);
    SAYS(sim, 0, "DBSIZE", ":100\r\n");
    SAYS(sim, 0, "INCR n", ":1\r\n");
    end();
}

CASE(ordered, one_node_grows_into_five_under_load)
{
    struct sim *sim = start(1, 5);

    fill(0, 100, 1);
    world.disturbed = 30;
    ordered_clients_start(&world);
    for (uint32_t node = 1; node < 5; node++) {
        sim_start(sim, node);
        cr_assert(ordered_settle(&world), "%s", world.failure);
    }
    ordered_clients_end(&world);
    SAYS(sim, 4, "EXISTS key:0 key:1 key:50 key:99", ":4\r\n");
    end();
}

CASE(ordered, a_limited_join_takes_its_time_and_can_be_cancelled)
{
    struct sim *sim = start(3, 4);

    fill(0, 1000, 1000);
    SAYS(sim, 0, "CONFIG SET transfer-rate 10kb", "+OK\r\n");
    sim_start(sim, 3);
    (void)sim_run_for(sim, 8000);
    cr_assert(strstr(sim_call(sim, 3, "KULA.JOBS"), "fill") != NULL);
    cr_assert(sets_status(sets_at(3))->received_bytes < 150 * 1000);
    SAYS(sim, 3, "INCR n", ":1\r\n");
    cr_assert(sim_call(sim, 0, "KULA.TOPOLOGY APPLY CANCEL")[0] != '-');
    cr_assert(ordered_settle(&world), "%s", world.failure);
    cr_assert(store_count(sim_store(sim, 3), 0) == 0);
    /* Each generation's primary may send a first piece at once. */
    cr_assert(sets_status(sets_at(3))->received_bytes < 400 * 1000);
    SAYS(sim, 3, "DBSIZE", ":1001\r\n");
    end();
}

/* The restarted members cannot be repaired in the sets before the join. Of the
 * other two, the old one is behind, and the new one has nearly nothing. */
static void
lose_both_whole_copies_during_a_join(uint32_t late)
{
    struct sim *sim = start(3, 4);
    uint32_t whole[] = {(late + 1) % 3, (late + 2) % 3};

    fill(0, 300, 1000);
    SAYS(sim, 0, "CONFIG SET transfer-rate 1kb", "+OK\r\n");
    sim_partition(sim, 1U << late, 15U & ~(1U << late));
    /* Its log diverges, so entries alone cannot bring it up to date. */
    for (uint32_t i = 0; i < 20; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SET key:%u x\r\n", i);
        sim_say(sim, late, 0, line);
    }
    (void)sim_run_for(sim, 40000);
    fill(whole[0], 300, 1001);
    sim_start(sim, 3);
    (void)sim_run_for(sim, 8000);
    for (uint32_t i = 0; i < 2; i++)
        sim_reset_between(sim, whole[i], late);
    sim_heal(sim);
    (void)sim_run_for(sim, 3000);
    for (uint32_t i = 0; i < 2; i++)
        sim_crash(sim, whole[i], false);
    for (uint32_t i = 0; i < 2; i++)
        sim_start(sim, whole[i]);
    SAYS(sim, late, "CONFIG SET transfer-rate 0", "+OK\r\n");
    cr_assert(ordered_settle(&world), "%s", world.failure);
    SAYS(sim, 3, "DBSIZE", ":300\r\n");
    end();
}

CASE(ordered, an_old_member_that_is_behind_outranks_a_new_one)
{
    for (uint32_t late = 0; late < 3; late++)
        lose_both_whole_copies_during_a_join(late);
}

CASE(ordered, a_transaction_can_write_a_string_and_edit_it)
{
    struct sim *sim = start(3, 3);

    sim_say(sim, 0, 0, "MULTI\r\nSETBIT s 99999 1\r\nAPPEND s a\r\nEXEC\r\n");
    HEARS(sim, 0, 4, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:0\r\n:12501\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        SAYS(sim, node, "STRLEN s", ":12501\r\n");
        cr_assert(sets_status(sets_at(node))->damaged == 0);
    }
    end();
}

/* After a reset a worker uses the first link that opens, and later another. */
static void
lock_across_resets(bool needs_relay)
{
    struct sim *sim = start(5, 5);
    const char *script = "EVAL \"for _, k in ipairs(KEYS) do "
                         "redis.call('lpush', k, 1) end\" 6 a b c d e f";

    for (uint32_t round = 0; round < 120; round++) {
        uint32_t node = round % 5, hidden = needs_relay ? (node + 1) % 5 : node;
        int64_t began_ms;

        if (needs_relay) {
            sim_heal(sim);
            sim_partition(sim, 1U << node, 1U << hidden);
            (void)sim_run_for(sim, 3000);
        }
        for (uint32_t other = 0; other < 5; other++) {
            if (other != node && other != hidden)
                sim_reset_between(sim, node, other);
        }
        (void)sim_run_for(sim, round / 5);
        began_ms = sim_now_ms(sim);
        SAYS(sim, node, script, "$-1\r\n");
        SAYS(sim, node, script, "$-1\r\n");
        cr_assert(lt(i64, sim_now_ms(sim) - began_ms, 1000), "round %u", round);
        (void)sim_run_for(sim, 1100);
    }
    sim_heal(sim);
    SAYS(sim, 0, "LLEN a", ":240\r\n");
    end();
}

CASE(ordered, a_lease_ends_although_its_coordinator_changes_links)
{
    lock_across_resets(false);
}

FULL_CASE(ordered, a_relayed_lease_ends_although_its_coordinator_changes_links)
{
    lock_across_resets(true);
}

CASE(ordered, commands_over_all_keys_cover_every_set)
{
    struct sim *sim = start(5, 5);

    fill(0, 200, 1);
    SAYS(sim, 1, "DBSIZE", ":200\r\n");
    SAYS(sim, 2, "KEYS key:199", "*1\r\n$7\r\nkey:199\r\n");
    SAYS(sim, 3, "MGET key:1 none key:2",
         "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n");
    sim_say(sim, 4, 0,
            "SELECT 1\r\nSET k v\r\nFLUSHDB\r\nDBSIZE\r\nSET k v\r\n");
    HEARS(sim, 4, 5, "+OK\r\n+OK\r\n+OK\r\n:0\r\n+OK\r\n");
    SAYS(sim, 1, "DBSIZE", ":200\r\n");
    sim_crash(sim, leader(4, "key:0") == 4 ? 3 : leader(4, "key:0"), true);
    SAYS(sim, 4, "FLUSHALL", "+OK\r\n");
    SAYS(sim, 4, "DBSIZE", ":0\r\n");
    for (uint32_t node = 0; node < 5; node++) {
        if (!sim_is_up(sim, node)) sim_start(sim, node);
    }
    end();
}

CASE(ordered, wait_and_a_larger_w_count_the_followers)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "k"), client = (primary + 1) % 3;
    uint32_t third = (primary + 2) % 3;

    sim_say(sim, client, 0, "SET k 1\r\nWAIT 2 5000\r\n");
    HEARS(sim, client, 2, "+OK\r\n:2\r\n");
    sim_crash(sim, third, false);
    sim_say(sim, client, 0, "SET k 2\r\nWAIT 2 200\r\nKULA.QUORUM W 3\r\n");
    HEARS(sim, client, 3, "+OK\r\n:1\r\n+OK\r\n");
    cr_assert(strncmp(sim_call_on(sim, client, 0, "SET k 3"), "-NOQUORUM", 9) ==
              0);
    SAYS(sim, client, "GET k", "$1\r\n2\r\n");
    sim_start(sim, third);
    end();
}

CASE(ordered, a_blocked_client_survives_a_failover)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "jobs"), client = (primary + 1) % 3;

    sim_say(sim, client, 0, "BRPOP jobs 0\r\n");
    (void)sim_run_for(sim, 200);
    sim_crash(sim, primary, true);
    SAYS(sim, (primary + 2) % 3, "LPUSH jobs a", ":1\r\n");
    HEARS(sim, client, 1, "*2\r\n$4\r\njobs\r\n$1\r\na\r\n");
    sim_start(sim, primary);
    end();
}

/* A follower that removed the key by its own clock could not apply the rest. */
CASE(ordered, a_follower_that_is_behind_does_not_expire_keys)
{
    struct sim *sim = start(3, 3);
    uint32_t primary = leader(0, "h"), late = (primary + 1) % 3;
    char line[256];

    for (uint32_t i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line), "HSET h f%u %0100u", i, i);
        SAYS(sim, primary, line, ":1\r\n");
    }
    SAYS(sim, primary, "PEXPIRE h 300", ":1\r\n");
    (void)sim_run_for(sim, 20);
    sim_partition(sim, 1U << late, 7U & ~(1U << late));
    SAYS(sim, primary, "PERSIST h", ":1\r\n");
    (void)sim_run_for(sim, 1900);
    sim_heal(sim);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    SAYS(sim, late, "HLEN h", ":100\r\n");
    end();
}

CASE(ordered, only_primaries_evict_and_every_copy_follows)
{
    struct sim *sim = start(5, 5);

    for (uint32_t node = 0; node < 5; node++) {
        struct store_stats stats;

        store_compress_cold(sim_store(sim, node), false); /* or all would fit */
        store_stats(sim_store(sim, node), &stats);
        store_limit(sim_store(sim, node), stats.used_bytes + (1 << 20),
                    POLICY_ALLKEYS_LRU);
    }
    fill(0, 2500, 1500);
    for (uint32_t node = 0; node < 5; node++) {
        struct store_stats stats;

        store_stats(sim_store(sim, node), &stats);
        cr_assert(stats.evicted > 500, "node %u", node);
    }
    end();
}

static uint32_t large_left; /* allocations, until one fails */

static bool
fails_one_large(size_t size)
{
    return size >= 8 * 1000 * 1000 && large_left-- == 0;
}

static uint64_t
count_repairs(void)
{
    uint64_t count = 0;

    for (uint32_t node = 0; node < world.nodes; node++)
        count += sets_status(sets_at(node))->repairs;
    return count;
}

/* The hash consists of small blocks, and a link's buffer is limited. So only
 * the entry's buffers are large. */
CASE(ordered, an_entry_that_finds_no_memory_travels_by_repair)
{
    struct sim *sim = start(3, 3);
    uint32_t repaired = 0;

    for (uint32_t i = 0; i < 5; i++) {
        uint32_t client = (leader(0, "big") + i % 2) % 3;
        uint64_t repairs = count_repairs();

        large_left = i;
        mem_set_fault(fails_one_large);
        SAYS(sim, client,
             "EVAL \"for i = 1, 850 do redis.call('HSET', KEYS[1], i, "
             "string.rep('x', 10000)) end return 1\" 1 big",
             ":1\r\n");
        mem_set_fault(NULL);
        cr_assert(ordered_settle(&world), "%s", world.failure);
        repaired += count_repairs() > repairs;
        for (uint32_t node = 0; node < 3; node++)
            SAYS(sim, node, "HLEN big", ":850\r\n");
        SAYS(sim, client, "DEL big", ":1\r\n");
        (void)sim_run_for(sim, 200); /* the buffers are freed */
    }
    /* The primary allocates once. A follower that fails gets it again. */
    cr_assert(repaired >= 1, "%u", repaired);
    end();
}
