/*
 * feeder.c - which follower passes the log on in a data centre far from the
 * primary. stream.c does the sending. These choices affect only progress.
 */
#include "cluster/replication/log/state.h"

#include "base/timing.h"

enum {
    /* A copy that serves no reads can wait for a feeder's slow disk. */
    REPAIR_STALL_TICKS = 50,
};

/* ---- The primary ---- */

static bool
allows_feeders(const struct rset *set)
{
    const struct set_status *own = set->own;

    return own->role == SET_PRIMARY && own->leader == SET_PRIMARY &&
           own->commit >= set->first_index && !set->is_stalled &&
           set->sessions.seal.index == 0;
}

void
set_feeder_allow(struct rset *set)
{
    uint32_t allowed = allows_feeders(set) ? set->feeding.distant : 0;

    for (uint32_t i = 0; allowed >> i != 0; i++) {
        struct set_owner *owner = &set->owners[i];

        if (!owner->status.is_repairing &&
            owner->status.echo >= owner->wrong_round)
            owner->wrong_round = 0;
        if (owner->wrong_round != 0) allowed &= ~(1U << i);
    }
    set->own->may_be_fed = (uint8_t)allowed;
}

/* ---- The followers ---- */

/* Return the primary's status if this follower may feed or be fed, or NULL. */
static const struct set_status *
distant_primary(const struct rset *set)
{
    const struct set_status *own = set->own;
    uint32_t primary;

    if (own->role != SET_FOLLOWER || own->leader != SET_PRIMARY ||
        own->disk != RSET_DISK_FREE || own->has_declined)
        return NULL;
    primary = set_peers_leader(set);
    if (primary == RSET_NO_OWNER || !(set->feeding.distant >> primary & 1) ||
        !(set->owners[primary].status.may_be_fed >> set->options.self & 1))
        return NULL;
    return &set->owners[primary].status;
}

/* Return true if this copy is a prefix of the tenure's log, which the primary's
 * backlog continues. */
static bool
is_current(const struct rset *set, const struct set_status *primary)
{
    const struct set_status *own = set->own;

    return !own->is_repairing && own->position.tenure == own->promise &&
           own->position.index >= primary->trimmed;
}

static bool
is_candidate(const struct rset *set, uint32_t index)
{
    const struct set_owner *owner = &set->owners[index];

    return !((set->feeding.distant | set->feeding.shunned | set->avoided) >>
                 index &
             1) &&
           index != set->options.self && owner->is_reachable &&
           owner->status.promise == set->own->promise;
}

/* A neighbour must not be far behind, nor repair a copy that the primary's
 * backlog continues. Nor may it take back what an unfinished repair has
 * brought.
 */
static bool
suits(const struct rset *set, const struct set_status *primary, uint32_t index)
{
    const struct set_status *status = &set->owners[index].status;
    uint64_t has = set->own->position.index;

    return is_candidate(set, index) && status->can_feed &&
           status->position.index >= set->past_commits[0] &&
           (set->own->is_repairing
                ? !position_less(status->position, set->cursor)
                : status->trimmed <= has || primary->trimmed > has);
}

/* Return true if the primary will fill this neighbour, which then feeds. */
static bool
is_worth_waiting_for(const struct rset *set, uint32_t index)
{
    const struct set_status *status = &set->owners[index].status;

    return is_candidate(set, index) && !status->can_feed &&
           status->feeder == 0 && status->role == SET_FOLLOWER &&
           status->leader == SET_PRIMARY && !status->is_stopping &&
           status->disk == RSET_DISK_FREE && !status->is_withholding;
}

/* A current copy takes only a neighbour before it in the order, so that one
 * remains to take the primary's entries. Return 1 + the owner, or 0. */
static uint32_t
best_feeder(const struct rset *set, const struct set_status *primary)
{
    const struct set_status *own = set->own;
    bool needs_fill = !is_current(set, primary), is_before = true;
    bool may_wait = own->position.tenure == 0 && !set_status_is_whole(own) &&
                    (own->is_repairing || primary->trimmed > 0);
    uint32_t awaited = 0;

    if (set->has_provisional || own->is_forked ||
        (set->priority != RSET_ANY && !needs_fill))
        return 0;
    if (own->feeder != 0 && suits(set, primary, own->feeder - 1U))
        return own->feeder;
    for (uint32_t step = 0; step < set->options.owners; step++) {
        uint32_t i = (set->feeding.first + step) % set->options.owners;

        is_before &= i != set->options.self;
        if ((is_before || needs_fill) && suits(set, primary, i)) return i + 1;
        if (is_before && may_wait && awaited == 0 &&
            is_worth_waiting_for(set, i))
            awaited = i + 1;
    }
    return awaited;
}

