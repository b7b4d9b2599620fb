/*
 * An op that names no key or several counts as waiting in every slot.
 */
#include "coord/slot_waits.h"

#include "coord/state.h"

void
slot_waits_init(struct slot_waits *waits, uint32_t slot_count)
{
    uint32_t words = (slot_count + 63) / 64;

    waits->in = mem_must_zero(slot_count * sizeof(*waits->in));
    waits->woken = mem_must_zero(words * sizeof(*waits->woken));
    waits->waking = mem_must_zero(words * sizeof(*waits->waking));
    waits->words = words;
}

void
slot_waits_deinit(struct slot_waits *waits)
{
    mem_free(waits->in);
    mem_free(waits->woken);
    mem_free(waits->waking);
}

void
slot_waits_enter(struct slot_waits *waits, struct op *op)
{
    op->waits_in = op->touched[0].slot;
    waits->in[op->waits_in]++;
    waits->count++;
}

void
slot_waits_leave(struct slot_waits *waits, struct op *op)
{
    waits->in[op->waits_in]--;
    waits->count--;
    op->waits_in = WAITS_ANYWHERE;
}

bool
slot_waits_has_others(const struct coord *coord, const struct op *op,
                      uint32_t slot)
{
    uint32_t anywhere = coord->waiting_count - coord->waits.count;
    uint32_t in = coord->waits.in[slot];

    if (op != NULL && op_waits(op, op->step)) {
        if (op->waits_in == WAITS_ANYWHERE) anywhere--;
        if (op->waits_in == slot) in--;
    }
    return anywhere + in > 0;
}

void
slot_waits_wake(struct slot_waits *waits, const struct op *op)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        uint32_t slot = op->touched[i].slot;

        waits->woken[slot / 64] |= UINT64_C(1) << slot % 64;
    }
    waits->is_woken = true;
}

void
slot_waits_begin(struct slot_waits *waits)
{
    uint64_t *woken = waits->woken;

    waits->is_waking = waits->is_woken;
    if (!waits->is_woken) return;
    waits->woken = waits->waking;
    waits->waking = woken;
    memset(waits->woken, 0, waits->words * sizeof(*waits->woken));
    waits->is_woken = false;
}

bool
slot_waits_is_woken(const struct slot_waits *waits, const struct op *op)
{
    uint32_t slot = op->waits_in;

    if (!waits->is_waking || op->step != STEP_RETRY) return false;
    return slot == WAITS_ANYWHERE ||
           (waits->waking[slot / 64] >> slot % 64 & 1);
}
