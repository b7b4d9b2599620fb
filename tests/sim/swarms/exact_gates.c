#include "sim/swarms/exact_gates.h"

#include <stdlib.h>

enum { THINK_MS = 6, HANG_MS = 30 * 1000, URGENT_JOBS = 60, NUMBERS_MAX = 4 };

static struct ordered_world *
world_of(const struct exact_gates *all)
{
    return all->clients->load.history.world;
}

static uint32_t
roll(const struct exact_gates *all, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world_of(all)->sim), below);
}

static uint32_t
kind_of(const struct gate_client *client)
{
    return (uint32_t)(client - client->all->each) % GATES;
}

static bool
is_keeper(const struct gate_client *client)
{
    return client < client->all->each + GATES;
}

/* A command with an unknown outcome may change the old keys at any time. */
static void
renew(struct exact_gates *all, uint32_t kind)
{
    all->gates[kind] =
        (struct gate){.name = all->gates[kind].name + 1 + roll(all, 100),
                      .state = kind == GATE_LISTS ? GATE_OPEN : GATE_NEW};
}

/* ---- Replies ---- */

/* The first integer of an opening, and the last of a closing, is the count. */
static void
judge_keeper(struct gate_client *client)
{
    struct exact_gates *all = client->all;
    uint32_t kind = kind_of(client), count = 0;
    struct gate *gate = &all->gates[kind];
    int64_t numbers[NUMBERS_MAX] = {0};

    for (const char *line = client->input.data; *line != '\0';
         line = strchr(line, '\n') + 1) {
        if (*line == '-') {
            renew(all, kind);
            return;
        }
        if (*line == ':' && count < NUMBERS_MAX)
            numbers[count++] = strtoll(line + 1, NULL, 10);
    }
    if (gate->state == GATE_OPEN) {
        gate->count = numbers[1];
        gate->state = GATE_CLOSED;
        return;
    }
    /* The last jobs may be reserved for waiters, whom others then pass by. */
    if (gate->state == GATE_CLOSED &&
        (kind == GATE_STREAMS || numbers[1] > URGENT_JOBS / 4)) {
        all->checks++;
        if (numbers[0] != gate->count)
            ordered_fail(world_of(all),
                         "%s %u went from %lld to %lld behind "
                         "a closed gate",
                         kind == GATE_LISTS ? "list" : "stream", gate->name,
                         (long long)gate->count, (long long)numbers[0]);
    }
    gate->state = GATE_OPEN;
}

static void
on_bytes(void *context, struct sim_conn *, struct bytes bytes)
{
    struct gate_client *client = context;
    struct ordered_world *world = world_of(client->all);
    struct buf *input = &client->input;
    size_t size;

    if (bytes.size == 0) return; /* the connection has closed */
    buf_must_add(input, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_rest(input, client->parsed))) > 0) {
        const char *reply = input->data + client->parsed;

        if (*reply == '-' && strncmp(reply, "-NOGROUP", 8) != 0 &&
            !(world->disturbed >> client->node & 1))
            ordered_fail(world, "undisturbed node %u has sent %.*s",
                         client->node, (int)size - 2, reply);
        client->parsed += size;
        client->awaited--;
    }
    if (client->awaited > 0) return;
    buf_must_add(input, "", 1);
    if (is_keeper(client)) judge_keeper(client);
    input->used = client->parsed = 0;
}

/* ---- Requests ---- */

static void
add_jobs(struct buf *out, char key, uint32_t name, uint32_t count)
{
    buf_must_printf(out, "rpush {%c%u}", key, name);
    while (count-- > 0)
        buf_must_printf(out, " job");
    buf_must_printf(out, "\n");
}

static void
keep_lists(const struct exact_gates *all, struct buf *out)
{
    const struct gate *gate = &all->gates[GATE_LISTS];
    uint32_t name = gate->name;

    if (gate->state == GATE_OPEN) {
        add_jobs(out, 'u', name, URGENT_JOBS);
        buf_must_printf(out, "llen {l%u}\n", name);
    } else {
        buf_must_printf(out, "llen {l%u}\nllen {u%u}\ndel {u%u}\n", name, name,
                        name);
        add_jobs(out, 'l', name, 1 + roll(all, 12));
    }
}

