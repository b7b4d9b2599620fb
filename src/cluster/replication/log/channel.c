#include "cluster/replication/log/channel.h"

#include "base/err.h"
#include "bus/wire.h"

/* An offset that no frame has, so that the rest of a stream is ignored. */
#define BROKEN UINT64_MAX

enum {
    KEPT_BYTES_MAX = 64 * 1024,
    PREFIX_BYTES = 16,     /* of a message: its set and size */
    AHEAD_BYTES = 8 << 20, /* reserved for a message before they arrive */
};

static void
discard(struct channel_end *end, uint64_t next_offset)
{
    buf_deinit(&end->bytes);
    end->taken = 0;
    end->offset = next_offset;
}

/* Moving the rest only when half has been taken keeps the cost linear. */
static void
compact(struct channel_end *end)
{
    struct bytes rest = buf_rest(&end->bytes, end->taken);

    if (end->taken <= rest.size) return;
    if (rest.size == 0 && end->bytes.room > KEPT_BYTES_MAX)
        buf_deinit(&end->bytes);
    if (rest.size > 0) memcpy(end->bytes.data, rest.data, rest.size);
    end->bytes.used = rest.size;
    end->taken = 0;
}

void
channel_deinit(struct channel *channel)
{
    buf_deinit(&channel->out.bytes);
    buf_deinit(&channel->in.bytes);
    slice_queue_clear(&channel->slices);
    slice_release(channel->gathered);
    channel->gathered = NULL;
}

void
channel_reset(struct channel *channel)
{
    channel->out.stream++;
    discard(&channel->out, 0);
    slice_queue_clear(&channel->slices);
}

static void
put_head(struct buf *out, uint64_t set, struct bytes head, size_t body_size)
{
    wire_put_u64(out, set);
    wire_put_u64(out, head.size + body_size);
    wire_put_raw(out, head);
}

void
channel_put(struct channel *channel, uint64_t set, struct bytes head,
            struct bytes body)
{
    put_head(&channel->out.bytes, set, head, body.size);
    wire_put_raw(&channel->out.bytes, body);
}

void
channel_put_slice(struct channel *channel, uint64_t set, struct bytes head,
                  struct slice body)
{
    struct channel_end *out = &channel->out;

    put_head(&out->bytes, set, head, body.bytes.size);
    slice_queue_add(&channel->slices, out->bytes.used - out->taken, body);
}

/* Send at most `size` buffered bytes, and then `tail`. */
static void
send_frame(struct channel_end *out, size_t size, struct bytes tail,
           struct shared_block *block, const struct channel_sink *sink)
{
    char room[CHANNEL_HEAD_MAX];
    struct buf head = {.data = room, .room = sizeof(room)};
    struct bytes part = buf_rest(&out->bytes, out->taken);

    part.size = min_u64(part.size, size);
    wire_put_varint(&head, out->run);
    wire_put_varint(&head, out->stream);
    wire_put_varint(&head, out->offset);
    sink->send(sink->context, sink->node,
               (struct bytes[]){buf_bytes(&head), part, tail}, block);
    out->offset += part.size + tail.size;
    out->taken += part.size;
    compact(out);
}

/* A frame ends with its first slice, or within it. */
static NOINLINE void
send_to_slice(struct channel *channel, const struct channel_sink *sink)
{
    size_t gap;
    struct slice tail = slice_queue_first(&channel->slices, &gap);

    gap = min_u64(gap, sink->frame_max);
    tail.bytes.size = min_u64(tail.bytes.size, sink->frame_max - gap);
    send_frame(&channel->out, gap, tail.bytes,
               tail.bytes.size > 0 ? tail.block : NULL, sink);
    (void)slice_queue_skip(&channel->slices, gap + tail.bytes.size);
}

void
channel_send_frame(struct channel *channel, const struct channel_sink *sink)
{
    if (UNLIKELY(channel->slices.bytes > 0))
        send_to_slice(channel, sink);
    else
        send_frame(&channel->out, sink->frame_max, bytes_of(NULL, 0), NULL,
                   sink);
}

