/*
 * What clients see when a quorum is lost and returns: the wait, and the writes
 * that they have given up.
 */
#include "sim/stories/outage_scene.h"

#include "cluster/replication/host/sets.h"
#include "storage/store/shed.h"

#include <stdio.h>

/* ---- The wait ---- */

static void
blip_delays(const struct sim_ring *ring, const char *node_timeout)
{
    struct scene scene = scene_of(ring, 801);
    struct sim *sim = scene.sim;

    sim_set_setting(sim, SETTING_NODE_TIMEOUT_MS, node_timeout);
    cut_for(&scene, BLIP_MS / 4);
    SAYS(sim, scene.primary, "SET k new", "+OK\r\n");
    sim_say(sim, scene.lone, 0, "GET k\r\nSET {k}lock 1 NX\r\nINCR {k}n\r\n");
    (void)sim_run_for(sim, BLIP_MS / 2);
    sim_say(sim, scene.others[0], 0, "GET k\r\nLPUSH {k}q a\r\n");
    (void)sim_run_for(sim, BLIP_MS / 4 - AT_ONCE_MS);
    sim_heal(sim);
    hears(sim, scene.lone, 3, "$3\r\nnew\r\n+OK\r\n:1\r\n");
    hears(sim, scene.others[0], 2, "$3\r\nnew\r\n:1\r\n");
    cr_assert(eq(long, ring_info(sim, scene.lone, "sloppy_reads"), 0));
    cr_assert(eq(long, ring_info(sim, scene.lone, "sloppy_writes"), 0));
    cr_assert(gt(long, ring_info(sim, scene.lone, "quorum_wait_ms"), 1000));
    sim_free(sim);
}

CASE(ring_outages, a_short_one_only_delays)
{
    blip_delays(&SLOPPY, "3000");
    blip_delays(&STRICT, "3000");
    blip_delays(&STRICT, "1000"); /* the owners are SUSPECT meanwhile */
}

CASE(ring_outages, clients_wait_once_for_a_long_one)
{
    struct scene scene = scene_of(&SLOPPY, 802);
    struct sim *sim = scene.sim;
    int64_t ms;

    cut_for(&scene, 0);
    ms = timed(sim, scene.others[0], "GET k", "$3\r\nold");
    cr_assert(ms > 3000 && ms < 4000, "%ld ms", (long)ms);
    (void)sim_run_for(sim, 2000);
    for (uint32_t i = 0; i < 2; i++) {
        uint32_t node = scene.others[i];

        cr_assert(lt(i64, timed(sim, node, "SET k new", "+OK"), AT_ONCE_MS));
        cr_assert(
            lt(i64, timed(sim, node, "SET k 1 NX", "-NOQUORUM"), AT_ONCE_MS));
    }
    cr_assert(eq(long, ring_info(sim, scene.lone, "sloppy_reads"), 1));
    cr_assert(eq(long, ring_info(sim, scene.lone, "sloppy_writes"), 2));
    sim_free(sim);
}

#define READS_K "EVAL_RO \"return redis.call('get', 'k')\" "

/* A client that got the old value would overwrite the new one with its EXEC. */
CASE(ring_outages, a_read_after_watch_that_uses_a_fork_fails_the_exec)
{
    static const char *const reads[] = {
        "GET k",       "MGET k a b c d", READS_K "5 k a b c d", READS_K "0",
        READS_K "1 a", READS_K "1 b",    READS_K "1 c",         READS_K "1 d",
        READS_K "1 e", READS_K "1 f",    READS_K "1 g",         READS_K "1 h"};

    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        struct scene scene = scene_of(&SLOPPY, 803);
        struct sim *sim = scene.sim;
        uint32_t node = scene.others[0];
        char reply[256];

        sim_partition(sim, scene.away, 1U << scene.lone);
        SAYS(sim, scene.primary, "SET k new", "+OK\r\n");
        SAYS(sim, node, "WATCH k", "+OK\r\n");
        cut_for(&scene, i == 0 ? 0 : LONG_MS);
        (void)snprintf(reply, sizeof(reply), "%s",
                       sim_call(sim, node, reads[i]));
        cr_expect_str_eq(reply, sim_call_on(sim, node, 1, reads[i]), "%s: %s",
                         reads[i], reply);
        cr_expect(i > 1 || strstr(reply, "old") != NULL, "%s", reply);
        sim_heal(sim);
        SAYS_SOON(sim, node, "GET k", "$3\r\nnew\r\n");
        SAYS(sim, node, "MULTI", "+OK\r\n");
        SAYS(sim, node, "SET k lost", "+QUEUED\r\n");
        if (strstr(reply, "old") != NULL) {
            REFUSES(sim, node, "EXEC", "-NOQUORUM");
            sim_say(sim, node, 0,
                    "WATCH k\r\nGET k\r\nMULTI\r\nDEL k\r\nEXEC\r\n");
            hears(sim, node, 5,
                  "+OK\r\n$3\r\nnew\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
        }
        sim_free(sim);
    }
}

