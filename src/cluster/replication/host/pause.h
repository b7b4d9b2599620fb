/*
 * pause.h - keep the sets that this node leads at one position, for a backup.
 *
 * During a pause, a primary takes no new write or prepare (coord/one_set/
 * phases.h), but open transactions are decided and finished. A set is *quiet*
 * once it has no prepare, and an entry that was appended after that has
 * committed. That entry also shows that this node still is the primary.
 *
 * While all sets of the ring are quiet, their primaries together have every
 * committed write, and each transaction whole or not at all.
 *
 * A write that is split among sets is no transaction. So before any node
 * pauses, all *drain*: they begin no such write, and finish those they have.
 *
 * Unless noted, call these functions between sets_enter() and sets_leave().
 * `slots` is a bitmap of SLOT_COUNT bits, to which they add.
 */
#ifndef CLUSTER_REPLICATION_HOST_PAUSE_H
#define CLUSTER_REPLICATION_HOST_PAUSE_H

#include "cluster/replication/host/state.h"

static inline bool
sets_are_paused(const struct sets *sets)
{
    return UNLIKELY(sets->time.now_ms < sets->pause_until_ms);
}

/* These two need no lock. After false, the write must wait. */
bool sets_begin_split(struct sets *sets, int64_t now_ms);
void sets_end_split(struct sets *sets);

/* Draining, and the pause that follows it, end by themselves at `until_ms`. */
void sets_drain(struct sets *sets, int64_t until_ms);
bool sets_are_drained(const struct sets *sets);
/* Pause, if that is new, and append the entry in each set that is ready. */
void sets_pause(struct sets *sets);
void sets_resume(struct sets *sets);

void sets_add_led_slots(const struct sets *sets, uint8_t *slots);
/* Adds none after the pause has ended. */
void sets_add_quiet_slots(const struct sets *sets, uint8_t *slots);

#endif
