#include "replication/host/guard.h"

#include "replication/host/durable.h"

static _Thread_local enum guard_hold hold;

void
guard_enter(struct sets *sets, struct sets_time time)
{
    ASSERT(hold == GUARD_FREE);
    lock_take(&sets->lock);
    hold = GUARD_HELD;
    sets->time.wall_ms = time.wall_ms;
    if (time.now_ms > sets->time.now_ms) sets->time.now_ms = time.now_ms;
}

void
guard_enter_to_drop(struct sets *sets)
{
    ASSERT(hold == GUARD_FREE);
    lock_take(&sets->lock);
    hold = GUARD_DROPPING;
}

void
guard_commit(struct sets *sets)
{
    if (durable_commit(sets)) guard_note_progress(sets);
}

void
guard_leave(struct sets *sets)
{
    guard_commit(sets);
    hold = GUARD_FREE;
    lock_drop(&sets->lock);
}

enum guard_hold
guard_hold(void)
{
    return hold;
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

    sets->stamp = stamp_next(last, sets->time.wall_ms, sets->self);
    store_note_stamp(sets->config.store, sets->stamp);
    return sets->stamp.bits;
}

void
guard_fence(struct sets *sets)
{
    sets->fence = guard_mint(sets, 0);
}
