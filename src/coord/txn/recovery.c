/*
 * An attempt's op has one argument: a head with the transaction, the set that
 * has the record, and the phase of the present round.
 */
#include "coord/txn/recovery.h"

#include "cluster/replication/host/transactions.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/waiting.h"
#include "coord/scatter/parts.h"
#include "coord/txn/check.h"
#include "coord/txn/lease_queue.h"
#include "coord/windows/format.h"
#include "coord/windows/request.h"
#include "storage/txn/branch_format.h"

enum { ATTEMPTS_MAX = 1024, SWEEP_MS = 50, AGAIN_MS = 200 };

#define COMMAND BYTES_LIT("kula.commit")

static struct branch_head
head_for(const struct coord *coord, uint64_t transaction, uint64_t set,
         enum branch_phase phase)
{
    return (struct branch_head){.flags = BRANCH_HAS_PHASE,
                                .transaction = transaction,
                                .wall_ms = coord_wall(coord),
                                .watch_ms = coord_wall(coord),
                                .phase = phase,
                                .set = set};
}

static void
add_request(struct parts *parts, struct buf *head, struct bytes commands)
{
    const struct bytes args[] = {COMMAND, buf_bytes(head), commands};

    parts_add_command(parts, RING_NOBODY, 0, args, ARRAY_LEN(args));
    buf_deinit(head);
}

static void
set_round(struct op *op, struct branch_head head)
{
    op->args.used = 0;
    branch_write_head(&op->args, &head);
}

/* ---- Starting ---- */

/* Holds have a recovery of their own. A seal must not wait for an order. */
static bool
is_due(const struct coord *coord, const struct local_set *local,
       const struct ledger_record *record)
{
    if (ledger_is_hold(&record->note)) return false;
    if (branch_is_short(record->note.head) &&
        !(record->note.kind == LEDGER_ORDER &&
          transactions_are_draining(local)) &&
        coord_now(coord) < record->since_ms + coord->timeout_ms)
        return false;
    return !record->is_settled && coord_now(coord) >= record->resolve_ms &&
           leases_holder(lease_table(coord), record->note.slot).owner !=
               record->note.transaction;
}

/* An outcome is needed until W copies of each set have finished. A seal cannot
 * wait for that, because it may be what replaces a missing copy. */
static struct outcome
begin_attempt(struct coord *coord, const struct local_set *local,
              struct ledger_record *record)
{
    const struct ledger_note *note = &record->note;
    const struct bytes name = COMMAND;
    enum branch_phase phase =
        note->kind == LEDGER_PREPARE ? PHASE_ASK : PHASE_POLL;
    uint64_t asked = note->kind == LEDGER_ORDER
                         ? window_order_id(note->transaction)
                         : note->transaction;
    struct client nobody = {.proto = 2, .quorum.scope = SCOPE_ALL};
    struct cmd_call call = {.client = &nobody, .spec = cmd_find(&name, 1)};
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    struct op *op;

    nobody.quorum.w =
        phase == PHASE_POLL && !transactions_are_draining(local)
            ? note->copies
            : ring_view_as_set(coord->view, coord->view->write_quorum);
    /* A piece's replies wait for W themselves. Its set may be this one, with
     * fewer members left than that. */
    if (note->kind == LEDGER_ORDER) nobody.quorum = WINDOW_COMMIT_QUORUM;
    for (uint32_t i = 0; i < ledger_set_count(note); i++) {
        struct branch_head head =
            head_for(coord, asked, ledger_set_at(note, i), phase);
        struct buf out = {0};

        branch_write_head(&out, &head);
        add_request(parts, &out, BYTES_LIT(""));
    }
    record->resolve_ms = INT64_MAX;
    coord->recovery_count++;
    op = op_for_node(coord, &call);
    set_round(op, head_for(coord, note->transaction, local->set->id, phase));
    return op_scatter(coord, op, parts);
}

