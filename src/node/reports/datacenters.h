/*
 * datacenters.h - each data centre's members, lag and traffic, and this node's
 * feeders.
 *
 * A member's lag is the age of the oldest entry that it lacks, in the replica
 * sets that this node leads (replication/host/lag.h). A data centre's lag is
 * that of its slowest member.
 */
#ifndef NODE_REPORTS_DATACENTERS_H
#define NODE_REPORTS_DATACENTERS_H

#include "base/buf.h"
#include "node/services/service/service.h"
#include "ring/map.h"

struct reply;
struct ring;

/* Append the pairs of KULA.STATUS. `ring` may be NULL. */
enum { DATACENTERS_PAIRS = 7 };
void datacenters_status(struct ring *ring, struct reply *reply);
/* Append the lines of INFO ring. `ring` may be NULL. */
void datacenters_info(struct ring *ring, struct buf *out);

extern const struct service datacenters_service;

#endif
