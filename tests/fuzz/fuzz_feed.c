/*
 * A hub survives any FEED payloads and any outbox, and queues only whole items.
 *
 * The input is records of u8 action | u8 size | bytes. The actions 0 to 2 pass
 * the bytes as a whole packet, as the next data of an open feed, or as an
 * outbox.
 */
#include "base/err.h"
#include "bus/wire.h"
#include "redis/pubsub/hub.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PEER = 2, EPOCH = 7 };

static bool
has_room(void *self, uint32_t node)
{
    (void)self, (void)node;
    return true;
}

static void
check_packet(void *self, uint32_t node, const struct feed_packet *packet)
{
    (void)self, (void)node;
    ASSERT(packet->epoch != 0 && packet->data.size <= FEED_PACKET_BYTES);
}

/* `next` becomes the data packet that the hub expects. */
static void
receive(struct hub *hub, struct bytes payload, struct hub_time time,
        struct feed_packet *next)
{
    struct hub_received received;

    hub_receive(hub, PEER, payload, time, &received);
    buf_deinit(&received.settings);
    if (received.ack.flags == 0) return;
    *next = (struct feed_packet){.epoch = received.ack.echo,
                                 .echo = received.ack.epoch,
                                 .offset = received.ack.offset};
}

static void
receive_data(struct hub *hub, struct bytes data, struct hub_time time,
             struct feed_packet *next)
{
    struct feed_packet packet = *next;
    struct buf payload = {0};

    packet.data = data;
    feed_packet_write(&packet, &payload);
    receive(hub, buf_bytes(&payload), time, next);
    buf_deinit(&payload);
}

static void
check_queue(struct hub *hub)
{
    struct buf queue = {0};
    struct bytes items;
    struct item item;

    (void)hub_take(hub, 0, &queue);
    for (items = buf_bytes(&queue); items.size > 0;) {
        ASSERT(item_read(&items, &item) == ITEM_READ);
        ASSERT(item.type != ITEM_MATCH || item.tag < TOPIC_ANY_KEY);
    }
    buf_deinit(&queue);
}

static void
enable_events(struct hub *hub)
{
    struct settings *settings = settings_new();
    const struct bytes all = BYTES_LIT("KEAnm");
    char why[SETTING_WHY_BYTES];

    ASSERT(settings_set(settings, SETTING_NOTIFY_KEYSPACE_EVENTS, &all, 1,
                        why) == ERR_OK);
    hub_read_events(hub, settings);
    settings_free(settings);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t seed[32];
    const struct hub_wire wire = {has_room, check_packet, NULL};
    const struct hub_member member = {.node = PEER, .reach = HUB_REACHABLE};
    const struct bytes name = BYTES_LIT("*");
    struct wire_reader input = wire_reader(bytes_of(data, size));
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(1, seed, &signals);
    struct hub_client client = {.id = 1};
    struct hub_reader *reader = hub_reader_new(&client);
    struct feed_packet next = {.epoch = EPOCH};
    struct hub_time time = {1, 1};
    enum topic_kind kind;

    enable_events(hub);
    hub_set_ring(hub, &(struct hub_ring){1, false, &member, 1}, time);
    hub_add_client(hub, &client);
    for (kind = 0; kind < TOPIC_KEY; kind++)
        ASSERT(hub_subscribe(hub, 0, kind, name));
    (void)hub_ship(hub, &wire, time);
    receive_data(hub, BYTES_LIT(""), time, &next);
    while (input.at < input.end && !input.is_bad) {
        uint8_t action = wire_u8(&input);
        struct bytes bytes = wire_take(&input, wire_u8(&input));

        hub_track(hub, reader, name, 0);
        if (action == 0) receive(hub, bytes, time, &next);
        if (action == 1) receive_data(hub, bytes, time, &next);
        if (action == 2)
            (void)hub_send(hub, bytes, (struct hub_route){.types = UINT32_MAX});
        time.now_ms += (int64_t)action * 10;
        ASSERT(hub_ship(hub, &wire, time) >= time.now_ms);
        check_queue(hub);
    }
    for (kind = 0; kind < TOPIC_KEY; kind++)
        hub_unsubscribe(hub, 0, kind, name);
    hub_reader_free(hub, reader);
    hub_remove_client(hub, &client);
    hub_free(hub);
    return 0;
}
