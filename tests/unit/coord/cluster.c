#include "cluster.h"

#include "command/latency.h"
#include "command/slowlog.h"
#include "resp/parse.h"

#include <stdarg.h>
#include <stdio.h>

enum { ARGS_MAX = 32, LINE_BYTES = 256 };

struct node {
    struct cmd_env env;
    struct cmd_shared shared;
    struct coord *coord;
    struct client client;
    struct reply reply;
    struct link_ring ring;
    struct link links[WORLD_NODES + 1]; /* by the peer's number */
    char key[16];
};

static struct world *world;
static struct node nodes[WORLD_NODES + 1];
static uint32_t node_count;
static cluster_receiver *receive = coord_frame;

/* ---- effects and events ---- */

static struct link *
find_link(void *self, uint32_t number)
{
    struct link *link = &((struct node *)self)->links[number];

    return link->state == LINK_OPEN ? link : NULL;
}

static void
ignore_link(void *self, struct link *link)
{
    (void)self;
    (void)link;
}

static void
ignore_client(void *self, struct client *client)
{
    (void)self;
    (void)client;
}

static void
ignore_items(void *self, struct bytes items, struct hub_route route,
             struct client *sender)
{
    (void)self, (void)items, (void)route, (void)sender;
}

static void
ignore_number(void *self, uint32_t number)
{
    (void)self;
    (void)number;
}

static void
on_open(void *self, struct link *link)
{
    struct node *node = self;

    coord_link_open(node->coord, link, (uint32_t)(link - node->links));
}

static void
on_frame(void *self, struct link *link, const struct frame *frame)
{
    receive(((struct node *)self)->coord, link, frame);
}

static void
on_batch(void *self, struct link *link, const struct frame *parts,
         uint32_t count)
{
    (void)link;
    coord_expect(((struct node *)self)->coord, parts, count);
}

static void
on_ack(void *self, struct link *link)
{
    coord_acked(((struct node *)self)->coord, link);
}

/* ---- the network and the clock ---- */

static bool
carry(uint32_t from, uint32_t to)
{
    struct link_events events = {on_open, on_frame, on_batch, on_ack,
                                 &nodes[to]};
    struct link *out = cluster_link(from, to);
    struct bytes bytes;

    if (out->state == LINK_BROKEN) return false;
    if (out->state == LINK_OPEN)
        link_turn(out, out->copies_taken, world->now_ms, world->wall_ms);
    bytes = link_output(out);
    if (bytes.size == 0) return false;
    link_input(cluster_link(to, from), &events, bytes, world->now_ms,
               world->wall_ms);
    link_sent(out, bytes.size);
    coord_turn(nodes[to].coord);
    return true;
}

void
cluster_deliver(uint32_t from, uint32_t to)
{
    cr_assert(carry(from, to), "node %u has nothing for node %u", from, to);
}

void
cluster_deliver_all(void)
{
    bool has_moved = true;
    uint32_t from, to;

    while (has_moved) {
        has_moved = false;
        for (from = 1; from <= node_count; from++) {
            for (to = 1; to <= node_count; to++)
                has_moved |= from != to && carry(from, to);
        }
    }
}

void
cluster_wait(int64_t ms)
{
    uint32_t i;

    for (; ms > 0; ms--) {
        world_run(world, 1);
        for (i = 1; i <= node_count; i++) {
            nodes[i].env.now_ms = world->now_ms;
            nodes[i].env.wall_ms = world->wall_ms;
            coord_turn(nodes[i].coord);
        }
    }
}

void
cluster_run(int64_t ms)
{
    cluster_deliver_all();
    for (; ms > 0; ms--) {
        cluster_wait(1);
        cluster_deliver_all();
    }
}

static void
lose_link(uint32_t at, uint32_t to)
{
    link_break(cluster_link(at, to), NULL);
    coord_link_lost(nodes[at].coord, cluster_link(at, to));
}

void
cluster_break(uint32_t a, uint32_t b)
{
    lose_link(a, b);
    lose_link(b, a);
}

static void
start_link(uint32_t at, uint32_t to)
{
    static const uint8_t nonce[LINK_NONCE_BYTES] = {1};
    struct link *link = cluster_link(at, to);

    link_init(link, &nodes[at].ring, at < to, NULL, nonce, world->now_ms);
    if (at < to) link_start(link, world->now_ms, world->wall_ms);
}

void
cluster_reconnect(uint32_t a, uint32_t b)
{
    cluster_break(a, b);
    link_deinit(cluster_link(a, b));
    link_deinit(cluster_link(b, a));
    start_link(a, b);
    start_link(b, a);
}

void
cluster_set_receiver(cluster_receiver *receiver)
{
    receive = receiver;
}

/* ---- setting up ---- */

