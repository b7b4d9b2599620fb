/*
 * The README gives the rules for settled, partial, pending and kept copies.
 */
#include "replica/settle.h"

#include "replica/dirty.h"
#include "replica/downtime.h"
#include "replica/evict.h"
#include "replica/replica.h"

enum {
    FREE_ENTRIES_PER_STEP = 16384, /* of slots that were handed over */
    KEPT_MS = 60 * 1000, /* for new owners to fetch the values of their stubs */
};

static void
discard_comparisons(struct keeper *keeper, struct kept_slot *kept)
{
    kept->done = kept->whole = kept->filling = 0;
    kept->since = ++keeper->seq;
}

/* Discard the comparisons made before replica_unsettle. Return true if the copy
 * is only in doubt and has lost nothing. */
static bool
note_loss(struct keeper *keeper, uint32_t slot)
{
    struct slot_state *state = &keeper->replica->slots[slot];
    struct kept_slot *kept = &keeper->slots[slot];
    bool has_lost, is_complete;

    store_lock(keeper->replica->store, slot);
    has_lost = state->has_lost;
    is_complete = state->is_complete;
    state->has_lost = false;
    store_unlock(keeper->replica->store, slot);
    if (has_lost) discard_comparisons(keeper, kept);
    return is_complete;
}

void
settle_mark(const struct keeper *keeper, struct slot_state *state)
{
    state->is_settled = true;
    state->is_doubtful = state->is_complete = state->is_gained =
        state->is_partial = false;
    state->compared = stamp_next(STAMP_NEVER, keeper->wall_ms, 0);
}

static bool
all_down(const struct keeper *keeper, const struct kept_slot *kept,
         uint32_t bits)
{
    uint32_t i;

    for (i = 0; i < kept->partner_count; i++) {
        if ((bits >> i & 1) == 0) continue;
        if (!(replica_health(keeper->replica, kept->partners[i]) & PEER_DOWN)) {
            return false;
        }
    }
    return true;
}

enum filled { FILLED_NO, FILLED_SHORT, FILLED_YES };

/* Compared with so many settled owners that nothing acknowledged can be
 * missing; with all of them, if too few are settled; in sloppy mode, with all
 * but those that are down. Owners of the list before that have forgotten the
 * slot, or are no members any more, have handed it over to others, who have
 * been owners since: what these knew, all present owners together know. */
static enum filled
is_filled(const struct keeper *keeper, const struct kept_slot *kept,
          const struct ring_list *list, bool is_doubtful)
{
    const struct replica *replica = keeper->replica;
    uint32_t owners = (1u << kept->owner_count) - 1;
    uint32_t asked = owners, gone = keeper_gone_partners(keeper, kept), need,
             missing;

    need = replica_overlap(list->count, replica_w(replica, list));
    if (kept->before_count > 0) {
        struct ring_list before = {.count = kept->before_count};
        uint32_t w = replica_w(replica, &before);
        uint32_t r = replica_r(replica, &before);

        asked = kept->before;
        need = kept->before_count - (w < r ? w : r) + 1;
    }
    if (is_doubtful) need = 1; /* nothing is lost: only too much is here */
    if ((uint32_t)__builtin_popcount(kept->whole & asked) >= need) {
        return FILLED_YES;
    }
    if (gone != 0 || kept->has_past) {
        asked = (asked | owners) & ~gone;
        need = replica_overlap(list->count, replica_w(replica, list));
        if (asked == owners &&
            (uint32_t)__builtin_popcount(kept->whole & owners) >= need) {
            return FILLED_YES;
        }
    }
    missing = asked & ~(uint32_t)kept->done;
    /* one that is being filled says nothing of what was lost here: who leaves
     * the list for it may have that alone */
    if (kept->before_count == 0) missing |= asked & kept->filling;
    if (missing == 0) return FILLED_YES;
    if (atomic_load(&replica->is_strict)) return FILLED_NO;
    return all_down(keeper, kept, missing) ? FILLED_SHORT : FILLED_NO;
}

