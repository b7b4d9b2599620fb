#include "redis/pubsub/feed.h"

#include "base/err.h"
#include "base/memory.h"
#include "bus/wire.h"

enum { ROOM_KEPT = 64 * 1024 };

void
feed_packet_write(const struct feed_packet *packet, struct buf *out)
{
    wire_put_u8(out, packet->flags);
    wire_put_u64(out, packet->epoch);
    wire_put_u64(out, packet->echo);
    wire_put_u32(out, packet->round);
    wire_put_u64(out, packet->offset);
    wire_put_u64(out, packet->ticket);
    wire_put_raw(out, packet->data);
}

bool
feed_packet_read(struct bytes payload, struct feed_packet *packet)
{
    struct wire_reader reader = wire_reader(payload);

    packet->flags = wire_u8(&reader);
    packet->epoch = wire_u64(&reader);
    packet->echo = wire_u64(&reader);
    packet->round = wire_u32(&reader);
    packet->offset = wire_u64(&reader);
    packet->ticket = wire_u64(&reader);
    packet->data = wire_rest(&reader);
    return !reader.is_bad && packet->epoch != 0 &&
           packet->data.size <= FEED_PACKET_BYTES;
}

static char **
blocks_of(const struct feed *feed)
{
    return (char **)(void *)feed->blocks.data;
}

/* Return the bytes from a place in the backlog to the end of its block. */
static char *
locate(const struct feed *feed, size_t place, size_t *size)
{
    size_t at = feed->out_at + place;

    *size = FEED_PACKET_BYTES - at % FEED_PACKET_BYTES;
    return blocks_of(feed)[at / FEED_PACKET_BYTES] + at % FEED_PACKET_BYTES;
}

static bool
add_block(struct feed *feed)
{
    char *block = mem_try(FEED_PACKET_BYTES);

    if (block != NULL &&
        buf_add(&feed->blocks, (void *)&block, sizeof(block)) == ERR_OK)
        return true;
    mem_free(block);
    return false;
}

static void
drop_blocks(struct feed *feed, size_t count)
{
    size_t bytes = count * sizeof(char *);

    if (count == 0) return;
    for (size_t i = 0; i < count; i++)
        mem_free(blocks_of(feed)[i]);
    feed->blocks.used -= bytes;
    memmove(feed->blocks.data, feed->blocks.data + bytes, feed->blocks.used);
}

static void
free_output(struct feed *feed)
{
    drop_blocks(feed, feed->blocks.used / sizeof(char *));
    buf_deinit(&feed->blocks);
    feed->out_at = feed->backlog = 0;
}

bool
feed_append(struct feed *feed, struct bytes bytes)
{
    while (bytes.size > 0) {
        size_t size;
        char *to;

        if (feed_room(feed) == 0 && !add_block(feed)) return false;
        to = locate(feed, feed->backlog, &size);
        size = min_u64(size, bytes.size);
        memcpy(to, bytes.data, size);
        feed->backlog += size;
        bytes = bytes_of(bytes.data + size, bytes.size - size);
    }
    return true;
}

void
feed_deinit(struct feed *feed)
{
    free_output(feed);
    buf_deinit(&feed->in);
}

static void
clear(struct feed *feed, uint64_t epoch, uint64_t peer_epoch, int64_t now_ms)
{
    feed_deinit(feed);
    *feed = (struct feed){.epoch = epoch,
                          .peer_epoch = peer_epoch,
                          .heard_ms = now_ms,
                          .acked_ms = now_ms,
                          .heartbeat_ms = now_ms};
}

void
feed_restart(struct feed *feed, int64_t now_ms, uint64_t wall_us)
{
    clear(feed, max_u64(feed->epoch + 1, wall_us), 0, now_ms);
}

int64_t
feed_alive_ms(const struct feed *feed)
{
    return feed->heard_ms < feed->acked_ms ? feed->heard_ms : feed->acked_ms;
}

/* The own epoch stays, or two sides could restart each other for ever. */
bool
feed_adopt(struct feed *feed, const struct feed_packet *packet, int64_t now_ms)
{
    if (packet->epoch <= feed->peer_epoch) return false;
    clear(feed, feed->epoch, packet->epoch, now_ms);
    return true;
}

bool
feed_is_current(const struct feed *feed, const struct feed_packet *packet)
{
    return packet->epoch == feed->peer_epoch && packet->echo == feed->epoch;
}

struct feed_packet
feed_on_data(struct feed *feed, const struct feed_packet *packet,
             int64_t now_ms)
{
    struct feed_packet ack = {.flags = FEED_ACK,
                              .round = packet->round,
                              .epoch = feed->epoch,
                              .echo = feed->peer_epoch};
    uint64_t known = feed->received - packet->offset;

    if (feed_is_current(feed, packet) && packet->offset > feed->received) {
        ack.flags |= FEED_GAP;
    } else if (feed_is_current(feed, packet)) {
        /* Without memory this becomes a gap, and in the end the lease expires.
         */
        if (known >= packet->data.size) {
            feed->heard_ms = now_ms;
        } else if (buf_add(&feed->in, packet->data.data + known,
                           packet->data.size - known) == ERR_OK) {
            feed->received += packet->data.size - known;
            feed->heard_ms = now_ms;
        }
    }
    ack.offset = feed->received;
    return ack;
}

static void
drop_acknowledged(struct feed *feed, size_t bytes)
{
    feed->acked += bytes;
    feed->out_at += bytes;
    feed->backlog -= bytes;
    drop_blocks(feed, feed->out_at / FEED_PACKET_BYTES);
    feed->out_at = feed->backlog > 0 ? feed->out_at % FEED_PACKET_BYTES : 0;
}

bool
feed_on_ack(struct feed *feed, const struct feed_packet *packet, int64_t now_ms)
{
    if (!feed_is_current(feed, packet) || packet->offset < feed->acked ||
        packet->offset - feed->acked > feed_backlog(feed))
        return false;
    feed->acked_ms = now_ms;
    drop_acknowledged(feed, packet->offset - feed->acked);
    if ((packet->flags & FEED_GAP) && packet->round == feed->round) {
        feed->round++;
        feed->sent = feed->acked;
    }
    feed->sent = max_u64(feed->sent, feed->acked);
    return true;
}

bool
feed_next(struct feed *feed, int64_t now_ms, struct feed_packet *packet)
{
    size_t in_flight = feed->sent - feed->acked;
    size_t size = min_u64(feed_backlog(feed) - in_flight, FEED_PACKET_BYTES);

    if (in_flight >= FEED_WINDOW_BYTES) size = 0;
    if (size == 0 && now_ms < feed->heartbeat_ms) return false;
    *packet = (struct feed_packet){.round = feed->round,
                                   .epoch = feed->epoch,
                                   .echo = feed->peer_epoch,
                                   .offset = feed->sent};
    if (size > 0) {
        size_t in_block;
        const char *data = locate(feed, in_flight, &in_block);

        size = min_u64(size, in_block);
        packet->data = bytes_of(data, size);
    } else {
        if (feed->backlog == 0) free_output(feed);
        if (feed->in.used == 0 && feed->in.room > ROOM_KEPT)
            buf_deinit(&feed->in);
    }
    feed->sent += size;
    feed->heartbeat_ms = now_ms + FEED_HEARTBEAT_MS;
    return true;
}
