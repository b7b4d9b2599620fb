/*
 * Rings at maxmemory under a stream of writes. Node 0 has the least memory, so
 * it depends on the other primaries to evict.
 */
#include "sim/stories/story.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/replicate.h"
#include "storage/store/state.h"
#include "support/scaled.h"

#include <stdio.h>

enum {
    MIB = 1024 * 1024,
    LIMIT = 8 * MIB,
    BATCH_BYTES = 128 * 1024,
    KEPT_KEYS = 20,
};

struct cache {
    struct sim *sim;
    uint32_t nodes, written;
    const char *prefix; /* of the keys */
};

static void
set_limit(struct cache *cache, uint64_t bytes, enum store_policy policy)
{
    uint32_t i;

    for (i = 0; i < cache->nodes; i++)
        store_limit(sim_store(cache->sim, i), i == 0 ? bytes : bytes * 3 / 2,
                    policy);
}

static struct cache
cache_of(uint32_t nodes, enum store_policy policy)
{
    struct cache cache = {ring_of(&SLOPPY, nodes, 900 + policy), nodes, 0,
                          "page"};

    set_limit(&cache, LIMIT, policy);
    return cache;
}

static struct store_stats
stats_of(struct cache *cache, uint32_t node)
{
    struct store_stats stats;

    store_stats(sim_store(cache->sim, node), &stats);
    return stats;
}

/* Pipeline SETs through node 0; return the first error, or NULL. Some keys are
 * written twice, which warms them. */
static const char *
write_batch(struct cache *cache, uint32_t size)
{
    uint32_t count = BATCH_BYTES / (size + 50) + 1, i;
    char *value = memset(mem_must(size), 'v', size);
    struct buf out = {0};
    const char *replies;

    for (i = 0; i < count; i++) {
        struct bytes args[] = {BYTES_LIT("SET"),
                               {0},
                               bytes_of(value, size),
                               BYTES_LIT("EX"),
                               BYTES_LIT("9999")};
        char key[320];

        (void)snprintf(key, sizeof(key), "%s:%u", cache->prefix,
                       cache->written++ * 7 / 8);
        args[1] = bytes_str(key);
        sim_command(&out, args, ARRAY_LEN(args));
    }
    buf_must_add(&out, "", 1);
    sim_say(cache->sim, 0, 0, out.data);
    buf_deinit(&out);
    mem_free(value);
    replies = sim_hear(cache->sim, 0, 0, count);
    cr_assert(strlen(replies) >= count * strlen("+OK\r\n"));
    return strchr(replies, '-');
}

static void
accepts(struct cache *cache, uint32_t size, uint32_t total_bytes)
{
    uint32_t end = cache->written + total_bytes / (size + 50);

    while (cache->written < end) {
        const char *error = write_batch(cache, size);

        cr_assert(error == NULL, "%u nodes, write %u of %u bytes: %.60s",
                  cache->nodes, cache->written, size, error);
    }
}

/* Node 0 is within its limit without having been emptied, and copies agree. */
static void
finish(struct cache *cache)
{
    (void)sim_run_for(cache->sim, 500);
    cr_expect(le(u64, stats_of(cache, 0).used_bytes, LIMIT));
    cr_expect(gt(u64, stats_of(cache, 0).object_bytes, LIMIT / 3));
    is_equal(cache->sim, cache->nodes);
    sim_free(cache->sim);
}

static void
keeps_accepting(enum store_policy policy)
{
    bool is_common =
        policy == POLICY_ALLKEYS_LRU || policy == POLICY_VOLATILE_LRU;
    uint32_t nodes;

    for (nodes = 3; nodes <= (is_common || is_full_run() ? 5 : 3); nodes += 2) {
        struct cache cache = cache_of(nodes, policy);

        set_keys(cache.sim, 0, KEPT_KEYS, "no-expiry");
        accepts(&cache, 100000, 3 * LIMIT);
        accepts(&cache, 20000, 2 * LIMIT);
        accepts(&cache, 2000, LIMIT);
        accepts(&cache, 100, LIMIT / 16);
        if (policy >= POLICY_VOLATILE_LRU)
            has_keys(cache.sim, 1, KEPT_KEYS, "no-expiry");
        finish(&cache);
    }
}

