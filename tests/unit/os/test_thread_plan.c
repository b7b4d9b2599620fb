#include "base/hash.h"
#include "support/case.h"
#include "system/os/threads/thread_plan.h"

static uint32_t
count_for_even_load(uint32_t workers, double percent)
{
    double percents[64];

    for (uint32_t i = 0; i < workers; i++)
        percents[i] = percent;
    return thread_plan_count(percents, workers);
}

CASE(thread_plan, threads_follow_the_load)
{
    cr_expect(eq(u32, count_for_even_load(64, 0.1), 1));
    cr_expect(eq(u32, count_for_even_load(8, 10), 2));
    cr_expect(eq(u32, count_for_even_load(8, 20), 4));
    cr_expect(eq(u32, count_for_even_load(8, 40), 8));
    cr_expect(eq(u32, count_for_even_load(6, 40), 6));
}

CASE(thread_plan, busy_workers_do_not_meet)
{
    cr_expect(eq(u32, thread_plan_count((double[8]){40, 40}, 8), 2));
    cr_expect(eq(u32, thread_plan_count((double[8]){40, 0, 40}, 8), 4));
    cr_expect(eq(u32, thread_plan_count((double[8]){0, 100}, 8), 8));
}

CASE(thread_plan, a_thread_keeps_the_worker_of_its_slow_turn)
{
    uint64_t plan[4];

    thread_plan_make(plan, (uint64_t[4]){4}, 4, 4);
    cr_expect(eq(u64, plan[0], 4));
    cr_expect(eq(u64, plan[1] | plan[2] | plan[3], 1 | 2 | 8));
}

static bool
is_sound(uint32_t workers, uint32_t count)
{
    uint64_t plan[64], running[64], seen = 0;

    for (uint32_t i = 0; i < workers; i++) {
        uint64_t random = hash_mix(workers, i);

        running[i] = (random >> 63) << random % workers;
    }
    thread_plan_make(plan, running, workers, count);
    for (uint32_t i = 0; i < workers; i++) {
        if ((seen & plan[i]) != 0 || (plan[i] != 0) != (i < count) ||
            (count < workers && !(plan[i % count] >> i & 1)))
            return false;
        seen |= plan[i];
    }
    return seen == UINT64_MAX >> (64 - workers);
}

CASE(thread_plan, every_worker_has_exactly_one_thread)
{
    for (uint32_t workers = 1; workers <= 64; workers++)
        for (uint32_t count = 1; count <= workers; count++)
            cr_assert(is_sound(workers, count));
}
