/*
 * Joins and leaves while clients use queues that are being evicted.
 */
#include "sim/stories/story.h"

#include "base/memory.h"
#include "sim/inside.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CLIENTS = 5, /* one on each node */
    QUEUES = 100,
    DEPTH = 100,
    JOBS_MAX = 1 << 20,
    STALL_MS = 30,
    EVICT_BYTES = 2000,
};

struct queue_client {
    struct queue_load *load;
    struct sim_conn *conn;
    struct buf got;
    uint32_t awaited;
};

struct queue_load {
    struct sim *sim;
    struct queue_client clients[CLIENTS];
    uint8_t pops[JOBS_MAX]; /* by job number */
    uint32_t jobs, popped, failed;
    bool is_ending;
};

static void
send_jobs(void *context)
{
    struct queue_client *client = context;
    struct queue_load *load = client->load;
    struct rng *rng = sim_rng(load->sim);
    struct buf out = {0};

    if (load->is_ending) return;
    cr_assert(load->jobs + DEPTH < JOBS_MAX);
    for (; client->awaited < DEPTH; client->awaited++) {
        uint32_t queue = (uint32_t)rng_below(rng, QUEUES);

        if (rng_below(rng, 2) == 0)
            buf_must_printf(&out, "RPUSH q%u %u\r\n", queue, load->jobs++);
        else
            buf_must_printf(&out, "LPOP q%u\r\n", queue);
    }
    sim_send(load->sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* A job may be evicted, but must not be popped twice. */
static void
check_reply(struct queue_load *load, const char *reply, size_t size)
{
    bool is_wrong = reply[0] == '-';

    if (reply[0] == '$' && reply[1] != '-') {
        is_wrong = load->pops[atoi(strchr(reply, '\n') + 1)]++ > 0;
        load->popped++;
    }
    if (is_wrong && load->failed++ == 0)
        printf("%lld ms: %.*s", (long long)sim_now_ms(load->sim), (int)size,
               reply);
}

static void
on_replies(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct queue_client *client = context;
    struct sim *sim = client->load->sim;
    size_t at = 0, size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->got, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_rest(&client->got, at))) > 0) {
        check_reply(client->load, client->got.data + at, size);
        at += size;
        if (--client->awaited == 0)
            sim_at(sim, sim_now_ms(sim) + 1, send_jobs, client);
    }
    client->got.used -= at;
    memmove(client->got.data, client->got.data + at, client->got.used);
}

static struct queue_load *
queue_load_new(struct sim *sim)
{
    struct queue_load *load = mem_must_zero(sizeof(*load));
    uint32_t i;

    load->sim = sim;
    for (i = 0; i < CLIENTS; i++) {
        struct queue_client *client = &load->clients[i];

        client->load = load;
        client->conn = sim_connect(sim, i, i % 2, client, NULL, on_replies);
        send_jobs(client);
    }
    return load;
}

/* Return the number of errors, and of jobs that were popped twice. */
static uint32_t
queue_load_end(struct queue_load *load)
{
    struct sim *sim = load->sim;
    uint32_t failed, i;

    load->is_ending = true;
    (void)sim_run_for(sim, 5000);
    cr_assert(load->popped > 0);
    for (i = 0; i < CLIENTS; i++) {
        cr_assert(load->clients[i].awaited == 0 || sim->nodes[i].is_down);
        sim_disconnect(sim, load->clients[i].conn);
        buf_deinit(&load->clients[i].got);
    }
    failed = load->failed;
    mem_free(load);
    return failed;
}

/* Nodes evict as if they were full, and stall as on a busy host. */
static void
evict_and_stall(struct sim *sim, enum store_policy policy, int64_t ms)
{
    int64_t until_ms = sim_now_ms(sim) + ms;
    struct rng *rng = sim_rng(sim);

    while (sim_now_ms(sim) < until_ms) {
        uint32_t node = (uint32_t)rng_below(rng, CLIENTS);
        struct store *store = sim_store(sim, node);

        if (!sim_is_paused(sim, node) && !sim->nodes[node].is_down) {
            store_limit(store, 0, policy);
            (void)store_evict_bytes(store, EVICT_BYTES, NULL, NULL,
                                    sim_wall_ms(sim, node));
            if (rng_below(rng, 10) == 0)
                sim_pause(sim, node,
                          sim_now_ms(sim) + (int64_t)rng_below(rng, STALL_MS));
        }
        (void)sim_run_for(sim, 1);
    }
}

static void
changes_without_errors(enum store_policy policy, bool is_join)
{
    const char *count = getenv("SIM_SEEDS");
    uint64_t usual = is_full_run() ? 4 : 1;
    uint64_t seeds = count != NULL ? (uint64_t)atoi(count) : usual, seed;

    for (seed = 1; seed <= seeds; seed++) {
        struct sim *sim = ring_with_spares(6, CLIENTS, seed);
        struct queue_load *load = queue_load_new(sim);

        evict_and_stall(sim, policy, 100);
        if (is_join)
            sim_start(sim, 5);
        else
            sim_say(sim, 0, 0, "KULA.TOPOLOGY APPLY LEAVE node4:6379\r\n");
        evict_and_stall(sim, policy, 2000);
        cr_expect(queue_load_end(load) == 0, "seed %u", (uint32_t)seed);
        is_equal(sim, is_join ? 6 : 4);
        sim_free(sim);
    }
}

FULL_CASE(ring_evict, a_leave_fails_no_write_under_allkeys_random)
{
    changes_without_errors(POLICY_ALLKEYS_RANDOM, false);
}

FULL_CASE(ring_evict, a_leave_fails_no_write_under_allkeys_lru)
{
    changes_without_errors(POLICY_ALLKEYS_LRU, false);
}

FULL_CASE(ring_evict, a_join_fails_no_write_under_allkeys_random)
{
    changes_without_errors(POLICY_ALLKEYS_RANDOM, true);
}
