/*
 * execute.h - run a command without replication, and finish a call.
 */
#ifndef COORD_EXECUTE_H
#define COORD_EXECUTE_H

#include "coord/state.h"
#include "storage/txn/branch_format.h"

/* Run a command whose changes, if any, need no entry. */
WARN_UNUSED struct outcome execute_local(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);
/* The call's reply, from offset `start` of its buffer, is complete. */
WARN_UNUSED struct outcome execute_finish(struct coord *coord,
                                          struct routing *routing,
                                          struct cmd_call *call, size_t start);
/* Finish the call with an error instead of running it. */
WARN_UNUSED struct outcome execute_refuse(struct coord *coord,
                                          struct routing *routing,
                                          struct cmd_call *call,
                                          const char *text);
/* The same for the request of a branch. */
WARN_UNUSED struct outcome execute_refuse_branch(struct coord *coord,
                                                 struct routing *routing,
                                                 struct cmd_call *call,
                                                 enum branch_result why);

/* ---- for modules that run the handler themselves ---- */

/* Replace a reply that exceeded the client's limit or the available memory. */
void execute_check_reply(const struct cmd_call *call, size_t start);
/* Move the reply and the outbox into the op. */
void execute_take_reply(struct op *op, const struct cmd_call *call,
                        size_t start);
/* Reply and return true if the call is a branch whose lease another has. */
bool execute_refuse_lost_lease(struct cmd_call *call);
/* Only write the reply. */
void execute_reply_branch(struct cmd_call *call, enum branch_result why);

#endif
