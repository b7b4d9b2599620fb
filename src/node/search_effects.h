/*
 * search_effects.h - what a coordinator's searches need of their node.
 */
#ifndef NODE_SEARCH_EFFECTS_H
#define NODE_SEARCH_EFFECTS_H

#include "coord/coord.h"

/* Their `self` is a worker. */
extern const struct coord_search_effects search_effects;

#endif
