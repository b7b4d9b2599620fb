/*
 * channel.h - an ordered stream of messages to and from one peer, in frames.
 *
 *     frame    varint run, varint stream, varint offset, part of the stream
 *     stream   { u64 set, u64 size, message } ...
 *
 * After a reset the sender starts a new stream, and the receiver drops what it
 * has of the old one.
 */
#ifndef REPLICATION_LOG_CHANNEL_H
#define REPLICATION_LOG_CHANNEL_H

#include "base/buf.h"

struct channel_end {
    uint64_t run, stream;
    uint64_t offset; /* of the next frame */
    struct buf bytes;
    size_t taken; /* of `bytes` */
};

/* Zero it, and set out.run. */
struct channel {
    struct channel_end out, in;
};

void channel_deinit(struct channel *channel);
void channel_reset(struct channel *channel);

void channel_put(struct channel *channel, uint64_t set, struct bytes head,
                 struct bytes body);
/* Return false if there is no memory for a message of this size. */
bool channel_reserve(struct channel *channel, size_t size);
size_t channel_unsent(const struct channel *channel);
/* Append a frame with at most `size` bytes of the stream to `frame`. */
void channel_write_frame(struct channel *channel, size_t size,
                         struct buf *frame);

/* Frames of an older stream, or after a gap, are ignored. Call channel_take()
 * until it has no message before adding the next frame. */
WARN_UNUSED int channel_add_frame(struct channel *channel, struct bytes frame);
/* Return 1 with a message that is valid until the next call, 0 if none is
 * complete, or ERR_LIMIT if the next is larger than `size_max`. */
WARN_UNUSED int channel_take(struct channel *channel, size_t size_max,
                             uint64_t *set, struct bytes *message);

/* Move the unsent bytes to `parcel`, which has none. Its frames continue the
 * stream, and must be sent before any later one. */
void channel_hand_over(struct channel *channel, struct channel *parcel);

#endif
