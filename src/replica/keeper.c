/*
 * The keeper's frame: maps in, the plan, what a compared slot leads to.
 *
 * The plan looks at every slot's state and says what is missing: comparisons
 * go to the peers' lists of wanted slots, tenures to one ask. It is made from
 * scratch each time, so nothing has to be taken back when the state changes.
 */
#include "replica/keeper_inside.h"
#include "replica/resign.h"

#include "base/memory.h"

#include <stdarg.h>
#include <stdio.h>

struct keeper *
keeper_new(const struct keeper_config *config,
           const struct keeper_effects *effects)
{
    struct keeper *keeper = mem_must_zero(sizeof(*keeper));

    keeper->replica = config->replica;
    keeper->effects = *effects;
    keeper->rng.state = config->rng_seed;
    keeper->repair_ms = config->repair_ms > 0 ? config->repair_ms : 2000;
    keeper_set_budget(keeper, config->budget_percent);
    keeper->slots =
        mem_must_zero(keeper->replica->slot_count * sizeof(*keeper->slots));
    return keeper;
}

static void
peers_free(struct peer *peers, uint32_t count)
{
    uint32_t i, level;

    for (i = 0; i < count; i++) {
        compare_abort(&peers[i]);
        buf_deinit(&peers[i].given);
        for (level = 0; level < LEVELS; level++) {
            mem_free(peers[i].want[level]);
        }
    }
    mem_free(peers);
}

void
keeper_free(struct keeper *keeper)
{
    if (keeper == NULL) return;
    tenure_abort_all(keeper);
    peers_free(keeper->peers, keeper->peer_count);
    buf_deinit(&keeper->scratch);
    mem_free(keeper->slots);
    mem_free(keeper->lean.slots);
    mem_free(keeper);
}

void
keeper_set_budget(struct keeper *keeper, uint32_t percent)
{
    keeper->budget_percent = percent > 0 ? percent : 1;
}

/* ---- what the other files use ---- */

struct peer *
inside_peer(struct keeper *keeper, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < keeper->peer_count; i++) {
        if (keeper->peers[i].number == number) return &keeper->peers[i];
    }
    return NULL;
}

void
inside_want(struct keeper *keeper, uint32_t number, uint32_t slot,
            enum level level)
{
    struct peer *peer = inside_peer(keeper, number);
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (peer == NULL) return;
    if (!(replica_health(keeper->replica, number) & PEER_REACHABLE)) return;
    if (peer->want[level][slot / 64] & bit) return;
    peer->want[level][slot / 64] |= bit;
    peer->want_count[level]++;
}

uint32_t
keeper_primary(struct keeper *keeper, const struct ring_list *list)
{
    if (keeper->acting_list != list) {
        keeper->acting_list = list;
        keeper->acting = replica_primary(keeper->replica, list);
    }
    return keeper->acting;
}

void
inside_replan(struct keeper *keeper)
{
    keeper->plan_ms = keeper->now_ms;
}

bool
inside_send(struct keeper *keeper, uint32_t to, uint8_t type, uint64_t request,
            struct bytes payload)
{
    struct frame frame = {.type = type,
                          .request_id = request,
                          .wall_ms = (uint64_t)keeper->wall_ms,
                          .payload = payload};

    if (!keeper->effects.send(keeper->effects.self, to, &frame)) return false;
    keeper->status.bytes_sent += FRAME_HEAD_BYTES + payload.size;
    atomic_fetch_add_explicit(&keeper->replica->repair_bytes,
                              FRAME_HEAD_BYTES + payload.size,
                              memory_order_relaxed);
    return true;
}

void
inside_log(struct keeper *keeper, const char *format, ...)
{
    char line[200];
    va_list args;

    if (keeper->effects.log == NULL) return;
    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    keeper->effects.log(keeper->effects.self, line);
}

/* ---- maps ---- */

static bool
is_placed(const struct keeper *keeper, uint32_t number)
{
    return bit_is_set(keeper->placed, number);
}

