#include "ctl/backup/relay.h"

#include "bus/wire.h"
#include "ctl/value.h"
#include "ctl/wait.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { POLL_MS = 50, REPEAT_MS = 250, PARENT_MS = 60 * 1000 };

struct request {
    uint64_t id;
    uint16_t node;
    char line[RELAY_LINE_BYTES];
    redisReply *answer; /* owned; NULL: none yet */
};

/* End with the node, and before it if memory runs out. */
static void
yield_to_parent(void)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (fd < 0) return;
    (void)dprintf(fd, "1000");
    (void)close(fd);
}

bool
relay_open(struct relay *relay, struct failure *failure)
{
    struct stat status;

    *relay = (struct relay){0};
    if (fstat(STDIN_FILENO, &status) != 0 || !S_ISSOCK(status.st_mode))
        return failure_set(failure, CTL_USAGE, "--relay is for kula-server");
    yield_to_parent();
    (void)signal(SIGXFSZ, SIG_IGN);
    relay->parent.context = redisConnectFd(STDIN_FILENO);
    return relay->parent.context != NULL || failure_no_memory(failure);
}

/* Return NULL after the last one. */
static struct request *
request_at(const struct relay *relay, size_t index)
{
    return index < relay->requests.used / sizeof(struct request)
               ? (struct request *)(void *)relay->requests.data + index
               : NULL;
}

void
relay_close(struct relay *relay)
{
    const struct request *request;

    for (size_t i = 0; (request = request_at(relay, i)) != NULL; i++)
        freeReplyObject(request->answer);
    buf_deinit(&relay->requests);
    peer_close(&relay->parent);
}

static void
transmit(struct relay *relay, const struct request *request)
{
    struct buf out = {0};

    wire_put_u16(&out, request->node);
    wire_put_u64(&out, request->id);
    wire_put_bytes(&out, bytes_str(request->line));
    peer_send(&relay->parent, buf_bytes(&out));
    peer_flush(&relay->parent);
    buf_deinit(&out);
}

void
relay_send(struct relay *relay, uint16_t node, const char *line)
{
    struct request request = {.id = ++relay->last_id, .node = node};

    (void)snprintf(request.line, sizeof(request.line), "%s", line);
    buf_must_add(&relay->requests, &request, sizeof(request));
    transmit(relay, &request);
}

static void
poll_answer(struct relay *relay)
{
    redisReply *answer = peer_poll(&relay->parent, POLL_MS);
    uint64_t id = (uint64_t)value_number(value_at(answer, 0));
    struct request *request;

    for (size_t i = 0; (request = request_at(relay, i)) != NULL; i++) {
        if (request->id != id || request->answer != NULL) continue;
        request->answer = answer;
        return;
    }
    freeReplyObject(answer);
}

/* The steps of a pause must run once and in order: a late second CUT would
 * replace the snapshot. */
static bool
may_repeat(const char *line)
{
    return !strcmp(line, "BEGIN") || !strcmp(line, "FILES") ||
           !strcmp(line, "USERS") || !strcmp(line, "RULES") ||
           !strcmp(line, "INDEXES") || !strcmp(line, "SETTINGS") ||
           !strcmp(line, "END") || !strncmp(line, "READ ", 5);
}

/* Return its reply, or NULL. */
static redisReply *
remove_request(struct relay *relay, struct request *request, size_t index)
{
    redisReply *reply = NULL;

    if (request->answer != NULL && value_count(request->answer) == 2) {
        reply = request->answer->element[1];
        request->answer->elements = 1;
    }
    freeReplyObject(request->answer);
    relay->requests.used -= sizeof(*request);
    memmove(request, request + 1,
            relay->requests.used - index * sizeof(*request));
    return reply;
}

redisReply *
relay_receive(struct relay *relay, uint16_t node, int64_t timeout_ms)
{
    int64_t began_ms = wait_now_ms(), repeat_ms = REPEAT_MS;
    struct request *request;
    size_t index = 0;

    while ((request = request_at(relay, index)) != NULL &&
           request->node != node)
        index++;
    ASSERT(request != NULL);
    while (request->answer == NULL && relay->parent.context != NULL &&
           wait_now_ms() - began_ms < timeout_ms) {
        if (wait_now_ms() - began_ms >= repeat_ms &&
            may_repeat(request->line)) {
            transmit(relay, request);
            repeat_ms *= 2;
        }
        poll_answer(relay);
    }
    return remove_request(relay, request, index);
}

redisReply *
relay_ask(struct relay *relay, const char *line, struct failure *failure)
{
    redisReply *reply;

    relay_send(relay, RELAY_SELF, line);
    reply = relay_receive(relay, RELAY_SELF, PARENT_MS);
    if (reply != NULL && reply->type == REDIS_REPLY_ARRAY) return reply;
    (void)failure_set(failure, CTL_REFUSED, "%s",
                      reply != NULL && reply->type == REDIS_REPLY_ERROR
                          ? reply->str
                          : "the node does not answer");
    freeReplyObject(reply);
    return NULL;
}

int
relay_answer(int fd, uint64_t bytes, const struct failure *failure)
{
    off_t at = 0;

    if (failure->code != CTL_OK) {
        (void)dprintf(STDOUT_FILENO, "-ERR no snapshot: %s\r\n", failure->text);
        return failure->code;
    }
    if (dprintf(STDOUT_FILENO, "$%" PRIu64 "\r\n", bytes) < 0)
        return CTL_NO_CONNECTION;
    while ((uint64_t)at < bytes) {
        if (sendfile(STDOUT_FILENO, fd, &at, bytes - (uint64_t)at) <= 0)
            return CTL_NO_FILE;
    }
    return CTL_OK;
}