bool
channel_put_through(struct channel *channel, uint64_t set, struct bytes head,
                    struct bytes body, const struct channel_sink *sink)
{
    if (channel->slices.bytes > 0 ||
        channel_unsent(channel) + PREFIX_BYTES + head.size + body.size >
            sink->frame_max)
        return false;
    put_head(&channel->out.bytes, set, head, body.size);
    send_frame(&channel->out, sink->frame_max, body, NULL, sink);
    return true;
}

void
channel_hand_over(struct channel *channel, struct channel *parcel)
{
    struct buf spare = parcel->out.bytes;

    ASSERT(spare.used == 0 && parcel->slices.bytes == 0);
    parcel->out = channel->out;
    channel->out.offset += channel_unsent(channel);
    parcel->slices = channel->slices;
    channel->slices = (struct slice_queue){0};
    channel->out.bytes = spare;
    channel->out.taken = 0;
}

int
channel_add_frame(struct channel *channel, struct bytes frame)
{
    struct channel_end *in = &channel->in;
    struct wire_reader reader = wire_reader(frame);
    uint64_t run = wire_varint(&reader);
    uint64_t stream = wire_varint(&reader);
    uint64_t offset = wire_varint(&reader);
    struct bytes part = wire_rest(&reader);

    ASSERT(channel->arrived.size == 0);
    if (reader.is_bad || offset == BROKEN) return ERR_SYNTAX;
    if (run > in->run || (run == in->run && stream > in->stream)) {
        in->run = run;
        in->stream = stream;
        discard(in, 0);
    }
    if (run != in->run || stream != in->stream || offset != in->offset)
        return ERR_OK;
    channel->arrived = part;
    in->offset += part.size;
    return ERR_OK;
}

static void
skip(struct bytes *bytes, size_t size)
{
    *bytes = bytes_of(bytes->data + size, bytes->size - size);
}

static int
break_stream(struct channel *channel, int error)
{
    discard(&channel->in, BROKEN);
    channel->arrived.size = 0;
    return error;
}

/* Keep what has arrived of a message's first `size` bytes. Return 1 if that is
 * all of them, else 0 or an error. */
static int
gather(struct channel *channel, size_t size)
{
    struct buf *kept = &channel->in.bytes;
    size_t more;

    if (kept->used >= size) return 1;
    more = min_u64(size - kept->used, channel->arrived.size);
    if (buf_reserve(kept, min_u64(size - kept->used, more + AHEAD_BYTES)) !=
        ERR_OK)
        return break_stream(channel, ERR_MEMORY);
    buf_must_add(kept, channel->arrived.data, more);
    skip(&channel->arrived, more);
    return kept->used == size;
}

static NOINLINE int
take_split(struct channel *channel, size_t size_max, uint64_t *set,
           struct bytes *message)
{
    struct channel_end *in = &channel->in;
    int result = gather(channel, PREFIX_BYTES);
    uint64_t size;

    if (result != 1) return result;
    *set = bytes_little(in->bytes.data, 8);
    size = bytes_little(in->bytes.data + 8, 8);
    if (size > min_u64(size_max, SIZE_MAX - PREFIX_BYTES))
        return break_stream(channel, ERR_LIMIT);
    result = gather(channel, PREFIX_BYTES + size);
    if (result != 1) return result;
    *message = buf_rest(&in->bytes, PREFIX_BYTES);
    if (size >= SLICE_MIN_BYTES) {
        struct slice all = slice_adopt_trimmed(&in->bytes);

        message->data = all.bytes.data + PREFIX_BYTES;
        channel->gathered = all.block;
    }
    in->taken = in->bytes.used;
    return 1;
}

int
channel_take(struct channel *channel, size_t size_max, uint64_t *set,
             struct bytes *message)
{
    struct wire_reader reader = wire_reader(channel->arrived);

    if (channel->in.taken > 0) compact(&channel->in);
    if (UNLIKELY(channel->gathered != NULL)) {
        slice_release(channel->gathered);
        channel->gathered = NULL;
    }
    if (channel->arrived.size == 0) return 0;
    *set = wire_u64(&reader);
    *message = wire_take(&reader, wire_u64(&reader));
    if (channel->in.bytes.used > 0 || reader.is_bad || message->size > size_max)
        return take_split(channel, size_max, set, message);
    skip(&channel->arrived, PREFIX_BYTES + message->size);
    return 1;
}
