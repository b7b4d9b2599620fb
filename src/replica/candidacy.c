/*
 * If another node holds the tenure, or this node may have promised it in a
 * previous run, the primary waits briefly for a GIVE (give.c).
 *
 * A short tenure is replaced when a strict write waits for a full one and
 * enough owners are reachable again. Slots on loan are left to coord/.
 */
#include "replica/candidacy.h"

#include "replica/give.h"
#include "replica/partition.h"
#include "replica/replica.h"

enum {
    YIELD_MS = 100,       /* for who has it to give it; or, if he thinks that it
                           * is his, to use it, */
    YIELD_WANTED_MS = 10, /* and so long if somebody waits for it here */
    HANDOVER_MS = 500,    /* in place of YIELD_MS when a GIVE is sure to come */
    RETURNED_MS = 1000,   /* how long a return counts as recent */
    GOSSIP_MS = 1000,     /* for all members to hear of a probation */
    CONNECT_MS = 3000,    /* for links to open after a start */
    FILL_MS = 200,        /* between two tries to make a short tenure full */
};

/* Return true if this node may be the primary only because it has just started,
 * and its links to stand-ins opened before those to the other owners. */
static bool
is_still_connecting(const struct keeper *keeper, uint32_t slot)
{
    const struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t i;

    if (!(replica_health(replica, replica->self) & PEER_RETURNING) ||
        !partition_can_bypass(keeper) ||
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

void
candidacy_note_return(struct keeper *keeper)
{
    const struct replica *replica = keeper->replica;
    uint32_t passive = replica_health(replica, replica->self) & PEER_PASSIVE;
    uint32_t ended = keeper->passive & ~passive;

    if (passive == keeper->passive) return;
    /* the holder may have missed a brief probation, and then sends no GIVE */
    if ((ended & PEER_RETURNING) ||
        (ended != 0 && keeper->now_ms >= keeper->passive_ms + GOSSIP_MS))
        keeper->returned_ms = keeper->now_ms;
    keeper->passive = passive;
    keeper->passive_ms = keeper->now_ms;
}

/* Return true if another owner may have acted as primary while this node was
 * RETURNING. */
static bool
has_interim_primary(const struct keeper *keeper, uint32_t slot)
{
    const struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] != replica->self &&
            keeper_may_inherit(replica, list->owners[i]))
            return true;
    }
    return false;
}

/* Return true if the holder is stopping, this node has just returned, or the
 * owners have just changed. Taking the tenure by force would fail the writes
 * that a busy holder has in flight. */
static bool
is_handover(const struct keeper *keeper, uint32_t slot, uint32_t holder)
{
    uint32_t health = replica_health(keeper->replica, holder);
    bool has_returned = keeper->returned_ms != 0 &&
                        keeper->now_ms < keeper->returned_ms + RETURNED_MS;

    /* the ceiling does not say who has the tenure */
    if (holder == RING_NOBODY)
        return has_returned && has_interim_primary(keeper, slot);
    return holder != keeper->replica->self && (health & PEER_REACHABLE) &&
           ((health & PEER_RETURNING) || has_returned ||
            keeper->now_ms < keeper->slots[slot].expects_ms);
}

bool
candidacy_should_ask(struct keeper *keeper, uint32_t slot,
                     const struct slot_state *state, bool is_primary)
{
    struct replica *replica = keeper->replica;
    struct kept_slot *kept = &keeper->slots[slot];
    uint32_t holder = state->promised_to;
    bool is_fought_for =
        kept->won_ms != 0 && keeper->now_ms < kept->won_ms + DUEL_MS;

    /* what was handed over was not enough: the rest is to be asked */
    if (state->is_borrowed) return holder == replica->self;
    /* a wait that began before the links opened must not replace the one
     * after the return */
    if (!is_primary && kept->yielded.bits != 0 &&
        kept->yielded.bits == replica->ceiling.bits) {
        kept->yielded = STAMP_NEVER;
        kept->ask_after_ms = 0;
    }
    if (!is_primary || state->is_handed_over ||
        is_still_connecting(keeper, slot))
        return false;
    if (holder != replica->self && state->promised.bits != 0 &&
        state->promised.bits != kept->yielded.bits &&
        (state->promised.bits == replica->ceiling.bits ||
         (holder != RING_NOBODY &&
          (replica_health(replica, holder) & PEER_REACHABLE)))) {
        int64_t until_ms =
            keeper->now_ms +
            (is_handover(keeper, slot, holder) ? HANDOVER_MS : YIELD_MS);

        kept->yielded = state->promised;
        if (kept->ask_after_ms < until_ms) kept->ask_after_ms = until_ms;
    }
    if (holder == replica->self && kept->yielded.bits != 0) {
        kept->yielded = STAMP_NEVER; /* it has been given */
        kept->ask_after_ms = 0;
    }
    /* somebody waits for it here: who takes it in turns with this node has had
     * time to use it */
    if (state->is_wanted && is_fought_for &&
        !is_handover(keeper, slot, holder) &&
        kept->ask_after_ms > keeper->now_ms + YIELD_WANTED_MS) {
        kept->ask_after_ms = keeper->now_ms + YIELD_WANTED_MS;
    }
    return true;
}

bool
candidacy_should_upgrade(const struct keeper *keeper, uint32_t slot,
                         const struct slot_state *state)
{
    return state->is_lacking && state->is_wanted &&
           keeper->now_ms >= keeper->slots[slot].won_ms + FILL_MS &&
           replica_can_be_elected(keeper->replica, keeper_list(keeper, slot));
}
