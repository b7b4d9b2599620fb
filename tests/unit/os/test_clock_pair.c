#include "support/case.h"
#include "system/os/process/clock_pair.h"

enum { OFFSET_MS = 5000 };

static int64_t now_ms, pause_ms, reads;

static uint64_t
read_wall(void)
{
    reads++;
    return (uint64_t)(now_ms + OFFSET_MS) * 1000;
}

static int64_t
read_mono(void)
{
    now_ms += pause_ms;
    pause_ms = 0;
    return now_ms;
}

static int64_t
read_offset(int64_t expected_ms)
{
    struct clock_pair pair = clock_pair_read(read_wall, read_mono, expected_ms);

    return (int64_t)(pair.wall_us / 1000) - pair.now_ms;
}

CASE(clock_pair, a_step_shows_and_a_preemption_does_not)
{
    cr_expect(eq(i64, read_offset(OFFSET_MS), OFFSET_MS));
    cr_expect(eq(i64, reads, 1));
    cr_expect(eq(i64, read_offset(0), OFFSET_MS));
    pause_ms = 600;
    cr_expect(eq(i64, read_offset(OFFSET_MS), OFFSET_MS));
}
