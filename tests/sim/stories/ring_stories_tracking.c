/*
 * CLIENT TRACKING on five nodes with two workers each.
 */
#include "sim/stories/pubsub_client.h"

#include <stdio.h>
#include <stdlib.h>

static struct peer *
tracker(struct sim *sim, uint32_t node, const char *options)
{
    struct peer *peer = peer_open(sim, node, 1);

    peer_send(peer, "HELLO 3\nCLIENT TRACKING ON %s", options);
    (void)peer_next(peer, RECOVERY_MS);
    HEARS(peer, "OK");
    return peer;
}

CASE(tracking, a_write_through_any_node_invalidates_once)
{
    struct sim *sim = five_nodes(&SLOPPY, 1);
    uint32_t reader, writer;

    SAYS(sim, 0, "SET k v", "+OK\r\n");
    for (reader = 0; reader < NODES; reader++) {
        struct peer *peer = tracker(sim, reader, "");
        struct peer *all = tracker(sim, reader, "BCAST PREFIX k PREFIX x");

        for (writer = 0; writer < NODES; writer++) {
            ASKS(peer, "GET k", "v");
            SAYS(sim, writer, "SET k v", "+OK\r\n");
            SAYS(sim, writer, "SET k v", "+OK\r\n");
            SAYS(sim, writer, "SET other v", "+OK\r\n");
            HEARS(peer, "invalidate k");
            HEARS(all, "invalidate k");
            HEARS(all, "invalidate k");
            HEARS_NOTHING(peer);
            HEARS_NOTHING(all);
        }
        peer_close(peer);
        peer_close(all);
    }
    sim_free(sim);
}

CASE(tracking, an_own_write_invalidates_with_its_reply_unless_noloop)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    uint32_t node;

    for (node = 0; node < NODES; node++) {
        struct peer *quiet = tracker(sim, node, "BCAST NOLOOP");
        struct peer *peer = tracker(sim, node, "");

        SAYS(sim, node, "DEL a b c", node == 0 ? ":0\r\n" : ":3\r\n");
        while (peer_next(quiet, PROMPT_MS)[0] != '\0')
            continue;
        ASKS(peer, "GET a", "nil");
        ASKS(peer, "SET a 1", "OK");
        cr_assert(eq(str, peer_next(peer, 0), "invalidate a"));
        HEARS(quiet, "invalidate a");
        ASKS(peer, "GET b", "nil");
        ASKS(quiet, "MSET a 2 b 2 c 2", "OK");
        HEARS(peer, "invalidate b");
        HEARS_NOTHING(quiet);
        peer_close(peer);
        peer_close(quiet);
    }
    sim_free(sim);
}

CASE(tracking, bcast_sends_one_list_for_each_prefix)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    struct peer *target = peer_open(sim, 3, 0), *direct, *redirected;
    char line[64];

    peer_send(target, "CLIENT ID");
    (void)snprintf(line, sizeof(line), "BCAST REDIRECT %.20s",
                   peer_next(target, PROMPT_MS));
    ASKS(target, "SUBSCRIBE __redis__:invalidate",
         "subscribe __redis__:invalidate 1");
    redirected = tracker(sim, 1, line);
    direct = tracker(sim, 2, "BCAST PREFIX a PREFIX b");
    SAYS(sim, 0, "MSET a{t}2 v b{t} v a{t}1 v c{t} v a{t}2 w", "+OK\r\n");
    HEARS(direct, "invalidate a{t}1 a{t}2");
    HEARS(direct, "invalidate b{t}");
    HEARS(target, "message __redis__:invalidate a{t}1 a{t}2 b{t} c{t}");
    HEARS_NOTHING(direct);
    HEARS_NOTHING(target);
    peer_close(direct);
    peer_close(redirected);
    peer_close(target);
    sim_free(sim);
}

CASE(tracking, expiry_and_flush_invalidate)
{
    struct sim *sim = five_nodes(&SLOPPY, 3);
    struct peer *peers[NODES];
    uint32_t i;

    for (i = 0; i < NODES; i++)
        peers[i] = tracker(sim, i, "");
    SAYS(sim, 0, "SET k v PX 1000", "+OK\r\n");
    for (i = 0; i < NODES; i++)
        ASKS(peers[i], "GET k", "v");
    for (i = 0; i < NODES; i++)
        HEARS(peers[i], "invalidate k");
    SAYS(sim, 2, "FLUSHDB", "+OK\r\n");
    for (i = 0; i < NODES; i++) {
        HEARS(peers[i], "invalidate nil");
        HEARS_NOTHING(peers[i]);
        peer_close(peers[i]);
    }
    sim_free(sim);
}

