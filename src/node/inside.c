/*
 * How any part of a node reaches a worker: from a call, or by a message.
 */
#include "node/inside.h"

#include "base/memory.h"
#include "coord/coord.h"

struct worker *
inside_worker(const struct cmd_call *call)
{
    struct node *node = call->env->shared->host_self;

    return &node->workers[call->env->worker];
}

_Static_assert(offsetof(struct session, client) == 0, "see inside_session");

struct session *
inside_session(const struct cmd_call *call)
{
    /* the client is the first member of its session */
    return (struct session *)(void *)call->client;
}

void
inside_wake(struct worker *worker, struct session *session)
{
    const struct node_effects *effects = &worker->node->effects;

    effects->wake(effects->self, worker->index, session);
}

void
inside_postpone(struct worker *worker, struct session *session)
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
    if (message->kind == MESSAGE_MONITOR) {
        message_free(message); /* a monitor may miss lines, not stop us */
        return;
    }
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
