/*
 * admission.h - slow clients down when the ring cannot keep up.
 *
 * A worker keeps at most a quarter as many operations unanswered as it has
 * answered in one period, which is a quarter of the quorum timeout. By Little's
 * law they then take about a sixteenth of the timeout, however slow the ring
 * is. That leaves room for a read that needs many round trips. Distance is not
 * overload, so those that wait for another data centre may take two round trips
 * to it longer, up to half the timeout. The limit applies only to pipelining: a
 * client with nothing in flight may always send a command.
 */
#ifndef COORD_ADMISSION_H
#define COORD_ADMISSION_H

#include "base/base.h"

enum {
    ADMISSION_WINDOW_MIN = 128,
    ADMISSION_ROUND_TRIP_MAX_MS = 200, /* the most that elections support */
};

struct admission {
    uint32_t unanswered;
    /* The window that the answers of this period and of the last have earned,
     * in eighths of an operation. */
    uint64_t earned, earned_before;
    uint32_t more_eighths; /* for an answer that crossed the WAN */
    int64_t period_end_ms;
};

static inline void
admission_enter(struct admission *admission, uint32_t commands)
{
    admission->unanswered += commands;
}

static inline void
admission_leave(struct admission *admission, uint32_t commands, bool is_far)
{
    admission->unanswered -= commands;
    admission->earned += (uint64_t)commands * (2 + (is_far ? admission->more_eighths : 0));
}

/* Call it once period_end_ms is reached. */
static inline void
admission_next_period(struct admission *admission, int64_t now_ms,
                      int64_t timeout_ms, int64_t round_trip_ms)
{
    int64_t period_ms = timeout_ms / 4 + 1;

    if (round_trip_ms > ADMISSION_ROUND_TRIP_MAX_MS)
        round_trip_ms = ADMISSION_ROUND_TRIP_MAX_MS;
    admission->earned_before =
        now_ms < admission->period_end_ms + period_ms ? admission->earned : 0;
    admission->earned = 0;
    admission->more_eighths =
        (uint32_t)min_u64((uint64_t)(16 * round_trip_ms / period_ms), 12);
    admission->period_end_ms = now_ms + period_ms;
}

static inline bool
admission_is_full(const struct admission *admission)
{
    return admission->unanswered >= ADMISSION_WINDOW_MIN &&
           admission->unanswered >=
               max_u64(admission->earned, admission->earned_before) / 8;
}

#endif
