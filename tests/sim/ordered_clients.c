/*
 * ordered_clients.c - pipelining clients, and the oracles for their replies.
 *
 *   shared counters  linearizable; no value is returned twice; exact at the end
 *   a shared queue   no job is popped twice or lost
 *   own keys         every reply is known in advance, so a command that is
 *                    reordered or repeated shows
 *   expiring keys    only make entries, for the comparison of the copies
 */
#include "base/memory.h"
#include "sim/ordered_world.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CLIENTS = 14,
    COUNTERS = ORDERED_COUNTERS,
    MIXED_MAX = 8, /* commands of any kind in a pipeline */
    RUN_MAX = 7,
    PIPELINE_MAX = MIXED_MAX + 2 * RUN_MAX,
    OWN_STRINGS = 8,
    VALUES_MAX = 1 << 18,
    THINK_MS = 90,
};

enum kind {
    KIND_INCR,
    KIND_GET,
    KIND_PUSH,
    KIND_POP,
    KIND_OWN,      /* the reply is `expected` */
    KIND_SPANNING, /* likewise, in a transaction across sets */
    KIND_OTHER,
};

struct command {
    enum kind kind;
    uint32_t counter;
    int64_t expected; /* for a counter: the highest value known when sent */
};

struct caller {
    struct ordered_clients *all;
    uint32_t id, node;
    struct sim_conn *conn;
    struct buf in;
    struct command sent[PIPELINE_MAX];
    uint32_t count, answered;
    int64_t sent_ms;
    bool is_excused; /* its node was disturbed during this pipeline */
    bool has_failed; /* so its own keys are unknown */
    uint32_t keys;   /* names its own keys */
    int64_t length, total, value;
    int64_t last[COUNTERS]; /* that it was told */
};

struct counter {
    int64_t highest;
    uint64_t done, unknown;
    bool seen[VALUES_MAX];
};

struct ordered_clients {
    struct ordered_world *world;
    bool is_ending;
    struct caller clients[CLIENTS];
    struct counter counters[COUNTERS];
    uint32_t jobs, unknown_pops;
    struct {
        bool is_pushed, is_popped;
    } job[VALUES_MAX];
};

#define ADD_SCRIPT                                                             \
    "\"redis.call('hset', KEYS[2], 'f' .. ARGV[1] % 200, string.rep('v', "     \
    "40)) return redis.call('incr', KEYS[1])\""
#define SPANNING_SCRIPT                                                        \
    "\"redis.call('incr', ARGV[1]) return redis.call('incr', KEYS[1])\""

/* ---- Commands ---- */

static struct command
write_own(struct caller *client, struct buf *out, uint64_t choice)
{
    uint32_t name = client->keys * CLIENTS + client->id;

    switch (choice % 10) {
    case 0:
    case 1:
        buf_must_printf(out, "RPUSH list%u x\r\n", name);
        return (struct command){KIND_OWN, 0, ++client->length};
    case 2:
        buf_must_printf(out, "LLEN list%u\r\n", name);
        return (struct command){KIND_OWN, 0, client->length};
    case 3:
    case 4:
        buf_must_printf(out, "EVAL %s 2 {%u}n {%u}h %lld\r\n", ADD_SCRIPT, name,
                        name, (long long)client->total);
        return (struct command){KIND_OWN, 0, ++client->total};
    case 5:
        if (choice / 10 % 4 > 0) break;
        buf_must_printf(out, "EVAL %s 1 {%u}n other%u\r\n", SPANNING_SCRIPT,
                        name, name);
        return (struct command){KIND_SPANNING, 0, ++client->total};
    case 6:
        client->value++;
        buf_must_printf(out, "MSET");
        for (uint32_t i = 0; i < OWN_STRINGS; i++)
            buf_must_printf(out, " s%u:%u %lld", name, i,
                            (long long)client->value);
        buf_must_printf(out, "\r\n");
        return (struct command){KIND_OWN, 0, 0};
    case 7:
        buf_must_printf(out, "GET s%u:%u\r\n", name,
                        (unsigned)(choice / 10 % OWN_STRINGS));
        return (struct command){KIND_OWN, 0, client->value};
    default: break;
    }
    buf_must_printf(out, "INCR {%u}n\r\n", name);
    return (struct command){KIND_OWN, 0, ++client->total};
}

