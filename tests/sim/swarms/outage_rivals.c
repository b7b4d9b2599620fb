/*
 * A write's value is its index in the history. Odd keys are hashes.
 */
#include "sim/swarms/outage_rivals.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    THINK_MS = 200,
    NEW_KEY_MS = 200,
    OPEN_KEYS = 20,
    REQUESTS_MAX = 8192,
    DRAIN_MS = 2000,
};

enum kind { WRITE, DELETE, LOCK, KINDS };

struct attempt {
    enum kind kind;
    uint32_t key;
    bool is_refused;
    int64_t sent_ms, done_ms; /* INT64_MAX: not acknowledged */
};

struct rival {
    struct outage_rivals *all;
    struct sim_conn *conn;
    struct attempt *waiting;
    struct buf in;
};

struct outage_rivals {
    struct ordered_world *world;
    int64_t start_ms;
    bool is_ending;
    uint32_t count, keys;
    struct rival each[ORDERED_NODES_MAX];
    struct attempt history[REQUESTS_MAX];
};

static void
send_request(struct rival *rival)
{
    static const char *const verbs[KINDS][2] = {{"SET page", "HSET page"},
                                                {"DEL page", "HDEL page"},
                                                {"SET mutex", "HSETNX mutex"}};
    struct outage_rivals *all = rival->all;
    struct sim *sim = all->world->sim;
    enum kind kind = (enum kind)rng_below(sim_rng(sim), KINDS);
    struct buf out = {0};
    uint32_t key;

    all->keys =
        OPEN_KEYS + (uint32_t)((sim_now_ms(sim) - all->start_ms) / NEW_KEY_MS);
    key = all->keys - 1 - (uint32_t)rng_below(sim_rng(sim), OPEN_KEYS);
    buf_must_printf(&out, "%s%u%s", verbs[kind][key % 2], key,
                    key % 2 ? " field" : "");
    if (kind != DELETE) buf_must_printf(&out, " %u", all->count);
    buf_must_printf(&out, "%s\r\n", kind == LOCK && key % 2 == 0 ? " NX" : "");
    rival->waiting = &all->history[all->count++];
    *rival->waiting =
        (struct attempt){kind, key, false, sim_now_ms(sim), INT64_MAX};
    sim_to_arrays(&out);
    sim_send(sim, rival->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void
think(void *context)
{
    struct rival *rival = context;
    struct sim *sim = rival->all->world->sim;

    if (rival->all->is_ending || rival->all->count == REQUESTS_MAX) return;
    if (rival->waiting == NULL) send_request(rival);
    sim_at(sim,
           sim_now_ms(sim) + 1 + (int64_t)rng_below(sim_rng(sim), THINK_MS),
           think, rival);
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct rival *rival = context;
    struct attempt *attempt = rival->waiting;
    const char *reply;

    (void)conn;
    if (bytes.size == 0) {
        ordered_fail(rival->all->world, "a rival lost its connection");
        return;
    }
    buf_must_add(&rival->in, bytes.data, bytes.size);
    if (sim_reply_size(buf_bytes(&rival->in)) == 0) return;
    reply = rival->in.data;
    if (reply[0] == '-')
        attempt->is_refused = strncmp(reply, "-UNCERTAIN", 10) != 0;
    else if (attempt->kind != LOCK || reply[0] == '+' || reply[1] == '1')
        attempt->done_ms = sim_now_ms(rival->all->world->sim);
    rival->in.used = 0;
    rival->waiting = NULL;
}

struct outage_rivals *
outage_rivals_start(struct ordered_world *world)
{
    struct outage_rivals *all = mem_must_zero(sizeof(*all));

    all->world = world;
    all->start_ms = sim_now_ms(world->sim);
    for (uint32_t node = 0; node < world->nodes; node++) {
        struct rival *rival = &all->each[node];

        rival->all = all;
        rival->conn = sim_connect(world->sim, node, 0, rival, NULL, on_bytes);
        sim_at(world->sim, all->start_ms + 1, think, rival);
    }
    return all;
}

/* Return the key's final value, or -1 if it is absent. */
static long
read_key(struct ordered_world *world, uint32_t key)
{
    const char *reply;
    char line[32];

    (void)snprintf(line, sizeof(line),
                   key % 2 ? "HGET page%u field" : "GET page%u", key);
    reply = sim_call(world->sim, key % world->nodes, line);
    if (reply[0] != '$') ordered_fail(world, "%s got '%.60s'", line, reply);
    if (reply[0] != '$' || reply[1] == '-') return -1;
    return strtol(strchr(reply, '\n') + 1, NULL, 10);
}

static void
check_key(const struct outage_rivals *all, uint32_t key)
{
    long value = read_key(all->world, key);
    int64_t shown_ms = value < 0 ? 0 : -1, last_ms = 0;
    uint32_t grants = 0;

    for (uint32_t i = 0; i < all->count; i++) {
        const struct attempt *attempt = &all->history[i];

        if (attempt->key != key || attempt->is_refused) continue;
        if (attempt->kind == LOCK) {
            grants += attempt->done_ms != INT64_MAX;
            continue;
        }
        if (attempt->done_ms != INT64_MAX) last_ms = attempt->sent_ms;
        if ((attempt->kind == DELETE ? value < 0 : value == i) &&
            attempt->done_ms > shown_ms)
            shown_ms = attempt->done_ms;
    }
    if (grants > 1) ordered_fail(all->world, "mutex%u was granted twice", key);
    if (shown_ms < last_ms)
        ordered_fail(all->world,
                     "page%u has a %s of %lld ms, despite a change at %lld ms",
                     key, value < 0 ? "deletion" : "write", (long long)shown_ms,
                     (long long)last_ms);
}

void
outage_rivals_end(struct outage_rivals *all)
{
    struct ordered_world *world = all->world;

    all->is_ending = true;
    (void)sim_run_for(world->sim, DRAIN_MS);
    for (uint32_t node = 0; node < world->nodes; node++) {
        if (all->each[node].waiting != NULL)
            ordered_fail(world, "the rival at node %u has no reply", node);
        sim_disconnect(world->sim, all->each[node].conn);
        buf_deinit(&all->each[node].in);
    }
    for (uint32_t key = 0; key < all->keys; key++)
        check_key(all, key);
    mem_free(all);
}
