/*
 * splices.h - send large strings from the store without copying them.
 *
 * A handler pins the value, and leaves a hole of its size in the reply. Offsets
 * and reply limits therefore work as usual. After the client's commands have
 * run, the holes are cut out, and the loop sends the values in their places:
 *
 *     reply     $70000\r\n [ hole ] \r\n+OK\r\n
 *     buffered  $70000\r\n \r\n+OK\r\n
 *                         ^-- splice: the pinned value
 *
 * A buffered CRLF follows every value, so empty buffers mean that all is sent.
 */
#ifndef REDIS_COMMAND_SPLICES_H
#define REDIS_COMMAND_SPLICES_H

#include "redis/command/command.h"

enum {
    SPLICES_MAX = 128, /* for one client; further values are copied */
    SPLICES_PIECES_MAX = 2 * SPLICES_MAX + 2,
};

struct splices {
    struct splice *all; /* owned; in the order of the output */
    size_t bytes;       /* unsent, of those whose holes are cut out */
    uint16_t count;
    uint16_t holes;  /* so many at the end still have their holes */
    bool is_enabled; /* the client's loop calls splices_weave() */
};

/* Reply with a readable string of at least LARGE_VALUE_BYTES. Return false,
 * without a reply, if it has to be copied. */
bool splices_reply(struct cmd_call *call, const struct object *object);
/* Guess whether a located read would reply that way under a lease. */
bool splices_are_likely(const struct cmd_call *call);
/* Call it when the reply from `start` on is taken back. */
void splices_cancel(struct cmd_call *call, size_t start);

/* Cut the holes out of `fresh`, which follows `kept` unsent buffered bytes. */
void splices_cut(struct splices *splices, struct buf *fresh, size_t kept);
/* Insert the values among the `count` pieces of buffered output, which are at
 * most two. Return the new number of pieces. */
uint32_t splices_weave(const struct splices *splices,
                       struct bytes pieces[SPLICES_PIECES_MAX], uint32_t count);
/* Advance by `sent` bytes of that. Return how many of them were buffered. */
size_t splices_sent(struct splices *splices, struct store *store, size_t sent);
void splices_deinit(struct splices *splices, struct store *store);

#endif
