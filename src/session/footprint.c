#include "session/footprint.h"

#include "redis/command/container.h"
#include "redis/command/txn/multi.h"
#include "session/session.h"

size_t
footprint_input_bytes(const struct session *session)
{
    return (session->query.used > 0 ? session->query.room : 0) +
           session->footprint.direct_bytes + multi_bytes(&session->client);
}

size_t
footprint_bytes(const struct session *session)
{
    return footprint_input_bytes(session) + session->client.op_bytes +
           (session->out.used > 0 ? session->out.room : 0) +
           session->early_replies.room;
}

/* Return true if the session holds more than before. */
static bool
set_totals(struct session *session, struct cmd_env *env, size_t query_room,
           size_t out_room, size_t queued)
{
    struct client *client = &session->client;
    size_t rooms = client->query_room + client->out_room;
    size_t was_queued = session->footprint.queued_bytes;

    metric_add(&env->metrics.client_buffers_bytes,
               query_room + out_room - rooms);
    metric_add(&env->metrics.clients_queued_bytes, queued - was_queued);
    client->query_room = query_room;
    client->out_room = out_room;
    session->footprint.queued_bytes = queued;
    return query_room + out_room + queued > rooms + was_queued;
}

void
footprint_count(struct session *session, struct cmd_env *env)
{
    struct client *client = &session->client;
    size_t queued =
        client->op_bytes + multi_bytes(client) + session->early_replies.room;
    bool has_grown =
        set_totals(session, env, session->query.room, session->out.room,
                   queued >= FOOTPRINT_LEAST ? queued : 0);

    cmd_env_note_buffers(env, client->query_room, client->out_room);
    env->shared->host->buffers_changed(env, client, has_grown);
}

void
footprint_forget(struct session *session, struct cmd_env *env)
{
    (void)set_totals(session, env, 0, 0, 0);
}

void
footprint_note_push(struct session *session, size_t bytes)
{
    session->footprint.pushed_end =
        session->client.net_out + footprint_pushed_bytes(session) + bytes;
}

uint64_t
footprint_pushed_bytes(const struct session *session)
{
    uint64_t end = session->footprint.pushed_end;

    return end - min_u64(end, session->client.net_out);
}

bool
footprint_gets_pushes(const struct session *session)
{
    return (session->client.flags & (CLIENT_SUBSCRIBED | CLIENT_MONITOR)) ||
           footprint_pushed_bytes(session) >= FOOTPRINT_LEAST;
}

void
footprint_note_over_limit(struct session *session, struct cmd_env *env)
{
    session->footprint.close = FOOTPRINT_OVER_LIMIT;
    metric_add(&env->metrics.output_limit_disconnections, 1);
}

void
footprint_evict(struct session *session, struct cmd_env *env)
{
    session->footprint.close = FOOTPRINT_OVER_BUDGET;
    session->client.flags |= CLIENT_KILLED;
    session->wants_more = false;
    buf_deinit(&session->out);
    session->out_at = 0;
    (void)set_totals(session, env, session->query.room, 0, 0);
    metric_add(&env->metrics.evicted_clients, 1);
}

/* ---- one request ---- */

static bool
awaits_rest_of_set(const struct resp_parser *parser, const char *request)
{
    struct bytes name;

    if (parser->args_left <= 0 || parser->arg_count == 0) return false;
    name = resp_parser_partial_arg(parser, request, 0);
    return bytes_is_nocase(name, "set") || bytes_is_nocase(name, "setex") ||
           bytes_is_nocase(name, "psetex");
}

/* A stalled pipeline has a limit of its own: cmd_limits.ahead_bytes. */
static bool
is_too_large(const struct session *session, const struct cmd_env *env,
             const char *data, size_t total)
{
    const struct buf *query = &session->query;
    uint64_t bytes = max_u64(total, resp_parser_wants(&session->parser));

    if (total > env->limits.query_bytes) return true;
    if (bytes <= CONTAINER_LARGE || session->is_stalled ||
        session->direct_set != NULL)
        return false;
    if (query->used > session->query_at) data = query->data + session->query_at;
    /* Other commands can need one more copy, as for a script's arguments. */
    if (!awaits_rest_of_set(&session->parser, data)) bytes += bytes / 3;
    return !container_may_receive(env, bytes, query->room);
}

/* The second text does not name the directive, because setting it would turn
 * the check of memory off. */
const char *
footprint_input_error(const struct session *session, const struct cmd_env *env,
                      const char *data, size_t total)
{
    const struct settings *settings = env->shared->settings;

    if (!is_too_large(session, env, data, total)) return NULL;
    return (int64_t)total >
                   settings_int(settings, SETTING_CLIENT_QUERY_BUFFER_LIMIT)
               ? "ERR the request is larger than client-query-buffer-limit; "
                 "send less at once or raise the limit"
               : "ERR the request is larger than the free memory allows; "
                 "send less at once or add memory";
}

/* Short arguments, such as SET's options, may still be missing. */
bool
footprint_has_large_request(const struct session *session)
{
    size_t wants = resp_parser_wants(&session->parser);

    if (session->supplied_bytes > 0)
        return session->supplied_bytes > CONTAINER_LARGE;
    return wants > CONTAINER_LARGE && session->direct_set == NULL &&
           session->query.used - session->query_at >= wants;
}
