/*
 * What publishers wait for in an undivided ring, and the limits of that.
 */
#include "sim/stories/pubsub_client.h"

#include "redis/pubsub/feed.h"

#define SCRIPT(channel)                                                        \
    "EVAL \"return redis.call('PUBLISH', '" channel                            \
    "', redis.call('INCR', 'n'))\" 1 n"
#define LARGE_SCRIPT "EVAL \"redis.call('PUBLISH', 'c', ('x'):rep(2^20))\" 1 n"

/* The publisher and the subscriber are at different followers. */
struct scene {
    struct sim *sim;
    uint32_t primary, home, far;
    struct peer *sender, *listener;
};

static struct scene
scene_in(struct sim *sim)
{
    struct scene s = {.sim = sim, .primary = primary_of(sim, 0, 3, "n")};

    sim_keep_saves_prompt(sim);
    s.home = (s.primary + 1) % 3;
    s.far = (s.primary + 2) % 3;
    s.sender = peer_open(sim, s.home, sim_workers(sim) - 1);
    s.listener = peer_open(sim, s.far, 0);
    ASKS(s.listener, "SUBSCRIBE c", "subscribe c 1");
    ASKS(s.sender, "PUBLISH nobody x", "0");
    return s;
}

static struct scene
scene_new(void)
{
    return scene_in(ring_with_spares(3, 3, 1));
}

static void
scene_end(struct scene *s)
{
    peer_close(s->sender);
    peer_close(s->listener);
    sim_free(s->sim);
}

static int64_t
duration_ms(struct peer *peer, const char *line)
{
    int64_t began_ms = sim_now_ms(peer->sim);

    peer_send(peer, "%s", line);
    cr_assert(strlen(peer_next(peer, RECOVERY_MS)) == 1, "%s", peer->text);
    return sim_now_ms(peer->sim) - began_ms;
}

CASE(messages, an_answered_publish_is_not_overtaken)
{
    struct scene s = scene_new();

    sim_slow(s.sim, s.home, s.far, 40);
    ASKS(s.sender, "PUBLISH c 1", "1");
    SAYS(s.sim, s.far, "PUBLISH c 2", ":1\r\n");
    HEARS(s.listener, "message c 1");
    HEARS(s.listener, "message c 2");
    scene_end(&s);
}

CASE(messages, a_client_without_replies_or_one_that_quits_goes_on)
{
    struct scene s = scene_new();

    peer_send(s.sender, "CLIENT REPLY OFF\nPUBLISH c 0\n" SCRIPT("c"));
    HEARS(s.listener, "message c 0");
    HEARS(s.listener, "message c 1");
    ASKS(s.sender, "CLIENT REPLY ON\nPUBLISH c 2\nQUIT", "OK");
    HEARS(s.sender, "1");
    HEARS(s.sender, "OK");
    scene_end(&s);
}

CASE(messages, a_frozen_node_delays_only_those_who_publish_to_it)
{
    struct scene s = scene_new();
    struct peer *other = peer_open(s.sim, s.home, 1);
    struct peer *near = peer_open(s.sim, s.primary, 1);

    ASKS(near, "SUBSCRIBE d", "subscribe d 1");
    sim_pause(s.sim, s.far, sim_now_ms(s.sim) + 9000);
    sim_say(s.sim, s.home, 0, SCRIPT("c") "\n");
    cr_expect(duration_ms(s.sender, "PUBLISH c x") < 120);
    cr_expect(duration_ms(s.sender, "PUBLISH c x") < 20);
    for (int i = 0; i < 2; i++) {
        cr_expect(duration_ms(other, "PUBLISH d x") < 50);
        cr_expect(duration_ms(other, SCRIPT("d")) < 50);
    }
    cr_expect(duration_ms(s.sender, SCRIPT("c")) < 500);
    cr_expect(duration_ms(s.sender, SCRIPT("c")) < 50);
    peer_close(other);
    peer_close(near);
    scene_end(&s);
}

/* Return the longest of some waits, each for a script and then a PUBLISH. */
static int64_t
longest_ms(struct scene *s, int count)
{
    uint64_t most = 0;

    for (; count > 0; count--) {
        most = max_u64(most, (uint64_t)duration_ms(s->sender, SCRIPT("c")));
        most = max_u64(most, (uint64_t)duration_ms(s->sender, "PUBLISH c x"));
        (void)sim_run_for(s->sim, 300);
    }
    return (int64_t)most;
}

