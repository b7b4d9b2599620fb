/*
 * Messages are sent with the mutex held. Otherwise one could follow READY=1 and
 * replace its status.
 */
#include "system/server/start_timer.h"

#include "base/memory.h"
#include "system/os/process/process.h"
#include "system/os/process/signals.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>

#define EXTENSION "EXTEND_TIMEOUT_USEC=60000000\n"

enum { PERIOD_S = 1 };

struct start_timer {
    pthread_t thread;
    bool has_thread;
    _Atomic bool is_saving;
    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t stopped;
    bool is_stopped, is_freed;
    const struct load_facts *facts;
};

static void
extend(const struct load_facts *facts)
{
    uint64_t total = facts != NULL ? atomic_load(&facts->total_bytes) : 0;
    char status[64] = "Starting", message[128];

    if (total > 0) {
        (void)snprintf(status, sizeof(status), "Loading data: %" PRIu64 " %%",
                       atomic_load(&facts->loaded_bytes) * 100 / total);
    }
    (void)snprintf(message, sizeof(message), EXTENSION "STATUS=%s\n", status);
    process_notify(message);
}

static void *
thread_main(void *argument)
{
    struct start_timer *timer = argument;

    signals_block();
    (void)pthread_mutex_lock(&timer->mutex);
    while (!timer->is_freed) {
        struct timespec next;

        (void)clock_gettime(CLOCK_MONOTONIC, &next);
        next.tv_sec += PERIOD_S;
        (void)pthread_cond_timedwait(&timer->stopped, &timer->mutex, &next);
        if (timer->is_freed) break;
        if (!timer->is_stopped)
            extend(timer->facts);
        else if (timer->is_saving)
            process_notify(EXTENSION);
    }
    (void)pthread_mutex_unlock(&timer->mutex);
    return NULL;
}

struct start_timer *
start_timer_new(void)
{
    struct start_timer *timer = mem_must_zero(sizeof(*timer));
    pthread_condattr_t monotonic;
    int code;

    (void)pthread_mutex_init(&timer->mutex, NULL);
    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&timer->stopped, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
    if (!process_is_supervised_by_systemd()) return timer;
    code = pthread_create(&timer->thread, NULL, thread_main, timer);
    timer->has_thread = code == 0;
    if (timer->has_thread) return timer;
    start_timer_free(timer);
    errno = code;
    return NULL;
}

void
start_timer_watch(struct start_timer *timer, const struct load_facts *facts)
{
    (void)pthread_mutex_lock(&timer->mutex);
    timer->facts = facts;
    (void)pthread_mutex_unlock(&timer->mutex);
}

void
start_timer_stop(struct start_timer *timer)
{
    (void)pthread_mutex_lock(&timer->mutex);
    timer->is_stopped = true;
    (void)pthread_mutex_unlock(&timer->mutex);
}

void
start_timer_set_saving(struct start_timer *timer, bool is_saving)
{
    timer->is_saving = is_saving;
}

void
start_timer_free(struct start_timer *timer)
{
    if (timer == NULL) return;
    (void)pthread_mutex_lock(&timer->mutex);
    timer->is_freed = true;
    (void)pthread_cond_signal(&timer->stopped);
    (void)pthread_mutex_unlock(&timer->mutex);
    if (timer->has_thread) (void)pthread_join(timer->thread, NULL);
    (void)pthread_cond_destroy(&timer->stopped);
    (void)pthread_mutex_destroy(&timer->mutex);
    mem_free(timer);
}
