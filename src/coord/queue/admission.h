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
 *
 * A client may also use its equal share of a full window, up to twice the
 * window in all. Otherwise a few clients would fill it, and each of the others
 * would need a turn and a system call for every command. A share is never
 * so small that it cuts a short pipeline into pieces.
 */
#ifndef COORD_QUEUE_ADMISSION_H
#define COORD_QUEUE_ADMISSION_H

#include "base/base.h"
#include "base/timing.h"

enum {
    ADMISSION_WINDOW_MIN = 128,
    ADMISSION_SHARE_MIN = 32,
};

struct admission {
    uint32_t unanswered;
    /* Clients with operations: now, and at most in this period and the last. */
    uint32_t clients, peak, peak_before;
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
    admission->earned +=
        (uint64_t)commands * (2 + (is_far ? admission->more_eighths : 0));
}

static inline void
admission_add_client(struct admission *admission)
{
    if (++admission->clients > admission->peak)
        admission->peak = admission->clients;
}

static inline void
admission_remove_client(struct admission *admission)
{
    admission->clients--;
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
    admission->peak_before = admission->peak;
    admission->peak = admission->clients;
    admission->more_eighths =
        (uint32_t)min_u64((uint64_t)(16 * round_trip_ms / period_ms), 12);
    admission->period_end_ms = now_ms + period_ms;
}

static inline uint64_t
admission_window(const struct admission *admission)
{
    return max_u64(ADMISSION_WINDOW_MIN,
                   max_u64(admission->earned, admission->earned_before) / 8);
}

/* Return what a client with `own` commands in flight has left of its share. */
static inline uint64_t
admission_share_left(const struct admission *admission, uint32_t own)
{
    uint64_t clients = max_u64(admission->peak, admission->peak_before);
    uint64_t share = max_u64(admission_window(admission) / max_u64(clients, 1),
                             ADMISSION_SHARE_MIN);

    return own < share ? share - own : 0;
}

/* Return how many more commands a client with `own` in flight may start. */
static inline uint64_t
admission_allowance(const struct admission *admission, uint32_t own)
{
    uint64_t used = admission->unanswered, window = admission_window(admission);

    if (used < window) return window - used;
    return used < 2 * window ? admission_share_left(admission, own) : 0;
}

#endif
