#include "coord/waits.h"

enum timeout_rule { RUNS, MAY_STOP, STOPS };

enum {
    ROUTING = 1 << STEP_RETRY,
    FORWARDED = 1 << STEP_FORWARDED,
    IN_SET = 1 << STEP_IN_SET,
    PARTS = 1 << STEP_PARTS,
    ANYWHERE = ROUTING | FORWARDED | IN_SET | PARTS,
};

#define ERRORS(cause)                                                          \
    {                                                                          \
        [FAILED_READ] = "-NOQUORUM " cause "\r\n",                             \
        [FAILED_WRITE] = "-NOQUORUM nothing was written; " cause "\r\n",       \
        [FAILED_IN_DOUBT] =                                                    \
            "-UNCERTAIN the write may have happened; " cause "\r\n"            \
    }

static const struct {
    const char *name;
    uint32_t retry_ms, steps;
    enum timeout_rule timeout;
    const char *errors[FAILED_KINDS];
} rules[] = {
#define X(id, name, retry, timeout, from, text)                                \
    {name, retry, from, timeout,                                               \
     ERRORS("timed out waiting for " text " (" name ")")},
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

struct bytes
waits_error(enum wait_reason reason, enum wait_failure failure)
{
    static const char *const at_once[] = {
        [FAILED_READ] =
            "-NOQUORUM too few owners of the key can be reached\r\n",
        [FAILED_WRITE] = "-NOQUORUM too few owners of the key can be reached, "
                         "nothing was written\r\n",
        [FAILED_IN_DOUBT] = "-UNCERTAIN the write may have happened, too few "
                            "owners have confirmed it\r\n"};

    return bytes_str(reason == WAIT_NO_TIMEOUT ? at_once[failure]
                                               : rules[reason].errors[failure]);
}

enum wait_reason
waits_reason_of(struct bytes error)
{
    for (enum wait_reason reason = 0; reason < WAIT_REASON_COUNT; reason++) {
        for (enum wait_failure failure = 0; failure < FAILED_KINDS; failure++) {
            if (bytes_equal(error, waits_error(reason, failure))) return reason;
        }
    }
    return WAIT_NO_TIMEOUT;
}
