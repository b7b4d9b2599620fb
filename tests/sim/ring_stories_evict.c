/*
 * Rings at maxmemory under a stream of writes. Node 0 has the least memory, so
 * it depends on the other primaries to evict.
 */
#include "sim/story.h"

#include "base/memory.h"
#include "sim/inside.h"

#include <stdio.h>
#include <stdlib.h>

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
 * written twice, which warms them on their primary but not on other owners. */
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
    uint32_t nodes;

    for (nodes = 3; nodes <= 5; nodes += 2) {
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

CASE(ring_evict, allkeys_lfu_keeps_accepting_writes)
{
    keeps_accepting(POLICY_ALLKEYS_LFU);
}

CASE(ring_evict, allkeys_random_keeps_accepting_writes)
{
    keeps_accepting(POLICY_ALLKEYS_RANDOM);
}

CASE(ring_evict, volatile_lru_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_LRU);
}

CASE(ring_evict, volatile_lfu_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_LFU);
}

CASE(ring_evict, volatile_random_keeps_accepting_writes)
{
    keeps_accepting(POLICY_VOLATILE_RANDOM);
}

CASE(ring_evict, volatile_ttl_keeps_accepting_writes)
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

CASE(ring_evict, a_node_that_leads_none_of_its_keys_accepts_writes)
{
    struct cache cache = cache_of(3, POLICY_ALLKEYS_LRU);
    char tag[] = "{a}";

    while (primary_of(cache.sim, 0, 3, tag) == 0)
        tag[1]++;
    cache.prefix = tag;
    accepts(&cache, 20000, 4 * LIMIT);
    finish(&cache);
}

CASE(ring_evict, eviction_continues_through_a_restart)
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

CASE(ring_evict, a_ring_full_under_noeviction_recovers_with_a_new_policy)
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
CASE(ring_evict, tombstones_of_a_volatile_policy_do_not_fill_the_memory)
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
    struct cache cache = cache_of(3, POLICY_VOLATILE_LRU);
    struct store_key key =
        store_key(sim_store(cache.sim, 0), 0, BYTES_LIT("k"));
    uint32_t owners[3], i;

    owners_of(cache.sim, 3, "k", owners);
    SAYS(cache.sim, 0, "SET k lasting", "+OK\r\n");
    (void)sim_run_for(cache.sim, 100);
    for (i = 0; i < 2; i++) {
        struct store *store = sim_store(cache.sim, owners[i]);

        cr_assert(store_evict(store, key.slot, key.hash,
                              store_clock(store, key.slot),
                              sim_wall_ms(cache.sim, 0)));
    }
    (void)sim_run_for(cache.sim, ROUNDS_MS);
    is_equal(cache.sim, 3);
    SAYS(cache.sim, owners[0], "GET k", "$7\r\nlasting\r\n");
    sim_free(cache.sim);
}

/* ---- writes that are evicted before they are replicated ---- */

static struct store_key
queue_key(struct sim *sim)
{
    return store_key(sim_store(sim, 0), 0, BYTES_LIT("q"));
}

/* No other owner is told, as when EVICT is late or goes to other owners. */
static void
evict_queue(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = queue_key(sim);

    cr_assert(store_evict(store, key.slot, key.hash, store_newest(store, &key),
                          sim_wall_ms(sim, node)));
}

static void
write_and_evict(struct sim *sim, uint32_t node, const char *line)
{
    sim_say(sim, node, 1, line);
    (void)sim_run_for(sim, 20);
    evict_queue(sim, node);
}

/* The other owners refuse the write, as they do when the owner list changes.
 * They offer their older version when the primary renews its tenure. */
static void
survives_renewal(uint64_t seed, const char *before, const char *line,
                 const char *reply)
{
    struct sim *sim = ring_of(&STRICT, 3, seed);
    uint32_t slot = queue_key(sim).slot, owners[3], i;
    struct replica *primary;
    struct stamp later;

    owners_of(sim, 3, "q", owners);
    primary = sim_replica(sim, owners[0]);
    SAYS(sim, owners[0], "RPUSH q a b c", ":3\r\n");
    SAYS(sim, owners[0], before, "+OK\r\n");
    (void)sim_run_for(sim, 100);
    later = stamp_next(STAMP_NEVER, sim_wall_ms(sim, 0), primary->self);
    for (i = 1; i < 3; i++) {
        cr_assert(replica_promise(sim_replica(sim, owners[i]), slot, later,
                                  primary->self));
        sim_cut(sim, owners[i], owners[0], true);
    }
    write_and_evict(sim, owners[0], line);
    sim_heal(sim);
    cr_assert_str_eq(sim_hear(sim, owners[0], 1, 1), reply);
    is_equal(sim, 3);
    SAYS(sim, 0, "LPOP q", "$-1\r\n");
    sim_free(sim);
}

