/*
 * frames.h - the format of REQUEST.
 *
 * The frame has the time left. Its payload is one_set/request.h's, and then:
 *     u8 hops | u8 protocol | u8 database | u8 enum request_flag |
 *     u8 R | u8 W (0: the connection does not set it) |
 *     varint argument count |
 *     with REQUEST_USER: bytes name, bytes rules without passwords |
 *     each argument: varint length, bytes
 *
 * A read that names its R uses no lease, unless R has REQUEST_MAY_LEASE.
 */
#ifndef COORD_FRAMES_H
#define COORD_FRAMES_H

#include "bus/wire.h"
#include "redis/command/client.h"
#include "redis/command/quorum.h"

/* The reply to a request that its receiver does not know. Nothing has run. */
#define REQUEST_UNKNOWN_ERROR                                                  \
    "-ERR another node does not support this request; check that all nodes "   \
    "run the same release\r\n"

enum request_flag {
    REQUEST_NO_TOUCH = 1,
    REQUEST_SLOPPY = 2, /* the connection's mode */
    REQUEST_STRICT = 4,
    REQUEST_LFU = 8,             /* CLIENT_LFU */
    REQUEST_USER = 16,           /* ACL rules limit its commands */
    REQUEST_IMPORT_SOURCE = 128, /* above the scope */
};

/* Two more bits of the flags hold the connection's enum quorum_scope.  */
enum { REQUEST_SCOPE_SHIFT = 5, REQUEST_SCOPE_MASK = 3 };

static_assert(REQUEST_NO_TOUCH + REQUEST_SLOPPY + REQUEST_STRICT + REQUEST_LFU +
                          REQUEST_USER ==
                      (1 << REQUEST_SCOPE_SHIFT) - 1 &&
                  (REQUEST_NO_TOUCH | REQUEST_SLOPPY | REQUEST_STRICT |
                   REQUEST_LFU | REQUEST_USER) ==
                      (1 << REQUEST_SCOPE_SHIFT) - 1,
              "each flag needs a bit of its own below the scope");
static_assert(REQUEST_SCOPE_MASK << REQUEST_SCOPE_SHIFT < REQUEST_IMPORT_SOURCE,
              "the scope ends below the last flag");

enum { REQUEST_MAY_LEASE = 128 }; /* added to an R of 1 */
/* A read has no use for W. With this one, a listing of keys passes the locks on
 * all keys, because its transaction has them (txn/cross_lock.h). */
enum { REQUEST_W_OF_HOLDER = QUORUM_MOST + 1 };

struct request_head {
    uint8_t hops, proto, db, flags, r, w;
    uint64_t arg_count;
};

static inline uint8_t
request_flags_of(uint32_t client_flags)
{
    if (LIKELY(client_flags == 0)) return 0;
    return (uint8_t)((client_flags & CLIENT_NO_TOUCH ? REQUEST_NO_TOUCH : 0) |
                     (client_flags & CLIENT_LFU ? REQUEST_LFU : 0) |
                     (client_flags & CLIENT_IMPORT_SOURCE
                          ? REQUEST_IMPORT_SOURCE
                          : 0));
}

static inline uint32_t
request_client_flags(uint8_t flags)
{
    if (LIKELY(flags == 0)) return 0;
    return (flags & REQUEST_NO_TOUCH ? CLIENT_NO_TOUCH : 0) |
           (flags & REQUEST_LFU ? CLIENT_LFU : 0) |
           (flags & REQUEST_IMPORT_SOURCE ? CLIENT_IMPORT_SOURCE : 0);
}

static inline void
request_put_head(struct buf *out, struct request_head head)
{
    const uint8_t bytes[] = {head.hops,  head.proto, head.db,
                             head.flags, head.r,     head.w};

    buf_must_add(out, bytes, sizeof(bytes));
    wire_put_varint(out, head.arg_count);
}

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

enum { REQUEST_ARGS_MAX = 1 << 24, REQUEST_ARGS_BYTES_MAX = 1088 << 20 };

#endif
