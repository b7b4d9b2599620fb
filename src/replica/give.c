/*
 *   the holder                               the primary
 *   sees the new primary; starts no write    waits (candidacy.c)
 *   finishes its writes in flight            .
 *   hand_over: NONE  -------------- GIVE --> take_over: HELD if the digests are
 *                                            equal, else OPEN
 *
 * An election would make owners refuse the holder's copies in flight, and the
 * outcome of those writes would be uncertain. The primary therefore starts one
 * only if the holder is unreachable or too slow.
 */
#include "replica/give.h"

#include "replica/keeper_state.h"
#include "replica/loan.h"
#include "replica/replica.h"
#include "replica/tenure_history.h"

enum {
    GIVE_BYTES_MOST = 96 * 1024, /* of a frame */
    EXPECT_MS = 300,             /* for a GIVE after the owners changed */
    GIVE_AGAIN_MS = 3,           /* writes under way have ended by then */
    GIVE_PATIENCE_MS = 50,       /* for the last copies of answered ones */
};

/* Promise this node a stamp above all that it knows of the slot. That is not a
 * tenure yet. Slot locked. */
static bool
claim(struct replica *replica, uint32_t slot, int64_t wall_ms)
{
    struct stamp own =
        stamp_next(replica_top(replica, slot), wall_ms, replica->self);

    return replica_promise(replica, slot, own, replica->self);
}

/* ---- the holder ---- */

/* Who should have the slot that this node holds; RING_NOBODY: itself. */
static uint32_t
heir_of(struct keeper *keeper, uint32_t slot)
{
    uint32_t number;

    if (keeper->slots[slot].role != ROLE_OWNER) return RING_NOBODY;
    number = keeper_primary(keeper, keeper_list(keeper, slot));
    return number != keeper->replica->self ? number : RING_NOBODY;
}

static void
send_given(struct keeper *keeper, struct peer *peer)
{
    if (peer->given.used == 0) return;
    /* if it does not get there, the peer asks for them */
    (void)keeper_send(keeper, peer->number, FRAME_GIVE, 0,
                      buf_bytes(&peer->given));
    peer->given.used = 0;
}

/* False: a write is under way there. */
static bool
give(struct keeper *keeper, struct peer *peer, uint32_t slot)
{
    struct replica *replica = keeper->replica;
    const struct slot_state *state = &replica->slots[slot];
    bool is_patient =
        peer->give_ms == 0 || keeper->now_ms < peer->give_ms + GIVE_PATIENCE_MS;
    struct handover handover = {.stamp = STAMP_NEVER};
    bool is_ours;

    store_lock(replica->store, slot);
    is_ours = give_is_last_holder(replica, slot) && !state->is_borrowed &&
              state->lent_to == RING_NOBODY;
    /* only a completed tenure voids its predecessor's writes: see deposed.h */
    if (is_ours && replica_is_still(replica, slot, is_patient) &&
        (!is_patient || state->tenure != TENURE_OPEN)) {
        if (state->promised_to == RING_NOBODY)
            (void)claim(replica, slot, keeper->wall_ms);
        handover = replica_hand_over(replica, slot, peer->number, STAMP_NEVER,
                                     keeper->wall_ms);
    }
    store_unlock(replica->store, slot);
    if (handover.stamp.bits == 0) return !is_ours;
    wire_put_u32(&peer->given, keeper_list(keeper, slot)->hash);
    handover_write(&peer->given, slot, &handover);
    if (peer->given.used >= GIVE_BYTES_MOST) send_given(keeper, peer);
    return true;
}

int64_t
give_all(struct keeper *keeper, bool has_heirs)
{
    int64_t again_ms = INT64_MAX;
    uint32_t slot, i;

    for (i = 0; i < keeper->peer_count; i++)
        keeper->peers[i].is_awaited = false;
    for (slot = 0; has_heirs && slot < keeper->replica->slot_count; slot++) {
        uint32_t number = heir_of(keeper, slot);
        struct peer *peer;

        if (number == RING_NOBODY) continue;
        peer = keeper_peer(keeper, number);
        if (peer != NULL && !give(keeper, peer, slot)) peer->is_awaited = true;
    }
    for (i = 0; i < keeper->peer_count; i++) {
        struct peer *peer = &keeper->peers[i];

        send_given(keeper, peer);
        if (!peer->is_awaited) {
            peer->give_ms = 0;
            continue;
        }
        if (peer->give_ms == 0) peer->give_ms = keeper->now_ms;
        again_ms = keeper->now_ms + GIVE_AGAIN_MS;
    }
    return again_ms;
}

