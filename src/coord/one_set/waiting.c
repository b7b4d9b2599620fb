#include "coord/one_set/waiting.h"

#include "base/hash.h"
#include "cluster/replication/host/forks/sloppy.h"
#include "cluster/replication/host/scrub.h"
#include "coord/one_set/check.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/verdict.h"
#include "coord/scatter/wait_track.h"
#include "coord/waits.h"
#include "coord/windows/window.h"

enum {
    OVERDUE_MS = 50,
    FRESH_US = 5000,
    SLOW_BYTES = 256 * 1024, /* of entries, which may take long to send */
};

struct outcome
waiting_go_on(struct coord *coord, struct op *op)
{
    if (op->step != STEP_IN_SET) op_set_step(coord, op, STEP_IN_SET);
    op->retry_ms = INT64_MAX;
    buf_must_add(&coord->ordered.waiting, &op->id, sizeof(op->id));
    sets_await(coord->ordered.sets, coord->env->worker);
    return outcome_none();
}

/* Without a primary this copy would not advance, but another might. */
static bool
can_complete(const struct op *op, const struct rset_info *info)
{
    if (op->set.tenure != 0)
        return info->has_tenure && info->tenure == op->set.tenure;
    return info->is_whole && !info->may_lag && info->primary != RSET_NO_OWNER;
}

static bool
has_committed(const struct coord *coord, struct op *op,
              const struct local_set *local)
{
    return rset_outcome(local->log, op->set.ticket, op->set.copies) ==
               RSET_COMMITTED &&
           !sets_are_saving(coord->ordered.sets) &&
           set_scope_has_copies(coord, op, local);
}

/* The primary has replied early. Only this copy's entries of its tenure show
 * that the write has committed. */
static struct outcome
poll_following(struct coord *coord, struct op *op,
               const struct local_set *local)
{
    struct op_set *set = &op->set;
    struct rset_info info = rset_info(local->log);

    if (info.tenure != set->tenure || !info.is_whole ||
        info.repairs != set->ticket.repairs)
        return verdict_apply(coord, op, SET_IN_DOUBT);
    if (info.position.tenure == set->tenure &&
        info.commit >= set->ticket.index &&
        !sets_are_saving(coord->ordered.sets))
        return verdict_apply(coord, op, SET_DONE);
    if (info.primary == RSET_NO_OWNER || info.may_lag)
        return verdict_apply(coord, op, SET_IN_DOUBT);
    waits_stop_timeout(op, WAIT_COMMIT, coord_now(coord));
    return waiting_go_on(coord, op);
}

