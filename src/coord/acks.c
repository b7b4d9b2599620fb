/*
 * What became of copies that were sent (copies.c): acknowledged by count,
 * refused one by one, or lost with their link.
 */
#include "coord/inside.h"

#include "bus/wire.h"

/* ---- acknowledgements ---- */

static void
count_ack(struct coord *coord, const struct sent_copy *sent, uint32_t number)
{
    struct op *op = sent->op;

    op->out--;
    if (op->step == STEP_VERSIONS && sent->run == op->run) {
        if (versions_repaired(coord, op)) return;
    } else if (op->step == STEP_COPIES && sent->run == op->run) {
        copies_note_ack(op, number, sent->target);
        if (copies_are_enough(coord, op)) {
            op_done(coord, op);
            return;
        }
    }
    if (op->step == STEP_COPIES && op->out == 0 && !op->wants_retry) {
        shortfall(coord, op);
        return;
    }
    op_release(coord, op);
}

void
copies_acked(struct coord *coord, struct link *link)
{
    struct coord_link *to = coord_link_of(link);

    while (to->first < link->copies_acked) {
        struct sent_copy sent = *coord_sent_at(to, to->first);

        to->first++;
        if (to->first < link->copies_acked) {
            const struct op *next = coord_sent_at(to, to->first)->op;

            if (next != NULL) op_prefetch(next);
        }
        if (sent.op == NULL) to->hints_out--;
        if (sent.is_refused) continue;
        if (sent.op == NULL) {
            standins_delivered(coord, to->number, &sent.hint);
        } else {
            count_ack(coord, &sent, to->number);
        }
    }
}

/* Who may lack it now: the member itself, or whom it was to stand in for. */
static void
mark_lost(struct coord *coord, const struct coord_link *to,
          const struct sent_copy *sent)
{
    copies_mark_dirty(coord, sent->op,
                      sent->target != RING_NOBODY ? sent->target : to->number);
}

/* One copy of it less; more may be had in a moment. */
static void
goes_without(struct coord *coord, const struct sent_copy *sent, uint32_t number)
{
    struct op *op = sent->op;

    op->out--;
    if (op->step == STEP_VERSIONS && sent->run == op->run) {
        versions_unrepaired(coord, op, number);
    } else if (op->out == 0 && op->step == STEP_COPIES) {
        shortfall_retry_soon(coord, op);
    } else {
        op_release(coord, op);
    }
}

void
copies_lost(struct coord *coord, struct link *link)
{
    struct coord_link *to = coord_link_of(link);

    for (; to->first < link->copies_sent; to->first++) {
        struct sent_copy *sent = coord_sent_at(to, to->first);
        struct op *op = sent->op;

        if (sent->is_refused) continue;
        if (op == NULL) {
            hints_failed(atomic_load(&coord->replica->hints), to->number,
                         &sent->hint);
            continue;
        }
        mark_lost(coord, to, sent);
        op->has_lost = true;
        goes_without(coord, sent, to->number);
    }
}

/* ---- refusals ---- */

/* The asking peer's own copy failed: EXECUTED was not enough for it. It is told
 * when enough others have theirs, which may be already. */
static void
note_failed(struct coord *coord, struct op *op, struct link *link)
{
    if (op->told != link) return;
    op->told = NULL;
    op->is_told = false;
    if (op->step == STEP_DONE) {
        request_reply(coord, link, op->asker.request_id, REPLY_DONE,
                      buf_bytes(&op->reply));
    }
}

