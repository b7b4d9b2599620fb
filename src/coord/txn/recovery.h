/*
 * recovery.h - finish the transactions that their coordinators have left.
 *
 * A primary takes up a record of its ledger once the transaction has no lease
 * here, or after quorum-timeout-ms if it is a short commit. That only avoids
 * needless aborts: it would be safe at any time.
 *
 *     prepare   ask the set that decides; then finish, with or without commands
 *     outcome   poll the other sets; it is settled when none has a prepare
 *
 * Each attempt is an op without an asker, whose parts are those requests.
 */
#ifndef COORD_TXN_RECOVERY_H
#define COORD_TXN_RECOVERY_H

#include "coord/state.h"

/* Start an attempt if one is due. Otherwise the outcome is OUTCOME_NONE. */
WARN_UNUSED struct outcome recovery_start(struct coord *coord);
/* All parts of an attempt's round have finished. */
WARN_UNUSED struct outcome recovery_join(struct coord *coord, struct op *op);

#endif
