/*
 * handoff.h - who acts for a set without a quorum, and the turns of this
 * node's deliveries. The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_HANDOFF_H
#define CLUSTER_REPLICATION_HOST_FORKS_HANDOFF_H

#include "cluster/replication/host/state.h"

void sets_handoff_init(struct sets *sets);
void sets_handoff_deinit(struct sets *sets);
/* Before the first sets start: the keys may have undelivered writes. */
void sets_handoff_recover(struct sets *sets);
/* Return when to be called again at the latest. */
int64_t sets_handoff_turn(struct sets *sets);
void sets_handoff_tick(struct sets *sets);
/* Return true if every provisional write and hint here has committed. */
bool sets_handoff_is_done(const struct sets *sets);

#endif
