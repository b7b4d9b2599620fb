#include "cluster/replication/host/guard.h"

#include "base/fiber.h"
#include "base/ticks.h"
#include "bus/busy.h"
#include "cluster/replication/host/durable.h"

USES_THREAD_LOCAL void
guard_take(struct sets *sets, enum sets_mode mode)
{
    lock_yield();
    lock_take(&sets->lock);
    lock_order.sets = (uint8_t)mode;
    if (sets->config.workers > 1) sets->locked_ticks -= ticks_now();
}

USES_THREAD_LOCAL void
guard_drop(struct sets *sets, enum sets_mode mode)
{
    if (sets->config.workers > 1) {
        if (lock_order.sets == SETS_MODE_EXCLUSIVE)
            sets->leases.is_suspended = false;
        sets->locked_ticks += ticks_now();
        atomic_store_explicit(&sets->status.locked_ticks, sets->locked_ticks,
                              memory_order_relaxed);
        lock_yield();
    }
    lock_order.sets = (uint8_t)mode;
    lock_drop(&sets->lock);
    lock_yield();
}

/* Requests may be waiting for a long command in many ways, such as for an
 * election that it delays. They must not time out meanwhile. */
static void
advance_time(struct sets *sets, int64_t now_ms)
{
    if (now_ms - sets->time.now_ms >= ACTING_AFTER_MS)
        sets->status.busy_ms = now_ms; /* ticks were missed */
    sets->time.now_ms = now_ms;
    for (uint64_t left = sets->executing; left != 0; left &= left - 1) {
        if (now_ms - sets->executions[__builtin_ctzll(left)].admitted_ms >=
            BUSY_ROUND_MS)
            sets->status.busy_ms = sets->status.disturbed_ms = now_ms;
    }
}

/* A single worker has nobody to make way for. */
USES_THREAD_LOCAL void
guard_share(struct sets *sets, struct sets_time time)
{
    ASSERT(lock_order.sets == SETS_MODE_NONE);
    for (;;) {
        guard_take(sets, sets->config.workers > 1 ? SETS_MODE_SHARED
                                                  : SETS_MODE_EXCLUSIVE);
        if (LIKELY(!sets->is_closed)) break;
        guard_drop(sets, SETS_MODE_NONE);
        lock_take(&sets->gate);
        lock_drop(&sets->gate);
    }
    if (time.wall_ms != 0) sets->time.wall_ms = time.wall_ms;
    if (time.now_ms > sets->time.now_ms) advance_time(sets, time.now_ms);
}

/* An open gate's lock is only ever held in passing, so it can be taken here. */
static NOINLINE void
await_executions(struct sets *sets, bool must)
{
    uint64_t left = sets->executing;

    lock_take(&sets->gate);
    sets->is_closed = true;
    guard_drop(sets, SETS_MODE_NONE);
    for (; left != 0; left &= left - 1) {
        struct set_execution *execution =
            &sets->executions[__builtin_ctzll(left)];

        if (must) {
            lock_take(&execution->lock);
        } else if (!lock_take_soon(&execution->lock)) {
            execution->is_overdue = true;
            break;
        }
        lock_drop(&execution->lock);
    }
    guard_take(sets, SETS_MODE_SHARED);
    sets->is_closed = false;
    lock_drop(&sets->gate);
}

static void
become_exclusive(struct sets *sets)
{
    sets->leases.is_suspended = true;
    lock_order.sets = SETS_MODE_EXCLUSIVE;
}

USES_THREAD_LOCAL void
guard_exclude(struct sets *sets)
{
    if (lock_order.sets == SETS_MODE_EXCLUSIVE) return;
    ASSERT(lock_order.sets == SETS_MODE_SHARED);
    if (sets->executing != 0) await_executions(sets, true);
    ASSERT(sets->executing == 0);
    become_exclusive(sets);
}

bool
guard_try_exclude(struct sets *sets)
{
    if (lock_order.sets != SETS_MODE_SHARED)
        return lock_order.sets == SETS_MODE_EXCLUSIVE;
    for (uint64_t left = sets->executing; left != 0; left &= left - 1) {
        if (sets->executions[__builtin_ctzll(left)].is_overdue) return false;
    }
    if (sets->executing != 0) await_executions(sets, false);
    if (sets->executing == 0) become_exclusive(sets);
    return sets->executing == 0;
}

void
guard_enter(struct sets *sets, struct sets_time time)
{
    guard_share(sets, time);
    guard_exclude(sets);
}

/* The thread that has closed the gate may be in the middle of an event. It then
 * does this for the commands that it waits for. */
void
guard_commit(struct sets *sets)
{
    struct local_set *local;

    if (UNLIKELY(sets->is_closed)) return;
    if (UNLIKELY(sets->has_delayed_election)) {
        sets->has_delayed_election = false;
        for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
            rset_elect(local->log);
        guard_note_progress(sets);
    }
    if (sets->durable != NULL && durable_commit(sets))
        guard_note_progress(sets);
}

void
guard_leave(struct sets *sets)
{
    guard_commit(sets);
    guard_drop(sets, SETS_MODE_NONE);
}

void
guard_note_due(struct sets *sets)
{
    atomic_store_explicit(&sets->is_due, true, memory_order_relaxed);
}

void
guard_note_progress(struct sets *sets)
{
    uint64_t workers = atomic_exchange(&sets->waiting_workers, 0);

    sets->status.progress++;
    if (workers != 0) atomic_fetch_or(&sets->workers_to_wake, workers);
    guard_note_due(sets);
}

/* The node saves a ceiling above a noted stamp before any frame leaves. */
uint64_t
guard_mint(struct sets *sets, uint64_t above)
{
    struct stamp last = {max_u64(sets->stamp.bits, above)};

    sets->stamp = stamp_next(last, sets_stamp_ms(sets), sets->self);
    store_note_stamp(sets->config.store, sets->stamp);
    return sets->stamp.bits;
}

void
guard_fence(struct sets *sets)
{
    sets->fence = guard_mint(sets, 0);
}
