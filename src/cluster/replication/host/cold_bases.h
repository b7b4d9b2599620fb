/*
 * cold_bases.h - delay a peer's messages while the values that its entries
 * change are read from disk. To the sets, that is a slow link. The lock must be
 * held.
 */
#ifndef CLUSTER_REPLICATION_HOST_COLD_BASES_H
#define CLUSTER_REPLICATION_HOST_COLD_BASES_H

#include "cluster/replication/host/state.h"

/* The table's `hold` callback. */
bool cold_bases_hold(void *context, uint16_t node, uint64_t id, uint32_t owners,
                     struct bytes message);
/* Deliver the messages that are ready. Return false if there were none. */
bool cold_bases_release(struct sets *sets);
int64_t cold_bases_deadline_ms(const struct sets *sets);
void cold_bases_free(struct sets *sets);

#endif
