/*
 * transaction.h - WATCH and EXEC in a ring.
 *
 * A transaction whose keys have one owner list becomes a single command
 * (command/packed.h) and is routed like any other. One with several owner lists
 * or with keyless commands runs command by command, or is refused, as
 * exec-spanning says.
 */
#ifndef COORD_TRANSACTION_H
#define COORD_TRANSACTION_H

#include "coord/state.h"

/* This node must own the keys. Its copy need not be settled: EXEC compares the
 * versions at the primary, and at worst aborts. */
WARN_UNUSED struct outcome transaction_watch(struct coord *coord,
                                             struct cmd_call *call);
WARN_UNUSED struct outcome transaction_exec(struct coord *coord,
                                            struct cmd_call *call);
/* Run a keyless part of a sequential EXEC. It may concern the connection
 * (CLIENT, HELLO), so it runs as the client if that is still connected. */
WARN_UNUSED struct outcome transaction_run_local(struct coord *coord,
                                                 struct cmd_call *call);

#endif
