#include "coord/minority.h"

#include "coord/quorum.h"
#include "coord/route.h"

static bool
is_barred(const struct coord *coord, const struct asker *asker,
          const struct cmd_call *call, struct quorum prefix)
{
    /* An op can have made itself strict, which its keys are not. */
    const struct client *client =
        asker->client != NULL ? asker->client : call->client;
    struct quorum quorum = quorum_resolve(coord->view, prefix, client->quorum);

    return quorum_needs_half(quorum, (call->spec->flags & CMD_WRITE) != 0);
}

/* Each key counts by itself, since a strict one must not bring others along. */
bool
minority_bars(const struct coord *coord, const struct asker *asker,
              const struct cmd_call *call)
{
    const struct prefixes *prefixes = coord->env->shared->prefixes;
    const struct quorum unset = {0};
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (!coord->view->is_minority) return false;
    if (prefixes == NULL || count == 0)
        return is_barred(coord, asker, call, unset);
    for (uint32_t i = 0; i < count; i++) {
        const struct prefix_rule *rule = prefixes_find(prefixes, keys[i].name);

        if (is_barred(coord, asker, call, rule != NULL ? rule->quorum : unset))
            return true;
    }
    return false;
}

/* The routes from READ_SLOT to SEARCH use keys that they do not name. */
static bool
uses_keys(const struct cmd_call *call)
{
    enum cmd_route route = call->spec->route;
    uint32_t count;

    (void)cmd_located_keys(call, &count);
    if (route <= CMD_ROUTE_SPLIT) return count > 0;
    return route <= CMD_ROUTE_SEARCH;
}

static bool
has_begun(const struct op *op)
{
    return op_has(op, OP_HAS_RUN) || op->parts != NULL || op->proof != NULL ||
           op->search != NULL;
}

bool
minority_stops(struct coord *coord, struct routing *routing,
               struct cmd_call *call, struct outcome *outcome)
{
    const struct asker *asker = &routing->asker;

    if ((asker->client == NULL && asker->item == NULL) || !uses_keys(call) ||
        (routing->op != NULL && has_begun(routing->op)) ||
        !minority_bars(coord, asker, call))
        return false;
    if (routing->op != NULL) op_set_restart(&routing->op->set);
    *outcome = route_wait(coord, routing, call, WAIT_HALF);
    if (!coord->view->awaits_others)
        *outcome = outcome_of(routing->op, OUTCOME_FAILED);
    return true;
}