CASE(messages, nobody_waits_for_a_killed_node)
{
    struct scene s = scene_new();

    sim_crash(s.sim, s.far, false);
    cr_expect(lt(i64, longest_ms(&s, 10), 50));
    scene_end(&s);
}

/* It stays reachable, and has nothing outstanding between two messages. */
CASE(messages, a_lagging_node_is_awaited_once_and_again_when_it_has_caught_up)
{
    struct scene s = scene_new();

    for (int64_t ms = 50; ms <= 450; ms += 50) {
        sim_slow(s.sim, s.primary, s.far, ms);
        (void)sim_run_for(s.sim, 600);
    }
    cr_expect(lt(i64, longest_ms(&s, 1), 500));
    cr_expect(lt(i64, longest_ms(&s, 10), 50));
    for (int i = 0; i < 22; i++)
        cr_assert(*peer_next(s.listener, 2000) == 'm', "%d", i);
    sim_slow(s.sim, s.primary, s.far, 100);
    (void)sim_run_for(s.sim, 2000);
    ASKS(s.sender, SCRIPT("c") "\nPUBLISH c x", "1");
    HEARS(s.listener, "message c 12");
    HEARS(s.listener, "message c x");
    scene_end(&s);
}

CASE(messages, a_narrow_link_delays_subscribing_by_two_seconds_at_most)
{
    struct scene s = scene_new();
    struct peer *other = peer_open(s.sim, s.home, 0);

    sim_throttle(s.sim, s.home, s.far);
    ASKS(s.sender, "EVAL \"redis.call('PUBLISH', 'c', ('x'):rep(2^19))\" 0",
         "nil");
    peer_send(other, "SUBSCRIBE d");
    cr_expect(eq(str, peer_next(other, FEED_SILENCE_MS), "subscribe d 1"));
    cr_expect(*peer_next(s.listener, 3 * RECOVERY_MS) == 'm');
    peer_close(other);
    scene_end(&s);
}

CASE(messages, a_frozen_node_without_subscribers_delays_no_first_script)
{
    struct sim *sim = ring_with_spares(3, 3, 1);
    uint32_t primary = primary_of(sim, 0, 3, "n");
    struct peer *client = peer_open(sim, primary, 0);

    sim_pause(sim, (primary + 1) % 3, sim_now_ms(sim) + 9000);
    cr_expect(duration_ms(client, SCRIPT("c")) < 50);
    peer_close(client);
    sim_free(sim);
}

CASE(messages, a_script_awaits_the_node_that_publish_has_skipped)
{
    struct scene s = scene_new();

    sim_slow(s.sim, s.home, s.far, 200);
    ASKS(s.sender, "PUBLISH c 0", "1");
    ASKS(s.sender, SCRIPT("c"), "1");
    HEARS(s.listener, "message c 0");
    HEARS(s.listener, "message c 1");
    scene_end(&s);
}

CASE(messages, those_of_an_answered_script_survive_its_primary)
{
    struct scene s = scene_new();

    sim_slow(s.sim, s.primary, s.far, 150);
    ASKS(s.sender, SCRIPT("c"), "1");
    sim_reset_between(s.sim, s.primary, s.far);
    sim_crash(s.sim, s.primary, true);
    HEARS(s.listener, "message c 1");
    scene_end(&s);
}

static void
publish_over_slow_link(struct scene *s)
{
    ASKS(s->sender, SCRIPT("c"), "1");
    HEARS(s->listener, "message c 1");
    sim_slow(s->sim, s->primary, s->far, 200);
    peer_send(s->sender, SCRIPT("c") "\nPUBLISH c 3");
    (void)sim_run_for(s->sim, 30);
}

CASE(messages, a_resent_script_awaits_those_of_its_first_attempt)
{
    struct scene s = scene_new();

    publish_over_slow_link(&s);
    sim_reset_between(s.sim, s.primary, s.home);
    HEARS(s.listener, "message c 2");
    HEARS(s.listener, "message c 3");
    scene_end(&s);
}

