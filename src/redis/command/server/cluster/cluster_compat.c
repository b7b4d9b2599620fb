/*
 * phpredis patches one slot per MOVED. It reloads its map only if MOVED names
 * an address that it knows as a replica of the slot's master and not as a
 * master. Without a reload:
 *
 *   - MULTI fails, before anything is sent, on every slot of a lost node;
 *   - it never reconnects to a node that has restarted, and repeats the command
 *     at another node for as long as that answers MOVED;
 *   - it crashes when a node that it knows only from MOVED names a new address.
 *
 * So after each change, a connection gets a MOVED that names this node's
 * replica port. That must come before any MOVED that names a new node.
 * Another client takes that for a failover, which the replica's MOVED undoes.
 *
 * Without that port the replica has to be an alias: another spelling of a
 * node's host. Another client may take it for one more master, so this needs
 * cluster-aliases.
 *
 * go-redis reloads after any MOVED, but not when a connection is refused.
 */
#include "redis/command/server/cluster/cluster_compat.h"

#include "redis/command/server/cluster/cluster.h"

/* After so many MOVED in a row for one slot, the client evidently cannot reach
 * the master. */
enum { FUTILE_REDIRECTS = 16 };

/* Redisson gives no name either, and fails a command that is sent to a replica
 * it does not use. It opens each connection with exactly so many PINGs in quick
 * succession. A program's health checks are further apart, or keep coming. */
enum { OPENING_PINGS = 2, OPENING_MS = 900 };

/* Shorter than a TCP segment or a client's write buffer. */
enum { SHORT_INPUT_BYTES = 1024 };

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
           client->lib_name == NULL && is_upper(call->args[0].data[0]) &&
           client->redirects.opening_pings != OPENING_PINGS;
}

static bool
has_aliases(const struct cmd_call *call)
{
    return settings_int(call->env->shared->settings, SETTING_CLUSTER_ALIASES);
}

bool
cluster_compat_has_replica_port(const struct cmd_shared *shared)
{
    return settings_int(shared->settings, SETTING_CLUSTER_REPLICA_PORT) != 0;
}

static void
count_ping(struct client_redirects *state, int64_t now_ms)
{
    if (state->opening_pings == 0) state->first_ping_ms = now_ms;
    if (state->opening_pings <= OPENING_PINGS &&
        now_ms < state->first_ping_ms + OPENING_MS)
        state->opening_pings++;
}

void
cluster_compat_note(const struct cmd_call *call)
{
    struct client_redirects *state = &call->client->redirects;

    state->follows_info = state->is_info;
    state->is_info = call->spec->key_shape == CMD_KEYS_NONE &&
                     strcmp(call->spec->name, "info") == 0;
    state->has_sent_info |= state->is_info;
    state->has_sent_key |= call->spec->key_shape != CMD_KEYS_NONE;
    if (!state->has_sent_key && strcmp(call->spec->name, "ping") == 0)
        count_ping(state, call->env->now_ms);
    state->arrived = call->client->net_in - state->net_in;
    state->net_in = call->client->net_in;
}

/* The size of "$12\r\n". */
static size_t
header_bytes(size_t number)
{
    size_t size = 4;

    for (; number >= 10; number /= 10)
        size++;
    return size;
}

/* Redirecting one command of a pipeline would reorder it. */
static bool
arrived_alone(const struct cmd_call *call)
{
    size_t size = header_bytes(call->arg_count);

    for (uint32_t i = 0; i < call->arg_count; i++)
        size += header_bytes(call->args[i].size) + call->args[i].size + 2;
    return size <= SHORT_INPUT_BYTES && size == call->client->redirects.arrived;
}

/* The retry may come over another old connection of the pool, and go-redis
 * gives up at the fourth MOVED. */
static bool
claim_slot(struct shards *shards, uint32_t slot)
{
    uint64_t bit = UINT64_C(1) << slot % 64;

    return !(atomic_fetch_or(&shards->reloaded[slot / 64], bit) & bit);
}

/* Return true if the client's map probably has this node's replica under the
 * slot's master. Otherwise phpredis would add it as a master. */
static bool
is_known_replica(const struct shards *shards, uint32_t slot)
{
    return !shards_has(shards->foreign, slot) ||
           shards_has(shards->ceded, slot) || shards_has(shards->owned, slot);
}

/* Return false if a later command of the connection may suit better. */
static bool
choose_reload(const struct cmd_call *call, uint32_t slot,
              enum cluster_reload *reload)
{
    const struct cmd_shared *shared = call->env->shared;

    if (client_uses_library(call->client, "go-redis")) {
        *reload = RELOAD_AT_MASTER;
        return arrived_alone(call) && claim_slot(shared->shards, slot);
    }
    if (!may_be_phpredis(call) || cluster_is_at_replica(call)) return true;
    if (has_aliases(call)) {
        *reload = RELOAD_AT_ALIAS;
    } else if (cluster_compat_has_replica_port(shared)) {
        *reload = RELOAD_AT_REPLICA;
        /* The replica must send it back. */
        return is_known_replica(shared->shards, slot) &&
               cluster_needs_master(call);
    }
    return true;
}

