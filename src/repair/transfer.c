/*
 * Each comparison claims a batch of the slots that still need their first copy.
 * A claim is just the slot's presence in a running comparison, so it ends with
 * that comparison, and another owner takes over if the peer fails.
 *
 * Only first copies are throttled. Requests can wait on all other comparisons.
 */
#include "repair/transfer.h"

#include "repair/state.h"

enum {
    BATCH_SLOTS = 256,
    BURST_MS = 250, /* unused credit is kept this long */
    QUIET_MS = 300,
    REST_MS = 50,
    SAMPLE_MS = 250,
    RATE_WINDOW_MS = 3000,
};

static void
set_bit(uint64_t *bits, uint32_t at, bool value)
{
    bits[at / 64] &= ~(UINT64_C(1) << at % 64);
    bits[at / 64] |= (uint64_t)value << at % 64;
}

static bool
needs_first_copy(const struct keeper *keeper, uint32_t slot)
{
    const struct kept_slot *kept = &keeper->slots[slot];

    return kept->role == ROLE_PENDING && !kept->is_served &&
           !bit_is_set(keeper->repair->transfer.copied, slot);
}

static bool
is_over_limit(const struct transfer *transfer)
{
    return transfer->limit > 0 && transfer->credit < 0;
}

/* ---- scheduling ---- */

static bool
is_partner(const struct kept_slot *kept, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < kept->partner_count; i++)
        if (kept->partners[i] == number) return true;
    return false;
}

void
transfer_select(struct keeper *keeper, struct peer *peer)
{
    uint64_t claimed[SLOT_COUNT / 64] = {0}, *want = peer->want[LEVEL_SETTLE];
    uint32_t room = is_over_limit(&keeper->repair->transfer) ? 0 : BATCH_SLOTS,
             slot, i;

    for (i = 0; i < keeper->peer_count; i++) {
        const struct compare *other = keeper->peers[i].compare;
        uint32_t at;

        for (at = 0; at < other->count; at++)
            set_bit(claimed, other->slots[at], true);
    }
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        bool must_wait;

        if (!bit_is_set(want, slot)) continue;
        if (needs_first_copy(keeper, slot)) {
            must_wait = room == 0 || bit_is_set(claimed, slot);
            room -= !must_wait;
        } else {
            /* A pending owner pulls. Pushing too would send the slot twice. */
            must_wait = keeper_list(keeper, slot)->pending == peer->number &&
                        !is_partner(&keeper->slots[slot], peer->number);
        }
        set_bit(want, slot, !must_wait);
        peer->want_count[LEVEL_SETTLE] -= must_wait;
    }
}

bool
transfer_holds_back(const struct keeper *keeper, uint32_t slot)
{
    return is_over_limit(&keeper->repair->transfer) &&
           needs_first_copy(keeper, slot);
}

bool
transfer_is_throttled(const struct keeper *keeper, const struct peer *peer)
{
    const struct compare *compare = peer->compare;
    uint32_t i;

    if (!is_over_limit(&keeper->repair->transfer)) return false;
    for (i = 0; i < compare->count; i++)
        if (needs_first_copy(keeper, compare->slots[i])) return true;
    return false;
}

int64_t
transfer_rest_ms(const struct keeper *keeper, const struct peer *peer)
{
    const struct transfer_progress *progress =
        &keeper->repair->transfer.progress;
    bool is_filling = progress->slots_left > 0 && !progress->is_resync;

    return is_filling && peer->compare->level == LEVEL_SETTLE ? REST_MS : 0;
}

void
transfer_received(struct keeper *keeper, uint32_t slot, size_t bytes)
{
    struct transfer *transfer = &keeper->repair->transfer;

    if (bytes == 0) return;
    if (needs_first_copy(keeper, slot)) {
        if (transfer->limit > 0) transfer->credit -= (int64_t)bytes;
        /* Announcing filled slots makes a new map, which aborts comparisons
         * and elections on all nodes. So wait until the data stops flowing. */
        if (keeper->publish_ms < keeper->now_ms + QUIET_MS)
            keeper->publish_ms = keeper->now_ms + QUIET_MS;
    }
    transfer->unsampled_bytes += bytes;
    set_bit(transfer->moved, slot, true);
}

void
transfer_compared(struct keeper *keeper, uint32_t slot)
{
    if (keeper->slots[slot].role == ROLE_PENDING)
        set_bit(keeper->repair->transfer.copied, slot, true);
}

