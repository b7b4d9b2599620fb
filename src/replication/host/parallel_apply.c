#include "replication/host/parallel_apply.h"

#include "replication/host/execution.h"

/* Small values of this size take about as long as a thread takes to wake. */
enum { SHARE_BYTES = 32 * 1024 };

uint32_t
parallel_apply_workers(const struct sets *sets, size_t bytes)
{
    return (uint32_t)min_u64(
        sets->config.workers,
        sets->config.shares_small_frames ? bytes : bytes / SHARE_BYTES);
}

void
parallel_apply_begin(struct sets *sets, uint32_t worker, size_t bytes)
{
    ASSERT(sets->applying.local == NULL);
    sets->applying.worker = worker;
    /* Prefixes with fewer copies retain replaced values under the lock. */
    sets->applying.is_shared = sets->order.replacing == NULL &&
                               parallel_apply_workers(sets, bytes) > 1;
}

/* A read that is executing could see a part of an entry. And lanes cannot be
 * deferred, so they must not come to wait for a slow command. */
static bool
select_set(struct local_set *local)
{
    struct sets *sets = local->sets;

    if (sets->applying.local == local) return true;
    parallel_apply_finish(sets);
    if (execution_may_be_slow(sets, 0)) return false;
    if (execution_is_in(local) && !guard_try_exclude(sets)) return false;
    sets->applying.local = local;
    sets->lanes.scope = local_set_scope(local);
    sets->lanes.wall_ms = sets->time.wall_ms;
    return true;
}

bool
parallel_apply_add(struct local_set *local, struct bytes changes)
{
    struct sets *sets = local->sets;

    if (!sets->applying.is_shared) return false;
    if (!rset_info(local->log).is_repairing && select_set(local) &&
        lanes_add(&sets->lanes, changes))
        return true;
    parallel_apply_finish(sets);
    return false;
}

void
parallel_apply_finish(struct sets *sets)
{
    const struct sets_links *links = &sets->config.links;
    struct local_set *local = sets->applying.local;
    uint32_t self = sets->applying.worker, workers;
    enum sets_hold hold = lock_order.sets;
    bool is_applied;

    if (local == NULL) return;
    guard_close(sets);
    workers = (uint32_t)min_u64(parallel_apply_workers(sets, sets->lanes.bytes),
                                lanes_open(&sets->lanes));
    for (uint32_t i = 1; i < workers; i++)
        links->wake(links->context, self, (self + i) % sets->config.workers);
    is_applied = lanes_finish(&sets->lanes);
    guard_reopen(sets, hold);
    sets->applying.local = NULL;
    if (is_applied) return;
    local->is_damaged = true;
    sets->status.diverged++;
}
