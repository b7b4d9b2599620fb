/*
 * Small duties of the keeper: tenures that belong to somebody else, copies that
 * have lost something, the scrub.
 *
 * A tenure that another node has, or that this one may have promised in an
 * earlier life, is waited for a little: who has it gives it (give.c).
 *
 * A short tenure is renewed when a strict write waits for a full one (of a
 * connection or a prefix, in a sloppy ring) and enough owners are there again.
 *
 * Slots on loan (loan.c) are left alone: coord/ sees that they come back.
 */
#include "replica/keeper_inside.h"

#include "base/memory.h"

enum {
    YIELD_MS = 100,       /* for who has it to give it; or, if he thinks that it
                           * is his, to use it, */
    YIELD_WANTED_MS = 10, /* and so long if somebody waits for it here */
    HANDOVER_MS = 500,    /* in place of YIELD_MS when a GIVE is sure to come */
    CONNECT_MS = 3000,    /* for links to open after a start */
    FILL_MS = 200,        /* between two tries to make a short tenure full */
    PARTITION_AFTER_MS = 300, /* a link that is down for less is ignored */
    PARTITION_LINGER_MS = 30 * 1000, /* for hinted handoff and repair */
    SCRUB_MS = 100,                  /* between two pieces of the scrub */
    SCRUB_PIECES = 512,              /* of all slots: it takes 50 s at least, */
    SCRUB_BYTES = 2 * 1024 * 1024,   /* and reads no more at a time */
};

bool
upkeep_doubts(struct keeper *keeper, uint32_t slot)
{
    struct slot_state *state = &keeper->replica->slots[slot];
    struct kept_slot *kept = &keeper->slots[slot];
    bool has_lost, is_complete;

    store_lock(keeper->replica->store, slot);
    has_lost = state->has_lost;
    is_complete = state->is_complete;
    state->has_lost = false;
    store_unlock(keeper->replica->store, slot);
    if (!has_lost) return is_complete;
    kept->done = kept->whole = kept->filling =
        0; /* what was compared before is void */
    kept->since = ++keeper->seq;
    return is_complete;
}

/* Return true if a write could be acknowledged without this node's knowledge.
 * Fewer than W members that nobody hears cannot do that. */
static bool
can_be_bypassed(const struct keeper *keeper)
{
    const struct ring_list *list = keeper_list(keeper, 0);
    uint32_t w = replica_w(keeper->replica, list), silent = 0, i;

    /* two disjoint write quorums need stand-ins, or a W below a majority */
    if (keeper->peer_count < list->count && 2 * w > list->count) return false;
    for (i = 0; i < keeper->peer_count; i++) {
        uint32_t health =
            replica_health(keeper->replica, keeper->peers[i].number);

        if (health & PEER_REACHABLE) continue;
        if (!(health & PEER_SILENT)) return true;
        silent++;
    }
    return silent >= w;
}

/* Return true if this node may be the primary only because it has just started,
 * and its links to stand-ins opened before those to the other owners. */
static bool
is_still_connecting(const struct keeper *keeper, uint32_t slot)
{
    const struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t i;

    if (!(replica_health(replica, replica->self) & PEER_RETURNING) ||
        !can_be_bypassed(keeper) ||
        (keeper->connected_ms != 0 &&
         keeper->now_ms >= keeper->connected_ms + CONNECT_MS))
        return false;
    for (i = 0; i < list->count; i++) {
        if (!(replica_health(replica, list->owners[i]) &
              (PEER_REACHABLE | PEER_SILENT)))
            return true;
    }
    return false;
}

/* Return true if the holder is stopping, or this node has just returned. Taking
 * the tenure by force would fail the writes that a busy holder has in flight.
 */
static bool
is_handover(const struct keeper *keeper, uint32_t holder)
{
    uint32_t health = replica_health(keeper->replica, holder);

    return holder != keeper->replica->self && (health & PEER_REACHABLE) &&
           ((health & PEER_RETURNING) || keeper->now_ms < keeper->settled_ms);
}

bool
upkeep_wants(struct keeper *keeper, uint32_t slot,
             const struct slot_state *state, bool is_primary)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t holder = state->promised_to;
    bool is_fought_for =
        kept->won_ms != 0 && keeper->now_ms < kept->won_ms + DUEL_MS;

    /* what was handed over was not enough: the rest is to be asked */
    if (state->is_borrowed) return holder == replica->self;
    if (!is_primary || state->is_away || is_still_connecting(keeper, slot))
        return false;
    if (holder != replica->self && state->promised.bits != 0 &&
        state->promised.bits != kept->yielded.bits &&
        (state->promised.bits == replica->ceiling.bits ||
         (holder != RING_NOBODY &&
          (replica_health(replica, holder) & PEER_REACHABLE)))) {
        int64_t until_ms =
            keeper->now_ms +
            (is_handover(keeper, holder) ? HANDOVER_MS : YIELD_MS);

        kept->yielded = state->promised;
        if (kept->ask_after_ms < until_ms) kept->ask_after_ms = until_ms;
    }
    if (holder == replica->self && kept->yielded.bits != 0) {
        kept->yielded = STAMP_NEVER; /* it has been given */
        kept->ask_after_ms = 0;
    }
    /* somebody waits for it here: who takes it in turns with this node has had
     * time to use it */
    if (state->is_wanted && is_fought_for && !is_handover(keeper, holder) &&
        kept->ask_after_ms > keeper->now_ms + YIELD_WANTED_MS) {
        kept->ask_after_ms = keeper->now_ms + YIELD_WANTED_MS;
    }
    return true;
}

bool
upkeep_may_fill(const struct keeper *keeper, uint32_t slot,
                const struct slot_state *state)
{
    const struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t there = 0, i;

    if (!state->is_lacking || !state->is_wanted ||
        keeper->now_ms < keeper->slots[slot].won_ms + FILL_MS) {
        return false;
    }
    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == replica->self ||
            (replica_health(replica, list->owners[i]) & PEER_REACHABLE))
            there++;
    }
    return there >= replica_overlap(list->count, replica_w(replica, list));
}

void
upkeep_scrub(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    uint32_t left = replica->slot_count / SCRUB_PIECES + 1;
    uint64_t bytes = 0;

    if (keeper->now_ms < keeper->scrub_ms) return;
    keeper->scrub_ms = keeper->now_ms + SCRUB_MS;
    if (atomic_load(&replica->is_alone)) return;
    for (; left > 0 && bytes < SCRUB_BYTES; left--) {
        uint32_t slot = keeper->scrub_slot++ % replica->slot_count;
        bool is_damaged;

        store_lock(replica->store, slot);
        is_damaged = store_scrub_slot(replica->store, slot, &bytes);
        if (is_damaged) { /* what was dropped is missing, not deleted */
            replica_lose(replica, slot, STAMP_NEVER);
            replica_unsettle(replica, slot);
        }
        store_unlock(replica->store, slot);
        if (is_damaged)
            inside_log(keeper,
                       "replica: slot %u had corrupt values; repairing from "
                       "other owners",
                       slot);
    }
}

void
upkeep_partition(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;

    if (!can_be_bypassed(keeper) || keeper->connected_ms == 0) {
        keeper->connected_ms = keeper->now_ms;
    } else if (keeper->now_ms >= keeper->connected_ms + PARTITION_AFTER_MS) {
        keeper->partitioned_ms = keeper->now_ms + PARTITION_LINGER_MS;
    }
    atomic_store_explicit(&replica->may_be_partitioned,
                          keeper->now_ms < keeper->partitioned_ms,
                          memory_order_relaxed);
}
