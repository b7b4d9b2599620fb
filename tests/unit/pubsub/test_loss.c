/*
 * Losses that whole nodes seldom meet: a full queue, a report that is lost
 * itself, and a peer whose clock was set back.
 */
#include "redis/pubsub/hub_state.h"
#include "support/case.h"

#include <stdio.h>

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
    const struct hub_member member = {.node = PEER, .reach = HUB_REACHABLE};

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

/* A node begins a feed, with a subscriber of one channel. */
static void
open_feed_of(struct bench *b, uint32_t node, uint64_t epoch,
             const char *channel)
{
    struct buf frame = {0};
    struct hub_received received;

    feed_packet_write(
        &(struct feed_packet){.epoch = epoch,
                              .echo = b->hub->by_node[node]->feed.epoch},
        &frame);
    cr_assert(item_put(&frame, &(struct item){.type = ITEM_INTEREST,
                                              .number = 1,
                                              .name = bytes_str(channel)}));
    hub_receive(b->hub, node, buf_bytes(&frame),
                (struct hub_time){b->now_ms, 1}, &received);
    buf_deinit(&frame);
}

static void
open_feed(struct bench *b, uint64_t epoch)
{
    open_feed_of(b, PEER, epoch, "c");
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

static void
publish_mib(struct bench *b, const char *channel, int count)
{
    static const char payload[1 << 20];

    for (; count > 0; count--)
        (void)hub_publish(b->hub, TOPIC_CHANNEL, bytes_str(channel),
                          bytes_of(payload, sizeof(payload)));
    pass_time(b, 0);
}

CASE(loss, silent_feeds_share_a_budget_and_the_largest_ends_first)
{
    const struct hub_member members[] = {
        {.node = PEER, .reach = HUB_REACHABLE},
        {.node = PEER + 1, .reach = HUB_REACHABLE}};
    const struct feed *small;
    struct bench b;

    bench_init(&b);
    hub_set_ring(b.hub,
                 &(struct hub_ring){.self = 1, .members = members, .count = 2},
                 (struct hub_time){1, 1});
    small = &b.hub->by_node[PEER + 1]->feed;
    open_feed(&b, 5);
    open_feed_of(&b, PEER + 1, 5, "d");
    hub_limit_feeds(b.hub, 0);
    publish_mib(&b, "c", 10);
    cr_expect(feed_is_open(feed_of(&b)), "a present node has no budget");
    hub_limit_feeds(b.hub, 13 << 20);
    pass_time(&b, FEED_SILENCE_MS);
    publish_mib(&b, "d", 2);
    cr_expect(feed_is_open(feed_of(&b)));
    publish_mib(&b, "d", 1);
    cr_expect(!feed_is_open(feed_of(&b)) && feed_is_open(small));
    hub_limit_feeds(b.hub, 0);
    publish_mib(&b, "d", 0);
    cr_expect(feed_is_open(small), "4 MiB are always kept");
    publish_mib(&b, "d", 2);
    cr_expect(!feed_is_open(small));
    hub_free(b.hub);
}

/* Steps untrack the forgotten keys, and the client reads on meanwhile. */
CASE(loss, a_key_that_is_read_again_after_the_null_stays_tracked)
{
    const struct hub_client client = {.id = 1};
    struct hub_reader *reader = hub_reader_new(&client);
    struct buf notices = {0};
    struct bench b;

    bench_init(&b);
    hub_track(b.hub, reader, BYTES_LIT("again"), 0);
    hub_track(b.hub, reader, BYTES_LIT("once"), 0);
    hub_make_stale(b.hub, reader, true);
    hub_track(b.hub, reader, BYTES_LIT("again"), 0);
    cr_expect(hub_take_stale(b.hub, reader, &notices, 100) == HUB_STALE_NONE);
    cr_expect(notices.used == 0 && reader->keys.counts[TOPIC_KEY] == 1);
    cr_expect(topics_find(&b.hub->tracked, TOPIC_KEY, BYTES_LIT("again")) !=
              NULL);
    hub_reader_free(b.hub, reader);
    hub_free(b.hub);
}

CASE(loss, the_keys_of_a_client_that_has_gone_are_untracked_in_steps)
{
    enum { KEYS = 35 * 1000 };
    const struct hub_client client = {.id = 1};
    struct hub_reader *gone = hub_reader_new(&client);
    struct hub_reader *other = hub_reader_new(&client);
    const uint32_t last = KEYS - 1;
    const uint64_t *tracked;
    struct bench b;

    bench_init(&b);
    tracked = &b.hub->tracked.topic_counts[TOPIC_KEY];
    hub_track(b.hub, other, BYTES_LIT("oldest"), 0);
    for (uint32_t i = 1; i < KEYS; i++)
        hub_track(b.hub, gone, bytes_of(&i, sizeof(i)), 0);
    hub_reader_free(b.hub, gone);
    cr_assert(*tracked > KEYS / 2);
    hub_send_one(b.hub, &(struct item){.type = ITEM_INVALIDATE,
                                       .name = bytes_of(&last, sizeof(last))});
    hub_track(b.hub, other, BYTES_LIT("newest"), 2);
    for (uint32_t i = 0; i < 3; i++)
        hub_trim_tracked(b.hub, 2);
    cr_expect(*tracked == 2 && other->keys.counts[TOPIC_KEY] == 2);
    cr_expect(b.hub->workers[0].queue.used == 0);
    hub_reader_free(b.hub, other);
    cr_expect(*tracked == 0);
    hub_free(b.hub);
}

CASE(loss, a_long_load_does_not_confirm_a_subscription_without_a_peer)
{
    const struct hub_member member = {.node = PEER, .reach = HUB_UNREACHABLE};
    struct hub_ring ring = {1, true, &member, 1};

    /* The load ends before, at and after the time that a feed has to open. */
    for (int steps = 1; steps <= 9; steps++) {
        struct bench b = {.now_ms = 1};
        uint64_t ticket;

        b.hub = hub_new(1, (uint8_t[32]){0}, &b.signals);
        ring.is_joining = true;
        hub_set_ring(b.hub, &ring, (struct hub_time){b.now_ms, 1});
        ticket = hub_ticket(b.hub, 0);
        for (int i = 0; i < steps; i++)
            pass_time(&b, FEED_SILENCE_MS / 4);
        ring.is_joining = false;
        hub_set_ring(b.hub, &ring, (struct hub_time){b.now_ms, 1});
        pass_time(&b, 0);
        pass_time(&b, FEED_SILENCE_MS - 1);
        cr_expect(atomic_load(&b.signals.confirmed) < ticket, "%d", steps);
        pass_time(&b, 1);
        cr_expect(atomic_load(&b.signals.confirmed) == ticket, "%d", steps);
        hub_free(b.hub);
    }
}

/* The last run's file names every number that was no member's. */
CASE(loss, a_node_that_joins_after_the_debts_are_paid_needs_a_saved_one)
{
    const struct hub_member first = {.node = PEER}, later = {.node = PEER + 1};
    struct hub_ring ring = {1, false, &first, 1};
    struct bench b = {.now_ms = 1};
    struct hub_receipt receipt = {0};
    struct hub_debts_file file;

    b.hub = hub_new(1, (uint8_t[32]){0}, &b.signals);
    memset(&file, 0xff, sizeof(file));
    hub_load_debts(b.hub, bytes_of(&file, sizeof(file)));
    hub_set_ring(b.hub, &ring, (struct hub_time){1, 1});
    ring.count = 0;
    hub_set_ring(b.hub, &ring, (struct hub_time){1, 1});
    hub_settle_debts(b.hub);
    cr_assert(hub_begin_saving_debts(b.hub, &file) && file.nodes[0] == 0);
    hub_end_saving_debts(b.hub);

    ring = (struct hub_ring){1, false, &later, 1};
    hub_set_ring(b.hub, &ring, (struct hub_time){1, 1});
    debts_incur_unknown(b.hub, BYTES_LIT("c"), &receipt);
    cr_expect(!hub_has_arrived(b.hub, 0, &receipt, HUB_WAIT_PROMPT));
    cr_assert(hub_begin_saving_debts(b.hub, &file));
    cr_expect(file.nodes[0] >> later.node & 1);
    hub_end_saving_debts(b.hub);
    cr_expect(hub_has_arrived(b.hub, 0, &receipt, HUB_WAIT_PROMPT));
    hub_free(b.hub);
}

CASE(loss, a_message_waits_until_the_saved_debt_names_its_channel)
{
    struct hub_debts_file file;
    struct hub_sent first, second;
    struct bench b;

    bench_init(&b);
    first = hub_publish(b.hub, TOPIC_CHANNEL, BYTES_LIT("one"), BYTES_LIT(""));
    cr_assert(hub_begin_saving_debts(b.hub, &file));
    second = hub_publish(b.hub, TOPIC_CHANNEL, BYTES_LIT("two"), BYTES_LIT(""));
    hub_end_saving_debts(b.hub);
    cr_expect(hub_has_arrived(b.hub, 0, &first.receipt, HUB_WAIT_PROMPT));
    cr_expect(!hub_has_arrived(b.hub, 0, &second.receipt, HUB_WAIT_PROMPT));
    cr_assert(hub_begin_saving_debts(b.hub, &file));
    cr_expect(!hub_has_arrived(b.hub, 0, &second.receipt, HUB_WAIT_PROMPT));
    hub_end_saving_debts(b.hub);
    cr_expect(hub_has_arrived(b.hub, 0, &second.receipt, HUB_WAIT_PROMPT));
    cr_expect(channel_filter_has(&file.channels, BYTES_LIT("two"), false));
    first = hub_publish(b.hub, TOPIC_CHANNEL, BYTES_LIT("one"), BYTES_LIT(""));
    cr_expect(hub_has_arrived(b.hub, 0, &first.receipt, HUB_WAIT_PROMPT));
    cr_expect(!hub_begin_saving_debts(b.hub, &file));
    hub_free(b.hub);
}

CASE(loss, a_channel_for_each_job_changes_the_filter_only_a_few_times)
{
    struct channel_filter filter = {0};
    int changes = 0;

    for (uint64_t i = 0; i < 10 * 1000; i++) {
        char name[64];

        (void)snprintf(name, sizeof(name), "celery-task-meta-%016llx",
                       (unsigned long long)hash_mix(i, 0));
        changes += channel_filter_add(&filter, bytes_str(name), false);
        cr_assert(channel_filter_has(&filter, bytes_str(name), false));
        cr_assert(channel_filter_has(&filter, bytes_of(name, i % 34), true));
    }
    cr_expect(changes < 100);
    cr_expect(!channel_filter_has(&filter, BYTES_LIT("celeryev"), false));
    cr_expect(
        !channel_filter_has(&filter, BYTES_LIT("/0.celery.pidbox"), true));
}
