/*
 * phpredis patches one slot per MOVED. It reloads its map only if MOVED names
 * an address that it knows as a replica of the slot's master and not as a
 * master. Without a reload:
 *
 *   - MULTI fails, before anything is sent, on every slot of a lost node;
 *   - it never reconnects to a node that has restarted, and repeats the command
 *     at another node for as long as that answers MOVED;
 *   - it fails when a node that it knows only from MOVED names a new node.
 *
 * Every Kula node is a master, so the replica has to be an alias: another
 * spelling of a node's host. CLUSTER SLOTS lists aliases, and after each change
 * a connection gets a MOVED that names one, even for a slot of this node: a new
 * primary may have all slots. Another client may take the alias for
 * one more master, so this needs cluster-aliases.
 */
#include "command/server/cluster_compat.h"

#include "command/server/shards.h"

/* After so many MOVED in a row for one slot, the client evidently cannot reach
 * the master. */
enum { FUTILE_REDIRECTS = 16 };

static bool
is_upper(char c)
{
    return c >= 'A' && c <= 'Z';
}

/* phpredis does not introduce itself, writes commands in upper case, and waits
 * for each reply. The last matters most: answering two commands of a pipeline
 * differently could reorder them. */
static bool
may_be_phpredis(const struct cmd_call *call)
{
    const struct client *client = call->client;

    return !(client->flags & CLIENT_PIPELINED) && client->proto == 2 &&
           client->lib_name == NULL && is_upper(call->args[0].data[0]);
}

static bool
has_aliases(const struct cmd_call *call)
{
    return settings_int(call->env->shared->settings, SETTING_CLUSTER_ALIASES);
}

void
cluster_compat_note(const struct cmd_call *call)
{
    struct client_redirects *state = &call->client->redirects;

    state->follows_info = state->is_info;
    state->is_info = call->spec->key_shape == CMD_KEYS_NONE &&
                     strcmp(call->spec->name, "info") == 0;
}

bool
cluster_compat_reloads(const struct cmd_call *call)
{
    struct client_redirects *state = &call->client->redirects;
    int64_t changed_ms = atomic_load(&call->env->shared->shards->changed_ms);
    int64_t settled_ms = changed_ms + SHARD_SETTLE_MS;

    /* It may have connected here only because its master had gone. The
     * connections that it opens for the reload are younger than that. */
    if (call->client->created_ms >= settled_ms ||
        call->env->now_ms < settled_ms || state->reloaded_ms > changed_ms ||
        !may_be_phpredis(call))
        return false;
    state->reloaded_ms = call->env->now_ms;
    state->repeats = 0;
    return has_aliases(call);
}

bool
cluster_compat_redirects(const struct cmd_call *call, uint32_t slot)
{
    struct client_redirects *state = &call->client->redirects;
    int64_t changed_ms = atomic_load(&call->env->shared->shards->changed_ms);
    int64_t now_ms = call->env->now_ms;

    if (!may_be_phpredis(call)) return true;
    /* The node from which it would reload may not know of the change yet. */
    if (has_aliases(call) && now_ms < changed_ms + SHARD_SETTLE_MS)
        return false;
    if (state->repeats == FUTILE_REDIRECTS) return false;
    state->repeats = slot == state->slot ? state->repeats + 1 : 1;
    state->slot = (uint16_t)slot;
    return true;
}

/* redis-py 4 sends INFO first. It would keep an alias as a master for good. */
bool
cluster_compat_lists_aliases(const struct cmd_call *call)
{
    return has_aliases(call) && may_be_phpredis(call) &&
           !call->client->redirects.follows_info;
}

bool
cluster_compat_lists_replicas(const struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;
    const char *name = call->client->lib_name;

    return name != NULL && strncmp(name, "Glide", 5) == 0 &&
           cmd_has_level(shared, FEATURE_LEVEL_6) &&
           settings_int(shared->settings, SETTING_CLUSTER_ZONE_REPLICAS);
}

void
cluster_compat_adopt(const struct cmd_call *call)
{
    struct client *client = call->client;

    if ((client->flags & CLIENT_CLUSTER) || client->sees_roles ||
        call->env->shared->shards == NULL ||
        !cluster_compat_lists_replicas(call))
        return;
    client->flags |= CLIENT_CLUSTER;
    client->redirects.is_at_replica = true;
}

/* Names and IPv6 addresses ignore case. An IPv4 address is mapped to IPv6,
 * which still connects over IPv4. */
bool
cluster_compat_alias(char host[MEMBER_ADDRESS_MAX + 1])
{
    static const char mapped[] = "::ffff:";
    size_t size = strlen(host), i;

    for (i = 0; i < size && host[i] != '%'; i++) {
        if (!is_upper((char)(host[i] & ~0x20))) continue;
        host[i] ^= 0x20;
        return true;
    }
    if (size == 0 || strchr(host, ':') != NULL ||
        size + sizeof(mapped) > MEMBER_ADDRESS_MAX + 1)
        return false;
    memmove(host + sizeof(mapped) - 1, host, size + 1);
    memcpy(host, mapped, sizeof(mapped) - 1);
    return true;
}