CASE(tracking, an_expired_hash_field_invalidates)
{
    struct sim *sim = five_nodes(&SLOPPY, 3);
    struct peer *peer = tracker(sim, 4, "");

    SAYS(sim, 0, "HSET h brief 1 lasting 2", ":2\r\n");
    SAYS(sim, 0, "HPEXPIRE h 1000 FIELDS 1 brief", "*1\r\n:1\r\n");
    (void)sim_run_for(sim, PROMPT_MS);
    ASKS(peer, "HGET h brief", "1");
    HEARS(peer, "invalidate h");
    ASKS(peer, "HGET h brief", "nil");
    cr_assert(eq(str, peer_next(peer, 2000), ""));
    peer_close(peer);
    sim_free(sim);
}

CASE(tracking, redirection_reaches_a_client_of_another_node)
{
    struct sim *sim = five_nodes(&SLOPPY, 4);
    struct peer *target = peer_open(sim, 3, 0), *peer;
    char id[32], line[64];

    peer_send(target, "CLIENT ID");
    (void)snprintf(id, sizeof(id), "%.20s", peer_next(target, PROMPT_MS));
    ASKS(target, "SUBSCRIBE __redis__:invalidate",
         "subscribe __redis__:invalidate 1");
    (void)snprintf(line, sizeof(line), "REDIRECT %s", id);
    peer = tracker(sim, 1, line);
    ASKS(peer, "GET k", "nil");
    SAYS(sim, 0, "SET k v", "+OK\r\n");
    HEARS(target, "message __redis__:invalidate k");
    HEARS_NOTHING(target);
    sim_partition(sim, 1 << 3, 1 << 1);
    HEARS(target, "message __redis__:invalidate nil");
    sim_heal(sim);
    becomes_quiet(sim, NODES, QUIET_MS);
    peer_close(target);
    ASKS(peer, "GET k", "v");
    SAYS(sim, 0, "SET k w", "+OK\r\n");
    (void)snprintf(line, sizeof(line), "tracking-redir-broken %s", id);
    HEARS(peer, line);
    peer_close(peer);
    sim_free(sim);
}

CASE(tracking, a_write_that_began_before_tracking_is_not_missed)
{
    struct sim *sim = five_nodes(&SLOPPY, 5);
    uint32_t owners[3], reader = 0;
    struct peer *peer;

    owners_of(sim, NODES, "k", owners);
    while (reader == owners[0] || reader == owners[1] || reader == owners[2])
        reader++;
    SAYS(sim, reader, "SET k old", "+OK\r\n");
    SAYS(sim, reader, "PUBLISH warm up", ":0\r\n");
    sim_slow(sim, owners[0], owners[1], 200);
    sim_slow(sim, owners[0], owners[2], 200);
    sim_say(sim, owners[0], 0, "SET k new\n");
    (void)sim_run_for(sim, 5);
    peer = tracker(sim, reader, "BCAST");
    HEARS(peer, "invalidate nil");
    peer_close(peer);
    sim_free(sim);
}

/* ---- stale keys are named ---- */

enum { MANY_KEYS = 3000, BYSTANDER = 4 };

static void
read_many(struct peer *peer)
{
    for (int i = 0; i < MANY_KEYS; i++) {
        peer_send(peer, "EXISTS {t}%d", i);
        if (i % 100 < 99) continue;
        for (int k = 0; k < 100; k++)
            HEARS(peer, "0");
    }
}

static void
hears_many(struct peer *peer, const char *start)
{
    char line[64];

    for (int i = 0; i < MANY_KEYS; i++) {
        (void)snprintf(line, sizeof(line), "%s {t}%d", start, i);
        HEARS(peer, line);
    }
    HEARS_NOTHING(peer);
}

static void
restart(struct sim *sim, uint32_t node)
{
    sim_crash(sim, node, false);
    sim_start(sim, node);
    becomes_quiet(sim, NODES, QUIET_MS);
}

/* Return a client at node 1 that redirects to the target. */
static struct peer *
redirected_to(struct peer *target)
{
    char line[64];

    peer_send(target, "CLIENT ID");
    (void)snprintf(line, sizeof(line), "REDIRECT %.20s",
                   peer_next(target, PROMPT_MS));
    ASKS(target, "SUBSCRIBE __redis__:invalidate",
         "subscribe __redis__:invalidate 1");
    return tracker(target->sim, 1, line);
}

CASE(tracking, another_nodes_restart_names_each_key_once)
{
    struct sim *sim = five_nodes(&SLOPPY, 6);
    struct peer *peer = tracker(sim, 0, ""), *idle = tracker(sim, 0, "");
    struct peer *all = tracker(sim, 0, "BCAST");

    read_many(peer);
    restart(sim, BYSTANDER);
    hears_many(peer, "invalidate");
    HEARS_NOTHING(idle);
    HEARS(all, "invalidate nil");
    ASKS(peer, "GET {t}1", "nil");
    SAYS(sim, 1, "MSET {t}1 v {t}2 v", "+OK\r\n");
    HEARS(peer, "invalidate {t}1");
    HEARS_NOTHING(peer);
    peer_close(peer);
    peer_close(idle);
    peer_close(all);
    sim_free(sim);
}

