/*
 * recovered.h - what the commit log says about the sets of earlier runs.
 *
 * The lock must be held. The answers hold until durable_end_recovery().
 */
#ifndef CLUSTER_REPLICATION_HOST_RECOVERED_H
#define CLUSTER_REPLICATION_HOST_RECOVERED_H

#include "cluster/replication/host/local_set.h"

/* Call it with the first layout, before the others. `before` may be NULL. */
void recovered_judge(struct sets *sets, const struct ring_sets *table,
                     const struct ring_sets *before);
/* Return true if the node has not caught up since its files were copied. */
bool recovered_follows_restore(const struct sets *sets);
/* Return false if the log knows each set of this epoch that has run here. */
bool recovered_may_have_run(const struct sets *sets, uint64_t epoch);
/* Return false if the log knows nothing of the set. */
bool recovered_find(const struct sets *sets, uint64_t id,
                    struct local_start *start);
/* Needs no lock, and holds for the whole run. */
struct recovered_revival *recovered_revival(struct sets *sets);

#endif
