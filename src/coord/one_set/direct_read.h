/*
 * direct_read.h - read in one round trip from a node outside the set.
 *
 * A primary has every committed entry unless a later tenure has committed one.
 * Normally it asks a follower about that, after the request has arrived. Here
 * the client's node asks that follower itself, as it sends the request:
 *
 *     follower               client's node                  primary
 *     | <------- ASK_TENURE -- | -- REQUEST {direct} -------> | look up
 *     | -- TENURE {promise} -> | <--- REPLY {tenure, value} - | once committed
 *
 * The reply stands if the follower is whole and has promised no later tenure.
 * The two must meet every commit quorum. In any other case the read runs again
 * in the usual way.
 *
 * ASK_TENURE payload: varint set. TENURE payload: u64 promise, or UINT64_MAX.
 */
#ifndef COORD_ONE_SET_DIRECT_READ_H
#define COORD_ONE_SET_DIRECT_READ_H

#include "coord/state.h"

struct set_route;

/* ---- The client's node ---- */

/* Call just before the op is forwarded to `target`. A read that goes to a
 * follower in this rack only gets a timer, so that it can leave a slow one. */
void direct_read_begin(struct coord *coord, struct op *op,
                       const struct cmd_call *call,
                       const struct set_route *route, uint32_t target);
/* The op has a reply that needs no confirmation, as under a read lease. */
void direct_read_note_final(const struct coord *coord, const struct op *op,
                            struct link *link);
/* The op has the reply of the primary of `tenure`, which has asked nobody. */
WARN_UNUSED struct outcome
direct_read_take_reply(struct coord *coord, struct op *op, uint64_t tenure);
WARN_UNUSED struct outcome direct_read_take_tenure(struct coord *coord,
                                                   struct link *link,
                                                   const struct frame *frame);
/* The timer of an op in STEP_FORWARDED. */
WARN_UNUSED struct outcome direct_read_timer(struct coord *coord,
                                             struct op *op);

/* ---- The follower ---- */

void direct_read_answer(struct coord *coord, struct link *link,
                        const struct frame *frame);

#endif
