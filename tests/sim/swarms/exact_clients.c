/*
 * The clients' connections, their pace, and the outcomes of their commands.
 */
#include "sim/swarms/exact_clients.h"

#include <stdio.h>

enum {
    PIPELINE_MAX = 10,
    THINK_MS = 8,
    IDLE_ONE_IN = 150, /* steps outside a rush send something */
    COMMANDS_MAX = 6000,
    HANG_MS = 30 * 1000,
};

enum style { STYLE_LONE, STYLE_PIPELINE, STYLE_SHARED, STYLES };

static struct ordered_world *
world_of(const struct exact_clients *all)
{
    return all->load.history.world;
}

static uint32_t
roll(const struct exact_clients *all, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world_of(all)->sim), below);
}

static bool
is_excused(const struct exact_client *client)
{
    return world_of(client->all)->disturbed >> client->node & 1;
}

/* ---- Replies ---- */

static enum exact_outcome
outcome_of(const struct exact_command *command, struct bytes reply)
{
    if (*reply.data == '-')
        return reply.data[1] == 'U' ? EXACT_UNCERTAIN : EXACT_REFUSED;
    if (command->is_conditional && (*reply.data == '_' || reply.data[1] == '-'))
        return EXACT_REFUSED;
    return EXACT_DONE;
}

/* An EXEC that runs has seen the watched key as the GET before it did. */
static void
confirm_watch(struct exact_client *client, struct exact_command *exec)
{
    struct exact_history *history = &client->all->load.history;
    const struct exact_access *read =
        exact_command(history, client->watched_read)->accesses;
    struct exact_access *access = exact_access(exec, read->key);

    if (access == NULL && exec->access_count < EXACT_ACCESSES_MAX) {
        exec->accesses[exec->access_count++] = *read;
    } else if (access != NULL && access->sight != SAW_VALUE &&
               (access->sight == SAW_NOTHING || read->sight == SAW_VALUE)) {
        access->sight = read->sight;
        access->value = read->value;
    } else if (access != NULL &&
               (access->sight == SAW_VALUE
                    ? read->sight != SAW_VALUE || read->value != access->value
                    : access->sight != read->sight)) {
        ordered_fail(history->world, "key %u has changed since #%u watched it",
                     read->key, client->watched_read);
    }
}

static void
take_result(struct exact_client *client, const struct exact_request *request,
            struct bytes reply)
{
    struct exact_history *history = &client->all->load.history;
    struct exact_command *command = exact_command(history, request->command);

    command->answered = ++history->events;
    command->answered_ms = sim_now_ms(history->world->sim);
    command->outcome = outcome_of(command, reply);
    exact_take_result(&client->all->load, request, reply);
    history->world->replies++;
    history->world->errors += *reply.data == '-';
    if (history->world->is_noisy)
        exact_history_print(history, request->command);
    if (!request->is_array && request->lines > 1) {
        client->watched_read =
            command->outcome == EXACT_DONE && !client->has_line_failed
                ? request->command
                : 0;
    } else if (command->is_conditional && command->outcome == EXACT_DONE &&
               client->watched_read != 0) {
        confirm_watch(client, command);
    }
}

static void
take_line(struct exact_client *client, struct bytes reply)
{
    const struct exact_request *request =
        &client->pending[client->answered % EXACT_PENDING_MAX];
    bool is_error = *reply.data == '-';

    if (client->greetings > 0) {
        client->greetings--;
    } else if (client->answered == client->sent ||
               (is_error && !is_excused(client))) {
        if (client->answered < client->sent &&
            world_of(client->all)->failure[0] == '\0')
            exact_history_print(&client->all->load.history, request->command);
        ordered_fail(world_of(client->all), "undisturbed node %u has sent %.*s",
                     client->node, (int)reply.size - 2, reply.data);
    } else if (++client->lines_answered < request->lines) {
        client->has_line_failed |= is_error;
    } else {
        take_result(client, request, reply);
        client->answered++;
        client->lines_answered = 0;
        client->has_line_failed = false;
    }
}

static void
on_bytes(void *context, struct sim_conn *, struct bytes bytes)
{
    struct exact_client *client = context;
    struct buf *input = &client->input;
    size_t size;

    buf_must_add(input, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(input))) > 0) {
        take_line(client, bytes_of(input->data, size));
        input->used -= size;
        memmove(input->data, input->data + size, input->used);
    }
}

/* ---- Requests ---- */

static void
disconnect(struct exact_client *client)
{
    struct exact_clients *all = client->all;

    sim_disconnect(world_of(all)->sim, client->conn);
    buf_deinit(&client->input);
    *client = (struct exact_client){.all = all};
}

/* The first clients cover all nodes. Return false without a connection. */
static bool
connect_client(struct exact_client *client)
{
    struct exact_clients *all = client->all;
    struct ordered_world *world = world_of(all);
    struct sim *sim = world->sim;
    uint32_t node = client->node;

    if (client->conn != NULL) {
        if (sim_is_up(sim, node) && !sim_is_closed(client->conn) &&
            client->life == sim_life(sim, node))
            return true;
        if (!is_excused(client))
            ordered_fail(world, "node %u has closed a connection", node);
        disconnect(client);
    }
    node = all->connections < world->ring.started
               ? all->connections
               : ordered_pick(world, world->members);
    if (!sim_is_up(sim, node) || sim_ring_view(sim, node)->is_alone)
        return false;
    client->node = node;
    client->life = sim_life(sim, node);
    client->connection = ++all->connections;
    client->conn = sim_connect(sim, node, roll(all, sim_workers(sim)), client,
                               NULL, on_bytes);
    if (client->conn == NULL) return false;
    client->greetings = roll(all, 2);
    if (client->greetings > 0)
        sim_send(sim, client->conn, BYTES_LIT("HELLO 3\r\n"));
    return true;
}

