/*
 * fork.c - whether the set lacks a quorum, which owner then acts for it, and
 * which copies can still be filled.
 *
 * Owners may disagree about this. Provisional writes merge, so that is safe.
 */
#include "cluster/replication/log/state.h"

static bool
is_present(const struct set_owner *owner)
{
    return owner->is_reachable && owner->is_heard;
}

uint32_t
set_fork_able_owners(const struct rset *set)
{
    uint32_t able = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (is_present(owner) && !owner->status.may_have_lost &&
            !owner->status.is_repairing && !owner->status.has_declined &&
            set_copy_continues(set, owner->status.position))
            able |= 1U << i;
    }
    return able & set->electors;
}

static bool
has_keys(const struct set_status *status)
{
    return status->is_forked ||
           (status->position.tenure != 0 && !status->is_damaged &&
            !position_less(status->position, status->floor));
}

static bool
acts_before(const struct set_status *a, const struct set_status *b)
{
    if (has_keys(a) != has_keys(b)) return has_keys(a);
    if (a->is_stopping != b->is_stopping) return b->is_stopping;
    if (!position_equal(a->position, b->position))
        return position_less(b->position, a->position);
    return a->is_forked && !b->is_forked;
}

/* Once a commit quorum has lost its data, an empty copy may be right. A single
 * loss never suggests that: the others usually have more than they must. */
struct rset_outage
rset_outage(const struct rset *set)
{
    const struct set_status *own = set->own;
    struct rset_outage outage = {
        .acting = RSET_NO_OWNER,
        .holder = set_peers_leader(set),
        .has_keys = has_keys(own),
        .is_detached = own->is_repairing && !set->is_receiving,
        .may_append = own->role == SET_PRIMARY && set->sessions.seal.index == 0,
    };
    uint32_t losses = 0;

    if (outage.holder != RSET_NO_OWNER &&
        set->owners[outage.holder].status.role != SET_PRIMARY)
        outage.holder = RSET_NO_OWNER;
    if (set->is_stalled) outage.acting = set->options.self;
    if (outage.holder != RSET_NO_OWNER || set_election_is_possible(set))
        return outage;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *status = &set->owners[i].status;

        outage.awaits_owner |=
            set->owners[i].is_reachable && !set->owners[i].is_heard;
        if (!is_present(&set->owners[i])) continue;
        losses += set_is_voter(set, i) && set_status_is_loss(status);
        if (outage.acting == RSET_NO_OWNER ||
            acts_before(status, &set->owners[outage.acting].status))
            outage.acting = i;
    }
    outage.has_keys |= losses >= max_u64(set->options.quorum, 2);
    return outage;
}

/* Only a primary fills copies, but it needs no commit quorum for that. */
static bool
can_fill(struct rset_outage outage)
{
    return outage.holder != RSET_NO_OWNER || outage.acting == RSET_NO_OWNER ||
           outage.awaits_owner;
}

bool
rset_awaits_copy(const struct rset *set)
{
    const struct set_status *own = set->own;
    struct rset_outage outage = rset_outage(set);

    if (own->role == SET_PRIMARY || own->disk != RSET_DISK_FREE) return false;
    if (outage.holder == RSET_NO_OWNER) return can_fill(outage);
    return own->is_repairing || set->recovery_end.tenure == 0 ||
           position_less(own->position, set->recovery_end);
}

bool
rset_is_last_holder(const struct rset *set, uint32_t silent)
{
    bool has_heir = false;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];
        const struct set_status *status = &owner->status;

        if (i == set->options.self || status->is_stopping) continue;
        if (!owner->is_reachable) {
            /* The transfer itself can make its answers late. */
            has_heir |=
                owner->is_heard && !has_keys(status) && !(silent >> i & 1);
        } else if (status->is_repairing ||
                   position_less(status->position, set->own->position)) {
            /* Without a primary, an absent owner may still return in time. */
            has_heir |= (!has_keys(status) && silent == 0) ||
                        can_fill(rset_outage(set));
        } else if (status->echo >= set->stop_round) {
            return false; /* it knows of this stop, so it cannot rely on us */
        }
    }
    return has_heir && has_keys(set->own);
}
