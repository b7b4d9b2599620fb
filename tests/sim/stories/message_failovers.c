/*
 * Which subscribers a failover, a node's death or a late subscription
 * disconnects, and which ones it must leave alone.
 */
#include "sim/stories/pubsub_client.h"

#include "redis/pubsub/feed.h"

#include <stdio.h>

#define TRANSACTION "MULTI\nINCR n\nPUBLISH done x\nEXEC"
#define SCRIPT                                                                 \
    "EVAL \"redis.call('INCR', 'n') redis.call('PUBLISH', 'done', 'x')\" 1 n"

/* Nothing is ever published for the last two. */
enum { DONE, EVENT, PLAIN, IDLE, IDLE_PATTERN, LISTENERS };

static const char *const CHANNELS[] = {"done", "__keyspace@0__:n", "plain",
                                       "control", "dormant:*"};

/* The publisher and the subscribers are at two nodes that do not lead "n". */
struct scene {
    struct sim *sim;
    uint32_t all, primary, home, far;
    struct peer *sender, *listeners[LISTENERS];
};

static struct peer *
subscribe(struct scene *s, const char *command, const char *topic)
{
    struct peer *peer = peer_open(s->sim, s->far, 0);

    peer_send(peer, "%s %s", command, topic);
    cr_assert(strstr(peer_next(peer, RECOVERY_MS), "subscribe") != NULL);
    return peer;
}

static void
subscribe_all(struct scene *s)
{
    for (int i = 0; i < LISTENERS; i++)
        s->listeners[i] = subscribe(
            s, i == IDLE_PATTERN ? "PSUBSCRIBE" : "SUBSCRIBE", CHANNELS[i]);
}

static struct scene
scene_in(struct sim *sim, uint32_t nodes)
{
    struct scene s = {.sim = sim,
                      .all = (1U << nodes) - 1,
                      .primary = primary_of(sim, 0, nodes, "n")};

    s.home = (s.primary + 1) % nodes;
    s.far = (s.primary + 2) % nodes;
    SAYS(sim, s.home, "CONFIG SET notify-keyspace-events K$", "+OK\r\n");
    s.sender = peer_open(sim, s.home, 0);
    subscribe_all(&s);
    ASKS(s.sender, "PUBLISH plain x", "1");
    HEARS(s.listeners[PLAIN], "message plain x");
    (void)sim_run_for(sim, 200);
    return s;
}

static struct scene
scene_new(void)
{
    return scene_in(ring_with_spares(3, 3, 1), 3);
}

/* `closed` has a bit for each listener that must have been disconnected. */
static void
scene_end(struct scene *s, uint32_t closed)
{
    (void)sim_run_for(s->sim, RECOVERY_MS);
    for (int i = 0; i < LISTENERS; i++) {
        cr_expect(sim_is_closed(s->listeners[i]->conn) == (closed >> i & 1),
                  "%s", CHANNELS[i]);
        peer_close(s->listeners[i]);
    }
    peer_close(s->sender);
    sim_free(s->sim);
}

static void
isolate(struct scene *s, uint32_t node)
{
    sim_partition(s->sim, 1U << node, s->all ^ 1U << node);
}

/* Return when the followers have the write, and the primary does not know. */
static void
leave_in_doubt(struct scene *s, const char *lines)
{
    for (uint32_t node = 0; s->all >> node != 0; node++) {
        if (node != s->primary) sim_slow(s->sim, node, s->primary, 60);
    }
    peer_send(s->sender, "%s\nPING", lines);
    (void)sim_run_for(s->sim, 100);
}

static void
expect_answered_once(struct scene *s)
{
    while (strcmp(peer_next(s->sender, RECOVERY_MS), "PONG") != 0)
        cr_assert(*s->sender->text != '\0' &&
                  strstr(s->sender->text, "UNCERTAIN") == NULL);
    ASKS(s->sender, "GET n", "1");
}

CASE(failovers, a_transaction_from_the_log_closes_its_channel_and_the_events)
{
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        struct scene s = scene_new();

        leave_in_doubt(&s, TRANSACTION);
        sim_crash(s.sim, s.primary, is_silent);
        expect_answered_once(&s);
        scene_end(&s, 1 << DONE | 1 << EVENT);
    }
}

