/*
 * key_use.h - when and how often a key was read, for OBJECT IDLETIME and FREQ.
 * Eviction does not depend on it.
 *
 * An entry has a mark of three bits, and a level of four (table.h). A read sets
 * the mark to MARK_READ. A sweep visits every entry in laps of six seconds, and
 * replaces that with the time. The time is rounded up to the unit of the level,
 * and the mark holds it modulo the number of marks. Before it would wrap, the
 * sweep moves it to the next level, whose unit is two or three times as long.
 *
 * Rounding, and a sweep that is late, can only make a key seem less idle. From
 * a minute on, the result is at least half of the true time. It is exact if the
 * last access was a write, because the object has a stamp.
 */
#ifndef STORE_KEY_USE_H
#define STORE_KEY_USE_H

#include "store/state.h"

/* Record a read. Return true if it is the key's first in this lap, which the
 * other owners must hear of. */
static inline bool
key_use_note_read(struct place place)
{
    if (place_mark(place) == MARK_READ) return false;
    place_set_mark(place, MARK_READ);
    return true;
}

/* Record a read of whichever keys have the hash's tag. Reads no object. */
void key_use_note_tag(struct store *store, uint32_t slot, uint64_t hash);

/* For a new entry. A key that is copied here may have been read since its
 * write, so it counts as read now. */
static inline void
key_use_init(const struct store *store, struct place place,
             const struct object *object)
{
    if (UNLIKELY(stamp_wall_ms(object->stamp) < store->use.recent_ms))
        place_set_mark(place, store->use.present_mark);
}

#endif
