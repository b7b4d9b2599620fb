/*
 * Pub/Sub and keyspace notifications on five nodes with two workers each.
 */
#include "sim/stories/pubsub_client.h"

#include "redis/pubsub/feed.h"

#include <stdio.h>
#include <stdlib.h>

static struct peer *
subscriber(struct sim *sim, uint32_t node, const char *line)
{
    struct peer *peer = peer_open(sim, node, 1);

    peer_send(peer, "%s", line);
    cr_assert(strstr(peer_next(peer, RECOVERY_MS), "subscribe") != NULL, "%s",
              peer->text);
    return peer;
}

static uint32_t
drain(struct peer *peer)
{
    uint32_t count = 0;

    while (peer_next(peer, PROMPT_MS)[0] != '\0')
        count++;
    return count;
}

CASE(pubsub, a_confirmed_subscription_counts_on_every_node)
{
    struct sim *sim = five_nodes(&SLOPPY, 1);
    struct peer *one = subscriber(sim, 0, "SUBSCRIBE news");
    struct peer *two = subscriber(sim, 3, "PSUBSCRIBE n*");
    struct peer *shard = subscriber(sim, 4, "SSUBSCRIBE news");
    uint32_t node;

    for (node = 0; node < NODES; node++) {
        SAYS(sim, node, "PUBLISH news hello", ":2\r\n");
        HEARS(one, "message news hello");
        HEARS(two, "pmessage n* news hello");
        SAYS(sim, node, "SPUBLISH news hello", ":1\r\n");
        HEARS(shard, "smessage news hello");
        SAYS(sim, node, "PUBSUB CHANNELS", "*1\r\n$4\r\nnews\r\n");
        SAYS(sim, node, "PUBSUB NUMPAT", ":1\r\n");
    }
    for (node = 0; node < NODES; node++) {
        ASKS(one, "UNSUBSCRIBE", "unsubscribe news 0");
        SAYS(sim, node, "PUBSUB NUMSUB news", "*2\r\n$4\r\nnews\r\n:0\r\n");
        ASKS(one, "SUBSCRIBE news", "subscribe news 1");
        SAYS(sim, node, "PUBSUB NUMSUB news", "*2\r\n$4\r\nnews\r\n:1\r\n");
    }
    peer_close(one);
    peer_close(two);
    SAYS_SOON(sim, 2, "PUBLISH news hello", ":0\r\n");
    HEARS_NOTHING(shard);
    peer_close(shard);
    sim_free(sim);
}

CASE(pubsub, confirmation_waits_for_a_slow_node_and_precedes_messages)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE first");

    sim_slow(sim, 0, 4, 100);
    peer_send(peer, "*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\na\r\nSUBSCRIBE b\nPING");
    (void)sim_run_for(sim, 40);
    SAYS(sim, 1, "PUBLISH a early", ":1\r\n");
    cr_assert(eq(str, peer_next(peer, 30), ""));
    HEARS(peer, "subscribe a 2");
    SAYS(sim, 4, "PUBSUB NUMSUB b", "*2\r\n$1\r\nb\r\n:1\r\n");
    HEARS(peer, "subscribe b 3");
    HEARS(peer, "message a early");
    HEARS(peer, "pong ");
    peer_close(peer);
    sim_free(sim);
}

/* So Celery waits for one result after another, without reading the replies. */
CASE(pubsub, a_subscription_does_not_wait_for_the_reply_to_an_earlier_one)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE first");

    sim_slow(sim, 0, 4, 100);
    peer_send(peer, "UNSUBSCRIBE first");
    (void)sim_run_for(sim, 10);
    peer_send(peer, "SUBSCRIBE second");
    (void)sim_run_for(sim, 10);
    peer_send(peer, "PING");
    (void)sim_run_for(sim, 10);
    peer_send(peer, "SUBSCRIBE third");
    SAYS(sim, 1, "PUBLISH second result", ":1\r\n");
    cr_assert(eq(str, peer_next(peer, 10), ""));
    HEARS(peer, "unsubscribe first 0");
    HEARS(peer, "subscribe second 1");
    SAYS(sim, 4, "PUBSUB NUMSUB second", "*2\r\n$6\r\nsecond\r\n:1\r\n");
    HEARS(peer, "message second result");
    HEARS(peer, "pong ");
    HEARS(peer, "subscribe third 2");
    peer_close(peer);
    sim_free(sim);
}

