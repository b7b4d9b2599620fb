/*
 * transfer.h - schedule, throttle and measure the filling of a pending owner.
 *
 * A pending owner compares each slot with all of its owners. Only the first
 * comparison moves data, so the others wait for it and then find equal digests.
 * Nothing here is saved: after a restart, digests show what is still missing.
 * All functions run on worker 0.
 */
#ifndef REPAIR_TRANSFER_H
#define REPAIR_TRANSFER_H

#include "ring/slot.h"

struct keeper;
struct peer;

struct transfer_progress {
    uint32_t slots_done, slots_left; /* no transfer runs if none are left */
    bool is_resync;      /* all slots left are already owned by this node */
    uint64_t bytes;      /* records received by this transfer */
    uint64_t bytes_left; /* an estimate; 0 if unknown */
    uint64_t rate;       /* bytes per second, recently */
    int64_t active_ms;   /* since the transfer began */
};

/* Part of the keeper. All zero is the initial state. */
struct transfer {
    uint64_t copied[SLOT_COUNT / 64]; /* pending slots that were fetched once */
    uint64_t seen[SLOT_COUNT / 64];   /* slots of the running transfer */
    uint64_t moved[SLOT_COUNT / 64];  /* slots for which records arrived */
    uint64_t map_hash;                /* at the last sample */
    int64_t limit, credit;            /* token bucket, in bytes/s and bytes */
    int64_t refill_ms, sample_ms;
    uint64_t unsampled_bytes;
    struct transfer_progress progress;
};

/* Apply the limit (bytes per second; 0 for none) and update the progress. Call
 * on every node tick. */
struct transfer_progress transfer_tick(struct keeper *keeper, int64_t limit,
                                       int64_t now_ms);

/* Remove the slots that must wait from those wanted of this peer. The keeper's
 * next plan adds them again. */
void transfer_select(struct keeper *keeper, struct peer *peer);
/* Return true if the peer's running comparison must end to keep the limit. */
bool transfer_is_throttled(const struct keeper *keeper,
                           const struct peer *peer);
/* Return true if the slot's data must wait to keep the limit. */
bool transfer_holds_back(const struct keeper *keeper, uint32_t slot);
/* Return how long the next plan may wait when this comparison ends. A fill has
 * many short ones, and a plan after each would leave no time for requests. */
int64_t transfer_rest_ms(const struct keeper *keeper, const struct peer *peer);
/* Count records that a comparison received. */
void transfer_received(struct keeper *keeper, uint32_t slot, size_t bytes);
/* Note that a comparison of the slot is complete. */
void transfer_compared(struct keeper *keeper, uint32_t slot);

#endif
