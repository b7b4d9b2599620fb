/*
 * pin.h - let a primary finish something before a preferred owner or the next
 * generation replaces it. A pin delays neither a failover nor rset_stop().
 */
#ifndef CLUSTER_REPLICATION_LOG_PIN_H
#define CLUSTER_REPLICATION_LOG_PIN_H

#include "cluster/replication/log/set.h"

void rset_pin(struct rset *set);
void rset_unpin(struct rset *set);
/* Return false if the seal must wait for rset_unpin(). */
bool rset_request_seal(struct rset *set);
/* Return true while a handover or a seal waits for rset_unpin(). */
bool rset_is_draining(const struct rset *set);

#endif