/* Celery has then read the key, found nothing, and waits for the message. */
CASE(pubsub, a_result_reaches_a_subscriber_that_its_sender_does_not_know)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE first");
    struct peer *worker = peer_open(sim, 1, 0);
    char line[64];

    for (uint32_t node = 1; node < NODES; node++)
        sim_slow(sim, 0, node, 60);
    for (uint32_t task = 0; task < 20; task++) {
        peer_send(peer, "SUBSCRIBE task%u", task);
        peer_send(worker,
                  "MULTI\nSETEX task%u 600 done\nPUBLISH task%u done\nEXEC",
                  task, task);
        (void)snprintf(line, sizeof(line), "subscribe task%u %u", task,
                       task + 2);
        HEARS(peer, line);
        (void)snprintf(line, sizeof(line), "message task%u done", task);
        HEARS(peer, line);
        HEARS_NOTHING(peer);
        cr_assert(eq(u32, drain(worker), 4));
    }
    ASKS(worker, "SUBSCRIBE task19", "subscribe task19 1");
    HEARS_NOTHING(worker);
    peer_close(worker);
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, a_client_that_keeps_subscribing_gets_its_replies)
{
    struct sim *sim = five_nodes(&SLOPPY, 2);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE first");
    uint32_t heard = 0;

    sim_slow(sim, 0, 4, 20);
    for (uint32_t i = 0; i < 100; i++) {
        peer_send(peer, "SUBSCRIBE channel%u", i);
        (void)sim_run_for(sim, 5);
        while (peer_next(peer, 1)[0] != '\0')
            heard++;
    }
    cr_assert(heard >= 70, "%u", heard);
    cr_assert(eq(u32, heard + drain(peer), 100));
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, a_silent_node_delays_a_subscription_only_briefly)
{
    struct sim *sim = five_nodes(&SLOPPY, 3);
    struct peer *peer = peer_open(sim, 0, 0);

    sim_crash(sim, 2, true);
    peer_send(peer, "SUBSCRIBE a");
    cr_assert(eq(str, peer_next(peer, 1000), "subscribe a 1"));
    peer_send(peer, "SUBSCRIBE b");
    cr_assert(eq(str, peer_next(peer, PROMPT_MS), "subscribe b 2"));
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, messages_avoid_nodes_without_subscribers)
{
    enum { BYTES = 1 << 20 };
    struct sim *sim = five_nodes(&SLOPPY, 4);
    struct peer *here = subscriber(sim, 0, "SUBSCRIBE big");
    struct peer *there = subscriber(sim, 1, "PSUBSCRIBE other*");
    struct peer *sender = peer_open(sim, 0, 0);
    char *payload = mem_must_zero(BYTES);
    struct bytes args[] = {BYTES_LIT("PUBLISH"), BYTES_LIT("big"),
                           bytes_of(payload, BYTES)};
    struct buf command = {0};
    size_t before = sim_unsent_most(sim);

    sim_command(&command, args, 3);
    sim_send(sim, sender->conn, buf_bytes(&command));
    HEARS(sender, "1");
    HEARS(here, "message big ");
    cr_assert(sim_unsent_most(sim) < max_u64(before + 1, FEED_PACKET_BYTES));
    buf_deinit(&command);
    mem_free(payload);
    peer_close(here);
    peer_close(there);
    peer_close(sender);
    sim_free(sim);
}

CASE(pubsub, a_message_follows_the_writes_of_its_connection)
{
    struct sim *sim = five_nodes(&SLOPPY, 5);
    struct peer *waiter = subscriber(sim, 4, "SUBSCRIBE task");
    struct peer *sender = peer_open(sim, 0, 1);
    char line[64];
    uint32_t i;

    /* Only the way to the subscriber is fast. */
    for (i = 0; i < NODES * NODES; i++) {
        if (i / NODES != i % NODES && i / NODES < 4 && i % NODES < 4)
            sim_slow(sim, i / NODES, i % NODES, 60);
    }
    for (i = 0; i < 20; i++) {
        if (i % 2 == 0) {
            peer_send(sender, "SETEX result:%u 100 done\nPUBLISH task %u", i,
                      i);
        } else {
            peer_send(sender,
                      "MULTI\nSETEX result:%u 100 done\nPUBLISH task %u\nEXEC",
                      i, i);
        }
        (void)snprintf(line, sizeof(line), "message task %u", i);
        HEARS(waiter, line);
        (void)snprintf(line, sizeof(line), "GET result:%u", i);
        SAYS(sim, 4, line, "$4\r\ndone\r\n");
    }
    peer_close(waiter);
    peer_close(sender);
    sim_free(sim);
}