CASE(ring_outages, a_forgotten_watch_refuses_no_read_at_the_last_node)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 803);

    SAYS(sim, 0, "CONFIG SET sloppy-quorum 1", "+OK\r\n");
    SAYS(sim, 0, "SET k v", "+OK\r\n");
    SAYS(sim, 0, "WATCH cart", "+OK\r\n");
    (void)sim_run_for(sim, LONG_MS);
    sim_crash(sim, 1, false);
    sim_crash(sim, 2, false);
    (void)sim_run_for(sim, LONG_MS);
    sim_say(sim, 0, 0, "GET k\r\nMGET a k\r\nGET k\r\n");
    hears(sim, 0, 3, "$1\r\nv\r\n*2\r\n$-1\r\n$1\r\nv\r\n$1\r\nv\r\n");
    sim_free(sim);
}

CASE(ring_outages, watch_needs_a_quorum_but_survives_an_outage)
{
    struct scene scene = scene_of(&SLOPPY, 803);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];

    SAYS(sim, node, "KULA.PREFIX SET {k}free conditional-writes available",
         "+OK\r\n");
    (void)sim_run_for(sim, LONG_MS);
    sim_partition(sim, scene.away, 1U << scene.lone);
    SAYS(sim, scene.primary, "SET k new", "+OK\r\n");
    SAYS(sim, node, "WATCH k", "+OK\r\n");
    cut_for(&scene, 2 * LONG_MS);
    for (uint32_t i = 0; i < 2; i++) {
        uint32_t other = i == 0 ? scene.lone : scene.others[1];

        REFUSES(sim, other, "WATCH k", "-NOQUORUM");
        SAYS(sim, other, "GET k", "$3\r\nold\r\n");
        SAYS(sim, other, "UNWATCH", "+OK\r\n");
        sim_say(sim, other, 0,
                "WATCH {k}free\r\nEXISTS {k}free\r\n"
                "MULTI\r\nDEL {k}free\r\nEXEC\r\n");
        hears(sim, other, 5, "+OK\r\n:0\r\n+OK\r\n+QUEUED\r\n*1\r\n:0\r\n");
    }
    sim_heal(sim);
    SAYS_SOON(sim, node, "GET k", "$3\r\nnew\r\n");
    sim_say(sim, node, 0, "MULTI\r\nSET k newer\r\nEXEC\r\n");
    hears(sim, node, 3, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    sim_free(sim);
}

/* Two of five owners are up, and the client's node reaches only one of them. */
CASE(ring_outages, available_mode_lets_watch_use_a_fork_through_a_relay)
{
    for (uint32_t unreached = 0; unreached < 2; unreached++) {
        struct sim *sim = ring_of(&(struct sim_ring){.replicas = 5}, 7, 804);
        const struct ring_list *list =
            ring_map_list(ring_view_map(sim_ring_view(sim, 0)),
                          store_key(sim_store(sim, 0), 0, BYTES_LIT("k")).slot);
        uint32_t owners[5], count = 0, node = 0;

        sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
        for (uint32_t i = 0; i < 7; i++) {
            if (ring_list_owns(list, sim_ring_view(sim, i)->self))
                owners[count++] = i;
            else
                node = i;
        }
        SAYS(sim, node, "CONFIG SET conditional-writes available", "+OK\r\n");
        SAYS(sim, node, "SET k old", "+OK\r\n");
        (void)sim_run_for(sim, LONG_MS);
        for (uint32_t i = 2; i < count; i++)
            sim_crash(sim, owners[i], false);
        sim_cut(sim, node, owners[unreached], true);
        sim_cut(sim, owners[unreached], node, true);
        (void)sim_run_for(sim, 2 * LONG_MS);
        SAYS(sim, node, "GET k", "$3\r\nold\r\n");
        SAYS(sim, node, "WATCH k", "+OK\r\n");
        SAYS(sim, node, "GET k", "$3\r\nold\r\n");
        sim_free(sim);
    }
}

