#include "sim/stories/coord_probe.h"

#include "cluster/replication/host/state.h"
#include "coord/coord_link.h"
#include "coord/reads/answers.h"
#include "coord/txn/cross.h"
#include "node/inside.h"

uint64_t
coord_probe_ops_used(const struct coord *coord)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < coord->pool_count; i++)
        sum += coord->pool[i]->id >> 32;
    return sum;
}

uint32_t
coord_probe_items(const struct client *client)
{
    uint32_t count = 0;

    for (const struct queue_item *item = client->ops->first; item != NULL;
         item = item->next)
        count++;
    return count;
}

uint32_t
coord_probe_reads_at_holders(const struct coord *coord)
{
    return coord->reads.unanswered;
}

void
coord_probe_end_avoidance(struct coord *coord)
{
    for (struct coord_link *to = coord->links; to != NULL; to = to->next)
        to->avoided_until_ms = 0;
}

void
coord_probe_fill_transactions(struct node *node, bool is_full)
{
    for (uint32_t i = 0; i < node->worker_count; i++)
        node->workers[i].coord->cross_count = is_full ? CROSSES_MAX : 0;
}

uint32_t
coord_probe_slots_written(const struct coord *coord)
{
    uint32_t count = 0;

    for (uint32_t slot = 0; slot < coord->view->slot_count; slot++)
        count += coord->ordered.sets->leases.last_entries[slot] != 0;
    return count;
}

void
coord_probe_make_overdue(struct coord *coord)
{
    for (int i = 0; i < 10; i++)
        read_answers_check_overdue(coord);
}
