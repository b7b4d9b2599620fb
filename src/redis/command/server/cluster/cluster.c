/*
 * MOVED is only an optimisation here, so a command is served whenever a
 * redirection could do harm: its keys have several slots, or the connection has
 * a transaction or watched keys. ASK, TRYAGAIN and CROSSSLOT are never needed.
 */
#include "redis/command/server/cluster/cluster.h"

#include "base/memory.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster_compat.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { NO_SLOT = SLOT_COUNT, FEW_ARGS = 64, FALLBACK_NODES = 3 };

bool
cluster_is_enabled(struct cmd_call *call)
{
    if (cluster_is_client(call)) return true;
    reply_error(call->reply, "ERR This instance has cluster support disabled");
    return false;
}

/* ---- nodes ---- */

static int
compare_number(const void *number, const void *node)
{
    return *(const uint16_t *)number -
           ((const struct shard_node *)node)->number;
}

static const struct shard_node *
node_of(const struct shard_table *table, uint16_t number)
{
    const struct shard_node *node =
        bsearch(&number, table->nodes, table->node_count, sizeof(*table->nodes),
                compare_number);

    ASSERT(node != NULL);
    return node;
}

static const struct shard_node *
master_of(const struct shard_table *table, uint32_t slot)
{
    /* cppcheck-suppress arrayIndexOutOfBounds ; no range starts at the end */
    return node_of(table, table->masters[slot]);
}

struct host {
    char text[MEMBER_ADDRESS_MAX + 1];
};

static struct host
host_of(const struct cmd_call *call, const struct shard_node *node)
{
    struct bytes route = node->is_announced
                             ? bytes_str(node->host)
                             : client_route(call->client, node->host);
    struct host host = {""};

    memcpy(host.text, route.data, route.size);
    return host;
}

static const char *
id_of(const struct cmd_call *call, const struct shard_node *node)
{
    return node->id[0] != '\0' ? node->id : call->env->shared->facts.run_id;
}

/* Return the node at its replica port, where its id differs in the last digit.
 */
static struct shard_node
replica_of(const struct cmd_call *call, const struct shard_node *node)
{
    struct shard_node replica = *node;
    char *last = &replica.id[SHARD_ID_BYTES - 1];

    memcpy(replica.id, id_of(call, node), SHARD_ID_BYTES);
    *last = *last == '1' ? '0' : '1';
    replica.port = node->replica_port;
    return replica;
}

static bool
follows(const struct shard_node *node, const struct shard_node *master)
{
    return node->replica_port != 0 && node->follows == master->number;
}

/* With cluster-zone-replicas, a replica has no identity of its own. */
static bool
sees_replica(const struct cmd_call *call, const struct shard_table *table)
{
    return cluster_is_at_replica(call) && table->nodes[0].replica_port != 0;
}

static struct node_address
address_of(const struct cmd_call *call, const struct shard_node *node,
           uint16_t port)
{
    struct node_address address = {.port = port};
    struct host host = host_of(call, node);

    memcpy(address.host, host.text, sizeof(address.host));
    return address;
}

void
cluster_role(const struct cmd_call *call, struct role *role)
{
    struct shards *shards = call->env->shared->shards;
    const struct shard_table *table = &shards->table;
    const struct shard_node *master;

    lock_take(&shards->lock);
    role->is_replica = sees_replica(call, table);
    master = node_of(table, table->nodes[0].follows);
    role->master = address_of(call, master, master->port);
    for (uint32_t i = 0; !role->is_replica && i < table->node_count; i++) {
        const struct shard_node *node = &table->nodes[i];

        if (!follows(node, &table->nodes[0])) continue;
        role->replicas = mem_must_array(role->replicas, role->replica_count + 1,
                                        sizeof(*role->replicas));
        role->replicas[role->replica_count++] =
            address_of(call, node, node->replica_port);
    }
    lock_drop(&shards->lock);
}

/* ---- redirection ---- */

