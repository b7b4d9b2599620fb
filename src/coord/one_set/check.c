#include "coord/one_set/check.h"

#include "cluster/replication/host/access.h"
#include "coord/quorum.h"
#include "coord/txn/phases.h"

/* Other workers can change the sets and the settings between a decision and its
 * check. Such rules are checked only where there are none. */
static bool
has_one_worker(const struct sets *sets)
{
    return sets->config.workers == 1;
}

static struct quorum_plan
plan_of(const struct execution *exec, const struct local_set *local)
{
    const struct op *op = exec->op;

    return quorum_in_set(exec->coord->view, exec->quorum, local->set,
                         op->touched_count > 0 ? op->touched->slot
                                               : local->slots[0],
                         rset_own_tenure(local->log) != 0);
}

/* ---- Verdicts ---- */

static uint32_t
copies_of(const struct local_set *local, uint64_t index)
{
    uint32_t copies = 0;

    for (uint32_t i = 0; i < local->set->member_count; i++)
        copies += ring_set_is_voter(local->set, i) &&
                  rset_follower(local->log, i).acknowledged >= index;
    return copies;
}

static void
check_committed(const struct sets *sets, const struct op *op)
{
    const struct op_set *set = &op->set;
    const struct local_set *local = sets_find(sets, set->id);
    struct rset_info info;

    ASSERT_RULE(1, local != NULL && local->run == set->run);
    info = rset_info(local->log);
    ASSERT_RULE(1, info.repairs == set->ticket.repairs);
    ASSERT_RULE(1, info.commit >= set->ticket.index);
    ASSERT_RULE(1, !sets_are_saving(sets));
    if (set->stage == STAGE_FOLLOWING)
        ASSERT_RULE(1, info.position.tenure == set->tenure);
    if (set->copies > local->set->quorum)
        ASSERT_RULE(2, copies_of(local, set->ticket.index) >= set->copies);
    ASSERT_RULE(2, set->shipment == NULL);
    ASSERT_RULE(5, op->is_write || set->read.is_confirmed);
}

void
op_check_verdict(const struct coord *coord, const struct op *op,
                 enum verdict_of_set verdict)
{
    const struct op_set *set = &op->set;

    if (set->stage == STAGE_DELAYED) {
        ASSERT_RULE(10, verdict == SET_DONE);
        return;
    }
    if (verdict == SET_IN_DOUBT) return;
    if (op->step == STEP_FORWARDED) {
        /* Only a direct read has its verdict before the attempt is closed. */
        ASSERT_RULE(3, !op->is_write);
        ASSERT_RULE(5, set->direct.has_promise && set->direct.tenure != 0 &&
                           set->direct.promise <= set->direct.tenure);
    } else if (set->stage == STAGE_COMMITTING ||
               set->stage == STAGE_FOLLOWING) {
        if (verdict != SET_AGAIN) check_committed(coord->ordered.sets, op);
    } else if (verdict == SET_DONE) {
        ASSERT_RULE(5, set->stage == STAGE_NONE);
    }
}

void
op_check_finish(const struct op *op)
{
    ASSERT_RULE(10, op->set.stage != STAGE_DELAYED);
}

void
op_check_delay_ends(const struct local_set *local, uint64_t index)
{
    struct rset_info info = rset_info(local->log);

    ASSERT_RULE(9, (info.is_whole && info.position.index >= index) ||
                       local->shown_index >= index);
}

/* ---- Writes ---- */

void
op_check_retry(const struct op *op)
{
    bool has_number = op->set.request.sequence != 0;

    if (!op->is_write || op->set.id == 0 || op_has(op, OP_CROSS)) return;
    if (op_has(op, OP_HAS_RUN)) {
        ASSERT_RULE(3, has_number);
    } else {
        ASSERT_RULE(3, !has_number || op->step == STEP_RETRY);
    }
}

void
op_check_attempt(const struct op *op)
{
    if (op->is_write && !op->set.is_foreign && op_has(op, OP_HAS_RUN))
        ASSERT_RULE(3, op->set.request.since != 0);
}

