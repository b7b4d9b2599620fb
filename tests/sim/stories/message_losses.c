/*
 * A subscriber gets every message, or loses its connection.
 */
#include "sim/stories/pubsub_client.h"

#include "cluster/member/inside.h"
#include "redis/pubsub/feed.h"

#include <stdio.h>
#include <stdlib.h>

enum { OUTLASTED_MS = 20 * 1000, TOO_LONG_MS = FEED_LEASE_MS + 5000 };

#define SCRIPT "EVAL \"return redis.call('PUBLISH', 'script', 'x')\" 1 n"

/* Each command reaches only its own subscriber. */
static const struct {
    const char *subscribe, *command, *push;
} KINDS[] = {
    {"SUBSCRIBE plain", "PUBLISH plain x", "message plain x"},
    {"SSUBSCRIBE plain", "SPUBLISH plain x", "smessage plain x"},
    {"PSUBSCRIBE p:*", "PUBLISH p:1 x", "pmessage p:* p:1 x"},
    {"SUBSCRIBE script", SCRIPT, "message script x"},
    {"SUBSCRIBE multi", "MULTI\nINCR n\nPUBLISH multi x\nEXEC",
     "message multi x"},
    {"SUBSCRIBE __keyspace@0__:{n}e", "SET {n}e x",
     "message __keyspace@0__:{n}e set"},
};

enum { KIND_COUNT = ARRAY_LEN(KINDS), LISTENERS = 2 * KIND_COUNT };

/* The publisher and the subscribers are at different followers. */
struct scene {
    struct sim *sim;
    uint32_t primary, home, far;
    struct peer *sender;
    struct peer *listeners[LISTENERS]; /* in RESP2, then in RESP3 */
    struct peer *idle;                 /* nothing is published for it */
};

static struct peer *
listener(struct sim *sim, uint32_t node, uint32_t protocol, const char *line)
{
    struct peer *peer = peer_open(sim, node, protocol % 2);

    peer_send(peer, "HELLO %u\n%s", protocol, line);
    for (int i = 0; i < 2; i++)
        cr_assert(*peer_next(peer, RECOVERY_MS) != '\0');
    return peer;
}

static struct scene
scene_new(void)
{
    struct scene s = {.sim = ring_with_spares(3, 3, 1)};

    s.primary = primary_of(s.sim, 0, 3, "n");
    s.home = (s.primary + 1) % 3;
    s.far = (s.primary + 2) % 3;
    SAYS(s.sim, s.home, "CONFIG SET notify-keyspace-events K$", "+OK\r\n");
    s.sender = peer_open(s.sim, s.home, 1);
    for (uint32_t i = 0; i < LISTENERS; i++)
        s.listeners[i] = listener(s.sim, s.far, 2 + i / KIND_COUNT,
                                  KINDS[i % KIND_COUNT].subscribe);
    s.idle = listener(s.sim, s.far, 2, "SUBSCRIBE idle");
    ASKS(s.sender, "PUBLISH nobody x", "0");
    return s;
}

static void
scene_end(struct scene *s)
{
    for (uint32_t i = 0; i < LISTENERS; i++)
        peer_close(s->listeners[i]);
    peer_close(s->idle);
    peer_close(s->sender);
    sim_free(s->sim);
}

static void
publish_all(struct scene *s)
{
    for (uint32_t i = 0; i < KIND_COUNT; i++)
        peer_send(s->sender, "%s", KINDS[i].command);
    peer_send(s->sender, "PING");
    while (strcmp(peer_next(s->sender, RECOVERY_MS), "PONG") != 0)
        cr_assert(s->sender->text[0] != '\0');
}

static void
expect_all(struct scene *s, int count)
{
    for (uint32_t i = 0; i < LISTENERS; i++) {
        for (int k = 0; k < count; k++)
            HEARS(s->listeners[i], (char *)KINDS[i % KIND_COUNT].push);
        cr_expect(!sim_is_closed(s->listeners[i]->conn));
    }
}

static void
expect_closed(struct scene *s)
{
    for (uint32_t i = 0; i < LISTENERS; i++)
        cr_expect(sim_is_closed(s->listeners[i]->conn), "%u", i);
    cr_expect(!sim_is_closed(s->idle->conn));
}

static long
stat_of(struct sim *sim, uint32_t node, const char *field)
{
    const char *at = strstr(sim_call(sim, node, "INFO stats"), field);

    cr_assert(at != NULL);
    return strtol(at + strlen(field) + 1, NULL, 10);
}

static void
isolate(struct scene *s)
{
    sim_partition(s->sim, 1U << s->far, 7 ^ 1U << s->far);
}

