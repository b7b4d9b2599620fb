#include "sim/swarms/search_pauses.h"

#include "storage/index/scan.h"

enum { BUDGET_MAX = 4000, WORK_ONE_IN = 8 };

static struct sim *pausing;

static uint32_t
roll(uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(pausing), below);
}

void
search_pause_randomly(struct sim *sim)
{
    pausing = sim;
}

enum index_progress real_step(struct scan *scan, uint32_t *budget,
                              int64_t wall_ms) __asm__("__real_scan_step");
enum index_progress short_step(struct scan *scan, uint32_t *budget,
                               int64_t wall_ms) __asm__("__wrap_scan_step");
enum index_progress
real_follow(struct store *store) __asm__("__real_indexes_follow");
enum index_progress
late_follow(struct store *store) __asm__("__wrap_indexes_follow");

enum index_progress
short_step(struct scan *scan, uint32_t *budget, int64_t wall_ms)
{
    uint32_t small;

    if (pausing == NULL) return real_step(scan, budget, wall_ms);
    if (roll(WORK_ONE_IN) != 0) return INDEX_WAITING;
    small = 1 + roll(BUDGET_MAX << roll(4));
    return real_step(scan, &small, wall_ms) == INDEX_DONE ? INDEX_DONE
                                                          : INDEX_WAITING;
}

enum index_progress
late_follow(struct store *store)
{
    return pausing == NULL || roll(WORK_ONE_IN) == 0 ? real_follow(store)
                                                     : INDEX_WAITING;
}