static void
merge_beating(struct coord *coord, struct bytes rest)
{
    struct wire_reader reader = wire_reader(rest);
    struct stamp tenure = {wire_u64(&reader)};
    struct record record;
    struct store_key key;

    if (rest.size == 0 || !record_read(&reader, &record) ||
        !record_is_of_key(&record)) {
        return;
    }
    key = store_key(coord->store, record.db, record.key);
    store_lock(coord->store, key.slot);
    coord->replica->slots[key.slot].brought++;
    (void)replica_merge(coord->replica, &key, &record, tenure,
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

/* A newer tenure was promised there: the own ones end. */
static void
lose_tenures(struct coord *coord, struct op *op, struct stamp seen)
{
    bool is_renewal = is_own_renewal(coord, op, seen);
    uint32_t i;

    for (i = 0; i < op->touched_count && !is_renewal; i++) {
        uint32_t slot = op->touched[i].slot;

        store_lock(coord->store, slot);
        replica_lose(coord->replica, slot, seen);
        store_unlock(coord->store, slot);
    }
    stat_add(&coord->replica->stale_writes);
    op->is_stale = true;
}

/* The copy does not count, and leaves a mark, unless all is sent once more. */
static void
refused(struct coord *coord, struct link *link, struct op *op,
        enum nack_why why, struct stamp stamp, struct bytes rest)
{
    uint32_t number = coord_link_of(link)->number;

    note_failed(coord, op, link);
    switch (why) {
    case NACK_LIST:
        coord->effects.exchange(coord->effects.self, number);
        if (op->step == STEP_COPIES) shortfall_retry_soon(coord, op);
        break;
    case NACK_STALE: lose_tenures(coord, op, stamp); break;
    case NACK_BEATEN:
        merge_beating(coord, rest);
        op->is_beaten = true;
        op->has_lost |= op->touched_count > 1; /* the others were taken */
        break;
    case NACK_LACKING:
        if (copies_send_now(coord, op, number, op->touched, op->touched_count,
                            COPY_PLAIN)) {
            return;
        }
        break;
    case NACK_LATER:
        if (op->step == STEP_COPIES) shortfall_retry_soon(coord, op);
        break;
    case NACK_FULL: op->has_lost |= op->touched_count > 1; break;
    case NACK_DISK: break;
    }
    copies_mark_dirty(coord, op, number);
    /* a read that mended what it had overlooked: it is done again */
    if (op->step == STEP_VERSIONS && (why == NACK_STALE || why == NACK_BEATEN))
        op_wait(coord, op, coord_now(coord) + RETRY_MS);
}

/* A read is compared with it all the same: it has answered, and can't have what
 * it lacks. */
static void
refused_repair(struct coord *coord, struct op *op, uint32_t number,
               enum nack_why why)
{
    if (why == NACK_FULL || why == NACK_DISK) {
        (void)versions_repaired(coord, op);
    } else if (why != NACK_LACKING) { /* else it was sent once more */
        versions_unrepaired(coord, op, number);
    }
}

void
copies_nack(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t number = wire_u64(&reader);
    uint8_t why = wire_u8(&reader);
    struct stamp stamp = {wire_u64(&reader)};
    struct coord_link *to = coord_link_of(link);
    struct sent_copy sent; /* what follows may send more, and move the ring */
    struct op *op;

    /* numbers count from 1 */
    if (reader.is_bad || number <= to->first || number > link->copies_sent ||
        why < NACK_LIST || why > NACK_DISK) {
        link_break(link, "malformed NACK frame");
        return;
    }
    sent = *coord_sent_at(to, number - 1);
    if (sent.is_refused) return;
    coord_sent_at(to, number - 1)->is_refused = true;
    to->refusals++;
    if (why == NACK_DISK) to->full_until_ms = coord_now(coord) + FULL_MS;
    op = sent.op;
    if (op == NULL) { /* it has something newer, or no use for it */
        if (why == NACK_FULL || why == NACK_DISK || why == NACK_LIST) {
            hints_failed(atomic_load(&coord->replica->hints), to->number,
                         &sent.hint);
        } else {
            standins_delivered(coord, to->number, &sent.hint);
        }
        return;
    }
    if (sent.target != RING_NOBODY) {
        mark_lost(coord, to, &sent);
        goes_without(coord, &sent, to->number);
        return;
    }
    refused(coord, link, op, (enum nack_why)why, stamp, wire_rest(&reader));
    op->out--;
    if (op->step == STEP_VERSIONS && sent.run == op->run) {
        refused_repair(coord, op, to->number, (enum nack_why)why);
    } else if (op->out == 0 && op->step == STEP_COPIES && !op->wants_retry) {
        shortfall(coord, op);
    } else {
        op_release(coord, op);
    }
}
