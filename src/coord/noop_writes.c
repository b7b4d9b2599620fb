/*
 * A pipelined write keeps its slot's tenure from being lent or given, as any
 * write in flight does. The next holder's writes would make it fail.
 */
#include "coord/noop_writes.h"

#include "coord/loans.h"
#include "coord/state.h"

static bool
is_before(uint32_t a, uint32_t b)
{
    return a - b > UINT32_MAX / 2;
}

void
noop_writes_enter(struct coord *coord, struct op *op)
{
    uint32_t slot = op->touched->slot;

    op->is_pipelined = true;
    op->noop_number = coord->noops.slots[slot].begun++;
    coord->noops.count++;
    atomic_fetch_add(&coord->replica->under_way[slot].unconfirmed, 1);
}

void
noop_writes_leave(struct coord *coord, struct op *op, enum op_step step)
{
    struct noop_slot *slot = &coord->noops.slots[op->touched->slot];

    op->is_pipelined = false;
    if (step == STEP_DONE && is_before(slot->overtaken, op->noop_number))
        slot->overtaken = op->noop_number;
    coord->noops.count--;
    loans_confirmed(coord, op->touched->slot);
}

void
noop_writes_overtake(struct coord *coord, const struct touched *touched,
                     uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        struct noop_slot *slot = &coord->noops.slots[touched[i].slot];

        slot->overtaken = slot->begun;
    }
}

bool
noop_writes_is_overtaken(const struct coord *coord, const struct op *op)
{
    if (!op->is_pipelined || (op->asker.client != NULL && op->next == NULL))
        return false;
    return is_before(op->noop_number,
                     coord->noops.slots[op->touched->slot].overtaken);
}

bool
noop_writes_may_have(const struct coord *coord, uint32_t slot)
{
    return coord->noops.count > 0 &&
           atomic_load(&coord->replica->under_way[slot].unconfirmed) > 0;
}
