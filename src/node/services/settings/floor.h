/*
 * floor.h - bring a ring to FEATURE_LEVEL_FLOOR, the lowest level that this
 * release can run.
 *
 * The previous release supports that level, so no operator needs to decide. The
 * node stays loading, and raises the ring once every member answers. One that
 * does not may only be cut off, and be taking writes in the old formats.
 *
 * A node that meets an even older release cannot go on, and its server exits.
 */
#ifndef NODE_SERVICES_SETTINGS_FLOOR_H
#define NODE_SERVICES_SETTINGS_FLOOR_H

#include "node/services/service/service.h"

struct ring;

/* Any thread. */
bool floor_is_awaited(const struct ring *ring);
/* Raise the ring at the next tick, whoever is missing. */
void floor_force(struct ring *ring);
/* The peer at this bus address does not support the floor. */
void floor_note_old_peer(struct ring *ring, const char *address);
/* Return that address if the ring is below the floor, or NULL. */
const char *floor_old_peer(const struct ring *ring);
/* Describe the member that the raise waits for, or return "". Worker 0. */
const char *floor_blocker(const struct ring *ring);

extern const struct service floor_service;

#endif
