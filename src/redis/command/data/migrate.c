/*
 * MIGRATE is a transaction that runs DUMP, sends RESTORE to the other server,
 * and runs DEL (nested.h). So its keys are leased until the target has
 * answered, and no write to them can be lost. Other slots are not held up.
 */
#include "base/err.h"
#include "base/number.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/exchange.h"
#include "redis/command/txn/nested.h"

enum {
    FIRST_OPTION = 6,
    BATCH_BYTES = 16 << 20, /* of payloads for one connection, plus one more */
    TIMEOUT_MS = 1000,
};

struct request {
    bool copies, replaces;
    uint32_t secret_at, secret_count; /* the arguments of AUTH */
    uint32_t first_key, end_key;
    int64_t port, db, timeout_ms;
};

struct migration {
    struct cmd_call *call;
    struct request request;
    struct buf reply;   /* of a nested command */
    struct reply body;  /* the RESTORE commands of the batch */
    struct buf sent;    /* uint32_t: the argument of each one's key */
    struct reply error; /* the first one */
    bool has_keys, is_abandoned;
};

/* ---- arguments ---- */

/* Return NULL or the error. */
static const char *
parse_options(const struct bytes *args, uint32_t count, struct request *request)
{
    uint32_t at;

    *request = (struct request){.first_key = 3, .end_key = 4};
    for (at = FIRST_OPTION; at < count; at++) {
        uint32_t secrets = bytes_is_nocase(args[at], "auth") +
                           2 * (uint32_t)bytes_is_nocase(args[at], "auth2");

        if (bytes_is_nocase(args[at], "copy")) {
            request->copies = true;
        } else if (bytes_is_nocase(args[at], "replace")) {
            request->replaces = true;
        } else if (secrets > 0 && at + secrets < count) {
            request->secret_at = at + 1;
            request->secret_count = secrets;
            at += secrets;
        } else if (!bytes_is_nocase(args[at], "keys")) {
            return "ERR syntax error";
        } else if (args[3].size > 0) {
            return "ERR When using MIGRATE KEYS option, the key argument must "
                   "be set to the empty string";
        } else {
            request->first_key = at + 1;
            request->end_key = at = count;
        }
    }
    return NULL;
}

static int32_t
find_keys(const struct bytes *args, uint32_t count, uint32_t *at)
{
    struct request request;
    uint32_t i;

    if (count < FIRST_OPTION) return -1;
    (void)parse_options(args, count, &request);
    for (i = request.first_key; i < request.end_key; i++)
        *at++ = i;
    return (int32_t)(request.end_key - request.first_key);
}

static bool
parse_request(struct cmd_call *call, struct request *request)
{
    const char *error = parse_options(call->args, call->arg_count, request);
    struct bytes host = call->args[1];

    if (error != NULL) return arguments_fail(call, error);
    if (!cmd_int_arg(call, 5, &request->timeout_ms) ||
        !cmd_int_arg(call, 4, &request->db) ||
        !arguments_int_between(call, 2, 1, UINT16_MAX, "ERR Invalid port",
                               &request->port))
        return false;
    if (request->timeout_ms <= 0) request->timeout_ms = TIMEOUT_MS;
    if (host.size == 0 || host.size >= EXCHANGE_HOST_ROOM ||
        memchr(host.data, '\0', host.size) != NULL)
        return arguments_fail(call, "ERR Invalid host");
    /* Redis would use TLS. */
    return !settings_int(call->env->shared->settings, SETTING_TLS_CLUSTER) ||
           arguments_fail(call, "ERR MIGRATE cannot use TLS, which tls-cluster "
                                "requires; use kula-ctl export or DUMP");
}

/* ---- the source ---- */

static bool
has_failed(const struct migration *migration)
{
    return migration->is_abandoned || migration->error.errors > 0;
}

/* Run a command on one key. Return its reply, or no bytes after a failure. */
static struct bytes
run_on_key(struct migration *migration, const char *name, uint32_t key_at)
{
    const struct bytes args[] = {bytes_str(name),
                                 migration->call->args[key_at]};
    struct buf *reply = &migration->reply;

    reply->used = 0;
    if (nested_call(migration->call, args, ARRAY_LEN(args), 2, reply) !=
        NESTED_DONE) {
        migration->is_abandoned = true;
    } else if (reply->used > 3 && reply->data[0] != '-') {
        return buf_bytes(reply);
    } else if (!has_failed(migration)) {
        reply_errorf(&migration->error, "%.*s",
                     reply->used > 3 ? (int)reply->used - 3 : 3,
                     reply->used > 3 ? reply->data + 1 : "OOM");
    }
    return BYTES_LIT("");
}

/* Add the key's RESTORE to the batch, unless the key is absent. */
static void
add_key(struct migration *migration, uint32_t at)
{
    struct bytes reply = run_on_key(migration, "pttl", at);
    struct reply *body = &migration->body;
    int64_t ttl_ms;

    if (reply.size == 0 ||
        !number_parse_int(bytes_of(reply.data + 1, reply.size - 3), &ttl_ms) ||
        ttl_ms == -2)
        return;
    reply = run_on_key(migration, "dump", at);
    if (reply.size == 0 || reply.data[1] == '-') return;
    migration->has_keys = true;
    reply_array(body, 4 + migration->request.replaces);
    reply_bulk_str(body, "RESTORE");
    reply_bulk(body, migration->call->args[at]);
    reply_bulk_int(body, ttl_ms < 0 ? 0 : ttl_ms + (ttl_ms == 0));
    reply_raw(body, reply);
    if (migration->request.replaces) reply_bulk_str(body, "REPLACE");
    if (body->is_broken || buf_add(&migration->sent, &at, sizeof(at)) != ERR_OK)
        reply_error(&migration->error, "OOM not enough memory for MIGRATE");
}

