/*
 * confirmation.h - what a node tells its peers while tombstones are shed.
 *
 *     8 unused bytes | u64 wanted | 24 unused bytes | u8 urgent |
 *     u64 deleted | u8 stops shields
 *
 * Times are wall times in milliseconds. node/dead_keys.c uses the frame.
 */
#ifndef CLUSTER_REPLICATION_HINTS_CONFIRMATION_H
#define CLUSTER_REPLICATION_HINTS_CONFIRMATION_H

#include "bus/wire.h"

struct confirmation {
    uint64_t wanted_ms;  /* it asks to shed what is older; 0: it does not ask */
    uint64_t deleted_ms; /* wanted_ms for keys that have not expired */
    bool is_urgent;      /* its tombstones are far above their share */
    bool stops_shields;  /* its element stamps are above theirs */
};

static inline void
confirmation_write(const struct confirmation *message, struct buf *out)
{
    wire_put_u64(out, 0);
    wire_put_u64(out, message->wanted_ms);
    wire_put_u64(out, 0);
    wire_put_u64(out, 0);
    wire_put_u64(out, 0);
    wire_put_u8(out, message->is_urgent);
    wire_put_u64(out, message->deleted_ms);
    wire_put_u8(out, message->stops_shields);
}

/* Return false if it is malformed. Nothing after `wall_ms` is to be shed. */
static inline bool
confirmation_read(struct bytes bytes, uint64_t wall_ms,
                  struct confirmation *out)
{
    struct wire_reader reader = wire_reader(bytes);

    (void)wire_u64(&reader);
    out->wanted_ms = min_u64(wire_u64(&reader), wall_ms);
    (void)wire_take(&reader, 3 * sizeof(uint64_t));
    out->is_urgent = wire_u8(&reader) != 0;
    out->deleted_ms = min_u64(wire_u64(&reader), out->wanted_ms);
    out->stops_shields = wire_u8(&reader) != 0;
    return !reader.is_bad;
}

#endif
