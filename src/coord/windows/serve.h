/*
 * serve.h - what a window's request does at the primary of its set, in place of
 * an ordinary write (../one_set/write.c).
 */
#ifndef COORD_WINDOWS_SERVE_H
#define COORD_WINDOWS_SERVE_H

#include "coord/state.h"

/* Before the sets are locked: evict keys if need be. Return false, with an
 * error as the reply, if the commit log refuses the request. */
bool window_check_node(struct execution *exec, struct cmd_call *call);
/* As rset_admit(), for the op's own request. */
enum rset_admission window_admit(struct execution *exec,
                                 const struct local_set *local,
                                 struct rset_request request,
                                 struct bytes *reply);
/* Without an entry afterwards, the request must wait. */
void window_serve(struct execution *exec, struct cmd_call *call,
                  bool is_refused);

#endif
