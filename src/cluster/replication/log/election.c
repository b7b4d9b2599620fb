/*
 * election.c - promises, votes and the choice of a primary.
 *
 * A vote is a status whose promise is the candidate's tenure. An owner stands
 * only if the statuses say that it would win, and withdraws when they say that
 * it cannot. Of two rivals, the one with the lower tenure yields. So elections
 * need no timers. Each vote and change of role is explained to the host.
 */
#include "cluster/replication/log/state.h"

/* Groups of owners are bit masks. */
static bool
includes(uint32_t group, uint32_t owner)
{
    return (group >> owner) & 1;
}

/* Return why an elector's promise is no vote for the candidate, or NULL. */
static const char *
objection(const struct set_status *voter, const struct set_status *candidate)
{
    if (voter->may_have_lost) return "it may have lost entries";
    if (position_less(candidate->position, set_status_claim(voter)))
        return "it is ahead of the candidate";
    return NULL;
}

/* Return true if the votes prove that `candidate` has every committed entry.
 * The group must also be large enough to commit. */
static bool
has_quorum(const struct rset *set, uint32_t group, uint32_t candidate)
{
    const struct set_status *own = &set->owners[candidate].status;
    uint32_t votes = 0;

    if (!set_status_is_whole(own) && (!own->is_forked || own->may_have_lost))
        return false;
    group &= set->electors;
    for (uint32_t i = 0; i < set->options.owners; i++)
        votes += includes(group, i) && !objection(&set->owners[i].status, own);
    return votes >= set_election_quorum(set) &&
           set_mask_count(group) >= set->options.quorum;
}

/* While fewer than a commit quorum have lost anything, an undamaged copy has
 * every committed entry. Otherwise a damaged one may have the most. */
static bool
is_better(const struct rset *set, const struct set_status *a,
          const struct set_status *b)
{
    uint32_t losses = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *status = &set->owners[i].status;

        if (!set_is_elector(set, i)) continue;
        losses += set_status_is_loss(status) || status->is_damaged ||
                  position_less(status->position, status->floor);
    }
    if (a->is_damaged != b->is_damaged && losses < set->options.quorum)
        return b->is_damaged;
    if (position_equal(a->position, b->position))
        return 2 * (a->is_repairing + a->is_damaged) - a->is_forked <
               2 * (b->is_repairing + b->is_damaged) - b->is_forked;
    return position_less(b->position, a->position);
}

/* When every owner has answered and none can prove that it has all committed
 * entries, waiting gains nothing. The best copy that remains goes on. */
static bool
is_last_resort(const struct rset *set, uint32_t group)
{
    if (set_mask_count(group) < set_remaining(set)) return false;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (has_quorum(set, group, i) ||
            is_better(set, &set->owners[i].status, set->own))
            return false;
    }
    return true;
}

static bool
wins_with(const struct rset *set, uint32_t group)
{
    return has_quorum(set, group, set->options.self) ||
           is_last_resort(set, group);
}

/* The reachable owners whose leader's role is at most `leader`. */
static uint32_t
reachable(const struct rset *set, enum set_role leader)
{
    uint32_t group = 1U << set->options.self;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->is_reachable && owner->is_heard &&
            owner->status.leader <= leader)
            group |= 1U << i;
    }
    return group;
}

bool
set_election_is_possible(const struct rset *set)
{
    uint32_t group = reachable(set, SET_PRIMARY);

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (includes(group, i) &&
            (set->owners[i].status.leader == SET_PRIMARY ||
             has_quorum(set, group, i)))
            return true;
    }
    return set_mask_count(group) >= set_remaining(set);
}

/* All other copies would have to be repaired from a forked one. */
static bool
defers_to_whole_copy(const struct rset *set, uint32_t group)
{
    for (uint32_t i = 0; set->own->is_forked && i < set->options.owners; i++) {
        if (includes(group, i) && set_status_is_whole(&set->owners[i].status) &&
            has_quorum(set, group, i))
            return true;
    }
    return false;
}

/* An avoided owner may be seconds behind a full link. So an owner that needs
 * its vote gives way to one that wants to lead, and needs no vote but ours. */