CASE(pubsub, an_aborted_transaction_publishes_nothing)
{
    struct sim *sim = five_nodes(&STRICT, 6);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE c");
    struct peer *sender = peer_open(sim, 0, 0);

    peer_send(sender, "MULTI\nPUBLISH c no\nDISCARD\nPUBLISH c yes");
    HEARS(peer, "message c yes");
    HEARS_NOTHING(peer);
    peer_close(peer);
    peer_close(sender);
    sim_free(sim);
}

/* They compete for the same keys on several nodes, so some run repeatedly. */
CASE(pubsub, a_cross_node_transaction_publishes_once_after_its_commit)
{
    enum { ROUNDS = 8 };
    struct sim *sim = five_nodes(&SLOPPY, 17);
    struct peer *peer = subscriber(sim, 0, "SUBSCRIBE c");
    struct peer *events = subscriber(sim, 1, "SUBSCRIBE __keyspace@0__:b");
    struct peer *reader = peer_open(sim, 3, 1), *senders[NODES];
    uint32_t i, heard;

    SAYS(sim, 0, "CONFIG SET notify-keyspace-events K$", "+OK\r\n");
    for (i = 0; i < NODES; i++)
        senders[i] = peer_open(sim, i, 0);
    for (i = 0; i < ROUNDS * NODES; i++) {
        peer_send(
            senders[i % NODES], "%s",
            i % 2 == 0
                ? "MULTI\nINCR a\nPUBLISH c x\nINCR b\nINCR d\nEXEC"
                : "EVAL \"redis.call('publish', 'c', 'x') for _, key in "
                  "ipairs(KEYS) do redis.call('incr', key) end\" 3 d b a");
    }
    for (heard = 1; heard <= ROUNDS * NODES; heard++) {
        HEARS(peer, "message c x");
        peer_send(reader, "GET b");
        cr_assert(strtoul(peer_next(reader, RECOVERY_MS), NULL, 10) >= heard);
    }
    HEARS_NOTHING(peer);
    cr_assert(eq(u32, drain(events), ROUNDS * NODES));
    for (i = 0; i < NODES; i++)
        peer_close(senders[i]);
    peer_close(reader);
    peer_close(events);
    peer_close(peer);
    sim_free(sim);
}

static void
count_up(struct peer *sender, uint32_t from, uint32_t to)
{
    for (; from < to; from++) {
        peer_send(sender, "PUBLISH c %u", from);
        (void)sim_run_for(sender->sim, 2);
    }
}

CASE(pubsub, broken_links_and_short_stalls_lose_nothing)
{
    struct sim *sim = five_nodes(&SLOPPY, 7);
    struct peer *peer = subscriber(sim, 1, "SUBSCRIBE c");
    struct peer *sender = peer_open(sim, 2, 1);
    char expected[32];
    uint32_t i;

    for (i = 0; i < 60; i++) {
        count_up(sender, 20 * i, 20 * i + 20);
        sim_reset_one(sim);
        sim_reset_one(sim);
        if (i == 30) sim_pause(sim, 1, sim_now_ms(sim) + 800);
    }
    for (i = 0; i < 1200; i++) {
        (void)snprintf(expected, sizeof(expected), "message c %u", i);
        HEARS(peer, expected);
    }
    HEARS_NOTHING(peer);
    peer_close(peer);
    peer_close(sender);
    sim_free(sim);
}

