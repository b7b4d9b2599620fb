/*
 * channel.h - an ordered stream of messages to and from one peer, in frames.
 *
 *     frame    varint run, varint stream, varint offset, part of the stream
 *     stream   { u64 set, u64 size, message } ...
 *
 * After a reset the sender starts a new stream, and the receiver drops what it
 * has of the old one. Messages that lie whole in a frame are read there.
 */
#ifndef CLUSTER_REPLICATION_LOG_CHANNEL_H
#define CLUSTER_REPLICATION_LOG_CHANNEL_H

#include "base/slice_queue.h"

struct channel_end {
    uint64_t run, stream;
    uint64_t offset; /* of the next frame */
    struct buf bytes;
    size_t taken; /* of `bytes` */
};

/* Zero it, and set out.run. */
struct channel {
    struct channel_end out, in;
    struct bytes arrived;      /* the unread part of the last frame; borrowed */
    struct slice_queue slices; /* the rest of the output */
    struct shared_block *gathered; /* has the last message taken, or is NULL */
};

enum { CHANNEL_FRAME_PARTS = 3, CHANNEL_HEAD_MAX = 30 };

/* Gets each frame as CHANNEL_FRAME_PARTS borrowed parts. The last one is in
 * `block`, unless that is NULL. */
struct channel_sink {
    void (*send)(void *context, uint16_t node, const struct bytes *parts,
                 struct shared_block *block);
    void *context;
    uint16_t node;
    size_t frame_max; /* bytes of the stream */
};

void channel_deinit(struct channel *channel);
void channel_reset(struct channel *channel);

void channel_put(struct channel *channel, uint64_t set, struct bytes head,
                 struct bytes body);
/* The same, but send it with all that waits, which saves a copy of the body.
 * Return false, and do nothing, if that takes more than one frame. */
bool channel_put_through(struct channel *channel, uint64_t set,
                         struct bytes head, struct bytes body,
                         const struct channel_sink *sink);
/* As channel_put(), but refer to the body's block. */
void channel_put_slice(struct channel *channel, uint64_t set, struct bytes head,
                       struct slice body);
static inline size_t
channel_unsent(const struct channel *channel)
{
    return channel->out.bytes.used - channel->out.taken + channel->slices.bytes;
}
void channel_send_frame(struct channel *channel,
                        const struct channel_sink *sink);

/* Frames of an older stream, or after a gap, are ignored. The frame is borrowed
 * until channel_take() has no message, which must precede the next frame. */
WARN_UNUSED int channel_add_frame(struct channel *channel, struct bytes frame);
/* Return 1 with a message that is valid until the next call, 0 if none is
 * complete, ERR_MEMORY, or ERR_LIMIT if the next is larger than `size_max`. */
WARN_UNUSED int channel_take(struct channel *channel, size_t size_max,
                             uint64_t *set, struct bytes *message);

/* Move the unsent bytes to `parcel`, which has none. Its frames continue the
 * stream, and must be sent before any later one. */
void channel_hand_over(struct channel *channel, struct channel *parcel);

#endif
