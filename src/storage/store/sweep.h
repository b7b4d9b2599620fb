/*
 * sweep.h - walk all keys in the background, in steps of bounded work.
 */
#ifndef STORAGE_STORE_SWEEP_H
#define STORAGE_STORE_SWEEP_H

#include "storage/store/store.h"

enum sweep_kind { SWEEP_KEY_USE, SWEEP_SCRUB, SWEEP_COMPRESSION, SWEEPS };

/*
 * The endless sweeps share one budget, so more keys make their laps longer, and
 * not an idle node busier. Once a tick, each names the work that would keep its
 * usual pace, and gets its share. The unit is a visit to one object.
 */
uint64_t sweep_allowance(struct store *store, enum sweep_kind kind,
                         uint64_t demand);

/* Zeroed memory is the start. */
struct sweep {
    uint32_t slot;
    uint64_t hash; /* not a table's index, since tables may split meanwhile */
};

/*
 * Visit the live keys of whole tables until `budget` entries and slots have
 * been seen, and advance *at. A locked slot ends the step instead of delaying
 * it. Return true after the last slot. Unlocked.
 */
bool sweep_step(struct store *store, struct sweep *at, uint32_t budget,
                int64_t wall_ms, store_visit *visit, void *context);

#endif
