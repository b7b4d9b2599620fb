/*
 * CLIENT LIST, INFO, KILL and UNBLOCK over the clients of all workers.
 *
 * A job visits each worker once and comes back:
 *
 *     origin --> origin+1 --> ... --> origin-1 --> origin: session_finish
 *
 * The client that asked waits meanwhile (CLIENT_WAITING); if it is gone when
 * the job returns, the answer is dropped. With one worker, and inside EXEC
 * (which must not wait), only the worker's own clients are asked, at once.
 * A job for a relayed command (view/part.h) ends with a letter instead.
 */
#include "node/admin/clients.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/memory.h"
#include "coord/coord.h"
#include "node/inside.h"
#include "node/services/blocked/blocked.h"
#include "redis/command/server/connection/client_filter.h"
#include "redis/command/server/connection/client_line.h"
#include "redis/command/server/ring/view_merge.h"
#include "redis/resp/reply_limit.h"

#include <stdlib.h>

enum { IDS_FEW = 64 };

/* A client may connect before its node has joined and got a number. Its id then
 * has this bit, and random ones that set it apart from other nodes' clients. */
enum { EARLY_BIT = HUB_CLIENT_ID_BITS - 1, EARLY_RANDOM_BITS = 20 };

uint64_t
clients_id_prefix(struct worker *worker)
{
    uint64_t node = atomic_load(&worker->node->own_number), random;

    if (node > 0) return (node - 1) << HUB_CLIENT_ID_BITS;
    if (worker->bus == NULL || worker->bus->seed_count == 0) return 0;
    random = hash_mix(worker->env->rng.state, 0) >> (64 - EARLY_RANDOM_BITS);
    return UINT64_C(1) << EARLY_BIT | random << (EARLY_BIT - EARLY_RANDOM_BITS);
}

bool
clients_may_be_at(const struct client_query *query, uint16_t node)
{
    for (uint32_t i = 0; i < query->id_count; i++) {
        if ((query->ids[i] >> HUB_CLIENT_ID_BITS) + 1 == node ||
            query->ids[i] >> EARLY_BIT == 1)
            return true;
    }
    return query->id_count == 0;
}

struct session *
clients_find(const struct worker *worker, uint64_t id)
{
    struct session *session = worker->first;

    while (session != NULL && session->client.id != id)
        session = session->next;
    return session;
}

/* Many ids of a list are picked from all lines at the end: sort_lines(). */
static bool
has_id(const struct client_query *query, uint64_t id)
{
    uint32_t i;

    if (!query->is_kill && query->id_count > IDS_FEW) return true;
    for (i = 0; i < query->id_count; i++) {
        if (query->ids[i] == id) return true;
    }
    return false;
}

static bool
matches(const struct clients_job *job, const struct client *client,
        int64_t now_ms)
{
    const struct client_query *query = &job->query;

    if (client->flags & CLIENT_KILLED) return false;
    if (query->ids != NULL && !has_id(query, client->id)) return false;
    if (!client_filters_pass(query->tests, client, now_ms)) return false;
    return !query->skip_me || client->id != job->client_id;
}

/* Names are as long as clients like: what no reply may hold isn't gathered. */
static bool
is_over_limit(const struct worker *worker, struct clients_job *job)
{
    uint64_t most = worker->env->limits.out_normal.hard_bytes;

    if (most > 0 && job->lines.used > most) job->is_too_much = true;
    return job->is_too_much;
}

/* One worker's share of the job. */
static void
visit(struct worker *worker, struct clients_job *job)
{
    struct session *session;

    for (session = worker->first; session != NULL; session = session->next) {
        struct client *client = &session->client;

        if (job->query.counts_writers) {
            job->count +=
                worker->env->shared->pause_until_ms > worker->env->now_ms &&
                coord_is_writing(client);
            continue;
        }
        if (!matches(job, client, worker->env->now_ms)) continue;
        if (job->query.is_old_style && job->count > 0) return;
        if (!job->query.is_kill) {
            if (is_over_limit(worker, job)) return;
            client_line(client, worker->env->now_ms, &job->lines);
            buf_must_add(&job->lines, "\n", 1);
            continue;
        }
        if (job->query.unblock != UNBLOCK_NONE) {
            job->count +=
                blocked_unblock(session, job->query.unblock == UNBLOCK_ERROR);
            continue;
        }
        job->count++;
        if (client->id == job->client_id) {
            job->kills_asker = true;
            /* A relayed job's answer is only a count. */
            if (job->letter.used > 0) client->flags |= CLIENT_CLOSE;
        } else {
            client->flags |= CLIENT_KILLED;
            worker_wake(worker, session);
        }
    }
}