enum cluster_reload
cluster_compat_reloads(const struct cmd_call *call, uint32_t slot)
{
    struct client_redirects *state = &call->client->redirects;
    int64_t changed_ms = atomic_load(&call->env->shared->shards->changed_ms);
    int64_t settled_ms = changed_ms + SHARD_SETTLE_MS;
    enum cluster_reload reload = RELOAD_NONE;

    /* It may have connected here only because its master had gone. The
     * connections that it opens for the reload are younger than that. */
    if (call->client->created_ms >= settled_ms ||
        call->env->now_ms < settled_ms || state->reloaded_ms > changed_ms ||
        !choose_reload(call, slot, &reload))
        return RELOAD_NONE;
    state->reloaded_ms = call->env->now_ms;
    state->repeats = 0;
    return reload;
}

bool
cluster_compat_sends_back(const struct cmd_call *call)
{
    return cluster_is_at_replica(call) && cluster_needs_master(call) &&
           call->spec->key_shape != CMD_KEYS_NONE && may_be_phpredis(call);
}

static bool
has_slots(const struct shards *shards)
{
    for (uint32_t word = 0; word < SLOT_COUNT / 64; word++) {
        if (atomic_load(&shards->foreign[word]) != UINT64_MAX) return true;
    }
    return false;
}

/* If a MOVED names the master that redis-py already has for the slot, older
 * versions demote it, and SCAN skips it. So a former replica forwards their
 * reads, unless it is about to go. Version 4 gives no name. */
static bool
may_demote_master(const struct cmd_call *call)
{
    const struct client *client = call->client;

    return (client->flags & CLIENT_AT_REPLICA) &&
           (client->flags & CLIENT_READONLY) &&
           !(call->spec->flags & CMD_WRITE) &&
           (client->lib_name == NULL ||
            client_uses_library(client, "redis-py")) &&
           has_slots(call->env->shared->shards);
}

bool
cluster_compat_redirects(const struct cmd_call *call, uint32_t slot)
{
    struct client_redirects *state = &call->client->redirects;
    int64_t changed_ms = atomic_load(&call->env->shared->shards->changed_ms);
    int64_t now_ms = call->env->now_ms;

    if (may_demote_master(call)) return false;
    if (!may_be_phpredis(call)) return true;
    /* The node from which it would reload may not know of the change yet. */
    if (now_ms < changed_ms + SHARD_SETTLE_MS &&
        (has_aliases(call) ||
         (cluster_compat_has_replica_port(call->env->shared) &&
          !cluster_is_at_replica(call))))
        return false;
    if (state->repeats == FUTILE_REDIRECTS) return false;
    state->repeats = slot == state->slot ? state->repeats + 1 : 1;
    state->slot = (uint16_t)slot;
    return true;
}

/* Return false if the client gives no version. */
static bool
is_older(const struct client *client, uint32_t major, uint32_t minor)
{
    const char *at = client->lib_version;
    uint32_t parts[2] = {0};

    if (at == NULL) return false;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        for (; *at >= '0' && *at <= '9' && parts[i] < UINT16_MAX; at++)
            parts[i] = parts[i] * 10 + (uint32_t)(*at - '0');
        if (*at == '.') at++;
    }
    return parts[0] != major ? parts[0] < major : parts[1] < minor;
}

/* Most libraries would lose the subscription, so it continues unless they are
 * known to subscribe again. In ioredis, only shardedSubscribers does. */
bool
cluster_compat_resubscribes(const struct cmd_shared *shared,
                            const struct client *client)
{
    if (client_uses_library(client, "ioredis")) {
        return !is_older(client, 6, 0) &&
               (client->name != NULL
                    ? strstr(client->name, "(ssubscriber)") != NULL
                    : client->lib_version == NULL);
    }
    if (client_uses_library(client, "node-redis"))
        return !is_older(client, 6, 4);
    return cluster_compat_has_replica_port(shared) &&
           client_uses_library(client, "Glide");
}

bool
cluster_compat_needs_replica(const struct cmd_call *call)
{
    return may_be_phpredis(call);
}

/* redis-py 4 sends INFO first. It would keep an alias as a master for good. */
bool
cluster_compat_lists_aliases(const struct cmd_call *call)
{
    return has_aliases(call) && may_be_phpredis(call) &&
           !call->client->redirects.follows_info;
}

static bool
has_zone_replicas(const struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;

    return client_uses_library(call->client, "Glide") &&
           settings_int(shared->settings, SETTING_CLUSTER_ZONE_REPLICAS);
}

/* Only with zone affinity does the management connection send INFO. With
 * default options, the other connections send no READONLY, so an ordinary port
 * could not tell them from a standalone client's. */
bool
cluster_compat_lists_replicas(const struct cmd_call *call)
{
    const struct client *client = call->client;

    return has_zone_replicas(call) &&
           (client->redirects.has_sent_info ||
            (client->flags & CLIENT_AT_REPLICA) || client->name == NULL ||
            strcmp(client->name, "glide_management_connection") != 0);
}

void
cluster_compat_adopt(const struct cmd_call *call)
{
    struct client *client = call->client;

    if ((client->flags & CLIENT_CLUSTER) || client->sees_roles ||
        call->env->shared->shards == NULL || !has_zone_replicas(call))
        return;
    client->flags |= CLIENT_CLUSTER | CLIENT_AT_REPLICA;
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
