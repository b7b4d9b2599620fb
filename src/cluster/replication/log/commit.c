/*
 * commit.c - the commit rule. Every owner applies it to the statuses it has, so
 * a follower often learns of a commit without a message from the primary.
 */
#include "cluster/replication/log/state.h"

/* Return the index through which an owner acknowledges our tenure's log. An
 * entry of an earlier tenure can still be replaced, however many owners have
 * it, so it commits only with a later entry. */
static uint64_t
acknowledged(const struct rset *set, uint32_t owner)
{
    const struct set_status *status = &set->owners[owner].status;
    uint64_t tenure = set->own->promise;

    if (status->promise != tenure || status->synced.tenure != tenure) return 0;
    return set_status_is_whole(status) ? status->synced.index : 0;
}

/* A holder reads without asking its grantor, so the grantor's word counts only
 * for entries that the holder has too. They need not be on its disk. */
static uint64_t
cap_by_holders(const struct rset *set, uint32_t grantor, uint64_t index)
{
    uint32_t left = set->owners[grantor].status.lease.holders;

    for (; left != 0; left &= left - 1) {
        struct position has = set->owners[__builtin_ctz(left)].status.position;

        index = min_u64(index, has.tenure == set->own->promise ? has.index : 0);
    }
    return index;
}

static uint32_t
copies_of(const struct rset *set, uint64_t index)
{
    uint32_t copies = 0;

    for (uint32_t i = 0; i < set->options.owners; i++)
        copies += set_is_voter(set, i) &&
                  cap_by_holders(set, i, acknowledged(set, i)) >= index;
    return copies;
}

static inline uint64_t
quorum_index(const struct rset *set, bool heeds_holders)
{
    uint64_t indexes[RING_OWNERS_MAX], best = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        indexes[i] = set_is_elector(set, i) ? acknowledged(set, i) : 0;
        if (heeds_holders) indexes[i] = cap_by_holders(set, i, indexes[i]);
    }
    for (uint32_t i = 0; i < set->options.owners; i++) {
        uint32_t copies = 0;

        if (indexes[i] <= best) continue;
        for (uint32_t k = 0; k < set->options.owners; k++)
            copies += indexes[k] >= indexes[i];
        if (copies >= set->options.quorum) best = indexes[i];
    }
    return best;
}

uint64_t
set_commit_unheld(const struct rset *set)
{
    return quorum_index(set, false);
}

/* Return the highest index that is known to be committed in our tenure. The
 * primary's holders count even for a quorum without it: under scope local, they
 * rely on it alone. */
static uint64_t
known_commit(const struct rset *set)
{
    uint64_t commit = quorum_index(set, true);
    uint32_t feeder = set->own->feeder;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *status = &set->owners[i].status;

        if (status->role != SET_PRIMARY || status->promise != set->own->promise)
            continue;
        /* A feeder's entries can overtake the primary's news of a holder. */
        commit = min_u64(commit, status->position.index);
        commit = max_u64(cap_by_holders(set, i, commit), status->commit);
    }
    if (UNLIKELY(feeder != 0) && set_is_fed_by(set, feeder - 1))
        commit = max_u64(commit, set->owners[feeder - 1].status.commit);
    return commit;
}

/* Return the index through which no owner needs the backlog. */
static uint64_t
unneeded(const struct rset *set)
{
    uint32_t leader = set_peers_leader(set);
    uint64_t index = UINT64_MAX;

    if (leader == RSET_NO_OWNER) return 0;
    if (leader != set->options.self) return set->owners[leader].status.trimmed;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (!set_is_removed(set, i))
            index = min_u64(index, acknowledged(set, i));
    }
    return index;
}

/* Uncommitted entries stay. So a follower that falls behind the backlog has
 * nothing that a commit quorum of other owners lacks. Only a stalled primary
 * drops them, since it may take provisional writes for hours, and its followers
 * do likewise. */
void
set_commit_trim(struct rset *set, size_t backlog_bytes)
{
    uint64_t through = unneeded(set), limit = set->own->commit;

    if (set->is_stalled) {
        limit = set->own->position.index;
    } else if (set->own->role == SET_FOLLOWER && through > limit &&
               set->own->position.tenure == set->own->promise) {
        limit = min_u64(through, set->own->position.index);
    }
    while (set->base.index < limit &&
           (set->base.index < through || set->backlog.bytes > backlog_bytes)) {
        set->base.tenure = byte_queue_at(&set->backlog, 0)->tag;
        set->base.index++;
        byte_queue_pop(&set->backlog);
        CHECK_RULES(set_check_trimmed(set));
    }
    set->own->trimmed = set->base.index;
}

void
set_commit_advance(struct rset *set)
{
    struct set_status *own = set->own;

    /* Only then is this copy known to be a prefix of the tenure's log. */
    if (own->position.tenure == own->promise && !own->is_repairing) {
        own->commit = max_u64(own->commit,
                              min_u64(known_commit(set), own->position.index));
    }
    set_commit_trim(set, set->options.backlog_max);
}

enum rset_outcome
rset_outcome(const struct rset *set, struct rset_ticket ticket, uint32_t copies)
{
    if (ticket.repairs != set->repairs) return RSET_SUPERSEDED;
    if (ticket.index > set->own->commit) return RSET_PENDING;
    if (copies <= set->options.quorum) return RSET_COMMITTED;
    if (set->own->role != SET_PRIMARY) return RSET_SUPERSEDED;
    return copies_of(set, ticket.index) >= copies ? RSET_COMMITTED
                                                  : RSET_PENDING;
}

struct rset_follower
rset_follower(const struct rset *set, uint32_t owner)
{
    const struct set_owner *follower = &set->owners[owner];

    return (struct rset_follower){
        .acknowledged = acknowledged(set, owner),
        .keeps_up = follower->is_reachable && follower->is_heard &&
                    !(set->spared >> owner & 1) &&
                    !follower->status.has_declined &&
                    set_status_is_whole(&follower->status),
    };
}

bool
rset_is_in_scope(const struct rset *set, struct rset_ticket ticket,
                 const struct rset_scope *scope)
{
    uint32_t have = 0, able = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct rset_follower follower = rset_follower(set, i);

        have |= (uint32_t)(cap_by_holders(set, i, follower.acknowledged) >=
                           ticket.index)
                << i;
        able |= (uint32_t)follower.keeps_up << i;
    }
    return set_scope_is_met(set, scope, have, able);
}
