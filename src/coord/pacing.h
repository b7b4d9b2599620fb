/*
 * pacing.h - keep pipelines together while the ring is saturated.
 *
 * A turn's batches cost a packet for each primary, however few commands they
 * have. Clients that are answered early would soon send in groups of their own.
 * So a minority of pipelines waits until the majority has been answered.
 *
 * That needs a queue, shown by slow batches in a ring of one data centre. A
 * command without a pipeline ends the wait. So does one whose client has
 * earlier commands in flight, which could pay for several waits.
 */
#ifndef COORD_PACING_H
#define COORD_PACING_H

#include "base/base.h"

enum {
    PACING_QUEUE_US = 4000, /* more than a round trip between zones */
    PACING_WAIT_MAX_US = 50 * 1000,
    PACING_BATCHES_MIN = 4,
    PACING_IN_FLIGHT_MIN = 256,
};

struct pacing {
    uint32_t patient; /* unsent commands that may wait */
    uint32_t mean_us; /* of recent batches */
    int64_t until_ms; /* 0: nothing waits */
    bool has_wan;
};

struct pacing_load {
    uint32_t batches, unsent; /* and their commands */
    uint32_t unanswered;      /* commands, with those */
    int64_t timeout_ms;
    bool has_replies; /* their clients may send in the next turn */
};

/* One slow command does not look like a queue. */
static inline void
pacing_note_batch(struct pacing *pacing, uint64_t took_us)
{
    took_us = min_u64(took_us, 2 * pacing->mean_us + PACING_QUEUE_US);
    pacing->mean_us =
        (uint32_t)min_u64((UINT64_C(31) * pacing->mean_us + took_us) / 32,
                          PACING_WAIT_MAX_US / 2);
}

/* Return the time until which the unsent batches wait, or 0. */
static inline int64_t
pacing_until_ms(const struct pacing *pacing, struct pacing_load load,
                int64_t now_ms)
{
    bool is_minority = load.unanswered > 2 * load.unsent &&
                       load.unanswered - load.unsent >= PACING_IN_FLIGHT_MIN;

    if (load.unsent != pacing->patient) return 0;
    if (pacing->until_ms != 0)
        return is_minority || load.has_replies ? pacing->until_ms : 0;
    return is_minority && load.batches >= PACING_BATCHES_MIN &&
                   pacing->mean_us >= PACING_QUEUE_US
               ? now_ms + (int64_t)min_u64(2 * pacing->mean_us / 1000,
                                           (uint64_t)load.timeout_ms / 16)
               : 0;
}

#endif
