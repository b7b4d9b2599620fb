#include "replica/relay.h"

#include "bus/link.h"

enum {
    /* A candidate gives up on a silent primary after LINK_SILENT_MS. An idle
     * owner may notice much later, and must not delay the failover. */
    HEARD_MS = LINK_SILENT_MS * 3 / 4,
    HEARD_STEP_MS = 20, /* spares the workers a shared write per read */
};

static bool
is_within(const _Atomic int64_t *then_ms, int64_t wall_ms, int64_t span_ms)
{
    int64_t passed_ms =
        wall_ms - atomic_load_explicit(then_ms, memory_order_relaxed);

    return passed_ms > -span_ms && passed_ms < span_ms;
}

void
relay_note_heard(struct replica *replica, uint32_t number, int64_t wall_ms)
{
    _Atomic int64_t *heard_ms = &replica->heard_ms[number];

    if (!is_within(heard_ms, wall_ms, HEARD_STEP_MS))
        atomic_store_explicit(heard_ms, wall_ms, memory_order_relaxed);
}

bool
relay_declines(struct replica *replica, const struct ring_list *list,
               uint32_t candidate, int64_t wall_ms)
{
    uint32_t primary = replica_primary(replica, list);

    if (primary == candidate || primary == RING_NOBODY) return false;
    if (primary == replica->self) return replica_can_be_elected(replica, list);
    if (!is_within(&replica->heard_ms[primary], wall_ms, HEARD_MS))
        return false;
    /* While the candidate keeps asking, a pause between writes changes nothing.
     * The primary's link still has to stay responsive. */
    relay_note_heard(replica, primary, wall_ms);
    return true;
}

void
relay_begin(struct replica *replica, uint32_t slot, uint32_t owner,
            int64_t now_ms)
{
    struct slot_state *state = &replica->slots[slot];

    atomic_store(&state->relay, (uint16_t)owner);
    atomic_store(&state->relay_ms, now_ms + RELAY_LASTS_MS);
    atomic_store(&replica->relay_ms, now_ms + RELAY_LASTS_MS);
}

void
relay_end(struct replica *replica, uint32_t slot)
{
    atomic_store_explicit(&replica->slots[slot].relay_ms, 0,
                          memory_order_relaxed);
}