static uint32_t
common_slot(const struct cmd_call *call, uint32_t *at)
{
    int32_t count = cmd_keys(call->spec, call->args, call->arg_count, at), i;
    uint32_t slot = count > 0 ? slot_of(call->args[at[0]]) : NO_SLOT;

    /* A co-located key is not at the master of the slot that a client computes,
     * so it is forwarded from wherever it arrives. */
    if (count > 0 && store_has_rules(call->store) &&
        store_key(call->store, call->client->db, call->args[at[0]]).slot !=
            slot % store_slot_count(call->store))
        return NO_SLOT;
    for (i = 1; i < count; i++) {
        if (slot_of(call->args[at[i]]) != slot) return NO_SLOT;
    }
    return slot;
}

/* Return the slot that a client computes for all of the keys, or NO_SLOT. */
static uint32_t
slot_of_call(const struct cmd_call *call)
{
    uint32_t few[FEW_ARGS], *many, slot;

    if (call->arg_count <= FEW_ARGS) return common_slot(call, few);
    many = mem_try(call->arg_count * sizeof(*many));
    slot = many != NULL ? common_slot(call, many) : NO_SLOT;
    mem_free(many);
    return slot;
}

static bool
write_moved(const struct cmd_call *call, uint32_t slot,
            enum cluster_reload reload, char error[CLUSTER_MOVED_ROOM])
{
    struct shards *shards = call->env->shared->shards;
    struct shard_node master, self;
    struct node_address to;

    lock_take(&shards->lock);
    master = *master_of(&shards->table, slot);
    self = shards->table.nodes[0];
    lock_drop(&shards->lock);
    to = address_of(call, &self, self.port);
    if (reload == RELOAD_AT_REPLICA && self.replica_port != 0) {
        to.port = self.replica_port;
    } else if (reload != RELOAD_AT_ALIAS || !cluster_compat_alias(to.host)) {
        if (master.number == SHARD_SELF && reload != RELOAD_AT_MASTER &&
            !cluster_is_at_replica(call))
            return false;
        if (!cluster_compat_sends_back(call))
            to = address_of(call, &master, master.port);
    }
    (void)snprintf(error, CLUSTER_MOVED_ROOM, "MOVED %u %s:%u", slot, to.host,
                   to.port);
    return true;
}

bool
cluster_channel_has_moved(const struct cmd_shared *shared,
                          const struct client *client, struct bytes channel)
{
    uint32_t slot = slot_of(channel);

    return (client->flags & CLIENT_CLUSTER) &&
           shards_has(shared->shards->redirected, slot) &&
           (!(client->flags & CLIENT_AT_REPLICA) ||
            shards_has(shared->shards->unreplicated, slot)) &&
           settings_int(shared->settings, SETTING_CLUSTER_REDIRECTS) &&
           cluster_compat_resubscribes(shared, client);
}

static bool
redirects_subscription(const struct cmd_call *call,
                       char error[CLUSTER_MOVED_ROOM])
{
    const struct cmd_shared *shared = call->env->shared;

    return strcmp(call->spec->name, "ssubscribe") == 0 &&
           cluster_compat_has_replica_port(shared) &&
           cluster_channel_has_moved(shared, call->client, call->args[1]) &&
           write_moved(call, slot_of(call->args[1]), RELOAD_NONE, error);
}

static bool
is_misdirected(const struct cmd_call *call, uint32_t slot)
{
    const struct shards *shards = call->env->shared->shards;
    bool is_readonly = (call->client->flags & CLIENT_READONLY) != 0;

    if (cluster_is_at_replica(call)) {
        /* No master redirects to a replica twice, so this cannot loop. */
        if ((call->spec->flags & CMD_WRITE) && cluster_needs_master(call))
            return true;
        /* With cluster-zone-replicas, it serves every read. */
        if (!cluster_compat_has_replica_port(call->env->shared)) return false;
        if (!is_readonly) return true;
        if (!shards_has(shards->unreplicated, slot)) return false;
    } else if (is_readonly && (call->spec->flags & CMD_READONLY) &&
               shards_has(shards->owned, slot)) {
        return false;
    }
    return shards_has(shards->redirected, slot);
}

