/*
 * format.h - the requests of a window, and their replies.
 *
 *     KULA.WINDOW slot head body
 *
 *     slot    u16, one of the set's, by which the request is counted; or empty
 *     head    i64 Unix ms | u8 enum window_step | u8 enum window_flag |
 *             u64 window | u64 stamp | u64 previous |
 *             varint set, orderer, tenure, session, run, serial, reply's run,
 *             reply's sequence
 *
 *     step    body                               reply, after WINDOW_TAG
 *     HOLD    commands (piece.h)                 i64 Unix ms | u64 tenure |
 *                                                verdicts
 *     ORDER   each piece: u64 set | bytes chosen i64 Unix ms | u64 previous for
 *                                                each piece
 *     RUN     bytes chosen | each early read:    each chosen command:
 *             varint position | u64 version      u32 size | reply | varint time
 *     ASK     each piece: bytes of its head      each ordered piece of the set:
 *                                                u64 window | i64 Unix ms |
 *                                                u64 previous | bytes chosen
 *
 *     size      0 if a sloppy write took its key; its client gets UNCERTAIN
 *     chosen    a bit for each command of the piece, set if it is to run
 *     verdict   of a command that is not simply held: varint position |
 *               u8 enum hold_fate | [u64 version] | [bytes reply]
 *
 * Any step may instead get WINDOW_REFUSED, or a RESP error.
 */
#ifndef COORD_WINDOWS_FORMAT_H
#define COORD_WINDOWS_FORMAT_H

#include "bus/wire.h"
#include "cluster/replication/log/set.h"
#include "redis/command/command.h"

enum window_step { WINDOW_HOLD, WINDOW_ORDER, WINDOW_RUN, WINDOW_ASK };

enum window_flag {
    WINDOW_GROWS = 1, /* the piece may add data */
    WINDOW_WIDE = 2,  /* its W exceeds the commit quorum */
};

enum hold_fate {
    HOLD_HELD,
    HOLD_EARLY,   /* it is held, and has a version and the reply for that */
    HOLD_FAILED,  /* it has an error for its reply */
    HOLD_CHANGED, /* a watched key has changed */
    HOLD_LATER,   /* the set takes it in a later window */
    HOLD_FULL,    /* the same, because the commands before it need too much */
    HOLD_LOCKED,  /* another mechanism has one of its keys */
    HOLD_ALONE,   /* only a request of its own can go on */
};

enum { WINDOW_TAG = '#', WINDOW_ARGS = 4 };

/* Nothing has happened. For a RUN: the set knows nothing of the piece. */
#define WINDOW_REFUSED BYTES_LIT("!")
#define WINDOW_EMPTY BYTES_LIT("#")

/* Names a window so that a worker's later ones compare greater. */
struct window_origin {
    uint64_t run, serial;
    uint32_t session; /* as in struct rset_request */
};

struct window_head {
    int64_t wall_ms; /* the piece's or window's time; ledger.h reads it too */
    enum window_step step;
    uint8_t flags;
    uint64_t window;
    /* In a hold: above all that its slots had seen. ASK: the asker's serial. */
    uint64_t stamp;
    uint64_t previous; /* RUN: the window that goes first in this set, or 0 */
    uint64_t set;      /* to which the request goes */
    uint64_t orderer;  /* in ASK: the set that asks */
    uint64_t tenure;   /* ORDER: the ordering set's; RUN: that of the HOLD */
    struct window_origin origin;
    /* The coordinator's number under which the piece's replies are logged. */
    uint64_t reply_run, reply_sequence;
};

void window_head_write(struct buf *out, const struct window_head *head);
WARN_UNUSED bool window_head_read(struct bytes bytes, struct window_head *head);

/* A piece's ledger id is its window's. The ordering set may have a piece too,
 * so the order has another. These convert in both directions. */
static inline uint64_t
window_order_id(uint64_t id)
{
    return id ^ 2;
}

static inline bool
window_is_request(const struct cmd_spec *spec)
{
    return UNLIKELY(spec->route == CMD_ROUTE_WINDOW);
}

static inline bool
window_has_chosen(struct bytes chosen, uint32_t position)
{
    return position / 8 < chosen.size &&
           ((uint8_t)chosen.data[position / 8] >> position % 8 & 1);
}

/* Open a reply. Return false for a refusal or an error. */
static inline bool
window_open_reply(struct bytes reply, struct wire_reader *reader)
{
    *reader = wire_reader(reply);
    return wire_u8(reader) == WINDOW_TAG;
}

#endif