CASE(ring_evict, allkeys_lru_keeps_accepting_writes)
{
    keeps_accepting(POLICY_ALLKEYS_LRU);
}

FULL_CASE(ring_evict, allkeys_lfu_keeps_accepting_writes)
{
    keeps_accepting(POLICY_ALLKEYS_LFU);
}

FULL_CASE(ring_evict, allkeys_random_keeps_accepting_writes)
{
    keeps_accepting(POLICY_ALLKEYS_RANDOM);
}

FULL_CASE(ring_evict, volatile_lru_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_LRU);
}

FULL_CASE(ring_evict, volatile_lfu_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_LFU);
}

FULL_CASE(ring_evict, volatile_random_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_RANDOM);
}

FULL_CASE(ring_evict, volatile_ttl_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_TTL);
}

CASE(ring_evict, hot_keys_survive_on_every_primary)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t i;

    set_keys(cache.sim, 0, KEPT_KEYS, "hot");
    for (i = 0; i < 20; i++) {
        has_keys(cache.sim, i % 3, KEPT_KEYS, "hot");
        accepts(&cache, 4000, LIMIT / 5);
    }
    finish(&cache);
}

CASE(ring_evict, keys_that_are_read_only_on_a_follower_survive)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t follower = (primary_of(cache.sim, 0, 3, "key:0") + 1) % 3;

    set_keys(cache.sim, 0, KEPT_KEYS, "hot");
    for (uint32_t i = 0; i < 20; i++) {
        has_keys(cache.sim, follower, KEPT_KEYS, "hot");
        accepts(&cache, 4000, LIMIT / 5);
    }
    finish(&cache);
}

/* The hot keys are written, read at the primary, or read at either follower. */
CASE(ring_evict, hot_keys_survive_a_failover)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t primary = primary_of(cache.sim, 0, 3, "key:0");
    char line[32];

    cr_assert(ne(u32, primary, 0)); /* node 0 takes the writes */
    set_limit(&cache, LIMIT, POLICY_ALLKEYS_LFU);
    SAYS(cache.sim, 0, "MSET read:0 a read:1 a read:2 a", "+OK\r\n");
    for (uint32_t i = 0; i < 9; i++) {
        set_keys(cache.sim, 0, KEPT_KEYS, "hot");
        (void)snprintf(line, sizeof(line), "GET read:%u", i % 3);
        SAYS(cache.sim, i % 3, line, "$1\r\na\r\n");
    }
    (void)sim_run_for(cache.sim, 100);
    sim_crash(cache.sim, primary, false);
    (void)sim_run_for(cache.sim, 5000);
    accepts(&cache, 4000, 3 * LIMIT);
    has_keys(cache.sim, 0, KEPT_KEYS, "hot");
    SAYS(cache.sim, 0, "EXISTS read:0 read:1 read:2", ":3\r\n");
    sim_free(cache.sim);
}

CASE(ring_evict, recent_keys_survive_a_failover)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t primary = primary_of(cache.sim, 0, 3, "key:0");

    cr_assert(ne(u32, primary, 0));
    for (uint32_t i = 0; i < 16; i++) {
        accepts(&cache, 4000, LIMIT / 8);
        (void)sim_run_for(cache.sim, 100);
    }
    set_keys(cache.sim, 0, KEPT_KEYS, "recent");
    sim_crash(cache.sim, primary, false);
    (void)sim_run_for(cache.sim, 5000);
    accepts(&cache, 4000, LIMIT / 3);
    has_keys(cache.sim, 0, KEPT_KEYS, "recent");
    sim_free(cache.sim);
}

/* Only a key that fills a miss counts as fresh. */
CASE(ring_evict, followers_report_misses)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t primary = primary_of(cache.sim, 0, 3, "k");
    uint32_t follower = (primary + 1) % 3;

    SAYS(cache.sim, follower, "GET k", "$-1\r\n");
    SAYS(cache.sim, follower, "MSET k v {k}other v", "+OK\r\n");
    (void)sim_run_for(cache.sim, 100);
    cr_expect(sim_store(cache.sim, primary)->evictor.fresh_count == 1);
    sim_free(cache.sim);
}