CASE(failovers, so_does_it_in_a_divided_ring)
{
    struct scene s = scene_in(five_nodes(&SLOPPY, 1), NODES);

    leave_in_doubt(&s, TRANSACTION);
    sim_crash(s.sim, s.primary, false);
    expect_answered_once(&s);
    scene_end(&s, 1 << DONE | 1 << EVENT);
}

CASE(failovers, a_script_from_the_log_closes_only_the_channels_that_it_used)
{
    for (int is_divided = 0; is_divided < 2; is_divided++) {
        struct scene s =
            is_divided ? scene_in(five_nodes(&SLOPPY, 1), NODES) : scene_new();

        /* A script's first run tries a batch, which takes a round trip more. */
        ASKS(s.sender, SCRIPT "\nDEL n", "nil");
        HEARS(s.sender, "1");
        leave_in_doubt(&s, SCRIPT);
        sim_crash(s.sim, s.primary, false);
        HEARS(s.sender, "nil");
        expect_answered_once(&s);
        scene_end(&s, 1 << DONE | 1 << EVENT);
    }
}

CASE(failovers, other_scripts_and_plain_publishers_close_only_the_events)
{
    struct scene s = scene_new();

    SAYS(s.sim, s.primary, "PUBLISH plain y", ":1\r\n");
    leave_in_doubt(&s, "EVAL \"redis.call('INCR', 'n') -- publish\" 1 n");
    sim_crash(s.sim, s.primary, false);
    expect_answered_once(&s);
    sim_start(s.sim, s.primary);
    scene_end(&s, 1 << EVENT);
}

CASE(failovers, a_primary_that_dies_with_an_answered_event_closes_the_events)
{
    struct scene s = scene_new();

    sim_cut(s.sim, s.primary, s.far, true);
    ASKS(s.sender, "INCR n", "1");
    sim_reset_between(s.sim, s.primary, s.far);
    sim_crash(s.sim, s.primary, false);
    (void)sim_run_for(s.sim, 3000);
    sim_heal(s.sim);
    sim_start(s.sim, s.primary);
    scene_end(&s, 1 << EVENT);
}

CASE(failovers, a_killed_follower_and_a_stopped_primary_close_nobody)
{
    struct scene s = scene_new();

    sim_crash(s.sim, s.home, false);
    (void)sim_run_for(s.sim, 5000);
    sim_start(s.sim, s.home);
    (void)sim_run_for(s.sim, 5000);
    SAYS(s.sim, s.primary, "INCR n", ":1\r\n");
    sim_exit_when_stopped(s.sim);
    sim_say(s.sim, s.primary, 0, "SHUTDOWN\n");
    (void)sim_run_for(s.sim, 5000);
    sim_start(s.sim, s.primary);
    scene_end(&s, 0);
}

/* The hub closes "plain" by its own judgement, and the debt names "done". */
CASE(failovers, a_publisher_that_dies_in_a_partition_closes_its_channels)
{
    struct scene s = scene_new();

    isolate(&s, s.home);
    ASKS(s.sender, "PUBLISH done x", "1");
    (void)sim_run_for(s.sim, 3000);
    sim_crash(s.sim, s.home, false);
    sim_heal(s.sim);
    sim_start(s.sim, s.home);
    scene_end(&s, 1 << DONE | 1 << EVENT | 1 << PLAIN);
}

/* The subscribers' node sees a healthy link break, as in an ordinary crash. */
static void
kill_behind_partition(struct scene *s, uint32_t node)
{
    sim_reset_between(s->sim, node, s->far);
    sim_crash(s->sim, node, false);
    sim_heal(s->sim);
    (void)sim_run_for(s->sim, 5000);
}

CASE(failovers, so_does_one_that_is_killed_before_the_partition_is_noticed)
{
    static const char *const LINES[] = {"PUBLISH done x",
                                        "MULTI\nPUBLISH done x\nEXEC"};

    for (size_t i = 0; i < ARRAY_LEN(LINES); i++) {
        struct scene s = scene_new();

        sim_cut(s.sim, s.home, s.far, true);
        peer_send(s.sender, "%s\nPING", LINES[i]);
        while (strcmp(peer_next(s.sender, RECOVERY_MS), "PONG") != 0)
            cr_assert(*s.sender->text != '\0');
        kill_behind_partition(&s, s.home);
        sim_start(s.sim, s.home);
        scene_end(&s, 1 << DONE | 1 << EVENT);
    }
}

