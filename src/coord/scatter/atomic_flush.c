#include "coord/scatter/atomic_flush.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"
#include "coord/coord_link.h"
#include "coord/one_set/flush.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/waiting.h"
#include "coord/op_outbox.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "coord/scatter/flush_indexes.h"
#include "coord/scatter/flush_survey.h"
#include "coord/scatter/reply_merge.h"
#include "coord/txn/cross_state.h"
#include "coord/txn/key_locks.h"
#include "coord/waits.h"

struct flush_attempt {
    uint64_t id;
    int64_t db;
    enum flush_phase phase;
    uint32_t from, until; /* the sets of this round */
    bool is_survey;       /* this round decides is_sparse */
    bool is_sparse;
    bool is_probe;   /* this round only tests the quorums */
    bool is_partial; /* it flushes the sets that it reaches */
    bool has_failed; /* a part got an error, not a refusal */
    char error[256]; /* for the client, after RELEASE */
    size_t error_size;
    uint32_t count;
    struct {
        uint64_t id;
        int64_t floor;
    } sets[]; /* the first decides */
};

/* Ordered from best to worst. Too many members of a LOST set are given up. */
enum readiness { READY, FORKED, UNREACHABLE, LOST };

static enum readiness
readiness_of(const struct coord *coord, uint64_t id,
             const struct impact_quorums *needs, const struct ring_list *list)
{
    struct set_route route;
    uint32_t usable = 0, voters = 0;

    if (!sets_route(coord->ordered.sets, id, &route)) return UNREACHABLE;
    for (uint32_t i = 0; i < route.set.member_count; i++) {
        if (!coord_link_is_usable(coord, route.set.members[i])) continue;
        usable++;
        voters += ring_set_is_elector(&route.set, i);
    }
    if (route.acting != RING_NOBODY &&
        usable >= ring_view_cap(needs->sloppy_w, list))
        return FORKED;
    if (usable >= ring_view_cap(needs->w, list) && voters >= route.set.quorum)
        return READY;
    if (route.is_waiting) return UNREACHABLE;
    return quorum_surviving_electors(coord, &route.set) < route.set.quorum
               ? LOST
               : UNREACHABLE;
}

static enum readiness
list_sets(const struct coord *coord, const struct impact_quorums *needs,
          struct flush_attempt *attempt)
{
    const struct ring_map *map = ring_view_map(coord->view);
    uint64_t epoch = ring_set_epoch(sets_id(coord->ordered.sets, 0));
    uint64_t seen[SLOT_COUNT / 64] = {0};
    enum readiness best = LOST, worst = READY;

    for (uint32_t slot = 0; slot < coord->view->slot_count; slot++) {
        uint64_t id = sets_id(coord->ordered.sets, slot);
        uint32_t index = ring_set_index(id);
        enum readiness readiness;

        if (id == 0 || ring_set_epoch(id) != epoch) return UNREACHABLE;
        if (seen[index / 64] >> index % 64 & 1) continue;
        seen[index / 64] |= UINT64_C(1) << index % 64;
        attempt->sets[attempt->count++].id = id;
        readiness = readiness_of(coord, id, needs, ring_map_list(map, slot));
        if (readiness > worst) worst = readiness;
        if (readiness < best) best = readiness;
    }
    /* If no set can flush, this node may be the one that is cut off. */
    return best >= UNREACHABLE ? UNREACHABLE : worst;
}

static enum flush_phase
first_phase(const struct flush_attempt *attempt)
{
    return attempt->count == 1 ? FLUSH_ALONE : FLUSH_LOCK;
}

/* The new parts own the attempt. */
static struct outcome
send_round(struct coord *coord, struct op *op, struct flush_attempt *attempt)
{
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    struct buf others = {0};

    if (attempt->phase == FLUSH_DECIDE) {
        for (uint32_t i = 1; i < attempt->count; i++)
            wire_put_u64(&others, attempt->sets[i].id);
    } else {
        wire_put_u64(&others, attempt->sets[0].id);
    }
    for (uint32_t i = attempt->from; i < attempt->until; i++)
        flush_step_add(parts, &(struct flush_step){
                                  .phase = attempt->phase,
                                  .db = attempt->db,
                                  .id = attempt->id,
                                  .set = attempt->sets[i].id,
                                  .floor = attempt->sets[i].floor,
                                  .others = buf_bytes(&others),
                                  .is_sparse = attempt->is_sparse,
                              });
    buf_deinit(&others);
    parts->flush = attempt;
    op_outbox_flush(op);
    return op_scatter(coord, op, parts);
}

