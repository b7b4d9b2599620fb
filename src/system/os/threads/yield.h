/*
 * yield.h - decide whether a worker may yield its core before it waits.
 *
 * Under heavy load, a yield lets clients and nodes on the same core run first,
 * so the next wait returns a larger batch. A CPU-bound neighbour, however,
 * keeps the core for a whole time slice. A worker therefore yields only under
 * heavy load, and spends at most 1 % of its time in slow yields.
 */
#ifndef SYSTEM_OS_THREADS_YIELD_H
#define SYSTEM_OS_THREADS_YIELD_H

#include "base/base.h"

enum {
    YIELD_EVENTS_MIN = 1000, /* per tick, to count as heavy load */
    YIELD_SLOW_US = 700,     /* about the shortest scheduler time slice */
    YIELD_CREDIT_US = 1000,  /* earned per tick of 100 ms */
    YIELD_CREDIT_MAX_US = 5000,
    YIELD_COST_MAX_US = 100 * 1000, /* a longer stall has another cause */
};

struct yield_budget {
    uint32_t events; /* since the last tick */
    bool is_loaded;
    int64_t credit_us;
};

static inline void
yield_tick(struct yield_budget *budget)
{
    budget->is_loaded = budget->events >= YIELD_EVENTS_MIN;
    budget->events = 0;
    if (budget->credit_us < YIELD_CREDIT_MAX_US)
        budget->credit_us += YIELD_CREDIT_US;
}

static inline bool
yield_is_allowed(const struct yield_budget *budget)
{
    return budget->is_loaded && budget->credit_us > 0;
}

static inline void
yield_charge(struct yield_budget *budget, uint64_t elapsed_us)
{
    if (elapsed_us >= YIELD_SLOW_US)
        budget->credit_us -= (int64_t)min_u64(elapsed_us, YIELD_COST_MAX_US);
}

#endif
