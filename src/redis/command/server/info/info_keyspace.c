/*
 * The query's context is, in each view:
 *
 *     node   bitmap | bytes text before the lines | text after
 *     ring   bytes text before | bytes text after | bytes answer ...
 *
 * Some clients begin each connection with a plain INFO, and serverless programs
 * connect for each request. So that they do not load every node, such an INFO
 * repeats recent lines once its worker has asked often enough.
 */
#include "redis/command/server/info/info_keyspace.h"

#include "bus/wire.h"
#include "redis/command/server/info/key_census.h"
#include "redis/command/server/ring/view.h"

#include <inttypes.h>

enum {
    BITMAP_BYTES = STORE_DBS / 8,
    /* Health checks send INFO, and each key has further owners to ask. */
    TIMEOUT_MS = 200,
    GREETING_COMMANDS = 8, /* AUTH, SELECT and the like come first */
    GREETING_MS = 1000,
    PERIOD_MS = 100,
    PERIOD_QUERIES = 4,
};

void
info_keyspace_answer(const struct store *store, struct buf *answer)
{
    uint8_t bitmap[BITMAP_BYTES] = {0};

    for (uint32_t db = 0; db < STORE_DBS; db++)
        bitmap[db / 8] |= (uint8_t)((store_count(store, db) > 0) << db % 8);
    buf_must_add(answer, bitmap, sizeof(bitmap));
}

static void
merge(struct buf *context, struct bytes answer)
{
    for (size_t i = 0; i < BITMAP_BYTES && i < answer.size; i++)
        context->data[i] = (char)(context->data[i] | answer.data[i]);
}

static void
reply_lines(struct reply *reply, struct bytes before, struct bytes lines,
            struct bytes after)
{
    struct buf out = {0};

    wire_put_raw(&out, before);
    wire_put_raw(&out, lines);
    wire_put_raw(&out, after);
    reply_verbatim(reply, "txt", buf_bytes(&out));
    buf_deinit(&out);
}

/* This changes when a database is flushed, or gets its first key here. */
static uint64_t
databases_in_use(const struct store *store)
{
    uint64_t hash = 0;

    for (uint32_t db = 0; db < store_db_end(store); db++)
        hash = hash * 31 + (store_count(store, db) > 0);
    return hash;
}

static bool
may_repeat(const struct cmd_call *call, const struct keyspace_lines *recent)
{
    const struct cmd_env *env = call->env;

    return call->arg_count == 1 && !call->is_in_exec &&
           call->client->commands <= GREETING_COMMANDS &&
           env->now_ms - call->client->created_ms < GREETING_MS &&
           recent->queries >= PERIOD_QUERIES &&
           env->now_ms < recent->until_ms &&
           recent->databases == databases_in_use(env->shared->store);
}

/* Count a query that has ended. Return the emptied buffer for its lines. */
static struct buf *
note_query(struct cmd_env *env, bool is_ring)
{
    struct keyspace_lines *recent = &env->keyspace_lines[is_ring];

    if (env->now_ms >= recent->until_ms) {
        recent->until_ms = env->now_ms + PERIOD_MS;
        recent->queries = 0;
    }
    recent->queries++;
    recent->databases = databases_in_use(env->shared->store);
    recent->text.used = 0;
    return &recent->text;
}

static void
print_node(const struct store *store, struct bytes context, struct buf *lines,
           struct reply *reply)
{
    struct wire_reader texts = wire_reader(
        bytes_of(context.data + BITMAP_BYTES, context.size - BITMAP_BYTES));
    struct bytes before = wire_bytes(&texts);

    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (!((uint8_t)context.data[db / 8] >> db % 8 & 1)) continue;
        buf_must_printf(
            lines, "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=0\r\n",
            db, store_count(store, db), store_count_expires(store, db));
    }
    reply_lines(reply, before, buf_bytes(lines), wire_rest(&texts));
}

static void
finish(struct cmd_env *env, struct bytes context, uint64_t sum,
       struct reply *reply)
{
    (void)sum;
    print_node(env->shared->store, context, note_query(env, false), reply);
}

static void
print_ring(const struct store *store, struct bytes context, struct buf *lines,
           struct reply *reply)
{
    struct wire_reader reader = wire_reader(context);
    struct bytes before = wire_bytes(&reader), after = wire_bytes(&reader);

    key_census_print(wire_rest(&reader), store_slot_count(store), lines);
    reply_lines(reply, before, buf_bytes(lines), after);
}

static void
finish_ring(struct cmd_env *env, struct bytes context, uint64_t sum,
            struct reply *reply)
{
    (void)sum;
    print_ring(env->shared->store, context, note_query(env, true), reply);
}

static void
reply_ring(struct cmd_call *call, struct bytes text, size_t at)
{
    struct buf context = {0}, own = {0};
    bool is_complete = key_census_answer(call->env, true, &own);

    wire_put_bytes(&context, bytes_of(text.data, at));
    wire_put_bytes(&context, bytes_of(text.data + at, text.size - at));
    wire_put_bytes(&context, buf_bytes(&own));
    if (is_complete) {
        own.used = 0;
        print_ring(call->env->shared->store, buf_bytes(&context), &own,
                   call->reply);
    } else {
        call->env->shared->host->ask_peers(
            call, &(struct peer_query){.topic = TOPIC_KEY_CENSUS,
                                       .stays_local = true,
                                       .timeout_ms = TIMEOUT_MS,
                                       .merge = wire_put_bytes,
                                       .finish = finish_ring,
                                       .context = buf_bytes(&context)});
    }
    buf_deinit(&context);
    buf_deinit(&own);
}

void
info_keyspace_reply(struct cmd_call *call, struct bytes text, size_t at)
{
    struct cmd_env *env = call->env;
    bool is_ring = !call->is_in_exec && view_is_ring(env->shared, call->client);
    const struct keyspace_lines *recent = &env->keyspace_lines[is_ring];
    struct buf context = {0}, lines = {0};

    if (may_repeat(call, recent)) {
        reply_lines(call->reply, bytes_of(text.data, at),
                    buf_bytes(&recent->text),
                    bytes_of(text.data + at, text.size - at));
        return;
    }
    if (is_ring) {
        reply_ring(call, text, at);
        return;
    }
    info_keyspace_answer(env->shared->store, &context);
    wire_put_bytes(&context, bytes_of(text.data, at));
    wire_put_raw(&context, bytes_of(text.data + at, text.size - at));
    if (env->router == NULL || call->is_in_exec ||
        (call->client->flags & CLIENT_PROXY) || call->client->id == 0) {
        print_node(env->shared->store, buf_bytes(&context), &lines,
                   call->reply);
    } else {
        env->shared->host->ask_peers(
            call, &(struct peer_query){.topic = TOPIC_DATABASES,
                                       .stays_local = true,
                                       .timeout_ms = TIMEOUT_MS,
                                       .merge = merge,
                                       .finish = finish,
                                       .context = buf_bytes(&context)});
    }
    buf_deinit(&context);
    buf_deinit(&lines);
}
