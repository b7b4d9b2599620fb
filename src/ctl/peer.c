#include "ctl/peer.h"

#include "base/ascii.h"
#include "ctl/dial.h"
#include "ctl/tunnel.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static bool
fails(struct peer *peer, int code, const char *where, const char *why)
{
    peer->code = code;
    (void)snprintf(peer->error, sizeof(peer->error), "%.200s%s%.300s", where,
                   where[0] != '\0' ? ": " : "", why);
    return false;
}

static struct timeval
interval(int64_t ms)
{
    return (struct timeval){.tv_sec = (time_t)(ms / 1000),
                            .tv_usec = (suseconds_t)(ms % 1000 * 1000)};
}

int
peer_code_of(const char *error)
{
    static const char *const refusals[] = {
        "NOAUTH", "WRONGPASS", "NOPERM",
        "DENIED", "ERR AUTH",  "ERR invalid password",
    };
    size_t i;

    for (i = 0; i < ARRAY_LEN(refusals); i++) {
        if (ascii_starts_with(bytes_str(error), refusals[i]))
            return CTL_NO_AUTH;
    }
    if (ascii_starts_with(bytes_str(error), "ERR unknown command"))
        return CTL_NO_CONNECTION;
    return CTL_NEGATIVE;
}

const char *
peer_advice(const struct peer *peer, const char *error)
{
    if (!ascii_starts_with(bytes_str(error), "NOAUTH") || peer->is_source)
        return "";
    return " (give the password with REDISCLI_AUTH or -a)";
}

/* After hiredis has failed. */
static void
lose_connection(struct peer *peer, const char *where)
{
    bool is_late = peer->context->err == REDIS_ERR_IO &&
                   (errno == EAGAIN || errno == ETIMEDOUT);
    const char *tls_error = tunnel_error(peer->tunnel);
    char why[256];

    (void)snprintf(why, sizeof(why), "%s%s", peer->context->errstr,
                   peer->tls_hint != NULL ? peer->tls_hint : "");
    if (tls_error != NULL)
        (void)fails(peer, CTL_NO_CONNECTION, "TLS failed", tls_error);
    else if (strstr(why, "got \"H\" as reply type") != NULL)
        (void)fails(peer, CTL_NO_CONNECTION, "this port speaks HTTP",
                    "use the node's client port, not its admin-port");
    else
        (void)fails(peer, is_late ? CTL_TIMED_OUT : CTL_NO_CONNECTION, where,
                    is_late ? "no answer in time" : why);
    peer_close(peer);
}

static redisReply *
call(struct peer *peer, int count, const char **words)
{
    redisContext *context = peer->context;
    redisReply *reply;

    if (context == NULL) return NULL;
    errno = 0;
    reply = redisCommandArgv(context, count, words, NULL);
    if (reply == NULL) {
        lose_connection(peer, words[0]);
        return NULL;
    }
    peer->tls_hint = NULL;
    if (reply->type != REDIS_REPLY_ERROR) return reply;
    if (ascii_starts_with(bytes_str(reply->str), "ERR unknown command")) {
        (void)fails(peer, CTL_NO_CONNECTION,
                    strstr(reply->str, "on the Sentinel port") != NULL
                        ? "use the node's client port, not its sentinel-port"
                        : "not a Kula server, or an older version",
                    reply->str);
    } else {
        peer->code = peer_code_of(reply->str);
        (void)snprintf(peer->error, sizeof(peer->error), "%.300s%s", reply->str,
                       peer_advice(peer, reply->str));
    }
    freeReplyObject(reply);
    return NULL;
}

/* Of the commands that kula-ctl sends. It asks each node itself. */
static bool
depends_on_view(int count, const char **words)
{
    static const char *const commands[][2] = {
        {"CLIENT", "LIST"}, {"CONFIG", "SET"}, {"INFO", "keyspace"},
        {"SLOWLOG", "GET"}, {"ACL", "LOG"},
    };

    for (size_t i = 0; i < ARRAY_LEN(commands) && count > 1; i++) {
        if (strcmp(words[0], commands[i][0]) == 0 &&
            strcmp(words[1], commands[i][1]) == 0)
            return true;
    }
    return false;
}

