#include "cluster/replication/host/unusable.h"

#include "cluster/replication/host/state.h"

/* A mute node hears no owner, which says nothing about their copies. */
static struct rset_unusable
of_members(const struct local_set *local)
{
    if (local->sets->is_mute)
        return (struct rset_unusable){.refusing = 1U << local->self};
    return rset_unusable(local->log);
}

struct rset_unusable
sets_unusable(struct sets *sets, uint32_t slot, const struct ring_list *list)
{
    const struct generation *present = &sets->present;
    const struct local_set *local = NULL;
    struct rset_unusable owners = {0}, members = {0};

    lock_take(&sets->lock);
    if (present->table != NULL)
        local = present->views[present->table->of_slot[slot]].local;
    if (local != NULL) members = of_members(local);
    for (uint32_t i = 0; local != NULL && i < list->count; i++) {
        int member = ring_set_member_index(local->set, list->owners[i]);

        if (member < 0) continue;
        owners.refusing |= (members.refusing >> member & 1) << i;
        owners.repairing |= (members.repairing >> member & 1) << i;
    }
    lock_drop(&sets->lock);
    return owners;
}