/* A repair belongs to its source. A whole copy takes the primary's entries even
 * while it is fed, so the primary need not start again for it. */
static void
change_feeder(struct rset *set, uint32_t feeder)
{
    uint32_t old = set->own->feeder;

    if (old != 0 && (!set->owners[old - 1].is_reachable ||
                     (set->feeding.shunned >> (old - 1) & 1)))
        set->feeding.failures++;
    set->own->feeder = (uint8_t)feeder;
    set->feeding.stall_ticks = 0;
    set->is_receiving = false;
    if (set->own->is_repairing) {
        set_peers_restart_streams(set);
    } else if (feeder != 0) {
        set_peers_restart_stream(set, feeder - 1);
    }
}

void
set_feeder_choose(struct rset *set)
{
    struct set_status *own = set->own;
    const struct set_status *primary = distant_primary(set);
    uint32_t feeder = primary != NULL ? best_feeder(set, primary) : 0;
    bool can_feed = primary != NULL && feeder == 0 &&
                    is_current(set, primary) && !own->is_stopping &&
                    set->sessions.seal.index == 0;

    for (uint32_t i = 0; can_feed && !own->can_feed && i < set->options.owners;
         i++)
        set->owners[i].stream.state = STREAM_NONE;
    own->can_feed = can_feed;
    if (feeder != own->feeder) change_feeder(set, feeder);
    if (feeder != 0 && !set_is_fed_by(set, feeder - 1))
        set->is_receiving = false;
}

static void
review(struct rset *set)
{
    struct set_status before = *set->own;

    set_feeder_choose(set);
    set_feeder_allow(set);
    if (!set_status_has_same_flags(&before, set->own)) set_peers_changed(set);
}

void
rset_note_distant(struct rset *set, uint32_t owners, uint32_t turn)
{
    uint32_t near = ((1U << set->options.owners) - 1) & ~owners;
    bool has_changed = owners != set->feeding.distant;

    ASSERT(near >> set->options.self & 1);
    for (turn %= set_mask_count(near); turn > 0; turn--)
        near &= near - 1;
    set->feeding.first = (uint32_t)__builtin_ctz(near);
    set->feeding.distant = owners;
    if (has_changed) review(set);
}

/* Lag is no reason to leave a feeder: on a full link, that would add to it. A
 * repair sets its own pace, and is left to the failure detector. */
static void
watch_feeder(struct rset *set)
{
    const struct set_status *own = set->own, *primary = distant_primary(set);
    uint32_t patience =
        set_status_is_whole(own) ? FEEDER_STALL_TICKS : REPAIR_STALL_TICKS;

    if (primary == NULL || own->feeder == 0 || set->is_receiving ||
        !set_is_fed_by(set, own->feeder - 1U) ||
        (!own->is_repairing &&
         !position_less(own->position, primary->position))) {
        set->feeding.stall_ticks = 0;
    } else if (++set->feeding.stall_ticks > patience) {
        set->feeding.shunned |= 1U << (own->feeder - 1);
        set->feeding.shun_ticks = FEEDER_SHUN_TICKS;
    }
}

/* Followers do not usually hear of each other's progress, but suits() needs it.
 */
static void
advertise(struct rset *set)
{
    for (uint32_t i = 0; set->own->can_feed && i < set->options.owners; i++) {
        struct set_owner *owner = &set->owners[i];

        if (i == set->options.self || (set->feeding.distant >> i & 1) ||
            !owner->is_reachable ||
            position_equal(owner->told.position, set->own->position))
            continue;
        owner->must_tell = true;
        set_peers_changed(set);
    }
}

void
set_feeder_tick(struct rset *set)
{
    if (set->feeding.shun_ticks > 0 && --set->feeding.shun_ticks == 0)
        set->feeding.shunned = 0;
    watch_feeder(set);
    review(set);
    advertise(set);
}

struct rset_feeder
rset_feeder(const struct rset *set)
{
    return (struct rset_feeder){
        .owner = set->own->feeder != 0 ? set->own->feeder - 1U : RSET_NO_OWNER,
        .failures = set->feeding.failures};
}