CASE(ring_evict, a_renewed_tenure_does_not_fetch_an_evicted_key)
{
    uint64_t seed;

    for (seed = 1; seed <= 8; seed++) /* anti-entropy may be quicker */
        survives_renewal(seed, "LTRIM q 0 1", "LPOP q\r\n", "$1\r\na\r\n");
}

CASE(ring_evict, an_older_tombstone_does_not_fail_an_evicted_write)
{
    survives_renewal(911, "LTRIM q 1 0", "RPUSH q d\r\n", ":1\r\n");
}

/* The other owners lack the list, and say so when the tenure has ended. */
CASE(ring_evict, an_evicted_write_without_a_base_waits_for_the_tenure)
{
    struct sim *sim = ring_of(&STRICT, 3, 912);
    uint32_t owners[3], i;

    owners_of(sim, 3, "q", owners);
    SAYS(sim, owners[0], "RPUSH q a b c", ":3\r\n");
    (void)sim_run_for(sim, 300);
    for (i = 1; i < 3; i++) {
        evict_queue(sim, owners[i]);
        sim_cut(sim, owners[i], owners[0], true);
    }
    write_and_evict(sim, owners[0], "LPOP q\r\n");
    replica_lose(sim_replica(sim, owners[0]), queue_key(sim).slot, STAMP_NEVER);
    sim_heal(sim);
    cr_assert_str_eq(sim_hear(sim, owners[0], 1, 1), "$1\r\na\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* The second owner pops a job and evicts the queue, but is not heard until the
 * restarted first owner has taken the tenure. Return the reply to its LPOP. */
static const char *
pop_evict_and_lose_tenure(struct sim *sim, bool is_popped_meanwhile)
{
    uint32_t slot = queue_key(sim).slot, owners[3], first, second, i;

    owners_of(sim, 3, "q", owners);
    first = owners[0];
    second = owners[1];
    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "30000");
    sim_crash(sim, first, false);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, second, "RPUSH q a b c", ":3\r\n");
    sim_start(sim, first);
    for (i = 0; !replica_is_settled(sim_replica(sim, first), slot); i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    sim_cut(sim, second, first, true);
    sim_cut(sim, second, owners[2], true);
    write_and_evict(sim, second, "LPOP q\r\n");
    for (i = 0; sim_replica(sim, first)->slots[slot].tenure != TENURE_HELD;
         i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    if (is_popped_meanwhile) SAYS(sim, first, "LPOP q", "$1\r\na\r\n");
    sim_heal(sim);
    return sim_hear(sim, second, 1, 1);
}

CASE(ring_evict, an_evicted_write_is_handed_over_to_the_next_primary)
{
    struct sim *sim = ring_of(&STRICT, 3, 910);
    uint32_t i;

    cr_assert_str_eq(pop_evict_and_lose_tenure(sim, false), "$1\r\na\r\n");
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "LPOP q", "$-1\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_evict, an_evicted_write_fails_if_the_next_primary_has_passed_it)
{
    struct sim *sim = ring_of(&STRICT, 3, 910);

    cr_assert(strstr(pop_evict_and_lose_tenure(sim, true), "-UNCERTAIN") !=
              NULL);
    SAYS(sim, 0, "LPOP q", "$1\r\nb\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* ---- membership changes while queues are evicted ---- */

enum {
    CLIENTS = 5, /* one on each node */
    QUEUES = 100,
    DEPTH = 100,
    JOBS_MAX = 1 << 20,
    STALL_MS = 30,
    EVICT_BYTES = 2000,
};

struct queue_client {
    struct queue_load *load;
    struct sim_conn *conn;
    struct buf got;
    uint32_t awaited;
};

struct queue_load {
    struct sim *sim;
    struct queue_client clients[CLIENTS];
    uint8_t pops[JOBS_MAX]; /* by job number */
    uint32_t jobs, popped, failed;
    bool is_ending;
};

static void
send_jobs(void *context)
{
    struct queue_client *client = context;
    struct queue_load *load = client->load;
    struct rng *rng = sim_rng(load->sim);
    struct buf out = {0};

    if (load->is_ending) return;
    cr_assert(load->jobs + DEPTH < JOBS_MAX);
    for (; client->awaited < DEPTH; client->awaited++) {
        uint32_t queue = (uint32_t)rng_below(rng, QUEUES);

        if (rng_below(rng, 2) == 0)
            buf_must_printf(&out, "RPUSH q%u %u\r\n", queue, load->jobs++);
        else
            buf_must_printf(&out, "LPOP q%u\r\n", queue);
    }
    sim_send(load->sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* A job may be evicted, but must not be popped twice. */
static void
check_reply(struct queue_load *load, const char *reply, size_t size)
{
    bool is_wrong = reply[0] == '-';

    if (reply[0] == '$' && reply[1] != '-') {
        is_wrong = load->pops[atoi(strchr(reply, '\n') + 1)]++ > 0;
        load->popped++;
    }
    if (is_wrong && load->failed++ == 0)
        printf("%lld ms: %.*s", (long long)sim_now_ms(load->sim), (int)size,
               reply);
}

static void
on_replies(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct queue_client *client = context;
    struct sim *sim = client->load->sim;
    size_t at = 0, size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->got, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_rest(&client->got, at))) > 0) {
        check_reply(client->load, client->got.data + at, size);
        at += size;
        if (--client->awaited == 0)
            sim_at(sim, sim_now_ms(sim) + 1, send_jobs, client);
    }
    client->got.used -= at;
    memmove(client->got.data, client->got.data + at, client->got.used);
}

static struct queue_load *
queue_load_new(struct sim *sim)
{
    struct queue_load *load = mem_must_zero(sizeof(*load));
    uint32_t i;

    load->sim = sim;
    for (i = 0; i < CLIENTS; i++) {
        struct queue_client *client = &load->clients[i];

        client->load = load;
        client->conn = sim_connect(sim, i, i % 2, client, NULL, on_replies);
        send_jobs(client);
    }
    return load;
}

/* Return the number of errors, and of jobs that were popped twice. */
static uint32_t
queue_load_end(struct queue_load *load)
{
    struct sim *sim = load->sim;
    uint32_t failed, i;

    load->is_ending = true;
    (void)sim_run_for(sim, 5000);
    cr_assert(load->popped > 0);
    for (i = 0; i < CLIENTS; i++) {
        cr_assert(load->clients[i].awaited == 0 || sim->nodes[i].is_down);
        sim_disconnect(sim, load->clients[i].conn);
        buf_deinit(&load->clients[i].got);
    }
    failed = load->failed;
    mem_free(load);
    return failed;
}

/* Nodes evict as if they were full, and stall as on a busy host. */
static void
evict_and_stall(struct sim *sim, enum store_policy policy, int64_t ms)
{
    int64_t until_ms = sim_now_ms(sim) + ms;
    struct rng *rng = sim_rng(sim);

    while (sim_now_ms(sim) < until_ms) {
        uint32_t node = (uint32_t)rng_below(rng, CLIENTS);
        struct store *store = sim_store(sim, node);

        if (!sim_is_paused(sim, node) && !sim->nodes[node].is_down) {
            store_limit(store, 0, policy);
            (void)store_evict_bytes(store, EVICT_BYTES, NULL, NULL,
                                    sim_wall_ms(sim, node));
            if (rng_below(rng, 10) == 0)
                sim_pause(sim, node,
                          sim_now_ms(sim) + (int64_t)rng_below(rng, STALL_MS));
        }
        (void)sim_run_for(sim, 1);
    }
}

static void
changes_without_errors(enum store_policy policy, bool is_join)
{
    const char *count = getenv("SIM_SEEDS");
    uint64_t seeds = count != NULL ? (uint64_t)atoi(count) : 4, seed;

    for (seed = 1; seed <= seeds; seed++) {
        struct sim *sim = ring_with_spares(6, CLIENTS, seed);
        struct queue_load *load = queue_load_new(sim);

        evict_and_stall(sim, policy, 100);
        if (is_join)
            sim_start(sim, 5);
        else
            sim_say(sim, 0, 0, "KULA.TOPOLOGY APPLY LEAVE node4:6379\r\n");
        evict_and_stall(sim, policy, 2000);
        cr_expect(queue_load_end(load) == 0, "seed %u", (uint32_t)seed);
        is_equal(sim, is_join ? 6 : 4);
        sim_free(sim);
    }
}

CASE(ring_evict, a_leave_fails_no_write_under_allkeys_random)
{
    changes_without_errors(POLICY_ALLKEYS_RANDOM, false);
}

CASE(ring_evict, a_leave_fails_no_write_under_allkeys_lru)
{
    changes_without_errors(POLICY_ALLKEYS_LRU, false);
}

CASE(ring_evict, a_join_fails_no_write_under_allkeys_random)
{
    changes_without_errors(POLICY_ALLKEYS_RANDOM, true);
}