static void
place(struct keeper *keeper, const struct ring_map *map)
{
    uint32_t slot, i;

    memset(keeper->placed, 0, sizeof(keeper->placed));
    /* A member that is being drained has copies although it is in no list. */
    for (i = 1; ring_map_epoch(map) != 0 && i < RING_NUMBERS; i++) {
        if (ring_map_has_member(map, i))
            keeper->placed[i / 64] |= UINT64_C(1) << i % 64;
    }
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        for (i = 0; i < list->count; i++) {
            keeper->placed[list->owners[i] / 64] |= UINT64_C(1)
                                                    << list->owners[i] % 64;
        }
        if (list->pending == RING_NOBODY) continue;
        keeper->placed[list->pending / 64] |= UINT64_C(1) << list->pending % 64;
    }
}

/* Peers of the new map; what was wanted of the old ones is planned again. */
static void
make_peers(struct keeper *keeper)
{
    size_t bytes = (keeper->replica->slot_count + 63) / 64 * sizeof(uint64_t);
    struct peer *peers = NULL;
    uint32_t number, level, count = 0;

    for (number = 1; number < RING_NUMBERS; number++) {
        struct peer *peer;

        if (!is_placed(keeper, number) || number == keeper->replica->self) {
            continue;
        }
        peers = mem_must_array(peers, count + 1, sizeof(*peers));
        peer = &peers[count++];
        *peer = (struct peer){.number = number};
        for (level = 0; level < LEVELS; level++) {
            peer->want[level] = mem_must_zero(bytes);
        }
    }
    peers_free(keeper->peers, keeper->peer_count);
    keeper->peers = peers;
    keeper->peer_count = count;
}

static uint32_t
partner_index(const struct kept_slot *kept, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < kept->partner_count && kept->partners[i] != number; i++) {
    }
    return i;
}

static void
add_before(struct keeper *keeper, struct kept_slot *kept, uint32_t number)
{
    uint32_t at = partner_index(kept, number);

    if (number == keeper->replica->self) return;
    if (!is_placed(keeper, number)) {
        kept->has_past = true;
        return;
    }
    if (at == PARTNERS_MAX) return;
    if (at == kept->partner_count) {
        kept->partners[kept->partner_count++] = (uint16_t)number;
    }
    kept->before |= (uint16_t)(1u << at);
}

/* The list's other owners, and those of the list that the slot was gained
 * from: of the present step, or of an earlier one that is not settled yet. */
static void
set_partners(struct keeper *keeper, struct kept_slot *kept,
             const struct ring_list *list, const struct ring_list *gained_from)
{
    struct kept_slot old = *kept;
    uint32_t i;

    kept->partner_count = 0;
    kept->before = 0;
    kept->done = kept->whole = kept->filling = kept->past = 0;
    kept->has_past = false;
    kept->since = keeper->seq;
    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == keeper->replica->self) continue;
        kept->partners[kept->partner_count++] = list->owners[i];
    }
    kept->owner_count = kept->partner_count;
    if (gained_from != NULL) {
        kept->before_count = gained_from->count;
        for (i = 0; i < gained_from->count; i++) {
            add_before(keeper, kept, gained_from->owners[i]);
        }
    } else if (kept->before_count > 0) {
        kept->has_past = old.has_past;
        for (i = 0; i < old.partner_count; i++) {
            if (old.before >> i & 1) add_before(keeper, kept, old.partners[i]);
        }
    }
    lean_keep_partners(keeper, kept, &old);
}

/* Slot locked. */
static void
set_settled(const struct keeper *keeper, struct slot_state *state)
{
    state->is_settled = true;
    state->is_doubtful = state->is_complete = state->is_gained =
        state->is_partial = false;
    state->compared = stamp_next(STAMP_NEVER, keeper->wall_ms, 0);
}

static void
become_owner(struct keeper *keeper, uint32_t slot, const struct ring_list *old,
             const struct ring_list *list, bool is_first)
{
    struct slot_state *state = &keeper->replica->slots[slot];
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t self = keeper->replica->self;
    bool was_owner = old != NULL && ring_list_owns(old, self);

    kept->role = ROLE_OWNER;
    kept->is_served = true;
    state->is_kept = false;
    /* A shorter list has smaller quorums, which need not overlap the old ones.
     * So its owners catch up as if they had just gained the slot. */
    if (was_owner && list->count >= old->count) {
        if (replica_is_whole(state)) kept->before_count = 0;
        /* what it has forgotten, who leaves the list may have alone */
        set_partners(keeper, kept, list,
                     replica_is_whole(state) || kept->before_count > 0 ? NULL
                                                                       : old);
        return;
    }
    kept->before_count = 0;
    set_partners(keeper, kept, list, old);
    state->is_settled = state->is_complete = false;
    state->is_gained = kept->before_count > 0;
    if (is_first || kept->partner_count == 0) set_settled(keeper, state);
}

