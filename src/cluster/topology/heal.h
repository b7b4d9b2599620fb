/*
 * heal.h - the changes that the ring makes without an operator.
 */
#ifndef CLUSTER_TOPOLOGY_HEAL_H
#define CLUSTER_TOPOLOGY_HEAL_H

#include "cluster/topology/plan.h"

/* Return true and fill the request if the member should be replaced or removed.
 * `is_stable`: this node has seen a majority long enough to trust its timers.
 */
bool heal_member(const struct members *members,
                 const struct topology_input *input,
                 const struct member_view *view, bool is_stable,
                 struct topology_request *request);
/* Return true and fill the request if new members wait for admission. Only
 * those with a `progress` report count, because their name and role came with
 * it. */
bool heal_admissions(const struct members *members, const uint8_t *progress,
                     struct topology_request *request);

#endif
