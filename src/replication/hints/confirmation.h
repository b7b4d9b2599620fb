/*
 * confirmation.h - what a node tells its peers while tombstones are shed.
 *
 *     u64 confirmed | u64 wanted | u64 held | u64 drained | u64 heard | u8
 * urgent
 *
 * All are wall times in milliseconds. node/dead_keys.c uses them.
 */
#ifndef REPLICATION_HINTS_CONFIRMATION_H
#define REPLICATION_HINTS_CONFIRMATION_H

#include "bus/wire.h"

struct confirmation {
    uint64_t confirmed_ms; /* the sender needs no tombstone from before this */
    uint64_t wanted_ms;  /* it asks to shed what is older; 0: it does not ask */
    uint64_t held_ms;    /* when it last held or sent a provisional write */
    uint64_t drained_ms; /* the cells that it had sent by then have arrived */
    uint64_t heard_ms;   /* the least drained_ms of all its peers */
    bool is_urgent;      /* its tombstones are far above their share */
};

static inline void
confirmation_write(const struct confirmation *message, struct buf *out)
{
    wire_put_u64(out, message->confirmed_ms);
    wire_put_u64(out, message->wanted_ms);
    wire_put_u64(out, message->held_ms);
    wire_put_u64(out, message->drained_ms);
    wire_put_u64(out, message->heard_ms);
    wire_put_u8(out, message->is_urgent);
}

/* Return false if it is malformed. Nothing after `wall_ms` is to be shed. */
static inline bool
confirmation_read(struct bytes bytes, uint64_t wall_ms,
                  struct confirmation *out)
{
    struct wire_reader reader = wire_reader(bytes);

    out->confirmed_ms = min_u64(wire_u64(&reader), wall_ms);
    out->wanted_ms = min_u64(wire_u64(&reader), wall_ms);
    out->held_ms = wire_u64(&reader);
    out->drained_ms = wire_u64(&reader);
    out->heard_ms = wire_u64(&reader);
    out->is_urgent = wire_u8(&reader) != 0;
    return !reader.is_bad;
}

#endif