CASE(pubsub, subscriptions_are_learnt_again_after_a_partition)
{
    struct sim *sim = five_nodes(&SLOPPY, 8);
    struct peer *old = subscriber(sim, 0, "SUBSCRIBE a");
    struct peer *gone = subscriber(sim, 0, "SUBSCRIBE a"), *fresh;

    sim_partition(sim, 0x03, 0x1c);
    SAYS_SOON(sim, 3, "PUBSUB CHANNELS", "*0\r\n");
    SAYS(sim, 1, "PUBLISH a near", ":2\r\n");
    HEARS(old, "message a near");
    (void)sim_run_for(sim, 5000);
    SAYS(sim, 3, "PUBLISH a late", ":0\r\n");
    peer_close(gone);
    fresh = subscriber(sim, 1, "SUBSCRIBE b");
    sim_heal(sim);
    becomes_quiet(sim, NODES, QUIET_MS);
    SAYS(sim, 3, "PUBLISH a far", ":1\r\n");
    SAYS(sim, 4, "PUBLISH b far", ":1\r\n");
    HEARS(old, "message a late");
    HEARS(old, "message a far");
    HEARS(fresh, "message b far");
    peer_close(old);
    peer_close(fresh);
    sim_free(sim);
}

/* Return the first answer of a node that has just started, other than LOADING.
 */
static char *
first_answer(struct peer *peer, const char *line)
{
    for (;;) {
        peer_send(peer, "%s", line);
        if (strncmp(peer_next(peer, RECOVERY_MS), "LOADING", 7) != 0)
            return peer->text;
    }
}

CASE(pubsub, the_first_publish_of_a_restarted_or_new_node_arrives)
{
    /* Every second one loses its power. It must not have published before, or
     * its restart would disconnect the subscriber. */
    static const uint32_t STARTED[] = {4, 1, 4, 2, 1, 3};
    struct sim_ring ring = SLOPPY;
    struct sim *sim;
    struct peer *peer;
    uint32_t i;

    ring.started = ring.seeds = 4;
    sim = five_nodes(&ring, 9);
    peer = subscriber(sim, 0, "SUBSCRIBE c");
    for (i = 0; i < ARRAY_LEN(STARTED); i++) {
        uint32_t node = STARTED[i];
        struct peer *sender;

        if (i > 0) sim_crash(sim, node, i % 2);
        (void)sim_run_for(sim, i < 3 ? 10 : 6000);
        sim_start(sim, node);
        sender = peer_open(sim, node, 1);
        cr_assert(eq(str, first_answer(sender, "PUBLISH c hi"), "1"), "%u", i);
        HEARS(peer, "message c hi");
        peer_close(sender);
        becomes_quiet(sim, NODES, QUIET_MS);
    }
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, a_restarted_node_has_only_its_new_subscribers)
{
    struct sim *sim = five_nodes(&SLOPPY, 10);
    struct peer *peer = subscriber(sim, 2, "SUBSCRIBE old");

    sim_crash(sim, 2, true);
    peer_close(peer);
    sim_clock_jump(sim, 2, -300);
    sim_start(sim, 2);
    peer = subscriber(sim, 2, "SUBSCRIBE new");
    SAYS(sim, 0, "PUBLISH new hi", ":1\r\n");
    HEARS(peer, "message new hi");
    SAYS(sim, 0, "PUBSUB CHANNELS", "*1\r\n$3\r\nnew\r\n");
    peer_close(peer);
    sim_free(sim);
}

static void
flood(struct peer *sender, uint32_t count, size_t bytes)
{
    char *payload = mem_must_zero(bytes);
    struct bytes args[] = {BYTES_LIT("PUBLISH"), BYTES_LIT("c"),
                           bytes_of(payload, bytes)};
    struct buf command = {0};
    uint32_t i;

    for (i = 0; i < count; i++) {
        (void)snprintf(payload, bytes, "%u", i);
        command.used = 0;
        sim_command(&command, args, 3);
        sim_send(sender->sim, sender->conn, buf_bytes(&command));
    }
    buf_deinit(&command);
    mem_free(payload);
}

CASE(pubsub, a_fast_publisher_is_slowed_down_and_loses_nothing)
{
    enum { COUNT = 300, BYTES = 64 * 1024, AHEAD_MOST = 100 };
    struct sim *sim = five_nodes(&SLOPPY, 11);
    struct peer *peer = subscriber(sim, 1, "SUBSCRIBE c");
    struct peer *sender = peer_open(sim, 0, 1);
    char expected[32];
    uint32_t i;

    sim_slow(sim, 0, 1, 100);
    flood(sender, COUNT, BYTES);
    for (i = 0; i < COUNT; i++) {
        (void)snprintf(expected, sizeof(expected), "message c %u", i);
        HEARS(peer, expected);
        cr_assert(sender->got.used / strlen(":1\r\n") < i + AHEAD_MOST);
    }
    cr_assert(eq(u32, drain(sender), COUNT));
    peer_close(peer);
    peer_close(sender);
    sim_free(sim);
}