static void
heal(struct scene *s)
{
    sim_heal(s->sim);
    (void)sim_run_for(s->sim, 3000);
}

CASE(losses, messages_outlast_a_freeze_and_a_partition_of_20_seconds)
{
    struct scene s = scene_new();

    for (int is_frozen = 0; is_frozen < 2; is_frozen++) {
        int64_t end_ms = sim_now_ms(s.sim) + OUTLASTED_MS;

        if (is_frozen) sim_pause(s.sim, s.far, end_ms);
        if (!is_frozen) isolate(&s);
        for (int i = 0; i < 3; i++) {
            publish_all(&s);
            (void)sim_run_for(s.sim, 5000);
        }
        (void)sim_run(s.sim, end_ms);
        heal(&s);
        expect_all(&s, 3);
    }
    cr_expect(stat_of(s.sim, s.home, "pubsub_feeds_interrupted") == 2);
    cr_expect(stat_of(s.sim, s.home, "pubsub_feeds_lost") == 0);
    scene_end(&s);
}

CASE(losses, a_discarded_backlog_closes_those_who_missed_it)
{
    struct scene s = scene_new();

    isolate(&s);
    publish_all(&s);
    (void)sim_run_for(s.sim, TOO_LONG_MS);
    heal(&s);
    expect_closed(&s);
    cr_expect(stat_of(s.sim, s.home, "pubsub_feeds_lost") == 1);
    cr_expect(stat_of(s.sim, s.far, "pubsub_loss_disconnections") == LISTENERS);
    scene_end(&s);
}

CASE(losses, so_does_a_message_after_the_feed_has_ended)
{
    struct scene s = scene_new();
    struct peer *fresh;

    sim_pause(s.sim, s.far, sim_now_ms(s.sim) + TOO_LONG_MS);
    (void)sim_run_for(s.sim, TOO_LONG_MS - 1000);
    publish_all(&s);
    (void)sim_run_for(s.sim, 3000);
    expect_closed(&s);
    /* The loss is reported once. */
    fresh = listener(s.sim, s.far, 2, "SUBSCRIBE plain");
    isolate(&s);
    (void)sim_run_for(s.sim, TOO_LONG_MS);
    heal(&s);
    ASKS(s.sender, "PUBLISH plain x", "1");
    HEARS(fresh, "message plain x");
    peer_close(fresh);
    scene_end(&s);
}

CASE(losses, a_long_partition_without_messages_closes_nobody)
{
    struct scene s = scene_new();

    publish_all(&s);
    expect_all(&s, 1);
    (void)sim_run_for(s.sim, 100);
    isolate(&s);
    (void)sim_run_for(s.sim, TOO_LONG_MS);
    heal(&s);
    publish_all(&s);
    expect_all(&s, 1);
    scene_end(&s);
}

CASE(losses, a_healthy_node_closes_those_who_missed_an_isolated_publisher)
{
    struct scene s = scene_new();

    sim_partition(s.sim, 1U << s.home, 7 ^ 1U << s.home);
    ASKS(s.sender, "PUBLISH plain x", "2");
    (void)sim_run_for(s.sim, TOO_LONG_MS);
    heal(&s);
    for (uint32_t i = 0; i < LISTENERS; i++)
        cr_expect(sim_is_closed(s.listeners[i]->conn) == (i % KIND_COUNT == 0));
    scene_end(&s);
}

CASE(losses, a_restarted_node_keeps_its_new_subscribers)
{
    struct scene s = scene_new();

    for (int64_t down_ms = 100; down_ms < 2 * TOO_LONG_MS; down_ms *= 20) {
        struct peer *fresh;

        sim_crash(s.sim, s.far, false);
        publish_all(&s);
        (void)sim_run_for(s.sim, down_ms);
        sim_start(s.sim, s.far);
        fresh = listener(s.sim, s.far, 2, "SUBSCRIBE plain");
        ASKS(s.sender, "PUBLISH plain y", "1");
        HEARS(fresh, "message plain y");
        (void)sim_run_for(s.sim, 5000);
        cr_expect(!sim_is_closed(fresh->conn));
        peer_close(s.listeners[0]);
        s.listeners[0] = fresh;
    }
    scene_end(&s);
}

CASE(losses, a_dropped_message_of_a_former_primary_closes_its_subscribers)
{
    struct scene s = scene_new();

    sim_partition(s.sim, 1U << s.primary, 1U << s.far);
    ASKS(s.sender, SCRIPT, "2");
    (void)sim_run_for(s.sim, 12 * 1000);
    cr_assert(primary_of(s.sim, s.home, 3, "n") == s.home);
    ASKS(s.sender, SCRIPT, "2");
    HEARS(s.listeners[3], "message script x");
    (void)sim_run_for(s.sim, 5000);
    heal(&s);
    for (uint32_t i = 0; i < LISTENERS; i++)
        cr_expect(sim_is_closed(s.listeners[i]->conn) == (i % KIND_COUNT == 3));
    scene_end(&s);
}