CASE(tracking, redis_py_gets_the_null_instead_of_names)
{
    static const char *const names[] = {"redis-py", "redis-py(django-redis_v6)",
                                        "valkey-py", "Lettuce"};
    enum { LETTUCE = 3 };
    struct sim *sim = five_nodes(&SLOPPY, 6);
    struct peer *peers[ARRAY_LEN(names)];

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        peers[i] = tracker(sim, 0, "");
        peer_send(peers[i], "CLIENT SETINFO LIB-NAME %s", names[i]);
        HEARS(peers[i], "OK");
        read_many(peers[i]);
    }
    restart(sim, BYSTANDER);
    hears_many(peers[LETTUCE], "invalidate");
    peer_close(peers[LETTUCE]);
    for (size_t i = 0; i < LETTUCE; i++) {
        const char *push;

        HEARS(peers[i], "invalidate nil");
        while ((push = peer_next(peers[i], PROMPT_MS))[0] != '\0')
            cr_assert(eq(str, (char *)push, "invalidate nil"));
        ASKS(peers[i], "GET {t}1", "nil");
    }
    SAYS(sim, 1, "MSET {t}1 v {t}2 v", "+OK\r\n");
    for (size_t i = 0; i < LETTUCE; i++) {
        HEARS(peers[i], "invalidate {t}1");
        HEARS_NOTHING(peers[i]);
        peer_close(peers[i]);
    }
    sim_free(sim);
}

/* All names together are more than the output limits. */
CASE(tracking, names_wait_for_a_slow_reader_or_target)
{
    struct sim *sim = five_nodes(&SLOPPY, 7);
    struct peer *readers[] = {tracker(sim, 0, ""), peer_open(sim, 1, 0),
                              peer_open(sim, 2, 0)};
    struct peer *sources[] = {readers[0], redirected_to(readers[1]),
                              redirected_to(readers[2])};

    for (uint32_t i = 0; i < ARRAY_LEN(readers); i++) {
        SAYS(sim, i,
             "CONFIG SET client-output-buffer-limit "
             "\"normal 80kb 0 0 pubsub 80kb 0 0\"",
             "+OK\r\n");
        read_many(sources[i]);
        sim_hold_output(sim, readers[i]->conn, true);
    }
    restart(sim, BYSTANDER);
    for (uint32_t i = 0; i < ARRAY_LEN(readers); i++) {
        sim_hold_output(sim, readers[i]->conn, false);
        hears_many(readers[i],
                   i == 0 ? "invalidate" : "message __redis__:invalidate");
        if (i > 0) peer_close(sources[i]);
        peer_close(readers[i]);
    }
    sim_free(sim);
}

/* A probe is repeated several times before its first answer arrives. */
CASE(tracking, names_wait_for_a_slow_target_far_away)
{
    struct sim *sim = five_nodes(&SLOPPY, 7);
    struct peer *target = peer_open(sim, 2, 0), *peer = redirected_to(target);

    SAYS(sim, 2, "CONFIG SET client-output-buffer-limit \"pubsub 80kb 0 0\"",
         "+OK\r\n");
    read_many(peer);
    sim_hold_output(sim, target->conn, true);
    sim_slow(sim, 2, 1, 300);
    restart(sim, BYSTANDER);
    (void)sim_run_for(sim, 3000);
    sim_slow(sim, 2, 1, 1);
    sim_hold_output(sim, target->conn, false);
    hears_many(target, "message __redis__:invalidate");
    peer_close(peer);
    peer_close(target);
    sim_free(sim);
}

CASE(tracking, a_client_that_reads_no_names_for_long_gets_the_null)
{
    struct sim *sim = five_nodes(&SLOPPY, 8);
    struct peer *peer = tracker(sim, 0, "");

    SAYS(sim, 0, "CONFIG SET client-output-buffer-limit \"normal 80kb 0 0\"",
         "+OK\r\n");
    read_many(peer);
    sim_hold_output(sim, peer->conn, true);
    restart(sim, BYSTANDER);
    (void)sim_run_for(sim, 31 * 1000);
    sim_hold_output(sim, peer->conn, false);
    while (strcmp(peer_next(peer, RECOVERY_MS), "invalidate nil") != 0)
        cr_assert(peer->text[0] == 'i');
    HEARS_NOTHING(peer);
    cr_expect(strstr(sim_call(sim, 0, "INFO stats"), "tracking_total_keys:0") !=
              NULL);
    peer_close(peer);
    sim_free(sim);
}

