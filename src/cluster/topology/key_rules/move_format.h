/*
 * move_format.h - the internal commands that move keys between slots.
 *
 *     kula.movekeys head ""       reads or drops the movers of one set
 *     kula.takekeys head keys     stores them in one set
 *
 *     head    u8 enum move_verb | u64 change | u64 set | u32 slot | u64 hash
 *     keys    { u16 slot | u32 size | record (object/record.h) } ...
 *     reply   a bulk string: u8 enum move_status | u32 slot | u64 hash | keys
 *
 * Slot and hash say where a walk goes on. Both commands are writes, so that
 * they run once, and after every entry that can still commit.
 */
#ifndef CLUSTER_TOPOLOGY_KEY_RULES_MOVE_FORMAT_H
#define CLUSTER_TOPOLOGY_KEY_RULES_MOVE_FORMAT_H

#include "bus/wire.h"

enum move_verb {
    MOVE_READ_LEAVING, /* these two need PLACEMENT_HOLDING */
    MOVE_STORE,
    MOVE_READ_STRAYS, /* these three need PLACEMENT_CLEANING */
    MOVE_STORE_ABSENT,
    MOVE_DROP_STRAYS,
    MOVE_VERBS
};

enum move_status {
    MOVE_DONE,
    MOVE_MORE,
    MOVE_AGAIN, /* another phase, or a prepared transaction */
    MOVE_STUB,  /* only other owners have a value */
    MOVE_UNREADABLE,
    MOVE_REFUSED, /* malformed, or no memory */
    MOVE_STATUSES
};

struct move_head {
    uint8_t verb;
    uint64_t change, set;
    uint32_t slot;
    uint64_t hash;
};

static inline void
move_put_head(struct buf *out, const struct move_head *head)
{
    wire_put_u8(out, head->verb);
    wire_put_u64(out, head->change);
    wire_put_u64(out, head->set);
    wire_put_u32(out, head->slot);
    wire_put_u64(out, head->hash);
}

static inline bool
move_read_head(struct bytes bytes, struct move_head *head)
{
    struct wire_reader reader = wire_reader(bytes);

    head->verb = wire_u8(&reader);
    head->change = wire_u64(&reader);
    head->set = wire_u64(&reader);
    head->slot = wire_u32(&reader);
    head->hash = wire_u64(&reader);
    return wire_is_done(&reader) && head->verb < MOVE_VERBS;
}

/* Return false at the end, or if the reader is bad. */
static inline bool
move_read_key(struct wire_reader *reader, uint32_t *slot, struct bytes *record)
{
    if (wire_is_done(reader)) return false;
    *slot = wire_u16(reader);
    *record = wire_take(reader, wire_u32(reader));
    return !reader->is_bad;
}

#endif
