/*
 * How any part of a node reaches a worker: from a call, or by a message.
 */
#include "node/inside.h"

#include "base/memory.h"
#include "coord/coord.h"
#include "node/reports/observe.h"

struct worker *
worker_of_call(const struct cmd_call *call)
{
    struct node *node = call->env->shared->host_self;

    return &node->workers[call->env->worker];
}

static_assert(offsetof(struct session, client) == 0, "see session_of_call");

struct session *
session_of_call(const struct cmd_call *call)
{
    /* the client is the first member of its session */
    return (struct session *)(void *)call->client;
}

void
worker_wake(struct worker *worker, struct session *session)
{
    const struct node_effects *effects = &worker->node->effects;

    effects->wake(effects->self, worker->index, session);
}

void
worker_postpone(struct worker *worker, struct session *session)
{
    if (session->is_postponed) return;
    session->is_postponed = true;
    /* worker_input() counts the session whose turn it is */
    if (session != worker->running) worker->postponed_count++;
}

void
clients_job_deinit(struct clients_job *job)
{
    mem_free(job->ids);
    mem_free(job->texts);
    buf_deinit(&job->lines);
    buf_deinit(&job->letter);
}

struct message *
observe_message(struct observation *observation)
{
    struct message *message = mem_must_zero(sizeof(*message));

    message->kind = MESSAGE_OBSERVE;
    message->observation = observation;
    return message;
}

struct message **
message_link(struct message *message)
{
    return &message->next;
}

void
message_free(struct message *message)
{
    if (message == NULL) return;
    clients_job_deinit(&message->clients);
    buf_deinit(&message->line);
    mem_free(message);
}

static bool
try_post(struct worker *worker, struct message *message)
{
    const struct node_effects *effects = &worker->node->effects;

    return effects->post(effects->self, worker->index, message->to, message);
}

void
inside_post(struct worker *worker, uint32_t to, struct message *message)
{
    struct message **last = &worker->outbox;

    message->to = to;
    message->next = NULL;
    if (worker->outbox == NULL && try_post(worker, message)) return;
    while (*last != NULL)
        last = &(*last)->next;
    message->next = NULL;
    *last = message;
}

void
inside_post_again(struct worker *worker)
{
    while (worker->outbox != NULL) {
        struct message *message = worker->outbox, *next = message->next;

        message->next = NULL;
        if (!try_post(worker, message)) {
            message->next = next;
            return;
        }
        worker->outbox = next;
    }
}

void
worker_post_letters(struct worker *worker, uint32_t to, struct buf letters)
{
    struct message *message = mem_must_zero(sizeof(*message));

    message->kind = MESSAGE_MAIL;
    message->line = letters;
    inside_post(worker, to, message);
}

void
ring_rouse(struct worker *worker, uint32_t to)
{
    struct worker *other = &worker->node->workers[to];
    struct message *message;

    if (other == worker || atomic_exchange(&other->is_roused, true)) return;
    message = mem_must_zero(sizeof(*message));
    message->kind = MESSAGE_ROUSE;
    message->origin = worker->index;
    inside_post(worker, to, message);
}

void
ring_rouse_all(struct worker *worker)
{
    uint32_t i;

    for (i = 0; i < worker->node->worker_count; i++)
        ring_rouse(worker, i);
}

void
ring_rouse_waiters(struct worker *worker)
{
    uint64_t holders = coord_workers_to_wake(worker->coord);
    uint32_t i;

    for (i = 0; UNLIKELY(holders != 0) && i < worker->node->worker_count; i++) {
        if (holders >> i % 64 & 1) ring_rouse(worker, i);
    }
}

void
inside_end_pause(struct worker *worker, struct session *session)
{
    if (session->is_paused)
        metric_add(&worker->env->metrics.clients_blocked, (uint64_t)-1);
    session->is_paused = false;
}

/* Those whom a pause, now over or softer, held back try again. */
void
inside_resume(struct worker *worker)
{
    struct session *session;

    if (worker->postponed_count == 0) return;
    worker->postponed_count = 0;
    for (session = worker->first; session != NULL; session = session->next) {
        if (!session->is_postponed) continue;
        inside_end_pause(worker, session);
        session->is_postponed = false;
        worker_wake(worker, session);
    }
}

/* Here and not in log.c, since messages.c needs it, and log.c calls that. */
void
delay_forget(struct worker *worker, struct session *session)
{
    if (session->delay != DELAY_WAITING) return;
    if (session->delayed_prev != NULL) {
        session->delayed_prev->delayed_next = session->delayed_next;
    } else {
        worker->delayed = session->delayed_next;
    }
    if (session->delayed_next != NULL) {
        session->delayed_next->delayed_prev = session->delayed_prev;
    } else {
        worker->delayed_end = session->delayed_prev;
    }
    atomic_fetch_sub(&worker->delayed_count, 1);
    session->delay = DELAY_OVER;
}
