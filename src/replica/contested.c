/*
 * A slot remembers one range of stamps, which may include accepted writes.
 */
#include "replica/contested.h"

enum { CONTESTED_MS = 10 * 1000 };

static bool
is_recent(const struct slot_state *state, int64_t wall_ms)
{
    return wall_ms < state->contested_ms &&
           wall_ms >= state->contested_ms - 2 * CONTESTED_MS;
}

void
contested_note(struct replica *replica, uint32_t slot, struct stamp rival,
               struct stamp written, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];

    /* an older write is handed over; a ceiling names no rival */
    if (written.bits < rival.bits || stamp_node(rival) == replica->self ||
        stamp_node(rival) == RING_NOBODY)
        return;
    if (!is_recent(state, wall_ms)) {
        state->contested_after = rival;
        state->contested_through = written;
    }
    state->contested_after.bits =
        min_u64(state->contested_after.bits, rival.bits);
    state->contested_through.bits =
        max_u64(state->contested_through.bits, written.bits);
    state->contested_ms = wall_ms + CONTESTED_MS;
    atomic_store(&replica->contested_ms, state->contested_ms);
}

bool
contested_is(const struct replica *replica, uint32_t slot, struct stamp newest,
             int64_t wall_ms)
{
    const struct slot_state *state = &replica->slots[slot];
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t i;

    if (!is_recent(state, wall_ms) || stamp_node(newest) != replica->self ||
        newest.bits <= state->contested_after.bits ||
        newest.bits > state->contested_through.bits ||
        newest.bits <= store_repaired(replica->store, slot).bits)
        return false;
    for (i = 0; i < list->count; i++) {
        if (replica_health(replica, list->owners[i]) & PEER_DOWN) return false;
    }
    return true;
}
