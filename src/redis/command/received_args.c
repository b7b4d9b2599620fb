#include "redis/command/received_args.h"

#include "base/err.h"
#include "bus/wire.h"

enum { LENGTH_MAX = 10, LATER_BYTES = 128 };

static size_t
most_bytes(const struct bytes *args, uint32_t from, uint32_t to)
{
    size_t bytes = 0;

    for (uint32_t i = from; i < to; i++)
        bytes += LENGTH_MAX + args[i].size;
    return bytes;
}

char *
received_args_init(struct received_args *received, const struct bytes *earlier,
                   uint32_t count, size_t size)
{
    struct buf *wire = &received->wire;

    *received = (struct received_args){.index = count};
    if (buf_reserve(wire, most_bytes(earlier, 0, count) + LENGTH_MAX + size +
                              LATER_BYTES) != ERR_OK)
        return NULL;
    for (uint32_t i = 0; i < count; i++)
        wire_put_bytes(wire, earlier[i]);
    wire_put_varint(wire, size);
    wire->used += size;
    return wire->data + wire->used - size;
}

/* rename-command may have changed the first argument. */
static bool
begins_with(const struct received_args *received, const struct bytes *args)
{
    struct wire_reader reader = wire_reader(buf_bytes(&received->wire));

    for (uint32_t i = 0; i < received->index; i++) {
        if (!bytes_equal(wire_bytes(&reader), args[i])) return false;
    }
    return wire_bytes(&reader).data == args[received->index].data;
}

bool
received_args_take(struct received_args *received, const struct bytes *args,
                   uint32_t count, struct buf *out)
{
    uint32_t later = received->index + 1;

    if (received->wire.used == 0 || count < later ||
        most_bytes(args, later, count) > LATER_BYTES ||
        !begins_with(received, args))
        return false;
    buf_deinit(out);
    *out = received->wire;
    received->wire = (struct buf){0};
    for (uint32_t i = later; i < count; i++)
        wire_put_bytes(out, args[i]);
    return true;
}
