/*
 * Every repair_ms, each slot whose tenure this node holds is compared with its
 * other owners. The README explains why the result is safe.
 *
 * The round's stamp is its start time minus one second. It becomes a slot's
 * repaired-through if all other owners were compared and no old version arrived
 * meanwhile (slot_state.brought). Owners compared earlier might lack such a
 * version, so the slot then waits for the next round.
 */
#include "repair/round.h"

#include "base/memory.h"
#include "replica/downtime.h"
#include "replica/slot_groups.h"

#include <stdlib.h>

enum {
    BEHIND_MS = 1000,
    BURST_US = 100 * 1000,
};

static void
log_forgotten(struct keeper *keeper, uint32_t number)
{
    uint64_t bit = UINT64_C(1) << number % 64;

    if (keeper->forgot[number / 64] & bit) return;
    keeper->forgot[number / 64] |= bit;
    keeper_log(keeper,
               "replica: node %u has been down for %lld s; tombstones "
               "are now purged without waiting for it",
               number,
               (long long)(keeper->now_ms - keeper->down_ms[number]) / 1000);
}

static bool
has_tombstones(struct replica *replica, uint32_t slot)
{
    bool has_any;

    store_lock(replica->store, slot);
    has_any = store_slot_tombstones(replica->store, slot) > 0;
    store_unlock(replica->store, slot);
    return has_any;
}

/* All other owners were compared with, or those that were are enough. */
static bool
is_enough(struct keeper *keeper, uint32_t slot)
{
    const struct kept_slot *kept = &keeper->slots[slot];
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t missing = ((1u << kept->owner_count) - 1) & ~kept->round_done, i;
    uint32_t need =
        replica_overlap(list->count, replica_w(keeper->replica, list));
    uint32_t have =
        1 + (uint32_t)__builtin_popcount(kept->round_done & kept->round_whole);

    if (missing == 0) return true;
    if (!has_tombstones(keeper->replica, slot)) return false;
    if (need < list->count / 2u + 1) need = list->count / 2u + 1;
    if (have < need) return false;
    for (i = 0; i < kept->owner_count; i++) {
        if ((missing >> i & 1) != 0 &&
            !downtime_is_exceeded(keeper, kept->partners[i], keeper->now_ms))
            return false;
    }
    for (i = 0; i < kept->owner_count; i++) {
        if (missing >> i & 1) log_forgotten(keeper, kept->partners[i]);
    }
    return true;
}

static void
enter_slot(struct keeper *keeper, uint32_t slot)
{
    struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    struct kept_slot *kept = &keeper->slots[slot];
    struct slot_state *state = &replica->slots[slot];
    uint32_t i;

    kept->is_in_round = false;
    if (kept->role != ROLE_OWNER) return;
    store_lock(replica->store, slot);
    kept->is_in_round =
        state->tenure == TENURE_HELD && state->list_hash == list->hash;
    kept->round_brought = state->brought;
    kept->round_done = kept->round_whole = 0;
    if (kept->is_in_round) {
        store_learn(replica->store, slot, keeper->repair->round.stamp);
    }
    store_unlock(replica->store, slot);
    for (i = 0; kept->is_in_round && i < kept->owner_count; i++) {
        keeper_want(keeper, kept->partners[i], slot, LEVEL_ROUND);
    }
}

static void
start(struct keeper *keeper)
{
    struct round *round = &keeper->repair->round;
    uint32_t slot, i;

    round->is_running = true;
    round->is_lacking = false;
    for (i = 0; i < keeper->peer_count; i++) {
        if (downtime_is_exceeded(keeper, keeper->peers[i].number,
                                 keeper->now_ms))
            round->is_lacking = true;
    }
    round->differing = 0;
    round->seq = ++keeper->seq;
    round->stamp = stamp_next(STAMP_NEVER, keeper->wall_ms - BEHIND_MS, 0);
    round->next_ms = keeper->now_ms + keeper->repair->repair_ms;
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        enter_slot(keeper, slot);
    }
}

