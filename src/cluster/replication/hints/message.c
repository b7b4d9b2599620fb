#include "cluster/replication/hints/message.h"

#include "ring/map.h"

void
cells_message_write(const struct cells_message *message, struct buf *out)
{
    wire_put_u8(out, (uint8_t)message->kind);
    wire_put_u8(out, message->copies);
    wire_put_u64(out, message->id);
    wire_put_u64(out, message->set);
    wire_put_u64(out, message->term);
    wire_put_u64(out, message->since.bits);
    wire_put_raw(out, message->cells);
}

bool
cells_message_read(struct bytes bytes, const struct store *store,
                   struct cells_message *message)
{
    struct wire_reader reader = wire_reader(bytes);
    uint8_t kind = wire_u8(&reader);
    struct cell cell;

    message->copies = wire_u8(&reader);
    message->id = wire_u64(&reader);
    message->set = wire_u64(&reader);
    message->term = wire_u64(&reader);
    message->since.bits = wire_u64(&reader);
    message->cells = wire_rest(&reader);
    if (reader.is_bad || kind > CELLS_HURRIED || message->term >> 63 != 0)
        return false;
    if (kind >= CELLS_HURRY &&
        (message->set >= store_slot_count(store) ||
         message->term >= RING_NUMBERS || message->cells.size > 0))
        return false;
    message->kind = (enum cells_kind)kind;
    for (reader = wire_reader(message->cells); !wire_is_done(&reader);) {
        if (!cell_read(&reader, store, &cell)) return false;
    }
    return true;
}
