/*
 * numbered.h - tell the store from which time a ring's numbered stamps can be
 * trusted (replication/hints/README).
 *
 * Below feature level 10, any provisional write could look numbered. Such
 * writes must still be delivered. So the raise from those levels publishes the
 * line "numbered-stamps", whose version is its time. Other rings have no such
 * line.
 *
 * The ring lock is held. `level` is the ring's, which may be below the floor.
 */
#ifndef NODE_SERVICES_SETTINGS_NUMBERED_H
#define NODE_SERVICES_SETTINGS_NUMBERED_H

#include "base/bytes.h"

struct ring;

/* Call before the ring is raised from `level`. */
void numbered_note_raise(struct ring *ring, uint32_t level, int64_t wall_ms);
/* Add the line of these settings to this node's, unless that is as new. So the
 * level is never published without it. */
void numbered_keep(struct ring *ring, struct bytes settings);
/* Put this node's line in force. */
void numbered_apply(struct ring *ring, uint32_t level);

#endif