CASE(messages, a_stopping_primary_lets_them_arrive)
{
    struct scene s = scene_new();

    sim_exit_when_stopped(s.sim);
    publish_over_slow_link(&s);
    sim_say(s.sim, s.primary, 0, "SHUTDOWN\n");
    HEARS(s.listener, "message c 2");
    HEARS(s.listener, "message c 3");
    scene_end(&s);
}

/* Publish until the subscriber's node has exited and its feed has ended. */
static void
expect_no_stall(struct scene *s)
{
    int64_t began_ms = sim_now_ms(s->sim), up_ms = began_ms;

    sim_exit_when_stopped(s->sim);
    while (sim_now_ms(s->sim) < up_ms + 2 * FEED_SILENCE_MS) {
        cr_assert(lt(i64, duration_ms(s->sender, SCRIPT("c")), 500));
        cr_assert(lt(i64, duration_ms(s->sender, "PUBLISH c x"), 500));
        if (sim_is_up(s->sim, s->far)) {
            up_ms = sim_now_ms(s->sim);
            cr_assert(up_ms - began_ms < RECOVERY_MS, "it does not stop");
        } else {
            cr_assert(eq(str, s->sender->text, "0"));
        }
        (void)sim_run_for(s->sim, 5);
    }
}

CASE(messages, nobody_waits_for_a_node_that_has_stopped)
{
    struct scene s = scene_new();

    sim_say(s.sim, s.far, 0, "SHUTDOWN\n");
    expect_no_stall(&s);
    scene_end(&s);
}

CASE(messages, nobody_waits_for_a_node_that_has_left)
{
    struct scene s = scene_new();
    struct peer *admin = peer_open(s.sim, s.primary, 0);

    peer_send(admin, "KULA.TOPOLOGY APPLY FORCE LEAVE node%u:6379", s.far);
    expect_no_stall(&s);
    peer_close(admin);
    scene_end(&s);
}

CASE(messages, a_node_is_awaited_again_after_its_restart)
{
    struct scene s = scene_new();

    sim_exit_when_stopped(s.sim);
    sim_say(s.sim, s.far, 0, "SHUTDOWN\n");
    for (int ms = 0; ms < RECOVERY_MS && sim_is_up(s.sim, s.far); ms++)
        (void)sim_run_for(s.sim, 1);
    peer_close(s.listener);
    sim_start(s.sim, s.far);
    s.listener = peer_open(s.sim, s.far, 0);
    ASKS(s.listener, "SUBSCRIBE c", "subscribe c 1");
    sim_slow(s.sim, s.primary, s.far, 150);
    ASKS(s.sender, SCRIPT("c") "\nPUBLISH c 2", "1");
    HEARS(s.listener, "message c 1");
    HEARS(s.listener, "message c 2");
    scene_end(&s);
}

/* The primary learns of the stop first, and its last message is slow. */
CASE(messages, a_stopping_node_delivers_none_out_of_order)
{
    struct scene s = scene_new();
    int count = 0;

    sim_exit_when_stopped(s.sim);
    ASKS(s.sender, SCRIPT("c"), "1");
    HEARS(s.listener, "message c 1");
    sim_slow(s.sim, s.primary, s.far, 200);
    sim_slow(s.sim, s.far, s.home, 60);
    sim_say(s.sim, s.far, 0, "SHUTDOWN\n");
    while (sim_is_up(s.sim, s.far)) {
        cr_assert(sim_now_ms(s.sim) < 10 * RECOVERY_MS, "it does not stop");
        (void)duration_ms(s.sender, SCRIPT("c"));
        (void)duration_ms(s.sender, "PUBLISH c x");
    }
    for (; *peer_next(s.listener, 0) != '\0'; count++)
        cr_assert((strcmp(s.listener->text, "message c x") == 0) == count % 2,
                  "%d: %s", count, s.listener->text);
    scene_end(&s);
}

