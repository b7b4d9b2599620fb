#include "coord/txn/key_locks.h"

#include "coord/execute.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/waiting.h"
#include "coord/waits.h"
#include "storage/txn/branch_format.h"

enum {
    CLAIM_MS = 50,       /* at least */
    WAITERS_MAX = 65536, /* further ones only poll */
};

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

    if (local == NULL || local->ledger.prepares == 0 ||
        call->lease_owner == LEASE_OVERRIDE)
        return NULL;
    if (!flush_lock_admits(local, call->lease_owner))
        oldest = flush_lock_of(local); /* excludes all other prepares */
    if (oldest != NULL && !flush_lock_delays(oldest, call)) return NULL;
    for (uint32_t i = 0; i < count; i++)
        oldest = older(oldest, ledger_holder(&local->ledger, keys[i].hash));
    return oldest;
}

bool
set_locks_allow_sloppy(const struct local_set *local,
                       const struct cmd_call *call)
{
    return set_locks_holder(local, call) == NULL ||
           flush_lock_of(local) != NULL;
}

/* ---- Prepares in an outage ---- */

/* A lock on all keys does not count, because sloppy commands pass it. */
static bool
awaits_quorum(const struct coord *coord, const struct ledger_record *holder,
              uint64_t set)
{
    return holder->note.kind == LEDGER_PREPARE && !flush_is_record(holder) &&
           passage_awaits_quorum(coord, holder, set);
}

static bool
cannot_finish(const struct coord *coord, const struct ledger_record *holder)
{
    return awaits_quorum(coord, holder,
                         sets_id(coord->ordered.sets, holder->note.slot));
}

static bool
cannot_learn_outcome(const struct coord *coord,
                     const struct ledger_record *holder)
{
    return awaits_quorum(coord, holder, ledger_set_at(&holder->note, 0));
}

bool
set_locks_outlast_outage(const struct coord *coord,
                         const struct local_set *local,
                         const struct cmd_call *call)
{
    const struct ledger_record *holder = set_locks_holder(local, call);
    struct branch_head head;

    /* Cells are joined into the keys of an old prepare, which then overwrites.
     */
    return holder != NULL && cannot_finish(coord, holder) &&
           branch_read_head(holder->note.head, &head) &&
           !head.limits.has_old_rules;
}

/* ---- Claims ---- */

/* The next lock on all keys waits for this, so it is only as long as the
 * claimant needs. */
void
set_locks_claim_all(const struct coord *coord, bool has_rounds)
{
    struct ledger_claim *all =
        &coord->ordered.sets->ledgers.claims[FLUSH_LOCK_HASH];
    int64_t until_ms =
        coord_now(coord) + (has_rounds ? CLAIM_MS : 2 * RETRY_MS);

    if (all->hash != FLUSH_LOCK_HASH || all->until_ms < until_ms)
        *all = (struct ledger_claim){FLUSH_LOCK_HASH, until_ms};
}

/* The lock's age stands in for the time that the claimant needs to return. */
static void
claim(const struct coord *coord, const struct ledger_record *holder,
      const struct cmd_call *call)
{
    struct ledger_totals *totals = &coord->ordered.sets->ledgers;
    int64_t more_ms = 4 * (coord_now(coord) - holder->since_ms);
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (lock_id_is_outer(holder->note.transaction)) {
        set_locks_claim_all(coord, call->lease_owner != 0);
        return;
    }
    if (more_ms > coord->timeout_ms) more_ms = coord->timeout_ms;
    for (uint32_t i = 0; i < count; i++) {
        if (totals->locks[keys[i].slot] == 0 &&
            !ledger_may_hold(totals, keys[i].hash, true))
            continue;
        totals->claims[keys[i].hash % LEDGER_CLAIMS] = (struct ledger_claim){
            keys[i].hash, coord_now(coord) + CLAIM_MS + more_ms};
    }
}

