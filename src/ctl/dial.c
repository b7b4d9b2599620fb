/*
 * Attempts overlap, as in RFC 8305: the next address is tried when an attempt
 * fails, or has had no answer for a moment. So a host that is switched off
 * does not use up the time of the others.
 */
#include "ctl/dial.h"

#include "base/lock.h"
#include "base/memory.h"
#include "system/os/net/resolver.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { HEAD_START_MS = 250 };

/* One for the process, so that a verb's connections share a look-up. */
struct lookups {
    struct lock lock;
    struct resolver *resolver;
    int bell; /* an eventfd: there are answers */
    uint64_t ticket;
};

static void
ring_bell(void *self, uint32_t worker)
{
    const struct lookups *lookups = self;

    (void)worker;
    (void)eventfd_write(lookups->bell, 1);
}

/* Signals stay with the caller's thread, not with one that this starts. */
static bool
ask(struct lookups *lookups, const char *host, uint16_t port)
{
    sigset_t all, before;
    bool is_asked;

    if (lookups->resolver == NULL) {
        lookups->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (lookups->bell < 0) return false;
        lookups->resolver = resolver_new(1, ring_bell, lookups);
    }
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    is_asked =
        resolver_ask(lookups->resolver, 0, ++lookups->ticket, host, port);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return is_asked;
}

/* Late answers to earlier questions are dropped. */
static bool
take_answer(struct lookups *lookups, struct resolver_answer *out)
{
    struct resolver_answer *answer, *next;
    bool is_found = false;
    eventfd_t count;

    (void)eventfd_read(lookups->bell, &count);
    for (answer = resolver_take(lookups->resolver, 0); answer != NULL;
         answer = next) {
        next = answer->next;
        if (answer->ticket == lookups->ticket) {
            *out = *answer;
            is_found = true;
        }
        mem_free(answer);
    }
    return is_found;
}

static int
ms_until(int64_t end_ms)
{
    int64_t left_ms = end_ms - clock_mono_ms();

    return left_ms > 0 ? (int)min_u64((uint64_t)left_ms, INT32_MAX) : 0;
}

static void
look_up(const char *host, uint16_t port, int64_t end_ms,
        struct resolver_answer *answer)
{
    static struct lookups lookups;
    bool is_waiting;

    answer->count = socket_resolve(host, port, true, answer->ends,
                                   RESOLVER_ENDS_MAX, answer->why);
    if (answer->count > 0) return;
    lock_take(&lookups.lock);
    is_waiting = ask(&lookups, host, port);
    (void)snprintf(answer->why, sizeof(answer->why), "%s",
                   is_waiting ? "no answer from DNS in time"
                              : "cannot look the name up");
    while (is_waiting && !take_answer(&lookups, answer)) {
        struct pollfd bell = {.fd = lookups.bell, .events = POLLIN};

        is_waiting = poll(&bell, 1, ms_until(end_ms)) > 0;
    }
    lock_drop(&lookups.lock);
}

struct attempts {
    struct pollfd sockets[RESOLVER_ENDS_MAX]; /* fd is -1 after the end */
    uint32_t started, open;
    int error; /* errno of the last failure */
};

static void
start_attempt(struct attempts *attempts, const union socket_end *end)
{
    int fd = socket_connect(end, NULL, 0);

    attempts->sockets[attempts->started++] =
        (struct pollfd){.fd = fd, .events = POLLOUT};
    attempts->open += fd >= 0;
    /* "Connection refused" says more than that this host lacks IPv6. */
    if (fd < 0 && attempts->error == 0) attempts->error = errno;
}

/* Return a connected socket, or -1. */
static int
finish_attempts(struct attempts *attempts)
{
    for (uint32_t i = 0; i < attempts->started; i++) {
        int fd = attempts->sockets[i].fd;

        if (fd < 0 || attempts->sockets[i].revents == 0) continue;
        attempts->sockets[i].fd = -1;
        attempts->open--;
        attempts->error = socket_connect_error(fd);
        if (attempts->error == 0) return fd;
        (void)close(fd);
    }
    return -1;
}

/* Return -1 and set errno if no address accepts. */
static int
connect_any(const struct resolver_answer *answer, int64_t end_ms)
{
    struct attempts attempts = {0};
    int fd = -1;

    while (fd < 0 && (attempts.started < answer->count || attempts.open > 0)) {
        int wait_ms = ms_until(end_ms), ready;
        bool is_last_wait = true;

        if (attempts.started < answer->count)
            start_attempt(&attempts, &answer->ends[attempts.started]);
        if (attempts.open == 0) continue;
        if (attempts.started < answer->count && wait_ms > HEAD_START_MS) {
            wait_ms = HEAD_START_MS;
            is_last_wait = false;
        }
        ready = poll(attempts.sockets, attempts.started, wait_ms);
        if (ready < 0 || (ready == 0 && is_last_wait)) {
            attempts.error = ready < 0 ? errno : ETIMEDOUT;
            break;
        }
        fd = finish_attempts(&attempts);
    }
    for (uint32_t i = 0; i < attempts.started; i++) {
        if (attempts.sockets[i].fd >= 0) (void)close(attempts.sockets[i].fd);
    }
    errno = attempts.error;
    return fd;
}

int
dial_host(const char *host, uint16_t port, int64_t timeout_ms,
          char why[DIAL_WHY_BYTES])
{
    int64_t end_ms = clock_mono_ms() + timeout_ms;
    struct resolver_answer answer;
    int fd;

    look_up(host, port, end_ms, &answer);
    if (answer.count == 0) {
        (void)snprintf(why, DIAL_WHY_BYTES, "%s", answer.why);
        return -1;
    }
    fd = connect_any(&answer, end_ms);
    if (fd >= 0)
        (void)fcntl(fd, F_SETFL, 0);
    else
        (void)snprintf(why, DIAL_WHY_BYTES, "%s", strerror(errno));
    return fd;
}
