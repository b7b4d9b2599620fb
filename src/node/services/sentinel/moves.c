/*
 * A client that follows MOVING opens a new connection with its configured
 * handshake, and drops the old one without telling the application. Whatever
 * else the old one had is lost. Such connections are better closed, because
 * libraries restore their state, or report an error, after a disconnection.
 */
#include "node/services/sentinel/moves.h"

#include "base/number.h"
#include "config/choices.h"

/* A client that is silent for this long after MOVING is an idle one in a pool.
 * It reads the push only with its next command. */
enum { QUIET_MS = 2000 };

/* After a change of the roster. By the first time, all Sentinels give the new
 * answer, and clients that subscribe have moved by themselves. */
enum { SPREAD_FROM_MS = 2000, SPREAD_UNTIL_MS = 60000 };

int64_t
moves_grace_ms(const struct settings *settings)
{
    return settings_int(settings, SETTING_SHUTDOWN_TIMEOUT) * 1000 / 2;
}

static bool
has_own_quorum(const struct client *client)
{
    const struct quorum *own = &client->quorum;

    return (own->r | own->w | own->mode | own->scope) != 0;
}

static bool
has_lasting_state(const struct client *client)
{
    return (client->flags & (CLIENT_SUBSCRIBED | CLIENT_TRACKING |
                             CLIENT_MONITOR | CLIENT_BLOCKED)) ||
           has_own_quorum(client);
}

static bool
is_tls(const struct client *client, const struct settings *settings)
{
    const char *colon = strrchr(client->local_address, ':');
    int64_t port;

    return colon != NULL && number_parse_int(bytes_str(colon + 1), &port) &&
           port == settings_int(settings, SETTING_TLS_PORT);
}

/* redis-py takes only the host from MOVING. */
static bool
keeps_port(const struct client *client)
{
    return client->moves.mode == MOVES_ENDPOINT &&
           client_uses_library(client, "redis-py");
}

/* Return false if no other node can take the client. */
static bool
find_target(const struct client *client, const struct settings *settings,
            struct directory *directory, struct node_address *target)
{
    bool wants_tls = is_tls(client, settings), is_found;
    const struct roster *roster = &directory->roster;
    const struct roster_node *node;

    lock_take(&directory->lock);
    node = roster_choose_at(
        roster, client, wants_tls,
        keeps_port(client) ? roster_own_port(roster, wants_tls) : 0);
    is_found = node != NULL && !node->is_self && node->tier < TIER_DEPARTING;
    if (is_found) *target = roster_address(node, client, wants_tls);
    lock_drop(&directory->lock);
    /* Clients split the endpoint at its first colon, so IPv6 needs a name. */
    return is_found && (client->moves.mode == MOVES_NO_ENDPOINT ||
                        strchr(target->host, ':') == NULL);
}

bool
moves_notify(struct client *client, const struct cmd_env *env,
             struct directory *directory, struct reply *out)
{
    const struct settings *settings = env->shared->settings;
    struct client_moves *moves = &client->moves;
    struct node_address target;

    if (moves->mode == MOVES_OFF || client->proto != 3 ||
        has_lasting_state(client))
        return false;
    if (moves->is_told) {
        /* Without an endpoint, it reconnects after half of the grace time. */
        return moves->mode == MOVES_NO_ENDPOINT ||
               env->now_ms < moves->told_ms + QUIET_MS ||
               env->now_ms < client->last_ms + QUIET_MS;
    }
    if (!find_target(client, settings, directory, &target)) return false;
    if ((client->flags & CLIENT_MULTI) || client->watched_count > 0)
        return env->now_ms < client->last_ms + QUIET_MS;
    reply_push(out, 4);
    reply_bulk_str(out, "MOVING");
    reply_int(out, env->wall_ms); /* the sequence number */
    reply_int(out, (moves_grace_ms(settings) + 999) / 1000);
    if (moves->mode == MOVES_NO_ENDPOINT)
        reply_null(out);
    else
        reply_bulkf(out, "%s:%u", target.host, target.port);
    moves->is_told = true;
    moves->told_ms = env->now_ms;
    return true;
}

bool
moves_is_application(const struct client *client)
{
    const struct cmd_spec *last = client->last_command;

    if ((client->flags & (CLIENT_SENTINEL | CLIENT_CLUSTER | CLIENT_UNIX)) ||
        has_own_quorum(client) || last == NULL)
        return false;
    return (client->flags & CLIENT_SUBSCRIBED) ||
           (last->key_shape != CMD_KEYS_NONE &&
            strncmp(last->name, "kula.", 5) != 0) ||
           (last->flags & CMD_MAY_REPLICATE) ||
           strcmp(last->group, "transactions") == 0;
}

/* A close can cross a request, which then fails. Only a sick node and a ring
 * that scales by itself take that risk. */
bool
moves_is_spreading(const struct settings *settings, int64_t stable_ms,
                   bool is_sick)
{
    return stable_ms >= SPREAD_FROM_MS && stable_ms < SPREAD_UNTIL_MS &&
           (is_sick ||
            settings_int(settings, SETTING_AUTOSCALE) == AUTOSCALE_YES);
}

bool
moves_is_misplaced(const struct client *client, const struct cmd_env *env,
                   struct directory *directory, int64_t stable_ms)
{
    const struct roster_node *master = NULL;
    bool is_misplaced;

    if (client->created_ms >= env->now_ms - stable_ms + SPREAD_FROM_MS ||
        client->sees_roles || has_lasting_state(client) ||
        (client->flags & CLIENT_MULTI) || client->watched_count > 0 ||
        !moves_is_application(client))
        return false;
    lock_take(&directory->lock);
    if (askers_has(&directory->askers, client_host(client->address)))
        master = roster_choose(&directory->roster, client,
                               is_tls(client, env->shared->settings));
    is_misplaced =
        master != NULL && !master->is_self && master->tier == TIER_READY;
    lock_drop(&directory->lock);
    return is_misplaced;
}
