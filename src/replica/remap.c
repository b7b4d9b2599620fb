#include "replica/remap.h"

#include "base/memory.h"
#include "replica/give.h"
#include "replica/replica.h"
#include "replica/settle.h"

#include <string.h>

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

void
remap_free_peers(struct keeper *keeper)
{
    uint32_t i, level;

    for (i = 0; i < keeper->peer_count; i++) {
        buf_deinit(&keeper->peers[i].given);
        for (level = 0; level < LEVELS; level++)
            mem_free(keeper->peers[i].want[level]);
    }
    mem_free(keeper->peers);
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

        if (!keeper_is_placed(keeper, number) ||
            number == keeper->replica->self) {
            continue;
        }
        peers = mem_must_array(peers, count + 1, sizeof(*peers));
        peer = &peers[count++];
        *peer = (struct peer){.number = number};
        for (level = 0; level < LEVELS; level++) {
            peer->want[level] = mem_must_zero(bytes);
        }
    }
    remap_free_peers(keeper);
    keeper->peers = peers;
    keeper->peer_count = count;
}

void
remap_peers(struct keeper *keeper, const struct ring_map *map)
{
    place(keeper, map);
    make_peers(keeper);
}

static void
add_before(struct keeper *keeper, struct kept_slot *kept, uint32_t number)
{
    uint32_t at = keeper_partner_index(kept, number);

    if (number == keeper->replica->self) return;
    if (!keeper_is_placed(keeper, number)) {
        kept->has_past = true;
        return;
    }
    if (at == PARTNERS_MAX) return;
    if (at == kept->partner_count) {
        kept->partners[kept->partner_count++] = (uint16_t)number;
    }
    kept->before |= (uint16_t)(1u << at);
}

/* Keep former owners as partners: they may hold the last copy of a value. */
static void
keep_former_owners(const struct keeper *keeper, struct kept_slot *kept,
                   const struct kept_slot *old)
{
    uint32_t gone, i;

    if (kept->role != ROLE_OWNER || !atomic_load(&keeper->replica->is_lean))
        return;
    gone = keeper_gone_partners(keeper, old);
    for (i = 0; i < old->partner_count && kept->partner_count < PARTNERS_MAX;
         i++) {
        if (!(gone >> i & 1) &&
            keeper_partner_index(kept, old->partners[i]) == kept->partner_count)
            kept->partners[kept->partner_count++] = old->partners[i];
    }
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
    keep_former_owners(keeper, kept, &old);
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
    if (is_first || kept->partner_count == 0) settle_mark(keeper, state);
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
void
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