bool
cluster_redirects(struct cmd_call *call, char error[CLUSTER_MOVED_ROOM])
{
    struct shards *shards = call->env->shared->shards;
    struct client *client = call->client;
    bool must_serve = client->redirects.is_asking ||
                      (client->flags & CLIENT_MULTI) ||
                      client->watched_count > 0;
    enum cluster_reload reload;
    uint32_t slot;

    client->redirects.is_asking = false;
    cluster_compat_note(call);
    if (call->spec->key_shape == CMD_KEYS_NONE)
        return !must_serve && redirects_subscription(call, error);
    if (!atomic_load_explicit(&shards->is_used, memory_order_relaxed))
        atomic_store(&shards->is_used, true);
    if (must_serve) return false;
    slot = slot_of_call(call);
    if (slot == NO_SLOT ||
        !settings_int(call->env->shared->settings, SETTING_CLUSTER_REDIRECTS))
        return false;
    reload = cluster_compat_reloads(call, slot);
    return (reload != RELOAD_NONE || (is_misdirected(call, slot) &&
                                      cluster_compat_redirects(call, slot))) &&
           write_moved(call, slot, reload, error);
}

static void
set_flags(struct cmd_call *call, uint32_t set, uint32_t clear)
{
    if (!cluster_is_enabled(call)) return;
    call->client->flags = (call->client->flags | set) & ~clear;
    reply_ok(call->reply);
}

void
cluster_asking(struct cmd_call *call)
{
    if (!cluster_is_enabled(call)) return;
    call->client->redirects.is_asking = true;
    reply_ok(call->reply);
}

void
cluster_readonly(struct cmd_call *call)
{
    cluster_compat_adopt(call);
    set_flags(call, CLIENT_READONLY, 0);
}

void
cluster_readwrite(struct cmd_call *call)
{
    set_flags(call, 0, CLIENT_READONLY);
}

/* ---- topology ---- */

struct range {
    const struct shard_node *master;
    uint32_t first, last;
};

/* A copy of the table, so that long replies are written without its lock. */
struct topology_view {
    struct shard_table table;
    struct range *ranges; /* owned; ascending by slot until group_ranges() */
    uint32_t range_count;
};

typedef void view_writer(struct cmd_call *call, struct topology_view *view);

static void
find_ranges(struct topology_view *view)
{
    const uint16_t *masters = view->table.masters;
    uint32_t first = 0, slot;

    view->ranges = mem_must_array(NULL, SLOT_COUNT, sizeof(*view->ranges));
    view->range_count = 0;
    for (slot = 1; slot <= SLOT_COUNT; slot++) {
        if (slot < SLOT_COUNT && masters[slot] == masters[first]) continue;
        view->ranges[view->range_count++] =
            (struct range){master_of(&view->table, first), first, slot - 1};
        first = slot;
    }
}

static void
reply_with_view(struct cmd_call *call, view_writer *write)
{
    struct shards *shards = call->env->shared->shards;
    struct topology_view *view;
    size_t bytes;

    if (!cluster_is_enabled(call)) return;
    view = mem_must(sizeof(*view));
    lock_take(&shards->lock);
    view->table = shards->table;
    bytes = view->table.node_count * sizeof(*view->table.nodes);
    view->table.nodes = memcpy(mem_must(bytes), shards->table.nodes, bytes);
    lock_drop(&shards->lock);
    find_ranges(view);
    write(call, view);
    mem_free(view->ranges);
    mem_free(view->table.nodes);
    mem_free(view);
}

static int
compare_ranges(const void *one, const void *other)
{
    const struct range *a = one, *b = other;

    if (a->master != b->master) return a->master->number - b->master->number;
    return (int)a->first - (int)b->first;
}

/* Put the ranges in the order of the nodes. */
static void
group_ranges(struct topology_view *view)
{
    qsort(view->ranges, view->range_count, sizeof(*view->ranges),
          compare_ranges);
}