static bool
is_claimed(const struct local_set *local, uint64_t hash, int64_t more_ms)
{
    const struct ledger_claim *one =
        &local->sets->ledgers.claims[hash % LEDGER_CLAIMS];

    return one->hash == hash && one->until_ms != 0 &&
           local->sets->time.now_ms < one->until_ms + more_ms;
}

bool
set_locks_is_claimed(const struct local_set *local, uint64_t hash)
{
    return is_claimed(local, hash, 0);
}

bool
set_locks_are_claimed(const struct local_set *local,
                      const struct cmd_call *call)
{
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (is_claimed(local, call->keys[i].hash, 0)) return true;
    }
    return false;
}

/* Once the lock has another set of this node, it renews the claim itself. */
bool
set_locks_is_all_claimed(const struct coord *coord,
                         const struct local_set *local, uint64_t lock)
{
    const struct local_set *other;

    for (uint32_t at = 0; (other = sets_next_local(local->sets, &at));) {
        if (ledger_find(&other->ledger, lock) != NULL &&
            rset_own_tenure(other->log) != 0)
            return false;
    }
    /* A claimant that has got its leases needs further rounds to commit. */
    return is_claimed(
        local, FLUSH_LOCK_HASH,
        leases_any(&coord->env->shared->leases) ? coord->timeout_ms / 4 : 0);
}

/* ---- Waiting ---- */

void
set_locks_await(struct coord *coord, struct op *op, uint64_t hold)
{
    bool is_listed = op->passage.awaited != 0;

    waits_stop_timeout(op, WAIT_KEY, coord_now(coord));
    coord->ordered.sets->ledgers.waiting_workers |= UINT64_C(1)
                                                    << coord->env->worker;
    if (!is_listed) {
        if (coord->lock_waiters.used >= WAITERS_MAX * sizeof(op->id)) return;
        buf_must_add(&coord->lock_waiters, &op->id, sizeof(op->id));
    }
    op->passage.awaited = hold;
}

void
set_locks_wake(struct coord *coord)
{
    struct ledger_totals *totals = &coord->ordered.sets->ledgers;

    if (totals->waiting_workers == 0) return;
    totals->woken_workers |= totals->waiting_workers;
    coord->workers_to_wake |= totals->waiting_workers;
    totals->waiting_workers = 0;
}

bool
set_locks_are_due(const struct coord *coord)
{
    return coord->lock_waiters.used > 0 &&
           (coord->ordered.sets->ledgers.woken_workers >> coord->env->worker &
            1);
}

/* A hot key has many holds and waiters, and each end of a hold wakes all. */
static bool
still_waits(const struct sets *sets, const struct op *op)
{
    const struct local_set *local =
        op->passage.awaited != 0 ? sets_find(sets, op->set.id) : NULL;
    const struct ledger_record *hold =
        local != NULL ? ledger_find(&local->ledger, op->passage.awaited) : NULL;

    return hold != NULL && hold->unordered <= op->passage.found;
}

void
set_locks_retry(struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    uint64_t *ids = (void *)coord->lock_waiters.data;
    uint64_t worker = UINT64_C(1) << coord->env->worker;
    size_t kept = 0;

    waiting_lock(coord);
    sets->ledgers.woken_workers &= ~worker;
    for (size_t i = 0; i < coord->lock_waiters.used / sizeof(*ids); i++) {
        struct op *op = op_find(coord, ids[i]);

        if (op == NULL) continue;
        if (op->step == STEP_RETRY && still_waits(sets, op)) {
            ids[kept++] = ids[i];
            continue;
        }
        op->passage.awaited = 0;
        if (op->step == STEP_RETRY) op_set_timer(coord, op, 0);
    }
    coord->lock_waiters.used = kept * sizeof(*ids);
    if (kept > 0) {
        sets->ledgers.waiting_workers |= worker;
    } else {
        buf_deinit(&coord->lock_waiters);
    }
    sets_leave(sets);
}

/* Short commits wait only for older ones, and no other transaction waits for a
 * lock. So there is no cycle. */
