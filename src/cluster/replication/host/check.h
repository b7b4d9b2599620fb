/*
 * check.h - assert the rules of the README where a node's sets change keys, log
 * or send. Call these functions through CHECK_RULES(), with the sets' lock.
 */
#ifndef CLUSTER_REPLICATION_HOST_CHECK_H
#define CLUSTER_REPLICATION_HOST_CHECK_H

#include "base/rule.h"
#include "cluster/replication/host/local_set.h"

/* Before the change. */
void host_check_start(const struct local_set *local,
                      const struct local_start *start);
void host_check_seal(const struct local_set *local);
void host_check_inherit(const struct local_set *predecessor);
void host_check_append(const struct local_set *local, bool is_request,
                       struct bytes changes);
void host_check_horizon(const struct local_set *local, struct stamp horizon);
void host_check_send(const struct sets *sets);
void host_check_counts_unsynced(const struct sets *sets);
void host_check_barrier_ends(const struct sets *sets);

/* After the change. */
void host_check_applied(const struct local_set *local, struct bytes changes);
void host_check_saved(const struct local_set *local);
void host_check_published(const struct local_set *local);
/* `local` is the present set of the slot, or NULL. */
void host_check_dropped(const struct local_set *local, uint32_t slot);

#endif