/* Return the end of the node's grouped ranges, which begin at `at`. */
static uint32_t
end_of_group(const struct topology_view *view, const struct shard_node *node,
             uint32_t at)
{
    while (at < view->range_count && view->ranges[at].master == node)
        at++;
    return at;
}

/* One pair of a map, if the node has a zone. */
static void
put_zone(struct reply *reply, const struct shard_node *node)
{
    if (node->zone[0] == '\0') return;
    reply_field(reply, "availability-zone", node->zone);
}

static void
put_endpoint(struct cmd_call *call, const struct shard_node *node,
             bool is_alias)
{
    struct host host = host_of(call, node);

    if (is_alias) (void)cluster_compat_alias(host.text);
    reply_array(call->reply, 4);
    reply_bulk_str(call->reply, host.text);
    reply_int(call->reply, node->port);
    reply_bulk_str(call->reply, id_of(call, node));
    reply_map(call->reply, node->zone[0] != '\0');
    put_zone(call->reply, node);
}

/* What one client's CLUSTER SLOTS lists besides the replica ports. See
 * cluster_compat.h. */
struct extra_replicas {
    bool has_ordinary_ports, needs_one;
    const struct shard_node *fallbacks[FALLBACK_NODES];
    uint32_t fallback_count; /* 0: no aliases */
};

/* These return how many endpoints they wrote. */
static uint32_t
put_replica(struct cmd_call *call, const struct shard_node *node,
            uint16_t other_port)
{
    struct shard_node replica =
        node->replica_port != 0 ? replica_of(call, node) : *node;

    if (node->replica_port == 0) replica.port = other_port;
    if (replica.port == 0) return 0;
    put_endpoint(call, &replica, false);
    return 1;
}

static uint32_t
put_aliases(struct cmd_call *call, const struct shard_node *master,
            const struct extra_replicas *extra)
{
    uint32_t count = 1;

    put_endpoint(call, master, true);
    for (uint32_t i = 0; i < extra->fallback_count; i++) {
        if (extra->fallbacks[i] == master) continue;
        put_endpoint(call, extra->fallbacks[i], true);
        count++;
    }
    return count;
}

static void
put_range(struct cmd_call *call, const struct shard_table *table,
          const struct range *range, const struct extra_replicas *extra,
          bool is_first)
{
    const struct shard_node *master = range->master;
    size_t place = reply_defer(call->reply);
    uint32_t count = 0;

    reply_int(call->reply, range->first);
    reply_int(call->reply, range->last);
    put_endpoint(call, master, false);
    for (uint32_t i = 0; i < master->replica_count; i++) {
        const struct shard_node *node = node_of(table, master->replicas[i]);

        if (node == master) continue;
        count += put_replica(
            call, node, extra->has_ordinary_ports ? node->ordinary_port : 0);
    }
    if (is_first && extra->fallback_count > 0)
        count += put_aliases(call, master, extra);
    /* The master's own zone needs a replica too. */
    count += put_replica(call, master,
                         extra->has_ordinary_ports ||
                                 (extra->needs_one && count == 0)
                             ? master->port
                             : 0);
    reply_set_array(call->reply, place, 3 + (int64_t)count);
}

/* Find the first masters of the reply. Return how many there are. */
static uint32_t
find_fallbacks(const struct topology_view *view,
               const struct shard_node *fallbacks[FALLBACK_NODES])
{
    uint32_t count = 0, i, at;

    for (i = 0; i < view->range_count && count < FALLBACK_NODES; i++) {
        for (at = 0; at < count && fallbacks[at] != view->ranges[i].master;)
            at++;
        if (at == count) fallbacks[count++] = view->ranges[i].master;
    }
    return count;
}

/* phpredis takes a master's replicas from its first range. When the master is
 * lost, it tries the others in the order of this reply, so that range has the
 * aliases of the first ones. See cluster_compat.c. */