struct repaired { /* of one slot */
    struct stamp stamp, forgotten;
    uint16_t slot;
};

/* Up to where tombstones may go after this round. */
static struct stamp
forgotten_through(const struct keeper *keeper)
{
    struct stamp bound = store_purge_bound(keeper->replica->store);

    return bound.bits < keeper->repair->round.stamp.bits
               ? bound
               : keeper->repair->round.stamp;
}

/* True: raised, and the other owners should hear of it. */
static bool
leave_slot(struct keeper *keeper, uint32_t slot, const struct repaired *now)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    struct slot_state *state = &replica->slots[slot];
    bool is_told = true;
    uint64_t digest;

    if (!kept->is_in_round) return false;
    kept->is_in_round = false;
    if (!is_enough(keeper, slot)) return false;
    store_lock(replica->store, slot);
    if (state->tenure == TENURE_HELD && state->is_settled &&
        state->brought == kept->round_brought) {
        replica_set_repaired(replica, slot, keeper->repair->round.stamp,
                             now->forgotten);
        digest = slots_mix(slot, store_digest(replica->store, slot));
        if (kept->told != digest)
            kept->changed = store_clock(replica->store, slot);
        kept->told = digest;
        is_told = kept->changed.bits == 0;
        /* while it is newer than what was told, that is not the last word */
        if (kept->changed.bits <= now->forgotten.bits)
            kept->changed = STAMP_NEVER;
    }
    store_unlock(replica->store, slot);
    return !is_told;
}

static void
tell(struct keeper *keeper, uint32_t number, const struct repaired *repaired,
     const uint16_t *slots, uint32_t count)
{
    const struct ring_map *map = replica_map(keeper->replica);
    uint16_t *theirs = mem_must_array(NULL, count, sizeof(*theirs));
    struct buf *out = &keeper->scratch;
    uint32_t i, their_count = 0, at = 0;
    bool is_sent = true;

    for (i = 0; i < count; i++) {
        if (!ring_list_owns(keeper_list(keeper, slots[i]), number)) continue;
        theirs[their_count++] = slots[i];
    }
    out->used = 0;
    wire_put_u64(out, repaired->stamp.bits);
    wire_put_u64(out, repaired->forgotten.bits);
    wire_put_varint(out, slots_group_count(theirs, their_count));
    while (at < their_count) {
        struct group group = slots_group(map, theirs, their_count, &at);

        slots_put_group(out, &group);
    }
    if (their_count > 0) {
        is_sent =
            keeper_send(keeper, number, FRAME_REPAIRED, 0, buf_bytes(out));
    }
    for (i = 0; !is_sent && i < their_count; i++) {
        keeper->slots[theirs[i]].told = 0; /* after the next round, then */
    }
    mem_free(theirs);
}

static void
tell_all(struct keeper *keeper, const struct repaired *repaired,
         const uint16_t *slots, uint32_t count)
{
    uint32_t i;

    for (i = 0; count > 0 && i < keeper->peer_count; i++)
        tell(keeper, keeper->peers[i].number, repaired, slots, count);
}

static int
by_stamp(const void *one, const void *other)
{
    const struct repaired *a = one, *b = other;

    if (a->stamp.bits != b->stamp.bits)
        return a->stamp.bits < b->stamp.bits ? -1 : 1;
    if (a->forgotten.bits != b->forgotten.bits)
        return a->forgotten.bits < b->forgotten.bits ? -1 : 1;
    return (int)a->slot - (int)b->slot;
}

