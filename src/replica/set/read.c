/*
 * read.c - quorum reads on any owner: ask others for their positions, wait
 * until this copy has reached the highest, and only then look the keys up.
 */
#include "replica/set/state.h"

struct rset_read
rset_begin_read(struct rset *set, uint32_t copies)
{
    ASSERT(copies >= 1 && copies <= set->options.owners);
    return (struct rset_read){
        .round = ++set->round,
        .copies = (uint32_t)min_u64(copies, set_remaining(set))};
}

static bool
can_answer(const struct set_owner *owner)
{
    return owner->is_heard && !owner->status.may_have_lost;
}

/* Ask as few owners as the read needs, the primary first. An owner that we hear
 * may not hear us, so an overdue read asks all. */
static void
ask(struct rset *set, const struct rset_read *read)
{
    uint32_t owners = set->options.owners, self = set->options.self;
    uint32_t leader = set_peers_leader(set), asked = 1;
    uint32_t first = leader == RSET_NO_OWNER ? self : leader;

    for (uint32_t i = 0;
         i < owners && (asked < read->copies || read->is_overdue); i++) {
        uint32_t index = (first + i) % owners;
        struct set_owner *owner = &set->owners[index];

        if (index == self || !owner->is_reachable || !can_answer(owner))
            continue;
        asked++;
        if (owner->round >= read->round) continue;
        owner->round = set->round;
        set_peers_changed(set);
    }
}

static void
confirm(const struct rset *set, struct rset_read *read)
{
    uint32_t answers = 0;

    read->needs = (struct position){0};
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (!can_answer(owner) ||
            (i != set->options.self && owner->status.echo < read->round))
            continue;
        answers++;
        read->needs =
            position_max(read->needs, set_status_claim(&owner->status));
    }
    read->is_confirmed = answers >= read->copies;
}

bool
rset_poll_read(struct rset *set, struct rset_read *read,
               struct rset_ticket *ticket)
{
    if (!set_status_is_whole(set->own)) return false;
    if (!read->is_confirmed) confirm(set, read);
    if (!read->is_confirmed) {
        ask(set, read);
        return false;
    }
    if (position_less(set->own->position, read->needs)) return false;
    *ticket = (struct rset_ticket){set->repairs, set->own->position.index};
    return true;
}
