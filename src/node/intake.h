/*
 * intake.h - let a worker's clients take turns to send large requests.
 *
 * A large request needs a part of the worker's budget (command/buffer_budget.h)
 * from its first bytes until its reply. Without one, its client is not read
 * from, so the rest stays in the socket. Clients are admitted in the order of
 * their arrival, and an admitted request is always read to its end.
 *
 *     large request --> QUEUED --> RECEIVING --> RUNNING --> answered
 *                         ^------- the next one ----+
 *
 * A request that is overdue, because of a slow sender, a slow reader or an
 * outage, adds its size to the budget instead of using it. So it cannot hold up
 * the others.
 */
#ifndef NODE_INTAKE_H
#define NODE_INTAKE_H

#include "base/base.h"

struct session;
struct worker;

struct intake {
    struct upload *first, *last; /* owned; the queued ones are at the end */
    struct upload *queued;       /* the first of those */
    uint64_t bytes, overdue_bytes;
    int64_t answered_ms; /* when a running request last ended */
};

/* Call it after a turn of a session that has buffered input or an upload. */
void intake_update(struct worker *worker, struct session *session);
void intake_forget(struct worker *worker, struct session *session);
/* While clients are queued, turns must end every millisecond. */
void intake_turn_end(struct worker *worker);
void intake_tick(struct worker *worker);

#endif