static bool
defers_to_prompt_owner(const struct rset *set)
{
    uint32_t group = reachable(set, SET_CANDIDATE) & ~set->avoided;
    uint32_t self = set->options.self;

    if (set->avoided == 0 || has_quorum(set, group, self)) return false;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        uint8_t priority = set->owners[i].status.wants_to_lead;

        if (includes(group, i) && priority != RSET_ANY &&
            priority >= set->own->wants_to_lead &&
            has_quorum(set, 1U << i | 1U << self, i))
            return true;
    }
    return false;
}

static uint32_t
voters(const struct rset *set)
{
    uint32_t group = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (set->owners[i].status.promise == set->own->promise)
            group |= 1U << i;
    }
    return group;
}

/* Return the owner with the highest promise; this one, if none is higher. */
static uint32_t
latest_owner(const struct rset *set)
{
    uint32_t latest = set->options.self;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (set->owners[i].status.promise > set->owners[latest].status.promise)
            latest = i;
    }
    return latest;
}

/* Return the reachable owner that should lead instead of us, if any. */
static const struct set_owner *
preferred_owner(const struct rset *set)
{
    const struct set_owner *best = NULL;
    /* A primary needs no election, so it keeps its priority without the votes.
     */
    uint32_t priority = set->own->role == SET_PRIMARY ? (uint32_t)set->priority
                                                      : set->own->wants_to_lead;

    if (set->is_pinned && set->own->role == SET_PRIMARY &&
        set->own->leader == SET_PRIMARY)
        return NULL;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (!owner->is_reachable || owner->status.wants_to_lead <= priority)
            continue;
        best = owner;
        priority = owner->status.wants_to_lead;
    }
    return best;
}

/* The others may hear of a preferred owner's wish later than of the handover to
 * it. If one of them won, that owner would be behind, and so on for ever. */
static bool
is_another_awaited(const struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if ((i == set->options.self || owner->is_reachable) &&
            owner->status.awaited_priority > set->own->wants_to_lead)
            return true;
    }
    return false;
}

static void
update_priorities(struct rset *set)
{
    struct set_status *own = set->own;
    const struct set_owner *preferred;

    own->wants_to_lead = own->awaited_priority = RSET_ANY;
    if (set->priority != RSET_ANY && !own->is_stopping && !own->is_forked &&
        has_quorum(set, reachable(set, SET_PRIMARY), set->options.self))
        own->wants_to_lead = (uint8_t)set->priority;
    if (own->leader == SET_FOLLOWER && (preferred = preferred_owner(set)))
        own->awaited_priority = preferred->status.wants_to_lead;
}

/* Of two owners that stop at once, neither may rely on the other. */
static bool
can_take_over(const struct rset *set, const struct set_owner *owner)
{
    const struct set_status *status = &owner->status;

    return owner->is_heard && owner->is_reachable && !status->is_stopping &&
           status->echo >= set->stop_round && set_status_is_whole(status) &&
           !position_less(status->position, set_status_claim(set->own));
}

/* A handover before the commit would leave the last writes in doubt, and
 * disconnect the subscribers of their events. An unfit primary may be what
 * delays that commit, but one that stops is avoided for that reason alone. */
static bool
awaits_commit(const struct rset *set)
{
    const struct set_status *own = set->own;

    return own->role == SET_PRIMARY && own->leader == SET_PRIMARY &&
           (!set->is_avoided || own->is_stopping) && !set->is_stalled &&
           own->commit >= set->first_index && own->commit < own->position.index;
}

/* Return an owner that should replace us and has all that we have, or
 * RSET_NO_OWNER. */
static uint32_t
successor(const struct rset *set)
{
    const struct set_owner *preferred = preferred_owner(set);

    if (awaits_commit(set)) return RSET_NO_OWNER;
    if (!set->own->is_stopping)
        return preferred != NULL && can_take_over(set, preferred)
                   ? (uint32_t)(preferred - set->owners)
                   : RSET_NO_OWNER;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (can_take_over(set, &set->owners[i])) return i;
    }
    return RSET_NO_OWNER;
}

/* The pause for a preferred owner starts only when it has been sent everything,
 * and so lasts about one round trip. But seconds of entries may be queued on a
 * narrow link, as after a refill. A fit primary then goes on serving. */
bool
set_election_is_yielding(const struct rset *set)
{
    const struct set_owner *preferred = preferred_owner(set);

    return set->own->is_stopping ||
           (preferred != NULL && preferred->stream.state == STREAM_ENTRIES &&
            preferred->stream.sent == set->own->position.index &&
            (set->is_avoided ||
             preferred->status.position.index >= set->past_commits[0]));
}

