/*
 * MOVED is only an optimisation here, so a command is served whenever a
 * redirection could do harm: its keys have several slots, or the connection has
 * a transaction or watched keys. ASK, TRYAGAIN and CROSSSLOT are never needed.
 */
#include "command/server/cluster.h"

#include "base/memory.h"
#include "command/server/admin.h"
#include "command/server/cluster_compat.h"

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
    struct bytes route = client_route(call->client, node->host);
    struct host host = {""};

    memcpy(host.text, route.data, route.size);
    return host;
}

static const char *
id_of(const struct cmd_call *call, const struct shard_node *node)
{
    return node->id[0] != '\0' ? node->id : call->env->shared->facts.run_id;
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
write_moved(const struct cmd_call *call, uint32_t slot, bool is_reload,
            char error[CLUSTER_MOVED_ROOM])
{
    struct shards *shards = call->env->shared->shards;
    struct shard_node target, self;
    struct host host;

    lock_take(&shards->lock);
    target = *master_of(&shards->table, slot);
    self = shards->table.nodes[0];
    lock_drop(&shards->lock);
    host = host_of(call, &self);
    if (is_reload && cluster_compat_alias(host.text)) {
        target = self;
    } else if (target.number == SHARD_SELF) {
        return false;
    } else {
        host = host_of(call, &target);
    }
    (void)snprintf(error, CLUSTER_MOVED_ROOM, "MOVED %u %s:%u", slot, host.text,
                   target.port);
    return true;
}

bool
cluster_redirects(struct cmd_call *call, char error[CLUSTER_MOVED_ROOM])
{
    struct shards *shards = call->env->shared->shards;
    uint32_t flags = call->client->flags, slot;

    call->client->flags &= ~(uint32_t)CLIENT_ASKING;
    cluster_compat_note(call);
    if (call->spec->key_shape == CMD_KEYS_NONE) return false;
    if (!atomic_load_explicit(&shards->is_used, memory_order_relaxed))
        atomic_store(&shards->is_used, true);
    if ((flags & (CLIENT_ASKING | CLIENT_MULTI)) ||
        call->client->watched_count > 0)
        return false;
    slot = slot_of_call(call);
    if (slot == NO_SLOT ||
        !settings_int(call->env->shared->settings, SETTING_CLUSTER_REDIRECTS))
        return false;
    /* It takes the owners of any of a master's slots for replicas of all. */
    if (call->client->redirects.is_at_replica &&
        !(call->spec->flags & CMD_WRITE))
        return false;
    if ((flags & CLIENT_READONLY) && (call->spec->flags & CMD_READONLY) &&
        shards_has(shards->owned, slot))
        return false;
    if (cluster_compat_reloads(call))
        return write_moved(call, slot, true, error);
    return shards_has(shards->redirected, slot) &&
           cluster_compat_redirects(call, slot) &&
           write_moved(call, slot, false, error);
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
    set_flags(call, CLIENT_ASKING, 0);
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
    reply_bulk_str(reply, "availability-zone");
    reply_bulk_str(reply, node->zone);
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

/* The range's replicas are the aliases of its master and of `fallbacks`. */
static void
put_range(struct cmd_call *call, const struct range *range,
          const struct shard_node *const *fallbacks, uint32_t count)
{
    size_t place = reply_defer(call->reply);
    int64_t size = 4;
    uint32_t i;

    reply_int(call->reply, range->first);
    reply_int(call->reply, range->last);
    put_endpoint(call, range->master, false);
    put_endpoint(call, range->master, count > 0);
    for (i = 0; i < count; i++) {
        if (fallbacks[i] == range->master) continue;
        put_endpoint(call, fallbacks[i], true);
        size++;
    }
    reply_set_array(call->reply, place, size);
}

static void
put_replicated_range(struct cmd_call *call, const struct range *range,
                     const struct shard_table *table)
{
    const struct shard_node *master = range->master;

    reply_array(call->reply, 4 + master->replica_count);
    reply_int(call->reply, range->first);
    reply_int(call->reply, range->last);
    put_endpoint(call, master, false);
    put_endpoint(call, master, false);
    for (uint32_t i = 0; i < master->replica_count; i++) {
        struct shard_node replica = *node_of(table, master->replicas[i]);

        replica.port = replica.ordinary_port;
        put_endpoint(call, &replica, false);
    }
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

/* Each master is also named as its own replica. phpredis 5.3 crashes when a
 * master without one redirects it to a new node.
 *
 * phpredis takes a master's replicas from its first range. When the master is
 * lost, it tries the others in the order of this reply, so that range has the
 * aliases of the first ones. See cluster_compat.c. */
static void
write_slots(struct cmd_call *call, struct topology_view *view)
{
    const struct shard_node *fallbacks[FALLBACK_NODES] = {NULL};
    bool *is_listed = mem_must_zero(view->table.node_count * sizeof(bool));
    bool has_replicas = cluster_compat_lists_replicas(call);
    uint32_t count = 0, i;

    if (cluster_compat_lists_aliases(call))
        count = find_fallbacks(view, fallbacks);
    reply_array(call->reply, view->range_count);
    for (i = 0; i < view->range_count; i++) {
        const struct range *range = &view->ranges[i];
        ptrdiff_t master = range->master - view->table.nodes;

        if (has_replicas)
            put_replicated_range(call, range, &view->table);
        else
            put_range(call, range, fallbacks, is_listed[master] ? 0 : count);
        is_listed[master] = true;
    }
    mem_free(is_listed);
}

static void
put_text(struct reply *reply, const char *name, const char *text)
{
    reply_bulk_str(reply, name);
    reply_bulk_str(reply, text);
}

static void
put_shard_node(struct cmd_call *call, const struct shard_node *node)
{
    bool is_tls = settings_int(call->env->shared->settings, SETTING_TLS_PORT);
    struct host host = host_of(call, node);
    struct reply *reply = call->reply;

    reply_map(reply, 7 + (node->zone[0] != '\0'));
    put_text(reply, "id", id_of(call, node));
    admin_pair_int(reply, is_tls ? "tls-port" : "port", node->port);
    put_text(reply, "ip", host.text);
    put_text(reply, "endpoint", host.text);
    put_text(reply, "role", "master");
    admin_pair_int(reply, "replication-offset", 0);
    put_text(reply, "health", node->is_reachable ? "online" : "fail");
    put_zone(reply, node);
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
        reply_array(reply, 1);
        put_shard_node(call, node);
    }
}

static const char *
flags_of(const struct shard_node *node)
{
    if (node->number == SHARD_SELF) return "myself,master";
    if (node->is_reachable) return "master";
    return node->is_down ? "master,fail" : "master,fail?";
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
        buf_must_printf(&text, "%s %s:%u@%u %s - 0 %" PRId64 " %" PRIu64 " %s",
                        id_of(call, node), host_of(call, node).text, node->port,
                        node->bus_port, flags_of(node),
                        node->is_reachable ? call->wall_ms : 0,
                        view->table.epoch,
                        node->is_reachable ? "connected" : "disconnected");
        for (; at < end; at++) {
            buf_must_printf(&text, " %u", view->ranges[at].first);
            if (view->ranges[at].last > view->ranges[at].first)
                buf_must_printf(&text, "-%u", view->ranges[at].last);
        }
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
    uint32_t size = 1, i;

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
                    is_ok ? 0 : SLOT_COUNT, view->table.node_count, size,
                    view->table.epoch, view->table.epoch);
    reply_verbatim(call->reply, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

static void
write_myid(struct cmd_call *call, struct topology_view *view)
{
    reply_bulk_str(call->reply, id_of(call, &view->table.nodes[0]));
}

static void
write_replicas(struct cmd_call *call, struct topology_view *view)
{
    uint32_t i;

    for (i = 0; i < view->table.node_count; i++) {
        if (bytes_equal(call->args[2],
                        bytes_str(id_of(call, &view->table.nodes[i])))) {
            reply_array(call->reply, 0);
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