/* Transactions publish for 4 s. */
static void
expect_no_loss(struct scene *s)
{
    enum { SENDERS = 40, COUNT = 400 };
    struct peer *senders[SENDERS];

    for (int i = 0; i < SENDERS; i++)
        senders[i] = peer_open(s->sim, s->home, 0);
    for (int i = 0; i < COUNT; i++) {
        peer_send(senders[i % SENDERS], "MULTI\nINCR n\nPUBLISH c x\nEXEC");
        (void)sim_run_for(s->sim, 10);
    }
    for (int i = 0; i < COUNT; i++)
        cr_assert(eq(str, peer_next(s->listener, 3000), "message c x"), "%d",
                  i);
    for (int i = 0; i < SENDERS; i++)
        peer_close(senders[i]);
}

/* The preferred primary is starting again, and `home` leads meanwhile. */
static struct scene
scene_of_return(void)
{
    struct scene s = scene_new();

    sim_crash(s.sim, s.primary, false);
    (void)sim_run_for(s.sim, 5000);
    s.home = primary_of(s.sim, s.home, 3, "n");
    s.far = 3 - s.primary - s.home;
    peer_close(s.listener);
    s.listener = peer_open(s.sim, s.far, 0);
    ASKS(s.listener, "SUBSCRIBE c", "subscribe c 1");
    sim_start(s.sim, s.primary);
    return s;
}

CASE(messages, a_primary_that_hands_back_lets_them_arrive)
{
    struct scene s = scene_of_return();

    sim_slow(s.sim, s.home, s.far, 90);
    expect_no_loss(&s);
    cr_expect(primary_of(s.sim, 0, 3, "n") == s.primary);
    scene_end(&s);
}

CASE(messages, a_primary_whose_feeds_have_ended_awaits_new_ones)
{
    struct scene s = scene_new();

    sim_pause(s.sim, s.primary, sim_now_ms(s.sim) + 3000);
    (void)sim_run_for(s.sim, 2990);
    sim_slow(s.sim, s.far, s.primary, 90);
    expect_no_loss(&s);
    scene_end(&s);
}

CASE(messages, a_primary_that_leaves_the_ring_lets_them_arrive)
{
    struct scene s = scene_new();

    sim_slow(s.sim, s.primary, s.far, 90);
    peer_send(s.sender, "KULA.TOPOLOGY APPLY FORCE LEAVE node%u:6379",
              s.primary);
    expect_no_loss(&s);
    cr_expect(primary_of(s.sim, s.home, 3, "n") != s.primary, "%s",
              peer_next(s.sender, 0));
    scene_end(&s);
}

CASE(messages, a_held_reply_fails_no_other_write)
{
    struct scene s = scene_new();
    struct peer *other = peer_open(s.sim, s.home, sim_workers(s.sim) - 1);

    sim_set_setting(s.sim, SETTING_QUORUM_TIMEOUT_MS, "300");
    ASKS(s.sender, SCRIPT("c"), "1");
    sim_pause(s.sim, s.far, sim_now_ms(s.sim) + 9000);
    peer_send(s.sender, SCRIPT("c"));
    for (int i = 0; i < 20; i++)
        ASKS(other,
             "CLIENT REPLY SKIP\nEVAL \"redis.call('INCR', 'm') return "
             "('x'):rep(2^20)\" 1 m\nEXISTS m",
             "1");
    ASKS(other, "GET m", "20");
    HEARS(s.sender, "1");
    peer_close(other);
    scene_end(&s);
}

CASE(messages, a_script_that_nobody_hears_passes_an_open_write)
{
    struct scene s = scene_new();
    struct peer *other = peer_open(s.sim, s.primary, 0);

    ASKS(other, "KULA.QUORUM W 3", "OK");
    ASKS(other, SCRIPT("c"), "1");
    sim_slow(s.sim, s.primary, s.far, 150);
    peer_send(other, SCRIPT("c"));
    (void)sim_run_for(s.sim, 5);
    cr_expect(duration_ms(s.sender, SCRIPT("nobody")) < 50);
    peer_close(other);
    scene_end(&s);
}

CASE(messages, a_stopping_primary_awaits_no_unreachable_node)
{
    struct scene s = scene_new();

    ASKS(s.sender, SCRIPT("c"), "1");
    sim_cut(s.sim, s.primary, s.far, true);
    sim_reset_between(s.sim, s.primary, s.far);
    sim_say(s.sim, s.home, 0, SCRIPT("c") "\n");
    (void)sim_run_for(s.sim, 30);
    sim_say(s.sim, s.primary, 0, "SHUTDOWN\n");
    (void)sim_run_for(s.sim, 30);
    cr_expect(duration_ms(s.sender, SCRIPT("nobody")) < 1000);
    scene_end(&s);
}