/* Only that node knew the names. */
CASE(tracking, a_target_gets_the_null_if_the_tracking_clients_node_dies)
{
    struct sim *sim = five_nodes(&SLOPPY, 9);
    struct peer *target = peer_open(sim, 2, 0), *peer = redirected_to(target);

    ASKS(peer, "GET k", "nil");
    sim_crash(sim, 1, false);
    HEARS(target, "message __redis__:invalidate nil");
    peer_close(peer);
    peer_close(target);
    sim_free(sim);
}

/* ---- random faults: in the end no cache may be stale ---- */

enum { KEYS = 8, CACHES = 3 };

struct cache {
    struct peer *peer;
    char values[KEYS][32]; /* "": not cached */
    int asked;             /* the key of the read in flight, or -1 */
};

static void
cache_poll(struct cache *cache)
{
    const char *text;

    while ((text = peer_next(cache->peer, 0))[0] != '\0') {
        if (strcmp(text, "invalidate nil") == 0) {
            memset(cache->values, 0, sizeof(cache->values));
        } else if (strncmp(text, "invalidate k", 12) == 0) {
            for (text += 10; (text = strstr(text, " k")) != NULL; text++)
                cache->values[text[2] - '0'][0] = '\0';
        } else {
            cr_assert(cache->asked >= 0, "%s", text);
            if (strncmp(text, "NOQUORUM", 8) != 0)
                (void)snprintf(cache->values[cache->asked], 32, "%.31s", text);
            cache->asked = -1;
        }
    }
}

static void
cache_fill(struct cache *cache, int key)
{
    cache_poll(cache);
    if (cache->asked >= 0 || cache->values[key][0] != '\0') return;
    cache->asked = key;
    peer_send(cache->peer, "GET k%d", key);
}

static void
write_one(struct sim *sim, uint32_t step)
{
    struct rng *rng = sim_rng(sim);
    uint32_t key = (uint32_t)rng_below(rng, KEYS);
    uint32_t node = (uint32_t)rng_below(rng, NODES);
    char line[64];

    (void)snprintf(line, sizeof(line),
                   step % 5 == 0   ? "DEL k%u k%u\n"
                   : step % 5 == 1 ? "SET k%u %u PX 300\n"
                                   : "SET k%u %u\n",
                   key, step % 5 == 0 ? key : step);
    sim_say(sim, node, step % 4, line);
}

static void
run_caches(struct sim *sim, struct cache *caches, uint32_t steps,
           bool has_writes)
{
    uint32_t step, i;

    for (step = 0; step < steps; step++) {
        if (has_writes && step % 100 == 0) random_fault(sim);
        if (has_writes && step % 3 == 0) write_one(sim, step);
        for (i = 0; i < CACHES; i++)
            cache_fill(&caches[i], (int)rng_below(sim_rng(sim), KEYS));
        (void)sim_run_for(sim, has_writes ? 5 : 20);
    }
}

static void
check_caches(struct sim *sim, struct cache *caches, uint64_t seed)
{
    struct peer *judge = peer_open(sim, 0, 0);
    uint32_t key, i;

    for (key = 0; key < KEYS; key++) {
        peer_send(judge, "GET k%u", key);
        (void)peer_next(judge, RECOVERY_MS);
        for (i = 0; i < CACHES; i++) {
            const char *cached = caches[i].values[key];

            cache_poll(&caches[i]);
            cr_assert(cached[0] == '\0' || strcmp(cached, judge->text) == 0,
                      "seed %lu: cache %u has k%u = %s, not %s", seed, i, key,
                      cached, judge->text);
        }
    }
    peer_close(judge);
}

CASE(tracking, no_cache_stays_stale_after_faults)
{
    const char *count = getenv("SIM_SEEDS");
    uint64_t seeds = count != NULL ? strtoull(count, NULL, 10) : 4, seed;

    for (seed = 1; seed <= seeds; seed++) {
        struct sim *sim = five_nodes(seed % 2 ? &SLOPPY : &STRICT, seed);
        struct cache caches[CACHES];
        uint32_t i;

        for (i = 0; i < CACHES; i++) {
            caches[i] = (struct cache){
                .peer = tracker(sim, i, i == 0 ? "BCAST" : ""), .asked = -1};
        }
        for (i = 0; i < 3; i++) {
            run_caches(sim, caches, 300 + 200 * i, true);
            sim_heal(sim);
            run_caches(sim, caches, 500, false);
            becomes_quiet(sim, NODES, QUIET_MS);
            check_caches(sim, caches, seed);
        }
        for (i = 0; i < CACHES; i++)
            peer_close(caches[i].peer);
        sim_free(sim);
    }
}