/* Return the time from a partition to the first sloppy read. */
static int64_t
wait_with(const char *sloppy_after, const char *timeout)
{
    struct scene scene = scene_of(&SLOPPY, 803);
    int64_t began_ms;

    if (sloppy_after != NULL)
        sim_set_setting(scene.sim, SETTING_SLOPPY_AFTER_MS, sloppy_after);
    sim_set_setting(scene.sim, SETTING_QUORUM_TIMEOUT_MS, timeout);
    (void)sim_run_for(scene.sim, 1000);
    cut_for(&scene, 0);
    began_ms = sim_now_ms(scene.sim);
    SAYS(scene.sim, scene.others[0], "GET k", "$3\r\nold\r\n");
    began_ms = sim_now_ms(scene.sim) - began_ms;
    sim_free(scene.sim);
    return began_ms;
}

CASE(ring_outages, the_wait_follows_the_settings)
{
    cr_assert(lt(i64, wait_with("300", "1000"), 1500));
    cr_assert(lt(i64, wait_with(NULL, "600"), 1800));
    cr_assert(gt(i64, wait_with("3000", "600"), 3000));
    cr_assert(gt(i64, wait_with("40000", "1000"), 40000));
}

CASE(ring_outages, one_failure_starts_no_long_wait_with_small_quorums)
{
    static const struct sim_ring rings[] = {
        {.replicas = 3, .read_quorum = 1, .write_quorum = 1}, {.replicas = 2}};

    for (size_t i = 0; i < ARRAY_LEN(rings); i++) {
        struct sim *sim = ring_of(&rings[i], 3, 813);
        uint32_t primary = primary_of(sim, 0, 3, "k");

        sim_crash(sim, primary, false);
        (void)sim_run_for(sim, AT_ONCE_MS);
        cr_assert(
            lt(i64, timed(sim, (primary + 1) % 3, "SET k v", "+OK"), 1000));
        sim_free(sim);
    }
}

/* The link is up for too short a time to make each outage a new one. */
CASE(ring_outages, a_flapping_link_does_not_renew_the_wait)
{
    struct scene scene = scene_of(&SLOPPY, 804);
    struct sim *sim = scene.sim;

    for (uint32_t i = 0; i < 4; i++) {
        cut_for(&scene, BLIP_MS);
        sim_heal(sim);
        (void)sim_run_for(sim, 400);
    }
    cut_for(&scene, 0);
    cr_assert(lt(i64, timed(sim, scene.lone, "GET k", "$3\r\nold"), 1500));
    sim_free(sim);
}

/* Return a key whose set has its quorum on the side that is left. */
static const char *
served_key(const struct scene *scene)
{
    static char key[16];

    for (uint32_t i = 0;; i++) {
        uint32_t owners[3], left = 0;

        (void)snprintf(key, sizeof(key), "other%u", i);
        owners_of(scene->sim, NODES, key, owners);
        for (uint32_t at = 0; at < 3; at++)
            left += scene->left >> owners[at] & 1;
        if (left >= 2) return key;
    }
}

CASE(ring_outages, waiting_commands_do_not_throttle_other_sets)
{
    enum { WAITING = 400, PIPELINE = 200 };
    struct scene scene = scene_of(&SLOPPY, 805);
    const char *key = served_key(&scene);
    struct sim *sim = scene.sim;
    struct buf reads = {0}, writes = {0};
    int64_t began_ms;

    for (uint32_t i = 0; i < WAITING; i++)
        buf_must_printf(&reads, "GET {k}%u\r\n", i);
    for (uint32_t i = 0; i < PIPELINE; i++)
        buf_must_printf(&writes, "INCR %s\r\n", key);
    buf_must_add(&writes, "", 1);
    cut_for(&scene, 1000);
    for (uint32_t i = 0; i < 16; i++)
        (void)send_unheard(sim, scene.lone, buf_bytes(&reads));
    (void)sim_run_for(sim, 500);
    began_ms = sim_now_ms(sim);
    sim_say(sim, scene.lone, 0, writes.data);
    cr_assert(strstr(sim_hear(sim, scene.lone, 0, PIPELINE), ":200\r\n"));
    cr_assert(lt(i64, sim_now_ms(sim) - began_ms, PIPELINE));
    buf_deinit(&reads);
    buf_deinit(&writes);
    sim_free(sim);
}

