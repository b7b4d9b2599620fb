/*
 * What a node says after a freeze or during a load, and when keys expire.
 */
#include "sim/stories/pubsub_client.h"

#include "redis/pubsub/feed.h"

#include <stdio.h>

#define OK "+OK\r\n"
#define UNLOCK                                                                 \
    "EVAL \"redis.call('DEL', KEYS[1]) redis.call('PUBLISH', 'room', "         \
    "ARGV[1]) return 1\" 1 "

/* The subscriber is at `far`. */
struct scene {
    struct sim *sim;
    uint32_t primary, home, far;
    struct peer *listener;
};

static struct scene
scene_of(struct sim *sim)
{
    struct scene s = {.sim = sim, .primary = primary_of(sim, 0, 3, "k")};

    s.home = (s.primary + 1) % 3;
    s.far = (s.primary + 2) % 3;
    SAYS(sim, s.home, "CONFIG SET notify-keyspace-events Exeh", OK);
    s.listener = peer_open(sim, s.far, 0);
    ASKS(s.listener, "SUBSCRIBE room", "subscribe room 1");
    ASKS(s.listener, "PSUBSCRIBE *:*ed", "psubscribe *:*ed 2");
    return s;
}

static void
scene_end(struct scene *s)
{
    (void)sim_run_for(s->sim, 5000);
    HEARS_NOTHING(s->listener);
    cr_expect(!sim_is_closed(s->listener->conn));
    peer_close(s->listener);
    sim_free(s->sim);
}

#define EVENT(name, key) "pmessage *:*ed __keyevent@0__:" name " " key

CASE(pauses, a_primary_that_wakes_reports_no_renewed_key)
{
    for (int64_t ms = 4000; ms < 40000; ms += FEED_LEASE_MS) {
        struct scene s = scene_of(ring_with_spares(3, 3, 1));
        struct peer *writer = peer_open(s.sim, s.primary, 1);

        SAYS(s.sim, s.home, "HSET h f v g v", ":2\r\n");
        SAYS(s.sim, s.home, "HPEXPIRE h 3000 FIELDS 1 f", "*1\r\n:1\r\n");
        SAYS(s.sim, s.home, "SET k v PX 3000", OK);
        SAYS(s.sim, s.home, "SET touched v PX 3000", OK);
        SAYS(s.sim, s.home, "SET gone v PX 3000", OK);
        sim_pause(s.sim, s.primary, sim_now_ms(s.sim) + ms);
        peer_send(writer, "APPEND touched x");
        SAYS(s.sim, s.home, "PERSIST k", ":1\r\n");
        SAYS(s.sim, s.home, "PERSIST touched", ":1\r\n");
        SAYS(s.sim, s.home, "HPERSIST h FIELDS 1 f", "*1\r\n:1\r\n");
        HEARS(s.listener, EVENT("expired", "gone"));
        (void)sim_run_for(s.sim, ms);
        HEARS(writer, "2");
        peer_close(writer);
        scene_end(&s);
    }
}

CASE(pauses, a_primary_that_wakes_reports_no_eviction_that_fails)
{
    struct scene s = scene_of(ring_with_spares(3, 3, 1));
    struct store *store = sim_store(s.sim, s.primary);
    struct peer *writer = peer_open(s.sim, s.primary, 0);

    set_keys(s.sim, s.home, 50, "v");
    sim_pause(s.sim, s.primary, sim_now_ms(s.sim) + 4000);
    (void)sim_run_for(s.sim, 3900);
    store_limit(store, 0, POLICY_ALLKEYS_LRU);
    cr_assert(store_evict_bytes(store, 1000, NULL, NULL,
                                sim_wall_ms(s.sim, s.primary)) > 0);
    (void)sim_run_for(s.sim, 5000);
    has_keys(s.sim, s.home, 50, "v");
    peer_close(writer);
    /* The eviction ran outside a turn, so the node had not noticed its freeze.
     */
    HEARS_NOTHING(s.listener);
    cr_expect(sim_is_closed(s.listener->conn));
    peer_close(s.listener);
    s.listener = peer_open(s.sim, s.far, 0);
    scene_end(&s);
}

CASE(pauses, an_event_waits_for_its_quorum_and_then_follows)
{
    struct scene s = scene_of(ring_with_spares(3, 3, 1));
    struct peer *near = peer_open(s.sim, s.primary, 0);

    ASKS(near, "PSUBSCRIBE *:*ed", "psubscribe *:*ed 1");
    SAYS(s.sim, s.home, "HSET h f v g v", ":2\r\n");
    SAYS(s.sim, s.home, "HPEXPIRE h 600 FIELDS 1 f", "*1\r\n:1\r\n");
    SAYS(s.sim, s.home, "SET k v PX 50", OK);
    sim_pause(s.sim, s.home, sim_now_ms(s.sim) + 2000);
    sim_pause(s.sim, s.far, sim_now_ms(s.sim) + 2000);
    cr_assert_str_eq(peer_next(near, 1900), "");
    for (int i = 0; i < 2; i++) {
        HEARS(i == 0 ? near : s.listener, EVENT("expired", "k"));
        HEARS(i == 0 ? near : s.listener, EVENT("hexpired", "h"));
    }
    peer_close(near);
    scene_end(&s);
}