static bool
may_wait_for(const struct branch_head *head, const struct ledger_record *holder)
{
    struct branch_head other;

    if (holder == NULL) return true;
    if (!branch_read_head(holder->note.head, &other)) return false;
    if (!(other.flags & BRANCH_SHORT)) return true;
    return (head->flags & BRANCH_MAY_WAIT) &&
           (other.wall_ms != head->wall_ms
                ? other.wall_ms < head->wall_ms
                : other.transaction < head->transaction);
}

/* Its commands run at the time when it began, so it does not wait for long. */
bool
set_locks_refuse_short(struct coord *coord, struct op *op,
                       const struct local_set *local, struct cmd_call *call)
{
    const struct ledger_record *holder = set_locks_holder(local, call);
    struct branch_head head;
    bool may_wait =
        branch_read_head(call->args[1], &head) &&
        op_age_ms(coord, op) < coord->timeout_ms / 4 &&
        flush_lock_of(local) == NULL && passage_conflict(local, call) == NULL &&
        !(cmd_keys_are_moving(coord->env->shared) && cmd_has_leaving_key(call));

    /* The holder's node thus learns that this key's set should decide. */
    if (holder != NULL && head.phase == PHASE_DECIDE)
        claim(coord, holder, call);
    for (uint32_t i = 0; i < call->key_count && may_wait; i++)
        may_wait = may_wait_for(
            &head, ledger_holder(&local->ledger, call->keys[i].hash));
    if (!may_wait) {
        execute_reply_branch(call, BRANCH_CONFLICT);
        return true;
    }
    op_mark(op, OP_MAY_PARK);
    if (holder != NULL) set_locks_await(coord, op, 0);
    return false;
}

/* A low threshold is meant for scripts. */
static bool
is_stuck(const struct coord *coord, int64_t since_ms)
{
    int64_t most_ms = settings_int(coord->env->shared->settings,
                                   SETTING_BUSY_REPLY_THRESHOLD);
    int64_t age_ms = coord_now(coord) - since_ms;

    return most_ms > 0 && age_ms >= most_ms && age_ms >= 4 * coord->timeout_ms;
}

/* Frames are taken before the turn that notices a stall. */
static bool
has_just_stalled(const struct coord *coord)
{
    int64_t since_ms = coord_now(coord) - coord->timeout_ms;

    return coord->ordered.turn_ms < since_ms ||
           coord->ordered.stalled_ms > since_ms;
}

/* An error just as the quorum returns could refuse one part of a write whose
 * others have run. Links return before the view shows a quorum, so the caller
 * may also count an outage that seems to go on. */
bool
set_locks_follow_outage(const struct coord *coord, bool counts_present)
{
    const struct generation *present = &coord->ordered.sets->present;

    for (uint32_t i = 0; present->table != NULL && i < present->table->count;
         i++) {
        const struct outage *outage = &present->views[i].outage;

        if (!is_stuck(coord, outage->ended_ms) ||
            (outage->lacks_quorum && counts_present))
            return true;
    }
    return has_just_stalled(coord);
}

static bool
is_overdue(const struct coord *coord, const struct op *op,
           const struct ledger_record *holder)
{
    /* Each attempt of a transaction has new branches, which never grow old. */
    bool is_young =
        !op_is_branch(op) && op_age_ms(coord, op) < coord->timeout_ms;

    return is_stuck(coord, holder->since_ms) &&
           (flush_is_record(holder) ||
            !set_locks_follow_outage(coord, is_young));
}

bool
set_locks_has_stuck_lock(const struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    const struct local_set *local;
    bool has_one = false;

    if (coord_is_alone(coord)) {
        struct holder holder = leases_holder(&coord->env->shared->leases, 0);

        return lock_id_is_outer(holder.owner) &&
               is_stuck(coord, holder.since_ms);
    }
    if (sets->ledgers.prepares == 0) return false;
    waiting_lock(coord);
    for (uint32_t at = 0; !has_one && (local = sets_next_local(sets, &at));) {
        const struct ledger_record *lock = flush_live_lock_of(local);

        /* Unless it is being renewed, this copy may have missed its end. */
        has_one = lock != NULL && lock_id_is_outer(lock->note.transaction) &&
                  lock->resolve_ms != INT64_MAX &&
                  lock->resolve_ms > coord_now(coord) &&
                  is_stuck(coord, lock->since_ms);
    }
    sets_leave(sets);
    return has_one;
}