static void
write_slots(struct cmd_call *call, struct topology_view *view)
{
    struct extra_replicas extra = {
        .has_ordinary_ports = cluster_compat_lists_replicas(call),
        .needs_one = cluster_compat_needs_replica(call),
    };
    bool *is_listed = mem_must_zero(view->table.node_count * sizeof(bool));
    uint32_t i;

    if (cluster_compat_lists_aliases(call))
        extra.fallback_count = find_fallbacks(view, extra.fallbacks);
    reply_array(call->reply, view->range_count);
    for (i = 0; i < view->range_count; i++) {
        const struct range *range = &view->ranges[i];
        ptrdiff_t master = range->master - view->table.nodes;

        put_range(call, &view->table, range, &extra, !is_listed[master]);
        is_listed[master] = true;
    }
    mem_free(is_listed);
}

static void
put_shard_node(struct cmd_call *call, const struct shard_node *node,
               const char *role)
{
    bool is_tls = settings_int(call->env->shared->settings, SETTING_TLS_PORT);
    struct host host = host_of(call, node);
    struct reply *reply = call->reply;

    reply_map(reply, 7 + (node->zone[0] != '\0'));
    reply_field(reply, "id", id_of(call, node));
    admin_pair_int(reply, is_tls ? "tls-port" : "port", node->port);
    reply_field(reply, "ip", host.text);
    reply_field(reply, "endpoint", host.text);
    reply_field(reply, "role", role);
    admin_pair_int(reply, "replication-offset", role_offset(call));
    reply_field(reply, "health", node->is_reachable ? "online" : "fail");
    put_zone(reply, node);
}

static void
put_shard_nodes(struct cmd_call *call, const struct shard_table *table,
                const struct shard_node *master)
{
    size_t place = reply_defer(call->reply);
    int64_t count = 1;

    put_shard_node(call, master, "master");
    for (uint32_t i = 0; i < table->node_count; i++) {
        struct shard_node replica;

        if (!follows(&table->nodes[i], master)) continue;
        replica = replica_of(call, &table->nodes[i]);
        put_shard_node(call, &replica, "replica");
        count++;
    }
    reply_set_array(call->reply, place, count);
}

static void
write_shards(struct cmd_call *call, struct topology_view *view)
{
    struct reply *reply = call->reply;
    uint32_t at = 0, i;

    group_ranges(view);
    reply_array(reply, view->table.node_count);
    for (i = 0; i < view->table.node_count; i++) {
        const struct shard_node *node = &view->table.nodes[i];
        uint32_t end = end_of_group(view, node, at);

        reply_map(reply, 2);
        reply_bulk_str(reply, "slots");
        reply_array(reply, 2 * (int64_t)(end - at));
        for (; at < end; at++) {
            reply_int(reply, view->ranges[at].first);
            reply_int(reply, view->ranges[at].last);
        }
        reply_bulk_str(reply, "nodes");
        put_shard_nodes(call, &view->table, node);
    }
}

/* Append a line of CLUSTER NODES, up to its slots. */
static void
print_node(struct buf *text, const struct cmd_call *call,
           const struct shard_table *table, const struct shard_node *node,
           bool is_replica)
{
    struct shard_node shown = is_replica ? replica_of(call, node) : *node;
    bool is_myself =
        node->number == SHARD_SELF && is_replica == sees_replica(call, table);
    const char *failure = node->is_down ? ",fail" : ",fail?";

    buf_must_printf(
        text, "%s %s:%u@%u %s%s%s %s 0 %" PRId64 " %" PRIu64 " %s",
        id_of(call, &shown), host_of(call, node).text, shown.port,
        node->bus_port, is_myself ? "myself," : "",
        is_replica ? "slave" : "master", node->is_reachable ? "" : failure,
        is_replica ? id_of(call, node_of(table, node->follows)) : "-",
        node->is_reachable ? call->wall_ms : 0, table->epoch,
        node->is_reachable ? "connected" : "disconnected");
}

/* Lettuce redials every listed node, with pauses that grow to 30 s. If it saw a
 * dead one, commands for its slots would wait that long on its return. */