CASE(pubsub, a_slow_subscriber_is_disconnected_alone)
{
    struct sim *sim = five_nodes(&SLOPPY, 12);
    struct peer *slow = subscriber(sim, 1, "SUBSCRIBE c");
    struct peer *healthy = subscriber(sim, 2, "SUBSCRIBE c");
    struct peer *sender = peer_open(sim, 0, 1);

    SAYS(sim, 1, "CONFIG SET client-output-buffer-limit \"pubsub 1mb 0 0\"",
         "+OK\r\n");
    (void)sim_run_for(sim, 200);
    sim_hold_output(sim, slow->conn, true);
    flood(sender, 40, 64 * 1024);
    cr_assert(eq(u32, drain(healthy), 40));
    cr_assert(sim_is_closed(slow->conn));
    SAYS(sim, 0, "PUBLISH c end", ":1\r\n");
    peer_close(slow);
    peer_close(healthy);
    peer_close(sender);
    sim_free(sim);
}

/* ---- random faults ---- */

/* Each of four nodes has a publisher and a subscriber. The fifth restarts. */
static void
run_faults(uint64_t seed)
{
    enum { PAIRS = 4, STEPS = 400 };
    struct sim *sim = five_nodes(&SLOPPY, seed);
    struct peer *readers[PAIRS], *senders[PAIRS];
    uint32_t step, i;

    for (i = 0; i < PAIRS; i++) {
        readers[i] = subscriber(sim, i, i % 2 ? "SUBSCRIBE c" : "PSUBSCRIBE ?");
        senders[i] = peer_open(sim, i, i % 2);
    }
    for (step = 0; step <= STEPS; step++) {
        if (step == STEPS) {
            sim_heal(sim);
            (void)sim_run_for(sim, RECOVERY_MS);
        } else if (step % 16 == 0) {
            random_fault(sim);
        }
        for (i = 0; i < PAIRS; i++)
            peer_send(senders[i], "PUBLISH c %u", step * PAIRS + i);
        (void)sim_run_for(sim, 50);
    }
    for (i = 0; i < PAIRS; i++) {
        long last[PAIRS] = {-1, -1, -1, -1};

        while (peer_next(readers[i], PROMPT_MS)[0] != '\0') {
            long number = strtol(strrchr(readers[i]->text, ' '), NULL, 10);

            cr_assert(number > last[number % PAIRS],
                      "seed %lu: %u got %ld after %ld", seed, i, number,
                      last[number % PAIRS]);
            last[number % PAIRS] = number;
        }
        for (step = 0; step < PAIRS; step++)
            cr_assert(last[step] / PAIRS == STEPS,
                      "seed %lu: %u to %u ends at %ld", seed, step, i,
                      last[step] / PAIRS);
        cr_assert(eq(u32, drain(senders[i]), STEPS + 1));
    }
    SAYS(sim, 4, "PUBLISH c 0", ":4\r\n");
    for (i = 0; i < PAIRS; i++) {
        peer_close(readers[i]);
        peer_close(senders[i]);
    }
    sim_free(sim);
}

CASE(pubsub, delivery_is_ordered_and_at_most_once_under_faults)
{
    const char *count = getenv("SIM_SEEDS");
    uint64_t seeds = count != NULL ? strtoull(count, NULL, 10) : 4, seed;

    for (seed = 1; seed <= seeds; seed++)
        run_faults(seed);
}

/* ---- keyspace notifications ---- */

