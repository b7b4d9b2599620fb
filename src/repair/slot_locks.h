/*
 * slot_locks.h - lock a set of slots in ascending order.
 */
#ifndef REPAIR_SLOT_LOCKS_H
#define REPAIR_SLOT_LOCKS_H

#include "ring/slot.h"
#include "store/store.h"

/* A zeroed one is empty. */
struct slot_locks {
    uint64_t set[SLOT_COUNT / 64];
    uint32_t set_count;
    uint16_t *locked; /* owned; ascending; NULL while nothing is locked */
    uint32_t locked_count;
};

void slot_locks_add(struct slot_locks *locks, uint32_t slot);
/* Lock the slots added so far. There must be at least one. */
void slot_locks_take(struct slot_locks *locks, struct store *store);
/* Unlock them. They stay in the set. */
void slot_locks_drop(struct slot_locks *locks, struct store *store);

#endif
