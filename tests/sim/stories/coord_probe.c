#include "sim/stories/coord_probe.h"

#include "cluster/replication/host/state.h"
#include "coord/coord_link.h"
#include "coord/reads/answers.h"
#include "coord/search/state.h"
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

uint32_t
coord_probe_surplus_sets(const struct node *node)
{
    const struct sets *sets = node->workers[0].coord->ordered.sets;
    const struct local_set *local;
    uint32_t led = 0;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at)) != NULL;)
        led += sets_id(sets, local->slots[0]) == local->set->id &&
               sets_is_ordered(sets, local->slots[0]) &&
               sets_primary(sets, local->slots[0]) == sets->self;
    return led - (uint32_t)min_u64(led, sets->present.own_count);
}

uint32_t
coord_probe_proofs(const struct node *node)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < node->worker_count; i++) {
        const struct op *op = node->workers[i].coord->oldest;

        for (; op != NULL; op = op->newer)
            count += op->step == STEP_IN_SET && op->proof != NULL;
    }
    return count;
}

uint32_t
coord_probe_scans(const struct node *node)
{
    size_t bytes = 0;

    for (uint32_t i = 0; i < node->worker_count; i++)
        bytes += node->workers[i].coord->scans.used;
    return (uint32_t)(bytes / sizeof(uint64_t));
}

/* Return the number of open scans, and add up their bytes. */
static uint32_t
survey_scans(const struct node *node, uint64_t *bytes)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < node->worker_count; i++) {
        const struct op *op = node->workers[i].coord->oldest;

        for (; op != NULL; op = op->newer) {
            const struct share *share = op->search ? op->search->share : NULL;

            if (share == NULL || share->scan == NULL) continue;
            *bytes += scan_bytes(share->scan);
            count++;
        }
    }
    return count;
}

uint32_t
coord_probe_open_scans(const struct node *node)
{
    uint64_t bytes = 0;

    return survey_scans(node, &bytes);
}

uint64_t
coord_probe_scan_bytes(const struct node *node)
{
    uint64_t bytes = 0;

    (void)survey_scans(node, &bytes);
    return bytes;
}

void
coord_probe_reserve(struct node *node, int64_t bytes)
{
    node->shared.reserved_bytes += (uint64_t)bytes;
}

/* A scan with a timer sleeps. This timer is not listed, so it never fires. */
void
coord_probe_hold_scans(struct node *node, bool is_held)
{
    for (uint32_t i = 0; i < node->worker_count; i++) {
        struct coord *coord = node->workers[i].coord;

        for (struct op *op = coord->oldest; op != NULL; op = op->newer) {
            if (op->step != STEP_SEARCH ||
                op->spec->route != CMD_ROUTE_PEER_SEARCH)
                continue;
            if (is_held) {
                op->retry_ms = INT64_MAX - 1;
            } else {
                op_set_timer(coord, op, 0);
            }
        }
    }
}
