#include "coord/one_set/parallel.h"

#include "cluster/replication/host/forks/own_writes.h"
#include "coord/one_set/flush_step.h"
#include "coord/op.h"
#include "coord/waits.h"
#include "coord/windows/passage.h"
#include "storage/store/reclaim.h"

enum { YOUNG_MS = 20 };

/* A flush locks all keys without counting in any slot. */
bool
parallel_is_ruled_out(const struct local_set *local)
{
    return local->ledger.prepares > 0 && flush_lock_of(local) != NULL;
}

void
parallel_begin(struct execution *exec)
{
    struct sets *sets = exec->sets;
    struct op *op = exec->op;

    exec->on_busy = BUSY_BLOCK;
    if (sets->executing != 0) {
        int64_t age_ms = op_age_ms(exec->coord, op);

        if (age_ms < YOUNG_MS) exec->on_busy = BUSY_PROBE;
        if (execution_may_be_slow(sets, age_ms - YOUNG_MS))
            exec->on_busy = BUSY_AVOID;
    }
    execution_begin(exec->local, exec->coord->env->worker,
                    op->is_write ? &op->set.request : NULL);
}

bool
parallel_check_ledger(struct execution *exec, const struct cmd_call *call)
{
    struct sets *sets = exec->sets;
    bool must_look = lock_order.sets != SETS_MODE_EXECUTING;
    bool was_taken, is_unlocked;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (uint32_t i = 0; i < count && !must_look; i++)
        must_look = sets->ledgers.locks[keys[i].slot] != 0 ||
                    ledger_may_hold(&sets->ledgers, keys[i].hash,
                                    call->spec->flags & CMD_WRITE);
    if (!must_look) return true;
    was_taken = execution_lock(sets);
    is_unlocked =
        set_locks_holder(exec->local, call) == NULL &&
        (call->lease_owner == LEASE_OVERRIDE || passage_allows(exec, call));
    execution_unlock(sets, was_taken);
    return is_unlocked;
}

static bool
lacks_writes_of_outage(struct sets *sets)
{
    bool was_taken, lacks;

    if (!own_writes_exist(sets)) return false;
    was_taken = execution_lock(sets);
    lacks = sets->peer_writes.holders != NULL;
    execution_unlock(sets, was_taken);
    return lacks;
}

bool
parallel_has_all_keys(const struct execution *exec)
{
    const struct coord *coord = exec->coord;

    return exec->local->set->slot_count == coord->view->slot_count &&
           ledger_locks_nothing(&exec->sets->ledgers) &&
           !lacks_writes_of_outage(exec->sets) &&
           !cmd_keys_are_moving(coord->env->shared);
}

/* A script that passes a hold takes effect in the past, when others may still
 * have read this key. */
bool
parallel_has_key(struct execution *exec, const struct cmd_call *one)
{
    return sets_has_slot(exec->local, one->keys->slot) &&
           !own_writes_are_in(exec->sets, one->keys->slot) &&
           parallel_is_unlocked(exec, one) && !exec->has_passed;
}

bool
parallel_must_wait(struct execution *exec, const struct cmd_call *call)
{
    const struct store_key *keys;
    uint32_t count;

    if (LIKELY(exec->on_busy == BUSY_BLOCK)) return false;
    keys = cmd_located_keys(call, &count);
    for (uint32_t i = 0; i < count; i++) {
        if (!store_is_locked(call->store, keys[i].slot)) continue;
        if (!(exec->on_busy == BUSY_PROBE
                  ? store_visit_lazily
                  : store_try_lock_lazily)(call->store, keys[i].slot)) {
            exec->on_busy = BUSY_AVOID;
            waits_stop_timeout(exec->op, WAIT_KEY, coord_now(exec->coord));
            return true;
        }
        store_unlock(call->store, keys[i].slot);
    }
    return false;
}

bool
parallel_may_run(void *self, const struct cmd_call *call)
{
    return parallel_is_unlocked(self, call) && !parallel_must_wait(self, call);
}
