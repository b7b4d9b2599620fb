/*
 * request.h - what a REQUEST has in front of its payload (frames.h).
 *
 *     a numbered write   varint set, session, run, sequence, after, answered,
 *                        since | u8 enum request_option
 *     anything else      varint 0 | varint set of a direct read, or 0
 */
#ifndef COORD_ONE_SET_REQUEST_H
#define COORD_ONE_SET_REQUEST_H

#include "bus/wire.h"
#include "coord/one_set/state.h"
#include "ring/map.h"

enum request_option {
    REQUEST_CANCEL = 1,
    REQUEST_PUBLISH = 2,
};

static inline void
request_put_set(struct buf *out, const struct op_set *set)
{
    const struct rset_request *request = &set->request;

    wire_put_varint(out, request->sequence != 0 ? set->id : 0);
    if (request->sequence == 0) {
        wire_put_varint(out, set->direct.follower != RING_NOBODY ? set->id : 0);
        return;
    }
    wire_put_varint(out, request->session);
    wire_put_varint(out, request->run);
    wire_put_varint(out, request->sequence);
    wire_put_varint(out, request->after);
    wire_put_varint(out, request->answered);
    wire_put_varint(out, request->since);
    wire_put_u8(out, (set->must_cancel ? REQUEST_CANCEL : 0) |
                         (set->publishes_in_log ? REQUEST_PUBLISH : 0));
}

struct request_set {
    uint64_t id; /* 0: it is no numbered write */
    uint64_t direct_id;
    struct rset_request request;
    bool must_cancel, publishes_in_log;
};

static inline struct request_set
request_read_set(struct wire_reader *reader)
{
    struct request_set set = {.id = wire_varint(reader)};
    struct rset_request *request = &set.request;
    uint8_t options;

    if (set.id == 0) {
        set.direct_id = wire_varint(reader);
        return set;
    }
    request->session = (uint32_t)wire_varint(reader);
    request->run = wire_varint(reader);
    request->sequence = wire_varint(reader);
    request->after = wire_varint(reader);
    request->answered = wire_varint(reader);
    request->since = wire_varint(reader);
    options = wire_u8(reader);
    set.must_cancel = (options & REQUEST_CANCEL) != 0;
    set.publishes_in_log = (options & REQUEST_PUBLISH) != 0;
    if (request->sequence <= max_u64(request->after, request->answered))
        reader->is_bad = true;
    return set;
}

#endif
