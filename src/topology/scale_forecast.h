/*
 * scale_forecast.h - predict the busiest node's CPU at other ring sizes.
 */
#ifndef TOPOLOGY_SCALE_FORECAST_H
#define TOPOLOGY_SCALE_FORECAST_H

#include "topology/scale_policy.h"

enum { SCALE_ADVICE_BYTES = 200 };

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
