/*
 * heat.h - how recently and how often an entry was read.
 *
 * Heat takes four bits per entry. It follows S3-FIFO (Yang et al. 2023), with
 * two hands that sweep the tables instead of queues:
 *
 *      new --> 0 FRESH --hand--> 1 AGED --hand--> evicted, leaving a ghost
 *                 \------ read -----/
 *                         v
 *      ghost hit --> 2 MAIN .. HEAT_TOP: read +1, hand -1; evicted at 2
 *
 * One hand evicts FRESH and AGED entries while they are more than a tenth of
 * all. The other evicts from MAIN. Keys that are read only once never reach it.
 * A ghost is the fingerprint of a key that recently left memory.
 */
#ifndef STORE_HEAT_H
#define STORE_HEAT_H

#include "store/state.h"

enum {
    HEAT_FRESH = 0,
    HEAT_AGED = 1,
    HEAT_MAIN = 2,
    HEAT_TOP = 6,
    /* FRESH and MAIN for a value just loaded from disk. The read that caused
     * the load does not count as a second access. */
    HEAT_ARRIVED = HEAT_TOP + 1,
    HEAT_RETURNED = HEAT_TOP + 2,
    /* Markers that let the hands skip an entry without reading its object. */
    HEAT_TOMBSTONE = HEAT_MAX,
    HEAT_EXTERNAL = HEAT_MAX - 1,
};

/* Return FRESH to TOP, EXTERNAL or TOMBSTONE. */
static inline uint32_t
heat_of(struct place place)
{
    uint32_t heat = place_heat(place);

    if (LIKELY(heat <= HEAT_TOP)) return heat;
    if (heat == HEAT_ARRIVED) return HEAT_FRESH;
    return heat == HEAT_RETURNED ? HEAT_MAIN : heat;
}

/* Give a new entry its heat: MAIN if the key has a ghost, otherwise FRESH. */
void heat_init(struct store *store, struct place place, uint64_t hash);
/* Record an access. */
void heat_touch(struct store *store, struct place place);
/* Stop counting an entry as fresh, because it is leaving memory. */
void heat_release(struct store *store, struct place place);
/* Give an entry a heat that place_heat() has returned for its key. */
void heat_restore(struct store *store, struct place place, uint32_t heat);

/* The ghost table is created by the first eviction, and never resized. */
static inline bool
heat_has_ghosts(const struct store *store)
{
    return atomic_load_explicit(&store->evictor.ghosts, memory_order_relaxed) !=
           NULL;
}

/* Requires the evictor's lock. Does nothing if memory runs out. */
void heat_make_ghosts(struct store *store);
void heat_add_ghost(struct store *store, uint64_t hash);
bool heat_is_ghost(const struct store *store, uint64_t hash);
/* Start loading the ghost that inserting this key will read. */
void heat_prefetch_ghost(const struct store *store, uint64_t hash);

#endif
