/*
 * Hits and entries are counted for one step, a 64th of a turnover, and then
 * enter moving averages. The long ones compare the classes. The short ones
 * notice within a few steps that clients have turned to other keys.
 * utils/bench/hitratio shows the effect of the constants.
 */
#include "storage/store/eviction/demand.h"

enum { STEPS = 64, STEP_LEAST = 16, LONG_STEPS = 32, SHORT_STEPS = 2 };
enum { RETURN_STEPS = 8 };

#define NEGLIGIBLE 0.01  /* as hits per eviction, or as a share */
#define IDLE_BELOW 0.4   /* of MAIN's usual hits */
#define FRESH_WEIGHT 0.8 /* a tie favours the entries that were read */
#define LOOP_RETURNS 0.5 /* keys that return only once stay below it */

static void
blend(double *average, double value, uint32_t steps)
{
    *average += (value - *average) / steps;
}

static void
measure(struct demand *demand)
{
    uint32_t steps = (uint32_t)min_u64(++demand->steps, LONG_STEPS), kind;
    double evicted = (double)demand->evicted, met = 1, span = 0;
    double hits[DEMAND_CLASSES];

    for (kind = 0; kind < DEMAND_CLASSES; kind++) {
        hits[kind] = atomic_exchange(&demand->new_hits[kind], 0);
        span += hits[kind] / 2;
        if (kind != DEMAND_GHOST) met += (double)demand->new_entries[kind];
    }
    /* The hits of a long time without evictions must not outweigh all others.
     */
    if (span < evicted) span = evicted;
    for (kind = 0; kind < DEMAND_CLASSES; kind++) {
        double whole = kind == DEMAND_GHOST ? evicted : met;

        blend(&demand->hits[kind], hits[kind] / span, steps);
        blend(&demand->shares[kind], (double)demand->new_entries[kind] / whole,
              steps);
        demand->new_entries[kind] = 0;
    }
    blend(&demand->returns, atomic_exchange(&demand->new_returns, 0) / evicted,
          RETURN_STEPS);
    blend(&demand->recent_main_hits,
          (hits[DEMAND_MIDDLE] + hits[DEMAND_OLDEST]) / span, SHORT_STEPS);
    blend(&demand->recent_fresh_hits,
          (hits[DEMAND_FRESH] + hits[DEMAND_GHOST]) / span, SHORT_STEPS);
    if (demand->recent_main_hits >= IDLE_BELOW * (demand->hits[DEMAND_MIDDLE] +
                                                  demand->hits[DEMAND_OLDEST]))
        demand->busy_step = demand->steps;
}

/* Hits per entry and turnover. */
static double
density(const struct demand *demand, enum demand_class kind)
{
    return demand->hits[kind] / (demand->shares[kind] + NEGLIGIBLE);
}

/* A loop shows when most victims return, and ghosts get more hits than the next
 * victims do. The mode itself raises the latter, so only the returns end it. */
static bool
is_looping(const struct demand *demand)
{
    return demand->returns > LOOP_RETURNS &&
           (demand->mode == DEMAND_LOOP ||
            demand->hits[DEMAND_GHOST] >
                demand->hits[DEMAND_FRESH] + demand->hits[DEMAND_OLDEST]);
}

static enum demand_mode
choose_mode(const struct demand *demand)
{
    double oldest = density(demand, DEMAND_OLDEST);
    /* A lull may be chance. The more entries are FRESH, the longer they last,
     * and the longer the decision can wait. */
    double patience = demand->shares[DEMAND_FRESH] * STEPS / 4;

    if (is_looping(demand)) return DEMAND_LOOP;
    if (oldest < NEGLIGIBLE ||
        (double)(demand->steps - demand->busy_step) > patience)
        return demand->recent_fresh_hits < NEGLIGIBLE ? DEMAND_SCAN
                                                      : DEMAND_RECENCY;
    if (oldest < FRESH_WEIGHT * density(demand, DEMAND_FRESH) ||
        oldest < FRESH_WEIGHT * density(demand, DEMAND_GHOST))
        return DEMAND_RECENCY;
    return DEMAND_FREQUENCY;
}

void
demand_advance(struct demand *demand, uint64_t evicted)
{
    demand->evicted += evicted;
    if (demand->evicted < max_u64(demand->candidates / STEPS, STEP_LEAST))
        return;
    measure(demand);
    demand->evicted = 0;
    demand->epoch = (uint32_t)(demand->steps / (STEPS / DEMAND_EPOCHS));
    demand->mode = choose_mode(demand);
}
