/*
 * datacenters.h - quorums in each of a slot's data centres.
 *
 * Such a quorum is capped at the owners that the data centre has. A set of
 * owners is a bitmap of their positions in the list.
 */
#ifndef REPLICA_DATACENTERS_H
#define REPLICA_DATACENTERS_H

#include "replica/replica.h"

/* Return the total of a quorum of `count` in each data centre. */
uint32_t replica_each_total(const struct replica *replica,
                            const struct ring_list *list, uint32_t count);
/* Return all owners of the data centres in which `have` falls short of that
 * quorum. */
uint32_t replica_each_lacking(const struct replica *replica,
                              const struct ring_list *list, uint32_t count,
                              uint32_t have);

#endif