/* A server that lacks KULA.VIEW has the node's view anyway. */
bool
peer_choose_node_view(struct peer *peer)
{
    redisReply *reply;

    if (peer->has_view) return true;
    reply = call(peer, 2, (const char *[]){"KULA.VIEW", "NODE"});
    if (reply == NULL && strstr(peer->error, "ERR unknown command") == NULL)
        return false;
    freeReplyObject(reply);
    peer->has_view = true;
    peer->code = CTL_OK;
    peer->error[0] = '\0';
    return true;
}

redisReply *
peer_call(struct peer *peer, int count, const char **words)
{
    if (depends_on_view(count, words) && !peer_choose_node_view(peer))
        return NULL;
    return call(peer, count, words);
}

/* These errors say nothing about the credentials. */
static bool
is_temporary(const char *error)
{
    return ascii_starts_with(bytes_str(error), "ERR max number of clients") ||
           ascii_starts_with(bytes_str(error), "LOADING") ||
           ascii_starts_with(bytes_str(error), "BUSY");
}

static bool
says_yes(struct peer *peer, int count, const char **words)
{
    redisReply *reply = peer_call(peer, count, words);

    if (reply == NULL) {
        if (peer->code == CTL_NEGATIVE && !is_temporary(peer->error))
            peer->code = CTL_NO_AUTH;
        return false;
    }
    freeReplyObject(reply);
    return true;
}

/* The URL's single word was refused as a password, so it may name a user. As
 * with --user alone, a server that needs no login gets none. A failure keeps
 * the first error. */
static bool
enter_as_user(struct peer *peer, const char *user)
{
    char refusal[sizeof(peer->error)];

    if (peer->code != CTL_NO_AUTH) return false;
    memcpy(refusal, peer->error, sizeof(refusal));
    if (says_yes(peer, 1, (const char *[]){"PING"}) ||
        ascii_starts_with(bytes_str(peer->error), "NOPERM") ||
        says_yes(peer, 3, (const char *[]){"AUTH", user, ""})) {
        peer->code = CTL_OK;
        peer->error[0] = '\0';
        return true;
    }
    return fails(peer, CTL_NO_AUTH, "", refusal);
}

static bool
explain_refusal(struct peer *peer, const struct ctl *ctl)
{
    size_t used = strlen(peer->error);

    if (ctl->ring_path != NULL &&
        ascii_starts_with(bytes_str(peer->error), "WRONGPASS"))
        (void)snprintf(peer->error + used, sizeof(peer->error) - used,
                       " (the node does not use the requirepass of %.200s: "
                       "either it has another version of that file, or CONFIG "
                       "SET has overridden the password until the next rekey)",
                       ctl->ring_path);
    else if (ascii_starts_with(bytes_str(peer->error), "WRONGPASS") &&
             strchr(ctl->password, '\n') != NULL)
        (void)snprintf(peer->error + used, sizeof(peer->error) - used,
                       " (the password contains a newline, perhaps the last "
                       "byte of its file)");
    return false;
}

static bool
greet(struct peer *peer, const struct ctl *ctl)
{
    char db[24];
    const char *words[3] = {"AUTH", ctl->user, ctl->password};
    int first = ctl->user != NULL ? 0 : 1;

    if (ctl->password != NULL) {
        words[first] = "AUTH";
        if (!says_yes(peer, 3 - first, words + first) &&
            !(ctl->may_be_user && enter_as_user(peer, ctl->password)))
            return explain_refusal(peer, ctl);
    }
    if (ctl->db == 0) return true;
    (void)snprintf(db, sizeof(db), "%lld", (long long)ctl->db);
    return says_yes(peer, 2, (const char *[]){"SELECT", db});
}

/* The context is there, or not; it may hold an error. */
static bool
take(struct peer *peer, const struct ctl *ctl, redisContext *context,
     const char *where, const char *advice)
{
    if (context == NULL)
        return fails(peer, CTL_NO_CONNECTION, where, "no memory");
    peer->context = context;
    peer->has_view = peer->is_source = ctl->is_source;
    if (context->err != 0) {
        char why[256];

        (void)snprintf(why, sizeof(why), "%s%s", context->errstr, advice);
        (void)fails(peer, CTL_NO_CONNECTION, where, why);
        peer_close(peer);
        return false;
    }
    if (ctl->is_password_for_tls && !ctl->tls.is_on &&
        where != ctl->socket_path) {
        (void)fails(peer, CTL_NO_CONNECTION, where,
                    "the ring file's password is sent only over TLS. Use "
                    "rediss:// and the TLS port in -u or KULA_URL, or give a "
                    "password with REDISCLI_AUTH");
        peer_close(peer);
        return false;
    }
    return greet(peer, ctl);
}

