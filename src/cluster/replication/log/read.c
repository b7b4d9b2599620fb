/*
 * read.c - quorum reads on any owner: ask others for their positions, wait
 * until this copy has reached the highest, and only then look the keys up.
 */
#include "cluster/replication/log/state.h"

struct rset_read
rset_begin_read(struct rset *set, uint32_t copies)
{
    ASSERT(copies >= 1 && copies <= set->options.owners);
    set->round++;
    CHECK_RULES(set_check_new_round(set));
    return (struct rset_read){
        .round = set->round,
        .copies = (uint32_t)min_u64(copies, set_remaining_voters(set))};
}

static bool
can_answer(const struct set_owner *owner)
{
    return owner->is_heard && !owner->status.may_have_lost;
}

static uint32_t
able_owners(const struct rset *set)
{
    uint32_t able = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (set->owners[i].is_reachable && can_answer(&set->owners[i]))
            able |= 1U << i;
    }
    return able & ~set->options.learners;
}

/* Return up to `count` of the `candidates`, the primary first. */
static uint32_t
pick_any(const struct rset *set, uint32_t candidates, uint32_t count)
{
    uint32_t leader = set_peers_leader(set), picked = 0;
    uint32_t index = leader == RSET_NO_OWNER ? set->options.self : leader;

    while (count > 0 && picked != candidates) {
        if (candidates >> index & 1) {
            picked |= 1U << index;
            count--;
        }
        if (++index == set->options.owners) index = 0;
    }
    return picked;
}

static uint32_t
pick(const struct rset *set, uint32_t candidates, uint32_t count)
{
    uint32_t quick = pick_any(set, candidates & ~set->late, count);

    if (set->late == 0) return quick;
    return quick |
           pick_any(set, candidates & set->late, count - set_mask_count(quick));
}

/* Return how many electors a read needs besides those in `have`. They commit
 * and elect without the owners that are away, whose word proves nothing. A
 * follower that is away may be stale, unless its R alone includes enough
 * electors. */
static uint32_t
lacking_electors(const struct rset *set, uint32_t copies, uint32_t have)
{
    uint32_t electors = set->electors & ~set->removed;
    uint64_t needed = min_u64(copies, set_election_quorum(set));

    if (set->own->role == SET_PRIMARY) {
        needed = min_u64(needed, set->options.quorum);
    } else if (!set_is_elector(set, set->options.self)) {
        return 0;
    }
    needed = min_u64(needed, set_mask_count(electors));
    return (uint32_t)(needed -
                      min_u64(needed, set_mask_count(have & electors)));
}

bool
rset_reaches_electors(const struct rset *set, uint32_t copies)
{
    return lacking_electors(set, copies, able_owners(set)) == 0;
}

/* Ask as few owners as the read needs. An owner that we hear may not hear us,
 * so an overdue read asks all. */
static void
ask(struct rset *set, const struct rset_read *read)
{
    const struct rset_scope *scope = &read->scope;
    uint32_t able = able_owners(set), self = 1U << set->options.self;
    uint32_t asked = read->is_overdue ? able | self : self, count;

    for (uint32_t group = 0; group < scope->group_count; group++) {
        asked |= pick(set, able & ~asked & scope->groups[group],
                      set_scope_lacks(set, scope, group, asked, able));
    }
    if (UNLIKELY(set->options.away != 0))
        asked |= pick(set, able & ~asked & set->electors,
                      lacking_electors(set, read->copies, asked));
    count = set_count_voters(set, asked);
    if (count < read->copies)
        asked |= pick(set, able & ~asked, read->copies - count);
    for (asked &= ~self; asked != 0; asked &= asked - 1) {
        struct set_owner *owner = &set->owners[__builtin_ctz(asked)];

        if (owner->round >= read->round) continue;
        owner->round = set->round;
        set_peers_changed(set);
    }
}

static void
confirm(struct rset *set, struct rset_read *read)
{
    uint32_t answers = 0, have = 0;

    read->needs = (struct position){0};
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (!can_answer(owner) || !set_is_voter(set, i) ||
            (i != set->options.self && owner->status.echo < read->round))
            continue;
        answers++;
        have |= 1U << i;
        read->needs =
            position_max(read->needs, set_status_claim(&owner->status));
    }
    read->has_copies = answers >= read->copies &&
                       (LIKELY(set->options.away == 0) ||
                        lacking_electors(set, read->copies, have) == 0);
    read->is_confirmed =
        read->has_copies &&
        (read->scope.group_count == 0 ||
         set_scope_is_met(set, &read->scope, have, able_owners(set)));
    if (read->is_confirmed && read->is_overdue) set->late = ~have;
    CHECK_RULES(set_check_confirmed(set, read));
}

bool
rset_poll_read(struct rset *set, struct rset_read *read,
               struct rset_ticket *ticket)
{
    if (!set_status_is_whole(set->own) || set_is_deposed(set)) return false;
    if (!read->is_confirmed) confirm(set, read);
    if (!read->is_confirmed) {
        ask(set, read);
        return false;
    }
    if (position_less(set->own->position, read->needs)) return false;
    CHECK_RULES(set_check_read(set, read));
    *ticket = (struct rset_ticket){set->repairs, set->own->position.index};
    return true;
}
