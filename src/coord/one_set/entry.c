#include "coord/one_set/entry.h"

#include "cluster/replication/host/access.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/execute.h"
#include "coord/one_set/changes.h"
#include "coord/op_outbox.h"
#include "coord/txn/check.h"
#include "coord/txn/phases.h"

void
entry_append(struct execution *exec, struct bytes reply, struct bytes changes,
             struct bytes notes)
{
    struct op_set *set = &exec->op->set;

    ASSERT(!exec->has_appended); /* a request has one entry */
    set->ticket = local_set_append_notes(exec->local, exec->logged_as, reply,
                                         changes, notes);
    exec->has_appended = true;
    CHECK_RULES(txn_check_entry(exec->local, changes, notes.size > 0));
    if (UNLIKELY(exec->coord->env->outbox.used > 0) && set->verdict == SET_DONE)
        op_outbox_reserve(exec);
}

void
entry_append_text(struct execution *exec, const struct cmd_call *call,
                  struct bytes reply)
{
    call->reply->out.used = exec->reply_start;
    wire_put_raw(&call->reply->out, reply);
    entry_append(exec, reply, bytes_of(NULL, 0), exec->notes);
}

void
entry_append_reply(struct execution *exec, const struct cmd_call *call,
                   struct bytes changes)
{
    size_t start = exec->reply_start;
    struct buf notes = {0}, scratch = {0};

    execute_check_reply(call, start);
    if (UNLIKELY(call->spec->route == CMD_ROUTE_COMMIT))
        phases_note(exec, call, buf_rest(&call->reply->out, start), &notes);
    if (phases_are_batched(exec))
        phases_note_batch(exec, call, buf_rest(&call->reply->out, start),
                          &notes);
    entry_append(exec,
                 op_outbox_logged_reply(
                     call, buf_rest(&call->reply->out, start), &scratch),
                 changes, notes.used > 0 ? buf_bytes(&notes) : exec->notes);
    if (UNLIKELY(scratch.room > 0)) buf_deinit(&scratch);
    if (UNLIKELY(notes.room > 0)) buf_deinit(&notes);
}

/* The backlog takes the buffer over, unless stand-ins need it afterwards. A
 * batch keeps it too, since the next one would have to grow it step by step. */
static NOINLINE void
append_large(struct execution *exec, const struct cmd_call *call)
{
    struct buf *buf = &exec->coord->ordered.changes;
    struct slice changes = {buf_bytes(buf), NULL};

    if (exec->standins.needed == 0 && !op_is_batch(exec->op))
        changes = slice_adopt_trimmed(buf);
    rset_lend(exec->local->log, changes.block);
    entry_append_reply(exec, call, changes.bytes);
    rset_lend(exec->local->log, NULL);
    slice_release(changes.block);
}

/* A slot that a batch has only read stays open to leased reads. */
static void
note_changed_slots(const struct execution *exec, const struct cmd_call *call,
                   bool is_complete)
{
    struct bytes changes = buf_bytes(&exec->coord->ordered.changes);
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (is_complete && (exec->has_reads || (op_is_batch(exec->op) &&
                                            call->env->batch->has_reads))) {
        read_leases_note_changes(exec->local, changes);
    } else if (!is_complete || changes.size > 0) {
        read_leases_note_keys(exec->local, keys, count);
    }
}

/* The entry takes its position while the slots are locked. A script that needs
 * more slots has been undone, and waits for them without the sets' lock. */
void
entry_end(struct execution *exec, struct cmd_call *call)
{
    bool is_complete = write_changes_end(exec, call);
    bool is_undone = call->result != CMD_DONE;
    struct local_set *local = exec->local;
    bool was_taken;

    if (is_complete && is_undone) return;
    was_taken = execution_lock(local->sets);
    /* The store now has a change that no entry can bring to the followers. */
    if (!is_complete && (is_undone || !exec->is_oversized))
        sets_note_damage(local);
    if (is_undone) execution_unlock(local->sets, was_taken);
    if (is_undone || local->is_damaged) return;
    note_changed_slots(exec, call, is_complete);
    if (is_complete && exec->coord->ordered.changes.used >= SLICE_MIN_BYTES) {
        append_large(exec, call);
    } else if (is_complete) {
        entry_append_reply(exec, call,
                           buf_bytes(&exec->coord->ordered.changes));
    } else {
        entry_append_reply(exec, call, BYTES_LIT("\0")); /* only the flags */
        rset_drop_backlog(local->log);
    }
}
