#include "sim/swarms/message_timers.h"

#include "cluster/replication/host/sets.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    RENEWED = 8, /* the first timers; odd ones are hash fields */
    TIMERS = 48,
    RENEW_MS = 400,
    AFTER_MS = 5000, /* renewals and expiries go on after the freeze */
};

struct timer {
    int64_t ttl_ms, due_ms;
};

struct listener {
    struct sim_conn *conn;
    struct buf in;
    uint32_t events[TIMERS], messages;
};

struct timers {
    struct ordered_world *world;
    uint32_t frozen, home;
    bool is_quiet;  /* nothing expires before the freeze */
    bool has_doubt; /* a primary may have stepped down amid an expiry */
    uint64_t elections;
    struct timer all[TIMERS];
    struct listener listeners[ORDERED_NODES_MAX];
};

static uint32_t
roll(const struct timers *timers, int64_t below)
{
    return (uint32_t)rng_below(sim_rng(timers->world->sim), (uint64_t)below);
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct listener *listener = context;
    size_t size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&listener->in, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&listener->in))) > 0) {
        char text[200];
        const char *key;

        (void)snprintf(text, sizeof(text), "%.*s", (int)size,
                       listener->in.data);
        listener->in.used -= size;
        memmove(listener->in.data, listener->in.data + size, listener->in.used);
        listener->messages += strstr(text, "\nwoken\r") != NULL;
        key = strstr(text, "\ntimer");
        if (key != NULL)
            listener->events[strtoul(key + strlen("\ntimer"), NULL, 10)]++;
    }
}

