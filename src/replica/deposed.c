#include "replica/deposed.h"

#include "replica/dirty.h"
#include "replica/loan.h"
#include "replica/uncommitted.h"
#include "store/revocable.h"

static bool
is_two_of_three(const struct replica *replica, uint32_t slot)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);

    return list->count == 3 && replica_w(replica, list) == 2;
}

/* Return true if this node's last writes precede another node's tenure, and it
 * has not completed a later one itself. */
static bool
was_replaced(const struct replica *replica, uint32_t slot, struct stamp tenure)
{
    const struct slot_state *state = &replica->slots[slot];

    return state->last_written.bits != 0 &&
           state->last_written.bits < tenure.bits &&
           stamp_node(tenure) != replica->self &&
           (state->tenure != TENURE_HELD ||
            state->promised.bits < tenure.bits) &&
           is_two_of_three(replica, slot);
}

/* A tenure of this node must not be won or completed by what was compared
 * before the keys went. */
static void
end_own_tenure(struct replica *replica, uint32_t slot, struct stamp tenure,
               int64_t wall_ms)
{
    replica_lose(replica, slot, tenure);
    if (replica->slots[slot].promised_to != replica->self) return;
    (void)replica_promise(
        replica, slot,
        stamp_next(replica_top(replica, slot), wall_ms, replica->self),
        replica->self);
}

static bool
is_withheld(void *self, uint32_t slot, const struct store_entry *entry)
{
    return uncommitted_is_withheld(
        self, (struct key_version){
                  .slot = slot, .hash = entry->hash, .newest = entry->newest});
}

/* Other owners may have only stubs of a committed version. */
static void
drop_own(struct replica *replica, uint32_t slot, struct stamp tenure,
         bool spares_committed, int64_t wall_ms)
{
    const struct revocable_filter filter = {is_withheld, replica};
    struct slot_state *state = &replica->slots[slot];
    uint32_t dropped = revocable_drop_own(
        replica->store, slot,
        spares_committed || replica_uses_stubs(replica) ? &filter : NULL,
        wall_ms);

    if (dropped == 0) return;
    atomic_fetch_add_explicit(&replica->taken_back, dropped,
                              memory_order_relaxed);
    state->brought++;
    state->merged++;
    end_own_tenure(replica, slot, tenure, wall_ms);
    replica_mark_others_dirty(replica, slot);
}

void
deposed_note_completed(struct replica *replica, uint32_t slot,
                       struct stamp tenure, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];

    if (LIKELY(tenure.bits <= state->completed.bits)) return;
    state->completed = tenure;
    if (!was_replaced(replica, slot, tenure) ||
        (state->granted.bits != 0 && state->granted.bits <= tenure.bits))
        return;
    state->last_written = STAMP_NEVER;
    drop_own(replica, slot, tenure, false, wall_ms);
}

void
deposed_note_held(struct replica *replica, uint32_t slot)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    struct slot_state *state = &replica->slots[slot];
    uint32_t i;

    if (state->is_short || state->promiser_count != 1 ||
        !replica_is_whole(state) || !is_two_of_three(replica, slot) ||
        !atomic_load(&replica->has_collections))
        return;
    state->left_out_of = state->promised;
    for (i = 0; i < list->count; i++) {
        if (list->owners[i] != replica->self &&
            list->owners[i] != state->promisers[0])
            state->left_out = list->owners[i];
    }
}

void
deposed_note_left_out(struct replica *replica, uint32_t slot,
                      struct stamp tenure, uint32_t number, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];

    if (tenure.bits <= state->left_out_of.bits) return;
    state->left_out_of = tenure;
    state->left_out = (uint16_t)number;
    if (number == replica->self && uncommitted_any(replica, slot) &&
        was_replaced(replica, slot, tenure))
        drop_own(replica, slot, tenure, true, wall_ms);
}