static struct outcome
start_locked(struct coord *coord)
{
    struct local_set *local;

    for (uint32_t at = 0;
         (local = sets_next_local(coord->ordered.sets, &at));) {
        struct ledger_record *record = ledger_next(&local->ledger, NULL);

        if (record == NULL || !local_set_may_write(local)) continue;
        for (; record != NULL; record = ledger_next(&local->ledger, record)) {
            /* A flush has no lease that would show its coordinator alive. */
            if (flush_is_record(record) &&
                flush_lock_is_awaited(coord, local, record))
                continue;
            if (is_due(coord, local, record))
                return begin_attempt(coord, local, record);
        }
    }
    coord->recovery_ms = coord_now(coord) + SWEEP_MS;
    return outcome_none();
}

struct outcome
recovery_start(struct coord *coord)
{
    struct outcome outcome;

    if (LIKELY(coord->ordered.sets->ledgers.records == 0) ||
        coord->env->worker != 0 || coord_now(coord) < coord->recovery_ms ||
        coord->recovery_count == ATTEMPTS_MAX)
        return outcome_none();
    waiting_lock(coord);
    outcome = start_locked(coord);
    sets_leave(coord->ordered.sets);
    return outcome;
}

/* ---- Going on ---- */

static bool
are_all(const struct parts *parts, enum branch_result result)
{
    for (uint32_t i = 0; i < parts->count; i++) {
        if (!branch_result_is(buf_bytes(&parts->part[i].reply), result))
            return false;
    }
    return true;
}

/* Return the next round, or NULL. */
static struct parts *
conclude(struct coord *coord, const struct parts *answers,
         const struct branch_head *head, struct ledger_record *record)
{
    bool is_known = are_all(answers, BRANCH_OK);
    bool is_unknown = are_all(answers, BRANCH_UNKNOWN);
    struct parts *parts;
    struct buf out = {0};

    if (head->phase == PHASE_POLL && is_unknown) {
        CHECK_RULES(txn_check_settled(answers, PHASE_POLL));
        transactions_settle(coord->ordered.sets, head->set, head->transaction);
    }
    if (head->phase != PHASE_ASK || record->note.kind != LEDGER_PREPARE ||
        branch_phase_of(record->note.head) != PHASE_PREPARE ||
        (!is_known && !is_unknown)) {
        record->resolve_ms = coord_now(coord) + AGAIN_MS;
        return NULL;
    }
    CHECK_RULES(
        txn_check_recovered(buf_bytes(&answers->part[0].reply), is_known));
    stat_add(&coord->stats.transactions_recovered);
    parts = parts_new(JOIN_TRANSACTION, 2);
    branch_write_in_phase(&out, record->note.head, PHASE_FINISH);
    add_request(parts, &out, is_known ? record->note.commands : BYTES_LIT(""));
    return parts;
}

struct outcome
recovery_join(struct coord *coord, struct op *op)
{
    struct ledger_record *record = NULL;
    const struct local_set *local;
    struct parts *next = NULL;
    struct branch_head head;

    (void)branch_read_head(buf_bytes(&op->args), &head);
    waiting_lock(coord);
    local = sets_find(coord->ordered.sets, head.set);
    if (local != NULL) record = ledger_find(&local->ledger, head.transaction);
    if (record != NULL && flush_is_record(record)) {
        if (head.phase == PHASE_ASK)
            next = flush_step_recover(coord, local, record,
                                      buf_bytes(&op->parts->part[0].reply));
        if (next == NULL) record->resolve_ms = coord_now(coord) + AGAIN_MS;
    } else if (record != NULL) {
        next = conclude(coord, op->parts, &head, record);
    }
    sets_leave(coord->ordered.sets);
    if (next == NULL) {
        coord->recovery_count--;
        return outcome_of(op, OUTCOME_DONE);
    }
    set_round(op, head_for(coord, head.transaction, head.set, PHASE_FINISH));
    op_wait(coord, op, WAIT_TURN);
    return op_scatter(coord, op, next);
}
