#include "replication/log/channel.h"

#include "base/err.h"
#include "bus/wire.h"

/* An offset that no frame has, so that the rest of a stream is ignored. */
#define BROKEN UINT64_MAX

enum { KEPT_BYTES_MAX = 64 * 1024 };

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
}

void
channel_reset(struct channel *channel)
{
    channel->out.stream++;
    discard(&channel->out, 0);
}

void
channel_put(struct channel *channel, uint64_t set, struct bytes head,
            struct bytes body)
{
    wire_put_u64(&channel->out.bytes, set);
    wire_put_u64(&channel->out.bytes, head.size + body.size);
    wire_put_raw(&channel->out.bytes, head);
    wire_put_raw(&channel->out.bytes, body);
}

/* The spare bytes keep the next small messages from growing the buffer. */
bool
channel_reserve(struct channel *channel, size_t size)
{
    return buf_reserve(&channel->out.bytes, size + KEPT_BYTES_MAX) == ERR_OK;
}

size_t
channel_unsent(const struct channel *channel)
{
    return channel->out.bytes.used - channel->out.taken;
}

void
channel_write_frame(struct channel *channel, size_t size, struct buf *frame)
{
    struct channel_end *out = &channel->out;
    struct bytes part = buf_rest(&out->bytes, out->taken);

    part.size = min_u64(part.size, size);
    wire_put_varint(frame, out->run);
    wire_put_varint(frame, out->stream);
    wire_put_varint(frame, out->offset);
    wire_put_raw(frame, part);
    out->offset += part.size;
    out->taken += part.size;
    compact(out);
}

void
channel_hand_over(struct channel *channel, struct channel *parcel)
{
    struct buf spare = parcel->out.bytes;

    ASSERT(spare.used == 0);
    parcel->out = channel->out;
    channel->out.offset += channel_unsent(channel);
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

    if (reader.is_bad || offset == BROKEN) return ERR_SYNTAX;
    if (run > in->run || (run == in->run && stream > in->stream)) {
        in->run = run;
        in->stream = stream;
        discard(in, 0);
    }
    if (run != in->run || stream != in->stream || offset != in->offset)
        return ERR_OK;
    if (buf_add(&in->bytes, part.data, part.size) != ERR_OK) {
        discard(in, BROKEN);
        return ERR_MEMORY;
    }
    in->offset += part.size;
    return ERR_OK;
}

int
channel_take(struct channel *channel, size_t size_max, uint64_t *set,
             struct bytes *message)
{
    struct channel_end *in = &channel->in;
    struct wire_reader reader = wire_reader(buf_rest(&in->bytes, in->taken));
    uint64_t size;

    *set = wire_u64(&reader);
    size = wire_u64(&reader);
    if (size > size_max) {
        discard(in, BROKEN);
        return ERR_LIMIT;
    }
    *message = wire_take(&reader, size);
    if (reader.is_bad) {
        compact(in);
        return 0;
    }
    in->taken = (size_t)(reader.at - in->bytes.data);
    return 1;
}