/* The packet left before the primary knew that it would not wait for it. */
CASE(losses, so_does_one_that_was_on_its_way_when_its_script_was_answered)
{
    struct scene s = scene_new();

    sim_partition(s.sim, 1U << s.primary, 1U << s.far);
    ASKS(s.sender, SCRIPT, "2");
    sim_partition(s.sim, 1U << s.primary, 7 ^ 1U << s.primary);
    ASKS(s.sender, SCRIPT, "2");
    HEARS(s.listeners[3], "message script x");
    heal(&s);
    cr_assert(stat_of(s.sim, s.far, "pubsub_dropped") == 1);
    for (uint32_t i = 0; i < LISTENERS; i++)
        cr_expect(sim_is_closed(s.listeners[i]->conn) == (i % KIND_COUNT == 3));
    scene_end(&s);
}

/* Its heartbeat returns before its links. A healthy node must not take that for
 * a broken link, and hand over with the messages that it has kept. */
CASE(losses, messages_outlast_a_short_partition_of_the_primary)
{
    struct scene s = scene_new();
    struct peer *near = listener(s.sim, s.primary, 2, "SUBSCRIBE script");

    for (int64_t ms = 2500; ms <= 2900; ms += 400) {
        int64_t end_ms = sim_now_ms(s.sim) + ms;
        int count = 0;

        sim_partition(s.sim, 1U << s.primary, 7 ^ 1U << s.primary);
        for (; sim_now_ms(s.sim) < end_ms + 2000; count++) {
            if (sim_now_ms(s.sim) >= end_ms) sim_heal(s.sim);
            peer_send(s.sender, SCRIPT);
            cr_assert(strlen(peer_next(s.sender, RECOVERY_MS)) == 1);
            /* No healthy node takes the returning one for a broken link. */
            cr_assert(
                not(sim_members(s.sim, s.home)->self->facts.is_on_probation));
            cr_assert(
                not(sim_members(s.sim, s.far)->self->facts.is_on_probation));
        }
        for (; count > 0; count--)
            HEARS(near, "message script x");
    }
    peer_close(near);
    scene_end(&s);
}

/* It leads again before the subscribers' node has told it of them. */
CASE(losses, a_restarted_primary_sends_the_events_of_its_first_writes)
{
    struct scene s = scene_new();
    int count = 0;

    sim_exit_when_stopped(s.sim);
    sim_say(s.sim, s.primary, 0, "SHUTDOWN\n");
    (void)sim_run_for(s.sim, 3000);
    sim_slow(s.sim, s.far, s.primary, 90);
    sim_start(s.sim, s.primary);
    for (int64_t end_ms = sim_now_ms(s.sim) + 2000; sim_now_ms(s.sim) < end_ms;
         count++)
        ASKS(s.sender, "SET {n}e x", "OK");
    cr_assert(primary_of(s.sim, s.home, 3, "n") == s.primary);
    /* The write at the handover may be answered by the successor. */
    while (*peer_next(s.listeners[5], PROMPT_MS) != '\0')
        count--;
    cr_expect(count == 0 || sim_is_closed(s.listeners[5]->conn));
    scene_end(&s);
}

/* Without events, only its scripts wait until it knows the subscribers. */
CASE(losses, a_restarted_primary_publishes_for_its_first_scripts)
{
    struct scene s = scene_new();
    int count = 0;

    SAYS(s.sim, s.home, "CONFIG SET notify-keyspace-events \"\"", "+OK\r\n");
    sim_exit_when_stopped(s.sim);
    sim_say(s.sim, s.primary, 0, "SHUTDOWN\n");
    (void)sim_run_for(s.sim, 3000);
    sim_slow(s.sim, s.far, s.primary, 90);
    sim_start(s.sim, s.primary);
    for (int64_t end_ms = sim_now_ms(s.sim) + 2000; sim_now_ms(s.sim) < end_ms;
         count++)
        ASKS(s.sender, SCRIPT, "2");
    cr_assert(primary_of(s.sim, s.home, 3, "n") == s.primary);
    for (; count > 0; count--)
        HEARS(s.listeners[3], "message script x");
    scene_end(&s);
}

/* The returning node hears of the successor while a relay has its EXEC. The
 * messages come back with that reply, and a resend would overtake them. */
