/*
 * large_reads.h - let reads of large values take turns.
 *
 * A reply is a copy of its value, which waits for the read's confirmation and
 * then for its link. So such a read looks its key up only while the worker's
 * large replies fit its budget (command/buffer_budget.h), and while its link
 * has little to send. A part of a collection counts as all of it.
 *
 * The reply may then wait for its client. So while the clients' budget is tight
 * (node/client_budget.h), it is kept only if that client has its turn. Only the
 * real size decides that, until the client has had a large reply. A node
 * without a copy learns the size from the reply, and fetches a dropped one
 * again.
 */
#ifndef COORD_ONE_SET_LARGE_READS_H
#define COORD_ONE_SET_LARGE_READS_H

#include "base/buf.h"

struct cmd_call;
struct coord;
struct op;

struct large_reads {
    struct buf replies; /* struct large_reply */
    /* The age of the oldest op that waits for the budget, which no younger one
     * passes until `reserved_until_ms`. */
    uint64_t reserved_serial;
    int64_t reserved_until_ms;
};

/* Return true if the current op must try again later. Its timeout stops. */
bool large_reads_must_wait(struct coord *coord, struct op *op,
                           const struct cmd_call *call);
/* Return true if a read must drop its reply of `bytes`, and try again later. */
bool large_reads_must_drop(const struct coord *coord, struct op *op,
                           size_t bytes);
/* Call it when a read has got its reply, or is fetching a dropped one. */
void large_reads_note(struct coord *coord, const struct op *op);
/* Return true if the strings that a located call reads have so many bytes. */
bool large_reads_reach(const struct coord *coord, const struct cmd_call *call,
                       size_t least);

#endif
