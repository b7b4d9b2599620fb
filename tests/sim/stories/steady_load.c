#include "sim/stories/steady_load.h"

#include "base/memory.h"

#include <stdio.h>

enum { KEYS = 32, DEPTH = 3, RECONNECT_MS = 50, DRAIN_MS = 5000 };

struct steady_client {
    struct steady_load *load;
    struct sim_conn *conn;
    uint32_t node, key_set;
    uint32_t counts[KEYS];
    struct buf expected, got;
};

struct steady_load {
    struct sim *sim;
    struct steady_client clients[SIM_NODES_MAX];
    uint32_t nodes, key_sets, answered, failed;
    bool is_ending, has_scripts;
};

static void send_pipeline(void *context);

static void
send_later(struct steady_client *client, int64_t ms)
{
    struct sim *sim = client->load->sim;

    client->expected.used = client->got.used = 0;
    sim_at(sim, sim_now_ms(sim) + ms, send_pipeline, client);
}

static void
reconnect(struct steady_client *client)
{
    sim_disconnect(client->load->sim, client->conn);
    client->conn = NULL;
    if (client->expected.used > 0) send_later(client, RECONNECT_MS);
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct steady_client *client = context;
    struct buf *got = &client->got, *expected = &client->expected;
    size_t at = got->used;

    (void)conn;
    buf_must_add(got, bytes.data, bytes.size);
    while (at < min_u64(got->used, expected->used) &&
           got->data[at] == expected->data[at])
        at++;
    if (at < got->used) {
        printf("%lld ms, node %u: expected '%.*s', got '%.*s'\n",
               (long long)sim_now_ms(client->load->sim), client->node,
               (int)min_u64(expected->used - at, 12), expected->data + at,
               (int)min_u64(got->used - at, 40), got->data + at);
        client->load->failed++;
        reconnect(client);
    } else if (bytes.size == 0) {
        reconnect(client);
    } else if (got->used == expected->used) {
        client->load->answered++;
        send_later(client, 1);
    }
}

static void
add_commands(struct steady_client *client, uint32_t key, struct buf *out)
{
    uint32_t id = client->key_set * KEYS + key;
    uint32_t count = ++client->counts[key];

    buf_must_printf(out,
                    "INCR c%u\r\nSET l%u x NX\r\nDEL l%u\r\n"
                    "SET v%u %06u\r\nGET v%u\r\nGET l%u\r\n",
                    id, id, id, id, count, id, id);
    buf_must_printf(&client->expected,
                    ":%u\r\n+OK\r\n:1\r\n+OK\r\n$6\r\n%06u\r\n$-1\r\n", count,
                    count);
    if (key % 8 != 0) return;
    buf_must_printf(out, "MSET v%u x l%u x\r\nDEL v%u l%u\r\n", id, id, id, id);
    buf_must_printf(&client->expected, "+OK\r\n:2\r\n");
}

/* Like a job queue's: several collections, in one slot for all clients. */
static void
add_script(struct steady_client *client, struct buf *out)
{
    uint32_t id = client->key_set, count = ++client->counts[0];

    buf_must_printf(out,
                    "EVAL \"redis.call('RPUSH', KEYS[1], ARGV[1]) "
                    "redis.call('ZADD', '{q}done', ARGV[1], KEYS[1]) "
                    "redis.call('SET', KEYS[1] .. ':lock', ARGV[1]) "
                    "redis.call('LTRIM', KEYS[1], -300, -1) "
                    "return redis.call('HINCRBY', KEYS[2], KEYS[1], 1)\" "
                    "2 {q}%u {q}counts %u\r\n",
                    id, count);
    buf_must_printf(&client->expected, ":%u\r\n", count);
}

static bool
connect_client(struct steady_client *client)
{
    struct sim *sim = client->load->sim;

    if (!sim_is_up(sim, client->node) ||
        atomic_load(&node_shared(sim_node(sim, client->node))->is_loading))
        return false;
    client->key_set = client->load->key_sets++;
    memset(client->counts, 0, sizeof(client->counts));
    client->conn =
        sim_connect(sim, client->node, client->key_set % sim_workers(sim),
                    client, NULL, on_bytes);
    return client->conn != NULL;
}

static void
send_pipeline(void *context)
{
    struct steady_client *client = context;
    struct sim *sim = client->load->sim;
    struct buf out = {0};
    uint32_t i;

    if (client->load->is_ending) return;
    if (client->conn == NULL && !connect_client(client)) {
        send_later(client, RECONNECT_MS);
        return;
    }
    for (i = 0; i < DEPTH; i++) {
        if (client->load->has_scripts)
            add_script(client, &out);
        else
            add_commands(client, (uint32_t)rng_below(sim_rng(sim), KEYS), &out);
    }
    sim_send(sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

struct steady_load *
steady_load_new(struct sim *sim, uint32_t nodes)
{
    struct steady_load *load = mem_must_zero(sizeof(*load));
    uint32_t i;

    load->sim = sim;
    load->nodes = nodes;
    for (i = 0; i < nodes; i++) {
        load->clients[i] = (struct steady_client){.load = load, .node = i};
        send_later(&load->clients[i], 0);
    }
    return load;
}

struct steady_load *
steady_load_of_scripts(struct sim *sim, uint32_t nodes)
{
    struct steady_load *load = steady_load_new(sim, nodes);

    load->has_scripts = true;
    return load;
}

uint32_t
steady_load_end(struct steady_load *load)
{
    uint32_t failed, i;

    load->is_ending = true;
    (void)sim_run_for(load->sim, DRAIN_MS);
    ASSERT(load->answered > 0);
    failed = load->failed;
    for (i = 0; i < load->nodes; i++) {
        struct steady_client *client = &load->clients[i];

        failed += client->expected.used > 0;
        if (client->conn != NULL) sim_disconnect(load->sim, client->conn);
        buf_deinit(&client->expected);
        buf_deinit(&client->got);
    }
    mem_free(load);
    return failed;
}