static void
keep_streams(const struct exact_gates *all, struct buf *out)
{
    const struct gate *gate = &all->gates[GATE_STREAMS];
    uint32_t name = gate->name;

    if (gate->state == GATE_NEW)
        buf_must_printf(out, "xgroup create {a%u} g $ mkstream\n", name);
    if (gate->state == GATE_OPEN)
        buf_must_printf(
            out, roll(all, 2) ? "xgroup destroy {b%u} g\n" : "del {b%u}\n",
            name);
    buf_must_printf(out, "xadd {a%u} * f v\nxpending {a%u} g\n", name, name);
    if (gate->state != GATE_OPEN)
        buf_must_printf(out, "xgroup create {b%u} g $ mkstream\n", name);
}

static void
work(const struct exact_gates *all, uint32_t kind, struct buf *out)
{
    static const char *const orders[] = {"ul", "ul", "eul", "uel", "ule"};
    uint32_t name = all->gates[kind].name;

    if (kind == GATE_STREAMS) {
        buf_must_printf(
            out, "xreadgroup group g c count 1 %s streams {a%u} {b%u} > >\n",
            roll(all, 2) ? "block 30" : "", name, name);
        return;
    }
    buf_must_printf(out, "blpop");
    for (const char *key = orders[roll(all, ARRAY_LEN(orders))]; *key != '\0';
         key++)
        buf_must_printf(out, " {%c%u}", *key, name);
    buf_must_printf(out, roll(all, 4) ? " 1\n" : " 0.02\n");
}

static void
send_request(struct gate_client *client)
{
    struct exact_gates *all = client->all;
    bool is_multi = is_keeper(client) && roll(all, 2);
    struct buf out = {0};

    if (is_multi) buf_must_printf(&out, "multi\n");
    if (!is_keeper(client)) {
        work(all, kind_of(client), &out);
    } else {
        (kind_of(client) == GATE_LISTS ? keep_lists : keep_streams)(all, &out);
    }
    if (is_multi) buf_must_printf(&out, "exec\n");
    for (size_t i = 0; i < out.used; i++)
        client->awaited += out.data[i] == '\n';
    sim_to_arrays(&out);
    sim_send(world_of(all)->sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void
disconnect(struct gate_client *client)
{
    if (client->conn == NULL) return;
    if (is_keeper(client) && client->awaited > 0)
        renew(client->all, kind_of(client));
    sim_disconnect(world_of(client->all)->sim, client->conn);
    buf_deinit(&client->input);
    *client = (struct gate_client){.all = client->all};
}

static bool
is_connected(const struct gate_client *client)
{
    struct sim *sim = world_of(client->all)->sim;

    return client->conn != NULL && sim_is_up(sim, client->node) &&
           !sim_is_closed(client->conn) &&
           client->life == sim_life(sim, client->node);
}

static void
step(void *context)
{
    struct gate_client *client = context;
    struct exact_gates *all = client->all;
    struct ordered_world *world = world_of(all);
    struct sim *sim = world->sim;

    if (all->clients->is_resting) return;
    sim_at(sim,
           sim_now_ms(sim) + 1 +
               roll(all, is_keeper(client) ? 4 * THINK_MS : THINK_MS),
           step, client);
    if (!is_connected(client)) {
        disconnect(client);
        client->node = ordered_pick(world, world->members);
        if (!sim_is_up(sim, client->node) ||
            sim_ring_view(sim, client->node)->is_alone)
            return;
        client->life = sim_life(sim, client->node);
        client->conn =
            sim_connect(sim, client->node, roll(all, sim_workers(sim)), client,
                        NULL, on_bytes);
    } else if (client->awaited == 0 &&
               sim_now_ms(sim) < all->clients->rush_until_ms) {
        send_request(client);
    }
}

void
exact_gates_start(struct exact_gates *all, struct exact_clients *clients)
{
    all->clients = clients;
    for (uint32_t i = 0; i < GATE_CLIENTS; i++) {
        if (i < GATES) renew(all, i);
        all->each[i].all = all;
        step(&all->each[i]);
    }
}

void
exact_gates_end(struct exact_gates *all)
{
    struct ordered_world *world = world_of(all);
    int64_t until_ms = sim_now_ms(world->sim) + HANG_MS;

    for (uint32_t i = 0; i < GATE_CLIENTS; i++) {
        struct gate_client *client = &all->each[i];

        while (is_connected(client) && client->awaited > 0 &&
               world->failure[0] == '\0') {
            if (sim_now_ms(world->sim) >= until_ms)
                ordered_fail(world, "client %u of the gates has no reply", i);
            (void)sim_run_for(world->sim, 10);
        }
        disconnect(client);
    }
}