static void
start_node(uint32_t number)
{
    struct node *node = &nodes[number];
    struct coord_config config = {
        .replica = world->nodes[number].replica,
        .env = &node->env,
        .effects = {find_link, ignore_link, ignore_client, ignore_number,
                    ignore_items, NULL, node},
    };
    uint32_t i;

    memset(node, 0, sizeof(*node));
    node->shared.store = world->nodes[number].store;
    node->shared.settings = settings_new();
    node->shared.slowlog = slowlog_new();
    node->shared.latency = latency_new();
    node->shared.envs = &node->env;
    node->shared.worker_count = 1;
    leases_init(&node->shared.leases, node->shared.store);
    cmd_env_init(&node->env, &node->shared, 0);
    node->coord = coord_new(&config);
    coord_set_active(node->coord, true);
    client_init(&node->client, 1, 0);
    node->client.flags |= CLIENT_AUTHENTICATED;
    reply_init(&node->reply);
    node->client.proto = node->reply.proto = 2;
    node->ring = (struct link_ring){.name = "test", .replicas = "3"};
    node->ring.self.bytes[0] = (uint8_t)number;
    for (i = 1; i <= node_count; i++)
        start_link(number, i);
}

void
cluster_begin(uint32_t count)
{
    uint32_t held = 0, i;

    cmd_table_init();
    node_count = count;
    world = world_new(count, 3, 2, 2);
    world_map(world, true);
    world_run(world, 300);
    for (i = 1; i <= count; i++) {
        held += world_tenures(world, i, TENURE_HELD);
        start_node(i);
    }
    cr_assert(eq(u32, held, WORLD_SLOTS));
    cluster_wait(1);
    cluster_deliver_all();
}

static void
stop_node(struct node *node)
{
    uint32_t i;

    node->env.router->forget(node->coord, &node->client);
    for (i = 1; i <= node_count; i++)
        lose_link((uint32_t)(node - nodes), i);
    coord_free(node->coord);
    for (i = 1; i <= node_count; i++)
        link_deinit(&node->links[i]);
    reply_deinit(&node->reply);
    client_deinit(&node->client);
    cmd_env_deinit(&node->env);
    leases_deinit(&node->shared.leases);
    slowlog_free(node->shared.slowlog);
    latency_free(node->shared.latency);
    settings_free(node->shared.settings);
}

void
cluster_end(void)
{
    uint32_t i;

    for (i = 1; i <= node_count; i++)
        stop_node(&nodes[i]);
    world_free(world);
}

struct world *
cluster_world(void)
{
    return world;
}

struct coord *
cluster_coord(uint32_t at)
{
    return nodes[at].coord;
}

struct link *
cluster_link(uint32_t at, uint32_t to)
{
    return &nodes[at].links[to];
}

struct client *
cluster_client(uint32_t at)
{
    return &nodes[at].client;
}

/* ---- the clients ---- */

const char *
cluster_key(uint32_t primary)
{
    char *key = nodes[primary].key;
    uint32_t i = 0;

    while (key[0] == '\0' || world_list(world, key)->owners[0] != primary)
        (void)snprintf(key, sizeof(nodes->key), "k%u", i++);
    return key;
}

struct op *
cluster_send(uint32_t at, const char *format, ...)
{
    struct node *node = &nodes[at];
    char line[LINE_BYTES], text[LINE_BYTES];
    struct bytes args[ARGS_MAX];
    struct cmd_call call = {.env = &node->env,
                            .client = &node->client,
                            .args = args,
                            .reply = &node->reply,
                            .store = node->shared.store,
                            .wall_ms = world->wall_ms};
    size_t start = node->reply.out.used;
    va_list values;

    va_start(values, format);
    (void)vsnprintf(line, sizeof(line), format, values);
    va_end(values);
    call.arg_count =
        (uint32_t)resp_split_line(bytes_str(line), text, args, ARGS_MAX);
    call.spec = cmd_find(args, call.arg_count);
    cmd_run(&call, false);
    if (call.is_taken) return node->client.last_op;
    if (node->client.ops != NULL) { /* as a session does */
        node->env.router->behind(node->coord, &node->client,
                                 buf_rest(&node->reply.out, start));
        node->reply.out.used = start;
    }
    return NULL;
}

const char *
cluster_replies(uint32_t at)
{
    static char shown[LINE_BYTES];
    struct node *node = &nodes[at];
    struct buf *out = &node->reply.out;
    size_t used = 0, i;

    (void)node->env.router->collect(node->coord, &node->client, out, SIZE_MAX);
    cr_assert(lt(sz, out->used, sizeof(shown)));
    for (i = 0; i + 2 < out->used; i++) {
        if (out->data[i] != '\r')
            shown[used++] = out->data[i] == '\n' ? ' ' : out->data[i];
    }
    shown[used] = '\0';
    out->used = 0;
    return shown;
}