void
set_election_tick(struct rset *set)
{
    for (uint32_t i = 1; i < SET_BEHIND_TICKS; i++)
        set->past_commits[i - 1] = set->past_commits[i];
    set->past_commits[SET_BEHIND_TICKS - 1] = set->own->commit;
}

/* Owners that may have lost entries count if the group lets them recover. */
static bool
can_commit(const struct rset *set, uint32_t group)
{
    uint32_t reliable = 0;

    for (uint32_t i = 0; i < set->options.owners; i++)
        reliable += includes(group, i) && set_is_elector(set, i) &&
                    !set->owners[i].status.may_have_lost;
    return set_mask_count(group & set->electors) >= set->options.quorum &&
           (reliable >=
                min_u64(set->options.quorum, set_election_quorum(set)) ||
            set_mask_count(group) == set_remaining(set));
}

/* A primary that cannot commit frees its followers to elect another. It keeps
 * its tenure meanwhile, because a commit may need fewer owners than that. */
static void
take_role(struct rset *set, enum set_role role)
{
    struct set_status *own = set->own;
    uint32_t leader;

    own->role = own->leader = role;
    leader = set_peers_leader(set);
    if (leader != RSET_NO_OWNER)
        own->leader = set->owners[leader].status.leader;
    if (role == SET_PRIMARY && !can_commit(set, reachable(set, SET_PRIMARY)))
        own->leader = SET_FOLLOWER;
}

static void
explain(const struct rset *set, const char *act, uint32_t other,
        const char *reason)
{
    if (set->options.host->explain != NULL)
        set->options.host->explain(set->options.context, act, other, reason);
}

void
set_election_step_down(struct rset *set, uint32_t other, const char *reason)
{
    ASSERT(set->own->role != SET_FOLLOWER && set->executing == 0);
    take_role(set, SET_FOLLOWER);
    explain(set, other == RSET_NO_OWNER ? "steps down" : "steps down for",
            other, reason);
}

static void
promise(struct rset *set, uint64_t tenure, enum set_role role)
{
    ASSERT(tenure > set->own->promise);
    ASSERT(set->own->role == SET_FOLLOWER && role != SET_PRIMARY);
    set->own->promise = tenure;
    set->own->is_withholding = set->has_provisional;
    set->is_receiving = false; /* a repair belongs to one tenure */
    set->recovery_end = (struct position){0};
    take_role(set, role);
    set_copy_save(set);
}

/* A copy under repair has every write that it acknowledged, and parts of others
 * that never were. It becomes the start of a new log, which no other copy
 * matches, and its record of requests cannot be trusted. A seal that it has
 * acknowledged stays, because other sets may already continue from it. */
static void
continue_from_mixed_copy(struct rset *set)
{
    struct set_status *own = set->own;
    struct position seal = set->sessions.seal;

    ASSERT(own->is_repairing && !own->is_forked);
    if (position_less(own->position, seal) || own->position.index < seal.index)
        seal = (struct position){0};
    own->is_repairing = own->is_damaged = false;
    set_copy_jump(set,
                  (struct position){own->promise, own->position.index + 1});
    set_sessions_clear(&set->sessions);
    set->sessions.seal = seal;
    set->sessions.mixed_tenure = own->promise;
    if (set->options.host->lead_from_mixed_copy != NULL)
        set->options.host->lead_from_mixed_copy(set->options.context,
                                                own->position);
    set_copy_save(set);
}

/* Its provisional writes become part of a log that no other copy matches. */
static void
continue_from_forked_copy(struct rset *set)
{
    struct set_status *own = set->own;

    ASSERT(own->is_repairing && !own->is_damaged);
    own->is_repairing = own->is_forked = false;
    set_copy_jump(set,
                  (struct position){own->promise, own->position.index + 1});
    set_copy_save(set);
}