/* ---- Abandoned writes ---- */

/* The client gives up, and stores another value on the side with the quorum. */
static void
drops(const char *lines, int64_t outage_ms)
{
    enum { NOTICED_MS = 2000 }; /* an earlier write might be sent */
    struct scene scene = scene_of(&SLOPPY, 809);
    struct sim *sim = scene.sim;
    struct sim_conn *conns[2];

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    cut_for(&scene, NOTICED_MS);
    conns[0] = send_unheard(sim, scene.lone, bytes_str(lines));
    conns[1] = send_unheard(sim, scene.others[0], bytes_str(lines));
    (void)sim_run_for(sim, 500);
    sim_disconnect(sim, conns[0]);
    sim_disconnect(sim, conns[1]);
    SAYS(sim, scene.primary, "SET k newer", "+OK\r\n");
    (void)sim_run_for(sim, outage_ms - NOTICED_MS - 500);
    sim_heal(sim);
    (void)sim_run_for(sim, LONG_MS);
    is_equal(sim, NODES);
    SAYS(sim, scene.lone, "MGET k {k}later", "*2\r\n$5\r\nnewer\r\n$-1\r\n");
    cr_assert(eq(long, ring_info(sim, scene.lone, "abandoned_connections"), 1));
    sim_free(sim);
}

CASE(ring_outages, an_abandoned_write_does_not_run_late)
{
    static const char *const requests[] = {
        "SET k late\r\n",
        "SET k late\r\nSET {k}later 1\r\n",
        "GET k\r\nSET k late\r\n",
        "MSET a 1 b 2 k late\r\n",
        "MULTI\r\nSET a 1\r\nSET b 2\r\nSET k late\r\nEXEC\r\n",
        "EVAL \"redis.call('SET',KEYS[3],'late')\" 3 a b k\r\n",
    };

    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        drops(requests[i], 3000);
        drops(requests[i], LONG_MS); /* sloppy service would run it */
    }
}

/* The first attempts are lost with their connections, and so are in doubt. */
CASE(ring_outages, an_abandoned_write_is_not_sent_again)
{
    struct scene scene = scene_of(&SLOPPY, 810);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];
    struct sim_conn *conn;

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    cut_for(&scene, 0);
    sim_send_together(sim, true);
    conn = send_unheard(sim, node, BYTES_LIT("SET k late\r\n"));
    sim_say(sim, node, 0, "INCR {k}patient\r\n");
    sim_send_together(sim, false);
    (void)sim_run_for(sim, 1000);
    sim_disconnect(sim, conn);
    for (uint32_t i = 0; i < NODES; i++) { /* either follower may relay them */
        if (!(scene.left >> i & 1)) continue;
        sim_reset_between(sim, i, scene.primary);
        sim_reset_between(sim, i, scene.follower);
    }
    SAYS(sim, scene.primary, "SET k newer", "+OK\r\n");
    sim_heal(sim);
    hears(sim, node, 1, ":1\r\n");
    is_equal(sim, NODES);
    SAYS(sim, node, "GET k", "$5\r\nnewer\r\n");
    sim_free(sim);
}

/* The client of `node` gives up after the outage has lasted `sent_ms` and a
 * second. `{k}lock` is then taken on the side with the quorum. */
static void
give_up_in_outage(const struct scene *scene, uint32_t node, const char *lines,
                  int64_t sent_ms, int64_t rest_ms)
{
    struct sim *sim = scene->sim;
    struct sim_conn *conn;

    SAYS(sim, node, "SET {k}lock 0", "+OK\r\n");
    SAYS(sim, node, "MSET a 0 b 0 {k}last 0", "+OK\r\n");
    cut_for(scene, sent_ms);
    conn = send_unheard(sim, node, bytes_str(lines));
    (void)sim_run_for(sim, 1000);
    sim_disconnect(sim, conn);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!(scene->left >> i & 1)) continue;
        sim_reset_between(sim, i, scene->primary);
        sim_reset_between(sim, i, scene->follower);
    }
    SAYS(sim, scene->primary, "SET {k}lock 1", "+OK\r\n");
    (void)sim_run_for(sim, rest_ms);
    sim_heal(sim);
    (void)sim_run_for(sim, LONG_MS);
    is_equal(sim, NODES);
    SAYS(sim, node, "GET {k}lock", "$1\r\n1\r\n");
    cr_assert(eq(long, ring_info(sim, node, "abandoned_connections"), 1));
}

