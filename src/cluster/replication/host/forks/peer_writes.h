/*
 * peer_writes.h - keep commands behind the provisional writes of an outage.
 *
 * A new primary lacks those writes until their holders have delivered them.
 * Meanwhile it would serve old values, and writes that build on those would
 * replace acknowledged ones. So each holder announces the sets whose primary
 * lacks its writes. Every node marks their slots, as own_writes.h does for its
 * own writes, and has a slot delivered before a command uses it (urgent.h).
 *
 * Writes that have reached a primary stay announced, with its tenure, until
 * they commit. A node that knows another tenure marks their slots too.
 *
 * A node marks a set only once it has found a primary with a quorum. If the
 * holder finds none, it is on another side of a partition, and is awaited only
 * just after this node's own outage. For a moment, this node then also waits
 * for the peers that it has yet to hear, if they are enough to hold a write.
 *
 * The marks count in sets->own_writes, so a healthy ring pays no further test.
 * The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_PEER_WRITES_H
#define CLUSTER_REPLICATION_HOST_FORKS_PEER_WRITES_H

#include "cluster/replication/host/state.h"

void peer_writes_deinit(struct sets *sets);
/* Update this node's items of the announcement. Call it in each turn. */
void peer_writes_survey(struct sets *sets);
/* Return true if some primary may lack a provisional write of this node. */
bool peer_writes_are_undelivered(const struct sets *sets);
/* Update the marks, after the directory has changed or some time has passed. */
void peer_writes_follow(struct sets *sets);
/* Return true if a command must wait for the slot, and ask for it. */
bool peer_writes_are_awaited(struct sets *sets, uint32_t slot);
/* The same for a command that reads all slots. It asks for a few at a time. */
bool peer_writes_any_are_awaited(struct sets *sets);
/* Take CELLS_HURRIED. */
void peer_writes_answer(struct sets *sets, uint16_t node,
                        const struct cells_message *answer);
void peer_writes_tick(struct sets *sets);

#endif