static void
write_other(struct buf *out, uint64_t choice)
{
    unsigned key = (unsigned)(choice / 8 % 6),
             ms = 1 + (unsigned)(choice / 64 % 1500);

    switch (choice % 8) {
    case 0: buf_must_printf(out, "SET s%u v PX %u\r\n", key, ms); break;
    case 1: buf_must_printf(out, "PERSIST s%u\r\n", key); break;
    case 2: buf_must_printf(out, "DEL s%u h%u\r\n", key, ms % 6); break;
    case 3: buf_must_printf(out, "PEXPIRE h%u %u\r\n", key, ms); break;
    case 4: buf_must_printf(out, "MSET s%u a s%u b\r\n", key, ms % 6); break;
    case 5: buf_must_printf(out, "HDEL h%u f%u\r\n", key, ms % 30); break;
    default: buf_must_printf(out, "HSET h%u f%u %080u\r\n", key, ms % 30, ms);
    }
}

static struct command
write_command(struct caller *client, struct buf *out, uint64_t choice)
{
    struct ordered_clients *all = client->all;
    uint32_t counter = (uint32_t)(choice / 16 % COUNTERS);
    int64_t highest = all->counters[counter].highest;

    switch (choice % 12) {
    case 0:
    case 1:
        buf_must_printf(out, "INCR counter%u\r\n", counter);
        return (struct command){KIND_INCR, counter, highest};
    case 2:
    case 3:
        buf_must_printf(out, "GET counter%u\r\n", counter);
        return (struct command){KIND_GET, counter, highest};
    case 4:
        buf_must_printf(out, "LPUSH queue %u\r\n", ++all->jobs);
        return (struct command){KIND_PUSH, 0, all->jobs};
    case 5:
        buf_must_printf(out, choice / 16 % 4 ? "RPOP queue\r\n"
                                             : "BRPOP queue 0.2\r\n");
        return (struct command){.kind = KIND_POP};
    case 6:
    case 7:
        write_other(out, choice / 16);
        return (struct command){.kind = KIND_OTHER};
    default: return write_own(client, out, choice / 16);
    }
}

/* Draw a choice that gives a simple write, or a simple read, of one key. */
static uint64_t
draw_simple(struct rng *rng, bool is_write)
{
    for (;;) {
        uint64_t choice = rng_next(rng), kind = choice % 12,
                 own = choice / 16 % 10;

        if (is_write
                ? kind < 2 || kind == 4 || (kind == 6 && choice / 16 % 8 < 2) ||
                      (kind >= 8 && (own < 2 || own >= 8))
                : kind == 2 || (kind >= 8 && (own == 2 || own == 7)))
            return choice;
    }
}

/* Add commands that can share a batch. With many sets, that takes one key. */
static void
write_run(struct caller *client, struct buf *out)
{
    struct rng *rng = sim_rng(client->all->world->sim);
    bool is_write = rng_below(rng, 2), has_one_key = rng_below(rng, 2);
    uint64_t choice = draw_simple(rng, is_write);

    for (uint64_t left = RUN_MAX - rng_below(rng, 4); left > 0; left--) {
        client->sent[client->count++] = write_command(client, out, choice);
        if (!has_one_key) choice = draw_simple(rng, is_write);
    }
}

/* ---- Replies ---- */

/* The last line of a reply as a number; 0 for nil. */
static int64_t
number_in(struct bytes reply)
{
    size_t at = reply.size - 2;

    while (at > 0 && reply.data[at - 1] != '\n')
        at--;
    if (reply.data[at] == '$' || reply.data[at] == '*') return 0;
    return strtoll(reply.data + at + (reply.data[at] == ':'), NULL, 10);
}

static void
take_job(struct ordered_clients *all, int64_t job)
{
    if (job <= 0 || job > all->jobs || all->job[job].is_popped) {
        ordered_fail(all->world, "job %lld was popped again", (long long)job);
    } else {
        all->job[job].is_popped = true;
    }
}