#define DROPPED "INCR {k}last\r\nDEL {k}last\r\n"

CASE(ring_outages, an_abandoned_delete_spares_newer_keys)
{
    static const char *const requests[] = {
        "DEL a\r\nDEL k\r\nUNLINK {k}lock\r\nDEL b\r\n" DROPPED,
        "GET k\r\nDEL a k {k}lock b\r\n" DROPPED,
    };

    for (uint32_t i = 0; i < 6; i++) {
        struct scene scene = scene_of(&SLOPPY, 816);
        uint32_t node = i % 3 == 0 ? scene.lone : scene.others[0];

        sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
        if (i >= 4)
            sim_set_setting(scene.sim, SETTING_MULTI_KEY_ISOLATION, "yes");
        /* At first it is sent, and so is in doubt. */
        give_up_in_outage(&scene, node, requests[i % 2], i < 2 ? 0 : 1000, 0);
        SAYS(scene.sim, node, "EXISTS a b k", ":0\r\n");
        SAYS(scene.sim, node, "GET {k}last", "$1\r\n0\r\n");
        sim_free(scene.sim);
    }
}

/* The MSET has its reply, but its piece runs only after the DEL was sent. */
CASE(ring_outages, an_abandoned_delete_removes_what_a_late_piece_wrote)
{
    struct scene scene = scene_of(&SLOPPY, 816);

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    give_up_in_outage(&scene, scene.lone, "DEL {k}last\r\nSET k late\r\n", 0,
                      0);
    SAYS(scene.sim, scene.lone, "GET {k}last", "$-1\r\n");
    sim_free(scene.sim);
}

CASE(ring_outages, an_abandoned_delete_needs_a_quorum)
{
    struct scene scene = scene_of(&SLOPPY, 817);

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    give_up_in_outage(&scene, scene.lone, "DEL k {k}lock\r\n", 1000, LONG_MS);
    SAYS(scene.sim, scene.lone, "GET k", "$3\r\nold\r\n");
    sim_free(scene.sim);
}

/* The commands have been in their socket for a second. */
static void
runs_after_suspension(const char *isolation, int64_t primary_ahead_ms,
                      int64_t step_ms)
{
    struct scene scene = scene_of(&SLOPPY, 818);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];
    struct sim_conn *conn = send_unheard(sim, node, BYTES_LIT("PING\r\n"));
    struct client *client;

    sim_set_setting(sim, SETTING_MULTI_KEY_ISOLATION, isolation);
    SAYS(sim, node, "CONFIG SET notify-keyspace-events Kg", "+OK\r\n");
    sim_clock_jump(sim, scene.primary, primary_ahead_ms);
    for (uint32_t i = 0; i < NODES; i++)
        sim_clock_jump(sim, i, step_ms);
    sim_say(sim, scene.lone, 0, "SUBSCRIBE __keyspace@0__:k\r\n");
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "MSET a 0 b 0 k 0 own 0 kept 0", "+OK\r\n");
    SAYS(sim, node, "HSET hash old 0", ":1\r\n");
    sim_send(sim, conn, BYTES_LIT("PING\r\n"));
    (void)sim_run_for(sim, 1000);
    SAYS(sim, node, "INCR b", ":1\r\n");
    SAYS(sim, node, "HSET hash new 1", ":1\r\n");
    SAYS(sim, node, "EXPIRE a 100", ":1\r\n");
    client = &sim_session(conn)->client;
    client->late = (struct lateness){LATE_SUSPENSION, client->last_ms};
    sim_send(sim, conn,
             BYTES_LIT("INCR own\r\nLPUSH jobs a\r\nDBSIZE\r\n"
                       "DEL a b k own hash\r\nEXPIRE kept 100\r\n"
                       "DEL jobs\r\nLPUSH jobs b\r\n"
                       "INCR b\r\nDEL kept\r\n"));
    cr_assert(strstr(sim_hear(sim, scene.lone, 0, 2), "del") != NULL);
    is_equal(sim, NODES);
    SAYS(sim, node, "EXISTS a k own", ":0\r\n");
    SAYS(sim, node, "EXISTS b hash jobs", ":3\r\n");
    SAYS(sim, node, "GET b", "$1\r\n1\r\n"); /* it was spared */
    SAYS(sim, node, "RPOP jobs", "$1\r\nb\r\n");
    SAYS(sim, node, "PERSIST kept", ":1\r\n");
    cr_assert(eq(long, ring_info(sim, node, "abandoned_connections"), 1));
    sim_free(sim);
}

