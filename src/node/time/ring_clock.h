/*
 * ring_clock.h - chooses the ring's time from the members' clocks. See README.
 *
 * An offset is a time of day minus this node's monotonic time.
 */
#ifndef NODE_TIME_RING_CLOCK_H
#define NODE_TIME_RING_CLOCK_H

#include "base/base.h"

enum {
    RING_CLOCK_JITTER_MS = 10, /* a smaller change of an offset is no step */
    RING_CLOCK_FRESH_MS = 3000,
};

enum time_source { TIME_UNSET, TIME_GUESSED, TIME_AGREED };

/* What a node tells its peers, in Unix milliseconds. */
struct clock_report {
    int64_t host_ms, ring_ms;
    int64_t stamp_ms;    /* 0: its stamps have no lead */
    int64_t last_run_ms; /* its previous run lasted at least until then */
    enum time_source source;
};

/* The peer made the report between the two monotonic times. */
struct clock_sample {
    struct clock_report report;
    int64_t asked_ms, answered_ms;
};

/* Set the first two fields, and zero the others. */
struct ring_clock {
    int64_t skew_ms; /* clock-skew-max-ms */
    int64_t last_run_ms;
    enum time_source source;
    int64_t offset_ms, host_offset_ms;
    /* The host's offset, once peers have had their say on its last step. */
    int64_t judged_offset_ms;
    /* Samples that were asked for before `since_ms` do not count. Later ones
     * may confirm a step to the proposed offset. */
    int64_t since_ms, proposed_ms;
    int64_t decided_ms; /* the last call of ring_clock_decide() */
    int64_t guess_ms; /* when to stop waiting for more clocks; 0: not waiting */
    int64_t lead_stamp_ms, lead_from_ms; /* the stamps' time then; 0: no lead */
};

struct clock_poll {
    /* The peers' samples that count, with space for one more. */
    struct clock_sample *samples;
    uint32_t count;
    uint32_t members; /* including this node */
    bool serves_alone;
};

static inline bool
ring_clock_is_near(int64_t one_ms, int64_t other_ms, int64_t within_ms)
{
    return one_ms - other_ms <= within_ms && other_ms - one_ms <= within_ms;
}

/* Call it before the functions below, with the same `now_ms`. `slept_ms` is how
 * long the kernel says that the machine was suspended since the last call. */
void ring_clock_note_host(struct ring_clock *clock, int64_t now_ms,
                          int64_t host_ms, int64_t slept_ms);
bool ring_clock_counts(const struct ring_clock *clock,
                       const struct clock_sample *sample, int64_t now_ms);
void ring_clock_decide(struct ring_clock *clock, struct clock_poll poll,
                       int64_t now_ms);
/* Make stamps continue from at least `stamp_ms`. */
void ring_clock_raise_stamps(struct ring_clock *clock, int64_t stamp_ms,
                             int64_t now_ms);
struct clock_report ring_clock_report(const struct ring_clock *clock,
                                      int64_t now_ms);
/* Return how far the peer's host is certain to be ahead of this one, or behind
 * it. A slow link therefore never looks like a wrong clock. */
int64_t ring_clock_host_skew_ms(const struct ring_clock *clock,
                                const struct clock_sample *sample);

#endif