/* ---- progress ---- */

enum stage { STAGE_UNOWNED, STAGE_FILL, STAGE_RESYNC, STAGE_DONE };

static enum stage
stage_of(const struct keeper *keeper, uint32_t slot)
{
    const struct replica *replica = keeper->replica;
    const struct kept_slot *kept = &keeper->slots[slot];
    bool is_settled;

    if (kept->role == ROLE_PENDING)
        return kept->is_served ? STAGE_DONE : STAGE_FILL;
    if (kept->role != ROLE_OWNER) {
        return ring_map_will_own(replica_map(replica), slot, replica->self)
                   ? STAGE_FILL
                   : STAGE_UNOWNED;
    }
    if (atomic_load(&replica->unsettled) == 0 ||
        bit_is_set(keeper->repair->transfer.copied, slot))
        return STAGE_DONE;
    store_lock(replica->store, slot);
    is_settled = replica->slots[slot].is_settled;
    store_unlock(replica->store, slot);
    return is_settled ? STAGE_DONE : STAGE_RESYNC;
}

/* Count slots, and estimate the bytes left from the mean size so far. */
static void
count_slots(struct keeper *keeper)
{
    struct transfer *transfer = &keeper->repair->transfer;
    struct transfer_progress *progress = &transfer->progress;
    const struct replica *replica = keeper->replica;
    bool is_joining = replica_health(replica, replica->self) & PEER_JOINING;
    uint32_t counts[STAGE_DONE + 1] = {0}, moved = 0, slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        enum stage stage = stage_of(keeper, slot);

        if (stage == STAGE_UNOWNED) continue;
        if (is_joining || stage != STAGE_DONE ||
            bit_is_set(transfer->copied, slot))
            set_bit(transfer->seen, slot, true);
        counts[stage] += bit_is_set(transfer->seen, slot);
        moved += bit_is_set(transfer->moved, slot);
    }
    progress->slots_done = counts[STAGE_DONE];
    progress->slots_left = counts[STAGE_FILL] + counts[STAGE_RESYNC];
    progress->is_resync = counts[STAGE_FILL] == 0;
    progress->bytes_left =
        moved > 0 ? progress->bytes * progress->slots_left / moved : 0;
}

static void
sample(struct keeper *keeper, int64_t now_ms)
{
    struct transfer *transfer = &keeper->repair->transfer;
    struct transfer_progress *progress = &transfer->progress;
    uint64_t map_hash = ring_map_hash(replica_map(keeper->replica));
    uint64_t past_ms = min_u64((uint64_t)progress->active_ms, RATE_WINDOW_MS);
    int64_t elapsed_ms =
        transfer->sample_ms != 0 ? now_ms - transfer->sample_ms : SAMPLE_MS;

    if (elapsed_ms < SAMPLE_MS) return;
    progress->rate =
        (progress->rate * past_ms + transfer->unsampled_bytes * 1000) /
        (past_ms + (uint64_t)elapsed_ms);
    progress->bytes += transfer->unsampled_bytes;
    progress->active_ms += elapsed_ms;
    /* An idle node skips the walk. */
    if (progress->slots_left > 0 || keeper->status.waiting_settle > 0 ||
        map_hash != transfer->map_hash)
        count_slots(keeper);
    if (progress->slots_left == 0) {
        *transfer = (struct transfer){.limit = transfer->limit,
                                      .credit = transfer->credit,
                                      .refill_ms = now_ms};
    }
    transfer->unsampled_bytes = 0;
    transfer->sample_ms = now_ms;
    transfer->map_hash = map_hash;
}

struct transfer_progress
transfer_tick(struct keeper *keeper, int64_t limit, int64_t now_ms)
{
    struct transfer *transfer = &keeper->repair->transfer;
    int64_t elapsed_ms =
        (int64_t)min_u64((uint64_t)(now_ms - transfer->refill_ms), 1000);
    int64_t burst;

    /* The cap keeps the products below from overflowing. */
    transfer->limit = (int64_t)min_u64((uint64_t)limit, UINT64_C(1) << 40);
    transfer->refill_ms = now_ms;
    transfer->credit += transfer->limit * elapsed_ms / 1000;
    burst = transfer->limit * BURST_MS / 1000;
    if (limit == 0 || transfer->credit > burst) transfer->credit = burst;
    if (replica_map(keeper->replica) != NULL) sample(keeper, now_ms);
    return transfer->progress;
}
