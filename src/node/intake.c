#include "node/intake.h"

#include "base/memory.h"
#include "node/inside.h"
#include "redis/command/buffer_budget.h"

/* The times until an upload is overdue. */
enum { SILENT_MS = 3, RECEIVING_MS = 100, RUNNING_MS = 1000 };

/* The large requests of one client. */
struct upload {
    struct upload *next, *prev;
    struct session *session;
    uint64_t command;  /* the client's count of commands at its admission */
    uint64_t bytes;    /* as counted in the intake */
    uint64_t op_bytes; /* the client's, after its last turn */
    int64_t admitted_ms;
    bool is_overdue;
};

static void
unlink_upload(struct intake *intake, struct upload *upload)
{
    if (intake->queued == upload) intake->queued = upload->next;
    *(upload->prev != NULL ? &upload->prev->next : &intake->first) =
        upload->next;
    *(upload->next != NULL ? &upload->next->prev : &intake->last) =
        upload->prev;
}

static void
enqueue(struct intake *intake, struct session *session)
{
    struct upload *upload = session->upload;

    if (upload == NULL) {
        upload = session->upload = mem_must_zero(sizeof(*upload));
        upload->session = session;
    } else {
        unlink_upload(intake, upload);
    }
    upload->next = NULL;
    upload->prev = intake->last;
    *(upload->prev != NULL ? &upload->prev->next : &intake->first) = upload;
    intake->last = upload;
    if (intake->queued == NULL) intake->queued = upload;
    session->is_queued = true;
}

static void
count(struct intake *intake, struct upload *upload, uint64_t bytes,
      bool is_overdue)
{
    *(upload->is_overdue ? &intake->overdue_bytes : &intake->bytes) -=
        upload->bytes;
    *(is_overdue ? &intake->overdue_bytes : &intake->bytes) += bytes;
    upload->bytes = bytes;
    upload->is_overdue = is_overdue;
}

/* Return the size, as far as it is known, of a request that has partly arrived.
 */
static uint64_t
request_bytes(const struct session *session)
{
    if (session->query.used == 0 || session->is_stalled ||
        !session->parser.is_trusted)
        return 0;
    return max_u64(resp_parser_wants(&session->parser),
                   session->query.used - session->query_at);
}

static uint64_t
weight(const struct worker *worker, const struct session *session)
{
    uint64_t bytes = session->client.op_bytes;

    if (!session->is_queued) bytes += request_bytes(session);
    return min_u64(bytes, buffer_budget_bytes(worker->env));
}

/* The client with the id `current` is having its turn, and needs no waking. */
static void
admit(struct worker *worker, uint64_t current)
{
    struct intake *intake = &worker->intake;

    while (intake->queued != NULL &&
           intake->bytes <
               buffer_budget_bytes(worker->env) + intake->overdue_bytes) {
        struct upload *upload = intake->queued;
        struct session *session = upload->session;

        intake->queued = upload->next;
        session->is_queued = false;
        upload->command = session->client.commands;
        upload->admitted_ms = worker->env->now_ms;
        count(intake, upload, weight(worker, session), false);
        if (session->client.id != current) worker_wake(worker, session);
    }
}

void
intake_forget(struct worker *worker, struct session *session)
{
    if (session->upload == NULL) return;
    count(&worker->intake, session->upload, 0, false);
    unlink_upload(&worker->intake, session->upload);
    mem_free(session->upload);
    session->upload = NULL;
    session->is_queued = false;
    admit(worker, session->client.id);
}

/* With `has_more`, the bytes are replies that wait for a slow reader. */
void
intake_update(struct worker *worker, struct session *session)
{
    struct upload *upload = session->upload;

    if (upload != NULL && !session->has_more &&
        session->client.op_bytes < upload->op_bytes)
        worker->intake.answered_ms = worker->env->now_ms;
    if (request_bytes(session) >= BUFFER_BUDGET_FROM) {
        if (upload == NULL || (!session->is_queued &&
                               upload->command != session->client.commands))
            enqueue(&worker->intake, session);
    } else if (session->client.op_bytes < BUFFER_BUDGET_FROM) {
        intake_forget(worker, session);
    }
    upload = session->upload;
    if (upload == NULL) return;
    count(&worker->intake, upload, weight(worker, session),
          session->has_more || (upload->is_overdue &&
                                upload->op_bytes == session->client.op_bytes));
    upload->op_bytes = session->client.op_bytes;
    admit(worker, session->client.id);
}

/* A ring that still answers is only slow, and more requests would not help. */
static bool
is_late(const struct intake *intake, const struct upload *upload,
        int64_t now_ms)
{
    int64_t age_ms = now_ms - upload->admitted_ms;

    if (upload->is_overdue) return true;
    if (upload->op_bytes == 0) return age_ms >= RECEIVING_MS;
    return age_ms >= RUNNING_MS && now_ms - intake->answered_ms >= RUNNING_MS;
}

/* A client that has been read from since its admission, but not lately, has
 * an empty socket. Waiting for it would leave the worker idle. */
void
intake_turn_end(struct worker *worker)
{
    struct intake *intake = &worker->intake;

    for (struct upload *at = intake->first; at != intake->queued;
         at = at->next) {
        int64_t last_ms = at->session->client.last_ms;

        if (at->op_bytes == 0 && last_ms >= at->admitted_ms &&
            worker->env->now_ms - last_ms >= SILENT_MS)
            count(intake, at, at->bytes, true);
    }
    admit(worker, UINT64_MAX);
}

void
intake_tick(struct worker *worker)
{
    struct intake *intake = &worker->intake;
    int64_t now_ms = worker->env->now_ms;

    for (struct upload *at = intake->first; at != NULL; at = at->next) {
        struct client *client = &at->session->client;

        if (at->session->is_queued) client->last_ms = now_ms; /* not idle */
        count(intake, at, at->bytes, is_late(intake, at, now_ms));
    }
    admit(worker, UINT64_MAX);
}
