/*
 * The order of the messages of scripts and transactions in a divided ring.
 */
#include "sim/stories/pubsub_client.h"

#include "node/inside.h"
#include "redis/pubsub/feed.h"

#include <stdio.h>
#include <stdlib.h>

#define COUNT(key) "redis.call('PUBLISH', 'c', redis.call('INCR', " key "))"
#define SCRIPT "EVAL \"" COUNT("KEYS[1]") "\" 1 "

/* The subscriber is at `far`, which does not own "n". Neither does `home`. */
struct scene {
    struct sim *sim;
    uint32_t primary, follower, home, far;
    struct peer *listener;
    char other[16]; /* a key whose primary is the fifth node */
};

static struct scene
scene_new(void)
{
    struct scene s = {.sim = five_nodes(&SLOPPY, 1)};
    uint32_t owners[3], rest = (1U << NODES) - 1, i = 0;

    sim_keep_saves_prompt(s.sim);
    owners_of(s.sim, NODES, "n", owners);
    s.primary = owners[0];
    s.follower = owners[1];
    rest ^= 1U << owners[0] | 1U << owners[1] | 1U << owners[2];
    s.home = (uint32_t)__builtin_ctz(rest);
    s.far = (uint32_t)__builtin_ctz(rest ^ 1U << s.home);
    do {
        (void)snprintf(s.other, sizeof(s.other), "other%u", i++);
    } while (primary_of(s.sim, 0, NODES, s.other) != owners[2]);
    s.listener = peer_open(s.sim, s.far, 0);
    ASKS(s.listener, "SUBSCRIBE c", "subscribe c 1");
    return s;
}

static void
scene_end(struct scene *s)
{
    peer_close(s->listener);
    sim_free(s->sim);
}

static void
hears_number(struct scene *s, int number)
{
    char expected[32];

    (void)snprintf(expected, sizeof(expected), "message c %d", number);
    HEARS(s->listener, expected);
}

enum { IN_SET, IN_MULTI, ACROSS, UNDECLARED, ACROSS_IN_MULTI, WAYS };

static void
count_in(struct scene *s, struct peer *peer, int way)
{
    switch (way) {
    case IN_SET: peer_send(peer, SCRIPT "n"); break;
    case IN_MULTI: peer_send(peer, "MULTI\n" SCRIPT "n\nEXEC"); break;
    case ACROSS:
        peer_send(
            peer,
            "EVAL \"redis.call('INCR', KEYS[2]) " COUNT("KEYS[1]") "\" 2 n %s",
            s->other);
        break;
    case UNDECLARED: peer_send(peer, "EVAL \"" COUNT("'n'") "\" 0"); break;
    default:
        peer_send(peer, "MULTI\nINCR %s\n" SCRIPT "n\nEXEC", s->other);
        break;
    }
}

/* Either node that could send the first message has a slow link. */
CASE(order, subscribers_see_a_counter_rise)
{
    struct scene s = scene_new();
    struct peer *first = peer_open(s.sim, s.home, 0);
    struct peer *second = peer_open(s.sim, s.follower, 1);
    int number = 0;

    for (int i = 0; i < 2 * WAYS * WAYS; i++) {
        uint32_t slow = i < WAYS * WAYS ? s.home : s.primary;

        sim_slow(s.sim, slow, s.far, 250);
        count_in(&s, first, i % WAYS);
        (void)sim_run_for(s.sim, 30);
        count_in(&s, second, i / WAYS % WAYS);
        hears_number(&s, ++number);
        hears_number(&s, ++number);
        sim_slow(s.sim, slow, s.far, 0);
        (void)sim_run_for(s.sim, 500);
    }
    peer_close(first);
    peer_close(second);
    scene_end(&s);
}

CASE(order, one_connection_keeps_it_across_sets)
{
    struct scene s = scene_new();
    struct peer *sender = peer_open(s.sim, s.home, 0);

    SAYS(s.sim, s.home, "SET n 0", "+OK\r\n");
    peer_send(sender, "SET %s 1", s.other);
    HEARS(sender, "OK");
    sim_slow(s.sim, s.primary, s.far, 250);
    peer_send(sender, SCRIPT "n\n" SCRIPT "%s\nPUBLISH c 3", s.other);
    for (int number = 1; number <= 3; number++)
        hears_number(&s, number);
    peer_close(sender);
    scene_end(&s);
}

