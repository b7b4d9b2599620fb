/*
 * Below level 13, `loose` takes the chain only where one log gives the full
 * order. Without a quorum there is no log to follow, and with scope local a
 * read must not wait for a primary in another data centre.
 */
#include "coord/queue/order_rule.h"

#include "cluster/replication/host/sets.h"
#include "config/choices.h"
#include "redis/command/acl/user.h"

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

static NOINLINE bool
has_word(const char *words, struct bytes word)
{
    while (*words != '\0') {
        size_t size = strcspn(words, " ");

        if (bytes_equal(bytes_of(words, size), word)) return true;
        words += size + (words[size] == ' ');
    }
    return false;
}

bool
order_rule_is_none(const struct coord *coord, const struct client *client)
{
    const char *users = coord->env->unordered_users;

    return coord->env->limits.pipeline_order == ORDER_NONE ||
           client->is_unordered ||
           (UNLIKELY(users != NULL) &&
            has_word(users, user_name(client->user)));
}

bool
order_rule_is_chain(const struct coord *coord, const struct client *client)
{
    uint8_t order = coord->env->limits.pipeline_order;
    const struct ring_view *view = coord->view;
    uint8_t scope = client->quorum.scope;
    const struct ring_map *map;

    if (cmd_has_level(coord->env->shared, FEATURE_LEVEL_13))
        return !order_rule_is_none(coord, client) &&
               !((client->flags & CLIENT_CLUSTER) &&
                 sets_status(coord->ordered.sets)->total > 1);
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

bool
order_rule_isolates(const struct coord *coord, const struct client_queue *queue,
                    const struct cmd_spec *spec)
{
    const struct cmd_env *env = coord->env;

    if (spec->route != CMD_ROUTE_SPLIT) return true;
    if (spec->flags & CMD_INTERNAL) return false; /* the tokens of WATCH */
    if (env->limits.has_set_isolation)
        return settings_int(env->shared->settings, SETTING_MULTI_KEY_ISOLATION);
    return cmd_has_level(env->shared, FEATURE_LEVEL_13) &&
           (queue != NULL ? !queue->is_none
                          : env->limits.pipeline_order != ORDER_NONE);
}