static void
begin_tenure(struct rset *set)
{
    struct set_entry first = {.kind = SET_ENTRY_FIRST};

    ASSERT(set->own->role == SET_CANDIDATE && !set->is_receiving);
    ASSERT(latest_owner(set) == set->options.self);
    /* No entry has this tenure yet, so its first index is unambiguous. */
    ASSERT(set_status_claim(set->own).tenure < set->own->promise);
    CHECK_RULES(set_check_election(set));
    explain(set, "leads", RSET_NO_OWNER,
            has_quorum(set, voters(set), set->options.self)
                ? "a quorum has voted for it"
                : "all owners have answered, and none has a better copy");
    set_losses_begin_tenure(set,
                            has_quorum(set, voters(set), set->options.self));
    take_role(set, SET_PRIMARY);
    for (uint32_t i = 0; i < set->options.owners; i++)
        set->owners[i].stream.state = STREAM_NONE;
    if (set->own->is_forked) continue_from_forked_copy(set);
    if (set->own->is_repairing) continue_from_mixed_copy(set);
    set_copy_append(set, &first);
    set->first_index = first.position.index;
    if (!set->own->may_have_lost) return;
    set->own->may_have_lost = set->own->is_restored = false;
    set_copy_save(set);
}

static void
review_role(struct rset *set)
{
    uint32_t self = set->options.self;
    uint32_t latest = latest_owner(set), next = successor(set);

    if (latest != self) {
        set_election_step_down(set, latest, "there is a later tenure");
    } else if (next == self) {
        set_election_step_down(set, RSET_NO_OWNER, "its priority has fallen");
    } else if (next != RSET_NO_OWNER) {
        set_election_step_down(
            set, next,
            set->own->is_stopping
                ? "it is stopping"
                : "an owner of a higher priority has caught up");
    } else if (set->own->role == SET_PRIMARY) {
        return;
    } else if (!wins_with(set, voters(set) | reachable(set, SET_CANDIDATE))) {
        set_election_step_down(set, RSET_NO_OWNER, "it cannot win");
    } else if (defers_to_prompt_owner(set)) {
        set_election_step_down(set, RSET_NO_OWNER,
                               "a rival needs no vote of an avoided owner");
    }
}

/* Vote only without a primary, so that an owner with a bad link cannot depose
 * one that works. A refusal is silence, and may still turn into a vote. */
static void
answer_candidate(struct rset *set, uint32_t candidate)
{
    struct set_owner *owner = &set->owners[candidate];
    bool is_later = owner->status.promise > set->own->promise;

    if (is_later && set->own->leader != SET_PRIMARY) {
        const char *why_not = set_is_elector(set, set->options.self)
                                  ? objection(set->own, &owner->status)
                                  : "it is no elector";

        promise(set, owner->status.promise, SET_FOLLOWER);
        explain(set, why_not ? "promises without a vote to" : "votes for",
                candidate, why_not ? why_not : "it has no primary");
    } else if (owner->answered_tenure != owner->status.promise) {
        explain(set, "refuses", candidate,
                is_later ? "it has a primary"
                         : "it has promised a later tenure");
    }
    owner->answered_tenure = owner->status.promise;
}

static void
answer_other_tenures(struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *status = &set->owners[i].status;

        if (status->promise == set->own->promise) continue;
        if (status->role == SET_CANDIDATE) answer_candidate(set, i);
        if (status->role != SET_PRIMARY || status->promise < set->own->promise)
            continue;
        promise(set, status->promise, SET_FOLLOWER);
        explain(set, "follows", i, "that primary has a later tenure");
    }
}

static void
stand(struct rset *set)
{
    uint64_t highest = set->owners[latest_owner(set)].status.promise;
    uint64_t tenure =
        set->options.host->new_tenure(set->options.context, highest);

    if (tenure <= highest) return;
    promise(set, tenure, SET_CANDIDATE);
    explain(set, "stands", RSET_NO_OWNER, "enough owners have no primary");
}

void
set_election_advance(struct rset *set)
{
    struct set_status *own = set->own;

    if (own->role != SET_FOLLOWER) review_role(set);
    take_role(set, own->role);
    answer_other_tenures(set);
    update_priorities(set);
    if (own->role == SET_FOLLOWER && own->leader == SET_FOLLOWER &&
        !is_another_awaited(set) && successor(set) == RSET_NO_OWNER &&
        !defers_to_whole_copy(set, reachable(set, SET_FOLLOWER)) &&
        !defers_to_prompt_owner(set) &&
        wins_with(set, reachable(set, SET_FOLLOWER)))
        stand(set);
    if (own->role == SET_CANDIDATE && wins_with(set, voters(set)))
        begin_tenure(set);
}

bool
rset_may_stop(const struct rset *set)
{
    bool may_stop = set->own->is_stopping && set->own->role == SET_FOLLOWER &&
                    successor(set) != RSET_NO_OWNER;

    if (may_stop) CHECK_RULES(set_check_stop(set));
    return may_stop;
}
