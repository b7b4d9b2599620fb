/*
 * waits.h - record why an operation waits, and apply that reason's rules.
 */
#ifndef COORD_WAITS_H
#define COORD_WAITS_H

#include "coord/state.h"

const char *waits_name(enum wait_reason reason);
bool waits_may_begin(enum wait_reason reason, enum op_step step);

/* Count the time of the op's present wait. It keeps the reason, for errors. */
static inline void
waits_end(struct coord *coord, struct op *op)
{
    uint64_t now_us = coord->env->wall_us;

    if (op->wait_us != 0 && now_us > op->wait_us)
        metric_add(&coord->stats.waits[op->wait].us, now_us - op->wait_us);
    op->wait_us = 0;
}

/* Retries for the same reason are one wait. */
static inline void
waits_begin(struct coord *coord, struct op *op, enum wait_reason reason)
{
    ASSERT_SLOW(waits_may_begin(reason, op->step));
    if (op->wait_us == 0 || op->wait != reason)
        metric_add(&coord->stats.waits[reason].count, 1);
    waits_end(coord, op);
    op->wait = (uint8_t)reason;
    op->wait_us = coord->env->wall_us;
}

/* Begin a wait that ends in a retry, and return the delay. */
uint32_t waits_begin_retry(struct coord *coord, struct op *op,
                           enum wait_reason reason);
/* Let the op's timeout count from `at_ms` at the earliest. */
void waits_stop_timeout(struct op *op, enum wait_reason reason, int64_t at_ms);

static inline enum wait_reason
waits_in_set(const struct op *op)
{
    return op->is_write ? WAIT_COMMIT : WAIT_READ_QUORUM;
}

enum wait_failure { FAILED_READ, FAILED_WRITE, FAILED_IN_DOUBT, FAILED_KINDS };

/* Return the reply of a request that has timed out in this wait. */
struct bytes waits_error(enum wait_reason reason, enum wait_failure failure);
/* The reverse, so that the commands of a batch get its reason. */
enum wait_reason waits_reason_of(struct bytes error);

#endif
