/*
 * join.h - decide which commands go in windows, and put them there.
 */
#ifndef COORD_WINDOWS_JOIN_H
#define COORD_WINDOWS_JOIN_H

#include "cluster/replication/host/sets.h"
#include "coord/state.h"

bool window_is_in_outage(const struct coord *coord, uint32_t slot);

/* Return true for a divided ring that has windows and series. */
static inline bool
window_is_available(const struct coord *coord)
{
    return !coord_is_alone(coord) &&
           sets_status(coord->ordered.sets)->total > 1 &&
           cmd_has_level(coord->env->shared, FEATURE_LEVEL_13);
}

/* Return true if the slot's set is known to have no quorum. Only a command by
 * itself can be sloppy. An election is waited for. */
static inline bool
window_lacks_quorum(const struct coord *coord, uint32_t slot)
{
    return UNLIKELY(!sets_is_ordered(coord->ordered.sets, slot)) &&
           window_is_in_outage(coord, slot);
}

/* A read could not run here. If a window holds its key, this worker's next few
 * pipelines go in windows: outside one, each hot key would wait for another. So
 * their share follows the share of pipelines that meet holds. */
void window_note_held_read(struct coord *coord, const struct store_key *key);
/* Return true if a chain's waiting items from this one on would take longer set
 * by set. Its kind has its set. */
bool window_is_worthwhile(struct coord *coord, const struct queue_item *item);
/* Send a waiting item in an unsent window, or return false. The earlier items
 * of a chain are answered, ordered or in that same window. */
bool window_join(struct coord *coord, struct queue_item *item);

#endif
