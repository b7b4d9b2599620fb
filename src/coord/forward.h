/*
 * forward.h - STEP_FORWARDED: have another node run a command. frames.h has the
 * format of REQUEST, and replies.h that of REPLY.
 *
 * A request is sent once. It is routed again only if the peer says that it did
 * not run, or if it is a read. A write whose link breaks ends as UNCERTAIN.
 */
#ifndef COORD_FORWARD_H
#define COORD_FORWARD_H

#include "coord/state.h"

/* Send the call to a usable member. With may_hedge, any other owner may be
 * asked too if that one is slow. */
WARN_UNUSED struct outcome forward_call(struct coord *coord,
                                        struct cmd_call *call, uint32_t number,
                                        bool may_hedge);
/* Send the read to one more owner. Return false if there is none. */
bool forward_hedge(struct coord *coord, struct op *op);
/* Handle REPLY. */
WARN_UNUSED struct outcome forward_answer(struct coord *coord,
                                          struct link *link,
                                          const struct frame *frame);
/* The link of the op's request has broken. */
WARN_UNUSED struct outcome forward_link_lost(struct coord *coord,
                                             struct op *op);

#endif
