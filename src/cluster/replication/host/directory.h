/*
 * directory.h - which node leads each set. The lock must be held.
 *
 * A node tells all others the sets in which its tenure has committed, whenever
 * that list changes and on every new link. This is a hint for routing. It also
 * tells a member that a set has begun without it.
 *
 *     PRIMARIES payload: u64 stamp of the list | { u64 set, u64 tenure } ...
 *
 * A node that acts for a set lists its term in place of the tenure, and sets
 * the highest bit of that. If it has no keys, it does the same to the set's
 * number. The bit below that says that it can read the predecessors' keys.
 *
 * A list of set 0 alone says that the sender is mute.
 */
#ifndef CLUSTER_REPLICATION_HOST_DIRECTORY_H
#define CLUSTER_REPLICATION_HOST_DIRECTORY_H

#include "cluster/replication/host/state.h"

struct sets_peer *directory_peer(struct sets *sets, uint32_t node);
/* Return false if the payload is malformed. */
bool directory_receive(struct sets *sets, uint32_t node, struct bytes payload);
/* Take in the peers' lists, if one of them or a peer's health has changed. */
void directory_read(struct sets *sets);
/* Update this node's list and the slots' primaries. Return true if any of those
 * has changed. */
bool directory_publish(struct sets *sets);
void directory_tell(struct sets *sets, struct sets_peer *peer);

/* Return true if no peer is reachable. */
bool directory_is_isolated(const struct sets *sets);
/* Tell the sets whether the peer counts as reachable. */
void directory_pass_on(struct sets *sets, const struct sets_peer *peer);
/* A mute node announces only that fact. It and its peers then count each other
 * as unreachable. */
void directory_set_mute(struct sets *sets, bool is_mute);

#endif
