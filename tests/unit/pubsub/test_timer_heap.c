#include "base/rng.h"
#include "base/timer_heap.h"
#include "support/case.h"

CASE(timer_heap, the_first_timer_is_always_the_earliest)
{
    enum { TIMERS = 50 };
    struct timer timers[TIMERS] = {0};
    bool is_set[TIMERS] = {0};
    struct timer_heap heap = {0};
    struct rng rng = {1};
    uint32_t step, i;

    for (step = 0; step < 5000; step++) {
        const struct timer *first;
        int64_t earliest = INT64_MAX;

        i = (uint32_t)rng_below(&rng, TIMERS);
        is_set[i] = rng_below(&rng, 3) > 0;
        if (is_set[i]) {
            timer_heap_set(&heap, &timers[i], (int64_t)rng_below(&rng, 100));
        } else {
            timer_heap_cancel(&heap, &timers[i]);
        }
        for (i = 0; i < TIMERS; i++) {
            if (is_set[i] && timers[i].due_ms < earliest)
                earliest = timers[i].due_ms;
        }
        first = timer_heap_first(&heap);
        cr_assert(earliest == (first != NULL ? first->due_ms : INT64_MAX));
    }
    timer_heap_deinit(&heap);
}
