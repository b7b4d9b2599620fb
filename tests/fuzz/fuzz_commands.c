/*
 * Every row of the command table must answer each request with one well-formed
 * reply. An input is a recipe that is applied to all rows:
 *
 *     mode | one byte for each argument
 *
 * The mode selects the protocol, and whether the command runs directly, in
 * MULTI or in a script. An argument's byte selects a key, a value or a keyword
 * of the row's synopsis. Every prefix of the arguments is sent. The same is
 * done with the commands of the Sentinel port.
 */
#include "base/err.h"
#include "base/ticks.h"
#include "node/inside.h"
#include "node/services/sentinel/sentinel_host.h"
#include "redis/resp/count.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ARGS_MAX = 12, KEYWORDS_MAX = 64, FIRST_KEYWORD = 128 };
enum route { DIRECT, IN_MULTI, IN_SCRIPT, ROUTES };

/* A corpus file names these by the characters from '0' on. */
static const char *const words[] = {
    "0",
    "1",
    "2",
    "3",
    "-1",
    "1.5",
    "100",
    "",
    "*",
    "+",
    "-",
    "$",
    ">",
    "(1",
    "[a",
    "1-1",
    "m",
    "string",
    "hash",
    "list",
    "set",
    "zset",
    "stream",
    "absent",
    "group",
    "a",
    "left",
    "inf",
    "nan",
    "eval",
    "fcall",
    "get",
    "return 1",
    "a\r\nb",
    "u8",
    "9223372036854775807",
    "-9223372036854775808",
    "json",
    "bloom",
    "$..*",
    "{\"a\":[\"b\"]}",
    "\"text\"",
    "0.1",
};

static const char fixtures[] =
    "DEL string hash list set zset stream json bloom absent\r\n"
    "SET string 10\r\nHSET hash a 1\r\nRPUSH list a b\r\nSADD set a b\r\n"
    "ZADD zset 1 a 2 b\r\nXADD stream 1-1 a 1\r\n"
    "JSON.SET json $ '{\"a\":[1,{\"m\":true}],\"m\":\"s\"}'\r\nBF.ADD bloom "
    "a\r\n"
    "XGROUP CREATE stream group 0\r\n";

struct rig {
    struct settings *settings;
    struct node *node;
    struct worker *worker;
    struct session *session;
    struct buf heard;
    int64_t now_ms;
    bool is_sentinel; /* the port that it connects to */
};

static bool
post(void *self, uint32_t from, uint32_t to, struct message *message)
{
    (void)from;
    worker_deliver(node_worker(((struct rig *)self)->node, to), message);
    return true;
}

static void
wake(void *self, uint32_t worker, struct session *session)
{
    (void)self, (void)worker, (void)session;
}

static void
shut_down(void *self)
{
    (void)self;
}

static const char *
rewrite(void *self)
{
    (void)self;
    return NULL;
}

static void
changed(void *self, enum setting id)
{
    (void)self, (void)id;
}

static void
next_turn(struct rig *rig)
{
    rig->now_ms++;
    worker_turn(rig->worker, rig->now_ms,
                (uint64_t)(INT64_C(1795269600000) + rig->now_ms) * 1000);
}

static void
rig_init(struct rig *rig)
{
    struct node_config config = {
        .worker_count = 1,
        .settings = settings_new(),
        .store = {.slot_count = SLOT_COUNT, .node = 1, .wall_ms = 1},
        .effects = {.post = post,
                    .wake = wake,
                    .shutdown = shut_down,
                    .config_rewrite = rewrite,
                    .config_changed = changed,
                    .self = rig},
    };
    char why[SETTING_WHY_BYTES];

    ticks_off = true;
    if (settings_set(config.settings, SETTING_SENTINEL_PORT,
                     &BYTES_LIT("26379"), 1, why) != ERR_OK)
        abort();
    settings_freeze(config.settings);
    *rig = (struct rig){.settings = config.settings};
    rig->node = node_new(&config);
    rig->worker = node_worker(rig->node, 0);
    next_turn(rig);
}

static void
reconnect(struct rig *rig)
{
    const struct open_info info = {.is_sentinel = rig->is_sentinel,
                                   .is_loopback = true,
                                   .address = "a:1",
                                   .local_address = "b:1"};
    const char *refusal;

    if (rig->session != NULL) worker_close(rig->worker, rig->session);
    atomic_store(&rig->worker->env->shared->pause_until_ms, 0);
    rig->session = worker_open(rig->worker, &info, &refusal);
}

static void
collect(struct rig *rig)
{
    struct bytes pieces[2];
    uint32_t count = worker_output(rig->worker, rig->session, pieces), i;
    size_t before = rig->heard.used;

    for (i = 0; i < count; i++)
        buf_must_add(&rig->heard, pieces[i].data, pieces[i].size);
    worker_sent(rig->worker, rig->session, rig->heard.used - before);
}

/* Return the number of replies. */
static int64_t
exchange(struct rig *rig, struct bytes request)
{
    int turns;

    rig->heard.used = 0;
    worker_input(rig->worker, rig->session, request.data, request.size);
    collect(rig);
    for (turns = 0; turns < 100 && session_is_awaiting(rig->session); turns++) {
        worker_turn_end(rig->worker);
        next_turn(rig);
        collect(rig);
    }
    return resp_count(buf_bytes(&rig->heard));
}