static void
take_count(struct caller *client, const struct command *command, int64_t value)
{
    struct ordered_clients *all = client->all;
    int64_t least = (int64_t)max_u64((uint64_t)command->expected,
                                     (uint64_t)client->last[command->counter]);
    struct counter *counter = &all->counters[command->counter];
    bool is_incr = command->kind == KIND_INCR;

    if (value < least + is_incr || value >= VALUES_MAX ||
        (is_incr && counter->seen[value])) {
        ordered_fail(all->world, "%s counter%u returned %lld after %lld",
                     is_incr ? "INCR" : "GET", command->counter,
                     (long long)value, (long long)least);
        return;
    }
    client->last[command->counter] = value;
    counter->seen[value] |= is_incr;
    counter->done += is_incr;
    if (value > counter->highest) counter->highest = value;
}

static void
take_unknown(struct caller *client, const struct command *command)
{
    client->all->counters[command->counter].unknown +=
        command->kind == KIND_INCR;
    client->all->unknown_pops += command->kind == KIND_POP;
    client->has_failed = true;
}

static void
take_error(struct caller *client, const struct command *command,
           struct bytes reply)
{
    struct ordered_world *world = client->all->world;
    bool is_uncertain = strncmp(reply.data, "-UNCERTAIN", 10) == 0;
    bool is_refusal =
        strncmp(reply.data, "-NOQUORUM", 9) == 0 ||
        strncmp(reply.data, "-LOADING", 8) == 0 ||
        strncmp(reply.data, "-BUSY", 5) == 0 ||
        (world->log != NULL && strncmp(reply.data, "-MISCONF", 8) == 0);

    world->errors++;
    client->has_failed = true;
    if (is_uncertain) take_unknown(client, command);
    if (!(is_uncertain || is_refusal) || !client->is_excused)
        ordered_fail(world, "a command of kind %d at node %u got %.*s",
                     command->kind, client->node, (int)reply.size - 2,
                     reply.data);
}

static void
take_reply(struct caller *client, const struct command *command,
           struct bytes reply)
{
    struct ordered_clients *all = client->all;
    int64_t value = number_in(reply);

    all->world->replies++;
    if (reply.data[0] == '-') {
        take_error(client, command, reply);
    } else if (all->world->may_lose) {
        return;
    } else if (command->kind == KIND_INCR || command->kind == KIND_GET) {
        take_count(client, command, value);
    } else if (command->kind == KIND_PUSH) {
        all->job[command->expected].is_pushed = true;
    } else if (command->kind == KIND_POP) {
        if (value != 0) take_job(all, value);
    } else if (command->kind != KIND_OTHER && !client->has_failed &&
               value != command->expected) {
        ordered_fail(all->world, "client %u at node %u expected %lld, not %lld",
                     client->id, client->node, (long long)command->expected,
                     (long long)value);
    }
}

static void
note_disturbance(struct caller *client)
{
    client->is_excused |= client->all->world->disturbed >> client->node & 1;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct caller *client = context;
    struct ordered_world *world = client->all->world;
    int64_t waited_ms = sim_now_ms(world->sim) - client->sent_ms;
    size_t at = 0, size;

    (void)conn;
    note_disturbance(client);
    if (bytes.size == 0) return;
    if (!client->is_excused && waited_ms > world->longest_ms)
        world->longest_ms = waited_ms;
    buf_must_add(&client->in, bytes.data, bytes.size);
    while (client->answered < client->count &&
           (size = sim_reply_size(buf_rest(&client->in, at))) > 0) {
        take_reply(client, &client->sent[client->answered++],
                   bytes_of(client->in.data + at, size));
        at += size;
    }
    client->in.used -= at;
    memmove(client->in.data, client->in.data + at, client->in.used);
}

/* ---- Connections ---- */

static void
disconnect(struct caller *client)
{
    if (client->answered < client->count && !client->is_excused)
        ordered_fail(client->all->world, "a client of node %u got no reply",
                     client->node);
    while (client->answered < client->count)
        take_unknown(client, &client->sent[client->answered++]);
    if (client->conn != NULL)
        sim_disconnect(client->all->world->sim, client->conn);
    client->conn = NULL;
    client->in.used = 0;
}