/* What the log has brought may have been deleted and forgotten since. So may
 * what was here when the ring took this node for DOWN: no new list ends that
 * doubt, but where there is nothing, nothing is too old. Slot locked. */
static void
doubt_entries(struct keeper *keeper, uint32_t slot, bool is_start)
{
    struct slot_state *state = &keeper->replica->slots[slot];
    bool has_any = store_slot_entries(keeper->replica->store, slot) > 0;

    if (!is_start && keeper->slots[slot].role != ROLE_NONE) return;
    state->is_doubtful = has_any && (is_start || state->is_doubtful);
    state->compared = state->is_doubtful
                          ? STAMP_NEVER
                          : stamp_next(STAMP_NEVER, keeper->wall_ms, 0);
}

/* The slot's list is another one. Slot locked. */
static void
change_list(struct keeper *keeper, uint32_t slot, const struct ring_list *old,
            const struct ring_list *list, bool is_first)
{
    struct slot_state *state = &keeper->replica->slots[slot];
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t self = keeper->replica->self;

    state->tenure = TENURE_NONE;
    state->promiser_count = 0;
    state->is_short = state->is_caught_up = false;
    state->list_hash = list->hash;
    kept->told = 0;
    give_expect(keeper, slot, old, list);
    doubt_entries(keeper, slot, old == NULL);
    if (ring_list_owns(list, self)) {
        become_owner(keeper, slot, old, list, is_first);
        return;
    }
    if (old != NULL && ring_list_owns(old, self)) {
        state->is_kept = state->is_settled;
        kept->role = list->pending == self ? ROLE_PENDING : ROLE_KEPT;
    } else if (list->pending == self) {
        kept->role = ROLE_PENDING;
    } else if (kept->role == ROLE_OWNER) { /* of a ring that it has left */
        kept->role = store_slot_entries(keeper->replica->store, slot) > 0
                         ? ROLE_KEPT
                         : ROLE_NONE;
    } else if (kept->role == ROLE_PENDING && !state->is_kept &&
               store_slot_entries(keeper->replica->store, slot) == 0) {
        /* Nothing to hand over. A comparison would fetch the whole slot. */
        kept->role = ROLE_NONE;
    } else if (kept->role == ROLE_PENDING ||
               (old == NULL &&
                store_slot_entries(keeper->replica->store, slot) > 0)) {
        kept->role = ROLE_KEPT; /* filled in part, for nobody; or kept when the
                                 * log was written */
    }
    state->is_settled = state->is_gained = false;
    kept->is_served = false;
    kept->over_ms = 0;
    kept->before_count = 0;
    set_partners(keeper, kept, list, NULL);
}

/* Slot locked. */
static bool
is_unsettled(const struct keeper *keeper, uint32_t slot)
{
    return keeper->slots[slot].role == ROLE_OWNER &&
           !keeper->replica->slots[slot].is_settled;
}

/* Others add to the count meanwhile (replica_unsettle), each under the lock of
 * its slot: so must be what the new list changes of it. */
static void
remap_slot(struct keeper *keeper, uint32_t slot, const struct ring_list *old,
           const struct ring_list *list, bool is_first)
{
    struct replica *replica = keeper->replica;
    bool was_unsettled;

    store_lock(replica->store, slot);
    was_unsettled = is_unsettled(keeper, slot);
    change_list(keeper, slot, old, list, is_first);
    if (was_unsettled) atomic_fetch_sub(&replica->unsettled, 1);
    if (is_unsettled(keeper, slot)) atomic_fetch_add(&replica->unsettled, 1);
    store_unlock(replica->store, slot);
}