/* The client's command has no write class, and would count as conditional. */
static struct impact_quorums
quorum_of_steps(const struct coord *coord, struct cmd_call call)
{
    const struct bytes name = BYTES_LIT("kula.flush");

    call.spec = cmd_find(&name, 1);
    return quorum_needs(coord, &call);
}

/* A probe or survey may have used up the command's time. */
static void
renew_deadline(const struct coord *coord, struct op *op)
{
    if (op->asker.deadline_ms < coord_now(coord) + coord->timeout_ms)
        op->asker.deadline_ms = coord_now(coord) + coord->timeout_ms;
}

/* Return true if a probe has failed, or sets are already flushing one by one.
 */
static bool
has_missed_a_quorum(const struct op *op)
{
    return op->parts != NULL &&
           (op->parts->flush == NULL || op->parts->flush->is_probe);
}

static struct outcome
send_partial(struct coord *coord, struct op *op, const struct cmd_call *call,
             struct flush_attempt *attempt)
{
    struct parts *parts =
        set_flush_parts(coord, call, attempt->db, 0, coord->view->slot_count);

    attempt->is_partial = true;
    parts->flush = attempt;
    op_outbox_flush(op);
    return op_scatter(coord, op, parts);
}

/* A survey's result also holds for the command's later attempts. */
static struct outcome
send_first(struct coord *coord, struct op *op, struct flush_attempt *attempt)
{
    struct parts *survey = NULL;

    if (op->parts != NULL) {
        attempt->is_sparse =
            op->parts->flush != NULL && op->parts->flush->is_sparse;
    } else if (!attempt->is_probe) {
        survey = flush_survey_parts(coord);
    }
    if (survey == NULL) return send_round(coord, op, attempt);
    attempt->is_survey = true;
    survey->flush = attempt;
    return op_scatter(coord, op, survey);
}

bool
atomic_flush_is_inner(const struct op *parent)
{
    return parent != NULL && parent->cross != NULL &&
           parent->cross->lock.id != 0;
}

static uint64_t
new_id(struct coord *coord, const struct op *op)
{
    if (atomic_flush_is_inner(op->asker.parent))
        return cross_new_id(op->asker.parent->cross);
    coord->last_serial = max_u64(coord->last_serial + 1, coord->env->wall_us);
    return hash_mix(coord->last_serial,
                    (uint64_t)coord_self(coord) << 8 | coord->env->worker) |
           1;
}

bool
atomic_flush_start(struct coord *coord, struct op *op,
                   const struct cmd_call *call, int64_t db,
                   struct outcome *outcome)
{
    struct flush_attempt *attempt = mem_must_zero(
        sizeof(*attempt) + coord->view->slot_count * sizeof(*attempt->sets));
    struct impact_quorums needs = quorum_of_steps(coord, *call);
    bool takes_forks = !needs.is_strict && !needs.is_per_datacenter;
    bool has_missed = has_missed_a_quorum(op);
    enum readiness readiness;

    waiting_lock(coord);
    readiness = list_sets(coord, &needs, attempt);
    sets_leave(coord->ordered.sets);
    /* Under a lock, all sets flush or none does. */
    if (readiness != READY && atomic_flush_is_inner(op->asker.parent))
        readiness = UNREACHABLE;
    if (readiness == UNREACHABLE || (readiness == FORKED && has_missed)) {
        mem_free(attempt);
        *outcome = outcome_wait(op, WAIT_NO_QUORUM);
        return readiness == UNREACHABLE || !takes_forks;
    }
    attempt = mem_must_array(
        attempt, 1, sizeof(*attempt) + attempt->count * sizeof(*attempt->sets));
    attempt->id = new_id(coord, op);
    attempt->db = db;
    if (readiness == LOST && has_missed) {
        *outcome = send_partial(coord, op, call, attempt);
        return true;
    }
    attempt->is_probe = readiness != READY;
    attempt->phase = attempt->is_probe ? FLUSH_RELEASE : first_phase(attempt);
    attempt->until = attempt->is_probe ? attempt->count : 1;
    *outcome = send_first(coord, op, attempt);
    return true;
}

static struct outcome
next_round(struct coord *coord, struct op *op, enum flush_phase phase,
           uint32_t from, uint32_t until)
{
    struct flush_attempt *attempt = op->parts->flush;

    op->parts->flush = NULL;
    attempt->is_probe = attempt->is_survey = false;
    attempt->phase = phase;
    attempt->from = from;
    attempt->until = until;
    op_wait(coord, op, WAIT_TURN);
    return send_round(coord, op, attempt);
}