/* The successor's tenure is later than that of the other set. */
CASE(order, a_former_primary_is_not_heard_late_but_other_sets_are)
{
    struct scene s = scene_new();
    struct peer *sender = peer_open(s.sim, s.home, 0);

    ASKS(sender, SCRIPT "n", "nil");
    hears_number(&s, 1);
    sim_cut(s.sim, s.primary, s.far, true);
    ASKS(sender, SCRIPT "n", "nil");
    sim_partition(s.sim, 1U << s.primary,
                  ((1U << NODES) - 1) ^ 1U << s.primary);
    (void)sim_run_for(s.sim, 3000);
    ASKS(sender, SCRIPT "n", "nil");
    hears_number(&s, 3);
    peer_send(sender, SCRIPT "%s", s.other);
    hears_number(&s, 1);
    sim_heal(s.sim);
    cr_expect(eq(str, peer_next(s.listener, 3000), ""));
    cr_expect(sim_is_closed(s.listener->conn));
    peer_close(sender);
    scene_end(&s);
}

/* A node takes several sets back, while their present primaries publish. */
CASE(order, handovers_keep_it_and_disconnect_nobody)
{
    enum { KEYS = 12, ROUNDS = 60 };
    struct scene s = scene_new();
    struct peer *senders[KEYS];
    int last[KEYS] = {0};

    sim_crash(s.sim, s.primary, false);
    (void)sim_run_for(s.sim, 5000);
    for (uint32_t i = 0; i < NODES; i++) {
        if (i != s.far && i != s.primary) sim_slow(s.sim, i, s.far, 60);
    }
    for (int i = 0; i < KEYS; i++)
        senders[i] = peer_open(s.sim, s.home, 0);
    sim_start(s.sim, s.primary);
    for (int i = 0; i < KEYS * ROUNDS; i++) {
        peer_send(senders[i % KEYS],
                  "EVAL \"redis.call('PUBLISH', 'c', ARGV[1] + 100 * "
                  "redis.call('INCR', KEYS[1]))\" 1 %.*s %d",
                  1 + i / 2 % (KEYS / 2), "nnnnnn", i / 2 % (KEYS / 2));
        (void)sim_run_for(s.sim, 6);
    }
    for (int i = 0; i < KEYS * ROUNDS; i++) {
        char *text = peer_next(s.listener, RECOVERY_MS);
        int value;

        cr_assert(*text == 'm', "message %d is missing", i);
        value = (int)strtol(text + strlen("message c "), NULL, 10);
        cr_assert(eq(int, value / 100, ++last[value % 100]));
    }
    cr_expect(primary_of(s.sim, s.home, NODES, "n") == s.primary);
    for (int i = 0; i < KEYS; i++)
        peer_close(senders[i]);
    scene_end(&s);
}

/* The fourth message fills the feed. The pause ends when that falls silent. */
CASE(order, a_full_feed_pauses_cross_node_transactions)
{
    for (int writes = 0; writes < 2; writes++) {
        struct scene s = scene_new();
        struct peer *sender = peer_open(s.sim, s.home, 0);
        int64_t began_ms;

        ASKS(sender, "PUBLISH c x", "1");
        began_ms = sim_now_ms(s.sim);
        sim_cut(s.sim, s.home, s.far, true);
        for (int i = 0; i < 6; i++) {
            peer_send(sender,
                      "EVAL \"for i = 1, 2 do redis.call('%s', KEYS[i]) end "
                      "redis.call('PUBLISH', 'c', ('x'):rep(2^20))\" 2 n %s",
                      writes ? "INCR" : "GET", s.other);
            HEARS(sender, "nil");
        }
        cr_expect(
            gt(i64, sim_now_ms(s.sim) - began_ms, FEED_SILENCE_MS * 3 / 4),
            "writes: %d", writes);
        peer_close(sender);
        scene_end(&s);
    }
}

static void
never_save(void *self)
{
    (void)self;
}

/* The first transaction waits for kula.debts, and the second for the first. */
CASE(order, a_stalled_disk_holds_the_replies_but_not_the_keys)
{
    struct scene s = scene_new();
    struct peer *sender = peer_open(s.sim, s.home, 0);
    struct peer *rival = peer_open(s.sim, s.follower, 0);
    struct node_effects *effects = &sim_node(s.sim, s.home)->effects;
    void (*save_soon)(void *self) = effects->save_soon;

    ASKS(sender, "PUBLISH c x", "1");
    effects->save_soon = never_save;
    sim_cut(s.sim, s.home, s.far, true);
    count_in(&s, sender, ACROSS);
    count_in(&s, sender, ACROSS);
    for (int i = 0; i < 3; i++) {
        (void)sim_run_for(s.sim, 500);
        ASKS(rival, "SET n 0", "OK");
    }
    HEARS_NOTHING(sender);
    effects->save_soon = save_soon;
    save_soon(effects->self);
    HEARS(sender, "nil");
    HEARS(sender, "nil");
    peer_close(rival);
    peer_close(sender);
    scene_end(&s);
}
