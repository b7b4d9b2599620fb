/*
 * calm.h - lets a turn skip the sets that only pass entries.
 *
 * While every set here follows a primary and nothing else happens, a turn need
 * not look for new primaries, forks or repairs. It then costs the same for any
 * number of sets. Each tick ends the calm, so a missed change is only late.
 */
#ifndef CLUSTER_REPLICATION_HOST_CALM_H
#define CLUSTER_REPLICATION_HOST_CALM_H

#include "cluster/replication/host/state.h"

/* At the start of a turn: end the calm if a set has changed its state. */
void calm_review(struct sets *sets);
/* After a turn has looked at all sets. */
void calm_begin(struct sets *sets);

#endif
