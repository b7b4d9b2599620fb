/*
 * Each plan is made from scratch from the state of every slot. So no request is
 * ever lost, and none has to be withdrawn when the state changes.
 */
#include "replica/planner.h"

#include "base/memory.h"
#include "replica/candidacy.h"
#include "replica/dirty.h"
#include "replica/give.h"
#include "replica/replica.h"
#include "replica/settle.h"
#include "replica/tenure.h"

#include <string.h>

enum {
    PLAN_IDLE_MS = 1000,
    PREFETCH_SLOTS = 16,
    ASK_OTHERS_AGAIN_MS = 1000, /* whether unsettled partners have settled */
};

static void
want_partners(struct keeper *keeper, uint32_t slot, bool is_asking_again)
{
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t i;

    if (is_asking_again) kept->done &= kept->whole;
    for (i = 0; i < kept->partner_count; i++) {
        if ((kept->done | kept->past) >> i & 1) continue;
        keeper_want(keeper, kept->partners[i], slot, LEVEL_SETTLE);
    }
}

/* Promisers to compare with; one that can't be reached any more ends it. */
static void
want_promisers(struct keeper *keeper, uint32_t slot,
               const struct slot_state *state)
{
    struct replica *replica = keeper->replica;
    uint32_t i;

    for (i = 0; i < state->promiser_count; i++) {
        if (keeper->slots[slot].open_done >> i & 1) continue;
        if (replica_health(replica, state->promisers[i]) & PEER_REACHABLE) {
            keeper_want(keeper, state->promisers[i], slot, LEVEL_OPEN);
            continue;
        }
        store_lock(replica->store, slot);
        replica_lose(replica, slot, STAMP_NEVER);
        store_unlock(replica->store, slot);
        return;
    }
}

/* This node, its primary, can act for the slot: an ask is a promise to oneself
 * that ends another's tenure, so one that nobody can grant or use only
 * disturbs, once the asker is reached again. */
static bool
is_to_act(const struct keeper *keeper, const struct ring_list *list,
          const struct slot_state *state)
{
    const struct replica *replica = keeper->replica;
    uint32_t w = replica_w(replica, list), i, others = 0;

    if (replica_can_be_elected(replica, list) &&
        (replica_reached(replica, list) >= w || state->is_wanted))
        return true;
    if (atomic_load(&replica->is_strict) && !state->is_short_fine) return false;
    if (state->is_wanted) return true;
    for (i = 0; i < keeper->peer_count; i++)
        others +=
            replica_health(replica, keeper->peers[i].number) & PEER_REACHABLE;
    return others + 1 >= w; /* stand-ins may take the copies */
}

struct plan {
    /* Slots whose tenure is wanted now: as their primary, and for a loan or to
     * finish writes. */
    uint16_t *asks, *errands;
    uint32_t ask_count, errand_count, unsettled, unserved, tenures;
    bool is_asking_again;
    bool has_heirs; /* of a slot that this node holds another is primary */
};

/* Return true if so many owners have long been silent that they may have
 * elected another. A write under the old tenure, when they are back, would be
 * void and could still reach an owner that has restarted. Slot locked. */
static bool
may_be_deposed(const struct replica *replica, const struct ring_list *list,
               const struct slot_state *state)
{
    uint32_t silent = 0, i;

    if (state->tenure != TENURE_HELD || state->is_short || state->is_borrowed)
        return false;
    for (i = 0; i < list->count; i++) {
        silent += (replica_health(replica, list->owners[i]) &
                   (PEER_SILENT | PEER_REACHABLE)) == PEER_SILENT;
    }
    return silent >= replica_overlap(list->count, replica_w(replica, list));
}

/* As nearly all slots are, nearly always: there is nothing to be done. Slot
 * locked. */
static bool
is_at_rest(const struct slot_state *state, bool is_primary)
{
    if (!replica_is_whole(state) || state->is_borrowed) return false;
    if (state->tenure == TENURE_HELD) return !state->is_lacking;
    return state->tenure == TENURE_NONE && !is_primary;
}

