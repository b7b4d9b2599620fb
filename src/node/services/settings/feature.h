/*
 * feature.h - the ring's feature level, which gates formats and protocols that
 * the previous release does not understand.
 *
 * A new ring starts at the highest level. An upgraded ring keeps its level, and
 * can be rolled back, until the operator raises it with KULA.FEATURE RAISE.
 * floor.h handles a ring whose level is lower than this release can run.
 */
#ifndef NODE_SERVICES_SETTINGS_FEATURE_H
#define NODE_SERVICES_SETTINGS_FEATURE_H

#include "base/base.h"
#include "base/feature_level.h"

struct ring;

enum { FEATURE_BLOCKER_BYTES = 384 };

/* Return the ring's level. Unlike cmd_shared.feature_level, it can be below the
 * floor, as it is until a new node has heard from its ring. Any thread. */
uint32_t feature_level(const struct ring *ring);

/* A peer that supports this level has become reachable. Any thread. */
void feature_note_peer(struct ring *ring, uint32_t number, uint8_t level);

/* For the rest, the ring lock is held. */

/* Read the level from the ring-wide settings. Return true if it has changed. */
bool feature_update(struct ring *ring);
/* The next agreed_take() publishes the level, unless the ring's is higher. */
void feature_propose(struct ring *ring, uint32_t level);
/* Drop this node's ring-wide settings, except the level that it has heard from
 * the ring that it joins. */
void feature_forget_other_lines(struct ring *ring);
/* Find the next member from *index on that prevents a raise to `level`, and
 * describe it. Return false if there is none. */
bool feature_next_blocker(const struct ring *ring, uint32_t level,
                          bool skips_down, uint32_t *index,
                          char text[FEATURE_BLOCKER_BYTES]);

#endif