/* Return true if every set has accepted its step. */
static bool
read_floors(const struct parts *parts, struct flush_attempt *attempt)
{
    for (uint32_t i = 0; i < parts->count; i++) {
        struct bytes reply = buf_bytes(&parts->part[i].reply);
        int64_t *floor = &attempt->sets[attempt->from + i].floor;

        if (reply.size < 4 || reply.data[0] != ':' ||
            !number_parse_int(bytes_of(reply.data + 1, reply.size - 3),
                              floor) ||
            *floor == FLUSH_REFUSED)
            return false;
    }
    return true;
}

/* Return true for an error that another attempt would get too, as MISCONF. */
static bool
is_final(const struct part *failed)
{
    return failed != NULL && failed->reply.used > 10 &&
           memcmp(failed->reply.data, "-NOQUORUM ", 10) != 0 &&
           memcmp(failed->reply.data, "-UNCERTAIN", 10) != 0;
}

static struct outcome
try_again(const struct coord *coord, struct op *op)
{
    const struct flush_attempt *attempt = op->parts->flush;

    if (attempt->error_size > 0) {
        op_set_reply(op, bytes_of(attempt->error, attempt->error_size));
        return outcome_of(op, OUTCOME_DONE);
    }
    if (!attempt->has_failed)
        waits_stop_timeout(op, WAIT_FLUSH_RETRY, coord_now(coord));
    return outcome_wait(op, WAIT_FLUSH_RETRY);
}

static struct outcome
abandon(struct coord *coord, struct op *op, const struct part *failed)
{
    struct flush_attempt *attempt = op->parts->flush;

    /* A lock that has ended does not return. */
    attempt->has_failed = failed != NULL || lock_id_is_inner(attempt->id);
    if (is_final(failed)) {
        attempt->error_size =
            min_u64(failed->reply.used, sizeof(attempt->error));
        memcpy(attempt->error, failed->reply.data, attempt->error_size);
        memcpy(attempt->error + attempt->error_size - 2, "\r\n", 2);
    }
    if (attempt->phase == FLUSH_ALONE) return try_again(coord, op);
    return next_round(coord, op, FLUSH_RELEASE, 0,
                      attempt->phase == FLUSH_LOCK ? attempt->until
                                                   : attempt->count);
}

struct outcome
atomic_flush_join(struct coord *coord, struct op *op)
{
    struct flush_attempt *attempt = op->parts->flush;
    const struct part *failed = reply_merge_failed_part(op->parts);
    enum flush_phase phase = attempt->phase;

    if (attempt->is_partial) {
        if (reply_merge_may_have_run(op->parts)) op_mark(op, OP_HAS_RUN);
        return outcome_of(op, OUTCOME_FAILED);
    }
    if (attempt->is_survey) {
        attempt->is_sparse = flush_survey_is_clear(op->parts);
        renew_deadline(coord, op);
        return next_round(coord, op, phase, 0, 1);
    }
    if (attempt->is_probe) {
        if (failed == NULL)
            return next_round(coord, op, first_phase(attempt), 0, 1);
        renew_deadline(coord, op);
        return outcome_wait(op, WAIT_TURN);
    }
    if (phase == FLUSH_RELEASE) return try_again(coord, op);
    if (!read_floors(op->parts, attempt)) {
        if (phase != FLUSH_FINISH && (phase == FLUSH_LOCK || failed == NULL ||
                                      !reply_merge_may_have_run(op->parts)))
            return abandon(coord, op, failed);
        op_mark(op, OP_HAS_RUN);
        return outcome_of(op, OUTCOME_FAILED);
    }
    if (phase == FLUSH_LOCK)
        return attempt->from == 0
                   ? next_round(coord, op, FLUSH_LOCK, 1, attempt->count)
                   : next_round(coord, op, FLUSH_DECIDE, 0, 1);
    op_mark(op, OP_HAS_RUN);
    if (phase == FLUSH_DECIDE)
        return next_round(coord, op, FLUSH_FINISH, 1, attempt->count);
    op_set_reply(op, BYTES_LIT("+OK\r\n"));
    return flush_indexes(coord, op);
}

/* Transactions can lock a set again and again. So only its primary makes a
 * listing wait for them, since there it can claim its turn. */
static bool
delays_listing(const struct coord *coord, const struct local_set *local)
{
    const struct ledger_record *lock = flush_live_lock_of(local);

    if (lock == NULL || !lock_id_is_outer(lock->note.transaction))
        return lock != NULL;
    if (!route_has_whole_slot(coord, local->slots[0])) return false;
    set_locks_claim_all(coord, true);
    return true;
}

bool
atomic_flush_is_locking(const struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    const struct local_set *local;
    bool is_locked = false;

    if (sets->ledgers.prepares == 0) return false;
    waiting_lock(coord);
    for (uint32_t at = 0; !is_locked && (local = sets_next_local(sets, &at));)
        is_locked = delays_listing(coord, local);
    sets_leave(sets);
    return is_locked;
}
