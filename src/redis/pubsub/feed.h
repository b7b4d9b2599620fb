/*
 * feed.h - a reliable byte stream in each direction between two nodes.
 *
 * A feed outlives the links that carry it. Each side has an epoch, and bytes
 * count only under the present pair of epochs. A side that gives up takes a new
 * epoch. Both then discard their streams, and both know that they did.
 *
 * A packet is the payload of a FEED frame:
 *
 *     u8 enum feed_flag | u64 sender's epoch | u64 receiver's epoch, or 0 |
 *     u32 round | u64 offset | u64 ticket | data
 *
 * Every data packet, even an empty one, is answered by an ACK. Its offset is
 * the number of bytes received. After a gap the sender goes back to that offset
 * and starts a new round; gaps that were seen in earlier rounds are ignored.
 */
#ifndef REDIS_PUBSUB_FEED_H
#define REDIS_PUBSUB_FEED_H

#include "base/buf.h"
#include "base/timing.h"

enum {
    FEED_PACKET_BYTES = 64 * 1024,
    FEED_WINDOW_BYTES = 4 << 20, /* sent and not acknowledged */
};

enum feed_flag {
    FEED_ACK = 1,
    FEED_GAP = 2,     /* in an ACK */
    FEED_BUSY = 4,    /* in an ACK: publishers are to wait */
    FEED_LAGGING = 8, /* with data: scripts have not waited for it */
    FEED_BEHIND = 16, /* with data: nor has PUBLISH */
};

struct feed_packet {
    uint8_t flags;
    uint32_t round;
    uint64_t epoch, echo, offset;
    /* In an ACK: that of the last ITEM_SYNC. With data: the serial of the
     * sender's next message, or 0 from release 1.0. */
    uint64_t ticket;
    struct bytes data;
};

struct feed {
    uint64_t epoch, peer_epoch; /* peer_epoch 0: not open */
    /* Pointers to the outgoing bytes, in blocks of FEED_PACKET_BYTES. One
     * buffer would be copied as it grows, and be resident twice. */
    struct buf blocks;
    size_t out_at;        /* acknowledged bytes of the first block */
    size_t backlog;       /* the bytes behind those */
    uint64_t acked, sent; /* offsets in the outgoing stream */
    uint32_t round;
    struct buf in; /* the caller removes what it has used */
    uint64_t received;
    int64_t heard_ms, acked_ms, heartbeat_ms;
};

void feed_packet_write(const struct feed_packet *packet, struct buf *out);
bool feed_packet_read(struct bytes payload, struct feed_packet *packet);

/* Discard both streams and take an epoch of at least `wall_us`. This also
 * prepares a zeroed feed. */
void feed_restart(struct feed *feed, int64_t now_ms, uint64_t wall_us);
void feed_deinit(struct feed *feed);

static inline bool
feed_is_open(const struct feed *feed)
{
    return feed->peer_epoch != 0;
}

static inline size_t
feed_backlog(const struct feed *feed)
{
    return feed->backlog;
}

/* Return how many bytes can be appended without another block. */
static inline size_t
feed_room(const struct feed *feed)
{
    return feed->blocks.used / sizeof(char *) * FEED_PACKET_BYTES -
           feed->out_at - feed->backlog;
}

/* Append to the outgoing stream. Return false without memory: a part may have
 * been appended, so the feed must restart. */
bool feed_append(struct feed *feed, struct bytes bytes);

/* Return the last time by which both data and an ACK had come. */
int64_t feed_alive_ms(const struct feed *feed);

/* Call it first for each packet. Return true if the packet has a newer epoch:
 * both streams then start again from nothing. */
bool feed_adopt(struct feed *feed, const struct feed_packet *packet,
                int64_t now_ms);
/* Return true if the packet has the present pair of epochs. */
bool feed_is_current(const struct feed *feed, const struct feed_packet *packet);
/* Append a data packet's new bytes to feed->in, and return the ACK. */
struct feed_packet feed_on_data(struct feed *feed,
                                const struct feed_packet *packet,
                                int64_t now_ms);
/* Return false if the ACK is not of the present streams. */
bool feed_on_ack(struct feed *feed, const struct feed_packet *packet,
                 int64_t now_ms);
/* Return false if nothing is to be sent. The data is valid until the feed
 * changes. */
bool feed_next(struct feed *feed, int64_t now_ms, struct feed_packet *packet);

#endif