/* A branch must not wait, because it may hold what the other one needs. */
static bool
refuse(struct coord *coord, struct op *op, struct cmd_call *call,
       const struct ledger_record *holder, uint64_t awaited)
{
    if (holder == NULL) return false;
    if (call->lease_owner != 0 ||
        (!ledger_is_hold(&holder->note) &&
         op_age_ms(coord, op) > coord_now(coord) - holder->since_ms + 1))
        claim(coord, holder, call);
    if (passage_is_stuck(coord, holder) || cannot_finish(coord, holder)) {
        reply_error(call->reply, STUCK_HOLD_ERROR);
    } else if (cannot_learn_outcome(coord, holder)) {
        reply_error(call->reply, STUCK_LOCK_ERROR);
    } else if (is_overdue(coord, op, holder)) {
        reply_error(call->reply,
                    lock_id_is_outer(holder->note.transaction)
                        ? ALL_KEYS_BUSY_ERROR
                        : "BUSY a key is locked by a transaction whose outcome "
                          "is at owners that cannot be reached; nothing was "
                          "written");
    } else if (call->lease_owner != 0) {
        execute_reply_branch(call, BRANCH_LOCKED);
    } else {
        set_locks_await(coord, op, awaited);
        return false;
    }
    return true;
}

bool
set_locks_refuse(struct coord *coord, struct op *op, struct local_set *local,
                 struct cmd_call *call)
{
    const struct ledger_record *holder = set_locks_holder(local, call);
    uint64_t youngest = 0;

    if (holder == NULL && local != NULL &&
        call->lease_owner != LEASE_OVERRIDE &&
        (holder = passage_obstacle(coord, op, local, call, &youngest)) !=
            NULL &&
        !passage_wait(coord, op, local, call, holder))
        claim(coord, holder, call);
    if (!refuse(coord, op, call, holder, youngest)) return false;
    if (op->passage.tenure != 0) set_locks_leave(coord, op, local);
    return true;
}

void
set_locks_leave(struct coord *coord, struct op *op, struct local_set *local)
{
    if (op->passage.place != 0) set_locks_wake(coord);
    passage_leave(op, local);
}

bool
set_locks_refuse_stage(struct coord *coord, struct op *op,
                       struct cmd_call *call)
{
    struct sets *sets = coord->ordered.sets;
    const struct ledger_record *oldest = NULL;
    bool is_refused;

    if (sets == NULL) return false;
    /* A PREPARE that began before the leases has its entry once it unlocks. */
    for (uint32_t i = 0; i < call->key_count; i++) {
        store_lock(call->store, call->keys[i].slot);
        store_unlock(call->store, call->keys[i].slot);
    }
    if (ledger_locks_nothing(&sets->ledgers)) return false;
    waiting_lock(coord);
    for (uint32_t i = 0; i < call->key_count; i++) {
        const struct store_key *key = &call->keys[i];
        const struct ledger_lock *hold;
        const struct local_set *local =
            sets_find(sets, sets_id(sets, key->slot));

        if (local == NULL) continue;
        if (!flush_lock_admits(local, call->lease_owner))
            oldest = older(oldest, flush_live_lock_of(local));
        oldest = older(oldest, ledger_holder(&local->ledger, key->hash));
        hold = ledger_next_hold(&local->ledger, key->hash, NULL);
        /* A fork cannot end its holds, and passes them. */
        if (hold != NULL && rset_outage(local->log).acting == RSET_NO_OWNER)
            oldest = older(oldest, hold->record);
    }
    is_refused = refuse(coord, op, call, oldest, 0);
    sets_leave(sets);
    return is_refused;
}