static void
send_pipeline(struct caller *client)
{
    struct sim *sim = client->all->world->sim;
    struct buf out = {0};

    if (client->has_failed) {
        client->keys++;
        client->length = client->total = client->value = 0;
    }
    client->has_failed = client->is_excused = false;
    note_disturbance(client);
    client->answered = 0;
    client->count = 0;
    client->sent_ms = sim_now_ms(sim);
    for (uint64_t left = 1 + rng_below(sim_rng(sim), MIXED_MAX); left > 0;
         left--) {
        if (client->count + left + RUN_MAX <= PIPELINE_MAX &&
            rng_below(sim_rng(sim), 8) == 0) {
            write_run(client, &out);
        } else {
            client->sent[client->count++] =
                write_command(client, &out, rng_next(sim_rng(sim)));
        }
    }
    sim_to_arrays(&out);
    sim_send(sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static bool
is_idle(const struct caller *client)
{
    return client->conn != NULL && !sim_is_closed(client->conn) &&
           client->answered == client->count;
}

/* The two clients of a node often send in one turn, and then share batches. */
static void
send_with_neighbour(struct caller *client)
{
    struct caller *neighbour = &client->all->clients[client->id ^ 1];
    struct sim *sim = client->all->world->sim;
    bool is_together = is_idle(neighbour) && rng_below(sim_rng(sim), 3) > 0;

    sim_send_together(sim, is_together);
    send_pipeline(client);
    if (is_together) send_pipeline(neighbour);
    sim_send_together(sim, false);
}

static void
think(void *context)
{
    struct caller *client = context;
    struct sim *sim = client->all->world->sim;

    if (client->all->is_ending) return;
    note_disturbance(client);
    if (client->conn != NULL && sim_is_closed(client->conn)) disconnect(client);
    if (client->conn == NULL) {
        client->conn =
            sim_connect(sim, client->node,
                        (client->node + (rng_below(sim_rng(sim), 4) == 0)) %
                            sim_workers(sim),
                        client, NULL, on_bytes);
    }
    if (is_idle(client)) send_with_neighbour(client);
    sim_at(sim,
           sim_now_ms(sim) + 1 + (int64_t)rng_below(sim_rng(sim), THINK_MS),
           think, client);
}

void
ordered_clients_start(struct ordered_world *world)
{
    struct ordered_clients *all = mem_must_zero(sizeof(*all));

    world->clients = all;
    all->world = world;
    for (uint32_t i = 0; i < 2 * world->nodes && i < CLIENTS; i++) {
        all->clients[i] = (struct caller){.all = all, .id = i, .node = i / 2};
        think(&all->clients[i]);
    }
}

/* ---- The end ---- */

static int64_t
ask(struct ordered_world *world, const char *line)
{
    uint32_t node = 0;
    const char *reply;

    while (!sim_is_up(world->sim, node))
        node++;
    reply = sim_call(world->sim, node, line);
    if (reply[0] != '\0' && reply[0] != '-') return number_in(bytes_str(reply));
    ordered_fail(world, "%s got '%.60s'", line, reply);
    return 0;
}

static void
check_totals(struct ordered_clients *all)
{
    struct ordered_world *world = all->world;
    uint32_t lost = 0;
    int64_t job;

    for (uint32_t i = 0; i < COUNTERS; i++) {
        const struct counter *counter = &all->counters[i];
        char line[32];
        uint64_t value;

        (void)snprintf(line, sizeof(line), "GET counter%u", i);
        value = (uint64_t)ask(world, line);
        if (value < counter->done || value > counter->done + counter->unknown)
            ordered_fail(world, "counter%u is %llu after %llu increments", i,
                         (unsigned long long)value,
                         (unsigned long long)counter->done);
    }
    while ((job = ask(world, "RPOP queue")) != 0 && world->failure[0] == '\0')
        take_job(all, job);
    for (uint32_t i = 1; i <= all->jobs; i++)
        lost += all->job[i].is_pushed && !all->job[i].is_popped;
    if (lost > all->unknown_pops)
        ordered_fail(world, "%u jobs were lost", lost);
}

void
ordered_clients_end(struct ordered_world *world)
{
    struct ordered_clients *all = world->clients;

    all->is_ending = true;
    (void)sim_run_for(world->sim, 3000);
    for (uint32_t i = 0; i < 2 * world->nodes && i < CLIENTS; i++) {
        disconnect(&all->clients[i]);
        buf_deinit(&all->clients[i].in);
    }
    if (world->failure[0] == '\0' && !world->may_lose) check_totals(all);
    mem_free(all);
    world->clients = NULL;
}
