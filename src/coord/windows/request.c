#include "coord/windows/request.h"

struct op *
window_request(struct coord *coord, const struct window_head *head,
               uint32_t slot, struct quorum own, struct bytes body)
{
    const struct bytes name = BYTES_LIT("kula.window");
    struct op *op = op_for_batch(coord, cmd_find(&name, 1),
                                 &(struct batch_kind){.own = own, .proto = 2});
    struct buf *scratch = &coord->scratch;

    op->arg_count = WINDOW_ARGS;
    op->asker.deadline_ms += op_transfer_ms(body.size);
    buf_must_reserve(&op->args, body.size + sizeof(*head) + 32);
    wire_put_bytes(&op->args, name);
    wire_put_u8(&op->args, slot != WINDOW_NO_SLOT ? 2 : 0);
    if (slot != WINDOW_NO_SLOT) wire_put_u16(&op->args, (uint16_t)slot);
    scratch->used = 0;
    window_head_write(scratch, head);
    wire_put_bytes(&op->args, buf_bytes(scratch));
    wire_put_bytes(&op->args, body);
    return op;
}