/* While owners change, a primary may be asked for more than it leads. */
CASE(ring_evict, one_large_request_of_a_peer_spares_the_hot_keys)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    uint32_t i;

    set_keys(cache.sim, 0, KEPT_KEYS, "hot");
    accepts(&cache, 2000, LIMIT / 8);
    for (i = 0; i < 15; i++)
        has_keys(cache.sim, i % 3, KEPT_KEYS, "hot");
    i = primary_of(cache.sim, 0, 3, "key:0"); /* three nodes have one set */
    cr_assert(store_evict_bytes(sim_store(cache.sim, i), LIMIT, NULL, NULL,
                                sim_wall_ms(cache.sim, i)) > 0);
    (void)sim_run_for(cache.sim, 100);
    has_keys(cache.sim, 1, KEPT_KEYS, "hot");
    is_equal(cache.sim, cache.nodes);
    sim_free(cache.sim);
}

/* Node 0 leads only hot keys, as when its other tenures are being renewed. */
FULL_CASE(ring_evict, a_shortage_spares_the_few_keys_that_a_node_leads)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    char prefix[16];
    uint32_t i = 0;

    do {
        (void)snprintf(prefix, sizeof(prefix), "{%u}", i++);
    } while (primary_of(cache.sim, 0, 3, prefix) == 0);
    cache.prefix = prefix;
    accepts(&cache, 2000, 2 * LIMIT);
    set_keys(cache.sim, 0, KEPT_KEYS, "hot");
    for (i = 0; i < 15; i++)
        has_keys(cache.sim, i % 3, KEPT_KEYS, "hot");
    store_limit(sim_store(cache.sim, 0), LIMIT / 20 * 19, POLICY_ALLKEYS_LRU);
    store_defer_eviction(sim_store(cache.sim, 0), false);
    cr_assert(store_make_room(sim_store(cache.sim, 0), 2000,
                              sim_wall_ms(cache.sim, 0)) == ERR_OK);
    has_keys(cache.sim, 0, KEPT_KEYS, "hot");
    finish(&cache);
}

FULL_CASE(ring_evict, a_node_that_leads_none_of_its_keys_accepts_writes)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    char tag[] = "{a}";

    while (primary_of(cache.sim, 0, 3, tag) == 0)
        tag[1]++;
    cache.prefix = tag;
    accepts(&cache, 20000, 4 * LIMIT);
    finish(&cache);
}

FULL_CASE(ring_evict, eviction_continues_through_a_restart)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);

    accepts(&cache, 20000, 2 * LIMIT);
    sim_crash(cache.sim, 1, false);
    (void)sim_run_for(cache.sim, 5000);
    accepts(&cache, 20000, 2 * LIMIT);
    sim_start(cache.sim, 1);
    set_limit(&cache, LIMIT, POLICY_ALLKEYS_LRU);
    accepts(&cache, 20000, 6 * LIMIT);
    finish(&cache);
}

FULL_CASE(ring_evict, a_ring_full_under_noeviction_recovers_with_a_new_policy)
{
    struct cache cache = cache_of(3, POLICY_NOEVICTION);
    const char *error = NULL;

    set_limit(&cache, LIMIT + LIMIT, POLICY_NOEVICTION);
    while (error == NULL && cache.written < 50000)
        error = write_batch(&cache, 2000);
    cr_assert(error != NULL && strncmp(error, "-OOM", 4) == 0);
    cr_expect(eq(u64, stats_of(&cache, 0).evicted, 0));
    set_limit(&cache, LIMIT, POLICY_ALLKEYS_LRU);
    accepts(&cache, 2000, 2 * LIMIT);
    finish(&cache);
}

