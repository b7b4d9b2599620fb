/*
 * admission.h - slow clients down when the ring cannot keep up.
 *
 * A worker keeps at most half as many operations unanswered as it has answered
 * in one period, which is a quarter of the quorum timeout. By Little's law they
 * then take about an eighth of the timeout, however slow the ring is. Distance
 * is not overload, so they may take two round trips to another data centre
 * longer, up to half the timeout. The limit applies only to pipelining: a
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
    uint32_t answered, answered_before; /* in this period and the last */
    uint32_t more_eighths;              /* of those, allowed for distance */
    int64_t period_end_ms;
};

static inline void
admission_enter(struct admission *admission)
{
    admission->unanswered++;
}

static inline void
admission_leave(struct admission *admission)
{
    admission->unanswered--;
    admission->answered++;
}

/* Call it once period_end_ms is reached. */
static inline void
admission_next_period(struct admission *admission, int64_t now_ms,
                      int64_t timeout_ms, int64_t round_trip_ms)
{
    int64_t period_ms = timeout_ms / 4 + 1;

    if (round_trip_ms > ADMISSION_ROUND_TRIP_MAX_MS)
        round_trip_ms = ADMISSION_ROUND_TRIP_MAX_MS;
    admission->answered_before =
        now_ms < admission->period_end_ms + period_ms ? admission->answered : 0;
    admission->answered = 0;
    admission->more_eighths =
        (uint32_t)min_u64((uint64_t)(16 * round_trip_ms / period_ms), 12);
    admission->period_end_ms = now_ms + period_ms;
}

static inline bool
admission_is_full(const struct admission *admission)
{
    uint64_t answered =
        max_u64(admission->answered, admission->answered_before);

    return admission->unanswered >= ADMISSION_WINDOW_MIN &&
           admission->unanswered >=
               answered * (4 + admission->more_eighths) / 8;
}

#endif
