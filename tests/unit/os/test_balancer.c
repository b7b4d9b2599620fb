/* The balancer's verdict on a long turn. This thread stands for the runner. */
#define clock_cpu_us fake_cpu_us
#include "system/os/threads/balancer.c" /* NOLINT(bugprone-suspicious-include) */

#include "support/case.h"

enum { BEGAN_US = 1000000, EARLIER_US = 50000 /* of CPU time */ };

static struct runner shared_runner;
static uint64_t used_us;
static void (*meanwhile)(void); /* runs in the middle of a verdict */

uint64_t
fake_cpu_us(clockid_t which)
{
    (void)which;
    if (meanwhile != NULL) meanwhile();
    return used_us;
}

/* A turn is found to be late, and then gets `cpu_us` on a core. */
static enum verdict
verdict_after(uint64_t cpu_us, uint64_t passed_us, void (*event)(void))
{
    static struct loops all = {.runners = &shared_runner, .live_workers = 3};
    struct balancer balancer = {.all = &all,
                                .now_us = BEGAN_US + RUNNER_LONG_US};

    shared_runner.assigned = shared_runner.held = all.live_workers;
    shared_runner.running = 1;
    shared_runner.turn_us = BEGAN_US;
    shared_runner.id = gettid();
    used_us = EARLIER_US;
    meanwhile = NULL;
    cr_assert(judge(&balancer, 0) == VERDICT_UNSURE);
    used_us += cpu_us;
    meanwhile = event;
    balancer.now_us += passed_us;
    return judge(&balancer, 0);
}

CASE(balancer, a_preempted_turn_is_judged_by_its_cpu_time)
{
    cr_expect(verdict_after(500, 20000, NULL) == VERDICT_UNSURE);
    cr_expect(verdict_after(10000, 20000, NULL) == VERDICT_HOLDS_UP);
    cr_expect(verdict_after(0, SLOW_MOST_US, NULL) == VERDICT_HOLDS_UP);
}

CASE(balancer, a_turn_of_a_few_milliseconds_is_not_slow)
{
    cr_expect(verdict_after(2000, 2000, NULL) == VERDICT_UNSURE);
    cr_expect(verdict_after(3000, 3000, NULL) == VERDICT_HOLDS_UP);
}

static void
end_turn(void)
{
    shared_runner.running = 0;
}

static void
begin_next_turn(void)
{
    shared_runner.turn_us += 20000;
}

CASE(balancer, a_turn_that_has_ended_holds_up_nobody)
{
    cr_expect(verdict_after(10000, 20000, end_turn) == VERDICT_UNSURE);
    cr_expect(verdict_after(10000, 20000, begin_next_turn) == VERDICT_UNSURE);
}
