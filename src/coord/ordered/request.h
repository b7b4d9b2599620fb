/*
 * request.h - what a REQUEST has in front of its payload (frames.h).
 *
 *     varint set; 0 for anything but a numbered write, and otherwise:
 *     varint session, run, sequence, after, answered, since | u8 1: cancel it
 */
#ifndef COORD_ORDERED_REQUEST_H
#define COORD_ORDERED_REQUEST_H

#include "bus/wire.h"
#include "coord/ordered/state.h"

static inline void
request_put_set(struct buf *out, const struct op_set *set)
{
    const struct rset_request *request = &set->request;

    wire_put_varint(out, request->sequence != 0 ? set->id : 0);
    if (request->sequence == 0) return;
    wire_put_varint(out, request->session);
    wire_put_varint(out, request->run);
    wire_put_varint(out, request->sequence);
    wire_put_varint(out, request->after);
    wire_put_varint(out, request->answered);
    wire_put_varint(out, request->since);
    wire_put_u8(out, set->must_cancel);
}

static inline struct op_set
request_read_set(struct wire_reader *reader)
{
    struct op_set set = {.id = wire_varint(reader)};
    struct rset_request *request = &set.request;

    if (set.id == 0) return set;
    set.is_foreign = true;
    request->session = (uint32_t)wire_varint(reader);
    request->run = wire_varint(reader);
    request->sequence = wire_varint(reader);
    request->after = wire_varint(reader);
    request->answered = wire_varint(reader);
    request->since = wire_varint(reader);
    set.must_cancel = wire_u8(reader) != 0;
    if (request->sequence <= max_u64(request->after, request->answered))
        reader->is_bad = true;
    return set;
}

#endif
