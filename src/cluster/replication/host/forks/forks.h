/*
 * forks.h - provisional writes in a node's sets. The lock must be held.
 *
 * replication/hints/README describes the protocol.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_FORKS_H
#define CLUSTER_REPLICATION_HOST_FORKS_FORKS_H

#include "cluster/replication/host/state.h"

/* Call before provisional cells change the set's keys. */
void forks_begin(struct local_set *local);
/* The slot of the node's keys has new provisional cells. `term` is as for
 * delivery_note(). */
void forks_note(struct sets *sets, uint32_t slot, uint64_t term);
/* Return the position up to which the commit log must be synced before the
 * changes so far count as stored. This ends their step. */
uint64_t forks_log_position(struct sets *sets);
bool forks_is_logged(const struct sets *sets, uint64_t log_position);

/* Return false if the message is malformed. */
bool forks_receive(struct sets *sets, uint16_t node, struct bytes message);
/* Send the answers that no longer wait for a commit or a sync. */
void forks_answer(struct sets *sets);
void forks_free_answers(struct sets *sets);
/* Return true if `bytes` fit among the hints, after evicting some. */
bool forks_make_room(struct sets *sets, size_t bytes);
/* On a full node, replace the forks' oldest tombstones by floors. */
void forks_fold_tombstones(struct sets *sets);

#endif
