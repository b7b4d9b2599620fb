/*
 * heat.h - how recently and how often an entry was read.
 *
 * An entry has four bits of heat and two of age. Hands sweep the tables instead
 * of queues. LFU policies and the disk tier rank by heat, and follow S3-FIFO
 * (Yang et al. 2023):
 *
 *      new --> 0 FRESH --hand--> 1 AGED --hand--> evicted, leaving a ghost
 *                 \------ read -----/
 *                         v
 *      ghost hit --> 2 MAIN .. HEAT_TOP: read +1, hand -1; evicted at 2
 *
 * One hand evicts FRESH and AGED entries while they are more than a tenth of
 * all. The other evicts from MAIN. Keys that are read only once never reach it.
 * A ghost is the fingerprint of a key that recently left memory.
 *
 * LRU policies rank by age. An access resets it. The LRU hand raises it, and
 * evicts at its fourth visit, or at the fifth if the entry is unread. A new key
 * is FRESH only if it fills a miss. Any other is WRITTEN: like a session or a
 * warmed page, it still has its first read to come. demand.h selects a mode:
 *
 *      RECENCY    Only the LRU hand moves.
 *      FREQUENCY  The fresh hand limits FRESH entries to a tenth. An entry that
 *                 was read repeatedly pays one heat for three more laps.
 *      SCAN       The limit is four fifths, and only HEAT_TOP buys laps.
 *      LOOP       The LRU hand also evicts at random below HEAT_TOP, so that
 *                 part of a loop stays. Every victim leaves a ghost.
 *
 * Heat buys nothing while many entries are WRITTEN.
 */
#ifndef STORAGE_STORE_EVICTION_HEAT_H
#define STORAGE_STORE_EVICTION_HEAT_H

#include "storage/store/state.h"

enum {
    HEAT_FRESH = 0,
    HEAT_AGED = 1,
    HEAT_MAIN = 2,
    HEAT_TOP = 6,
    /* FRESH and MAIN for a value just loaded from disk. The read that caused
     * the load does not count as a second access. */
    HEAT_ARRIVED = HEAT_TOP + 1,
    HEAT_RETURNED = HEAT_TOP + 2,
    HEAT_WRITTEN = HEAT_TOP + 3, /* MAIN, but not yet read */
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
    return heat <= HEAT_WRITTEN ? HEAT_MAIN : heat;
}

static inline bool
heat_is_unread(struct place place)
{
    return heat_of(place) < HEAT_MAIN || place_heat(place) == HEAT_WRITTEN;
}

static inline enum demand_class
heat_class(struct place place)
{
    uint32_t age = place_age(place);

    if (age == 0) return DEMAND_YOUNG;
    if (heat_of(place) < HEAT_MAIN) return DEMAND_FRESH;
    return age < PLACE_AGE_MAX ? DEMAND_MIDDLE : DEMAND_OLDEST;
}

/* Return true if victims are chosen by age, and false if by heat or otherwise.
 */
static inline bool
heat_ranks_by_age(const struct store *store)
{
    uint32_t policy =
        atomic_load_explicit(&store->evictor.policy, memory_order_relaxed);

    return (policy == POLICY_ALLKEYS_LRU || policy == POLICY_VOLATILE_LRU ||
            policy >= POLICY_ALLKEYS_LRM) &&
           store->tier == NULL;
}

/* Return false if another node evicts from this slot, which is locked. */
static inline bool
heat_is_decided_here(const struct store *store, uint32_t slot)
{
    return store->hooks.may_evict == NULL ||
           store->hooks.may_evict(store->hooks.self, slot);
}

/* Give a new entry its heat and age. */
void heat_init(struct store *store, struct place place, uint64_t hash);
/* Record an access. */
void heat_touch(struct store *store, const struct found *found);
/* Record a read of an absent key. Another node's report may arrive after the
 * write that fills the key; `place` is then its entry. */
void heat_note_miss(struct store *store, struct place place, uint64_t hash);
/* Stop counting an entry as fresh, because it is leaving memory. */
void heat_release(struct store *store, struct place place);
/* Give an entry a heat that place_heat() has returned for its key. */
void heat_restore(struct store *store, struct place place, uint32_t heat);

/* Under an LFU policy, accesses at HEAT_TOP are counted for OBJECT FREQ. */
void heat_note_hot(struct store *store, const struct found *found);
uint64_t heat_hot_count(const struct store *store, const struct found *found);
/* Take an eighth off. Once a minute, that is a half-life of five minutes. */
void heat_decay_counts(struct store *store);

/* The ghost table is created by the first eviction. */
static inline bool
heat_has_ghosts(const struct store *store)
{
    return atomic_load_explicit(&store->evictor.ghosts, memory_order_relaxed) !=
           NULL;
}

/* Start a larger table if there is none for `total` keys. Requires the
 * evictor's lock. Does nothing if memory runs out. */
void heat_fit_ghosts(struct store *store, uint64_t total);
void heat_free_ghosts(struct store *store);
void heat_add_ghost(struct store *store, uint64_t hash);
bool heat_is_ghost(const struct store *store, uint64_t hash);
/* Start loading the ghost that inserting this key will read. */
void heat_prefetch_ghost(const struct store *store, uint64_t hash);

#endif
