#include "ctl/wait.h"

#include <signal.h>
#include <time.h>
#include <unistd.h>

enum { POLL_MS = 200 };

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
