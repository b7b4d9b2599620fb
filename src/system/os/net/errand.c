#include "system/os/net/errand.h"

#include "base/err.h"
#include "base/memory.h"
#include "system/os/net/socket.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

enum { POLL_MS = 100 }; /* a release is noticed within this time */
enum { ADDRESSES_MAX = 64 };

struct errand {
    _Atomic uint32_t references; /* the thread's and the asker's */
    _Atomic bool is_done;
    /* The thread's until is_done. */
    struct exchange exchange;
    int fd;
    char line[EXCHANGE_LINE_MAX];
    size_t line_size;
};

static _Atomic uint32_t running;

/* Return the socket's events, or 0 after the timeout or a release. */
static int
await_events(const struct errand *errand, short events)
{
    struct pollfd wanted = {.fd = errand->fd, .events = events};
    int64_t began_ms = clock_mono_ms(), left_ms = errand->exchange.timeout_ms;

    while (left_ms > 0) {
        int count =
            poll(&wanted, 1, left_ms < POLL_MS ? (int)left_ms : POLL_MS);

        if (atomic_load(&errand->references) == 1) break;
        if (count > 0) return wanted.revents;
        left_ms = errand->exchange.timeout_ms - (clock_mono_ms() - began_ms);
    }
    return 0;
}

/* ---- connecting ---- */

static bool
dial(struct errand *errand)
{
    union socket_end ends[ADDRESSES_MAX];
    char why[256];
    uint32_t count =
        socket_resolve(errand->exchange.host, errand->exchange.port, false,
                       ends, ADDRESSES_MAX, why);

    for (uint32_t i = 0; i < count; i++) {
        errand->fd = socket_connect(&ends[i], NULL, 0);
        if (errand->fd < 0) continue;
        if (await_events(errand, POLLOUT) != 0 &&
            socket_connect_error(errand->fd) == 0)
            return true;
        (void)close(errand->fd);
    }
    return false;
}

/* ---- talking ---- */

/* Return false unless the line is a status or an error. */
static bool
take_line(struct errand *errand)
{
    struct exchange *exchange = &errand->exchange;
    const char *line = errand->line;
    size_t size = errand->line_size;
    char is_success = (char)(line[0] == '+');

    errand->line_size = 0;
    if (size < 2 || line[size - 1] != '\r' || (!is_success && line[0] != '-'))
        return false;
    if (!is_success && exchange->error[0] == '\0') {
        (void)snprintf(exchange->error, sizeof(exchange->error), "%.*s",
                       (int)size - 2, line + 1);
    }
    return buf_add(&exchange->successes, &is_success, 1) == ERR_OK;
}

static bool
receive(struct errand *errand, uint32_t reply_count)
{
    char data[EXCHANGE_LINE_MAX];
    ssize_t size = recv(errand->fd, data, sizeof(data), 0), i;

    if (size <= 0) return size < 0 && (errno == EAGAIN || errno == EINTR);
    for (i = 0; i < size; i++) {
        if (errand->exchange.successes.used == reply_count ||
            errand->line_size == sizeof(errand->line))
            return false;
        if (data[i] != '\n') {
            errand->line[errand->line_size++] = data[i];
        } else if (!take_line(errand)) {
            return false;
        }
    }
    return true;
}

/* Read while writing, or both sides could wait with full buffers. */
static enum exchange_result
converse(struct errand *errand, const struct exchange_commands *commands)
{
    struct buf *successes = &errand->exchange.successes;
    struct bytes unsent = buf_bytes(&commands->text);

    successes->used = 0;
    while (successes->used < commands->count) {
        int events =
            await_events(errand, unsent.size > 0 ? POLLIN | POLLOUT : POLLIN);
        ssize_t sent;

        if (events == 0 ||
            ((events & ~POLLOUT) && !receive(errand, commands->count)))
            return unsent.size > 0 ? EXCHANGE_WRITE_FAILED
                                   : EXCHANGE_READ_FAILED;
        if (!(events & POLLOUT)) continue;
        sent = send(errand->fd, unsent.data, unsent.size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN && errno != EINTR)
            return EXCHANGE_WRITE_FAILED;
        if (sent > 0)
            unsent = bytes_of(unsent.data + sent, unsent.size - (size_t)sent);
    }
    return EXCHANGE_DONE;
}

static enum exchange_result
carry_out(struct errand *errand)
{
    struct exchange *exchange = &errand->exchange;
    enum exchange_result result;

    if (!dial(errand)) return EXCHANGE_NO_CONNECTION;
    result = converse(errand, &exchange->greeting);
    if (exchange->successes.used > 0 &&
        memchr(exchange->successes.data, 0, exchange->successes.used) != NULL)
        result = EXCHANGE_REFUSED;
    exchange->successes.used = 0;
    if (result == EXCHANGE_DONE) result = converse(errand, &exchange->body);
    (void)close(errand->fd);
    return result;
}

static void *
thread_main(void *argument)
{
    struct errand *errand = argument;

    errand->exchange.result = carry_out(errand);
    atomic_fetch_sub(&running, 1);
    atomic_store(&errand->is_done, true);
    errand_release(errand);
    return NULL;
}

/* ---- the asker ---- */

struct errand *
errand_start(struct exchange *exchange)
{
    struct errand *errand = mem_must_zero(sizeof(*errand));
    pthread_t thread;

    errand->references = 2;
    errand->exchange = *exchange;
    if (atomic_fetch_add(&running, 1) >= ERRANDS_MAX ||
        pthread_create(&thread, NULL, thread_main, errand) != 0) {
        atomic_fetch_sub(&running, 1);
        mem_free(errand);
        return NULL;
    }
    (void)pthread_detach(thread);
    *exchange = (struct exchange){0};
    return errand;
}

bool
errand_poll(struct errand *errand, struct exchange *out)
{
    if (!atomic_load(&errand->is_done)) return false;
    *out = errand->exchange;
    errand->exchange = (struct exchange){0};
    return true;
}

void
errand_release(struct errand *errand)
{
    if (atomic_fetch_sub(&errand->references, 1) > 1) return;
    exchange_deinit(&errand->exchange);
    mem_free(errand);
}
