#include "ctl/wait.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { POLL_MS = 200, QUIET_MS = 2000, REPEAT_MS = 10000 };

static int64_t
read_clock_ms(clockid_t clock)
{
    struct timespec now;

    (void)clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t
wait_now_ms(void)
{
    return read_clock_ms(CLOCK_MONOTONIC);
}

int64_t
wait_wall_ms(void)
{
    return read_clock_ms(CLOCK_REALTIME);
}

int64_t
wait_deadline_ms(const struct ctl *ctl)
{
    return ctl->is_wait_plain ? INT64_MAX : wait_now_ms() + ctl->wait_ms;
}

bool
wait_pause(int64_t deadline_ms)
{
    const struct timespec pause = {.tv_nsec = POLL_MS * 1000000L};

    if (wait_now_ms() >= deadline_ms) return false;
    (void)nanosleep(&pause, NULL);
    return true;
}

void
wait_explain(int64_t *due_ms, const char *format, ...)
{
    char reason[CTL_ERROR_MAX];
    va_list args;

    if (*due_ms == 0) *due_ms = wait_now_ms() + QUIET_MS;
    if (wait_now_ms() < *due_ms) return;
    *due_ms = wait_now_ms() + REPEAT_MS;
    va_start(args, format);
    (void)vsnprintf(reason, sizeof(reason), format, args);
    va_end(args);
    fprintf(stderr, "kula-ctl: waiting: %s\n", reason);
}

static void
detach(int number)
{
    static const char text[] = "\nkula-ctl: the change continues; follow it "
                               "with 'kula-ctl jobs --wait'\n";

    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    _exit(CTL_INTERRUPTED);
}

void
wait_detach_on_interrupt(void)
{
    (void)signal(SIGINT, detach);
}
