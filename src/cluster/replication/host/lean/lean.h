/*
 * lean.h - prefixes with fewer copies: who keeps, fetches and deletes a value.
 *
 * Except where noted, the sets' lock must be held. README has the design.
 */
#ifndef CLUSTER_REPLICATION_HOST_LEAN_LEAN_H
#define CLUSTER_REPLICATION_HOST_LEAN_LEAN_H

#include "cluster/member/ring_view.h"
#include "cluster/replication/host/state.h"

/* These two need no lock. `replica` is borrowed. */
struct lean *lean_new(struct sets *sets, const struct ring_view *view);
void lean_free(struct lean *lean);

void lean_tick(struct lean *lean);
/* Return when it is due again. */
int64_t lean_turn(struct lean *lean);
/* Return how many of a settled copy's slots may lack values that it keeps. */
uint32_t lean_count_unchecked(struct local_set *local);

#endif
