/*
 * An election by a quorum accounts for the present run of every owner. An
 * election is not the only way to go on after a loss: a primary that was cut
 * off keeps its tenure if the owners that deposed it forget their promises.
 */
#include "cluster/replication/log/losses.h"

#include "cluster/replication/log/state.h"

void
rset_accept_losses(struct rset *set)
{
    set->lost = set->last_lost = 0;
    set->is_unproven = false;
    for (uint32_t i = 0; i < set->options.owners; i++)
        set->owners[i].is_accounted = true;
}

bool
rset_is_unproven(const struct rset *set)
{
    return set->is_unproven;
}

/* A copy that has only what its own files had, as after a power failure or a
 * restore, is no survivor. The ring goes on from those files, as Redis does. */
void
set_losses_begin_tenure(struct rset *set, bool is_proven)
{
    if (is_proven || (set->own->may_have_lost && !set->was_repaired)) {
        rset_accept_losses(set);
        return;
    }
    set->lost = set->last_lost = 0;
    set->is_unproven = true;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *status = &set->owners[i].status;

        /* An owner that has stopped in order still knows what it had. */
        if (!set->owners[i].is_accounted &&
            (set_status_is_loss(status) ||
             position_less(set->own->position, status->floor)))
            set->lost |= 1U << i;
    }
}

/* An owner can recover on the word of a restarted one that we have yet to hear.
 * Its loss is remembered until then. One message can bring both the recovery
 * and the news of that restart. */
uint32_t
rset_losses(struct rset *set)
{
    uint32_t lost = set->lost, present = 0;
    bool is_awaiting = false;

    if (set->own->role != SET_PRIMARY) return 0;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (LIKELY(owner->is_accounted)) continue;
        present |= (uint32_t)set_status_is_loss(&owner->status) << i;
        is_awaiting |= !owner->is_heard && !set_is_removed(set, i);
    }
    lost |= present | (is_awaiting ? set->last_lost : 0);
    set->last_lost = present;
    set->lost = is_awaiting ? lost : 0;
    return lost & set->electors;
}
