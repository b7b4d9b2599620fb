/*
 * outage_rivals.h - clients at all nodes that compete for the same keys.
 *
 *   - No lock is granted twice. None is ever released.
 *   - In the end, no string or hash field shows a write or deletion that was
 *     acknowledged before another acknowledged one was sent.
 *
 * Each key is used for a few seconds only, so some key has its last write in
 * every phase of an outage.
 */
#ifndef SIM_OUTAGE_RIVALS_H
#define SIM_OUTAGE_RIVALS_H

#include "sim/ordered_world.h"

struct outage_rivals;

struct outage_rivals *outage_rivals_start(struct ordered_world *world);
/* Call this when the ring has healed. Check the keys, and free `all`. */
void outage_rivals_end(struct outage_rivals *all);

#endif
