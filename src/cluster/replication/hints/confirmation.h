/*
 * confirmation.h - what a node tells its peers while tombstones are shed.
 *
 *     u64 confirmed | u64 wanted | u64 held | 16 unused bytes | u8 urgent
 *     from feature level 6:  | u64 deleted | u8 stops shields
 *
 * Times are wall times in milliseconds. node/dead_keys.c uses the frame.
 * `confirmed` and `held` matter only at level 5.
 */
#ifndef CLUSTER_REPLICATION_HINTS_CONFIRMATION_H
#define CLUSTER_REPLICATION_HINTS_CONFIRMATION_H

#include "bus/wire.h"

struct confirmation {
    uint64_t confirmed_ms; /* the sender needs no tombstone from before this */
    uint64_t wanted_ms;  /* it asks to shed what is older; 0: it does not ask */
    uint64_t held_ms;    /* when it last held or sent a provisional write */
    uint64_t deleted_ms; /* wanted_ms for keys that have not expired */
    bool is_urgent;      /* its tombstones are far above their share */
    bool stops_shields;  /* its element stamps are above theirs */
    bool has_level_6;
};

static inline void
confirmation_write(const struct confirmation *message, struct buf *out)
{
    wire_put_u64(out, message->confirmed_ms);
    wire_put_u64(out, message->wanted_ms);
    wire_put_u64(out, message->held_ms);
    wire_put_u64(out, 0);
    wire_put_u64(out, 0);
    wire_put_u8(out, message->is_urgent);
    if (!message->has_level_6) return;
    wire_put_u64(out, message->deleted_ms);
    wire_put_u8(out, message->stops_shields);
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
    (void)wire_take(&reader, 2 * sizeof(uint64_t));
    out->is_urgent = wire_u8(&reader) != 0;
    out->has_level_6 = !wire_is_done(&reader);
    out->deleted_ms = out->has_level_6
                          ? min_u64(wire_u64(&reader), out->wanted_ms)
                          : out->wanted_ms;
    out->stops_shields = out->has_level_6 && wire_u8(&reader) != 0;
    return !reader.is_bad;
}

#endif
