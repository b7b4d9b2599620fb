/*
 * demand.h - decide whether an LRU policy evicts FRESH entries early.
 *
 * A key that fills a miss is often never read again. Evicting it early leaves
 * space for an old key that has been read. This module measures which of the
 * two kinds gets more hits per entry. It also detects a loop over more keys
 * than fit, of which plain LRU would miss every one.
 *
 * Time is counted in evictions. A turnover is as many as there are candidates.
 */
#ifndef STORAGE_STORE_EVICTION_DEMAND_H
#define STORAGE_STORE_EVICTION_DEMAND_H

#include "base/base.h"

#include <stdatomic.h>

enum demand_class {
    DEMAND_YOUNG,  /* no hand has passed since the last access */
    DEMAND_FRESH,  /* unread, and passed by a hand */
    DEMAND_MIDDLE, /* in MAIN, between young and oldest */
    DEMAND_OLDEST, /* in MAIN, and LRU's next victims */
    DEMAND_GHOST,  /* evicted with a ghost, within a turnover */
    DEMAND_CLASSES
};

enum demand_mode {
    DEMAND_RECENCY,   /* new keys are read more than the oldest: plain LRU */
    DEMAND_FREQUENCY, /* the reverse */
    DEMAND_SCAN,      /* neither are read */
    DEMAND_LOOP,      /* keys are read just after LRU has evicted them */
};

enum { DEMAND_EPOCHS = 4 }; /* in a turnover */

/* Guarded by the evictor's lock, except for the atomics. Starts as zeros. */
struct demand {
    _Atomic uint32_t new_hits[DEMAND_CLASSES];
    _Atomic uint32_t new_returns;
    _Atomic uint32_t epoch;
    uint64_t steps;
    uint64_t busy_step;  /* the last in which MAIN had its usual hits */
    uint64_t candidates; /* that the last lap has met */
    uint64_t evicted;    /* in this step */
    uint64_t new_entries[DEMAND_CLASSES];
    /* Moving averages for each class: hits per eviction, share of entries. */
    double hits[DEMAND_CLASSES], shares[DEMAND_CLASSES];
    double recent_main_hits, recent_fresh_hits; /* shorter averages */
    double returns;                             /* per eviction */
    enum demand_mode mode;
};

/* Any thread. */
static inline void
demand_note_hit(struct demand *demand, enum demand_class kind)
{
    atomic_fetch_add_explicit(&demand->new_hits[kind], 1, memory_order_relaxed);
}

/* A key with a ghost was missed and stored again. Any thread. */
static inline void
demand_note_return(struct demand *demand)
{
    atomic_fetch_add_explicit(&demand->new_returns, 1, memory_order_relaxed);
}

/* A hand has met a candidate, or has made a ghost. */
static inline void
demand_note_entry(struct demand *demand, enum demand_class kind)
{
    demand->new_entries[kind]++;
}

/* Advance the time, and update the mode and the epoch. */
void demand_advance(struct demand *demand, uint64_t evicted);

#endif
