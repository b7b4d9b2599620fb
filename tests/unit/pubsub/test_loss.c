/*
 * Losses that whole nodes seldom meet: a full queue, a report that is lost
 * itself, and a peer whose clock was set back.
 */
#include "redis/pubsub/hub_state.h"
#include "support/case.h"

enum { PEER = 2 };

struct bench {
    struct hub_signals signals;
    struct hub *hub;
    int64_t now_ms;
};

static bool
has_no_room(void *self, uint32_t node)
{
    (void)self, (void)node;
    return false;
}

static void
bench_init(struct bench *b)
{
    const struct hub_member member = {PEER, HUB_REACHABLE, false};

    *b = (struct bench){.now_ms = 1};
    b->hub = hub_new(1, (uint8_t[32]){0}, &b->signals);
    hub_set_ring(b->hub,
                 &(struct hub_ring){.self = 1, .members = &member, .count = 1},
                 (struct hub_time){1, 1});
}

static void
pass_time(struct bench *b, int64_t ms)
{
    b->now_ms += ms;
    (void)hub_ship(b->hub, &(struct hub_wire){.has_room = has_no_room},
                   (struct hub_time){b->now_ms, 1});
}

static const struct feed *
feed_of(const struct bench *b)
{
    return &b->hub->by_node[PEER]->feed;
}

/* The peer begins a feed, with a subscriber of the channel c. */
static void
open_feed(struct bench *b, uint64_t epoch)
{
    struct buf frame = {0};
    struct hub_received received;

    feed_packet_write(
        &(struct feed_packet){.epoch = epoch, .echo = feed_of(b)->epoch},
        &frame);
    cr_assert(item_put(&frame, &(struct item){.type = ITEM_INTEREST,
                                              .number = 1,
                                              .name = BYTES_LIT("c")}));
    hub_receive(b->hub, PEER, buf_bytes(&frame),
                (struct hub_time){b->now_ms, 1}, &received);
    buf_deinit(&frame);
}

static int
count_losses(struct bytes items)
{
    struct item item;
    int count = 0;

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type != ITEM_LOSS) continue;
        cr_expect(bytes_equal(item.name, BYTES_LIT("c")));
        count++;
    }
    return count;
}

CASE(loss, a_report_is_repeated_until_it_is_acknowledged)
{
    struct bench b;

    bench_init(&b);
    open_feed(&b, 5);
    (void)hub_publish(b.hub, TOPIC_CHANNEL, BYTES_LIT("c"), BYTES_LIT("x"));
    for (uint64_t epoch = 6; epoch < 8; epoch++) {
        struct feed_packet packet;

        pass_time(&b, FEED_LEASE_MS);
        open_feed(&b, epoch);
        cr_assert(feed_next(&b.hub->by_node[PEER]->feed, b.now_ms, &packet));
        cr_expect(count_losses(packet.data) == 1);
    }
    hub_free(b.hub);
}

CASE(loss, the_interests_of_a_removed_node_go_with_its_feed)
{
    struct bench b;

    bench_init(&b);
    open_feed(&b, 5);
    pass_time(&b, FEED_LEASE_MS);
    cr_expect(b.hub->topics.bytes > 0);
    hub_set_ring(b.hub, &(struct hub_ring){.self = 1},
                 (struct hub_time){b.now_ms, 1});
    cr_expect(b.hub->topics.bytes == 0);
    hub_free(b.hub);
}

CASE(loss, a_restart_with_an_older_epoch_does_not_await_the_lease)
{
    struct bench b;

    bench_init(&b);
    open_feed(&b, 5);
    open_feed(&b, 4);
    pass_time(&b, FEED_SILENCE_MS);
    cr_expect(feed_of(&b)->peer_epoch == 5);
    open_feed(&b, 4);
    pass_time(&b, 0);
    open_feed(&b, 4);
    cr_expect(feed_of(&b)->peer_epoch == 4);
    hub_free(b.hub);
}

CASE(loss, a_full_queue_names_the_topics_that_it_has_dropped)
{
    static char payload[HUB_HARD_BYTES];
    const struct bytes names[] = {BYTES_LIT("large"), BYTES_LIT("c")};
    struct buf queue = {0};
    struct bench b;

    bench_init(&b);
    for (int i = 0; i < 2; i++) {
        cr_assert(hub_subscribe(b.hub, 0, TOPIC_CHANNEL, names[i]));
        (void)hub_publish(b.hub, TOPIC_CHANNEL, names[i],
                          bytes_of(payload, sizeof(payload)));
    }
    (void)hub_take(b.hub, 0, &queue);
    cr_expect(count_losses(buf_bytes(&queue)) == 1);
    buf_deinit(&queue);
    for (int i = 0; i < 2; i++)
        hub_unsubscribe(b.hub, 0, TOPIC_CHANNEL, names[i]);
    hub_free(b.hub);
}