CASE(messages, those_of_a_former_primary_do_not_come_late)
{
    struct scene s = scene_new();

    sim_cut(s.sim, s.primary, s.far, true);
    peer_send(s.sender, SCRIPT("c") "\nPUBLISH c 2");
    (void)sim_run_for(s.sim, 50);
    sim_partition(s.sim, 1U << s.primary, 7 ^ 1U << s.primary);
    (void)sim_run_for(s.sim, 3000);
    sim_heal(s.sim);
    while (*peer_next(s.listener, 3000) != '\0')
        cr_expect(eq(str, s.listener->text, "message c 2"));
    cr_expect(sim_is_closed(s.listener->conn));
    scene_end(&s);
}

/* The script is resent through another node, and answered without them. */
CASE(messages, those_of_a_first_attempt_do_not_come_late_without_a_chain)
{
    struct sim *sim = five_nodes(&SLOPPY, 1);
    uint32_t primary = primary_of(sim, 0, NODES, "n");
    uint32_t home = (primary + 1) % NODES;
    struct scene s = {.sim = sim,
                      .sender = peer_open(sim, home, 0),
                      .listener = peer_open(sim, home, 0)};

    ASKS(s.sender, "KULA.ORDER NONE", "OK");
    ASKS(s.listener, "SUBSCRIBE c", "subscribe c 1");
    ASKS(s.sender, SCRIPT("c"), "1");
    HEARS(s.listener, "message c 1");
    sim_cut(sim, primary, home, true);
    ASKS(s.sender, SCRIPT("c") "\nPUBLISH c 3", "1");
    HEARS(s.listener, "message c 3");
    sim_heal(sim);
    cr_expect(eq(str, peer_next(s.listener, 3000), ""));
    scene_end(&s);
}

CASE(messages, nobody_waits_for_another_data_centre)
{
    struct sim_ring ring = SLOPPY;
    struct scene s;

    ring.datacenters = 3;
    ring.replicas = 1;
    s = scene_in(ring_of(&ring, 3, 1));
    sim_cut(s.sim, s.primary, s.far, true);
    sim_slow(s.sim, s.home, s.far, 90);
    cr_expect(duration_ms(s.sender, "PUBLISH c 0") < 20);
    cr_expect(duration_ms(s.sender, SCRIPT("c")) < 60);
    HEARS(s.listener, "message c 0");
    HEARS(s.listener, "message c 1");
    scene_end(&s);
}

/* ---- limits ---- */

CASE(messages, a_subscriber_that_never_reads_is_dropped_and_stops_no_script)
{
    struct scene s = scene_new();

    SAYS(s.sim, s.far,
         "CONFIG SET client-output-buffer-limit \"pubsub 2mb 0 0\"", "+OK\r\n");
    (void)sim_run_for(s.sim, 200);
    sim_hold_output(s.sim, s.listener->conn, true);
    for (int i = 0; i < 6; i++)
        ASKS(s.sender, LARGE_SCRIPT, "nil");
    cr_expect(sim_is_closed(s.listener->conn));
    scene_end(&s);
}

FULL_CASE(messages, the_feed_to_a_frozen_node_is_dropped_at_its_limit)
{
    enum { COUNT = 70 };
    struct scene s = scene_new();
    int64_t began_ms = sim_now_ms(s.sim);
    struct peer *senders[COUNT];

    sim_pause(s.sim, s.far, began_ms + 9000);
    for (int i = 0; i < COUNT; i++) {
        senders[i] = peer_open(s.sim, s.home, 0);
        peer_send(senders[i], LARGE_SCRIPT);
    }
    for (int i = 0; i < COUNT; i++) {
        HEARS(senders[i], "nil");
        peer_close(senders[i]);
    }
    cr_expect(sim_now_ms(s.sim) - began_ms <
              FEED_SILENCE_MS - FEED_HEARTBEAT_MS);
    cr_expect(strstr(sim_call(s.sim, s.primary, "INFO stats"),
                     "pubsub_feeds_lost:1") != NULL);
    scene_end(&s);
}