static void
note_end(struct peer *peer, int fd, bool is_ours)
{
    struct sockaddr_storage storage = {0};
    struct sockaddr *address = (struct sockaddr *)&storage;
    socklen_t size = sizeof(storage);
    char host[INET6_ADDRSTRLEN], port[8];
    size_t used = strlen(peer->ends);

    if ((is_ours ? getsockname(fd, address, &size)
                 : getpeername(fd, address, &size)) != 0 ||
        getnameinfo(address, size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return;
    (void)snprintf(peer->ends + used, sizeof(peer->ends) - used,
                   storage.ss_family == AF_INET6 ? " %s=[%s]:%s" : " %s=%s:%s",
                   is_ours ? "addr" : "laddr", host, port);
}

bool
peer_is_forwarded(struct peer *peer)
{
    redisReply *info = peer_call(peer, 2, (const char *[]){"CLIENT", "INFO"});
    const char *found = info != NULL && info->str != NULL
                            ? strstr(info->str, peer->ends)
                            : NULL;
    bool is_forwarded = info != NULL && peer->ends[0] != '\0' &&
                        (found == NULL || found[strlen(peer->ends)] != ' ');

    freeReplyObject(info);
    return is_forwarded;
}

static bool
open_tcp(struct peer *peer, const struct ctl *ctl, const char *host,
         uint16_t port, int64_t timeout_ms, const char *advice)
{
    struct timeval timeout = interval(timeout_ms);
    char where[CTL_HOST_MAX + 16], why[TLS_WHY_BYTES];
    int fd = dial_host(host, port, timeout_ms, why);
    redisContext *context;

    *peer = (struct peer){0};
    if (!ctl->tls.is_on)
        peer->tls_hint = ctl->is_source
                             ? " (if this is a TLS port, use rediss://)"
                             : " (if this is a TLS port, use --tls)";
    (void)snprintf(where, sizeof(where), "%s:%u", host, port);
    if (fd < 0) {
        (void)snprintf(why + strlen(why), sizeof(why) - strlen(why), "%s",
                       advice);
        return fails(peer, CTL_NO_CONNECTION, where, why);
    }
    context = redisConnectFd(fd);
    if (context == NULL) {
        (void)close(fd);
        return fails(peer, CTL_NO_CONNECTION, where, "no memory");
    }
    (void)redisSetTimeout(context, timeout);
    note_end(peer, fd, true);
    note_end(peer, fd, false);
    if (ctl->tls.is_on) {
        peer->tunnel = tunnel_open(&ctl->tls, host, fd, why);
        if (peer->tunnel == NULL) {
            redisFree(context);
            return fails(peer, CTL_NO_CONNECTION, where, why);
        }
        (void)redisSetTimeout(context, timeout);
    }
    return take(peer, ctl, context, where, advice);
}

bool
peer_open(struct peer *peer, const struct ctl *ctl, const char *host,
          uint16_t port, int64_t timeout_ms)
{
    return open_tcp(peer, ctl, host, port, timeout_ms, "");
}

bool
peer_open_first(struct peer *peer, const struct ctl *ctl)
{
    struct timeval timeout = interval(ctl->timeout_ms);
    const char *advice = " (use -h and -p to choose another node)";
    redisContext *context;

    if (ctl->is_source)
        advice = " (check the host and port in the URL)";
    else if (ctl->ring_authority == NULL && !ctl->has_host && !ctl->has_port)
        advice = " (use -h and -p to choose another node, or give a ring file "
                 "with --ring or KULA_RING)";
    if (ctl->socket_path == NULL) {
        return open_tcp(peer, ctl, ctl->host, ctl->port, ctl->timeout_ms,
                        advice);
    }
    *peer = (struct peer){0};
    context = redisConnectUnixWithTimeout(ctl->socket_path, timeout);
    if (context != NULL && context->err == 0)
        (void)redisSetTimeout(context, timeout);
    return take(peer, ctl, context, ctl->socket_path, advice);
}

void
peer_close(struct peer *peer)
{
    if (peer->context != NULL) redisFree(peer->context);
    peer->context = NULL;
    tunnel_free(peer->tunnel);
    peer->tunnel = NULL;
}

void
peer_abandon(struct peer *peer, int code, const char *why)
{
    (void)fails(peer, code, "", why);
    peer_close(peer);
}

int
peer_request_on(struct peer *peer, const struct ctl *ctl, int count,
                const char **words, redisReply **reply)
{
    redisReply *answer = peer->context != NULL || peer_open_first(peer, ctl)
                             ? peer_call(peer, count, words)
                             : NULL;

    if (answer == NULL) {
        return ctl_fail(
            ctl, peer->code == CTL_NEGATIVE ? CTL_REFUSED : peer->code, "%s",
            peer->error +
                (ascii_starts_with(bytes_str(peer->error), "ERR ") ? 4 : 0));
    }
    if (reply != NULL) {
        *reply = answer;
    } else {
        freeReplyObject(answer);
    }
    return CTL_OK;
}

int
peer_request(const struct ctl *ctl, int count, const char **words,
             redisReply **reply)
{
    struct peer peer = {0};
    int code = peer_request_on(&peer, ctl, count, words, reply);

    peer_close(&peer);
    return code;
}

redisReply *
peer_try(const struct ctl *ctl, int count, const char **words)
{
    struct peer peer;
    redisReply *reply =
        peer_open_first(&peer, ctl) ? peer_call(&peer, count, words) : NULL;

    peer_close(&peer);
    return reply;
}

int
peer_show(const struct ctl *ctl, const char *command, peer_writer *write)
{
    struct buf out = {0};
    struct peer peer;
    redisReply *reply =
        peer_open_first(&peer, ctl) ? peer_call(&peer, 1, &command) : NULL;

    peer_close(&peer);
    if (reply == NULL) return ctl_fail(ctl, peer.code, "%s", peer.error);
    write(reply, &out);
    ctl_print(&out);
    freeReplyObject(reply);
    return CTL_OK;
}

/* ---- pipelines and replication ---- */

void
peer_set_timeout(struct peer *peer, int64_t timeout_ms)
{
    (void)redisSetTimeout(
        peer->context,
        interval(timeout_ms < INT32_MAX ? timeout_ms : INT32_MAX));
}

void
peer_send(struct peer *peer, struct bytes commands)
{
    if (peer->context != NULL && commands.size > 0)
        (void)redisAppendFormattedCommand(peer->context, commands.data,
                                          commands.size);
}

void
peer_flush(struct peer *peer)
{
    int is_done = 0;

    while (peer->context != NULL && !is_done) {
        if (redisBufferWrite(peer->context, &is_done) != REDIS_OK)
            lose_connection(peer, "");
    }
}

redisReply *
peer_receive(struct peer *peer)
{
    void *reply = NULL;

    if (peer->context == NULL) return NULL;
    errno = 0;
    if (redisGetReply(peer->context, &reply) != REDIS_OK)
        lose_connection(peer, "");
    peer->tls_hint = NULL;
    return reply;
}

int64_t
peer_read(struct peer *peer, char *out, size_t size, int wait_ms)
{
    struct pollfd socket = {.fd = peer->context->fd, .events = POLLIN};
    int is_sent = 0;
    ssize_t got;

    /* After a failed write, what has arrived is still worth reading. */
    while (!is_sent && redisBufferWrite(peer->context, &is_sent) == REDIS_OK)
        continue;
    if (size == 0 || poll(&socket, 1, wait_ms) <= 0) return 0;
    got = read(socket.fd, out, size);
    if (got < 0 && errno == EINTR) return 0;
    return got > 0 ? got : -1;
}

redisReply *
peer_poll(struct peer *peer, int wait_ms)
{
    redisContext *context = peer->context;
    char chunk[16 * 1024];
    void *reply = NULL;
    int64_t size = 0;

    if (context == NULL) return NULL;
    if (redisGetReplyFromReader(context, &reply) == REDIS_OK && reply == NULL)
        size = peer_read(peer, chunk, sizeof(chunk), wait_ms);
    if (size > 0) {
        (void)redisReaderFeed(context->reader, chunk, (size_t)size);
        (void)redisGetReplyFromReader(context, &reply);
    }
    if (reply == NULL && (size < 0 || context->err != 0))
        peer_abandon(peer, CTL_NO_CONNECTION, "the connection broke");
    return reply;
}
