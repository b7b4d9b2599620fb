/*
 * bulk_budget.h - limit the bytes of large values that clients move in a turn.
 *
 * Otherwise a turn grows with the number of such clients, and small requests
 * and read leases wait for it. A client that is left out needs no queue, since
 * epoll reports it again. But epoll keeps its order, so clients are served in
 * rounds: while some wait, none is served twice.
 */
#ifndef SYSTEM_OS_LOOP_BULK_BUDGET_H
#define SYSTEM_OS_LOOP_BULK_BUDGET_H

#include "base/base.h"

enum { BULK_BUDGET_TURN_BYTES = 1 << 20 };

/* It starts as zero. */
struct bulk_budget {
    uint64_t spent; /* in this turn; the caller adds to it */
    uint32_t round;
    bool was_asked;     /* in this turn */
    bool has_waiting;   /* this turn has left out a client of this round */
    bool is_continuing; /* the round began in an earlier turn */
};

static inline void
bulk_budget_begin_turn(struct bulk_budget *budget)
{
    if (LIKELY(!budget->was_asked)) return;
    *budget =
        (struct bulk_budget){.round = budget->round + !budget->has_waiting,
                             .is_continuing = budget->has_waiting};
}

/* Return true if a client may be served now. `next_round` is the client's own,
 * and starts as zero. */
static inline bool
bulk_budget_admit(struct bulk_budget *budget, uint32_t *next_round)
{
    bool was_served = *next_round == budget->round + 1;

    budget->was_asked = true;
    if (was_served && budget->is_continuing) return false;
    if (budget->spent >= BULK_BUDGET_TURN_BYTES) {
        budget->has_waiting |= !was_served;
        return false;
    }
    *next_round = budget->round + 1;
    return true;
}

#endif
