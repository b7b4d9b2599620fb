/*
 * Storage only. scatter_gather.c runs the parts.
 */
#include "coord/scatter/parts.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "coord/op.h"

struct parts *
parts_new(enum join join, uint8_t proto)
{
    struct parts *parts = mem_must_zero(sizeof(*parts));

    parts->join = join;
    parts->proto = proto;
    return parts;
}

void
parts_drop_last(struct parts *parts)
{
    struct part *part = &parts->part[--parts->count];

    buf_deinit(&part->args);
    buf_deinit(&part->reply);
}

void
parts_free(struct parts *parts)
{
    if (parts == NULL) return;
    while (parts->count > 0)
        parts_drop_last(parts);
    mem_free(parts->part);
    mem_free(parts->part_of);
    mem_free(parts->flush);
    mem_free(parts);
}

struct part *
parts_add(struct parts *parts, uint32_t number)
{
    struct part *part;

    if (parts->count == PARTS_MAX && parts->join != JOIN_TRANSACTION)
        return NULL;
    if (parts->count == parts->room) {
        parts->room = parts->room > 0 ? 2 * parts->room : 4;
        parts->part =
            mem_must_array(parts->part, parts->room, sizeof(*parts->part));
    }
    part = &parts->part[parts->count++];
    memset(part, 0, sizeof(*part));
    part->number = number;
    return part;
}

void
parts_put_args(struct part *part, const struct bytes *args, uint32_t arg_count)
{
    uint32_t i;

    for (i = 0; i < arg_count; i++)
        wire_put_bytes(&part->args, args[i]);
    part->arg_count += arg_count;
}

void
parts_add_command(struct parts *parts, uint32_t number, uint32_t db,
                  const struct bytes *args, uint32_t arg_count)
{
    struct part *part = parts_add(parts, number);

    if (part == NULL) return;
    part->db = (uint8_t)db;
    parts_put_args(part, args, arg_count);
}

bool
parts_is_sequential(const struct parts *parts)
{
    return parts->join >= JOIN_STEPS && parts->join <= JOIN_WATCH;
}

bool
parts_is_remote(const struct parts *parts, uint32_t at, uint32_t self)
{
    return parts->join >= JOIN_ALL && parts->part[at].number != self &&
           ((parts->join != JOIN_TRANSACTION && parts->join != JOIN_ALL) ||
            parts->part[at].number != RING_NOBODY);
}

bool
parts_is_scan(const struct op *op)
{
    return op->parts != NULL && op->parts->join == JOIN_STEPS;
}
