#include "coord/reads/choice.h"

#include "cluster/replication/host/read_leases.h"
#include "coord/coord_link.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/waiting.h"

enum {
    KEPT_MS = 50,
    /* An owner takes a lease only after a few reads. Until then a direct read
     * is faster (one_set/direct_read.h). */
    TURNS_FOR_LEASE = 4,
    IDLE_MS = 1000,
};

/* Holders far from the primary may lag, so reads must not alternate. Only the
 * local owner is known to have this node's writes (one_set/copy_wait.h). */
static void
keep_one_holder(const struct coord *coord, struct read_choice *choice,
                const struct set_route *route)
{
    uint32_t owner = set_scope_local_owner(coord, route);
    uint32_t count = choice->holder_count;

    choice->holder_count = owner == RING_NOBODY;
    for (uint32_t i = 0; i < count; i++) {
        if (choice->holders[i]->number != owner) continue;
        choice->holders[0] = choice->holders[i];
        choice->holder_count = 1;
    }
}

/* A member never asks another this way. Its own copy would have to remember
 * what that one has shown (OP_LEFT_COPY). */
static void
find_holders(struct coord *coord, struct read_choice *choice, uint32_t slot)
{
    struct set_route route;
    bool is_known;

    waiting_lock(coord);
    is_known = sets_route(coord->ordered.sets, choice->set, &route);
    sets_leave(coord->ordered.sets);
    if (coord_now(coord) - choice->found_ms > IDLE_MS) choice->recent_turns = 0;
    choice->era = coord->reads.era;
    choice->found_ms = coord_now(coord);
    choice->is_member =
        is_known && ring_set_member_index(&route.set, coord_self(coord)) >= 0;
    choice->holder_count =
        is_known && !choice->is_member && route.primary != RING_NOBODY &&
                set_scope_can_lease(coord, &route.set, slot,
                                    coord->view->read_quorum,
                                    coord->view->scope)
            ? (uint8_t)set_scope_nearest(coord, &route, slot, choice->holders)
            : 0;
    if (coord->view->scope == SCOPE_LOCAL && choice->holder_count > 0)
        keep_one_holder(coord, choice, &route);
}

static struct coord_link *
pick_holder(const struct reads *reads, const struct read_choice *choice)
{
    for (uint32_t i = 0; i < choice->holder_count; i++) {
        if (choice->holders[i]->reads.turn == reads->turn)
            return choice->holders[i];
    }
    if (choice->holder_count == 0 ||
        choice->holders[0]->link->state != LINK_OPEN ||
        coord_link_is_backlogged(choice->holders[0]->link))
        return NULL;
    choice->holders[0]->reads.turn = reads->turn;
    return choice->holders[0];
}

const struct read_choice *
read_choice_make(struct coord *coord, uint64_t set, uint32_t slot)
{
    const struct sets *sets = coord->ordered.sets;
    struct reads *reads = &coord->reads;
    uint32_t at = ring_set_index(set);
    struct read_choice *choice;

    if (at >= reads->choice_count) {
        reads->choices =
            mem_must_array(reads->choices, at + 1, sizeof(*choice));
        while (reads->choice_count <= at)
            reads->choices[reads->choice_count++] = (struct read_choice){0};
    }
    choice = &reads->choices[at];
    if (choice->set != set || choice->era != reads->era ||
        coord_now(coord) - choice->found_ms >= KEPT_MS) {
        choice->set = set;
        find_holders(coord, choice, slot);
    }
    choice->turn = reads->turn;
    choice->is_local = choice->is_member && read_leases_may_cover(sets, slot);
    choice->link = NULL;
    if (choice->recent_turns < TURNS_FOR_LEASE) {
        choice->recent_turns++;
    } else if (sets_is_ordered(sets, slot)) {
        choice->link = pick_holder(reads, choice);
    }
    return choice;
}

/* The others are less likely to have a lease than the default holder. */
void
read_choice_drop(struct coord *coord, uint64_t set,
                 const struct coord_link *link)
{
    struct read_choice *choice;

    if (ring_set_index(set) >= coord->reads.choice_count) return;
    choice = &coord->reads.choices[ring_set_index(set)];
    for (uint32_t i = 0; i < choice->holder_count; i++) {
        if (choice->holders[i] != link) continue;
        choice->holders[i] = choice->holders[--choice->holder_count];
        if (i == 0) choice->holder_count = 0;
    }
}