void
op_check_write(const struct execution *exec, const struct cmd_call *call)
{
    const struct op_set *set = &exec->op->set;

    ASSERT_RULE(4, !set->must_cancel);
    if (!has_one_worker(exec->sets)) return;
    ASSERT_RULE(2, (uint32_t)set->copies + exec->standins.needed >=
                           plan_of(exec, exec->local).write ||
                       (phase_of(call) == PHASE_FINISH &&
                        set->copies == local_set_voters_left(exec->local)));
}

void
op_check_shipment(const struct op *op, const struct local_set *local)
{
    const struct op_set *set = &op->set;

    if (set->request.sequence == 0 || set->shipment->asked != 0) return;
    ASSERT_RULE(8, local != NULL && local->run == set->run);
    ASSERT_RULE(8, rset_info(local->log).repairs == set->ticket.repairs &&
                       rset_info(local->log).commit >= set->ticket.index);
}

void
op_check_sloppy(const struct execution *exec, const struct cmd_call *call)
{
    ASSERT_RULE(7, phase_of(call) == PHASE_NONE);
    if (has_one_worker(exec->sets))
        ASSERT_RULE(7, exec->quorum.mode != MODE_STRICT &&
                           exec->quorum.scope != SCOPE_EACH);
    ASSERT_RULE(3, !exec->op->is_write || !op_has(exec->op, OP_HAS_RUN));
}

/* ---- Reads ---- */

void
op_check_round(const struct execution *exec, const struct local_set *local)
{
    const struct op_set *set = &exec->op->set;
    uint32_t answers = set->read.copies + (set->direct.tenure != 0);
    bool is_primary = rset_own_tenure(local->log) != 0;

    ASSERT_RULE(12, local->set->away == 0 || set->direct.tenure == 0);
    if (exec->is_leased) {
        ASSERT_RULE(5, rset_lease(local->log).until_ms != 0);
    } else if (has_one_worker(exec->sets) && local->removed == 0 &&
               plan_of(exec, local).is_current) {
        ASSERT_RULE(5, answers >= ring_set_overlap(local->set) ||
                           (is_primary && answers >= local->set->quorum &&
                            set->tenure == rset_own_tenure(local->log)));
    }
}

void
op_check_look_up(const struct execution *exec, bool is_local)
{
    const struct rset_read *read = &exec->op->set.read;
    struct rset_info info = rset_info(exec->local->log);

    ASSERT_RULE(5, info.is_whole && info.seal.index == 0);
    if (is_local && has_one_worker(exec->sets) &&
        !plan_of(exec, exec->local).is_local) {
        const struct ring_view *view = exec->coord->view;

        ASSERT_RULE(11, exec->quorum.scope == SCOPE_LOCAL &&
                            exec->quorum.mode != MODE_STRICT);
        ASSERT_RULE(11, ring_view_health(view, view->self) & PEER_AWAY);
    }
    if (is_local || info.is_established) return;
    ASSERT_RULE(5, read->is_confirmed &&
                       !position_less(info.position, read->needs));
}

void
op_check_looked(const struct execution *exec, const struct cmd_call *call)
{
    const struct local_set *local = exec->local;
    struct bytes reply = buf_rest(&call->reply->out, exec->reply_start);
    uint64_t waits_for = exec->op->set.ticket.index;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (!has_one_worker(exec->sets) || op_is_batch(exec->op)) return;
    /* A command can fail before it has looked at any key. */
    if (reply.size > 0 && reply.data[0] == '-') return;
    ASSERT_RULE(6, waits_for >= rset_lease(local->log).floor);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT_RULE(6,
                    waits_for >=
                        min_u64(exec->sets->leases.last_entries[keys[i].slot],
                                rset_last_index(local->log)));
        ASSERT_RULE(6, ledger_holder(&local->ledger, keys[i].hash) == NULL);
    }
}

void
op_check_leased(const struct sets *sets, const struct store_key *key,
                int64_t now_ms)
{
    const struct local_set *local;
    struct rset_lease lease;

    if (!has_one_worker(sets)) return;
    local = sets_find(sets, sets->ids[key->slot]);
    ASSERT_RULE(5, local != NULL);
    lease = rset_lease(local->log);
    ASSERT_RULE(5, now_ms < lease.until_ms);
    ASSERT_RULE(6, lease.commit >= sets->leases.last_entries[key->slot]);
    ASSERT_RULE(6, ledger_holder(&local->ledger, key->hash) == NULL);
}
