/*
 * replies.h - send REPLY frames, after the commit log is synced if necessary.
 *
 * REPLY payload: u8 status | the reply as the client will see it (empty for
 * REPLY_AGAIN, REPLY_LATE and REPLY_WAITING)
 *
 * The frame's duration field has the time spent on the command, in units of
 * 100 ns. In REPLY_WAITING it has the
 * milliseconds that the asker is to wait beyond a new timeout.
 */
#ifndef COORD_REPLIES_H
#define COORD_REPLIES_H

#include "coord/state.h"

enum reply_status {
    REPLY_DONE = 0,
    REPLY_AGAIN = 2,   /* not run: this node cannot route it yet */
    REPLY_LATE = 3,    /* not run: the deadline has passed */
    REPLY_WAITING = 5, /* it needs more time; another REPLY follows */
    /* Higher ones are in enum verdict_of_set. */
};

/* The text of REPLY_AGAIN for a read that the node could route. A loading asker
 * then stays with it, instead of trying one that is further away. */
#define REPLY_HAS_MAP BYTES_LIT("m")

enum { REPLY_MORE_MAX_MS = 10 * 60 * 1000 };

void replies_send(struct coord *coord, struct link *link, uint64_t request_id,
                  enum reply_status status, struct bytes text, uint32_t spent);
/* The same, but the link may take the buffer's memory and leave it empty. */
void replies_send_buf(struct coord *coord, struct link *link,
                      uint64_t request_id, enum reply_status status,
                      struct buf *text, uint32_t spent);
/* Return true if a reply that was made at `position` of a log with appendfsync
 * always may leave, to a peer or a client. */
bool replies_may_send(const struct cmd_env *env, struct log *log,
                      uint64_t position);
/* If the log has failed, replace the reply of a write that has not committed.
 */
void replies_check_logged(const struct coord *coord, struct op *op);
/* Append u64 tenure | u64 index to the text of a reply. */
void replies_add_position(struct buf *text, struct position position);
/* Remove them again. Return false if the text is too short. */
WARN_UNUSED bool replies_take_position(struct bytes *text,
                                       struct position *position);
/* Send the delayed replies that the log now covers. */
void replies_turn(struct coord *coord);
void replies_link_lost(struct coord *coord, const struct link *link);
void replies_free(struct coord *coord);

#endif