CASE(pauses, a_node_that_wakes_delivers_what_its_clients_have_sent)
{
    static const char *const lines[] = {
        "PUBLISH room x", "EVAL \"redis.call('PUBLISH', 'room', 'x')\" 0",
        "MULTI\nPUBLISH room x\nEXEC", UNLOCK "k x"};

    for (size_t i = 0; i < 2 * ARRAY_LEN(lines); i++) {
        struct scene s = scene_of(ring_with_spares(3, 3, 1));
        uint32_t node = i % 2 == 0 ? s.home : s.primary;
        struct peer *sender = peer_open(s.sim, node, 1);

        ASKS(sender, "PUBLISH nobody x", "0");
        sim_pause(s.sim, node, sim_now_ms(s.sim) + FEED_LEASE_MS + 3000);
        (void)sim_run_for(s.sim, FEED_LEASE_MS + 2900);
        peer_send(sender, "%s\nPUBLISH room y", lines[i / 2]);
        HEARS(s.listener, "message room x");
        HEARS(s.listener, "message room y");
        peer_close(sender);
        scene_end(&s);
    }
}

CASE(pauses, expiry_is_reported_within_a_quarter_of_a_second)
{
    struct scene s = scene_of(ring_with_spares(3, 3, 1));

    for (int i = 0; i < 10; i++) {
        (void)sim_run_for(s.sim, 37);
        SAYS(s.sim, s.home, "SET k v PX 100", OK);
        cr_assert_str_eq(peer_next(s.listener, 100 + 250),
                         EVENT("expired", "k"));
    }
    scene_end(&s);
}

/* Put the primary's clock ahead, within clock-skew-max-ms. */
static void
hurry_primary(const struct scene *s)
{
    for (uint32_t node = 0; node < 3; node++)
        sim_tolerate_skew(s->sim, node, 60000);
    sim_clock_jump(s->sim, s->primary, 400);
    (void)sim_run_for(s->sim, ROUNDS_MS);
    cr_assert(sim_wall_ms(s->sim, s->primary) >
              sim_wall_ms(s->sim, s->home) + 300);
}

/* The reader's node has a slow clock, gets its entries late, and reads alone.
 */
CASE(pauses, no_read_returns_a_key_after_its_event)
{
    struct scene s = scene_of(ring_with_spares(3, 3, 1));

    SAYS(s.sim, s.home, "KULA.QUORUM R 1", OK);
    hurry_primary(&s);
    for (int i = 0; i < 10; i++) {
        SAYS(s.sim, s.primary, "SET k v PX 600", OK);
        (void)sim_run_for(s.sim, 550 + i * 5);
        sim_slow(s.sim, s.primary, s.home, 300);
        HEARS(s.listener, EVENT("expired", "k"));
        SAYS(s.sim, s.home, "GET k", "$-1\r\n");
        sim_slow(s.sim, s.primary, s.home, 0);
        (void)sim_run_for(s.sim, 2000);
    }
    scene_end(&s);
}

/* The successor's clock is behind, so the field expires there afterwards. */
CASE(pauses, a_successor_does_not_report_a_field_again)
{
    struct scene s = scene_of(ring_with_spares(3, 3, 1));

    hurry_primary(&s);
    SAYS(s.sim, s.primary, "HSET h f v g v", ":2\r\n");
    SAYS(s.sim, s.primary, "HPEXPIRE h 100 FIELDS 1 f", "*1\r\n:1\r\n");
    HEARS(s.listener, EVENT("hexpired", "h"));
    (void)sim_call(s.sim, s.primary, "SHUTDOWN");
    scene_end(&s);
}

/* The followers see the field expire before they have elected a successor. */
CASE(pauses, a_successor_reports_the_fields_that_its_primary_has_not)
{
    for (int64_t ms = 300; ms <= 900; ms += 100) {
        struct scene s = scene_of(ring_with_spares(3, 3, 1));

        SAYS(s.sim, s.home, "HSET h f v g v", ":2\r\n");
        SAYS(s.sim, s.home, "HPEXPIRE h 500 FIELDS 1 f", "*1\r\n:1\r\n");
        (void)sim_run_for(s.sim, ms);
        sim_pause(s.sim, s.primary, sim_now_ms(s.sim) + 4000);
        HEARS(s.listener, EVENT("hexpired", "h"));
        scene_end(&s);
    }
}

