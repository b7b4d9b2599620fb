/*
 * Choose a node for each slot, and encode the assignment.
 */
#include "coord/broadcast.h"

#include "bus/wire.h"
#include "command/cluster.h"
#include "coord/coord_link.h"
#include "coord/parts.h"
#include "coord/route.h"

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
        return number != RING_NOBODY && coord_link_is_usable(coord, number);
    store_lock(coord->store, slot);
    is_settled = replica_is_settled(coord->replica, slot);
    store_unlock(coord->store, slot);
    return is_settled;
}

/* Choose the owner that reads a slot. Return this node if no other can. */
static uint32_t
assign_reader(struct coord *coord, uint32_t slot, bool is_shard)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    uint32_t primary = route_primary(coord, slot), i;

    if (coord_is_ordered(coord)) return primary;

    /* An older primary could not restrict itself to a shard. */
    if (is_shard && atomic_load(&coord->env->shared->lacks_collections) &&
        ring_list_owns(list, coord->replica->self) &&
        can_read(coord, coord->replica->self, slot))
        return coord->replica->self;
    /* The primary comes first: it has every acknowledged write. */
    if (can_read(coord, primary, slot)) return primary;
    for (i = 0; i < list->count; i++) {
        if (can_read(coord, list->owners[i], slot)) return list->owners[i];
    }
    return coord->replica->self;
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
    const struct op *op = coord->op;
    struct parts *parts = parts_new(join, call->client->proto);
    struct bytes name = bytes_str(call->spec->peer_command);
    uint32_t slots = coord->replica->slot_count, slot, i;
    const _Atomic uint64_t *foreign =
        join != JOIN_ALL ? cluster_foreign_slots(call) : NULL;
    bool assigns;

    parts->is_legacy = op != NULL && op->parts != NULL && op->parts->is_legacy;
    assigns = join != JOIN_ALL && !parts->is_legacy;
    for (slot = 0; slot < slots; slot++) {
        uint32_t number;

        if (foreign != NULL && shards_has(foreign, slot)) continue;
        parts->slot_count++;
        number = assigns ? assign_reader(coord, slot, foreign != NULL)
                         : route_primary(coord, slot);
        if (number == RING_NOBODY) continue;
        for (i = 0; i < parts->count && parts->part[i].number != number; i++)
            ;
        if (i == parts->count) {
            (void)parts_add(parts, number);
            if (assigns) assign_begin(&parts->part[i], slots);
        }
        if (assigns) assign_add(&parts->part[i].args, slots, slot);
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
broadcast_is_assignment(const struct coord *coord, const struct cmd_call *call)
{
    const struct op *parent = coord->asker.parent;
    bool is_internal = parent != NULL
                           ? parent->spec->route != CMD_ROUTE_EXEC &&
                                 parent->cross == NULL && !parts_is_scan(parent)
                           : coord->asker.link != NULL;

    return is_internal && call->arg_count > BROADCAST_ASSIGN_ARGS &&
           cmd_arg_is(call, 1, "slots") &&
           call->args[2].size == bitmap_bytes(coord->replica->slot_count);
}

bool
broadcast_is_unsupported(struct bytes reply)
{
    return bytes_equal(reply, BYTES_LIT("-ERR invalid cursor\r\n"));
}
