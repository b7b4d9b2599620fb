/*
 * state.h - what this folder adds to a coordinator and to an operation.
 */
#ifndef COORD_WINDOWS_STATE_H
#define COORD_WINDOWS_STATE_H

#include "base/buf.h"
#include "base/dlist.h"
#include "coord/windows/format.h"

/* Of a request that has met holds at its primary: passage.h. */
struct passage {
    uint64_t tenure; /* in which it met them; 0: it has not */
    uint64_t found;  /* the serial of the ledger's youngest record then */
    uint64_t place;  /* the id of its own record, or 0 */
    /* While it is among the waiters for locks: a hold that must end first. */
    uint64_t awaited;
};

enum { WINDOW_SCRIPTS = 256 };

struct script_reply {
    uint32_t tag;     /* of the script's text */
    uint32_t percent; /* of its keys' size: the largest of its recent replies */
};

struct windows {
    /* window.c and steps.c */
    struct dlist all;    /* struct window, oldest first */
    struct dlist unsent; /* those that still take commands */
    uint64_t serial;
    size_t sent_bytes; /* of the pieces that are under way */
    size_t held_bytes; /* of their replies to HOLD */
    uint32_t pacing;   /* sent windows that a new one waits for */
    uint32_t favoured; /* pipelines: see window_note_held_read() */
    int64_t hold_us;   /* how long HOLD takes, on average */
    int64_t due_ms;    /* when some window has a step to take */

    /* recovery.c */
    int64_t sweep_ms;
    struct buf answers; /* each: bytes of its arguments | bytes reply */

    struct window_head head; /* of the request that serve.c has */

    /* The piece that was last located. */
    struct buf commands; /* struct piece_command */
    struct buf args;     /* struct bytes */

    /* script_replies.c */
    struct script_reply script_replies[WINDOW_SCRIPTS];

    /* Buffers that each request refills. */
    struct buf notes, fields, early;
};

#endif