void
keeper_remap(struct keeper *keeper, const struct ring_map *from,
             const struct ring_map *to, bool is_first, int64_t now_ms,
             int64_t wall_ms)
{
    struct replica *replica = keeper->replica;
    uint32_t slot;

    ASSERT(ring_map_slot_count(to) == replica->slot_count);
    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    inside_replan(keeper);
    if (from != NULL && ring_map_hash(from) == ring_map_hash(to)) return;
    keeper->seq++;
    tenure_abort_all(keeper);
    round_stop(keeper);
    place(keeper, to);
    make_peers(keeper);
    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(to, slot);
        const struct ring_list *old =
            from != NULL ? ring_map_list(from, slot) : NULL;

        if (old != NULL && old->hash == list->hash) continue;
        if (ring_list_owns(list, replica->self) ||
            list->pending == replica->self) {
            replica_adopt_held(replica, slot, wall_ms);
        }
        remap_slot(keeper, slot, old, list, is_first);
    }
    keeper->is_served_new = true;
}

void
keeper_peer_changed(struct keeper *keeper, uint32_t number, int64_t now_ms)
{
    struct peer *peer = inside_peer(keeper, number);
    uint32_t slot;

    keeper->plan_ms = now_ms;
    round_note_down(keeper, number, now_ms);
    if (peer == NULL) return;
    peer->retry_ms = now_ms;
    peer->failures = 0;
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        keeper->slots[slot].told = 0; /* it may not have heard */
    }
}

void
keeper_member_removed(struct keeper *keeper, uint32_t number)
{
    keeper->removed[number / 64] |= UINT64_C(1) << number % 64;
}

/* ---- what a compared slot leads to ---- */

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

uint32_t
keeper_gone_partners(const struct keeper *keeper, const struct kept_slot *kept)
{
    uint32_t gone = kept->past, i;

    for (i = 0; i < kept->partner_count; i++) {
        if (bit_is_set(keeper->removed, kept->partners[i]) ||
            !is_placed(keeper, kept->partners[i]))
            gone |= 1u << i;
    }
    return gone;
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
 * slot is repaired (round.c). */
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
        set_settled(keeper, state);
        is_new = true;
    }
    if (!has_lost) state->is_partial = is_partial;
    store_unlock(replica->store, slot);
    if (has_lost) return; /* meanwhile: all is compared anew */
    if (!is_partial) keeper->slots[slot].before_count = 0;
    if (!is_new) return;
    if (atomic_fetch_sub(&replica->unsettled, 1) == 1) {
        inside_log(keeper, "replica: all %u owned slots are settled",
                   ring_map_owned(replica_map(replica), replica->self));
    }
    if (filled == FILLED_SHORT) atomic_fetch_add(&replica->short_settles, 1);
    mark_all(keeper, slot);
    inside_replan(keeper);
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
            !keeper_forgets(keeper, kept->partners[i], keeper->now_ms))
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

