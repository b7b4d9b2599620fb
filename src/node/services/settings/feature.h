/*
 * feature.h - the ring's feature level, which gates formats and protocols that
 * an older release does not understand.
 *
 * A new ring starts at the highest level. An upgraded ring keeps its level, and
 * can be rolled back, until the operator raises it with KULA.FEATURE RAISE.
 */
#ifndef NODE_SERVICES_SETTINGS_FEATURE_H
#define NODE_SERVICES_SETTINGS_FEATURE_H

#include "base/base.h"
#include "base/feature_level.h"

struct ring;

/* Any thread; needs no lock. */
uint32_t feature_level(const struct ring *ring);

/* Read the level from the ring-wide settings. The ring lock is held. */
void feature_update(struct ring *ring);
void feature_propose_highest(struct ring *ring);
/* The same for a ring that may have had older nodes until this time. */
void feature_raise(struct ring *ring, int64_t wall_ms);
/* Drop this node's ring-wide settings, except the level that it has heard from
 * the ring that it joins. The ring lock is held. */
void feature_forget_other_lines(struct ring *ring);

/* A peer that supports this level has become reachable. */
void feature_note_peer(struct ring *ring, uint32_t number, uint8_t level);
/* The level that a member supported when it was last reached, or 0. */
uint32_t feature_peer_level(const struct ring *ring, uint32_t number);

#endif