/* ---- the target ---- */

static bool
write_greeting(const struct migration *migration,
               struct exchange_commands *greeting)
{
    const struct request *request = &migration->request;
    struct reply out = {.most = SIZE_MAX, .proto = 2};
    uint32_t i;

    if (request->secret_count > 0) {
        reply_array(&out, 1 + request->secret_count);
        reply_bulk_str(&out, "AUTH");
    }
    for (i = 0; i < request->secret_count; i++)
        reply_bulk(&out, migration->call->args[request->secret_at + i]);
    reply_array(&out, 2);
    reply_bulk_str(&out, "SELECT");
    reply_bulk_int(&out, request->db);
    *greeting = (struct exchange_commands){
        out.out, 1 + (uint32_t)(request->secret_count > 0)};
    return !out.is_broken;
}

static void
note_outcome(struct migration *migration, const struct exchange *exchange)
{
    static const char *const errors[] = {
        [EXCHANGE_NO_THREAD] = "ERR MIGRATE cannot open a connection now",
        [EXCHANGE_NO_CONNECTION] =
            "IOERR error or timeout connecting to the client",
        [EXCHANGE_WRITE_FAILED] =
            "IOERR error or timeout writing to target instance",
        [EXCHANGE_READ_FAILED] =
            "IOERR error or timeout reading to target instance"};

    if (has_failed(migration)) return;
    if (errors[exchange->result] != NULL) {
        reply_error(&migration->error, errors[exchange->result]);
    } else if (exchange->result == EXCHANGE_REFUSED ||
               memchr(exchange->successes.data, 0, exchange->successes.used) !=
                   NULL) {
        reply_errorf(&migration->error,
                     "ERR Target instance replied with error: %s",
                     exchange->error);
    }
}

/* Send the batch, and delete the keys that the target has confirmed. */
static void
send_batch(struct migration *migration)
{
    struct cmd_call *call = migration->call;
    const uint32_t *keys = (const void *)migration->sent.data;
    struct exchange exchange = {
        .port = (uint16_t)migration->request.port,
        .timeout_ms = migration->request.timeout_ms,
        .body = {migration->body.out,
                 (uint32_t)(migration->sent.used / sizeof(*keys))},
        .result = EXCHANGE_NO_THREAD};
    size_t i;

    migration->body.out = (struct buf){0};
    migration->sent.used = 0;
    memcpy(exchange.host, call->args[1].data, call->args[1].size);
    if (write_greeting(migration, &exchange.greeting) &&
        !call->env->shared->host->exchange(call, &exchange))
        migration->is_abandoned = true;
    note_outcome(migration, &exchange);
    for (i = 0; i < exchange.successes.used && !migration->request.copies;
         i++) {
        if (exchange.successes.data[i])
            (void)run_on_key(migration, "del", keys[i]);
    }
    exchange_deinit(&exchange);
}

static void
run_migrate(struct cmd_call *call)
{
    struct migration migration = {.call = call,
                                  .body = {.most = SIZE_MAX, .proto = 2},
                                  .error = {.most = SIZE_MAX, .proto = 2}};
    const struct request *request = &migration.request;
    uint32_t at;

    /* A first run under slot locks would only be undone, so it ends here. */
    if (!parse_request(call, &migration.request) ||
        nested_wait(call) != NESTED_DONE)
        return;
    for (at = request->first_key;
         at < request->end_key && !has_failed(&migration); at++) {
        add_key(&migration, at);
        if (!has_failed(&migration) && migration.sent.used > 0 &&
            (migration.body.out.used >= BATCH_BYTES ||
             at + 1 == request->end_key))
            send_batch(&migration);
    }
    if (!has_failed(&migration)) {
        reply_status(call->reply, migration.has_keys ? "OK" : "NOKEY");
    } else if (migration.error.is_broken) {
        data_no_memory(call);
    } else if (!migration.is_abandoned) {
        reply_errorf(call->reply, "%.*s", (int)migration.error.out.used - 3,
                     migration.error.out.data + 1);
    }
    buf_deinit(&migration.reply);
    buf_deinit(&migration.sent);
    reply_deinit(&migration.body);
    reply_deinit(&migration.error);
}

/* clang-format off */
const struct cmd_spec cmd_migrate_table[] = {
    {.name = "migrate", .group = "generic",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_MOVABLEKEYS | CMD_NESTS,
     .key_first = 3, .key_last = 3, .key_step = 1,
     .find_keys = find_keys,
     .run = run_migrate, .acl = "keyspace write slow dangerous",
     .tips = "nondeterministic_output",
     .since = "2.6.0",
     .complexity = "O(N) for values of N bytes",
     .summary = "Moves keys to another server.",
     .syntax = "host port key destination-db timeout [COPY] [REPLACE] [AUTH "
               "password | AUTH2 username password] [KEYS key [key ...]]"},
    {.name = NULL},
};
/* clang-format on */