struct line {
    uint64_t id;
    struct bytes text; /* with its line feed */
};

struct lines {
    struct line *line; /* owned; into the text they were found in */
    size_t count;
};

static int
compare_lines(const void *a, const void *b)
{
    const struct line *x = a, *y = b;

    return x->id < y->id ? -1 : x->id > y->id;
}

/* The line may be another node's, so nothing is read beyond its end. */
static uint64_t
id_of_line(const char *from, const char *end)
{
    uint64_t id = 0;

    for (; from < end && *from != ' '; from++) {
        if (*from >= '0' && *from <= '9')
            id = id * 10 + (uint64_t)(*from - '0');
    }
    return id;
}

static struct lines
find_lines(const struct buf *text)
{
    struct lines lines = {NULL, 0};
    size_t at = 0;

    while (at < text->used) {
        const char *from = text->data + at;
        const char *end = memchr(from, '\n', text->used - at);
        size_t count = lines.count++;

        ASSERT(end != NULL);
        if ((count & (count + 1)) == 0) {
            lines.line =
                mem_must_array(lines.line, count * 2 + 2, sizeof(*lines.line));
        }
        lines.line[count] =
            (struct line){.id = id_of_line(from, end),
                          .text = bytes_of(from, (size_t)(end - from) + 1)};
        at += (size_t)(end - from) + 1;
    }
    return lines;
}

/* As the ids were given. */
static void
add_lines(const struct client_query *query, const struct lines *lines,
          uint64_t most, struct buf *out)
{
    uint32_t i;

    for (i = 0; i < query->id_count && out->used <= most; i++) {
        struct line wanted = {.id = query->ids[i]};
        const struct line *line = bsearch(&wanted, lines->line, lines->count,
                                          sizeof(wanted), compare_lines);

        if (line == NULL) continue;
        if (buf_add(out, line->text.data, line->text.size) != ERR_OK) return;
    }
}

/* From here on a reply is too long for any client: it need not be whole. */
static uint64_t
lines_most(const struct worker *worker)
{
    uint64_t hard_bytes = worker->env->limits.out_normal.hard_bytes;

    return hard_bytes > 0 ? hard_bytes + 2 * SESSION_TURN_MAX : SIZE_MAX;
}

/* By id, as if all were one worker's; or as the ids were given, a client twice
 * if its id is. What is longer than `most` is cut: it would never be sent. */
static void
sort_lines(struct clients_job *job, uint64_t most)
{
    const struct client_query *query = &job->query;
    struct lines lines = find_lines(&job->lines);
    struct buf sorted = {0};
    size_t i;

    if (lines.count > 1)
        qsort(lines.line, lines.count, sizeof(*lines.line), compare_lines);
    for (i = 0; query->ids == NULL && i < lines.count; i++) {
        buf_must_add(&sorted, lines.line[i].text.data, lines.line[i].text.size);
    }
    if (query->ids != NULL && lines.count > 0) {
        add_lines(query, &lines, most, &sorted);
    }
    mem_free(lines.line);
    buf_deinit(&job->lines);
    job->lines = sorted;
}

static void
answer(const struct clients_job *job, struct reply *reply)
{
    if (job->is_too_much) {
        reply_error(reply, reply_limit_error(false));
    } else if (!job->query.is_kill && !job->query.counts_writers) {
        reply_verbatim(reply, "txt", buf_bytes(&job->lines));
    } else if (!job->query.is_old_style) {
        reply_int(reply, (int64_t)job->count);
    } else if (job->count > 0) {
        reply_ok(reply);
    } else {
        reply_error(reply, "ERR No such client");
    }
}