/* As with Celery, each job has a channel. The debt is saved long before the
 * message that matters, and still has to name it. */
CASE(failovers, a_debt_with_many_channels_spares_the_quiet_ones)
{
    struct scene s = scene_new();
    struct peer *busy = subscribe(&s, "PSUBSCRIBE", "celery-task-*");

    sim_cut(s.sim, s.home, s.far, true);
    for (int i = 0; i < 1000; i++) {
        peer_send(s.sender, "PUBLISH celery-task-meta-%d x", i);
        cr_assert(*peer_next(s.sender, RECOVERY_MS) != '\0');
    }
    peer_send(s.sender, "PUBLISH done x");
    cr_assert(*peer_next(s.sender, RECOVERY_MS) != '\0');
    kill_behind_partition(&s, s.home);
    sim_start(s.sim, s.home);
    (void)sim_run_for(s.sim, RECOVERY_MS);
    cr_expect(sim_is_closed(busy->conn));
    peer_close(busy);
    peer_close(s.listeners[PLAIN]); /* that depends on the link's state */
    s.listeners[PLAIN] = subscribe(&s, "SUBSCRIBE", CHANNELS[PLAIN]);
    scene_end(&s, 1 << DONE | 1 << EVENT);
}

/* Its last packets say that it has not waited for the subscribers' node. */
CASE(failovers, a_publisher_that_dies_behind_a_slow_link_spares_the_quiet_ones)
{
    struct scene s = scene_new();

    sim_slow(s.sim, s.far, s.home, 600);
    for (int i = 0; i < 5; i++) {
        ASKS(s.sender, "PUBLISH done x", "1");
        (void)sim_run_for(s.sim, 50);
    }
    sim_crash(s.sim, s.home, false);
    (void)sim_run_for(s.sim, 5000);
    cr_expect(sim_is_closed(s.listeners[DONE]->conn));
    sim_slow(s.sim, s.far, s.home, 0);
    sim_start(s.sim, s.home);
    scene_end(&s, 1 << DONE | 1 << EVENT | 1 << PLAIN);
}

/* The partition also outlasts the run that has inherited the debt. */
CASE(failovers, so_does_one_that_had_never_published)
{
    for (int restarts = 1; restarts <= 2; restarts++) {
        struct scene s = scene_new();

        isolate(&s, s.far);
        (void)sim_run_for(s.sim, 3000);
        SAYS(s.sim, s.primary, "PUBLISH done x", ":0\r\n");
        for (int i = 0; i < restarts; i++) {
            sim_crash(s.sim, s.primary, true);
            sim_start(s.sim, s.primary);
            (void)sim_run_for(s.sim, 8000);
        }
        sim_heal(s.sim);
        scene_end(&s, 1 << DONE | 1 << EVENT);
    }
}

CASE(failovers, the_removal_of_a_dead_publisher_closes_every_channel)
{
    struct scene s = scene_in(five_nodes(&SLOPPY, 1), NODES);
    char line[64];

    sim_cut(s.sim, s.home, s.far, true);
    ASKS(s.sender, "PUBLISH done x", "1");
    kill_behind_partition(&s, s.home);
    (void)sim_run_for(s.sim, 15000);
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY REMOVE node%u:6379",
                   s.home);
    cr_assert(*sim_call(s.sim, s.far, line) != '-');
    scene_end(&s, (1 << LISTENERS) - 1);
}

/* The sender has not noticed the partition, and knows no subscriber. */
CASE(failovers, no_subscription_is_confirmed_before_a_sender_can_doubt)
{
    struct scene s = scene_new();
    struct peer *late;

    sim_cut(s.sim, s.far, s.home, true);
    sim_reset_between(s.sim, s.home, s.far);
    late = subscribe(&s, "SUBSCRIBE", "news");
    ASKS(s.sender, "PUBLISH news x", "0");
    kill_behind_partition(&s, s.home);
    sim_start(s.sim, s.home);
    (void)sim_run_for(s.sim, RECOVERY_MS);
    cr_expect(sim_is_closed(late->conn));
    peer_close(late);
    scene_end(&s, 1 << EVENT);
}

