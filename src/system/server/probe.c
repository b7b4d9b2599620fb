#include "system/server/probe.h"

#include "base/memory.h"
#include "bus/handshake.h"
#include "system/os/net/socket.h"
#include "system/os/net/tls.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

enum {
    PATIENCE_MS = 2000,
    CALLS_MAX = 256, /* a sample suffices in a larger ring */
    ENDS_MAX = 8,    /* of one name */
    ANSWER_MAX = 1024,
};

enum stage { CONNECTING, SECURING, ASKED };

struct call {
    const struct probe_target *target;
    enum stage stage;
    bool uses_tls;
    struct tls *tls;
    struct buf answer;
};

struct probe {
    struct loops *loops;
    struct buf hello;
    struct call calls[CALLS_MAX];
    struct pollfd fds[CALLS_MAX]; /* fd -1: ended */
    uint32_t count, open;
    const struct probe_target *found;
};

static void
dial(struct probe *probe, const struct probe_target *target,
     const union socket_end *end, bool uses_tls)
{
    int fd = probe->count < CALLS_MAX ? loops_connect(probe->loops, end) : -1;

    if (fd < 0) return;
    probe->calls[probe->count] =
        (struct call){.target = target, .uses_tls = uses_tls};
    probe->fds[probe->count++] = (struct pollfd){.fd = fd, .events = POLLOUT};
    probe->open++;
}

/* With `tls-cluster optional`, the peer may accept either kind. */
static void
dial_target(struct probe *probe, const struct probe_target *target)
{
    enum bus_tls mode = loops_bus_tls(probe->loops);
    union socket_end ends[ENDS_MAX];
    char why[256];
    uint32_t count =
        socket_resolve(target->host, target->port, false, ends, ENDS_MAX, why);

    for (uint32_t i = 0; i < count; i++) {
        if (mode != BUS_TLS_YES) dial(probe, target, &ends[i], false);
        if (mode != BUS_TLS_NO) dial(probe, target, &ends[i], true);
    }
}

static void
hang_up(struct probe *probe, uint32_t index)
{
    struct call *call = &probe->calls[index];

    if (probe->fds[index].fd < 0) return;
    if (call->tls != NULL) tls_close(call->tls);
    tls_free(call->tls);
    buf_deinit(&call->answer);
    socket_close_gently(probe->fds[index].fd);
    probe->fds[index].fd = -1;
    probe->open--;
}

/* These steps return false when the call has ended. */

static bool
ask(const struct probe *probe, struct call *call, struct pollfd *fd)
{
    struct bytes hello = buf_bytes(&probe->hello);
    ssize_t sent = call->tls != NULL
                       ? tls_send(call->tls, &hello, 1)
                       : send(fd->fd, hello.data, hello.size, MSG_NOSIGNAL);

    call->stage = ASKED;
    fd->events = POLLIN;
    return sent == (ssize_t)hello.size;
}

static bool
secure(const struct probe *probe, struct call *call, struct pollfd *fd)
{
    enum tls_status status = tls_handshake(call->tls);

    if (status == TLS_OK) return ask(probe, call, fd);
    call->stage = SECURING;
    fd->events = status == TLS_WANTS_WRITE ? POLLOUT : POLLIN;
    return status == TLS_WANTS_READ || status == TLS_WANTS_WRITE;
}

static bool
read_answer(struct probe *probe, struct call *call, int fd)
{
    char space[TLS_RECORD_BYTES + ANSWER_MAX], *to = space + TLS_RECORD_BYTES;
    ssize_t size = recv(fd, to, ANSWER_MAX, 0);
    enum handshake_answer answer;
    struct bytes input;

    if (size <= 0) return size < 0 && (errno == EAGAIN || errno == EINTR);
    input = bytes_of(to, (size_t)size);
    if (call->tls != NULL &&
        tls_decrypt(call->tls, to, (size_t)size, &input) == TLS_FAILED)
        return false;
    if (input.size == 0) return true;
    buf_must_add(&call->answer, input.data, input.size);
    answer = handshake_read_probe(buf_bytes(&call->answer));
    if (answer == HANDSHAKE_UNORDERED) probe->found = call->target;
    return answer == HANDSHAKE_INCOMPLETE;
}

static bool
advance(struct probe *probe, struct call *call, struct pollfd *fd)
{
    if (call->stage == ASKED) return read_answer(probe, call, fd->fd);
    if (call->stage == SECURING) return secure(probe, call, fd);
    if (socket_connect_error(fd->fd) != 0) return false;
    if (!call->uses_tls) return ask(probe, call, fd);
    call->tls = loops_new_tls(probe->loops, LOOP_TLS_BUS_CLIENT, fd->fd);
    return call->tls != NULL && secure(probe, call, fd);
}

static void
await_answers(struct probe *probe)
{
    int64_t until_ms = clock_mono_ms() + PATIENCE_MS;

    while (probe->open > 0 && probe->found == NULL) {
        int64_t left_ms = until_ms - clock_mono_ms();

        if (left_ms <= 0) return;
        if (poll(probe->fds, probe->count, (int)left_ms) <= 0) continue;
        for (uint32_t i = 0; i < probe->count; i++) {
            if (probe->fds[i].revents != 0 &&
                !advance(probe, &probe->calls[i], &probe->fds[i]))
                hang_up(probe, i);
        }
    }
}

const struct probe_target *
probe_find_old(const struct probe_target *targets, uint32_t count,
               const char *ring_name, struct loops *loops)
{
    struct probe *probe = mem_must_zero(sizeof(*probe));
    int64_t until_ms = clock_mono_ms() + PATIENCE_MS; /* for name look-ups */
    const struct probe_target *found;

    probe->loops = loops;
    handshake_write_probe(&probe->hello, ring_name,
                          (int64_t)(clock_wall_us() / 1000));
    for (uint32_t i = 0; i < count && clock_mono_ms() < until_ms; i++)
        dial_target(probe, &targets[i]);
    await_answers(probe);
    found = probe->found;
    for (uint32_t i = 0; i < probe->count; i++)
        hang_up(probe, i);
    buf_deinit(&probe->hello);
    mem_free(probe);
    return found;
}
