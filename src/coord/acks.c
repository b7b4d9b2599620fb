/*
 * A copy may outlive the execution that sent it. It counts only if its `run` is
 * still the op's, but it leaves a dirty mark in any case if it fails.
 */
#include "coord/acks.h"

#include "bus/wire.h"
#include "coord/capture.h"
#include "coord/coord_link.h"
#include "coord/handoff.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/quorum_read.h"
#include "coord/replicate.h"
#include "coord/replies.h"
#include "coord/state.h"
#include "coord/write_groups.h"
#include "coord/write_retry.h"
#include "replica/contested.h"
#include "replica/merge.h"

/* How long a write with W copies still waits for those of scope local. */
enum { LOCAL_PATIENCE_MS = 250 };

static bool
is_read_repair(const struct sent_copy *sent)
{
    return sent->op->step == STEP_VERSIONS && sent->run == sent->op->run;
}

/* A copy was resolved without completing the op. */
static struct outcome
after_answer(struct coord *coord, struct op *op)
{
    if (op->step == STEP_COPIES && op->out == 0 && !op_has_timer(op))
        return write_retry_begin(coord, op);
    return outcome_of(op, OUTCOME_RELEASE);
}

/* ---- acknowledgements ---- */

static struct outcome
count_ack(struct coord *coord, const struct sent_copy *sent, uint32_t number)
{
    struct op *op = sent->op;

    op->out--;
    if (is_read_repair(sent)) return quorum_read_repaired(coord, op, number);
    if (sent->run != op->run) return after_answer(coord, op);
    if (op->step == STEP_COPIES) replicate_note_ack(op, number, sent->target);
    if (sent->target == RING_NOBODY) write_groups_note_ack(coord, op, number);
    if (op->step == STEP_COPIES) {
        enum copies copies = replicate_count(coord, op);

        if (copies == COPIES_ENOUGH ||
            (copies == COPIES_REMOTE && op->out == 0)) {
            capture_note_accepted(coord, op);
            return outcome_of(op, OUTCOME_DONE);
        }
        if (copies == COPIES_REMOTE && !op_has_timer(op))
            op_set_timer(coord, op, LOCAL_PATIENCE_MS);
    }
    return after_answer(coord, op);
}

struct outcome
acks_accepted(struct coord *coord, struct link *link)
{
    struct coord_link *to = coord_link_of(link);
    struct sent_copy sent = *coord_link_sent_at(to, to->first);

    to->first++;
    if (to->first < link->copies_acked) {
        const struct op *next = coord_link_sent_at(to, to->first)->op;

        if (next != NULL) op_prefetch(next);
    }
    if (sent.op == NULL) to->hints_out--;
    if (sent.is_refused) return outcome_none();
    if (sent.op != NULL) return count_ack(coord, &sent, to->number);
    handoff_delivered(coord, to->number, &sent.hint);
    return outcome_none();
}

/* ---- losses ---- */

/* Mark the owner that the copy was meant for, and try again shortly. */
static struct outcome
go_without(struct coord *coord, const struct sent_copy *sent, uint32_t number)
{
    struct op *op = sent->op;

    replicate_mark_dirty(coord, op,
                         sent->target != RING_NOBODY ? sent->target : number);
    op->out--;
    if (is_read_repair(sent)) {
        quorum_read_unrepaired(coord, op, number);
    } else if (op->out == 0 && op->step == STEP_COPIES) {
        op_set_timer(coord, op, RETRY_MS);
    }
    return outcome_of(op, OUTCOME_RELEASE);
}

struct outcome
acks_lost(struct coord *coord, struct link *link)
{
    struct coord_link *to = coord_link_of(link);
    const struct sent_copy *sent = coord_link_sent_at(to, to->first++);

    if (sent->is_refused) return outcome_none();
    if (sent->op == NULL) {
        hints_failed(atomic_load(&coord->replica->hints), to->number,
                     &sent->hint);
        return outcome_none();
    }
    op_mark(sent->op, OP_MAY_HAVE_COPY);
    return go_without(coord, sent, to->number);
}

/* ---- refusals ---- */

/* If the asking peer refused its own copy, REPLY_EXECUTED was not enough. It
 * needs REPLY_DONE once enough other owners have theirs, which may be now. */
static void
retract_executed(struct coord *coord, struct op *op, struct link *link)
{
    if (op->told != link) return;
    op->told = NULL;
    if (op->step == STEP_COPIES) op_write(op)->is_told = false;
    if (op->step == STEP_DONE) {
        replies_send(coord, link, op->asker.request_id, REPLY_DONE,
                     buf_bytes(&op->reply), op->spent);
    }
}

static void
merge_beating(struct coord *coord, uint32_t from, struct bytes rest)
{
    struct wire_reader reader = wire_reader(rest);
    const struct origin origin = {.from = from, .tenure = {wire_u64(&reader)}};
    struct record record;
    struct store_key key;

    if (rest.size == 0 || !record_read(&reader, &record) ||
        !record_is_of_key(&record)) {
        return;
    }
    key = store_key(coord->store, record.db, record.key);
    store_lock(coord->store, key.slot);
    coord->replica->slots[key.slot].brought++;
    (void)replica_merge_from(coord->replica, &origin, &key, &record,
                             coord_wall(coord), NULL);
    store_unlock(coord->store, key.slot);
}

/* Return true if this node's own renewal in one slot overtook the copy. That
 * must not end its tenures in the other slots: their renewals could overtake
 * the next attempt in turn. */
