/*
 * anti_entropy.h - compare the whole copies of each set periodically.
 *
 * The primary sends a question behind its entries, so every member computes its
 * digest at the same position. Questions and answers are:
 *
 *     varint id | varint index of the first slot | u64 time or digest
 *
 * A question's time is when an earlier one was asked that a commit quorum has
 * answered. No later tenure had begun then, so all entries from before that
 * time precede the question. A copy may free the hash fields that had expired
 * by then.
 *
 * The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_ANTI_ENTROPY_H
#define CLUSTER_REPLICATION_HOST_ANTI_ENTROPY_H

#include "cluster/replication/host/state.h"

/* Judge the answers, and ask the next questions. local_set_check() must follow
 * before the lock is released. */
void anti_entropy_tick(struct sets *sets);
/* Take a question or an answer. Return false if it is malformed. */
WARN_UNUSED bool anti_entropy_receive(struct local_set *local, uint32_t from,
                                      struct bytes message);

#endif
