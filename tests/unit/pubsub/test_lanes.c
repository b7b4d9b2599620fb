#include "redis/pubsub/lanes.h"

#include "redis/pubsub/hub_state.h"
#include "support/case.h"

CASE(lanes, a_lane_behind_a_stuck_write_has_a_limit)
{
    static char name[1 << 20];
    const struct item event = {.type = ITEM_EVENT,
                               .name = {name, sizeof(name)}};
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(1, (uint8_t[32]){0}, &signals);
    struct lane_place *stuck = lanes_reserve(hub, 1);
    struct buf events = {0};

    cr_assert(item_put(&events, &event));
    for (int i = 0; i < 80; i++)
        lanes_send(hub, 1, buf_bytes(&events));
    buf_deinit(&events);
    cr_expect(hub_is_congested(hub));
    cr_expect(hub->lane_bytes < HUB_HARD_BYTES + 3 * sizeof(name));
    cr_expect(lanes_dropped(hub) >= 80 - 65);
    lanes_fill(stuck, BYTES_LIT(""));
    lanes_leave(stuck);
    cr_expect(!hub_is_congested(hub));
    hub_free(hub);
}

/* Pass one message of another node, and return the type of what the worker
 * gets, or 0. */
static int
pass(struct hub *hub, struct feed_packet *packet, uint64_t tenure,
     int64_t now_ms)
{
    struct buf frame = {0}, queue = {0};
    struct hub_received received;
    struct item item = {0};
    struct bytes rest;

    feed_packet_write(packet, &frame);
    cr_assert(item_put(&frame, &(struct item){.type = ITEM_MESSAGE,
                                              .number = tenure,
                                              .name = BYTES_LIT("c")}));
    hub_receive(hub, 2, buf_bytes(&frame), (struct hub_time){now_ms, 1},
                &received);
    packet->offset = hub->by_node[2]->feed.received;
    /* The sender must not take a dropped message for a delivered one. */
    cr_expect((received.ack.flags != 0) == (now_ms < FEED_LEASE_MS));
    (void)hub_take(hub, 0, &queue);
    rest = buf_bytes(&queue);
    cr_expect(rest.size == 0 || item_read(&rest, &item) == ITEM_READ);
    buf_deinit(&frame);
    buf_deinit(&queue);
    return (int)item.type;
}

CASE(lanes, messages_of_a_former_primary_or_an_expired_feed_are_dropped)
{
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(1, (uint8_t[32]){0}, &signals);
    struct feed_packet packet = {.epoch = 1, .echo = 1};

    cr_assert(hub_subscribe(hub, 0, TOPIC_CHANNEL, BYTES_LIT("c")));
    cr_expect(pass(hub, &packet, 7, 0) == ITEM_MATCH);
    cr_expect(pass(hub, &packet, 6, 0) == ITEM_LOSS);
    cr_expect(pass(hub, &packet, 7, FEED_LEASE_MS - 1) == ITEM_MATCH);
    cr_expect(pass(hub, &packet, 7, FEED_LEASE_MS) == 0);
    cr_expect(pass(hub, &packet, 0, FEED_LEASE_MS) == ITEM_MATCH);
    cr_expect(lanes_dropped(hub) == 2);
    hub_unsubscribe(hub, 0, TOPIC_CHANNEL, BYTES_LIT("c"));
    hub_free(hub);
}
