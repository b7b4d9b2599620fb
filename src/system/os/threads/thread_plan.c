#include "system/os/threads/thread_plan.h"

static bool
fits(const double *percents, uint32_t workers, uint32_t count)
{
    for (uint32_t thread = 0; thread < count; thread++) {
        double sum = 0;

        for (uint32_t i = thread; i < workers; i += count)
            sum += percents[i];
        if (sum > THREAD_PLAN_GATHER_PERCENT) return false;
    }
    return true;
}

uint32_t
thread_plan_count(const double *percents, uint32_t workers)
{
    for (uint32_t count = 1; count < workers; count *= 2)
        if (fits(percents, workers, count)) return count;
    return workers;
}

void
thread_plan_make(uint64_t *plan, const uint64_t *running, uint32_t workers,
                 uint32_t count)
{
    uint64_t left;

    ASSERT(count >= 1 && count <= workers && workers <= 64);
    left = UINT64_MAX >> (64 - workers);
    /* `running` is not read at one moment, so it can name a worker twice. */
    for (uint32_t i = 0; i < workers; i++) {
        plan[i] = count == workers ? running[i] & left : 0;
        left &= ~plan[i];
    }
    for (uint32_t i = 0; i < workers; i++) {
        if (count == workers && plan[i] != 0) continue;
        plan[i % count] |= left & -left;
        left &= left - 1;
    }
    ASSERT(left == 0);
}
