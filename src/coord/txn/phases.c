#include "coord/txn/phases.h"

#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/pause.h"
#include "cluster/replication/host/transactions.h"
#include "coord/execute.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/parallel.h"
#include "coord/txn/check.h"
#include "coord/txn/key_locks.h"
#include "coord/waits.h"
#include "redis/command/gates.h"
#include "storage/txn/key_set.h"

enum {
    RECORDS_MAX = 1 << 18, /* of a set */
    LEDGER_BYTES_MAX = 512 << 20,
    MAXMEMORY_SHARE = 4, /* for all ledgers of a node */
    FLUSH_WAIT_MS = 50,  /* it asks again before then */
};

static enum branch_result
admit_record(const struct local_set *local, const struct cmd_call *call,
             const struct branch_head *head)
{
    const struct ledger *ledger = &local->ledger;
    uint64_t max_bytes =
        (uint64_t)settings_int(call->env->shared->settings, SETTING_MAXMEMORY);
    size_t bytes = head->phase == PHASE_PREPARE
                       ? call->args[1].size + call->args[2].size
                       : head->others.size;

    if (bytes > LEDGER_BYTES_MAX) return BRANCH_TOO_LARGE;
    if (head->phase == PHASE_PREPARE && max_bytes > 0 &&
        ledger->totals->bytes > max_bytes / MAXMEMORY_SHARE)
        return BRANCH_NO_MEMORY;
    if (transactions_are_draining(local) ||
        ledger->by_id.count >= RECORDS_MAX ||
        ledger->bytes + bytes > LEDGER_BYTES_MAX ||
        ledger_find(ledger, head->transaction) != NULL)
        return BRANCH_LOST;
    /* Only leases keep fetched values here. */
    if ((head->flags & BRANCH_SHORT) &&
        (store_has_stubs(call->store) ||
         (head->phase == PHASE_PREPARE && set_locks_are_claimed(local, call))))
        return BRANCH_CONFLICT;
    if (head->phase == PHASE_DECIDE)
        return head->fence == local->sets->fence ? BRANCH_OK : BRANCH_LOST;
    /* The lock that it waited for may be this transaction's. */
    return (local->sets->time.now_ms < local->flush_ms &&
            !lock_id_is_inner(head->transaction)) ||
                   sets_are_paused(local->sets)
               ? BRANCH_LOCKED
               : BRANCH_OK;
}

static bool
is_prepared(const struct local_set *local, uint64_t transaction)
{
    const struct ledger_record *record =
        ledger_find(&local->ledger, transaction);

    return record != NULL && record->note.kind == LEDGER_PREPARE;
}

/* The attempt with leases reports the error. */
bool
phases_check_node(struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    bool grows = call->args[1].data[0] & BRANCH_NEEDS_ROOM;

    if ((!grows || cmd_check_room(call)) && gates_check_branch_log(call, grows))
        return true;
    call->reply->out.used = start;
    execute_reply_branch(call, BRANCH_LOST);
    return false;
}

bool
phases_admit(struct execution *exec, struct cmd_call *call)
{
    struct local_set *local = exec->local;
    enum branch_result result = BRANCH_OK;
    uint64_t fence = 0;
    struct branch_head head;

    if (!branch_read_head(call->args[1], &head)) return true;
    if (head.phase <= PHASE_DECIDE && lock_id_is_inner(head.transaction) &&
        !flush_lock_admits(local, head.transaction)) {
        execute_reply_branch(call, BRANCH_LOST);
        return false;
    }
    CHECK_RULES(fence = local->sets->fence);
    switch (head.phase) {
    case PHASE_NONE: return true;
    case PHASE_PREPARE:
    case PHASE_DECIDE:
        result = admit_record(local, call, &head);
        if (result != BRANCH_OK) break;
        CHECK_RULES(txn_check_phase(local, &head));
        return true;
    case PHASE_FINISH:
        if (call->args[2].size == 0 || !is_prepared(local, head.transaction))
            break;
        CHECK_RULES(txn_check_phase(local, &head));
        return true;
    case PHASE_POLL:
    case PHASE_ASK:
        /* Only a flush prepares its deciding set. It is undecided then. */
        if (head.phase == PHASE_ASK && is_prepared(local, head.transaction))
            result = BRANCH_LOCKED;
        if (ledger_find(&local->ledger, head.transaction) != NULL) break;
        if (head.phase == PHASE_ASK) guard_fence(local->sets);
        result = BRANCH_UNKNOWN;
        break;
    }
    if (head.phase == PHASE_ASK)
        CHECK_RULES(txn_check_asked(local, &head, result, fence));
    execute_reply_branch(call, result);
    return false;
}

static void
write_prepare(struct buf *out, struct ledger_note note,
              const struct cmd_call *call, uint64_t moment)
{
    struct bytes head = call->args[1];
    struct buf fields = {0};

    buf_must_reserve(&fields,
                     head.size + (call->key_count + 1UL) * LEDGER_KEY_BYTES);
    wire_put_raw(&fields, head);
    branch_set_fence(fields.data, head.size, moment);
    for (uint32_t i = 0; i < call->key_count; i++)
        ledger_key_write(&fields, call->keys[i].slot, call->keys[i].hash);
    note.kind = LEDGER_PREPARE;
    note.head = bytes_of(fields.data, head.size);
    note.keys = buf_rest(&fields, head.size);
    note.commands = call->args[2];
    ledger_note_write(out, &note);
    buf_deinit(&fields);
}