static bool
is_own_renewal(struct coord *coord, const struct op *op, struct stamp seen)
{
    bool is_own = false;
    uint32_t i;

    if (stamp_node(seen) != coord->replica->self) return false;
    for (i = 0; i < op->touched_count && !is_own; i++) {
        const struct touched *touched = &op->touched[i];

        store_lock(coord->store, touched->slot);
        is_own =
            touched->tenure.bits < seen.bits &&
            seen.bits <= coord->replica->slots[touched->slot].promised.bits;
        store_unlock(coord->store, touched->slot);
    }
    return is_own;
}

/* The peer has promised a newer tenure, so this node's tenures end. */
static void
lose_tenures(struct coord *coord, struct op *op, struct stamp seen)
{
    bool is_renewal = is_own_renewal(coord, op, seen);
    uint32_t i;

    for (i = 0; i < op->touched_count && !is_renewal; i++) {
        uint32_t slot = op->touched[i].slot;

        store_lock(coord->store, slot);
        replica_lose(coord->replica, slot, seen);
        if (op->touched[i].is_changed)
            contested_note(coord->replica, slot, seen, op->touched[i].newest,
                           coord_wall(coord));
        store_unlock(coord->store, slot);
    }
    stat_add(&coord->replica->stale_writes);
}

static void
note_conflict(struct op *op, enum write_conflict conflict)
{
    if (op->step == STEP_COPIES && op_write(op)->conflict < conflict)
        op_write(op)->conflict = conflict;
}

/* React to the reason. The copy leaves a dirty mark unless it is sent again. */
static void
note_refusal(struct coord *coord, struct link *link, struct op *op,
             enum nack_why why, struct stamp stamp, struct bytes rest)
{
    uint32_t number = coord_link_of(link)->number;

    retract_executed(coord, op, link);
    switch (why) {
    case NACK_LIST:
        coord->effects.exchange(coord->effects.self, number);
        if (op->step == STEP_COPIES) op_set_timer(coord, op, RETRY_MS);
        break;
    case NACK_STALE:
        lose_tenures(coord, op, stamp);
        note_conflict(op, CONFLICT_STALE);
        break;
    case NACK_BEATEN:
        merge_beating(coord, number, rest);
        note_conflict(op, CONFLICT_BEATEN);
        /* its other records were merged */
        if (op->touched_count > 1) op_mark(op, OP_MAY_HAVE_COPY);
        break;
    case NACK_LACKING:
        if (replicate_send_current(coord, op, number, op->touched,
                                   op->touched_count, COPY_PLAIN)) {
            return;
        }
        break;
    case NACK_LATER:
        if (op->touched_count > 1) op_mark(op, OP_MAY_HAVE_COPY);
        if (op->step == STEP_COPIES) op_set_timer(coord, op, RETRY_MS);
        break;
    case NACK_FULL:
        if (op->touched_count > 1) op_mark(op, OP_MAY_HAVE_COPY);
        break;
    case NACK_DISK: break;
    }
    replicate_mark_dirty(coord, op, number);
}

/* Decide what follows when an owner has refused a copy. */
static struct outcome
after_refusal(struct coord *coord, const struct sent_copy *sent,
              uint32_t number, enum nack_why why)
{
    struct op *op = sent->op;

    op->out--;
    /* the read missed something newer */
    if (op->step == STEP_VERSIONS && (why == NACK_STALE || why == NACK_BEATEN))
        return outcome_wait(op, RETRY_MS);
    if (!is_read_repair(sent)) return after_answer(coord, op);
    /* it has answered and cannot store the repair, so it counts for R */
    if (why == NACK_FULL || why == NACK_DISK)
        return quorum_read_repaired(coord, op, number);
    if (why != NACK_LACKING) /* else the key was sent again */
        quorum_read_unrepaired(coord, op, number);
    return outcome_none();
}

static void
refuse_hint(struct coord *coord, const struct sent_copy *sent, uint32_t number,
            enum nack_why why)
{
    if (why == NACK_FULL || why == NACK_DISK || why == NACK_LIST) {
        hints_failed(atomic_load(&coord->replica->hints), number, &sent->hint);
    } else { /* the owner has something newer, or no use for it */
        handoff_delivered(coord, number, &sent->hint);
    }
}

struct outcome
acks_refused(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t number = wire_u64(&reader);
    enum nack_why why = (enum nack_why)wire_u8(&reader);
    struct stamp stamp = {wire_u64(&reader)};
    struct coord_link *to = coord_link_of(link);
    struct sent_copy sent; /* by value: sending more may move the ring buffer */

    /* numbers count from 1 */
    if (reader.is_bad || number <= to->first || number > link->copies_sent ||
        why < NACK_LIST || why > NACK_DISK) {
        link_break(link, "malformed NACK frame");
        return outcome_none();
    }
    sent = *coord_link_sent_at(to, number - 1);
    if (sent.is_refused) return outcome_none();
    coord_link_sent_at(to, number - 1)->is_refused = true;
    to->refusals++;
    if (why == NACK_DISK) to->full_until_ms = coord_now(coord) + FULL_MS;
    if (sent.op == NULL) {
        refuse_hint(coord, &sent, to->number, why);
        return outcome_none();
    }
    if (sent.target != RING_NOBODY) return go_without(coord, &sent, to->number);
    note_refusal(coord, link, sent.op, why, stamp, wire_rest(&reader));
    return after_refusal(coord, &sent, to->number, why);
}