/* Owned slots that others have asked about, not for a round. */
static uint32_t
take_asked(struct keeper *keeper, struct repaired *asked)
{
    struct replica *replica = keeper->replica;
    uint32_t slot, count = 0;

    for (slot = 0; slot < replica->slot_count; slot++) {
        struct slot_state *state = &replica->slots[slot];
        struct repaired *here = &asked[count];

        if (keeper->slots[slot].role != ROLE_OWNER) continue;
        store_lock(replica->store, slot);
        here->stamp = store_repaired(replica->store, slot);
        here->forgotten = store_forgotten(replica->store, slot);
        here->slot = (uint16_t)slot;
        count +=
            state->is_to_tell && state->is_settled && here->stamp.bits != 0;
        state->is_to_tell = false;
        store_unlock(replica->store, slot);
    }
    return count;
}

/* Who has just settled a copy knows of no repaired-through, and would take from
 * a forgotten node what was deleted. While that one is away, there may be no
 * round to hear of it from. */
static void
tell_askers(struct keeper *keeper, uint16_t *slots)
{
    struct repaired *asked;
    uint32_t total, i, count = 0;

    if (!atomic_exchange(&keeper->replica->is_to_tell, false)) return;
    asked = mem_must_array(NULL, keeper->replica->slot_count, sizeof(*asked));
    total = take_asked(keeper, asked);
    qsort(asked, total, sizeof(*asked), by_stamp);
    for (i = 0; i < total; i++) {
        slots[count++] = asked[i].slot;
        if (i + 1 < total && asked[i + 1].stamp.bits == asked[i].stamp.bits &&
            asked[i + 1].forgotten.bits == asked[i].forgotten.bits)
            continue;
        tell_all(keeper, &asked[i], slots, count);
        count = 0;
    }
    mem_free(asked);
}

static void
finish(struct keeper *keeper)
{
    uint32_t slot, count = 0, slot_count = keeper->replica->slot_count;
    uint16_t *slots = mem_must_array(NULL, slot_count, sizeof(*slots));
    struct repaired now = {.stamp = keeper->repair->round.stamp,
                           .forgotten = forgotten_through(keeper)};

    for (slot = 0; slot < slot_count; slot++) {
        if (leave_slot(keeper, slot, &now)) slots[count++] = (uint16_t)slot;
    }
    tell_all(keeper, &now, slots, count);
    tell_askers(keeper, slots);
    mem_free(slots);
    keeper->repair->round.is_running = false;
    keeper->status.rounds++;
    keeper->status.last_round_ms = keeper->now_ms;
    keeper->status.slots_differing = keeper->repair->round.differing;
}

void
round_tick(struct keeper *keeper)
{
    uint32_t i, left = 0;
    int64_t passed_ms = keeper->now_ms - keeper->repair->refill_ms;

    if (passed_ms > 0) {
        keeper->repair->refill_ms = keeper->now_ms;
        if (passed_ms > 1000) passed_ms = 1000;
        keeper->repair->tokens +=
            passed_ms * keeper->repair->budget_percent * 10;
        if (keeper->repair->tokens > BURST_US)
            keeper->repair->tokens = BURST_US;
    }
    if (atomic_load(&keeper->replica->is_alone)) return;
    if (!keeper->repair->round.is_running) {
        if (keeper->now_ms >= keeper->repair->round.next_ms) start(keeper);
        return;
    }
    for (i = 0; i < keeper->peer_count; i++) {
        struct peer *peer = &keeper->peers[i];

        if (replica_health(keeper->replica, peer->number) & PEER_REACHABLE) {
            left += peer->want_count[LEVEL_ROUND];
        }
    }
    if (left == 0) finish(keeper);
}

void
round_compared(struct keeper *keeper, uint32_t number, uint32_t slot,
               uint64_t seq, bool is_settled)
{
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t partner = keeper_partner_index(kept, number);

    if (partner >= kept->owner_count || seq <= kept->since) return;
    if (!kept->is_in_round || seq <= keeper->repair->round.seq) return;
    kept->round_done |= (uint16_t)(1u << partner);
    if (is_settled) kept->round_whole |= (uint16_t)(1u << partner);
}

void
round_stop(struct keeper *keeper)
{
    uint32_t slot;

    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        keeper->slots[slot].is_in_round = false;
    }
    keeper->repair->round.is_running = false;
}
