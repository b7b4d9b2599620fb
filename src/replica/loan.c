/*
 * A loan brings several slots to one owner for a command, and back.
 *
 *   the lender                     the borrower
 *   HELD  <-- keep_for             .
 *   HELD, no write begins          .
 *   idle: hand_over  --stamp-->    take_over: HELD if the digests are equal,
 *   NONE, lent                     |          else OPEN
 *   .                              the command
 *   take_over  <------- stamp --   hand_over
 *
 * Giver and taker both promise the stamp. If N - W + 1 is two, that is a full
 * tenure; otherwise the keeper asks the remaining owners. The giver first waits
 * for its writes in flight, so that none is refused as stale.
 *
 * Neither side relies on the other. If a slot does not come back, its primary
 * starts an ordinary election.
 */
#include "replica/loan.h"

#include "replica/deposed.h"
#include "replica/evict.h"
#include "replica/replica.h"

void
handover_write(struct buf *out, uint32_t slot, const struct handover *handover)
{
    wire_put_varint(out, slot);
    wire_put_u64(out, handover->stamp.bits);
    wire_put_u8(out, handover->is_settled);
    wire_put_u64(out, handover->digest);
}

struct handover
handover_read(struct wire_reader *reader, uint64_t *slot)
{
    struct handover handover;

    *slot = wire_varint(reader);
    handover.stamp.bits = wire_u64(reader);
    handover.is_settled = wire_u8(reader) != 0;
    handover.digest = wire_u64(reader);
    return handover;
}

bool
replica_keep_for(struct replica *replica, uint32_t slot, uint32_t to,
                 uint64_t loan)
{
    struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    ASSERT(to != RING_NOBODY);
    if (state->lent_to != RING_NOBODY)
        return state->lent_to == to && state->loan == loan;
    if (state->is_borrowed) return false; /* not ours to lend */
    state->lent_to = (uint16_t)to;
    state->loan = loan;
    return true;
}

bool
replica_keep_end(struct replica *replica, uint32_t slot, uint32_t to,
                 uint64_t loan)
{
    struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    if (state->lent_to != to || state->loan != loan) return false;
    state->lent_to = RING_NOBODY;
    state->is_handed_over = false;
    return true;
}

struct stamp
replica_top(const struct replica *replica, uint32_t slot)
{
    struct stamp clock = store_clock(replica->store, slot);

    clock.bits = max_u64(clock.bits, replica->slots[slot].promised.bits);
    return clock;
}

/* Without a word to the keeper: nothing is missing. */
static void
promise(struct replica *replica, uint32_t slot, struct stamp stamp, uint32_t to)
{
    struct slot_state *state = &replica->slots[slot];

    state->tenure = TENURE_NONE;
    state->promiser_count = 0;
    state->is_short = false;
    state->promised = stamp;
    state->promised_to = (uint16_t)to;
    store_note_stamp(replica->store, stamp);
}

struct handover
replica_hand_over(struct replica *replica, uint32_t slot, uint32_t to,
                  struct stamp above, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];
    struct stamp top = replica_top(replica, slot);
    struct handover handover = {.stamp = STAMP_NEVER};

    if (state->promised_to != replica->self ||
        !replica_is_still(replica, slot, false) ||
        stamp_wall_ms(above) > wall_ms + TENURE_AHEAD_MS) {
        return handover;
    }
    top.bits = max_u64(top.bits, above.bits);
    handover.stamp = stamp_next(top, wall_ms, to);
    handover.is_settled = replica_is_whole(state);
    handover.digest = replica_digest(replica, slot);
    promise(replica, slot, handover.stamp, to);
    deposed_note_grant(state, handover.stamp);
    state->is_handed_over = state->lent_to == to;
    return handover;
}

enum taken
replica_take_over(struct replica *replica, uint32_t slot,
                  const struct ring_list *list, uint32_t from,
                  const struct handover *handover, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];
    uint32_t need = replica_overlap(list->count, replica_w(replica, list));
    uint32_t have = (uint32_t)replica_is_whole(state) + handover->is_settled;

    ASSERT(slot < replica->slot_count);
    if (handover->stamp.bits <= replica_top(replica, slot).bits ||
        stamp_node(handover->stamp) != replica->self ||
        stamp_wall_ms(handover->stamp) > wall_ms + TENURE_AHEAD_MS ||
        state->list_hash != list->hash || /* a new map is being taken */
        !ring_list_owns(list, from) || !ring_list_owns(list, replica->self)) {
        return TAKEN_NOT;
    }
    promise(replica, slot, handover->stamp, replica->self);
    if (have < need) return TAKEN_PART;
    state->tenure = TENURE_HELD;
    if (!replica_is_whole(state) ||
        (need > 1 && replica_digest(replica, slot) != handover->digest)) {
        state->tenure = TENURE_OPEN;
        state->promisers[state->promiser_count++] = (uint16_t)from;
    }
    state->is_short = need == 1 && list->count > 1; /* as one taken at once */
    state->is_lacking = false;
    state->is_wanted = false;
    store_learn(replica->store, slot, handover->stamp);
    atomic_fetch_add_explicit(&replica->tenures_taken, 1, memory_order_relaxed);
    return TAKEN;
}
