#include "coord/windows/format.h"

#include "storage/version/stamp.h"

void
window_head_write(struct buf *out, const struct window_head *head)
{
    wire_put_u64(out, (uint64_t)head->wall_ms);
    wire_put_u8(out, (uint8_t)head->step);
    wire_put_u8(out, head->flags);
    wire_put_u64(out, head->window);
    wire_put_u64(out, head->stamp);
    wire_put_u64(out, head->previous);
    wire_put_varint(out, head->set);
    wire_put_varint(out, head->orderer);
    wire_put_varint(out, head->tenure);
    wire_put_varint(out, head->origin.session);
    wire_put_varint(out, head->origin.run);
    wire_put_varint(out, head->origin.serial);
    wire_put_varint(out, head->reply_run);
    wire_put_varint(out, head->reply_sequence);
}

bool
window_head_read(struct bytes bytes, struct window_head *head)
{
    struct wire_reader in = wire_reader(bytes);
    uint8_t step;

    head->wall_ms = (int64_t)wire_u64(&in);
    step = wire_u8(&in);
    head->step = (enum window_step)min_u64(step, WINDOW_ASK);
    head->flags = wire_u8(&in);
    head->window = wire_u64(&in);
    head->stamp = wire_u64(&in);
    head->previous = wire_u64(&in);
    head->set = wire_varint(&in);
    head->orderer = wire_varint(&in);
    head->tenure = wire_varint(&in);
    head->origin.session = (uint32_t)wire_varint(&in);
    head->origin.run = wire_varint(&in);
    head->origin.serial = wire_varint(&in);
    head->reply_run = wire_varint(&in);
    head->reply_sequence = wire_varint(&in);
    return wire_is_done(&in) && step <= WINDOW_ASK && head->set != 0 &&
           head->wall_ms >= 0 && head->wall_ms < STAMP_WALL_MS_MAX;
}
