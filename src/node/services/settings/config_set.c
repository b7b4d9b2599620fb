#include "node/services/settings/config_set.h"

#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"

/* A ring-wide value outlasts restarts. A single server, and a reload of the
 * node's own file, must leave the policy to that file. */
static bool
is_shared(const struct cmd_call *call, enum setting id)
{
    bool is_reload = call->client->id == 0 && !call->is_in_exec;

    /* The message feeds carry this one, in order with the events. */
    if (id == SETTING_NOTIFY_KEYSPACE_EVENTS || !settings_is_shared(id))
        return false;
    return settings_scope(id) == FOR_RING ||
           (settings_spreads(id) && call->env->router != NULL && !is_reload);
}

void
config_set_share(struct cmd_call *call, enum setting id)
{
    struct worker *worker = worker_of_call(call);
    struct cmd_call asker = *call;
    struct buf line = {0};

    if (!is_shared(call, id) || worker_ring(worker) == NULL ||
        atomic_load(&worker_shared(worker)->is_loading))
        return;
    /* A reply can wait for only one thing, and only in a session. */
    if (call->arg_count > 4 || (call->client->flags & CLIENT_PROXY))
        asker.is_in_exec = true;
    if (agreed_share(worker, id, &line))
        call->env->shared->host->ask_peers(
            &asker, &(struct peer_query){.topic = TOPIC_SETTING,
                                         .question = buf_bytes(&line)});
    buf_deinit(&line);
}

void
config_set_adopt(struct worker *worker, struct bytes line)
{
    const struct node_effects *effects = node_effects(worker_node(worker));

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (settings_is_shared(id) &&
            (settings_scope(id) == FOR_RING || settings_spreads(id)) &&
            agreed_adopt(worker, id, line))
            effects->config_changed(effects->self, id);
    }
}