static bool
is_lettuce_refresh(const struct client *client)
{
    return client->name != NULL &&
           strcmp(client->name, "lettuce#ClusterTopologyRefresh") == 0;
}

static void
write_nodes(struct cmd_call *call, struct topology_view *view)
{
    struct buf text = {0};
    uint32_t at = 0, i;

    group_ranges(view);
    for (i = 0; i < view->table.node_count; i++) {
        const struct shard_node *node = &view->table.nodes[i];
        uint32_t end = end_of_group(view, node, at);

        if (!node->is_reachable && is_lettuce_refresh(call->client)) continue;
        print_node(&text, call, &view->table, node, false);
        for (; at < end; at++) {
            buf_must_printf(&text, " %u", view->ranges[at].first);
            if (view->ranges[at].last > view->ranges[at].first)
                buf_must_printf(&text, "-%u", view->ranges[at].last);
        }
        buf_must_add(&text, "\n", 1);
        if (node->replica_port == 0) continue;
        print_node(&text, call, &view->table, node, true);
        buf_must_add(&text, "\n", 1);
    }
    reply_verbatim(call->reply, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

static void
write_info(struct cmd_call *call, struct topology_view *view)
{
    bool is_ok = !atomic_load(&call->env->shared->is_unavailable);
    struct buf text = {0};
    uint32_t size = 1, known = 0, i;

    for (i = 0; i < view->table.node_count; i++)
        known += view->table.nodes[i].replica_port != 0 ? 2 : 1;
    group_ranges(view);
    for (i = 1; i < view->range_count; i++)
        size += view->ranges[i].master != view->ranges[i - 1].master;
    buf_must_printf(&text,
                    "cluster_state:%s\r\ncluster_slots_assigned:%d\r\n"
                    "cluster_slots_ok:%d\r\ncluster_slots_pfail:0\r\n"
                    "cluster_slots_fail:%d\r\ncluster_known_nodes:%u\r\n"
                    "cluster_size:%u\r\ncluster_current_epoch:%" PRIu64 "\r\n"
                    "cluster_my_epoch:%" PRIu64 "\r\n"
                    "cluster_stats_messages_sent:0\r\n"
                    "cluster_stats_messages_received:0\r\n",
                    is_ok ? "ok" : "fail", SLOT_COUNT, is_ok ? SLOT_COUNT : 0,
                    is_ok ? 0 : SLOT_COUNT, known, size, view->table.epoch,
                    view->table.epoch);
    reply_verbatim(call->reply, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

static void
write_myid(struct cmd_call *call, struct topology_view *view)
{
    struct shard_node self = view->table.nodes[0];

    if (sees_replica(call, &view->table)) self = replica_of(call, &self);
    reply_bulk_str(call->reply, id_of(call, &self));
}

static void
write_myshardid(struct cmd_call *call, struct topology_view *view)
{
    const struct shard_node *node = &view->table.nodes[0];

    if (sees_replica(call, &view->table))
        node = node_of(&view->table, node->follows);
    reply_bulk_str(call->reply, id_of(call, node));
}

static void
put_followers(struct cmd_call *call, const struct shard_table *table,
              const struct shard_node *master)
{
    size_t place = reply_defer(call->reply);
    int64_t count = 0;

    for (uint32_t i = 0; i < table->node_count; i++) {
        struct buf line = {0};

        if (!follows(&table->nodes[i], master)) continue;
        print_node(&line, call, table, &table->nodes[i], true);
        reply_bulk(call->reply, buf_bytes(&line));
        buf_deinit(&line);
        count++;
    }
    reply_set_array(call->reply, place, count);
}

static void
write_replicas(struct cmd_call *call, struct topology_view *view)
{
    for (uint32_t i = 0; i < view->table.node_count; i++) {
        const struct shard_node *node = &view->table.nodes[i];
        struct shard_node replica = replica_of(call, node);

        if (bytes_equal(call->args[2], bytes_str(id_of(call, node)))) {
            put_followers(call, &view->table, node);
            return;
        }
        if (replica.port != 0 &&
            bytes_equal(call->args[2], bytes_str(replica.id))) {
            reply_error(call->reply, "ERR The specified node is not a master");
            return;
        }
    }
    reply_errorf(call->reply, "ERR Unknown node %s",
                 admin_quote(call->args[2]).text);
}

void
cluster_slots(struct cmd_call *call)
{
    cluster_compat_adopt(call);
    reply_with_view(call, write_slots);
}

void
cluster_shards(struct cmd_call *call)
{
    reply_with_view(call, write_shards);
}

void
cluster_nodes(struct cmd_call *call)
{
    reply_with_view(call, write_nodes);
}

void
cluster_info(struct cmd_call *call)
{
    reply_with_view(call, write_info);
}

void
cluster_myid(struct cmd_call *call)
{
    reply_with_view(call, write_myid);
}

void
cluster_myshardid(struct cmd_call *call)
{
    reply_with_view(call, write_myshardid);
}

void
cluster_replicas(struct cmd_call *call)
{
    reply_with_view(call, write_replicas);
}

/* ---- keys ---- */

void
cluster_keyslot(struct cmd_call *call)
{
    if (cluster_is_enabled(call))
        reply_int(call->reply, slot_of(call->args[2]));
}

struct slot_keys {
    struct reply *reply; /* NULL: only count */
    int64_t count, most;
};

static void
take_key(void *context, const struct object *object)
{
    struct slot_keys *keys = context;

    if (keys->count == keys->most) return;
    keys->count++;
    if (keys->reply != NULL) reply_bulk(keys->reply, object_key(object));
}

bool
cluster_may_lock(struct cmd_call *call)
{
    if (!call->is_in_exec) return true;
    reply_errorf(call->reply,
                 "ERR '%s' is not allowed in a transaction or script",
                 call->spec->name);
    return false;
}

/* Visit the slot that args[2] names. On failure, reply and return false. */
static bool
visit_slot(struct cmd_call *call, struct slot_keys *keys)
{
    enum { STEP_KEYS = 1000 };
    int64_t slot;
    struct store_span span;

    if (!cmd_int_arg(call, 2, &slot)) return false;
    if (slot < 0 || slot >= SLOT_COUNT || keys->most < 0) {
        reply_error(call->reply, keys->reply == NULL
                                     ? "ERR Invalid slot"
                                     : "ERR Invalid slot or number of keys");
        return false;
    }
    if (!cluster_may_lock(call)) return false;
    span = (struct store_span){.cursor = (uint64_t)slot << 32,
                               .end = (uint32_t)slot + 1,
                               .skipped = cluster_foreign_slots(call)};
    do {
        span.cursor = store_scan(call->store, call->client->db, span, STEP_KEYS,
                                 false, call->wall_ms, take_key, keys);
    } while (span.cursor != 0 && span.cursor >> 32 == (uint64_t)slot &&
             keys->count < keys->most);
    return true;
}

void
cluster_countkeysinslot(struct cmd_call *call)
{
    struct slot_keys keys = {.most = INT64_MAX};

    if (cluster_is_enabled(call) && visit_slot(call, &keys))
        reply_int(call->reply, keys.count);
}

void
cluster_getkeysinslot(struct cmd_call *call)
{
    struct slot_keys keys = {.reply = call->reply};
    size_t place = reply_defer(call->reply);

    if (cluster_is_enabled(call) && cmd_int_arg(call, 3, &keys.most) &&
        visit_slot(call, &keys))
        reply_set_array(call->reply, place, keys.count);
}

/* ---- the rest ---- */

void
cluster_help(struct cmd_call *call)
{
    if (cluster_is_enabled(call)) admin_help(call);
}

void
cluster_unsupported(struct cmd_call *call)
{
    if (!cluster_is_enabled(call)) return;
    reply_errorf(call->reply,
                 "ERR '%s' is not supported: the ring assigns slots and fails "
                 "over by itself; manage it with kula-ctl",
                 call->spec->name);
}
