/*
 * sweep.h - visit the live keys of all databases, in steps of bounded work.
 */
#ifndef STORE_SWEEP_H
#define STORE_SWEEP_H

#include "store/store.h"

/* Zeroed memory is the start. */
struct sweep {
    uint32_t slot;
    uint64_t hash; /* not a table's index, since tables may split meanwhile */
};

/*
 * Visit whole tables until `budget` entries and slots have been seen, and
 * advance *at. A locked slot ends the step instead of delaying it. Return true
 * after the last slot. Unlocked.
 */
bool sweep_step(struct store *store, struct sweep *at, uint32_t budget,
                int64_t wall_ms, store_visit *visit, void *context);

#endif
