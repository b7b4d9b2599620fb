/*
 * admission.h - slow clients down when the ring cannot keep up.
 *
 * A worker keeps at most half as many operations unanswered as it has answered
 * in one period, which is a quarter of the quorum timeout. By Little's law they
 * then take about an eighth of the timeout, however slow the ring is. The limit
 * applies only to pipelining: a client with nothing in flight may always send a
 * command.
 */
#ifndef COORD_ADMISSION_H
#define COORD_ADMISSION_H

#include "base/base.h"

enum { ADMISSION_WINDOW_MIN = 128 };

struct admission {
    uint32_t unanswered;
    uint32_t answered, answered_before; /* in this period and the last */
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

/* Call it before admission_is_full(), and once per turn. */
static inline void
admission_advance(struct admission *admission, int64_t now_ms,
                  int64_t timeout_ms)
{
    int64_t period_ms = timeout_ms / 4 + 1;

    if (LIKELY(now_ms < admission->period_end_ms)) return;
    admission->answered_before =
        now_ms < admission->period_end_ms + period_ms ? admission->answered : 0;
    admission->answered = 0;
    admission->period_end_ms = now_ms + period_ms;
}

static inline bool
admission_is_full(const struct admission *admission)
{
    return admission->unanswered >= ADMISSION_WINDOW_MIN &&
           admission->unanswered >= admission->answered_before / 2 &&
           admission->unanswered >= admission->answered / 2;
}

#endif