void
keeper_resign(struct keeper *keeper)
{
    keeper->settled_ms = keeper->publish_ms = INT64_MAX;
}

void
keeper_resume(struct keeper *keeper)
{
    keeper->settled_ms = keeper->publish_ms = keeper->now_ms;
    keeper_replan(keeper);
}

bool
keeper_has_resigned(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    uint32_t slot;

    if (replica_map(replica) == NULL) return true;
    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct ring_list *list = keeper_list(keeper, slot);
        uint32_t heir = replica_primary(replica, list);
        bool is_held;

        if (heir == RING_NOBODY || heir == replica->self ||
            !keeper_may_inherit(replica, heir))
            continue;
        store_lock(replica->store, slot);
        is_held = replica_holds(replica, slot, list->hash) ||
                  !replica_is_still(replica, slot, false);
        store_unlock(replica->store, slot);
        if (is_held) {
            atomic_fetch_add(&replica->wanted, 1);
            return false;
        }
    }
    return true;
}

/* ---- the primary ---- */

void
give_expect(struct keeper *keeper, uint32_t slot, const struct ring_list *old,
            const struct ring_list *list)
{
    const struct replica *replica = keeper->replica;
    const struct slot_state *state = &replica->slots[slot];
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t before = old != NULL ? replica_primary(replica, old) : RING_NOBODY;

    if (old != NULL) kept->yielded = state->promised;
    if (state->promised_to == replica->self || before == RING_NOBODY ||
        !ring_list_owns(list, before) ||
        replica_primary(replica, list) != replica->self) {
        kept->ask_after_ms = 0;
    } else if (before != replica->self) {
        kept->ask_after_ms = kept->expects_ms = keeper->now_ms + EXPECT_MS;
        if (kept->yielded.bits == 0) /* so that a GIVE ends the wait */
            kept->yielded = stamp_next(STAMP_NEVER, keeper->wall_ms, before);
    }
}

/* True: the keeper has something to do about it. Slot locked. */
static bool
take(struct replica *replica, uint32_t slot, const struct ring_list *list,
     uint32_t from, const struct handover *handover, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];

    switch (replica_take_over(replica, slot, list, from, handover, wall_ms)) {
    case TAKEN:
        if (state->is_short) {
            replica_saw_short(replica, slot, state->promised);
        } else {
            replica_saw_tenure(replica, slot, state->promised);
        }
        return state->tenure == TENURE_OPEN;
    case TAKEN_PART: return true;
    case TAKEN_NOT: break;
    }
    /* what was promised here, in an earlier life perhaps, is above it: to be
     * asked for above that, and nobody is disturbed any more */
    if (state->tenure != TENURE_NONE ||
        (state->promised_to != from && state->promised_to != RING_NOBODY)) {
        return false;
    }
    return claim(replica, slot, wall_ms);
}

bool
give_take(struct replica *replica, uint32_t from, struct bytes payload,
          int64_t wall_ms)
{
    const struct ring_map *map = replica_map(replica);
    struct wire_reader reader = wire_reader(payload);
    bool is_wanted = false;

    while (reader.at < reader.end) {
        uint32_t hash = wire_u32(&reader);
        uint64_t slot;
        struct handover handover = handover_read(&reader, &slot);
        const struct ring_list *list;

        if (reader.is_bad || slot >= replica->slot_count) return false;
        list = ring_map_list(map, (uint32_t)slot);
        if (!ring_list_owns(list, replica->self)) continue;
        /* For other owners it is no promise, but it still ends the wait. */
        if (list->hash != hash) handover.stamp = STAMP_NEVER;
        store_lock(replica->store, (uint32_t)slot);
        is_wanted |=
            take(replica, (uint32_t)slot, list, from, &handover, wall_ms);
        store_unlock(replica->store, (uint32_t)slot);
    }
    if (is_wanted) {
        atomic_fetch_add_explicit(&replica->wanted, 1, memory_order_relaxed);
    }
    return true;
}