static struct outcome
poll_round(struct coord *coord, struct op *op, struct local_set *local)
{
    struct op_set *set = &op->set;
    bool was_overdue = set->read.is_overdue;
    struct rset_ticket ticket;

    set->read.is_overdue = op_age_ms(coord, op) > OVERDUE_MS;
    if (set->read.is_overdue && !was_overdue && !set->read.is_confirmed)
        stat_add(&coord->stats.hedged_reads);
    set_scope_poll_read(coord, op);
    /* A quorum has answered, and only the primary's entries are late. */
    if (set->read.is_confirmed)
        waits_stop_timeout(op, WAIT_READ_QUORUM, coord_now(coord));
    if (!rset_poll_read(local->log, &set->read, &ticket))
        return waiting_go_on(coord, op);
    if (set->stage == STAGE_LOOKED) {
        op_set_advance(set, STAGE_COMMITTING);
        return has_committed(coord, op, local)
                   ? verdict_apply(coord, op, SET_DONE)
                   : waiting_go_on(coord, op);
    }
    set->ticket = ticket;
    op_set_advance(set, STAGE_CONFIRMED);
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

bool
waiting_suggests_outage(const struct coord *coord, const struct op *op,
                        const struct local_set *local)
{
    int64_t age_us = (int64_t)(coord->env->wall_us - op->began_us);

    return UNLIKELY(age_us >= (int64_t)OVERDUE_MS * 1000) &&
           age_us < sets_status(local->sets)->wait_ms * 1000 &&
           sets_is_ordered(local->sets, local->slots[0]);
}

/* A higher R or W that cannot be met is no outage. */
static bool
is_in_unnoticed_outage(const struct coord *coord, const struct op *op,
                       const struct local_set *local,
                       const struct rset_info *info)
{
    const struct ring_set *set = local->set;

    if (!waiting_suggests_outage(coord, op, local)) return false;
    return op->set.stage == STAGE_COMMITTING
               ? info->commit < op->set.ticket.index
               : op->set.read.copies <= ring_set_overlap(set);
}

/* Return true for a write of the present tenure that needs no excuse yet. */
static bool
is_fresh_write(const struct coord *coord, const struct op *op,
               const struct local_set *local)
{
    return coord->env->wall_us - op->began_us < FRESH_US &&
           op->set.tenure != 0 && op->set.tenure == rset_own_tenure(local->log);
}

/* A numbered write runs again if its entry is lost. A stand-in that had the
 * first attempt would deliver that as well. */
static bool
may_ship(const struct op_set *set, const struct local_set *local)
{
    return set->request.sequence == 0 || set->shipment->asked != 0 ||
           (local != NULL && local->run == set->run &&
            rset_outcome(local->log, set->ticket, 0) == RSET_COMMITTED);
}

static void
end_shipment(struct coord *coord, struct op_set *set)
{
    if (set->shipment != NULL) sloppy_end(coord->ordered.sets, set->shipment);
    set->shipment = NULL;
}

static struct outcome
end_in_doubt(struct coord *coord, struct op *op)
{
    end_shipment(coord, &op->set);
    return verdict_apply(coord, op, SET_IN_DOUBT);
}

struct outcome
waiting_poll(struct coord *coord, struct op *op)
{
    struct op_set *set = &op->set;
    struct local_set *local = sets_find(coord->ordered.sets, set->id);
    enum rset_outcome outcome = RSET_PENDING;
    struct rset_info info;

    if (UNLIKELY(set->awaits_value) && !op->is_write) {
        set->awaits_value = false;
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    }
    if (UNLIKELY(set->shipment != NULL) && may_ship(set, local)) {
        CHECK_RULES(op_check_shipment(op, local));
        if (!sloppy_poll(coord->ordered.sets, set->shipment))
            return waiting_go_on(coord, op);
        end_shipment(coord, set);
        if (set->request.sequence == 0) { /* it waits for no commit */
            wait_track_note(op);
            return outcome_of(op, OUTCOME_DONE);
        }
    }
    /* A ticket means nothing in a copy that has been started again. */
    if (local == NULL || local->run != set->run) return end_in_doubt(coord, op);
    if (set->stage == STAGE_FOLLOWING) return poll_following(coord, op, local);
    ASSERT(set->stage != STAGE_NONE && set->stage != STAGE_CONFIRMED);
    if (set->stage == STAGE_COMMITTING) {
        outcome = rset_outcome(local->log, set->ticket, set->copies);
        if (outcome == RSET_PENDING && is_fresh_write(coord, op, local))
            return waiting_go_on(coord, op);
        if (has_committed(coord, op, local))
            return verdict_apply(coord, op, set->verdict);
    }
    info = rset_info(local->log);
    if (outcome == RSET_SUPERSEDED || !can_complete(op, &info))
        return end_in_doubt(coord, op);
    if (info.backlog_bytes > SLOW_BYTES && info.is_established &&
        info.commit < set->ticket.index &&
        rset_outage(local->log).acting == RSET_NO_OWNER)
        waits_stop_timeout(op, waits_in_set(op), coord_now(coord));
    if (is_in_unnoticed_outage(coord, op, local, &info))
        waits_stop_timeout(op, waits_in_set(op), coord_now(coord));
    return set->stage == STAGE_COMMITTING ? waiting_go_on(coord, op)
                                          : poll_round(coord, op, local);
}

enum cmd_lost
waiting_on_lost_value(void *self, bool is_stub)
{
    const struct execution *exec = self;
    struct sets *sets = exec->sets;
    bool was_taken = execution_lock(sets);
    bool is_elsewhere =
        !is_stub && sets_scrub_will_replace(sets, exec->local->slots[0]);

    execution_unlock(sets, was_taken);
    return is_elsewhere ? CMD_LOST_ELSEWHERE : CMD_LOST;
}

/* A copy can lose entries only with its tenure, its run or a repair. */
struct timeline
waiting_timeline(void *self)
{
    const struct execution *exec = self;
    const struct local_set *local = exec->local;
    bool was_taken = execution_lock(exec->sets);
    struct rset_info info = rset_info(local->log);
    const uint64_t facts[] = {local->set->id, local->run, info.tenure,
                              info.repairs};

    execution_unlock(exec->sets, was_taken);
    return (struct timeline){
        TIMELINE_FIRST_SET +
            (uint32_t)(facts[0] % (TIMELINE_LANES - TIMELINE_FIRST_SET)),
        hash_plain(bytes_of(facts, sizeof(facts)))};
}

static bool
has_asker(const struct op *op)
{
    return op->asker.client != NULL || op->asker.link != NULL ||
           op->asker.parent != NULL || op->batch != NULL ||
           window_decides_replies(op) ||
           (op->asker.item != NULL && !(op->spec->flags & CMD_ATTEMPT));
}

int64_t
waiting_disturbed_until_ms(const struct coord *coord, const struct op *op)
{
    const struct ordered *ordered = &coord->ordered;
    const struct sets_status *status = sets_status(ordered->sets);
    int64_t since_ms = status->disturbed_ms, waited_ms = status->wait_ends_ms;
    int64_t age_ms = op_age_ms(coord, op);
    /* Slow readers ahead of it are no reason for NOQUORUM. */
    bool is_in_line = op->asker.client != NULL && op->step == STEP_RETRY &&
                      op->wait == WAIT_REPLY_SPACE;

    if (!has_asker(op) ||
        (!is_in_line &&
         age_ms > WAITING_TIMEOUTS_MAX * coord->timeout_ms + status->wait_ms))
        return 0;
    /* A request carries its deadline. With a distant one, it could be held up
     * in the network for the whole outage and still run. */
    if (waited_ms > coord_now(coord)) waited_ms = coord_now(coord);
    if (waited_ms > since_ms) since_ms = waited_ms;
    if (ordered->stalled_ms > since_ms) since_ms = ordered->stalled_ms;
    if (op->set.delayed_ms > since_ms) since_ms = op->set.delayed_ms;
    return since_ms + coord->timeout_ms;
}
