/*
 * losses.h - tell the host when its primary may lack committed entries, because
 * a whole commit quorum has lost its data.
 */
#ifndef CLUSTER_REPLICATION_LOG_LOSSES_H
#define CLUSTER_REPLICATION_LOG_LOSSES_H

#include "base/base.h"

struct rset;

/* At a primary: return the electors that have lost their copies since its own
 * was last known to be current. Call it after every event that brings a status
 * or removes an owner. */
uint32_t rset_losses(struct rset *set);
/* At a primary: return true if it was elected as a last resort, and the host
 * has accepted no losses since. Otherwise it can lack only a later tenure's
 * entries. */
bool rset_is_unproven(const struct rset *set);
/* The host has dealt with those losses. */
void rset_accept_losses(struct rset *set);

#endif
