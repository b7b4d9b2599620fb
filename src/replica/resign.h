/*
 * resign.h - the keeper's part in a graceful stop. Implemented in give.c.
 */
#ifndef REPLICA_RESIGN_H
#define REPLICA_RESIGN_H

#include "replica/keeper.h"

/* Publish no further progress, so that this node stays RETURNING. */
void keeper_resign(struct keeper *keeper);
/* Return true if no tenure is left that another owner is about to inherit. */
bool keeper_has_resigned(struct keeper *keeper);

/* Return true if the member is reachable, in sync and not stopping. */
static inline bool
keeper_may_inherit(const struct replica *replica, uint32_t number)
{
    return (replica_health(replica, number) &
            (PEER_REACHABLE | PEER_RETURNING)) == PEER_REACHABLE;
}

#endif
