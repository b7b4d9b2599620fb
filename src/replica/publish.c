#include "replica/publish.h"

#include "base/memory.h"
#include "replica/give.h"
#include "replica/keeper_state.h"
#include "replica/replica.h"

enum {
    PUBLISH_MS = 1000, /* least time between announcements */
    LINKS_MS = 1000,   /* longest wait for links before the end of RETURNING */
    DOUBLINGS_MAX = 4,
};

/* Somebody who isn't DOWN is on its way into a list: it may be our turn after.
 * Who can only not be reached may go on there. */
static bool
is_turn_to_come(const struct keeper *keeper, uint32_t *pending)
{
    uint32_t slot, self = keeper->replica->self;
    bool is_other = false;

    *pending = 0;
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        uint32_t number = keeper_list(keeper, slot)->pending;

        if (number == self) {
            ++*pending;
        } else if (number != RING_NOBODY &&
                   !(replica_health(keeper->replica, number) & PEER_DOWN)) {
            is_other = true;
        }
    }
    return is_other;
}

/* Two sides of a partition, each with a newcomer, would change a list into two
 * that have no quorum in common. */
static bool
is_with_most(const struct keeper *keeper)
{
    uint32_t i, reached = 1;

    for (i = 0; i < keeper->peer_count; i++) {
        reached += replica_health(keeper->replica, keeper->peers[i].number) &
                   PEER_REACHABLE;
    }
    return 2 * reached > keeper->peer_count + 1;
}

/* Each announcement changes the map, which costs every node a pass over all
 * slots and restarts the comparisons. A slow node that announced every second
 * would have little time left to fill slots, so the intervals grow. */
static void
defer_partial(struct keeper *keeper)
{
    keeper->partial_ms =
        keeper->now_ms +
        (PUBLISH_MS << min_u64(keeper->partial_waits++, DOUBLINGS_MAX));
}

static bool
is_partial_due(const struct keeper *keeper)
{
    return keeper->partial_waits > 0 && keeper->now_ms >= keeper->partial_ms;
}

void
publish_served(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    const struct ring_map *map = replica_map(replica);
    uint32_t slot, pending, served = 0, filling = 0;
    uint64_t *bits;
    bool is_done;

    if (!(replica_health(replica, replica->self) & PEER_JOINING)) return;
    if (ring_map_epoch(map) != 0) return; /* topology/ moves the slots */
    if (keeper->now_ms < keeper->publish_ms || !is_with_most(keeper)) return;
    bits = mem_must_zero((replica->slot_count + 63) / 64 * sizeof(uint64_t));
    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct kept_slot *kept = &keeper->slots[slot];

        filling += kept->role == ROLE_PENDING && !kept->is_served;
        if (kept->role != ROLE_OWNER &&
            !(kept->role == ROLE_PENDING && kept->is_served)) {
            continue;
        }
        bits[slot / 64] |= UINT64_C(1) << slot % 64;
        served++;
    }
    is_done = !is_turn_to_come(keeper, &pending) && pending == 0 &&
              (ring_map_owned(map, replica->self) > 0 ||
               ring_map_holds_none(map, replica->self));
    if (is_done || (keeper->is_served_new && served > 0 &&
                    (filling == 0 || is_partial_due(keeper)))) {
        keeper->effects.served(keeper->effects.self, bits, is_done);
        keeper->publish_ms = keeper->now_ms + PUBLISH_MS;
        keeper->is_served_new = false;
        defer_partial(keeper);
    } else if (keeper->partial_waits == 0 && filling > 0 && served > 0) {
        defer_partial(keeper);
        keeper->publish_ms = keeper->now_ms + PUBLISH_MS;
    }
    mem_free(bits);
}

/* Return true while a live member has no link to this node yet. It may be an
 * interim primary, which would go on writing and could not send GIVE. */
static bool
awaits_links(struct keeper *keeper)
{
    uint32_t i;

    if (keeper->links_ms == 0) keeper->links_ms = keeper->now_ms + LINKS_MS;
    if (keeper->now_ms >= keeper->links_ms) return false;
    for (i = 0; i < keeper->peer_count; i++) {
        if (replica_health(keeper->replica, keeper->peers[i].number) &
            (PEER_REACHABLE | PEER_SILENT))
            continue;
        if (keeper->links_ms < keeper->plan_ms)
            keeper->plan_ms = keeper->links_ms;
        return true;
    }
    return false;
}

void
publish_settled(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;

    if (!(replica_health(replica, replica->self) & PEER_RETURNING)) {
        keeper->links_ms = 0;
        return;
    }
    if (atomic_load(&replica->unsettled) > 0) return;
    if (keeper->now_ms < keeper->settled_ms || awaits_links(keeper)) return;
    keeper->settled_ms = keeper->now_ms + PUBLISH_MS;
    keeper->effects.settled(keeper->effects.self);
}

struct keeper_backlog
keeper_backlog(const struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    struct keeper_backlog backlog = {0};
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct kept_slot *kept = &keeper->slots[slot];

        backlog.unfilled += kept->role == ROLE_PENDING && !kept->is_served;
        backlog.kept += kept->role == ROLE_KEPT;
        if (kept->role != ROLE_OWNER) continue;
        store_lock(replica->store, slot);
        backlog.incomplete += !replica_is_whole(&replica->slots[slot]) ||
                              give_is_finishing(replica, slot);
        store_unlock(replica->store, slot);
    }
    return backlog;
}
