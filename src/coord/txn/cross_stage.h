/*
 * cross_stage.h - the rounds of KULA.STAGE: take leases, and try out steps.
 *
 * Leases are awaited only in the order of the primaries' numbers, one request
 * per primary, so there is no deadlock. Any other request fails if it would
 * have to wait, and the transaction restarts with the keys that it has learned.
 * A script first tries all primaries at once, unless it expects a conflict.
 */
#ifndef COORD_TXN_CROSS_STAGE_H
#define COORD_TXN_CROSS_STAGE_H

#include "coord/txn/cross_state.h"

struct cross_export {
    uint32_t key;
    struct excerpt_range range;
    struct bytes excerpt; /* the result; valid until the next round */
};

/* Lease the slots of all known keys, and check the watched ones. The
 * transaction must have no branches. */
void cross_lease_all(struct cross *cross);
/* Try to lease the slots of keys that have a site. */
void cross_lease_some(struct cross *cross, const uint32_t *keys,
                      uint32_t count);
/* Stage all pending steps, and then read the exports, whose keys are distinct.
 */
void cross_stage(struct cross *cross, struct cross_export *exports,
                 uint32_t count);
/* A transaction that has committed a part cannot restart. If a primary has
 * failed since, its lock still keeps the keys as they were, so take the leases
 * again. Return true if that has revived the attempt. Its steps are then
 * pending again. */
bool cross_recover(struct cross *cross);
/* Stage the pending steps of the sites that write nothing. */
void cross_stage_readers(struct cross *cross);

#endif
