/*
 * frames.h - the formats of REQUEST, COPY and NACK, which several modules use.
 *
 * REQUEST payload (the frame has the list hash of the first key's slot, and the
 * time left):
 *     u8 hops | u8 protocol | u8 database | u8 enum request_flag |
 *     u8 R | u8 W (0: the connection does not set it) |
 *     varint argument count |
 *     with REQUEST_USER: bytes name, bytes rules without passwords |
 *     each argument: varint length, bytes
 * COPY payload:
 *     u8 enum copy_flag | with COPY_HINT: u16 number of the owner |
 *     varint count | each: u32 list hash, u64 tenure, a record (record.h)
 * NACK payload:
 *     u64 number of the copy, from 1 | u8 enum nack_why | u64 stamp |
 *     with NACK_BEATEN, optionally: u64 tenure (0: unknown), a record
 */
#ifndef COORD_FRAMES_H
#define COORD_FRAMES_H

#include "bus/wire.h"

enum request_flag {
    REQUEST_NO_TOUCH = 1,
    REQUEST_SLOPPY = 2, /* the connection's mode */
    REQUEST_STRICT = 4,
    REQUEST_LOADING = 8, /* the asker is loading and takes no copy */
    REQUEST_LFU = 16,    /* CLIENT_LFU; from feature level 3 */
    REQUEST_USER = 32, /* from feature level 3: ACL rules limit its commands */
};

/* Two more bits of the flags hold the connection's enum quorum_scope. They are
 * 0 below feature level 3. */
enum { REQUEST_SCOPE_SHIFT = 6, REQUEST_SCOPE_MASK = 3 };

_Static_assert(REQUEST_NO_TOUCH + REQUEST_SLOPPY + REQUEST_STRICT +
                           REQUEST_LOADING + REQUEST_LFU + REQUEST_USER ==
                       (1 << REQUEST_SCOPE_SHIFT) - 1 &&
                   (REQUEST_NO_TOUCH | REQUEST_SLOPPY | REQUEST_STRICT |
                    REQUEST_LOADING | REQUEST_LFU | REQUEST_USER) ==
                       (1 << REQUEST_SCOPE_SHIFT) - 1,
               "each flag needs a bit of its own below the scope");
_Static_assert(REQUEST_SCOPE_MASK << REQUEST_SCOPE_SHIFT <= UINT8_MAX,
               "the flags are one byte");

struct request_head {
    uint8_t hops, proto, db, flags, r, w;
    uint64_t arg_count;
};

static inline struct request_head
request_read_head(struct wire_reader *reader)
{
    struct request_head head = {.hops = wire_u8(reader)};

    head.proto = wire_u8(reader);
    head.db = wire_u8(reader);
    head.flags = wire_u8(reader);
    head.r = wire_u8(reader);
    head.w = wire_u8(reader);
    head.arg_count = wire_varint(reader);
    return head;
}

enum copy_flag {
    COPY_PLAIN = 0,
    COPY_REPAIR = 1, /* the tenure is not checked */
    COPY_HINT = 2,   /* keep it for another node */
    COPY_SHORT = 4,  /* the tenure is short; with REPAIR that is only noted */
    COPY_ADOPT = 8,  /* from the previous primary to the tenure's holder */
    COPY_KEPT = 16,  /* with REPAIR: a stand-in delivers a hint */
    COPY_ONE_OF_MANY = 32, /* see primary_reads.h */
    COPY_HELD = 64, /* the tenures are full and HELD; see replica/deposed.h */
    COPY_GUARDED = 128, /* its references are guards; see write_groups.h */
};

/* Why a copy was refused, and what the sender does. A copy that is not accepted
 * in the end leaves a dirty mark, whatever the reason. */
enum nack_why {
    NACK_LIST = 1,    /* the owner lists differ: exchange facts, resend soon */
    NACK_STALE = 2,   /* a newer tenure exists: give up the own one */
    NACK_BEATEN = 3,  /* a newer version exists: merge it, run again */
    NACK_LACKING = 4, /* the base is missing there: send the whole key */
    NACK_FULL = 5,    /* no memory, or the copy is too old */
    NACK_LATER =
        6, /* it lacks the tenure, or is fetching the key: resend soon */
    NACK_DISK = 7, /* its disk is full: send nothing for FULL_MS */
};

#endif
