/*
 * scale_obstacle.h - recognize load that another node would not take over.
 */
#ifndef CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_OBSTACLE_H
#define CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_OBSTACLE_H

#include "cluster/topology/scale_policy/scale_policy.h"

/* Return a static text that says why another node would not lower `signal` on
 * the live owner `busiest`, or NULL if it may. */
const char *scale_obstacle_find(const struct scale_view *view,
                                enum scale_signal signal,
                                const struct scale_node *busiest);

#endif
