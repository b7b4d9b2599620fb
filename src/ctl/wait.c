#include "ctl/wait.h"

#include "system/os/process/clock.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { POLL_MS = 200, QUIET_MS = 2000, REPEAT_MS = 10000 };

int64_t
wait_now_ms(void)
{
    return clock_mono_ms();
}

int64_t
wait_wall_ms(void)
{
    return (int64_t)(clock_wall_us() / 1000);
}

int64_t
wait_deadline_ms(const struct ctl *ctl)
{
    return ctl->is_wait_plain ? INT64_MAX : wait_now_ms() + ctl->wait_ms;
}

bool
wait_pause(int64_t deadline_ms)
{
    if (wait_now_ms() >= deadline_ms) return false;
    clock_rest(POLL_MS * 1000);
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