/* The slot has come to where it was to come, or not. */
static void
evaluate(struct keeper *keeper, uint32_t slot, bool is_whole)
{
    struct kept_slot *kept = &keeper->slots[slot];
    const struct ring_list *list = keeper_list(keeper, slot);
    enum filled filled;

    if (kept->role == ROLE_OWNER && !is_whole) {
        filled = is_filled(keeper, kept, list, upkeep_doubts(keeper, slot));
        if (filled != FILLED_NO) settle(keeper, slot, filled);
    } else if (kept->role == ROLE_PENDING && !kept->is_served) {
        (void)upkeep_doubts(keeper, slot);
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

        (void)upkeep_doubts(keeper, slot);
        if ((kept->done & kept->whole) ||
            (owners != 0 && (kept->done & owners) == owners))
            end_doubt(keeper, slot);
        if (is_handed_over(keeper, kept, list) &&
            lean_may_forget(keeper, slot)) {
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

/* `how`: what the peer's copy is worth. */
void
inside_compared(struct keeper *keeper, struct peer *peer, uint32_t slot,
                enum worth how)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t at = partner_index(kept, peer->number);
    uint64_t seq = peer->compare.seq;
    bool is_settled = (how & WORTH_SETTLED) != 0, was_whole;

    inside_dirty_end(replica, peer->number, slot);
    tenure_compared(keeper, peer->number, slot, seq);
    if (at == kept->partner_count || seq <= kept->since) return;
    kept->done |= (uint16_t)(1u << at);
    kept->filling &= (uint16_t) ~(1u << at);
    if (how == WORTH_FILLING) kept->filling |= (uint16_t)(1u << at);
    if (kept->role == ROLE_OWNER ? how == WORTH_SETTLED : is_settled)
        kept->whole |= (uint16_t)(1u << at);
    if (at < kept->owner_count)
        round_compared(keeper, at, slot, seq, is_settled);
    store_lock(replica->store, slot);
    was_whole = replica_is_whole(&replica->slots[slot]);
    store_unlock(replica->store, slot);
    evaluate(keeper, slot, was_whole);
    if (is_settled) catch_up(keeper, peer->number, slot);
}

void
inside_has_forgotten(struct keeper *keeper, struct peer *peer, uint32_t slot)
{
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t at = partner_index(kept, peer->number);

    if (at >= kept->partner_count || peer->compare.seq <= kept->since) return;
    kept->past |= (uint16_t)(1u << at);
}

/* ---- the plan ---- */

static void
want_partners(struct keeper *keeper, uint32_t slot, bool is_asking_again)
{
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t i;

    if (is_asking_again) kept->done &= kept->whole;
    for (i = 0; i < kept->partner_count; i++) {
        if ((kept->done | kept->past) >> i & 1) continue;
        inside_want(keeper, kept->partners[i], slot, LEVEL_SETTLE);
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
            inside_want(keeper, state->promisers[i], slot, LEVEL_OPEN);
            continue;
        }
        store_lock(replica->store, slot);
        replica_lose(replica, slot, STAMP_NEVER);
        store_unlock(replica->store, slot);
        return;
    }
}

/* This node, its primary, can act for the slot: an ask is a promise to oneself
 * that ends another's tenure, so one that nobody can grant only disturbs, once
 * the asker is reached again. */
static bool
is_to_act(const struct keeper *keeper, const struct ring_list *list,
          const struct slot_state *state)
{
    const struct replica *replica = keeper->replica;
    uint32_t w = replica_w(replica, list), i, owners = 0, others = 0;

    for (i = 0; i < list->count; i++)
        owners += replica_health(replica, list->owners[i]) & PEER_REACHABLE;
    if (owners >= replica_overlap(list->count, w)) return true;
    if (atomic_load(&replica->is_strict) && !state->is_short_fine) return false;
    if (state->is_wanted) return true;
    for (i = 0; i < keeper->peer_count; i++)
        others +=
            replica_health(replica, keeper->peers[i].number) & PEER_REACHABLE;
    return others + 1 >= w; /* stand-ins may take the copies */
}

struct plan {
    uint16_t *asks; /* slots whose tenure is wanted now */
    uint32_t ask_count, unsettled, unserved, tenures;
    bool is_asking_again;
    bool has_heirs; /* of a slot that this node holds another is primary */
};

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
    bool is_primary, is_resting;
    struct slot_state state;

    if (kept->role == ROLE_NONE) return;
    is_primary = keeper_primary(keeper, list) == replica->self;
    store_lock(replica->store, slot);
    plan->has_heirs |=
        !is_primary && replica->slots[slot].promised_to == replica->self;
    is_primary = is_primary || give_is_finishing(replica, slot);
    is_resting = kept->role == ROLE_OWNER &&
                 is_at_rest(&replica->slots[slot], is_primary);
    if (!is_resting) state = replica->slots[slot];
    store_unlock(replica->store, slot);
    if (LIKELY(is_resting)) return;
    evaluate(keeper, slot, replica_is_whole(&state));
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
                   ? upkeep_may_fill(keeper, slot, &state)
                   : upkeep_wants(keeper, slot, &state,
                                  is_primary &&
                                      is_to_act(keeper, list, &state))) {
        plan->tenures++;
        if (kept->is_asked || keeper->now_ms < kept->ask_after_ms) return;
        plan->asks[plan->ask_count++] = (uint16_t)slot;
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
                inside_dirty_drop(replica, number, slot);
                continue;
            }
            inside_want(keeper, number, slot, LEVEL_SETTLE);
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

