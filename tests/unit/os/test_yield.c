#include "support/case.h"
#include "system/os/threads/yield.h"

/* Count the yields in 100 ticks (10 s) with one event per turn. */
static uint32_t
count_yields(uint32_t turns_per_tick, uint64_t yield_us)
{
    struct yield_budget budget = {0};
    uint32_t count = 0, tick, turn;

    for (tick = 0; tick < 100; tick++) {
        budget.events = turns_per_tick;
        yield_tick(&budget);
        for (turn = 0; turn < turns_per_tick && yield_is_allowed(&budget);
             turn++) {
            yield_charge(&budget, yield_us);
            count++;
        }
    }
    return count;
}

CASE(yield, light_load_never_yields)
{
    cr_expect(eq(u32, count_yields(500, 10), 0));
}

CASE(yield, fast_yields_are_unlimited)
{
    cr_expect(eq(u32, count_yields(2000, 100), 100 * 2000));
}

CASE(yield, a_busy_neighbour_gets_one_percent)
{
    cr_expect(eq(u32, count_yields(2000, 4000), 25));
}
