/*
 * set_resend.h - a simulated coordinator's unanswered writes to one replica
 * set.
 *
 * They are sent in order, and again from the first after any change of route.
 * The set recognises those that it has run (replication/log/sessions.h), so
 * each takes effect once.
 */
#ifndef SIM_SET_RESEND_H
#define SIM_SET_RESEND_H

#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/log/set.h"

/* Set the first three fields, and zero the others. */
struct resend {
    uint32_t session;
    uint64_t run;
    size_t bytes_max;

    struct byte_queue commands; /* from sequence answered + 1 */
    uint64_t answered;
    uint64_t sent;    /* the last sequence sent on this route */
    uint64_t tenure;  /* of the route's primary; 0 without a route */
    uint64_t attempt; /* counts routes */
    uint64_t window;  /* the most writes in flight; 0 until the first refusal */
};

void resend_deinit(struct resend *resend);
/* Queue a write and return its sequence, or 0 if the queue is full. */
uint64_t resend_add(struct resend *resend, struct bytes command);
/* Start again with the primary of `tenure`. Call this when the primary changes
 * or its link is reset, and some time after a refusal. */
void resend_route(struct resend *resend, uint64_t tenure);
/* Get the next write to send, if any. `command` is borrowed. */
bool resend_next(struct resend *resend, struct rset_request *request,
                 struct bytes *command);
/* A write sent in `attempt` was refused. Stop until the next route. Then send
 * one write, and two more for each answer, so as not to flood a busy primary.
 */
void resend_refused(struct resend *resend, uint64_t attempt);
/* A write was answered or given up. Returns false if it already had been. */
bool resend_finish(struct resend *resend, uint64_t sequence);

#endif
