/*
 * lean_retained.h - replaced values, until their replacement has committed.
 *
 * An entry can lose its place in the log. The next primary may then have only a
 * stub of the value that the entry replaced at its holder.
 */
#ifndef CLUSTER_REPLICATION_HOST_LEAN_LEAN_RETAINED_H
#define CLUSTER_REPLICATION_HOST_LEAN_LEAN_RETAINED_H

#include "cluster/replication/host/lean/lean_state.h"

/* The key may be about to change. Its slot must be locked. */
void lean_retain(struct lean *lean, const struct store_key *key);
/* Return false if the value is not retained. *value lasts until the next tick.
 */
bool lean_retained_find(const struct lean *lean, struct value_id id,
                        struct bytes *value);
void lean_retained_tick(struct lean *lean);
void lean_retained_deinit(struct lean *lean);

#endif
