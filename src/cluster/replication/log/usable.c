#include "cluster/replication/log/usable.h"

#include "cluster/replication/log/state.h"

struct rset_unusable
rset_unusable(const struct rset *set)
{
    struct rset_unusable unusable = {0};

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->status.disk != RSET_DISK_FREE ||
            (i != set->options.self && !owner->is_reachable))
            unusable.refusing |= 1U << i;
        if (owner->status.is_repairing) unusable.repairing |= 1U << i;
    }
    return unusable;
}