static struct exact_command *
track(struct exact_client *client, struct exact_request request)
{
    struct exact_command *command =
        exact_command(&client->all->load.history, request.command);

    command->client = (uint32_t)(client - client->all->each);
    command->node = client->node;
    command->connection = client->connection;
    client->pending[client->sent++ % EXACT_PENDING_MAX] = request;
    return command;
}

static void
add_request(struct exact_client *client, enum exact_mix mix, struct buf *out)
{
    struct exact_clients *all = client->all;

    if (client->owes_exec) {
        client->owes_exec = false;
        track(client, exact_draw_request(&all->load, MIX_MULTI, out))
            ->is_conditional = true;
    } else if (mix == MIX_ALL && roll(all, 25) == 0) {
        uint32_t key = exact_draw_text_key(&all->load);
        struct exact_name name = exact_key_name(key);
        struct exact_request request;

        sim_command(
            out, (struct bytes[]){BYTES_LIT("watch"), bytes_str(name.text)}, 2);
        request = exact_read_key(&all->load, key, out);
        request.lines++;
        (void)track(client, request);
        client->owes_exec = true;
    } else {
        (void)track(client, exact_draw_request(&all->load, mix, out));
    }
}

/* Without the reads' check, a pipeline must have a write. */
static void
ignore_if_read_only(struct exact_history *history, uint32_t first)
{
    for (uint32_t i = first; i < history->count; i++) {
        const struct exact_command *command = exact_command(history, i);

        for (uint32_t k = 0; k < command->access_count; k++) {
            if (command->accesses[k].write != WRITE_NONE) return;
        }
    }
    for (uint32_t i = first; i < history->count; i++)
        exact_command(history, i)->is_ignored = true;
}

static void
step(void *context)
{
    static const enum exact_mix mixes[] = {MIX_ALL, MIX_ALL,   MIX_READS,
                                           MIX_ALL, MIX_READS, MIX_SETS};
    struct exact_client *client = context;
    struct exact_clients *all = client->all;
    struct sim *sim = world_of(all)->sim;
    enum style style = (enum style)((client - all->each) % STYLES);
    enum exact_mix mix = mixes[roll(all, ARRAY_LEN(mixes))];
    uint32_t first = all->load.history.count;
    struct buf out = {0};

    if (all->is_resting) return;
    sim_at(sim, sim_now_ms(sim) + 1 + roll(all, THINK_MS), step, client);
    if (!connect_client(client) ||
        client->sent - client->answered >
            (style == STYLE_SHARED ? EXACT_PENDING_MAX - PIPELINE_MAX : 0U) ||
        ((sim_now_ms(sim) >= all->rush_until_ms || first > COMMANDS_MAX) &&
         roll(all, IDLE_ONE_IN) > 0))
        return;
    for (uint32_t left = style == STYLE_LONE ? 1
                         : style == STYLE_SHARED
                             ? 1 + roll(all, 3)
                             : 2 + roll(all, PIPELINE_MAX - 1);
         left > 0; left--)
        add_request(client, mix, &out);
    if (all->ignores_reads) ignore_if_read_only(&all->load.history, first);
    sim_send(sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

void
exact_clients_start(struct exact_clients *all, struct ordered_world *world)
{
    exact_history_init(&all->load.history, world);
    exact_prepare_keys(&all->load);
    for (uint32_t i = 0; i < EXACT_CLIENTS; i++) {
        all->each[i].all = all;
        step(&all->each[i]);
    }
}

void
exact_clients_rush(struct exact_clients *all, int64_t ms)
{
    int64_t until_ms = sim_now_ms(world_of(all)->sim) + ms;

    if (until_ms > all->rush_until_ms) all->rush_until_ms = until_ms;
}

void
exact_clients_drain(struct exact_clients *all)
{
    struct ordered_world *world = world_of(all);
    uint32_t end = all->load.history.count;
    int64_t until_ms = sim_now_ms(world->sim) + HANG_MS;

    for (uint32_t i = 0; i < EXACT_CLIENTS && world->failure[0] == '\0';) {
        const struct exact_client *client = &all->each[i];
        uint32_t number =
            client->pending[client->answered % EXACT_PENDING_MAX].command;

        if (client->answered == client->sent || number >= end) {
            i++;
        } else if (sim_now_ms(world->sim) < until_ms) {
            (void)sim_run_for(world->sim, 10);
        } else {
            exact_history_print(&all->load.history, number);
            ordered_fail(world, "#%u has no reply", number);
        }
    }
}

void
exact_clients_end(struct exact_clients *all)
{
    struct ordered_world *world = world_of(all);
    struct exact_client *reader = &all->each[0];

    all->is_resting = true;
    exact_clients_drain(all);
    for (uint32_t key = 0; key < EXACT_KEYS && world->failure[0] == '\0' &&
                           connect_client(reader);
         key++) {
        struct buf out = {0};

        (void)track(reader, exact_read_key(&all->load, key, &out));
        sim_send(world->sim, reader->conn, buf_bytes(&out));
        buf_deinit(&out);
        exact_clients_drain(all);
    }
    if (world->failure[0] == '\0') exact_history_check(&all->load.history);
    for (uint32_t i = 0; i < EXACT_CLIENTS; i++) {
        if (all->each[i].conn != NULL) disconnect(&all->each[i]);
    }
    buf_deinit(&all->load.history.commands);
}