/* What this node knew that others lack is forgotten with its memory: any of
 * them may lack anything. And those who are asked once more say up to where the
 * slot is repaired (repair/round.c). */
static void
mark_all(struct keeper *keeper, uint32_t slot)
{
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == keeper->replica->self) continue;
        replica_mark_dirty(keeper->replica, list->owners[i], slot);
    }
}

static void
settle(struct keeper *keeper, uint32_t slot, enum filled filled)
{
    struct replica *replica = keeper->replica;
    struct slot_state *state = &replica->slots[slot];
    bool is_new = false, has_lost, is_partial;

    store_lock(replica->store, slot);
    has_lost = state->has_lost;
    is_partial = filled == FILLED_SHORT && !state->is_complete;
    if (!state->is_settled && !has_lost) {
        settle_mark(keeper, state);
        is_new = true;
    }
    if (!has_lost) state->is_partial = is_partial;
    store_unlock(replica->store, slot);
    if (has_lost) return; /* meanwhile: all is compared anew */
    if (!is_partial) keeper->slots[slot].before_count = 0;
    if (!is_new) return;
    if (atomic_fetch_sub(&replica->unsettled, 1) == 1) {
        keeper_log(keeper, "replica: all %u owned slots are settled",
                   ring_map_owned(replica_map(replica), replica->self));
    }
    if (filled == FILLED_SHORT) atomic_fetch_add(&replica->short_settles, 1);
    mark_all(keeper, slot);
    keeper_replan(keeper);
}

static void
forget(struct keeper *keeper, uint32_t slot)
{
    struct replica *replica = keeper->replica;

    /* Freeing millions of keys in one step would time out client requests. */
    if (keeper->freed_ms != keeper->now_ms) {
        keeper->freed_ms = keeper->now_ms;
        keeper->freed_entries = 0;
    }
    if (keeper->freed_entries >= FREE_ENTRIES_PER_STEP) {
        atomic_fetch_add_explicit(&replica->wanted, 1, memory_order_relaxed);
        return;
    }
    store_lock(replica->store, slot);
    keeper->freed_entries += store_slot_entries(replica->store, slot);
    store_forget_slot(replica->store, slot);
    replica->slots[slot].is_kept = false;
    store_unlock(replica->store, slot);
    keeper->slots[slot].role = ROLE_NONE;
}

/* Return true once the new owners have had time to ask this copy for values. */
static bool
may_forget(struct keeper *keeper, uint32_t slot)
{
    struct kept_slot *kept = &keeper->slots[slot];

    if (!replica_uses_stubs(keeper->replica)) return true;
    if (kept->over_ms == 0) kept->over_ms = keeper->now_ms;
    return keeper->now_ms >= kept->over_ms + KEPT_MS;
}

/* All owners have what is kept here; but for those that are not waited for any
 * more, if the others are more than half. */
static bool
is_handed_over(const struct keeper *keeper, const struct kept_slot *kept,
               const struct ring_list *list)
{
    uint32_t owners = (1u << kept->owner_count) - 1, i;
    uint32_t have = owners & kept->done & kept->whole;

    if (list->count == 0) return false;
    if (have == owners) return true;
    if (2 * (uint32_t)__builtin_popcount(have) <= list->count) return false;
    for (i = 0; i < kept->owner_count; i++) {
        if ((have >> i & 1) == 0 &&
            !downtime_is_exceeded(keeper, kept->partners[i], keeper->now_ms))
            return false;
    }
    return true;
}

/* A settled owner has told what of it was deleted, or none is settled: the rest
 * may be shown. */
static void
end_doubt(struct keeper *keeper, uint32_t slot)
{
    struct slot_state *state = &keeper->replica->slots[slot];

    store_lock(keeper->replica->store, slot);
    if (state->is_doubtful && !state->has_lost) {
        state->is_doubtful = false;
        state->compared = stamp_next(STAMP_NEVER, keeper->wall_ms, 0);
    }
    store_unlock(keeper->replica->store, slot);
}

