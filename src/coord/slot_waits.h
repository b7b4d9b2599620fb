/*
 * slot_waits.h - count waiting operations (see op_waits) by slot.
 *
 * During a failover thousands of requests may wait for a primary. The counts
 * tell a new request whether any of its slot is ahead of it, and let a finished
 * one wake only those of its own slots.
 */
#ifndef COORD_SLOT_WAITS_H
#define COORD_SLOT_WAITS_H

#include "coord/op.h"

struct slot_waits {
    uint32_t *in;   /* owned; waiting ops per slot */
    uint32_t count; /* their sum */
    uint32_t words; /* size of the two sets */
    /* Owned sets of slots in which an op has ended: for the next retry pass and
     * for the current one. */
    uint64_t *woken, *waking;
    bool is_woken, is_waking;
};

void slot_waits_init(struct slot_waits *waits, uint32_t slot_count);
void slot_waits_deinit(struct slot_waits *waits);
/* Count an op that names exactly one key, until it leaves. */
void slot_waits_enter(struct slot_waits *waits, struct op *op);
void slot_waits_leave(struct slot_waits *waits, struct op *op);
/* Return true if an op other than the op may be waiting in the slot. */
bool slot_waits_has_others(const struct coord *coord, const struct op *op,
                           uint32_t slot);
/* The op has ended: wake those in its slots during the next retry pass. */
void slot_waits_wake(struct slot_waits *waits, const struct op *op);
/* Begin a retry pass. */
void slot_waits_begin(struct slot_waits *waits);
bool slot_waits_is_woken(const struct slot_waits *waits, const struct op *op);

#endif
