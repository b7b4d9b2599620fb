/*
 * waiting.h - tell the operator what a change of members waits for.
 */
#ifndef CLUSTER_TOPOLOGY_WAITING_H
#define CLUSTER_TOPOLOGY_WAITING_H

#include "cluster/topology/topology.h"

/* Write a phrase that follows "Waiting for", unless the next step is due. The
 * generations must be changing, and `progress` is the leader's. */
void waiting_explain(const struct members *members,
                     const struct topology_input *input,
                     const uint8_t *progress, char text[TOPOLOGY_TEXT_BYTES]);

#endif
