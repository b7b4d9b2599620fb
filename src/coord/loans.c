/*
 * Return borrowed tenures, and wake whatever waits for a slot.
 */
#include "coord/loans.h"

#include "bus/wire.h"
#include "coord/lease_queue.h"
#include "coord/outcome.h"
#include "coord/state.h"
#include "replica/loan.h"

static bool
is_waited_for(const struct coord *coord)
{
    return UNLIKELY(atomic_load_explicit(&coord->replica->loan_waits,
                                         memory_order_relaxed) != 0);
}

void
loans_note_freed(struct coord *coord)
{
    coord->is_changed = true;
    if (!is_waited_for(coord)) return;
    atomic_store(&coord->replica->loan_waits, 0);
    coord->has_freed = true;
}

void
loans_note_wait(struct coord *coord)
{
    atomic_store_explicit(&coord->replica->loan_waits, 1, memory_order_relaxed);
}

struct outcome
loans_wait(struct coord *coord, struct op *op)
{
    loans_note_wait(coord);
    return outcome_wait(op, RETRY_MS);
}

static bool
ended(_Atomic uint32_t *count)
{
    return atomic_fetch_sub(count, 1) == 1;
}

void
loans_acked(struct coord *coord, struct op *op)
{
    bool has_ended = false;
    uint32_t i;

    op->is_unacked = false;
    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];

        if (touched->is_changed &&
            ended(&coord->replica->under_way[touched->slot].unacked)) {
            has_ended = true;
        }
    }
    if (has_ended && is_waited_for(coord)) loans_note_freed(coord);
}

void
loans_answered(struct coord *coord, struct op *op, enum op_step step)
{
    bool has_ended = false;
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];

        if (touched->is_changed &&
            ended(&coord->replica->under_way[touched->slot].unanswered)) {
            has_ended = true;
        }
    }
    if (has_ended && is_waited_for(coord)) loans_note_freed(coord);
    if (step != STEP_DONE) loans_acked(coord, op); /* to be run again */
}

void
loans_confirmed(struct coord *coord, uint32_t slot)
{
    if (ended(&coord->replica->under_way[slot].unconfirmed) &&
        is_waited_for(coord))
        loans_note_freed(coord);
}

uint32_t
loans_group_size(const struct loans *loans, uint32_t at)
{
    uint32_t i = at;

    while (i < loans->count && loans->loan[i].home == loans->loan[at].home)
        i++;
    return i - at;
}

/* Give up a borrowed tenure, which a failed command may already have lost. The
 * slot must be locked. */
static struct handover
give_back(struct coord *coord, const struct loan *loan)
{
    struct slot_state *state = &coord->replica->slots[loan->slot];

    state->is_borrowed = false;
    if (loan->link == NULL) return (struct handover){.stamp = STAMP_NEVER};
    return replica_hand_over(coord->replica, loan->slot, loan->home,
                             STAMP_NEVER, coord_wall(coord));
}

/* Send BACK for one home's slots, whether or not they were lent. */
static void
send_back(struct coord *coord, const struct loans *loans, uint32_t at,
          uint32_t count)
{
    struct link *link = loans->loan[at].link;
    struct frame frame = {.type = FRAME_BACK};
    uint32_t i, given = 0;
    size_t place = 0;

    for (i = at; i < at + count; i++)
        given += loans->loan[i].is_got;
    if (link != NULL) {
        place = link_begin(link, &frame, coord_wall(coord));
        wire_put_u64(&link->out, loans->id);
        wire_put_varint(&link->out, given);
    }
    for (i = at; i < at + count; i++) {
        struct handover handover;

        if (!loans->loan[i].is_got) continue;
        store_lock(coord->store, loans->loan[i].slot);
        handover = give_back(coord, &loans->loan[i]);
        store_unlock(coord->store, loans->loan[i].slot);
        if (link != NULL)
            handover_write(&link->out, loans->loan[i].slot, &handover);
    }
    if (link == NULL) return;
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

void
loans_end(struct coord *coord, struct op *op)
{
    struct loans *loans = op->loans;
    uint32_t i, count;

    op->loans = NULL;
    for (i = 0; i < loans->count; i += count) {
        uint32_t k;

        count = loans_group_size(loans, i);
        if (loans->loan[i].home != coord->replica->self) {
            send_back(coord, loans, i, count);
            continue;
        }
        for (k = i; k < i + count; k++) {
            if (!loans->loan[k].is_got) continue;
            store_lock(coord->store, loans->loan[k].slot);
            (void)replica_keep_end(coord->replica, loans->loan[k].slot,
                                   coord->replica->self, loans->id);
            store_unlock(coord->store, loans->loan[k].slot);
        }
        loans_note_freed(coord);
    }
    lease_queue_leave(coord, &loans->lease);
    mem_free(loans);
}

uint64_t
loans_id(const struct op *op)
{
    return op != NULL && op->loans != NULL ? op->loans->id : 0;
}

void
loans_link_lost(struct op *op, const struct link *link)
{
    uint32_t i;

    for (i = 0; op->loans != NULL && i < op->loans->count; i++) {
        if (op->loans->loan[i].link == link) op->loans->loan[i].link = NULL;
    }
}
