/*
 * outcome.h - what a step of an operation asks the dispatcher to do next.
 *
 * Steps never finish, restart or free an operation themselves. They return an
 * outcome, and dispatch.c acts on it.
 */
#ifndef COORD_OUTCOME_H
#define COORD_OUTCOME_H

#include "base/base.h"
#include "coord/wait_reason.h"

struct op;

enum { RETRY_MS = 5 };

enum outcome_kind {
    OUTCOME_NONE,   /* it waits for an event, or was answered without an op */
    OUTCOME_DONE,   /* op->reply is complete */
    OUTCOME_FAILED, /* reply with NOQUORUM or UNCERTAIN */
    OUTCOME_WAIT,   /* route and run the command again after a delay */
    OUTCOME_RUN_AGAIN, /* the same, at once */
    OUTCOME_SCATTER,   /* start the parts that can start */
};

struct outcome {
    struct op *op; /* NULL with OUTCOME_NONE */
    enum outcome_kind kind;
    enum wait_reason reason;
};

static inline struct outcome
outcome_none(void)
{
    return (struct outcome){NULL, OUTCOME_NONE, WAIT_TURN};
}

static inline struct outcome
outcome_of(struct op *op, enum outcome_kind kind)
{
    return (struct outcome){op, kind, WAIT_TURN};
}

static inline struct outcome
outcome_wait(struct op *op, enum wait_reason reason)
{
    return (struct outcome){op, OUTCOME_WAIT, reason};
}

#endif
