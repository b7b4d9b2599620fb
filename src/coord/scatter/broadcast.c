/*
 * Choose a node for each slot, and encode the assignment.
 */
#include "coord/scatter/broadcast.h"

#include "bus/wire.h"
#include "command/server/cluster.h"
#include "coord/route.h"
#include "coord/scatter/parts.h"

static size_t
bitmap_bytes(uint32_t slot_count)
{
    return (slot_count + 7) / 8;
}

/* Write the leading words of a request, with no slot assigned. */
static void
assign_begin(struct part *part, uint32_t slot_count)
{
    static const char empty[SLOT_COUNT / 8] = {0};
    const struct bytes args[BROADCAST_ASSIGN_ARGS] = {
        BYTES_LIT("scan"), BYTES_LIT("slots"),
        bytes_of(empty, bitmap_bytes(slot_count))};

    parts_put_args(part, args, BROADCAST_ASSIGN_ARGS);
}

/* The bitmap must still be the last word in `args`. */
static void
assign_add(struct buf *args, uint32_t slot_count, uint32_t slot)
{
    uint8_t *bitmap =
        (uint8_t *)args->data + args->used - bitmap_bytes(slot_count);

    bitmap[slot / 8] |= (uint8_t)(1u << slot % 8);
}

struct parts *
broadcast_parts(struct coord *coord, const struct cmd_call *call,
                enum join join, const struct bytes *args, uint32_t arg_count)
{
    struct parts *parts = parts_new(join, call->client->proto);
    struct bytes name = bytes_str(call->spec->peer_command);
    uint32_t slots = coord->view->slot_count, slot, i;
    const _Atomic uint64_t *foreign = cluster_foreign_slots(call);

    for (slot = 0; slot < slots; slot++) {
        uint32_t number;

        if (foreign != NULL && shards_has(foreign, slot)) continue;
        parts->slot_count++;
        number = route_primary(coord, slot);
        parts->has_gap |= number == RING_NOBODY;
        if (number == RING_NOBODY) continue;
        for (i = 0; i < parts->count && parts->part[i].number != number; i++)
            ;
        if (i == parts->count) {
            (void)parts_add(parts, number);
            assign_begin(&parts->part[i], slots);
        }
        assign_add(&parts->part[i].args, slots, slot);
    }
    for (i = 0; i < parts->count; i++) {
        parts->part[i].db = (uint8_t)call->client->db;
        parts_put_args(&parts->part[i], &name, 1);
        parts_put_args(&parts->part[i], args, arg_count);
    }
    return parts;
}

bool
broadcast_is_assigned(struct bytes bitmap, uint32_t slot)
{
    return ((uint8_t)bitmap.data[slot / 8] >> slot % 8 & 1) != 0;
}

bool
broadcast_is_assignment(const struct coord *coord,
                        const struct routing *routing,
                        const struct cmd_call *call)
{
    const struct op *parent = routing->asker.parent;
    bool is_internal = parent != NULL
                           ? parent->spec->route != CMD_ROUTE_EXEC &&
                                 parent->cross == NULL && !parts_is_scan(parent)
                           : routing->asker.link != NULL;

    return is_internal && call->arg_count > BROADCAST_ASSIGN_ARGS &&
           cmd_arg_is(call, 1, "slots") &&
           call->args[2].size == bitmap_bytes(coord->view->slot_count);
}