static void
plan_slot(struct keeper *keeper, uint32_t slot, struct plan *plan)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    const struct ring_list *list = keeper_list(keeper, slot);
    bool is_primary, is_resting, is_whole;
    struct slot_state state;

    if (kept->role == ROLE_NONE) return;
    is_primary = keeper_primary(keeper, list) == replica->self;
    store_lock(replica->store, slot);
    if (UNLIKELY(may_be_deposed(replica, list, &replica->slots[slot])))
        replica_lose(replica, slot, STAMP_NEVER);
    plan->has_heirs |= !is_primary && give_is_last_holder(replica, slot);
    is_primary = is_primary || give_is_finishing(replica, slot);
    is_resting = kept->role == ROLE_OWNER &&
                 is_at_rest(&replica->slots[slot], is_primary);
    is_whole = replica_is_whole(&replica->slots[slot]);
    store_unlock(replica->store, slot);
    if (LIKELY(is_resting)) return;
    settle_evaluate(keeper, slot, is_whole);
    if (kept->role == ROLE_KEPT ||
        (kept->role == ROLE_PENDING && !kept->is_served)) {
        plan->unserved += kept->role == ROLE_PENDING;
        want_partners(keeper, slot, plan->is_asking_again);
    }
    if (kept->role != ROLE_OWNER) return;
    store_lock(replica->store, slot);
    state = replica->slots[slot];
    if (state.tenure == TENURE_OPEN) tenure_note_open(keeper, slot);
    store_unlock(replica->store, slot);
    if (!replica_is_whole(&state)) {
        plan->unsettled += !state.is_settled;
        want_partners(keeper, slot, plan->is_asking_again);
    }
    if (state.tenure == TENURE_OPEN) {
        plan->tenures++;
        want_promisers(keeper, slot, &state);
    } else if (state.tenure == TENURE_HELD
                   ? candidacy_should_upgrade(keeper, slot, &state)
                   : candidacy_should_ask(
                         keeper, slot, &state,
                         is_primary && is_to_act(keeper, list, &state))) {
        plan->tenures++;
        if (kept->is_asked || keeper->now_ms < kept->ask_after_ms) return;
        if (keeper_primary(keeper, list) == replica->self) {
            plan->asks[plan->ask_count++] = (uint16_t)slot;
        } else {
            plan->errands[plan->errand_count++] = (uint16_t)slot;
        }
    }
}

/* Any owner that holds a mark compares the slot itself. */
static uint32_t
plan_dirty(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    uint32_t number, slot, wanted = 0;

    if (atomic_load(&replica->dirty_slots) == 0) return 0;
    for (number = 1; number < RING_NUMBERS; number++) {
        if (replica_dirty_count(replica, number) == 0) continue;
        for (slot = 0; slot < replica->slot_count; slot++) {
            const struct ring_list *list;

            if (!replica_is_dirty(replica, number, slot)) continue;
            list = keeper_list(keeper, slot);
            if (keeper->slots[slot].role == ROLE_NONE ||
                (!ring_list_owns(list, number) && list->pending != number)) {
                dirty_drop(replica, number, slot);
                continue;
            }
            keeper_want(keeper, number, slot, LEVEL_SETTLE);
            wanted++;
        }
    }
    return wanted;
}

static void
clear_wants(struct keeper *keeper)
{
    size_t bytes = (keeper->replica->slot_count + 63) / 64 * sizeof(uint64_t);
    uint32_t i, level;

    for (i = 0; i < keeper->peer_count; i++) {
        for (level = 0; level < LEVEL_ROUND; level++) {
            if (keeper->peers[i].want_count[level] == 0) continue;
            memset(keeper->peers[i].want[level], 0, bytes);
            keeper->peers[i].want_count[level] = 0;
        }
    }
}

/* The earliest time at which a tenure is to be asked for again. */
static int64_t
next_ask_ms(const struct keeper *keeper)
{
    int64_t next_ms = keeper->now_ms + PLAN_MS;
    uint32_t slot;

    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        int64_t at_ms = keeper->slots[slot].ask_after_ms;

        if (at_ms > keeper->now_ms && at_ms < next_ms) next_ms = at_ms;
    }
    return next_ms;
}

void
planner_run(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    struct plan plan = {
        .asks = mem_must_array(NULL, replica->slot_count, sizeof(uint16_t)),
        .errands = mem_must_array(NULL, replica->slot_count, sizeof(uint16_t))};
    uint32_t slot, dirty;
    int64_t give_ms;

    clear_wants(keeper);
    keeper->acting_list = NULL;
    candidacy_note_return(keeper);
    plan.is_asking_again = keeper->now_ms >= keeper->again_ms;
    if (plan.is_asking_again) {
        keeper->again_ms = keeper->now_ms + ASK_OTHERS_AGAIN_MS;
    }
    for (slot = 0; slot < replica->slot_count; slot++) {
        if (slot + PREFETCH_SLOTS < replica->slot_count) {
            const struct slot_state *next =
                &replica->slots[slot + PREFETCH_SLOTS];

            __builtin_prefetch(&keeper->slots[slot + PREFETCH_SLOTS]);
            __builtin_prefetch(next);
            __builtin_prefetch(&next->is_partial);
        }
        plan_slot(keeper, slot, &plan);
    }
    dirty = plan_dirty(keeper);
    give_ms = give_all(keeper, plan.has_heirs);
    tenure_ask(keeper, plan.asks, plan.ask_count, true);
    tenure_ask(keeper, plan.errands, plan.errand_count, false);
    mem_free(plan.asks);
    mem_free(plan.errands);
    keeper->status.waiting_settle = plan.unsettled + plan.unserved;
    keeper->status.waiting_tenure = plan.tenures;
    keeper->planned_ms = keeper->now_ms;
    keeper->plan_ms = keeper->now_ms + PLAN_IDLE_MS;
    if (plan.unsettled + plan.unserved + plan.tenures + dirty > 0) {
        keeper->plan_ms = next_ask_ms(keeper);
    }
    if (give_ms < keeper->plan_ms) keeper->plan_ms = give_ms;
}