CASE(ring_outages, a_suspension_loses_no_invalidation)
{
    runs_after_suspension("no", 0, 0);
    runs_after_suspension("yes", 0, 0);
    runs_after_suspension("no", 200, 0);
    runs_after_suspension("no", 0, -3600000);
}

/* The write is older than 0.4 s by the time that its primary counts as failed.
 */
CASE(ring_outages, a_closed_pipeline_runs_through_a_failover)
{
    struct scene scene = scene_of(&SLOPPY, 815);
    struct sim *sim = scene.sim;
    struct sim_conn *conn;

    sim_crash(sim, scene.primary, true);
    conn =
        send_unheard(sim, scene.others[0], BYTES_LIT("MSET a 1 b 2 k 3\r\n"));
    (void)sim_run_for(sim, AT_ONCE_MS);
    sim_disconnect(sim, conn);
    SAYS_SOON(sim, scene.lone, "MGET a b k",
              "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n");
    sim_free(sim);
}

/* Each round trip is slow, so the last commands wait for over a second. */
CASE(ring_outages, a_closed_pipeline_runs_if_the_ring_is_only_slow)
{
    struct scene scene = scene_of(&SLOPPY, 811);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];
    const char *lock = served_key(&scene);
    struct buf lines = {0};
    struct sim_conn *conn;

    for (uint32_t i = 0; i < 20; i++)
        buf_must_printf(&lines, "SET %s 1 NX\r\nINCR {k}n\r\nDEL %s\r\n", lock,
                        lock);
    for (uint32_t to = 0; to < NODES; to++)
        sim_slow(sim, node, to, 50);
    sim_send_together(sim, true);
    conn = send_unheard(sim, node, buf_bytes(&lines));
    sim_send_together(sim, false);
    (void)sim_run_for(sim, 10);
    sim_disconnect(sim, conn);
    (void)sim_run_for(sim, 600);
    cr_assert(strstr(sim_call(sim, scene.primary, "GET {k}n"), "20") == NULL);
    SAYS_SOON(sim, scene.primary, "GET {k}n", "$2\r\n20\r\n");
    buf_deinit(&lines);
    sim_free(sim);
}

static uint32_t
count_hint_stores(struct sim *sim)
{
    uint32_t count = 0;

    for (uint32_t node = 0; node < 5; node++)
        count += sim_hints(sim, node) != NULL;
    return count;
}

static bool
has_element_stamps(struct sim *sim, uint32_t node)
{
    return shed_stats(sim_store(sim, node)).mark_bytes != 0;
}

/* A second outage needs a new store. The hash's marks stay until its next
 * write. */
CASE(ring_outages, delivered_hints_leave_no_store_and_marks_are_counted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 361);
    uint32_t owners[3], lost;

    owners_of(sim, 5, "h", owners);
    lost = 1u << owners[1] | 1u << owners[2];
    for (int outage = 0; outage < 2; outage++) {
        sim_partition(sim, lost, 31u & ~lost);
        (void)sim_run_for(sim, 8000);
        SAYS(sim, owners[0], outage == 0 ? "HSET h a 1" : "HSET h b 2",
             ":1\r\n");
        (void)sim_run_for(sim, 20 * 1000);
        cr_assert(eq(u32, count_hint_stores(sim), 1));
        sim_heal(sim);
        is_equal(sim, 5);
        (void)sim_run_for(sim, 90 * 1000);
        cr_assert(eq(u32, count_hint_stores(sim), 0));
        cr_assert(has_element_stamps(sim, owners[0]));
    }
    SAYS(sim, owners[1], "HSET h c 3", ":1\r\n");
    (void)sim_run_for(sim, 90 * 1000);
    cr_assert(not(has_element_stamps(sim, owners[0])));
    SAYS(sim, owners[2], "HLEN h", ":3\r\n");
    sim_free(sim);
}
