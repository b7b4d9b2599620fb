/*
 * forward.h - STEP_FORWARDED: have another node run a command. frames.h has the
 * format of REQUEST, and replies.h that of REPLY.
 *
 * A request for a replica set ends with a verdict (one_set/verdict.h). Any
 * other is routed again only if the peer says that it did not run, or if it is
 * a read. Such a write ends as UNCERTAIN if its link breaks.
 */
#ifndef COORD_FORWARD_H
#define COORD_FORWARD_H

#include "coord/state.h"

/* Send the call to a usable member.  */
WARN_UNUSED struct outcome forward_call(struct coord *coord, struct op *op,
                                        struct cmd_call *call, uint32_t number);
/* Handle REPLY. */
WARN_UNUSED struct outcome forward_answer(struct coord *coord,
                                          struct link *link,
                                          const struct frame *frame);
/* The link of the op's request has broken. */
WARN_UNUSED struct outcome forward_link_lost(struct coord *coord,
                                             struct op *op);

#endif