/* Copies what the query borrows from the call. */
void
clients_copy_query(struct clients_job *job, const struct client_query *query)
{
    struct client_query *copy = &job->query;

    *copy = *query;
    if (query->ids != NULL) {
        job->ids = mem_must_array(NULL, query->id_count, sizeof(*query->ids));
        memcpy(job->ids, query->ids, query->id_count * sizeof(*query->ids));
        copy->ids = job->ids;
    }
    if (query->tests.size > 0) {
        job->texts = mem_must_text(query->tests.data, query->tests.size);
        copy->tests.data = job->texts;
    }
}

void
clients_ask(struct cmd_call *call, const struct client_query *query)
{
    struct worker *worker = worker_of_call(call);

    if (worker->node->worker_count == 1 || call->is_in_exec) {
        struct clients_job job = {.query = *query,
                                  .client_id = call->client->id};

        visit(worker, &job);
        sort_lines(&job, lines_most(worker));
        answer(&job, call->reply);
        if (job.kills_asker) call->client->flags |= CLIENT_CLOSE;
        clients_job_deinit(&job);
        return;
    }
    clients_ask_for(call, query, (struct mail_address){0}, BYTES_LIT(""));
}

void
clients_ask_for(struct cmd_call *call, const struct client_query *query,
                struct mail_address to, struct bytes letter)
{
    struct worker *worker = worker_of_call(call);
    struct message *message = mem_must_zero(sizeof(*message));

    message->kind = MESSAGE_CLIENTS;
    message->origin = worker->index;
    message->clients.client_id = call->client->id;
    message->clients.to = to;
    wire_put_raw(&message->clients.letter, letter);
    clients_copy_query(&message->clients, query);
    visit(worker, &message->clients);
    call->client->flags |= CLIENT_WAITING;
    inside_post(worker, (worker->index + 1) % worker->node->worker_count,
                message);
}

/* The answer is a count or a bulk string. The client's node sorts the lines. */
static void
send_part(struct worker *worker, struct clients_job *job)
{
    struct reply reply;

    reply_init(&reply);
    reply_raw(&reply, buf_bytes(&job->letter));
    job->query.is_old_style = false;
    answer(job, &reply);
    if (!reply.is_broken)
        (void)mail_send(worker, job->to, MAIL_ANSWER, buf_bytes(&reply.out));
    reply_deinit(&reply);
}

void
clients_merge(const struct worker *worker, struct clients_job *job,
              const struct bytes *parts, uint32_t count, struct reply *reply)
{
    for (uint32_t i = 0; i < count; i++) {
        struct bytes lines = view_merge_string(parts[i]);

        job->count += view_merge_number(parts[i]);
        if (lines.size > 0 && lines.data[lines.size - 1] == '\n')
            wire_put_raw(&job->lines, lines);
    }
    sort_lines(job, lines_most(worker));
    answer(job, reply);
}

/* Back at the origin: the client gets its answer, if it is still there. */
static void
finish(struct worker *worker, struct clients_job *job)
{
    struct session *session = clients_find(worker, job->client_id);
    struct reply reply;

    if (session == NULL || !(session->client.flags & CLIENT_WAITING)) return;
    sort_lines(job, lines_most(worker));
    if (job->kills_asker) session->client.flags |= CLIENT_CLOSE;
    reply_init(&reply);
    reply.proto = session->client.proto;
    answer(job, &reply);
    session_finish(session, worker->env, buf_bytes(&reply.out));
    reply_deinit(&reply);
    worker_wake(worker, session);
}

void
clients_deliver(struct worker *worker, struct message *message)
{
    if (message->origin == worker->index) {
        (message->clients.letter.used > 0 ? send_part
                                          : finish)(worker, &message->clients);
        message_free(message);
        return;
    }
    visit(worker, &message->clients);
    inside_post(worker, (worker->index + 1) % worker->node->worker_count,
                message);
}
