#include "replica/deposed.h"

#include "replica/dirty.h"
#include "replica/loan.h"
#include "store/revocable.h"

static bool
was_left_out(const struct replica *replica, const struct ring_list *list,
             const struct slot_state *state, struct stamp tenure)
{
    return state->last_written.bits != 0 &&
           state->last_written.bits < tenure.bits &&
           stamp_node(tenure) != replica->self &&
           (state->granted.bits == 0 || tenure.bits < state->granted.bits) &&
           (state->tenure != TENURE_HELD ||
            state->promised.bits < tenure.bits) &&
           list->count == 3 && replica_w(replica, list) == 2;
}

/* A tenure of this node must not be won or completed by what was compared
 * before the keys went. */
static void
end_own_tenure(struct replica *replica, uint32_t slot, int64_t wall_ms)
{
    replica_lose(replica, slot, replica->slots[slot].completed);
    if (replica->slots[slot].promised_to != replica->self) return;
    (void)replica_promise(
        replica, slot,
        stamp_next(replica_top(replica, slot), wall_ms, replica->self),
        replica->self);
}

void
deposed_note_completed(struct replica *replica, uint32_t slot,
                       struct stamp tenure, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];
    const struct ring_list *list;
    uint32_t dropped;

    if (LIKELY(tenure.bits <= state->completed.bits)) return;
    state->completed = tenure;
    list = ring_map_list(replica_map(replica), slot);
    if (!was_left_out(replica, list, state, tenure)) return;
    state->last_written = STAMP_NEVER;
    dropped = revocable_drop_own(replica->store, slot, wall_ms);
    if (dropped == 0) return;
    atomic_fetch_add_explicit(&replica->taken_back, dropped,
                              memory_order_relaxed);
    state->brought++;
    state->merged++;
    end_own_tenure(replica, slot, wall_ms);
    replica_mark_others_dirty(replica, slot);
}
