/*
 * `loose` takes the chain only where one log gives the full order.
 * Without a quorum there is no log to follow, and with scope local a read must
 * not wait for a primary in another data centre.
 */
#include "coord/queue/order_rule.h"

#include "cluster/replication/host/sets.h"
#include "config/choices.h"

static bool
has_one_log(const struct sets *sets)
{
    return sets_status(sets)->total == 1 &&
           (sets_is_ordered(sets, 0) || sets_is_waiting(sets, 0));
}

void
order_rule_expect(struct coord *coord, bool is_one_set)
{
    coord->items.expects_division = !is_one_set;
}

bool
order_rule_is_chain(const struct coord *coord, const struct client *client)
{
    uint8_t order = coord->env->limits.pipeline_order;
    const struct ring_view *view = coord->view;
    uint8_t scope = client->quorum.scope;
    const struct ring_map *map;

    if (order != ORDER_LOOSE) return order == ORDER_STRICT;
    if (coord_is_alone(coord) ||
        (scope != 0 ? scope : view->scope) == SCOPE_LOCAL)
        return false;
    map = ring_view_map(view);
    /* A node that has just started takes the chain until it knows better. */
    if (map == NULL || sets_status(coord->ordered.sets)->total == 0)
        return !coord->items.expects_division;
    return has_one_log(coord->ordered.sets) &&
           view->read_quorum + view->write_quorum >
               ring_map_list(map, 0)->count;
}