CASE(failovers, a_publisher_that_has_caught_up_dies_without_a_debt)
{
    struct scene s = scene_new();
    struct peer *late;

    sim_cut(s.sim, s.home, s.far, true);
    ASKS(s.sender, "PUBLISH done x", "1");
    sim_heal(s.sim);
    HEARS(s.listeners[DONE], "message done x");
    (void)sim_run_for(s.sim, 8000);
    ASKS(s.sender, "PUBLISH done y", "1");
    sim_crash(s.sim, s.home, false);
    late = subscribe(&s, "SUBSCRIBE", "done");
    sim_start(s.sim, s.home);
    (void)sim_run_for(s.sim, RECOVERY_MS);
    cr_expect(!sim_is_closed(late->conn));
    peer_close(late);
    scene_end(&s, 0);
}

/* In a divided ring, the client's node sends a transaction's message. */
CASE(failovers, a_publisher_that_dies_after_its_reply_has_delivered)
{
    static const char *const LINES[] = {TRANSACTION, SCRIPT,
                                        "INCR n\nPUBLISH done x"};

    for (size_t i = 0; i < ARRAY_LEN(LINES); i++) {
        struct scene s = scene_in(five_nodes(&SLOPPY, 1), NODES);

        sim_slow(s.sim, s.home, s.far, 40);
        peer_send(s.sender, "%s\nPING", LINES[i]);
        while (strcmp(peer_next(s.sender, RECOVERY_MS), "PONG") != 0)
            cr_assert(*s.sender->text != '\0');
        sim_reset_between(s.sim, s.home, s.far);
        sim_crash(s.sim, s.home, false);
        HEARS(s.listeners[DONE], "message done x");
        for (int k = 0; k < LISTENERS; k++)
            peer_close(s.listeners[k]);
        peer_close(s.sender);
        sim_free(s.sim);
    }
}

CASE(failovers, a_subscription_in_a_partition_ends_only_if_it_missed_a_message)
{
    static const struct {
        const char *command, *topic;
        bool has_missed;
    } LATE[] = {
        {"SUBSCRIBE", "news", true},   {"SUBSCRIBE", "scripted", true},
        {"PSUBSCRIBE", "news*", true}, {"PSUBSCRIBE", "n*", true},
        {"SUBSCRIBE", "quiet", false}, {"PSUBSCRIBE", "quiet*", false},
    };

    for (int64_t ms = 1000; ms < 2 * FEED_LEASE_MS; ms *= 35) {
        struct scene s = scene_new();
        struct peer *late[ARRAY_LEN(LATE)];

        ASKS(s.sender, "PUBLISH quiet x", "0");
        (void)sim_run_for(s.sim, 2 * FEED_HEARTBEAT_MS);
        isolate(&s, s.far);
        for (size_t i = 0; i < ARRAY_LEN(LATE); i++)
            late[i] = subscribe(&s, LATE[i].command, LATE[i].topic);
        ASKS(s.sender, "PUBLISH news x", "0");
        ASKS(s.sender,
             "EVAL \"return redis.call('PUBLISH', 'scripted', 'x')\" 1 n", "0");
        (void)sim_run_for(s.sim, ms);
        sim_heal(s.sim);
        (void)sim_run_for(s.sim, 5000);
        for (size_t i = 0; i < ARRAY_LEN(LATE); i++) {
            cr_expect(sim_is_closed(late[i]->conn) == LATE[i].has_missed, "%s",
                      LATE[i].topic);
            peer_close(late[i]);
        }
        scene_end(&s, 0);
    }
}

/* The primary knows no subscriber, so its write makes no event. */
CASE(failovers, so_does_the_first_subscription_to_events)
{
    struct scene s = scene_new();

    for (int i = 0; i < LISTENERS; i++)
        peer_close(s.listeners[i]);
    (void)sim_run_for(s.sim, 1000);
    isolate(&s, s.far);
    subscribe_all(&s);
    ASKS(s.sender, "INCR n", "1");
    sim_heal(s.sim);
    scene_end(&s, 1 << EVENT);
}

CASE(failovers, a_healthy_ring_keeps_the_new_subscriber_of_a_busy_channel)
{
    struct scene s = scene_new();

    peer_close(s.listeners[DONE]);
    (void)sim_run_for(s.sim, 100);
    ASKS(s.sender, "PUBLISH done x", "0");
    s.listeners[DONE] = subscribe(&s, "SUBSCRIBE", CHANNELS[DONE]);
    scene_end(&s, 0);
}
