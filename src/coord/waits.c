#include "coord/waits.h"

enum timeout_rule { RUNS, MAY_STOP, STOPS };

enum {
    ROUTING = 1 << STEP_RETRY,
    FORWARDED = 1 << STEP_FORWARDED,
    IN_SET = 1 << STEP_IN_SET,
    PARTS = 1 << STEP_PARTS,
    ANYWHERE = ROUTING | FORWARDED | IN_SET | PARTS,
};

static const struct {
    const char *name;
    uint32_t retry_ms, steps;
    enum timeout_rule timeout;
} rules[] = {
#define X(id, name, retry, timeout, from, text) {name, retry, from, timeout},
    WAIT_REASONS(X)
#undef X
};

const char *
waits_name(enum wait_reason reason)
{
    return rules[reason].name;
}

bool
waits_may_begin(enum wait_reason reason, enum op_step step)
{
    return (rules[reason].steps >> step & 1) != 0;
}

uint32_t
waits_begin_retry(struct coord *coord, struct op *op, enum wait_reason reason)
{
    waits_begin(coord, op, reason);
    if (rules[reason].timeout == STOPS)
        waits_stop_timeout(op, reason, coord_now(coord));
    return rules[reason].retry_ms;
}

void
waits_stop_timeout(struct op *op, enum wait_reason reason, int64_t at_ms)
{
    ASSERT(rules[reason].timeout != RUNS);
    if (op->set.delayed_ms < at_ms) op->set.delayed_ms = at_ms;
}
