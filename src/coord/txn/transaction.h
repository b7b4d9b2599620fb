/*
 * transaction.h - WATCH and EXEC in a ring.
 *
 * EXEC becomes a single command (command/txn/packed.h). If its keys have one
 * owner list and it has nothing else, it is routed like any other. Otherwise it
 * is a cross-node transaction (cross.h), unless exec-spanning refuses it.
 */
#ifndef COORD_TXN_TRANSACTION_H
#define COORD_TXN_TRANSACTION_H

#include "coord/state.h"

/* Read the keys' tokens with a quorum, so that later reads see no less. */
WARN_UNUSED struct outcome transaction_watch(struct coord *coord,
                                             struct routing *routing,
                                             struct cmd_call *call);
/* That read has finished. */
WARN_UNUSED struct outcome transaction_watch_read(struct coord *coord,
                                                  struct op *op);
WARN_UNUSED struct outcome transaction_exec(struct coord *coord,
                                            struct routing *routing,
                                            struct cmd_call *call);
/* Run a keyless part of a sequential EXEC. It may concern the connection
 * (CLIENT, HELLO), so it runs as the client if that is still connected. */
WARN_UNUSED struct outcome transaction_run_local(struct coord *coord,
                                                 struct routing *routing,
                                                 struct cmd_call *call);

#endif