void
phases_note(struct execution *exec, const struct cmd_call *call,
            struct bytes reply, struct buf *out)
{
    struct ledger_note note = {.kind = LEDGER_REMOVAL};
    struct branch_head head;

    if (!branch_result_is(reply, BRANCH_OK) ||
        !branch_read_head(call->args[1], &head) || head.phase == PHASE_NONE ||
        head.phase > PHASE_FINISH)
        return;
    note.transaction = head.transaction;
    if (head.phase != PHASE_FINISH) {
        note.kind = LEDGER_OUTCOME;
        note.slot = call->keys[0].slot;
        note.copies = ring_view_as_set(exec->coord->view, exec->quorum.w);
        note.sets = head.others;
        if (head.flags & BRANCH_SHORT)
            note.head = bytes_of(call->args[1].data, 1);
    } else if (is_prepared(exec->local, head.transaction)) {
        set_locks_wake(exec->coord);
    } else {
        return;
    }
    if (head.phase == PHASE_PREPARE) {
        write_prepare(out, note, call, branch_moment_of(reply));
    } else {
        ledger_note_write(out, &note);
    }
}

struct screen {
    struct execution *exec;
    struct key_set prepared; /* or finished, earlier in the batch */
    struct key_set decided;
};

static bool
may_run_in_batch(void *self, const struct cmd_call *one)
{
    struct screen *screen = self;
    const struct local_set *local = screen->exec->local;
    struct branch_head head;

    if (!branch_read_head(one->args[1], &head) || head.set != local->set->id ||
        !(head.flags & BRANCH_SHORT) || head.phase > PHASE_FINISH)
        return false;
    if (head.phase == PHASE_FINISH
            ? !is_prepared(local, head.transaction)
            : admit_record(local, one, &head) != BRANCH_OK ||
                  !set_locks_allow(local, one))
        return false;
    for (uint32_t i = 0; i < one->key_count; i++) {
        const struct store_key *key = &one->keys[i];

        /* Locks take effect only with the entry. And a prepare tries its
         * commands out, which must not mix with a key's real changes. */
        if (key_set_find(&screen->prepared, key) != KEY_SET_NONE ||
            (head.phase == PHASE_PREPARE &&
             key_set_find(&screen->decided, key) != KEY_SET_NONE) ||
            key_set_add(head.phase == PHASE_DECIDE ? &screen->decided
                                                   : &screen->prepared,
                        key) == KEY_SET_NONE)
            return false;
    }
    CHECK_RULES(txn_check_phase(local, &head));
    return true;
}

static bool
screen_one(void *self, const struct cmd_call *one)
{
    struct execution *exec = ((struct screen *)self)->exec;
    struct sets *sets = exec->sets;
    bool was_taken = execution_lock(sets);
    bool may_run = may_run_in_batch(self, one);

    execution_unlock(sets, was_taken);
    return may_run && !parallel_must_wait(exec, one);
}

bool
phases_screen_batch(struct execution *exec, struct cmd_call *call)
{
    struct screen screen = {.exec = exec};
    bool may_run = cmd_batch_screen(call, screen_one, &screen);

    key_set_deinit(&screen.prepared);
    key_set_deinit(&screen.decided);
    return may_run;
}

void
phases_note_batch(struct execution *exec, const struct cmd_call *call,
                  struct bytes reply, struct buf *out)
{
    struct cmd_batch_result results[CMD_BATCH_MAX];
    uint32_t count = call->env->batch->count;
    struct cmd_call one = *call;

    if (!cmd_batch_read_results(reply, count, results)) return;
    buf_must_reserve(out, exec->op->args.used * 5 / 4);
    ledger_write_removals(&exec->local->ledger, out);
    for (uint32_t i = 0; i < count; i++) {
        if (results[i].bytes == 0) continue;
        cmd_batch_focus(&one, call, i);
        phases_note(exec, &one,
                    bytes_of(reply.data + results[i].at, results[i].bytes),
                    out);
    }
}

/* Whoever waits in a set other than the deciding one has locked that one. So
 * one of the two has lost it, and may wait for the other elsewhere. Recovery
 * asks which. */
static void
doubt_lock(const struct coord *coord, const struct local_set *local)
{
    const struct ledger_record *lock = flush_lock_of(local);

    if (lock_id_is_outer(lock->note.transaction) &&
        lock->resolve_ms != INT64_MAX &&
        ledger_set_at(&lock->note, 0) != local->set->id)
        ledger_find(&local->ledger, lock->note.transaction)->resolve_ms =
            coord_now(coord);
}

bool
phases_delay_flush(const struct coord *coord, struct op *op,
                   struct local_set *local, uint64_t id)
{
    bool is_inside = flush_lock_admits(local, id);

    /* A flush whose lock has ended is refused. */
    if (lock_id_is_inner(id) && !is_inside) return false;
    if (local->ledger.prepares + local->ledger.holds > (is_inside ? 1 : 0)) {
        /* A lock on all keys keeps new prepares out by itself. */
        if (flush_lock_of(local) == NULL) {
            local->flush_ms = coord_now(coord) + FLUSH_WAIT_MS;
        } else if (!is_inside) {
            doubt_lock(coord, local);
        }
    } else if (!lock_id_is_outer(id) ||
               !set_locks_is_all_claimed(coord, local, id)) {
        return false;
    }
    /* A silent coordinator's transactions are resolved after two timeouts. */
    if (op_age_ms(coord, op) < 4 * coord->timeout_ms)
        waits_stop_timeout(op, WAIT_KEY, coord_now(coord));
    return true;
}
