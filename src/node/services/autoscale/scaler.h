/*
 * scaler.h - connect topology/scale_policy/autoscale.h to this node's load,
 * gossip and hooks.
 */
#ifndef NODE_SERVICES_AUTOSCALE_SCALER_H
#define NODE_SERVICES_AUTOSCALE_SCALER_H

#include "cluster/topology/scale_policy/scale_forecast.h"
#include "node/services/service/service.h"

struct ring;

/* Gossip this node's load and step the autoscaler. Worker 0, once a second. */
void scaler_second(struct worker *worker, uint64_t ops_per_s);
/* Return true if the CPU load decides anything: nodes or copies. */
bool scaler_needs_cores(const struct node *node);
/* Return true while a node is being launched or awaits its release, or until
 * that is known. Needs the ring lock. */
bool scaler_has_task(const struct ring *ring);
/* Set the cores that count as a CPU load of 100 %. Worker 0. */
void scaler_set_cores(struct node *node, double cores);
/* Return true, with advice, if growing to so many owners would make the busiest
 * one busier. Needs the ring lock. */
bool scaler_warns(const struct ring *ring, uint32_t owners,
                  char advice[SCALE_ADVICE_BYTES]);

extern const struct service scaler_service;

#endif
