/*
 * A thread that gives signs of life for workers that are in a long turn, so
 * that other nodes do not take a slow command for a failure (bus/busy.h).
 *
 * It takes no lock that a command can hold. It stops with the process, so a
 * frozen node is silent.
 */
#include "system/os/loop/loop_inside.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "bus/busy.h"
#include "node/sickness_host.h"
#include "system/os/process/clock.h"
#include "system/os/process/signals.h"

#include <errno.h>
#include <time.h>

enum { SUSPENDED_MS = LINK_SILENT_MS }; /* without a round */
enum { STALLED_ROUNDS = 1500 / BUSY_ROUND_MS };

struct watchdog {
    struct loops *all;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t stopped;
    bool is_over; /* under the mutex */
    bool is_stuck;
    uint64_t save, save_rounds; /* a write of a node file, and its age */
};

/* One stuck worker silences all, because others may be waiting for its locks.
 */
static bool
check_stuck(struct watchdog *watchdog, int64_t now_ms)
{
    const struct loops *all = watchdog->all;
    uint32_t i;

    for (i = 0; i < all->worker_count; i++) {
        int64_t turn_ms = atomic_load(&all->loops[i].turn_ms);

        if (turn_ms == 0 || now_ms - turn_ms < BUSY_STUCK_MS) continue;
        if (!watchdog->is_stuck) {
            log_line(LOG_LEVEL_WARNING,
                     "worker %u has been blocked for %d s; other nodes will "
                     "treat this node as failed",
                     i, BUSY_STUCK_MS / 1000);
        }
        return true;
    }
    return false;
}

/* A worker that waits for a stalled disk cannot hand over its primaries. Its
 * silence lets the other nodes take them. */
static bool
check_disk(struct watchdog *watchdog)
{
    uint64_t save = sickness_host_pending_save(watchdog->all->node);

    if (save != watchdog->save) watchdog->save_rounds = 0;
    watchdog->save = save;
    if (save != 0 && ++watchdog->save_rounds == STALLED_ROUNDS)
        log_line(LOG_LEVEL_WARNING, "a sync in the data directory has stalled");
    return watchdog->save_rounds >= STALLED_ROUNDS;
}

/* A worker may wake before the watchdog does. */
int64_t
watchdog_resumed_ms(const struct loops *all, int64_t now_ms)
{
    int64_t round_ms = all->round_ms;

    return round_ms != 0 && now_ms - round_ms >= SUSPENDED_MS ? now_ms
                                                              : all->resumed_ms;
}

int64_t
loops_resumed_ms(const struct loops *all)
{
    return watchdog_resumed_ms(all, clock_mono_ms());
}

static void
run_round(struct watchdog *watchdog)
{
    struct loops *all = watchdog->all;
    int64_t now_ms = clock_mono_ms(), passed_ms = now_ms - all->round_ms;
    uint32_t i;

    all->resumed_ms = watchdog_resumed_ms(all, now_ms);
    all->round_ms = now_ms;
    watchdog->is_stuck = check_stuck(watchdog, now_ms);
    if (check_disk(watchdog) || watchdog->is_stuck) return;
    for (i = 0; i < all->worker_count; i++) {
        struct loop *loop = &all->loops[i];
        int64_t turn_ms = atomic_load(&loop->turn_ms);

        if (turn_ms == 0 || now_ms - turn_ms < BUSY_ROUND_MS) continue;
        peer_send_busy(loop, turn_ms);
        /* After a longer gap the whole process stood still: a real outage. */
        if (passed_ms < LINK_SILENT_MS)
            atomic_fetch_add(&loop->busy_ms, passed_ms);
    }
}

/* Return false when the thread is to end. */
static bool
wait_for_round(struct watchdog *watchdog)
{
    enum { NS_PER_MS = 1000 * 1000, NS_PER_S = 1000 * NS_PER_MS };
    struct timespec until;
    bool is_over;

    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += (long)BUSY_ROUND_MS * NS_PER_MS;
    until.tv_sec += until.tv_nsec / NS_PER_S;
    until.tv_nsec %= NS_PER_S;
    (void)pthread_mutex_lock(&watchdog->mutex);
    while (!watchdog->is_over &&
           pthread_cond_timedwait(&watchdog->stopped, &watchdog->mutex,
                                  &until) == 0)
        continue;
    is_over = watchdog->is_over;
    (void)pthread_mutex_unlock(&watchdog->mutex);
    return !is_over;
}

static void *
thread_main(void *argument)
{
    struct watchdog *watchdog = argument;

    signals_block();
    while (wait_for_round(watchdog))
        run_round(watchdog);
    return NULL;
}

static void
watchdog_free(struct watchdog *watchdog)
{
    (void)pthread_cond_destroy(&watchdog->stopped);
    (void)pthread_mutex_destroy(&watchdog->mutex);
    mem_free(watchdog);
}

struct watchdog *
watchdog_start(struct loops *all)
{
    struct watchdog *watchdog = mem_must_zero(sizeof(*watchdog));
    pthread_condattr_t monotonic;
    int code;

    watchdog->all = all;
    all->round_ms = clock_mono_ms();
    (void)pthread_mutex_init(&watchdog->mutex, NULL);
    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&watchdog->stopped, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
    code = pthread_create(&watchdog->thread, NULL, thread_main, watchdog);
    if (code == 0) return watchdog;
    watchdog_free(watchdog);
    errno = code;
    return NULL;
}

void
watchdog_stop(struct watchdog *watchdog)
{
    if (watchdog == NULL) return;
    (void)pthread_mutex_lock(&watchdog->mutex);
    watchdog->is_over = true;
    (void)pthread_cond_signal(&watchdog->stopped);
    (void)pthread_mutex_unlock(&watchdog->mutex);
    (void)pthread_join(watchdog->thread, NULL);
    watchdog_free(watchdog);
}
