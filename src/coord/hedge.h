/*
 * hedge.h - decide when a read asks another owner because one is slow.
 *
 *     ask B ----------- late ------+----------> B's answer is ignored
 *                                  | ask C ---> C's answer counts
 */
#ifndef COORD_HEDGE_H
#define COORD_HEDGE_H

#include "coord/coord_link.h"

enum { HEDGE_LEAST_MS = 2 }; /* no answer is late sooner */

static inline struct op_hedge
hedge_none(void)
{
    return (struct op_hedge){.late_ms = INT64_MAX, .extra = RING_NOBODY};
}

/* Return the op's hedging state, or NULL if its step has none. */
static inline struct op_hedge *
hedge_of(struct op *op)
{
    if (op->step == STEP_VERSIONS) return &op_read(op)->hedge;
    return op->step == STEP_FORWARDED ? &op_forward(op)->hedge : NULL;
}

void hedge_init(struct coord *coord);
void hedge_link_open(struct coord_link *to);
/* Return the time after which this peer's answer would be late. A peer that was
 * not asked for a second counts as quick, so that it is measured again. */
uint32_t hedge_late_ms(const struct coord *coord, const struct pace *pace);
/* Note a request, and set hedge->late_ms unless the op has already hedged. */
void hedge_asked(struct coord *coord, struct op_hedge *hedge,
                 struct pace *pace);
/* Note a second request whose answer is needed as well. */
void hedge_asked_too(const struct coord *coord, struct op_hedge *hedge,
                     struct pace *pace);
void hedge_answered(struct coord *coord, const struct op_hedge *hedge,
                    struct link *link, struct pace *pace);
/* The op's answer is late. Return true if it may ask another owner now;
 * otherwise it is late again when it has waited 250 ms. */
bool hedge_is_allowed(struct coord *coord, const struct op *op,
                      struct op_hedge *hedge);
/* Charge one hedge to the budget. */
void hedge_spend(struct coord *coord);

#endif