/* The old primary's own entries are void, so it is repaired, and leads again.
 */
CASE(pauses, a_repaired_successor_does_not_report_a_field_again)
{
    for (int64_t ms = 2000; ms <= 2600; ms += 50) {
        struct scene s = scene_of(ring_with_spares(3, 3, 1));
        struct peer *writer = peer_open(s.sim, s.primary, 1);

        SAYS(s.sim, s.home, "HSET h f v g v", ":2\r\n");
        SAYS(s.sim, s.home, "HPEXPIRE h 1600 FIELDS 1 f", "*1\r\n:1\r\n");
        sim_pause(s.sim, s.primary, sim_now_ms(s.sim) + ms);
        peer_send(writer, "SET k v");
        HEARS(s.listener, EVENT("hexpired", "h"));
        HEARS(writer, "OK");
        peer_close(writer);
        scene_end(&s);
    }
}

CASE(pauses, a_loading_node_loses_no_message_of_a_script)
{
    struct scene s = scene_of(ring_with_logs(&SLOPPY, 3, 1, &QUICK));
    int64_t end_ms;
    uint32_t sent = 0;

    sim_crash(s.sim, s.home, false);
    sim_start_slowly(s.sim, s.home, 6000);
    end_ms = sim_now_ms(s.sim) + 8000;
    (void)sim_run_for(s.sim, 2000);
    REFUSES(s.sim, s.home,
            "EVAL \"return redis.call('PUBLISH', 'room', 'x')\" 0", "-LOADING");
    for (; sim_now_ms(s.sim) < end_ms; sent++) {
        int64_t sent_ms = sim_now_ms(s.sim);
        char line[160];

        (void)snprintf(line, sizeof(line), UNLOCK "lock%u %u", sent, sent);
        SAYS(s.sim, s.home, line, ":1\r\n");
        cr_assert(lt(i64, sim_now_ms(s.sim) - sent_ms, 1000),
                  "the reply has waited for the load");
        (void)snprintf(line, sizeof(line), "message room %u", sent);
        cr_assert_str_eq(peer_next(s.listener, 1000), line);
    }
    SAYS(s.sim, s.home, "PUBLISH nobody x", ":0\r\n");
    scene_end(&s);
}

/* Let a key expire every 100 ms for four seconds, and run a script that
 * publishes after each pause. Return the longest wait in the second half. */
static int64_t
unlock_beside_expiry(struct peer *sender, int64_t pause_ms)
{
    struct sim *sim = sender->sim;
    int64_t began_ms, longest_ms = 0;

    for (int i = 0; i < 40; i++)
        peer_send(sender, "SET session:%d v PX %d", i, 100 + 100 * i);
    for (int i = 0; i < 40; i++)
        HEARS(sender, "OK");
    for (began_ms = sim_now_ms(sim); sim_now_ms(sim) < began_ms + 4000;) {
        int64_t sent_ms = sim_now_ms(sim);

        ASKS(sender, UNLOCK "lock free", "1");
        if (sent_ms > began_ms + 2000 && sim_now_ms(sim) - sent_ms > longest_ms)
            longest_ms = sim_now_ms(sim) - sent_ms;
        (void)sim_run_for(sim, pause_ms);
    }
    return longest_ms;
}

/* With long pauses, the follower lacks nothing whenever a key is due. */
CASE(pauses, expiry_makes_no_script_wait_for_a_distant_follower)
{
    for (int64_t pause_ms = 3; pause_ms < 300; pause_ms += 230) {
        struct sim *sim = ring_with_spares(3, 3, 1);
        uint32_t primary = primary_of(sim, 0, 3, "k"), far = (primary + 1) % 3;
        struct peer *sender = peer_open(sim, primary, 0);
        struct peer *listener = peer_open(sim, primary, 0);

        SAYS(sim, primary, "CONFIG SET notify-keyspace-events Ex", OK);
        ASKS(listener, "SUBSCRIBE room", "subscribe room 1");
        ASKS(listener, "PSUBSCRIBE *:*ed", "psubscribe *:*ed 2");
        sim_slow(sim, primary, far, 28);
        sim_slow(sim, far, primary, 28);
        cr_expect(lt(i64, unlock_beside_expiry(sender, pause_ms), 25),
                  "pauses of %d ms", (int)pause_ms);

        sim_slow(sim, primary, far, 0);
        sim_slow(sim, far, primary, 0);
        (void)unlock_beside_expiry(sender, pause_ms);
        while (peer_next(listener, 1000)[0] != '\0')
            continue;
        ASKS(sender, "SET k v PX 100", "OK");
        cr_expect_str_eq(peer_next(listener, 100 + 250), EVENT("expired", "k"));
        peer_close(sender);
        peer_close(listener);
        sim_free(sim);
    }
}
