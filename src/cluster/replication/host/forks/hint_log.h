/*
 * hint_log.h - this node's hints, and their copy in the commit log.
 *
 * The lock must be held. Without a log, hints are only in memory.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_HINT_LOG_H
#define CLUSTER_REPLICATION_HOST_FORKS_HINT_LOG_H

#include "cluster/replication/host/state.h"

/* Merge the cells into the hints, and log them. The node that acts in `term`,
 * if not 0, has them already. Return false if a change set lacks its base. */
bool hint_log_join(struct sets *sets, const struct cells_message *message,
                   uint64_t term);
/* Log cells that a command has written to the hints. */
void hint_log_append(struct sets *sets, const struct cells_message *message);
/* The slot's hints have committed. */
void hint_log_drop(struct sets *sets, uint32_t slot);

/* Call after durable_open(). */
void hint_log_open(struct sets *sets);
/* Call with durable_close(). */
void hint_log_close(struct sets *sets);
/* Load the hints of earlier runs, before durable_end_recovery(). */
void hint_log_recover(struct sets *sets);
/* Start to log the hints again if the log asks for it; see set_log_wanted(). */
void hint_log_serve(struct sets *sets, uint64_t below_id);
/* Go on with that. Return when to be called again at the latest. */
int64_t hint_log_advance(struct sets *sets);

#endif