static uint32_t
list_keywords(const struct cmd_spec *spec, struct bytes *keywords)
{
    const char *at = spec->syntax != NULL ? spec->syntax : "";
    uint32_t count = 0;

    while (*at != '\0' && count < KEYWORDS_MAX) {
        size_t size = strspn(at, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-");

        if (size > 1) keywords[count++] = bytes_of(at, size);
        at += size > 0 ? size : 1;
    }
    return count;
}

static void
put_request(struct reply *out, const struct cmd_spec *spec, struct bytes recipe,
            enum route route)
{
    const char *bar = strchr(spec->name, '|');
    struct bytes keywords[KEYWORDS_MAX];
    uint32_t keyword_count = list_keywords(spec, keywords);
    size_t i;

    reply_array(out, (int64_t)recipe.size + 1 + (bar != NULL) +
                         (route == IN_SCRIPT ? 3 : 0));
    if (route == IN_SCRIPT) {
        reply_bulk_str(out, "EVAL");
        reply_bulk_str(out, "return redis.pcall(unpack(ARGV))");
        reply_bulk_str(out, "0");
    }
    reply_bulk(out, bytes_of(spec->name, strcspn(spec->name, "|")));
    if (bar != NULL) reply_bulk_str(out, bar + 1);
    for (i = 0; i < recipe.size; i++) {
        uint8_t choice = (uint8_t)recipe.data[i];

        if (choice >= FIRST_KEYWORD && keyword_count > 0) {
            reply_bulk(out, keywords[(choice - FIRST_KEYWORD) % keyword_count]);
        } else {
            reply_bulk_str(out,
                           words[(uint8_t)(choice - '0') % ARRAY_LEN(words)]);
        }
    }
}

static bool
is_named(const struct cmd_spec *spec, const char *name)
{
    return strcmp(spec->name, name) == 0;
}

static bool
is_right(const struct rig *rig, const struct cmd_spec *spec, int64_t count)
{
    const uint32_t silent =
        CLIENT_BLOCKED | CLIENT_KILLED | CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP;

    if (count == 0)
        return (rig->session->client.flags & silent) ||
               is_named(spec, "shutdown");
    return count == 1 ||
           (count > 1 && (strstr(spec->name, "subscribe") != NULL ||
                          is_named(spec, "monitor")));
}

static void
try_request(struct rig *rig, const struct cmd_spec *spec, uint8_t mode,
            struct bytes recipe)
{
    enum route route = (enum route)(mode % ROUTES);
    struct reply request;
    int64_t count;

    reconnect(rig);
    if (mode / ROUTES % 2) (void)exchange(rig, BYTES_LIT("HELLO 3\r\n"));
    if (route == IN_MULTI) (void)exchange(rig, BYTES_LIT("MULTI\r\n"));
    reply_init(&request);
    put_request(&request, spec, recipe, route);
    count = exchange(rig, buf_bytes(&request.out));
    if (count == 1 && (rig->session->client.flags & CLIENT_MULTI) &&
        !(rig->session->client.flags & CLIENT_CLOSE))
        count = exchange(rig, BYTES_LIT("EXEC\r\n"));
    if (!is_right(rig, spec, count)) {
        fprintf(stderr, "mode %u: %lld replies to\n%.*s\n%.*s\n", mode,
                (long long)count, (int)request.out.used, request.out.data,
                (int)rig->heard.used, rig->heard.data);
        abort();
    }
    reply_deinit(&request);
}

static void
try_row(struct rig *rig, const struct cmd_spec *spec, uint8_t mode,
        struct bytes recipe)
{
    uint32_t name_words = spec->parent != NULL ? 2 : 1, size;

    if (spec->flags & CMD_WRITE) {
        reconnect(rig);
        (void)exchange(rig, BYTES_LIT(fixtures));
    }
    for (size = 0; size <= recipe.size; size++) {
        if (size == recipe.size || cmd_has_arity(spec, name_words + size))
            try_request(rig, spec, mode, bytes_of(recipe.data, size));
    }
}

static void
try_sentinel(struct rig *rig, uint8_t mode, struct bytes recipe)
{
    static const char *const names[] = {
        "auth",
        "client|setname",
        "hello",
        "info",
        "ping",
        "psubscribe",
        "punsubscribe",
        "role",
        "sentinel",
        "sentinel|ckquorum",
        "sentinel|get-master-addr-by-name",
        "sentinel|help",
        "sentinel|master",
        "sentinel|masters",
        "sentinel|myid",
        "sentinel|replicas",
        "sentinel|sentinels",
        "subscribe",
        "unsubscribe",
    };
    size_t i, size;

    failover_host_service.tick(rig->worker);
    rig->is_sentinel = true;
    for (i = 0; i < ARRAY_LEN(names); i++) {
        const struct cmd_spec spec = {.name = names[i],
                                      .syntax = "AUTH SETNAME SERVER SENTINEL"};

        for (size = 0; size <= recipe.size; size++) {
            try_request(rig, &spec, (uint8_t)(mode - mode % ROUTES),
                        bytes_of(recipe.data, size));
        }
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rig rig;
    uint32_t i;

    if (size == 0) return 0;
    rig_init(&rig);
    for (i = 0; i < cmd_count(); i++)
        try_row(&rig, cmd_at(i), data[0],
                bytes_of(data + 1, min_u64(size - 1, ARGS_MAX)));
    try_sentinel(&rig, data[0],
                 bytes_of(data + 1, min_u64(size - 1, ARGS_MAX)));
    node_free(rig.node);
    settings_free(rig.settings);
    buf_deinit(&rig.heard);
    return 0;
}
