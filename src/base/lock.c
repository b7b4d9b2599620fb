#include "base/lock.h"

#include "base/lock_order.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { SPINS = 200 }; /* about a microsecond: longer than a critical section */

thread_local bool lock_has_slept;
thread_local struct lock_order lock_order;
void (*lock_scheduler)(const struct lock *awaited, bool may_give_up);

static void
pause_briefly(void)
{
#if defined(__x86_64__)
    __builtin_ia32_pause();
#endif
}

bool
lock_spin(struct lock *lock)
{
    for (uint32_t i = 0; i < SPINS; i++) {
        if (!lock_is_taken(lock) && lock_try(lock)) return true;
        pause_briefly();
    }
    return false;
}

static bool
take_contended(struct lock *lock)
{
    return atomic_exchange_explicit(&lock->state, 2, memory_order_acquire) == 0;
}

static void
sleep_for(struct lock *lock, const struct timespec *limit)
{
    if (lock_scheduler != NULL) {
        lock_scheduler(lock, limit != NULL);
    } else {
        (void)syscall(SYS_futex, &lock->state, FUTEX_WAIT_PRIVATE, 2, limit,
                      NULL, 0);
    }
    lock_has_slept = true;
}

void
lock_take_slowly(struct lock *lock)
{
    if (lock_spin(lock)) return;
    while (!take_contended(lock))
        sleep_for(lock, NULL);
}

/* Giving up leaves the state at 2, so no other sleeper misses its wake-up. */
bool
lock_take_soon(struct lock *lock)
{
    static const struct timespec limit = {.tv_nsec = 2L * 1000 * 1000};

    if (lock_spin(lock) || take_contended(lock)) return true;
    sleep_for(lock, &limit);
    return take_contended(lock);
}

void
lock_wake(struct lock *lock)
{
    (void)syscall(SYS_futex, &lock->state, FUTEX_WAKE_PRIVATE, 1, NULL, NULL,
                  0);
}