static void
open_and_send(struct timers *timers, struct listener *client, uint32_t node,
              const char *line)
{
    struct sim *sim = timers->world->sim;
    struct buf out = {0};

    client->conn = sim_connect(sim, node, roll(timers, sim_workers(sim)),
                               client, NULL, on_bytes);
    ASSERT(client->conn != NULL);
    buf_must_printf(&out, "%s\n", line);
    sim_to_arrays(&out);
    sim_send(sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void
close_client(struct timers *timers, struct listener *client)
{
    sim_disconnect(timers->world->sim, client->conn);
    buf_deinit(&client->in);
}

static bool
is_field(uint32_t i)
{
    return i % 2 == 1;
}

/* Return false if the timer no longer exists. */
static bool
set_ttl(struct timers *timers, uint32_t i, int64_t ttl_ms)
{
    char line[80];

    (void)snprintf(line, sizeof(line), "%sPEXPIRE timer%u %lld%s",
                   is_field(i) ? "H" : "", i, (long long)ttl_ms,
                   is_field(i) ? " FIELDS 1 f" : "");
    timers->all[i].due_ms = sim_now_ms(timers->world->sim) + ttl_ms;
    return strstr(sim_call(timers->world->sim, timers->home, line), ":1\r") !=
           NULL;
}

static uint64_t
count_elections(const struct ordered_world *world)
{
    uint64_t count = 0;

    for (uint32_t node = 0; node < world->nodes; node++)
        count += sets_status(sim_sets(world->sim, node))->elections;
    return count;
}

static void
renew_until(struct timers *timers, int64_t end_ms)
{
    struct sim *sim = timers->world->sim;

    while (sim_now_ms(sim) < end_ms) {
        int64_t began_ms = sim_now_ms(sim), next_ms = began_ms + RENEW_MS;
        uint64_t before = timers->elections;

        for (uint32_t i = 0; i < RENEWED; i++)
            (void)set_ttl(timers, i, timers->all[i].ttl_ms);
        (void)sim_run(sim, next_ms < end_ms ? next_ms : end_ms);
        timers->elections = count_elections(timers->world);
        for (uint32_t i = 0; i < TIMERS && timers->elections != before; i++) {
            timers->has_doubt |= timers->all[i].due_ms > began_ms - 1000 &&
                                 timers->all[i].due_ms < sim_now_ms(sim);
        }
    }
}

static void
create_all(struct timers *timers, int64_t freeze_at_ms, int64_t freeze_ms)
{
    struct sim *sim = timers->world->sim;

    for (uint32_t i = 0; i < TIMERS; i++) {
        char line[80];

        /* Some hashes outlive their field. */
        (void)snprintf(line, sizeof(line), "HSET timer%u f v%s", i,
                       i % 4 == 1 ? " g v" : "");
        if (i % 4 == 0) (void)snprintf(line, sizeof(line), "SET timer%u v", i);
        (void)sim_call(sim, timers->home, line);
    }
    for (uint32_t i = 0; i < TIMERS; i++) {
        int64_t due_ms =
            freeze_at_ms + 100 + roll(timers, freeze_ms + AFTER_MS / 2);

        if (!timers->is_quiet && i % 3 == 0)
            due_ms = freeze_at_ms - roll(timers, 900);
        timers->all[i].ttl_ms =
            i < RENEWED ? 2000 + roll(timers, 2000) : due_ms - sim_now_ms(sim);
        (void)set_ttl(timers, i, timers->all[i].ttl_ms);
    }
}

static void
check_timer(struct timers *timers, uint32_t i, struct timer_counts *counts)
{
    bool exists = i < RENEWED && set_ttl(timers, i, INT32_MAX);

    counts->renewed += exists;
    counts->expired += !exists;
    for (uint32_t node = 0; node < timers->world->nodes; node++) {
        const struct listener *listener = &timers->listeners[node];
        bool is_owed = i >= RENEWED && !sim_is_closed(listener->conn);

        if (listener->events[i] > !exists || listener->events[i] < is_owed)
            ordered_fail(
                timers->world,
                "timer %u %s, and node %u reports that it has expired %u times",
                i, exists ? "exists" : "is gone", node, listener->events[i]);
    }
}

static void
check_listener(const struct timers *timers, uint32_t node)
{
    const struct listener *listener = &timers->listeners[node];

    if (!sim_is_closed(listener->conn)) {
        if (listener->messages != 1)
            ordered_fail(timers->world,
                         "node %u gets the frozen node's message %u times",
                         node, listener->messages);
    } else if (timers->is_quiet && !timers->has_doubt &&
               node != timers->frozen) {
        ordered_fail(
            timers->world,
            "node %u closes its subscriber after the freeze of node %u", node,
            timers->frozen);
    }
}

static void
choose_nodes(struct timers *timers)
{
    const struct ordered_world *world = timers->world;

    timers->frozen = roll(timers, world->nodes);
    for (uint32_t node = 0, is_any = roll(timers, 4) == 0;
         node < world->nodes && !is_any; node++) {
        if (ordered_number(world, node) ==
            sets_primary(sim_sets(world->sim, 0), 0))
            timers->frozen = node;
    }
    timers->home =
        (timers->frozen + 1 + roll(timers, world->nodes - 1)) % world->nodes;
}

void
message_timers_run(struct ordered_world *world, struct timer_counts *counts)
{
    struct timers timers = {.world = world,
                            .elections = count_elections(world)};
    struct sim *sim = world->sim;
    struct listener publisher = {0};
    int64_t freeze_ms =
        1000 + roll(&timers, roll(&timers, 3) == 0 ? 4000 : 39001);
    int64_t freeze_at_ms;

    timers.is_quiet = roll(&timers, 2) == 0;
    choose_nodes(&timers);
    for (uint32_t from = 0; from < world->nodes; from++) {
        for (uint32_t to = 0; to < world->nodes; to++)
            sim_slow(sim, from, to, world->ring.net_delay_ms);
    }
    (void)sim_call(sim, 0, "CONFIG SET notify-keyspace-events Exh");
    for (uint32_t node = 0; node < world->nodes; node++)
        open_and_send(
            &timers, &timers.listeners[node], node,
            "SUBSCRIBE room __keyevent@0__:expired __keyevent@0__:hexpired");
    (void)sim_run_for(sim, 1000);
    freeze_at_ms = sim_now_ms(sim) + 6000 + roll(&timers, 250);
    create_all(&timers, freeze_at_ms, freeze_ms);
    renew_until(&timers, freeze_at_ms);
    open_and_send(&timers, &publisher, timers.frozen, "PING");
    sim_pause(sim, timers.frozen, sim_now_ms(sim) + freeze_ms);
    sim_send(sim, publisher.conn, BYTES_LIT("PUBLISH room woken\r\n"));
    renew_until(&timers, sim_now_ms(sim) + freeze_ms + AFTER_MS);
    for (uint32_t i = 0; i < TIMERS; i++)
        check_timer(&timers, i, counts);
    for (uint32_t node = 0; node < world->nodes; node++) {
        check_listener(&timers, node);
        close_client(&timers, &timers.listeners[node]);
    }
    close_client(&timers, &publisher);
}
