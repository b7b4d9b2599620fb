#include "node/direct_set.h"

#include "base/err.h"
#include "base/memory.h"
#include "redis/command/received_args.h"
#include "storage/store/large_values.h"

enum {
    VALUE_MAX = 8 << 20, /* it is allocated before it has arrived */
    HEAD_BYTES = 4096,   /* of a request, that have to arrive before that */
    TAIL_BYTES = 128,    /* received together with the value's end */
};

struct direct_set {
    struct large_offer offer; /* in a ring, it has no object */
    struct received_args args;
    size_t at; /* of the value in its request */
};

/* Return true if the parser waits for the value of a SET. Options come after
 * the value, so *has_expiry is a guess. A wrong one costs a copy. */
static bool
awaits_value(const struct resp_parser *parser, const char *request,
             bool *has_expiry)
{
    struct bytes name;

    if (parser->arg_count < 2) return false;
    name = resp_parser_partial_arg(parser, request, 0);
    *has_expiry = parser->arg_count == 3 || parser->args_left > 2;
    if (parser->arg_count == 2) return bytes_is_nocase(name, "set");
    return parser->arg_count == 3 &&
           (bytes_is_nocase(name, "setex") || bytes_is_nocase(name, "psetex"));
}

static bool
offer_args(struct direct_set *set, const struct resp_parser *parser,
           const char *request)
{
    struct bytes earlier[3];
    size_t size = (size_t)parser->bulk_left;
    const struct buf *wire = &set->args.wire;

    ASSERT(parser->arg_count <= ARRAY_LEN(earlier));
    for (uint32_t i = 0; i < parser->arg_count; i++)
        earlier[i] = resp_parser_partial_arg(parser, request, i);
    set->offer.value =
        received_args_init(&set->args, earlier, parser->arg_count, size);
    set->offer.size = size;
    set->offer.room = size + wire->room - wire->used;
    return set->offer.value != NULL;
}

static void
begin(struct session *session, struct cmd_env *env)
{
    const struct resp_parser *parser = &session->parser;
    struct bytes request = buf_rest(&session->query, session->query_at);
    size_t size = (size_t)parser->bulk_left,
           arrived = request.size - parser->at;
    struct direct_set set = {.at = parser->at};
    bool has_expiry;

    if (!parser->is_trusted || session->is_stalled ||
        request.size < HEAD_BYTES || size > VALUE_MAX || arrived >= size ||
        !session_may_read(session) ||
        resp_parser_wants(parser) > env->limits.query_bytes ||
        atomic_load(&env->shared->is_loading) ||
        !awaits_value(parser, request.data, &has_expiry) ||
        !(env->router != NULL
              ? offer_args(&set, parser, request.data)
              : large_values_offer(env->shared->store, parser->args[1].size,
                                   size, has_expiry, &set.offer)))
        return;
    large_values_receive(&set.offer, bytes_of(request.data + set.at, arrived));
    session->query.used -= arrived;
    session->direct_set = mem_must(sizeof(set));
    *session->direct_set = set;
    metric_add(&env->metrics.client_buffers_bytes, size);
    session->footprint.direct_bytes = size;
    footprint_count(session, env);
}

char *
direct_set_room(struct session *session, struct cmd_env *env, size_t *room)
{
    const struct direct_set *set;

    if (session->direct_set == NULL &&
        session->parser.bulk_left >= LARGE_VALUE_BYTES)
        begin(session, env);
    set = session->direct_set;
    if (set != NULL && set->offer.received < set->offer.size) {
        *room = min_u64(set->offer.room, set->offer.size + TAIL_BYTES) -
                set->offer.received;
        *room = min_u64(*room, SESSION_ROOM_MAX);
        return set->offer.value + set->offer.received;
    }
    /* Another one is likely, and what arrives with its head must be copied. */
    if (UNLIKELY(session->was_direct)) *room = HEAD_BYTES;
    return session_room(session, env, room);
}

static void
put_back(struct session *session, const struct direct_set *set)
{
    struct buf *query = &session->query;
    size_t at = session->query_at + set->at;

    if (buf_reserve(query, set->offer.received) != ERR_OK) {
        session->client.flags |= CLIENT_KILLED;
        return;
    }
    memmove(query->data + at + set->offer.received, query->data + at,
            query->used - at);
    memcpy(query->data + at, set->offer.value, set->offer.received);
    query->used += set->offer.received;
    resp_parser_restart(&session->parser);
}

/* Return how many of the bytes belong to the value. */
static size_t
receive(struct session *session, const char *data, size_t size)
{
    struct direct_set *set = session->direct_set;

    size = min_u64(size, set->offer.size - set->offer.received);
    large_values_receive(&set->offer, bytes_of(data, size));
    session->client.net_in += size;
    if (set->offer.received == set->offer.size) {
        resp_parser_supply(&session->parser, set->offer.value);
        session->supplied_bytes = set->offer.size;
    }
    return size;
}

void
direct_set_input(struct session *session, struct cmd_env *env,
                 struct reply *reply, const char *data, size_t size)
{
    struct direct_set *set = session->direct_set;

    /* session_keep_input() has put the rest of the value into the query. */
    if (size == 0 && set->offer.received < set->offer.size &&
        session->query.used > session->query_at + set->at) {
        put_back(session, set);
        direct_set_end(session, env);
        session_input(session, env, reply, NULL, 0);
        return;
    }
    if (size > 0 && set->offer.received < set->offer.size) {
        size_t taken = receive(session, data, size);

        session->client.last_ms = env->now_ms;
        data += taken;
        size -= taken;
    }
    env->received = &set->args;
    session_input(session, env, reply, data, size);
    env->received = NULL;
    if (set->offer.received < set->offer.size) return;
    if (session->supplied_bytes > 0 && session->query.used > 0) {
        if (!session->is_stalled) return; /* its end has not arrived */
        put_back(session, set);
    }
    direct_set_end(session, env);
}

void
direct_set_end(struct session *session, struct cmd_env *env)
{
    struct direct_set *set = session->direct_set;

    if (set == NULL) return;
    metric_add(&env->metrics.client_buffers_bytes, 0 - set->offer.size);
    buf_deinit(&set->args.wire);
    if (set->offer.object != NULL)
        large_values_unpin(env->shared->store, set->offer.object);
    mem_free(set);
    session->direct_set = NULL;
    session->footprint.direct_bytes = 0;
    session->supplied_bytes = 0;
    session->was_direct = true;
}