CASE(losses, a_relayed_exec_keeps_its_messages_when_the_primary_is_found)
{
    struct scene s = scene_new();
    struct peer *near = listener(s.sim, s.primary, 2, "SUBSCRIBE script");
    int64_t end_ms = sim_now_ms(s.sim) + RECOVERY_MS;
    uint32_t successor, relay;

    sim_set_setting(s.sim, SETTING_PIPELINE_ORDER, "none");
    sim_partition(s.sim, 1U << s.primary, 7 ^ 1U << s.primary);
    (void)sim_run_for(s.sim, 1500);
    successor = primary_of(s.sim, s.home, 3, "n");
    cr_assert(successor != s.primary);
    relay = s.home + s.far - successor;
    sim_slow(s.sim, relay, s.primary, 100);
    sim_cut(s.sim, s.primary, relay, false);
    sim_cut(s.sim, relay, s.primary, false);
    sim_say(s.sim, s.primary, 0, "MULTI\nINCR n\nPUBLISH script x\nEXEC\n");
    while (strcmp(sim_call(s.sim, successor, "EXISTS n"), ":1\r\n") != 0)
        cr_assert(sim_now_ms(s.sim) < end_ms);
    sim_cut(s.sim, s.primary, successor, false);
    sim_cut(s.sim, successor, s.primary, false);
    cr_assert(strstr(sim_hear(s.sim, s.primary, 0, 4), "*2\r\n:1\r\n") != NULL);
    HEARS(near, "message script x");
    peer_close(near);
    scene_end(&s);
}

CASE(losses, tracked_keys_are_named_after_two_seconds_and_clients_stay)
{
    struct scene s = scene_new();
    struct peer *cache = listener(s.sim, s.far, 3, "CLIENT TRACKING ON");

    ASKS(cache, "GET k", "nil");
    isolate(&s);
    ASKS(s.sender, "SET k v", "OK");
    cr_expect(eq(str, peer_next(cache, FEED_SILENCE_MS), "invalidate k"));
    (void)sim_run_for(s.sim, TOO_LONG_MS);
    heal(&s);
    cr_expect(!sim_is_closed(cache->conn) && !sim_is_closed(s.idle->conn));
    peer_close(cache);
    scene_end(&s);
}

/* The client reads through the third node, and the primary cannot tell it. */
CASE(losses, what_is_cached_during_a_silence_is_flushed_at_its_end)
{
    for (int is_known = 0; is_known < 2; is_known++) {
        struct scene s = scene_new();
        struct peer *cache = NULL;

        if (is_known) cache = listener(s.sim, s.far, 3, "CLIENT TRACKING ON");
        sim_partition(s.sim, 1U << s.primary, 1U << s.far);
        (void)sim_run_for(s.sim, is_known ? 2100 : 900);
        if (!is_known) cache = listener(s.sim, s.far, 3, "CLIENT TRACKING ON");
        peer_send(cache, "GET k");
        while (strcmp(peer_next(cache, RECOVERY_MS), "nil") != 0)
            cr_assert(cache->text[0] == 'i');
        ASKS(s.sender, "SET k v", "OK");
        sim_heal(s.sim);
        cr_expect(*peer_next(cache, 1500) == 'i', "%d", is_known);
        peer_close(cache);
        scene_end(&s);
    }
}

/* Return how long so many messages of 1 MiB take. */
static int64_t
flood_ms(struct scene *s, int count)
{
    int64_t began_ms = sim_now_ms(s->sim);

    for (; count > 0; count--)
        ASKS(s->sender,
             "EVAL \"redis.call('PUBLISH', 'plain', ('x'):rep(2^20))\" 0",
             "nil");
    return sim_now_ms(s->sim) - began_ms;
}

CASE(losses, publishers_pause_only_until_the_feed_is_silent)
{
    struct scene s = scene_new();

    isolate(&s);
    cr_expect(le(i64, flood_ms(&s, 6), FEED_SILENCE_MS + 100));
    cr_expect(lt(i64, flood_ms(&s, 2), 100));
    heal(&s);
    for (int i = 0; i < 8; i++)
        cr_assert(*peer_next(s.listeners[0], RECOVERY_MS) == 'm');
    scene_end(&s);
}

FULL_CASE(losses, a_full_feed_closes_those_who_missed_it)
{
    struct scene s = scene_new();

    isolate(&s);
    cr_assert(lt(i64, flood_ms(&s, 70), 5000));
    publish_all(&s);
    heal(&s);
    for (uint32_t i = 0; i < LISTENERS; i++)
        cr_expect(sim_is_closed(s.listeners[i]->conn) == (i % KIND_COUNT < 3));
    scene_end(&s);
}
