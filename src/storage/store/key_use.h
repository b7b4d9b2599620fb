/*
 * key_use.h - when and how often a key was read, for OBJECT IDLETIME and FREQ.
 * Eviction does not depend on it.
 *
 * An entry has a mark of three bits, and a level of four (table.h). A read sets
 * the mark to MARK_READ. A sweep visits every entry in laps of six seconds, and
 * replaces that with the time. The time is rounded up to the unit of the level,
 * and the mark holds it modulo the number of marks. Before it would wrap, the
 * sweep moves it to the next level, whose unit is two or three times as long.
 * It skips the tables in which no mark is due.
 *
 * Rounding, and a sweep that is late, can only make a key seem less idle. From
 * a minute on, the result is at least half of the true time. It is exact if the
 * last access was a write, because the object has a stamp.
 */
#ifndef STORAGE_STORE_KEY_USE_H
#define STORAGE_STORE_KEY_USE_H

#include "storage/store/state.h"

enum {
    KEY_USE_CODES = 128,
    KEY_USE_SKEW_S = 3, /* between owners' clocks, that counts as none */
    KEY_USE_UNREAD = UINT8_MAX, /* the next_level of a table without marks */
};

static inline uint32_t
key_use_code(const struct table *table, struct place place)
{
    return table_level(table, place) * (MARK_UNREAD + 1) + place_mark(place);
}

void key_use_set_code(struct table *table, struct place place, uint32_t code);

/* Record a read. Return true if it is the key's first in this lap. */
static inline bool
key_use_note_read(const struct found *found)
{
    if (place_mark(found->place) == MARK_READ) return false;
    table_set_mark(found->table, found->place, MARK_READ);
    return true;
}

/* Record a read of whichever keys have the hash's tag. Reads no object. */
void key_use_note_tag(struct store *store, uint32_t slot, uint64_t hash);

/* For a new entry. A key that is copied here may have been read since its
 * write, so it counts as read now. */
static inline void
key_use_init(const struct store *store, const struct found *found,
             const struct object *object)
{
    if (UNLIKELY(stamp_wall_ms(object->stamp) < store->use.recent_ms))
        table_set_mark(found->table, found->place, store->use.present_mark);
}

/* What another owner's codes mean here, and the times of this store's codes. */
struct key_use_import {
    uint8_t codes[KEY_USE_CODES];
    int64_t times_s[KEY_USE_CODES];
};

/* `clock_ms` is the other store's use.now_ms. */
void key_use_begin_import(const struct store *store, int64_t clock_ms,
                          struct key_use_import *import);
/* Give an entry the other owner's code, if that is later than its own. */
void key_use_merge(const struct key_use_import *import, struct table *table,
                   struct place place, uint32_t code);

#endif
