/*
 * lean_message.h - what nodes tell each other about one value.
 *
 *     u8 kind | u16 slot | u64 key hash | u64 stamp | u64 id | u64 owner lists
 * | with LEAN_VALUE: the value
 *
 * They share a stream with replication/hints/message.h, whose kinds are lower.
 */
#ifndef CLUSTER_REPLICATION_HOST_LEAN_LEAN_MESSAGE_H
#define CLUSTER_REPLICATION_HOST_LEAN_LEAN_MESSAGE_H

#include "storage/store/stubs.h"

enum lean_kind {
    LEAN_GET = 0x40, /* send the value */
    LEAN_OFFER,      /* do you keep it? */
    LEAN_LOST,       /* to the primary: no member has it */
    /* Answers, with the id of the question. */
    LEAN_VALUE,
    LEAN_KEPT,
    LEAN_LACKING,
    LEAN_UNSURE, /* busy, or with another version or other owner lists */
};

struct lean_message {
    enum lean_kind kind;
    struct value_id value;
    uint64_t id;
    uint64_t lists;     /* see lean_owner_lists() */
    struct bytes bytes; /* borrowed */
};

static inline bool
lean_message_is_one(struct bytes bytes)
{
    return bytes.size > 0 && (uint8_t)bytes.data[0] >= LEAN_GET;
}

void lean_message_write(const struct lean_message *message, struct buf *out);
/* Return false if it is malformed. */
WARN_UNUSED bool lean_message_read(struct bytes bytes, uint32_t slot_count,
                                   struct lean_message *message);

#endif
