#include "cluster/replication/host/lean/lean_message.h"

#include "bus/wire.h"

void
lean_message_write(const struct lean_message *message, struct buf *out)
{
    wire_put_u8(out, (uint8_t)message->kind);
    wire_put_u16(out, (uint16_t)message->value.slot);
    wire_put_u64(out, message->value.hash);
    wire_put_u64(out, message->value.stamp.bits);
    wire_put_u64(out, message->id);
    wire_put_u64(out, message->lists);
    wire_put_raw(out, message->bytes);
}

bool
lean_message_read(struct bytes bytes, uint32_t slot_count,
                  struct lean_message *message)
{
    struct wire_reader reader = wire_reader(bytes);
    uint8_t kind = wire_u8(&reader);

    if (kind < LEAN_GET || kind > LEAN_UNSURE) return false;
    message->kind = kind;
    message->value.slot = wire_u16(&reader);
    message->value.hash = wire_u64(&reader);
    message->value.stamp.bits = wire_u64(&reader);
    message->id = wire_u64(&reader);
    message->lists = wire_u64(&reader);
    message->bytes = wire_rest(&reader);
    return !reader.is_bad && message->value.slot < slot_count &&
           message->bytes.size <= (kind == LEAN_VALUE ? STORE_VALUE_MAX : 0);
}
