#include "coord/txn/finishing.h"

#include "coord/one_set/waiting.h"
#include "coord/route.h"
#include "coord/txn/check.h"
#include "coord/txn/participant.h"
#include "storage/txn/branch_format.h"

void
finishing_begin(struct coord *coord, struct parts *round, const struct op *exec,
                struct finishing outcome)
{
    const struct bytes name = BYTES_LIT("kula.commit");
    struct client nobody = {
        .proto = 2, .flags = exec->flags, .quorum = exec->own};
    struct cmd_call call = {.client = &nobody, .spec = cmd_find(&name, 1)};
    struct op *op;

    op = op_for_node(coord, &call);
    op_mark(op, OP_FINISHES);
    buf_must_add(&op->args, &outcome, sizeof(outcome));
    op_set_timer(coord, op_scatter(coord, op, round).op, 0);
}

bool
finishing_is_complete(const struct parts *round)
{
    for (uint32_t i = 0; i < round->count; i++) {
        struct bytes reply = buf_bytes(&round->part[i].reply);

        if (!branch_result_is(reply, BRANCH_OK) &&
            !branch_result_is(reply, BRANCH_UNKNOWN))
            return false;
    }
    return true;
}

struct outcome
finishing_join(struct coord *coord, struct op *op)
{
    const struct finishing *outcome = (const void *)op->args.data;

    if (finishing_is_complete(op->parts)) {
        CHECK_RULES(txn_check_settled(op->parts, PHASE_FINISH));
        participant_tell(
            coord, outcome->primary,
            (struct branch_news){.transaction = outcome->transaction,
                                 .settled_set = outcome->set});
    }
    return outcome_of(op, OUTCOME_DONE);
}

/* A piece may have to outlast an election, and then recovery. */
static bool
may_be_answered(const struct coord *coord, const struct ledger_record *record)
{
    int64_t age_ms = coord_now(coord) - record->since_ms;

    if (record->note.kind == LEDGER_PIECE)
        return age_ms < 4 * coord->timeout_ms;
    return record->note.kind == LEDGER_PREPARE &&
           branch_is_short(record->note.head) && age_ms < coord->timeout_ms;
}

static bool
has_unfinished(const struct coord *coord, const struct ledger *ledger,
               int64_t arrived_ms)
{
    for (const struct ledger_record *record = NULL;
         ledger->prepares + ledger->holds > 0 &&
         (record = ledger_next(ledger, record));) {
        if (record->since_ms <= arrived_ms && may_be_answered(coord, record))
            return true;
    }
    return false;
}

bool
finishing_is_awaited(const struct coord *coord, const struct op *op)
{
    struct sets *sets = coord->ordered.sets;
    int64_t arrived_ms = coord_now(coord) + 1; /* both clocks are rounded */
    const struct local_set *local;
    bool is_awaited = false;

    if (ledger_locks_nothing(&sets->ledgers)) return false;
    if (op != NULL) arrived_ms -= op_age_ms(coord, op);
    waiting_lock(coord);
    for (uint32_t at = 0; !is_awaited && (local = sets_next_local(sets, &at));)
        is_awaited = has_unfinished(coord, &local->ledger, arrived_ms);
    sets_leave(sets);
    return is_awaited;
}

bool
finishing_has_older(const struct coord *coord, int64_t then_ms)
{
    struct sets *sets = coord->ordered.sets;
    const struct local_set *local;
    bool has_older = false;

    if (ledger_locks_nothing(&sets->ledgers)) return false;
    waiting_lock(coord);
    for (uint32_t at = 0; !has_older && (local = sets_next_local(sets, &at));) {
        const struct ledger_record *record = NULL;

        if (rset_own_tenure(local->log) == 0) continue;
        while (!has_older && (record = ledger_next(&local->ledger, record)))
            has_older = (record->note.kind == LEDGER_PREPARE ||
                         record->note.kind == LEDGER_PIECE) &&
                        record->since_ms <= then_ms;
    }
    sets_leave(sets);
    return has_older;
}

uint32_t
finishing_first_slot(const struct coord *coord, const struct op *op,
                     uint32_t slot, uint32_t end)
{
    if (!finishing_is_awaited(coord, op)) return end;
    if (coord->ordered.sets->ledgers.holds > 0)
        return slot; /* any may be held */
    waiting_lock(coord);
    while (slot < end && coord->ordered.sets->ledgers.locks[slot] == 0)
        slot++;
    sets_leave(coord->ordered.sets);
    return slot;
}

struct outcome
finishing_wait(struct coord *coord, struct routing *routing,
               struct cmd_call *call)
{
    return route_wait(coord, routing, call, WAIT_TXN_FINISH);
}
