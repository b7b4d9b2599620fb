/*
 * Choose a reader for each slot, and encode the assignment. See assign.h.
 */
#include "coord/assign.h"

#include "bus/wire.h"
#include "command/multi.h"

static size_t
bitmap_bytes(uint32_t slot_count)
{
    return (slot_count + 7) / 8;
}

static bool
can_read(struct coord *coord, uint32_t number, uint32_t slot)
{
    bool is_settled;

    if (number != coord->replica->self)
        return number != RING_NOBODY && route_is_usable(coord, number);
    store_lock(coord->store, slot);
    is_settled = replica_is_settled(coord->replica, slot);
    store_unlock(coord->store, slot);
    return is_settled;
}

uint32_t
assign_reader(struct coord *coord, uint32_t slot)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    uint32_t primary = replica_primary(coord->replica, list), i;

    /* The primary comes first: it has every acknowledged write. */
    if (can_read(coord, primary, slot)) return primary;
    for (i = 0; i < list->count; i++) {
        if (can_read(coord, list->owners[i], slot)) return list->owners[i];
    }
    return coord->replica->self;
}

void
assign_begin(struct buf *args, uint32_t slot_count)
{
    static const char empty[SLOT_COUNT / 8] = {0};

    wire_put_bytes(args, BYTES_LIT("scan"));
    wire_put_bytes(args, BYTES_LIT("slots"));
    wire_put_bytes(args, bytes_of(empty, bitmap_bytes(slot_count)));
}

void
assign_add(struct buf *args, uint32_t slot_count, uint32_t slot)
{
    uint8_t *bitmap =
        (uint8_t *)args->data + args->used - bitmap_bytes(slot_count);

    bitmap[slot / 8] |= (uint8_t)(1u << slot % 8);
}

bool
assign_has(struct bytes bitmap, uint32_t slot)
{
    return ((uint8_t)bitmap.data[slot / 8] >> slot % 8 & 1) != 0;
}

bool
assign_is_request(const struct coord *coord, const struct cmd_call *call)
{
    const struct op *parent = coord->asker.parent;
    bool is_internal = parent != NULL ? parent->spec->run != multi_exec
                                      : coord->asker.link != NULL;

    return is_internal && call->arg_count > ASSIGN_ARGS &&
           cmd_arg_is(call, 1, "slots") &&
           call->args[2].size == bitmap_bytes(coord->replica->slot_count);
}

bool
assign_is_unsupported(struct bytes reply)
{
    return bytes_equal(reply, BYTES_LIT("-ERR invalid cursor\r\n"));
}
