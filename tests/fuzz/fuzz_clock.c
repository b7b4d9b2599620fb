/*
 * A series of CLOCK frames from the two peers of a ring of three. Each is
 * refused or can be written again, and no series makes the stamps' time step
 * back.
 */
#include "node/time/clock_frame.h"

enum { FRAME_BYTES = 33, SKEW_MS = 500, EVERY_MS = 400 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int64_t
stamp_ms(const struct ring_clock *clock, int64_t now_ms)
{
    struct clock_report report = ring_clock_report(clock, now_ms);

    if (report.source == TIME_UNSET) return INT64_MIN;
    return report.stamp_ms != 0 ? report.stamp_ms : report.ring_ms;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ring_clock clock = {.skew_ms = SKEW_MS};
    struct clock_sample heard[2] = {0}, samples[3];
    struct clock_report report;

    for (size_t i = 0; clock_frame_read(bytes_of(data, size), &report); i++) {
        struct clock_poll poll = {.samples = samples, .members = 3};
        int64_t now_ms = (int64_t)(i + 1) * EVERY_MS;
        int64_t before_ms = stamp_ms(&clock, now_ms);
        struct buf again = {0};

        clock_frame_write(&report, &again);
        ASSERT(bytes_equal(buf_bytes(&again), bytes_of(data, FRAME_BYTES)));
        buf_deinit(&again);
        heard[i % 2] = (struct clock_sample){report, now_ms, now_ms};
        ring_clock_note_host(&clock, now_ms, 1790000000000 + now_ms, 0);
        ring_clock_raise_stamps(&clock, report.stamp_ms, now_ms);
        for (size_t peer = 0; peer < ARRAY_LEN(heard); peer++) {
            if (ring_clock_counts(&clock, &heard[peer], now_ms))
                samples[poll.count++] = heard[peer];
        }
        ring_clock_decide(&clock, poll, now_ms);
        ASSERT(stamp_ms(&clock, now_ms) + SKEW_MS >= before_ms);
        data += FRAME_BYTES;
        size -= FRAME_BYTES;
    }
    return 0;
}
