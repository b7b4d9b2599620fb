#include "redis/pubsub/item.h"

#include "base/err.h"
#include "bus/wire.h"

enum { SIZE_BYTES = 4, HEAD_BYTES_MAX = SIZE_BYTES + 2 + 4 * 10 };

/* Append all but the data, and leave `room` behind that. */
static inline bool
put_head(struct buf *out, const struct item *item, size_t room)
{
    size_t start = out->used;
    size_t head = HEAD_BYTES_MAX + item->topic.size + item->name.size;
    size_t most = head + room;

    if (head + item->data.size > ITEM_BYTES_MAX ||
        (out->room - start < most && buf_reserve(out, most) != ERR_OK))
        return false;
    out->used += SIZE_BYTES;
    wire_put_u8(out, item->type);
    wire_put_u8(out, item->tag);
    wire_put_varint(out, item->number);
    wire_put_varint(out, item->client);
    wire_put_bytes(out, item->topic);
    wire_put_bytes(out, item->name);
    bytes_put_little(out->data + start,
                     out->used - start - SIZE_BYTES + item->data.size,
                     SIZE_BYTES);
    return true;
}

bool
item_put(struct buf *out, const struct item *item)
{
    if (!put_head(out, item, item->data.size)) return false;
    wire_put_raw(out, item->data);
    return true;
}

bool
item_put_head(struct buf *out, const struct item *item)
{
    return put_head(out, item, 0);
}

enum item_result
item_read(struct bytes *items, struct item *item)
{
    struct wire_reader reader;
    size_t size;

    if (items->size < SIZE_BYTES) return ITEM_INCOMPLETE;
    size = bytes_little(items->data, SIZE_BYTES);
    if (size > ITEM_BYTES_MAX) return ITEM_MALFORMED;
    if (size > items->size - SIZE_BYTES) return ITEM_INCOMPLETE;
    reader = wire_reader(bytes_of(items->data + SIZE_BYTES, size));
    item->type = wire_u8(&reader);
    item->tag = wire_u8(&reader);
    item->number = wire_varint(&reader);
    item->client = wire_varint(&reader);
    item->topic = wire_bytes(&reader);
    item->name = wire_bytes(&reader);
    item->data = wire_rest(&reader);
    if (reader.is_bad) return ITEM_MALFORMED;
    *items = bytes_of(reader.end, items->size - SIZE_BYTES - size);
    return ITEM_READ;
}

void
item_select(struct buf *items, size_t from,
            bool (*passes)(const void *self, const struct item *item),
            const void *self)
{
    struct bytes rest = buf_rest(items, from), before = rest;
    struct item item;

    items->used = from;
    for (; item_read(&rest, &item) == ITEM_READ; before = rest) {
        size_t size = before.size - rest.size;

        if (!passes(self, &item)) continue;
        memmove(items->data + items->used, before.data, size);
        items->used += size;
    }
}

static bool
has_type(const void *types, const struct item *item)
{
    return item->type < 32 && (*(const uint32_t *)types & ITEM_BIT(item->type));
}

void
item_filter(struct buf *items, size_t from, uint32_t types)
{
    item_select(items, from, has_type, &types);
}
