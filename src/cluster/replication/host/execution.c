#include "cluster/replication/host/execution.h"

#include "cluster/replication/host/reads.h"

enum { SLOW_MS = 5 };

void
execution_begin(struct local_set *local, uint32_t worker,
                const struct rset_request *request)
{
    struct sets *sets = local->sets;
    struct set_execution *execution;

    if (lock_order.sets == SETS_MODE_EXCLUSIVE) return;
    ASSERT(lock_order.sets == SETS_MODE_SHARED && !sets->is_closed);
    execution = &sets->executions[worker];
    lock_take(&execution->lock);
    execution->local = local;
    execution->request = request;
    execution->admitted_ms = sets->time.now_ms;
    execution->seen_ms = 0;
    execution->is_overdue = false;
    sets->executing |= UINT64_C(1) << worker;
    if (request != NULL) rset_begin_write(local->log);
    lock_order.worker = (uint8_t)worker;
    lock_order.is_writing = request != NULL;
    guard_drop(sets, SETS_MODE_EXECUTING);
}

void
execution_end(struct sets *sets)
{
    struct set_execution *execution;

    if (lock_order.sets == SETS_MODE_EXCLUSIVE) return;
    (void)execution_lock(sets);
    ASSERT(lock_order.sets == SETS_MODE_RETURNED);
    execution = &sets->executions[lock_order.worker];
    if (execution->request != NULL)
        sets->has_delayed_election |= rset_end_write(execution->local->log);
    if (execution->reads.used > 0) reads_collect(sets, execution);
    sets->executing &= ~(UINT64_C(1) << lock_order.worker);
    if (sets->has_deferred) guard_note_due(sets);
    lock_order.is_writing = false;
    lock_drop(&execution->lock);
}

bool
execution_is_in(const struct local_set *local)
{
    for (uint64_t left = local->sets->executing; left != 0; left &= left - 1) {
        if (local->sets->executions[__builtin_ctzll(left)].local == local)
            return true;
    }
    return false;
}

bool
execution_has_session(const struct local_set *local, uint32_t session)
{
    const struct sets *sets = local->sets;

    for (uint64_t left = sets->executing; left != 0; left &= left - 1) {
        const struct set_execution *other =
            &sets->executions[__builtin_ctzll(left)];

        if (other->local == local && other->request != NULL &&
            other->request->session == session)
            return true;
    }
    return false;
}

bool
execution_may_be_slow(const struct sets *sets, int64_t least_ms)
{
    if (least_ms < SLOW_MS) least_ms = SLOW_MS;
    for (uint64_t left = sets->executing; left != 0; left &= left - 1) {
        if (sets->time.now_ms -
                sets->executions[__builtin_ctzll(left)].admitted_ms >=
            least_ms)
            return true;
    }
    return false;
}

/* A worker's own time is that of its turn's start. So a command's age counts
 * from when another worker first saw it. */
uint64_t
execution_slow_workers(struct sets *sets)
{
    int64_t now_ms = sets->time.now_ms;
    uint64_t slow = 0;

    for (uint64_t left = sets->executing; left != 0; left &= left - 1) {
        int worker = __builtin_ctzll(left);
        struct set_execution *other = &sets->executions[worker];

        if (other->seen_ms == 0) other->seen_ms = now_ms;
        if (now_ms - other->seen_ms >= SLOW_MS) slow |= UINT64_C(1) << worker;
    }
    return slow;
}