/* Node 1 is down for the second half, and returns with nothing. */
FULL_CASE(ring_evict, tombstones_of_a_volatile_policy_do_not_fill_the_memory)
{
    struct cache cache = cache_of(3, POLICY_VOLATILE_LRU);
    char prefix[300] = "";

    sim_set_setting(cache.sim, SETTING_MAXMEMORY, "8mb");
    set_keys(cache.sim, 0, KEPT_KEYS, "no-expiry");
    cache.prefix = memset(prefix, 'p', sizeof(prefix) - 1);
    accepts(&cache, 1000, 5 * LIMIT);
    sim_crash(cache.sim, 1, false);
    (void)sim_run_for(cache.sim, 5000);
    accepts(&cache, 1000, 2 * LIMIT);
    sim_start(cache.sim, 1);
    set_limit(&cache, LIMIT, POLICY_VOLATILE_LRU);
    has_keys(cache.sim, 2, KEPT_KEYS, "no-expiry");
    finish(&cache);
}

/* Two owners missed the key, and have since evicted newer ones. */
CASE(ring_evict, a_volatile_policy_never_takes_a_lasting_key_for_evicted)
{
    struct cache cache = cache_of(5, POLICY_VOLATILE_LRU);
    struct sim *sim = cache.sim;
    uint32_t owners[3], others, side;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(sim, 5, "k", owners);
    others = ~(1U << owners[0] | 1U << owners[1] | 1U << owners[2]);
    side = 1U << owners[2] | (others & -others);
    sim_partition(sim, side, 31 & ~side);
    SAYS_SOON(sim, owners[2], "SET k lasting", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    SAYS(sim, owners[0], "SET {k}newer v EX 9999", "+OK\r\n");
    cr_assert(store_evict_bytes(sim_store(sim, owners[0]), MIB, NULL, NULL,
                                sim_wall_ms(sim, owners[0])) > 0);
    sim_heal(sim);
    is_equal(sim, 5);
    SAYS(sim, owners[0], "GET k", "$7\r\nlasting\r\n");
    sim_free(sim);
}

static uint32_t
entries_of(struct sim *sim, uint32_t node)
{
    uint32_t count = 0, slot;

    for (slot = 0; slot < store_slot_count(sim_store(sim, node)); slot++)
        count += store_slot_entries(sim_store(sim, node), slot);
    return count;
}

/* The joining node is not heard, so it stays pending and cannot compare. */
CASE(ring_evict, a_pending_owner_drops_evicted_keys)
{
    struct sim *sim = ring_with_spares(4, 3, 913);
    uint32_t i;

    set_keys(sim, 0, 200, "value");
    sim_start(sim, 3);
    for (i = 0; entries_of(sim, 3) == 0; i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    for (i = 0; i < 3; i++)
        sim_cut(sim, 3, i, true);
    (void)sim_run_for(sim, 20);
    for (i = 0; i < 3; i++) {
        store_limit(sim_store(sim, i), 0, POLICY_ALLKEYS_RANDOM);
        (void)store_evict_bytes(sim_store(sim, i), MIB, NULL, NULL,
                                sim_wall_ms(sim, i));
    }
    (void)sim_run_for(sim, 200);
    cr_assert(eq(u32, entries_of(sim, 0), 0));
    cr_assert(eq(u32, entries_of(sim, 3), 0));
    sim_free(sim);
}

CASE(ring_evict, a_large_value_displaces_about_its_own_size)
{
    enum { VALUE_BYTES = 800000 };
    struct cache cache = cache_of(5, POLICY_ALLKEYS_LRU);

    set_limit(&cache, UINT64_C(4) * LIMIT, POLICY_ALLKEYS_LRU);
    accepts(&cache, 8000, 9 * LIMIT);
    (void)sim_run_for(cache.sim, 500);
    for (uint32_t i = 0; i < 8; i++) {
        uint64_t before = stats_of(&cache, 0).evicted;
        uint32_t lost;

        cr_assert(before > 0);
        cr_assert(write_batch(&cache, VALUE_BYTES) == NULL);
        (void)sim_run_for(cache.sim, 500);
        lost = (uint32_t)(stats_of(&cache, 0).evicted - before);
        cr_expect(lost <= 2 * VALUE_BYTES / 8000, "%u keys evicted", lost);
    }
    sim_free(cache.sim);
}
