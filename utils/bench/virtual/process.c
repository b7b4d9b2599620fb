#include "process.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { PREEMPTED = 30 * 1000 }; /* a longer gap may be another process's time */
enum { CLOCK_COST = 20, CALLGRIND_SLOWDOWN = 100 };

struct machine *process_machine;
int process_core;
thread_local bool process_is_loop;

static int (*libc_clock_gettime)(clockid_t, struct timespec *);
static int (*libc_timedwait)(pthread_cond_t *, pthread_mutex_t *,
                             const struct timespec *);
static int64_t overslept;
static unsigned short random_state[3];

static struct {
    bool follows_cpu, is_measured, is_instrumented;
    int64_t began, now;
    int64_t cpu_offset; /* of `now` from the thread's CPU time */
    int64_t read_at;    /* the real time of `now` */
} turn;

void
process_fail(const char *reason)
{
    (void)fprintf(stderr, "virtual core %d: %s\n", process_core, reason);
    _exit(1);
}

static int64_t
from_timespec(const struct timespec *time)
{
    return (int64_t)time->tv_sec * SECOND + time->tv_nsec;
}

static struct timespec
to_timespec(int64_t time)
{
    return (struct timespec){time / SECOND, time % SECOND};
}

static int64_t
real_time(clockid_t clock)
{
    struct timespec time;

    (void)libc_clock_gettime(clock, &time);
    return from_timespec(&time);
}

/* Reading the CPU time takes a system call, so short steps use real time. */
int64_t
process_now(void)
{
    int64_t real;

    if (!turn.follows_cpu) return turn.now;
    real = real_time(CLOCK_MONOTONIC);
    if (real - turn.read_at < PREEMPTED) {
        turn.now += real - turn.read_at;
    } else {
        int64_t exact = real_time(CLOCK_THREAD_CPUTIME_ID) + turn.cpu_offset;

        turn.now = MAX(turn.now, exact);
        real = real_time(CLOCK_MONOTONIC);
    }
    turn.read_at = real;
    return turn.now;
}

void
process_charge(int64_t cost)
{
    if (!turn.follows_cpu && process_core != MACHINE_CLIENT) turn.now += cost;
}

void
process_set_clock(int64_t time)
{
    turn.now = time;
    if (!turn.follows_cpu) return;
    turn.cpu_offset = time - real_time(CLOCK_THREAD_CPUTIME_ID);
    turn.read_at = real_time(CLOCK_MONOTONIC);
}

/* The caller has turned collection off, and instrumentation turns it on. */
static void
start_profile(void)
{
    if (!turn.is_instrumented) {
        CALLGRIND_START_INSTRUMENTATION;
        CALLGRIND_TOGGLE_COLLECT;
    }
    turn.is_instrumented = true;
    CALLGRIND_ZERO_STATS;
}

static void
save_profile(void)
{
    CALLGRIND_DUMP_STATS;
}

static void
begin_turn(void)
{
    if (turn.is_measured != process_machine->is_measuring) {
        turn.is_measured = process_machine->is_measuring;
        if (turn.is_measured) {
            start_profile();
        } else {
            save_profile();
        }
    }
    turn.began = process_machine->cores[process_core].clock;
    process_set_clock(turn.began);
}

void
process_wait(int64_t until)
{
    struct core *core = &process_machine->cores[process_core];

    core->clock = process_now();
    if (turn.is_measured) core->busy += turn.now - turn.began;
    if (!machine_wait(process_machine, process_core, until))
        process_fail("a server has stopped");
    begin_turn();
}

void
process_measure(bool is_on)
{
    if (!machine_measure(process_machine, is_on))
        process_fail("a server has stopped");
    begin_turn();
}

static void
leave_loop(void)
{
    process_is_loop = false;
}

void
process_join(void)
{
    struct core *core = &process_machine->cores[process_core];

    if (core->clock != 0) process_fail("the server has several event loops");
    core->clock = real_time(CLOCK_MONOTONIC);
    (void)pthread_atfork(NULL, NULL, leave_loop);
    machine_join(process_machine, process_core);
    process_is_loop = true;
    turn.follows_cpu = !process_machine->has_fixed_costs;
    begin_turn();
}

__attribute__((constructor)) static void
attach(void)
{
    const char *path = getenv("VIRTUAL_MACHINE");
    const char *core = getenv("VIRTUAL_CORE");

    if (path == NULL || core == NULL) return; /* loaded for machine.h alone */
    *(void **)&libc_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    *(void **)&libc_timedwait = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    process_core = (int)strtol(core, NULL, 10);
    random_state[1] = (unsigned short)process_core;
    process_machine = machine_open(path);
    if (process_machine == NULL) process_fail("cannot map VIRTUAL_MACHINE");
    if (process_core != MACHINE_CLIENT) return;
    process_is_loop = true;
    begin_turn();
}

/* Return the monotonic time for any thread. It is real until the loop joins. */
static int64_t
thread_now(void)
{
    int64_t clock;

    if (process_is_loop) {
        process_charge(CLOCK_COST); /* so that a loop on the clock ends */
        return process_now();
    }
    clock = process_machine->cores[process_core].clock;
    return clock != 0 ? clock : real_time(CLOCK_MONOTONIC) - overslept;
}

/* The functions below replace the C library's. */

int
clock_gettime(clockid_t clock, struct timespec *time)
{
    if (process_machine == NULL ||
        (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME &&
         clock != CLOCK_REALTIME))
        return (int)syscall(SYS_clock_gettime, clock, time);
    *time = to_timespec(thread_now() + (clock == CLOCK_REALTIME
                                            ? process_machine->wall_offset
                                            : 0));
    return 0;
}

int
gettimeofday(struct timeval *time, void *zone)
{
    struct timespec now;

    if (zone != NULL) (void)syscall(SYS_gettimeofday, NULL, zone);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

int
pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                       const struct timespec *until)
{
    struct timespec real = to_timespec(from_timespec(until) - thread_now() +
                                       real_time(CLOCK_MONOTONIC));

    return libc_timedwait(condition, mutex, &real);
}

/* Kula limits a client's turn by the cycle counter, which it calibrates against
 * a sleep at startup. A longer sleep adapts that limit to callgrind's speed. */
int
nanosleep(const struct timespec *duration, struct timespec *left)
{
    int64_t wanted = from_timespec(duration);
    struct timespec real = *duration;

    if (process_machine != NULL && process_machine->has_fixed_costs &&
        process_machine->cores[process_core].clock == 0) {
        real = to_timespec(wanted * CALLGRIND_SLOWDOWN);
        overslept += from_timespec(&real) - wanted;
    }
    return (int)syscall(SYS_nanosleep, &real, left);
}

/* Nothing else wants a virtual core. */
int
sched_yield(void)
{
    return process_is_loop ? 0 : (int)syscall(SYS_sched_yield);
}

/* Every run gets the same node IDs and hash seeds. */
ssize_t
getrandom(void *buffer, size_t size, unsigned flags)
{
    unsigned char *bytes = buffer;

    (void)flags;
    for (size_t i = 0; i < size; i++)
        bytes[i] = (unsigned char)(nrand48(random_state) >> 16);
    return (ssize_t)size;
}