static void
make_plan(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    struct plan plan = {
        .asks = mem_must_array(NULL, replica->slot_count, sizeof(uint16_t))};
    uint32_t slot, dirty;
    int64_t give_ms;

    clear_wants(keeper);
    keeper->acting_list = NULL;
    plan.is_asking_again = keeper->now_ms >= keeper->again_ms;
    if (plan.is_asking_again) {
        keeper->again_ms = keeper->now_ms + ASK_OTHERS_AGAIN_MS;
    }
    for (slot = 0; slot < replica->slot_count; slot++) {
        plan_slot(keeper, slot, &plan);
    }
    dirty = plan_dirty(keeper);
    give_ms = give_all(keeper, plan.has_heirs);
    tenure_ask(keeper, plan.asks, plan.ask_count);
    mem_free(plan.asks);
    keeper->status.waiting_settle = plan.unsettled + plan.unserved;
    keeper->status.waiting_tenure = plan.tenures;
    keeper->planned_ms = keeper->now_ms;
    keeper->plan_ms = keeper->now_ms + PLAN_IDLE_MS;
    if (plan.unsettled + plan.unserved + plan.tenures + dirty > 0) {
        keeper->plan_ms = next_ask_ms(keeper);
    }
    if (give_ms < keeper->plan_ms) keeper->plan_ms = give_ms;
}

/* ---- steps ---- */

/* Those who wait say so every few milliseconds; a plan looks at all slots. */
static int64_t
wanted_plan_ms(const struct keeper *keeper)
{
    return keeper->planned_ms + PLAN_WANTED_MS;
}

void
keeper_tick(struct keeper *keeper, int64_t now_ms, int64_t wall_ms)
{
    struct replica *replica = keeper->replica;
    uint32_t wanted = atomic_load(&replica->wanted), i;

    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    if (replica_map(replica) == NULL || replica->self == RING_NOBODY) return;
    if (wanted != keeper->wanted_seen && now_ms >= wanted_plan_ms(keeper)) {
        keeper->wanted_seen = wanted;
        inside_replan(keeper);
    }
    tenure_tick(keeper);
    if (now_ms >= keeper->plan_ms) make_plan(keeper);
    tenure_tick(keeper); /* nobody to wait for: decided at once */
    round_tick(keeper);
    for (i = 0; i < keeper->peer_count; i++) {
        compare_tick(keeper, &keeper->peers[i]);
    }
    upkeep_scrub(keeper);
    upkeep_partition(keeper);
    lean_tick(keeper);
    publish_served(keeper);
    publish_settled(keeper);
}

int64_t
keeper_deadline_ms(const struct keeper *keeper)
{
    int64_t deadline_ms = keeper->plan_ms, due_ms;
    uint32_t i;

    if (replica_map(keeper->replica) == NULL) return INT64_MAX;
    due_ms = wanted_plan_ms(keeper);
    if (atomic_load(&keeper->replica->wanted) != keeper->wanted_seen &&
        due_ms < deadline_ms) {
        deadline_ms = due_ms;
    }
    due_ms = tenure_deadline_ms(keeper);
    if (due_ms < deadline_ms) deadline_ms = due_ms;
    due_ms = lean_deadline_ms(keeper);
    if (due_ms < deadline_ms) deadline_ms = due_ms;
    if (keeper->scrub_ms < deadline_ms &&
        !atomic_load(&keeper->replica->is_alone))
        deadline_ms = keeper->scrub_ms;
    if (keeper->round.next_ms < deadline_ms && !keeper->round.is_running &&
        !atomic_load(&keeper->replica->is_alone)) {
        deadline_ms = keeper->round.next_ms;
    }
    for (i = 0; i < keeper->peer_count; i++) {
        due_ms = compare_deadline_ms(keeper, &keeper->peers[i]);
        if (due_ms < deadline_ms) deadline_ms = due_ms;
    }
    return deadline_ms;
}

void
keeper_frame(struct keeper *keeper, uint32_t from, const struct frame *frame,
             int64_t now_ms, int64_t wall_ms)
{
    struct peer *peer = inside_peer(keeper, from);

    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    if (peer == NULL) return;
    if (frame->type == FRAME_PROMISE) {
        tenure_answer(keeper, from, frame);
        tenure_tick(keeper);
    } else if (frame->type == FRAME_VALUES_ANSWER) {
        lean_answered(keeper, from, frame);
    } else if (peer->compare.phase != PHASE_IDLE) {
        compare_answer(keeper, peer, frame);
    }
    if (keeper->plan_ms <= now_ms) make_plan(keeper);
    compare_tick(keeper, peer);
}
