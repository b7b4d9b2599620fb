/*
 * check.h - assert the rules of replication/hints/README where provisional
 * writes are taken and confirmed. Call these functions through CHECK_RULES(),
 * with the sets' lock.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_CHECK_H
#define CLUSTER_REPLICATION_HOST_FORKS_CHECK_H

#include "base/rule.h"
#include "cluster/replication/host/state.h"

/* A provisional write changes a slot: of `local`, or of the hints if that is
 * NULL. */
void forks_check_write(const struct sets *sets, const struct local_set *local,
                       uint32_t slot);
/* The write may be acknowledged. */
void forks_check_shipped(const struct sets *sets,
                         const struct shipment *shipment);
/* This node says that it has taken the question's cells, or committed them. */
void forks_check_taken(const struct sets *sets,
                       const struct cells_message *question,
                       struct rset_ticket ticket, uint64_t log_position);
/* sloppy.since has advanced. */
void forks_check_since(const struct sets *sets);

#endif
