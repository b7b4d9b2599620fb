/*
 * cross_listing.h - KEYS, SCAN, DBSIZE and RANDOMKEY in a transaction.
 *
 * The primaries list only what has been committed. The transaction's own writes
 * are added here, so it need not commit them before it ends.
 */
#ifndef COORD_TXN_CROSS_LISTING_H
#define COORD_TXN_CROSS_LISTING_H

#include "coord/txn/cross_state.h"

/* Run the command, and write its reply to the empty `reply`. */
void cross_listing_run(struct cross *cross, struct cmd_call *call,
                       struct reply *reply);

#endif
