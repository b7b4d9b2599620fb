/*
 * proxy.h - start commands that do not come straight from a session: a peer's
 * request, a part, or a retry. They run as the client coord->proxy.
 */
#ifndef COORD_PROXY_H
#define COORD_PROXY_H

#include "coord/state.h"

/* Make coord->proxy look like the op's connection, in database `db`. */
void proxy_assume(struct coord *coord, const struct op *op, uint32_t db);
/* Make a call of coord->args and locate its keys. Return false if it is not a
 * valid command. */
bool proxy_make_call(struct coord *coord, uint32_t arg_count,
                     struct cmd_call *call);
/* Start the op's command from its kept arguments. */
WARN_UNUSED struct outcome proxy_run_op(struct coord *coord, struct op *op);
/* Handle REQUEST. A malformed frame breaks the link. `repeats` is as in struct
 * asker. */
WARN_UNUSED struct outcome proxy_request(struct coord *coord, struct link *link,
                                         const struct frame *frame,
                                         uint8_t repeats);

/* Return true if the node has memory for a large REQUEST of `size` bytes, whose
 * start has arrived. Otherwise its link skips it, and it must be refused. */
bool proxy_admits(const struct cmd_env *env, const struct frame *request,
                  size_t size);
void proxy_refuse_skipped(struct coord *coord, struct link *link,
                          const struct frame *request);

#endif