CASE(pubsub, an_event_is_sent_once_and_after_its_write)
{
    struct sim *sim = five_nodes(&SLOPPY, 13);
    struct peer *peer = subscriber(sim, 1, "PSUBSCRIBE __keyevent@0__:*");
    char line[96];
    uint32_t i;

    SAYS(sim, 0, "CONFIG SET notify-keyspace-events EA", "+OK\r\n");
    for (i = 0; i < 20; i++) {
        (void)snprintf(line, sizeof(line), "RPUSH k%u x\n", i);
        sim_say(sim, i % NODES, 0, line);
        (void)snprintf(line, sizeof(line),
                       "pmessage __keyevent@0__:* __keyevent@0__:rpush k%u", i);
        HEARS(peer, line);
        (void)snprintf(line, sizeof(line), "LLEN k%u", i);
        SAYS(sim, 1, line, ":1\r\n");
    }
    for (i = 0; i < 20; i++) {
        (void)snprintf(line, sizeof(line), "PEXPIRE k%u 1000", i);
        SAYS(sim, i % NODES, line, ":1\r\n");
    }
    cr_assert(eq(u32, drain(peer), 20));
    for (i = 0; i < 20; i++)
        cr_assert(strstr(peer_next(peer, 3000), ":expired k") != NULL);
    cr_assert(eq(str, peer_next(peer, ROUNDS_MS), ""));
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, expired_hash_fields_are_reported_once)
{
    struct sim *sim = five_nodes(&SLOPPY, 16);
    struct peer *peer = subscriber(sim, 1, "SUBSCRIBE __keyspace@0__:h");

    /* A write keeps expired fields while a young ring may have forks. */
    (void)sim_run_for(sim, 70 * 1000);
    SAYS(sim, 0, "HSET h a 1 b 2 c 3 d 4", ":4\r\n");
    SAYS(sim, 0, "HPEXPIRE h 100 FIELDS 1 a", "*1\r\n:1\r\n");
    SAYS(sim, 0, "HPEXPIRE h 2000 FIELDS 1 b", "*1\r\n:1\r\n");
    SAYS(sim, 0, "CONFIG SET notify-keyspace-events Khgx", "+OK\r\n");
    HEARS(peer, "message __keyspace@0__:h hexpired");
    SAYS(sim, 2, "HLEN h", ":3\r\n");
    HEARS(peer, "message __keyspace@0__:h hexpired");
    SAYS(sim, 2, "HLEN h", ":2\r\n");
    /* A write removes the reported fields silently, and reports a new one. */
    SAYS(sim, 3, "HPEXPIRE h 50 FIELDS 1 c", "*1\r\n:1\r\n");
    HEARS(peer, "message __keyspace@0__:h hexpire");
    (void)sim_run_for(sim, 100);
    SAYS(sim, 4, "HPEXPIRE h 3000 FIELDS 1 d", "*1\r\n:1\r\n");
    HEARS(peer, "message __keyspace@0__:h hexpired");
    HEARS(peer, "message __keyspace@0__:h hexpire");
    cr_assert(eq(str, peer_next(peer, 2500), ""));
    HEARS(peer, "message __keyspace@0__:h hexpired");
    HEARS(peer, "message __keyspace@0__:h del");
    cr_assert(eq(str, peer_next(peer, 2000), ""));
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, overwriting_an_expired_key_reports_both)
{
    struct sim *sim = five_nodes(&SLOPPY, 14);
    struct peer *peer = subscriber(sim, 1, "SUBSCRIBE __keyspace@0__:k");

    SAYS(sim, 0, "SET k v PX 100", "+OK\r\n");
    SAYS(sim, 0, "CONFIG SET notify-keyspace-events K$xn", "+OK\r\n");
    (void)sim_run_for(sim, 150);
    SAYS(sim, 2, "SET k v", "+OK\r\n");
    HEARS(peer, "message __keyspace@0__:k expired");
    HEARS(peer, "message __keyspace@0__:k new");
    HEARS(peer, "message __keyspace@0__:k set");
    cr_assert(eq(str, peer_next(peer, 2000), ""));
    peer_close(peer);
    sim_free(sim);
}

CASE(pubsub, the_event_classes_are_set_for_the_whole_ring)
{
    static const char shown[] =
        "*2\r\n$22\r\nnotify-keyspace-events\r\n$2\r\nxE\r\n";
    struct sim *sim = five_nodes(&SLOPPY, 15);
    uint32_t node, i;

    sim_crash(sim, 4, false);
    SAYS(sim, 0, "CONFIG SET notify-keyspace-events KEA", "+OK\r\n");
    SAYS(sim, 1, "CONFIG SET notify-keyspace-events Ex", "+OK\r\n");
    for (i = 0; i < 30; i++) {
        for (node = 0; node < 4; node++)
            SAYS(sim, node, "CONFIG GET notify-keyspace-events", shown);
        (void)sim_run_for(sim, 50);
    }
    sim_start(sim, 4);
    SAYS_SOON(sim, 4, "CONFIG GET notify-keyspace-events", shown);
    sim_free(sim);
}