void
settle_evaluate(struct keeper *keeper, uint32_t slot, bool is_whole)
{
    struct kept_slot *kept = &keeper->slots[slot];
    const struct ring_list *list = keeper_list(keeper, slot);
    enum filled filled;

    if (kept->role == ROLE_OWNER && !is_whole) {
        filled = is_filled(keeper, kept, list, note_loss(keeper, slot));
        if (filled != FILLED_NO) settle(keeper, slot, filled);
    } else if (kept->role == ROLE_PENDING && !kept->is_served) {
        (void)note_loss(keeper, slot);
        filled = is_filled(keeper, kept, list, false);
        /* somebody has it, so somebody must have been asked */
        if (filled == FILLED_SHORT && kept->done == 0) filled = FILLED_NO;
        /* a planned change waits until the missing owner is back or removed */
        if (filled == FILLED_SHORT &&
            ring_map_epoch(replica_map(keeper->replica)) != 0)
            return;
        if (filled == FILLED_NO) return;
        kept->is_served = true;
        keeper->is_served_new = true;
    } else if (kept->role == ROLE_KEPT) {
        uint32_t owners = (1u << kept->owner_count) - 1;

        (void)note_loss(keeper, slot);
        if ((kept->done & kept->whole) ||
            (owners != 0 && (kept->done & owners) == owners))
            end_doubt(keeper, slot);
        if (is_handed_over(keeper, kept, list) && may_forget(keeper, slot)) {
            forget(keeper, slot);
        }
    }
}

/* It has all that a settled copy has. Who is asked once more says up to where
 * the slot is repaired, also if this copy can't settle for long. */
static void
catch_up(struct keeper *keeper, uint32_t number, uint32_t slot)
{
    struct replica *replica = keeper->replica;
    struct slot_state *state = &replica->slots[slot];
    bool is_new;

    store_lock(replica->store, slot);
    is_new = !state->is_settled && !state->has_lost && !state->is_caught_up;
    if (is_new) state->is_caught_up = true;
    store_unlock(replica->store, slot);
    if (is_new) replica_mark_dirty(replica, number, slot);
}

/* Return true if the copy may have accepted an evicted version while it was
 * compared: see rule 3 in evict.c. */
static bool
accepts_evicted(struct replica *replica, uint32_t slot)
{
    bool accepts;

    store_lock(replica->store, slot);
    accepts = store_evicted(replica->store, slot).bits != 0 &&
              !replica_is_filled(replica, slot);
    store_unlock(replica->store, slot);
    return accepts;
}

void
settle_compared(struct keeper *keeper, uint32_t number, uint32_t slot,
                uint64_t seq, enum worth how)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t at = keeper_partner_index(kept, number);
    bool is_settled = (how & WORTH_SETTLED) != 0, was_whole;

    if (at == kept->partner_count || seq <= kept->since) return;
    if (kept->role == ROLE_OWNER && is_settled &&
        accepts_evicted(replica, slot)) {
        catch_up(keeper, number, slot);
        discard_comparisons(keeper, kept);
        return;
    }
    kept->done |= (uint16_t)(1u << at);
    kept->filling &= (uint16_t) ~(1u << at);
    if (how == WORTH_FILLING) kept->filling |= (uint16_t)(1u << at);
    if (kept->role == ROLE_OWNER ? how == WORTH_SETTLED : is_settled)
        kept->whole |= (uint16_t)(1u << at);

    store_lock(replica->store, slot);
    was_whole = replica_is_whole(&replica->slots[slot]);
    store_unlock(replica->store, slot);
    settle_evaluate(keeper, slot, was_whole);
    if (is_settled) catch_up(keeper, number, slot);
}

void
settle_partner_has_no_copy(struct keeper *keeper, uint32_t number,
                           uint32_t slot, uint64_t seq)
{
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t at = keeper_partner_index(kept, number);

    if (at >= kept->partner_count || seq <= kept->since) return;
    kept->past |= (uint16_t)(1u << at);
}
