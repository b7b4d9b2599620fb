#include "coord/txn/key_locks.h"

#include "coord/execute.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/waiting.h"

static const struct ledger_record *
older(const struct ledger_record *one, const struct ledger_record *other)
{
    return one == NULL || (other != NULL && other->since_ms < one->since_ms)
               ? other
               : one;
}

/* A transaction that finishes holds all of its locks. */
const struct ledger_record *
set_locks_holder(const struct local_set *local, const struct cmd_call *call)
{
    const struct ledger_record *oldest = NULL;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (local == NULL || call->lease_owner == LEASE_OVERRIDE) return NULL;
    oldest = flush_hold_of(local); /* excludes all other prepares */
    for (uint32_t i = 0; i < count; i++)
        oldest = older(oldest, ledger_holder(&local->ledger, keys[i].hash));
    return oldest;
}

bool
set_locks_allow_sloppy(const struct local_set *local,
                       const struct cmd_call *call)
{
    return set_locks_allow(local, call) || flush_hold_of(local) != NULL;
}

/* A low threshold is meant for scripts. */
static bool
is_stuck(const struct coord *coord, const struct ledger_record *holder)
{
    int64_t most_ms = settings_int(coord->env->shared->settings,
                                   SETTING_BUSY_REPLY_THRESHOLD);
    int64_t age_ms = coord_now(coord) - holder->since_ms;

    return most_ms > 0 && age_ms >= most_ms && age_ms >= 4 * coord->timeout_ms;
}

/* A branch must not wait, because it may hold what the other one needs. */
static bool
refuse(struct coord *coord, struct cmd_call *call,
       const struct ledger_record *holder)
{
    if (holder == NULL) return false;
    if (is_stuck(coord, holder)) {
        reply_error(call->reply,
                    "BUSY a key is locked by a transaction whose outcome is at "
                    "owners that cannot be reached; nothing was written");
    } else if (call->lease_owner != 0) {
        execute_reply_branch(call, BRANCH_LOCKED);
    } else {
        coord->op->set.delayed_ms = coord_now(coord);
        return false;
    }
    return true;
}

bool
set_locks_refuse(struct coord *coord, const struct local_set *local,
                 struct cmd_call *call)
{
    return refuse(coord, call, set_locks_holder(local, call));
}

bool
set_locks_refuse_stage(struct coord *coord, struct cmd_call *call)
{
    struct sets *sets = coord->ordered.sets;
    const struct ledger_record *oldest = NULL;
    bool is_refused;

    if (sets == NULL || sets->ledgers.prepares == 0) return false;
    waiting_lock(coord);
    for (uint32_t i = 0; i < call->key_count; i++) {
        const struct store_key *key = &call->keys[i];
        const struct local_set *local =
            sets_find(sets, sets_id(sets, key->slot));

        if (local == NULL) continue;
        oldest = older(oldest, flush_live_hold_of(local));
        oldest = older(oldest, ledger_holder(&local->ledger, key->hash));
    }
    is_refused = refuse(coord, call, oldest);
    sets_leave(sets);
    return is_refused;
}
