/*
 * scale_forecast.h - predict the busiest node's CPU at other ring sizes.
 */
#ifndef CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_FORECAST_H
#define CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_FORECAST_H

#include "cluster/topology/scale_policy/scale_policy.h"

enum { SCALE_ADVICE_BYTES = 240 };

/* The ring's commands per second by kind, smoothed. */
struct scale_demand {
    double reads, writes, gathers, transactions;
    double gather_slots, transaction_slots; /* sums over those commands */
};

/* Once a second, fade the demand, and then add the load of each live node. */
void scale_forecast_fade(struct scale_demand *demand);
void scale_forecast_add(struct scale_demand *demand, uint64_t ops,
                        struct scale_mix mix);
double scale_forecast_commands(const struct scale_demand *demand);
/* Return the capacity of so many nodes with a copy on each, over their capacity
 * with three copies. */
double scale_forecast_gain(const struct scale_demand *demand, uint32_t nodes);

/* Move the policy's forecasts and commands by `weight` towards this view. */
void scale_forecast_update(struct scale_policy *policy,
                           const struct scale_view *view, double weight);
/* Return the fewest nodes, from `least` on, that are worth adding, or 0. */
uint32_t scale_forecast_step(const struct scale_policy *policy, uint32_t least);
/* Describe the effect of `added` more nodes, and what would help instead. */
void scale_forecast_advise(const struct scale_policy *policy, uint32_t added,
                           char text[SCALE_ADVICE_BYTES]);
/* Return true if there is traffic, and `added` nodes would make it costlier for
 * the busiest node. */
bool scale_forecast_hurts(const struct scale_policy *policy, uint32_t added);

#endif
