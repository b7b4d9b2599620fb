#include "sim/types_client.h"

#include "base/memory.h"
#include "sim/types_commands.h"

#include <stdio.h>

enum {
    CLIENTS_MAX = 8,
    REQUESTS_MAX = 8, /* in one pipeline */
    PATIENCE_MS = 3000,
    FINAL_MS = 60 * 1000,
    PRESSURE_MS = 400,
};

struct types_client {
    struct types_clients *all;
    struct sim_conn *conn;
    uint32_t connection, node; /* `connection` is unique in the run */
    struct types_request requests[REQUESTS_MAX];
    uint32_t sent, answered;
    uint32_t greetings; /* replies that precede the first request's */
    bool is_weak;
    struct buf input;
};

struct types_clients {
    struct types_config config;
    struct types_history history;
    struct types_client clients[CLIENTS_MAX];
    struct rng rng;
    int64_t think_ms;
    uint32_t connections, filled;
    bool is_stopping;
    struct verdict errors;
};

/* ---- one connection ---- */

static void
note_answer(struct types_clients *all, const struct types_request *request,
            struct bytes reply)
{
    const struct types_key *key = &all->history.keys[request->base.key];
    enum types_answer answer =
        types_take_reply(request, reply, sim_now_ms(all->config.sim));

    availability_judge(
        all->config.availability,
        &(struct answered_command){
            .node = request->base.node,
            .sent_ms = request->base.invoked_ms,
            .is_transaction = key->is_split,
            .reply = reply,
            .keys = key->names,
            .key_count = request->is_flush ? 0 : ARRAY_LEN(key->names)});
    if (answer == ANSWER_DISK_FULL && all->config.has_full_disks)
        answer = ANSWER_UNAVAILABLE;
    if (answer == ANSWER_FINE ||
        (answer == ANSWER_UNAVAILABLE && all->config.allows_errors &&
         !request->base.is_final)) {
        return;
    }
    verdict_add(&all->errors, "k%u at %lld, node %u: %.*s", request->base.key,
                (long long)request->base.invoked_ms, request->base.node,
                (int)min_u64(reply.size - 2, 100), reply.data);
}

static void
on_input(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct types_client *client = context;
    struct bytes rest;
    size_t size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->input, bytes.data, bytes.size);
    for (rest = buf_bytes(&client->input); (size = sim_reply_size(rest)) > 0;
         rest = bytes_of(rest.data + size, rest.size - size)) {
        struct types_request *request = &client->requests[client->answered];

        if (client->greetings > 0) {
            client->greetings--;
            continue;
        }
        ASSERT(client->answered < client->sent);
        if (--request->replies > 0) continue;
        note_answer(client->all, request, bytes_of(rest.data, size));
        client->answered++;
    }
    memmove(client->input.data, rest.data, rest.size);
    client->input.used = rest.size;
}

static bool
is_waiting(const struct types_client *client)
{
    return client->answered < client->sent;
}

static void
hang_up(struct types_client *client)
{
    struct types_clients *all = client->all;

    if (is_waiting(client) && !all->config.allows_errors &&
        !sim_is_closed(client->conn))
        verdict_add(&all->errors, "no reply from node %u since %lld",
                    client->node,
                    (long long)client->requests[0].base.invoked_ms);
    if (client->conn != NULL) sim_disconnect(all->config.sim, client->conn);
    client->conn = NULL;
    client->sent = client->answered = client->greetings = 0;
    client->input.used = 0;
    client->is_weak = false;
}

static void
dial(struct types_client *client, uint32_t node)
{
    struct types_clients *all = client->all;
    struct sim *sim = all->config.sim;

    client->node = node;
    client->connection = ++all->connections;
    client->conn =
        sim_connect(sim, node, (uint32_t)rng_below(&all->rng, sim_workers(sim)),
                    client, NULL, on_input);
}

static void
choose_quorum(struct types_client *client)
{
    static const char *const lines[] = {"KULA.QUORUM W 1\r\n",
                                        "KULA.QUORUM W 3\r\n",
                                        "KULA.QUORUM R 3 MODE strict\r\n"};
    uint64_t choice = rng_below(&client->all->rng, 2 * ARRAY_LEN(lines));

    if (client->conn == NULL || choice >= ARRAY_LEN(lines)) return;
    client->greetings = 1;
    client->is_weak = choice == 0;
    sim_send(client->all->config.sim, client->conn, bytes_str(lines[choice]));
}

static struct types_request *
begin_request(struct types_client *client, uint32_t key, struct buf *lines)
{
    struct types_clients *all = client->all;
    struct types_request *request;

    if (!is_waiting(client)) client->sent = client->answered = 0;
    request = &client->requests[client->sent++];
    *request = (struct types_request){
        .history = &all->history,
        .rng = &all->rng,
        .out = lines,
        .base = {.key = key,
                 .connection = client->connection,
                 .node = client->node,
                 .invoked_ms = sim_now_ms(all->config.sim)},
        .is_weak = client->is_weak};
    return request;
}

/* Each line starts with a newline. Releases `lines`. */
static void
send_lines(struct types_client *client, struct buf *lines)
{
    struct bytes words[2 * TYPES_ELEMENTS_MAX + 2];
    struct buf out = {0};
    uint32_t count = 0;
    const char *at;

    buf_must_add(lines, "\n", 2);
    for (at = lines->data + 1; *at != '\0'; at++) {
        words[count] = bytes_of(at, strcspn(at, " \n"));
        at += words[count++].size;
        if (*at != '\n') continue;
        sim_command(&out, words, count);
        count = 0;
    }
    sim_send(client->all->config.sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
    buf_deinit(lines);
}

/* ---- the load ---- */

static void
send_some(struct types_client *client)
{
    struct types_clients *all = client->all;
    uint32_t keys = all->history.key_count;
    uint32_t key = (uint32_t)rng_below(&all->rng, keys);
    uint64_t count = rng_below(&all->rng, 6) == 0
                         ? 1 + rng_below(&all->rng, REQUESTS_MAX)
                         : 1;
    struct buf lines = {0};

    if (all->filled < keys) {
        types_ask_fill(begin_request(client, all->filled++, &lines));
    } else if (all->config.has_flushes && rng_below(&all->rng, 300) == 0) {
        types_ask_flush(begin_request(client, key, &lines));
        all->filled = 0;
    } else {
        while (count-- > 0)
            types_ask_random(begin_request(client, key, &lines));
    }
    send_lines(client, &lines);
}

static void
on_turn(void *context)
{
    struct types_client *client = context;
    struct types_clients *all = client->all;
    int64_t now_ms = sim_now_ms(all->config.sim);

    if (is_waiting(client)
            ? sim_is_closed(client->conn) ||
                  now_ms > client->requests[0].base.invoked_ms + PATIENCE_MS
            : client->conn != NULL && (sim_is_closed(client->conn) ||
                                       rng_below(&all->rng, 100) == 0)) {
        hang_up(client);
    }
    if (!is_waiting(client)) {
        if (all->is_stopping) return;
        if (client->conn == NULL) {
            dial(client, (uint32_t)rng_below(&all->rng, all->config.nodes));
            if (all->config.has_quorums) choose_quorum(client);
        }
        if (client->conn != NULL) send_some(client);
    }
    sim_at(all->config.sim,
           now_ms + 1 + (int64_t)rng_below(&all->rng, (uint64_t)all->think_ms),
           on_turn, client);
}

/* Now and then, limit one node to less memory than it uses. */
static void
on_pressure(void *context)
{
    struct types_clients *all = context;
    struct sim *sim = all->config.sim;
    uint64_t chosen = rng_below(&all->rng, 10 * (uint64_t)all->config.nodes);
    uint32_t i;

    for (i = 0; i < all->config.nodes; i++) {
        struct store_stats stats;

        if (!sim_is_up(sim, i)) continue;
        store_stats(sim_store(sim, i), &stats);
        store_limit(sim_store(sim, i),
                    i == chosen && !all->is_stopping ? stats.used_bytes - 1 : 0,
                    POLICY_ALLKEYS_RANDOM);
    }
    if (!all->is_stopping)
        sim_at(sim, sim_now_ms(sim) + PRESSURE_MS, on_pressure, all);
}

struct types_clients *
types_clients_new(const struct types_config *config)
{
    struct types_clients *all = mem_must_zero(sizeof(*all));
    int64_t now_ms = sim_now_ms(config->sim);
    uint32_t i;

    ASSERT(config->clients <= CLIENTS_MAX);
    all->config = *config;
    all->rng.state = config->seed ^ 0x7479706573;
    all->think_ms =
        10 * (int64_t)config->clients + (int64_t)rng_below(&all->rng, 100);
    types_choose_keys(&all->history, &all->rng, config);
    for (i = 0; i < config->clients; i++) {
        all->clients[i].all = all;
        sim_at(config->sim, now_ms + i, on_turn, &all->clients[i]);
    }
    if (config->rules.may_evict) sim_at(config->sim, now_ms, on_pressure, all);
    return all;
}

void
types_clients_stop(struct types_clients *clients)
{
    if (clients != NULL) clients->is_stopping = true;
}

bool
types_clients_are_idle(const struct types_clients *clients)
{
    uint32_t i;

    for (i = 0; clients != NULL && i < clients->config.clients; i++) {
        if (is_waiting(&clients->clients[i])) return false;
    }
    return true;
}

/* ---- the end ---- */

static bool
ask_final(struct types_client *client, uint32_t key, uint32_t step)
{
    struct sim *sim = client->all->config.sim;
    int64_t until_ms = sim_now_ms(sim) + FINAL_MS;
    struct buf lines = {0};
    struct types_request *request = begin_request(client, key, &lines);

    request->base.is_final = true;
    if (!types_ask_final(request, step)) {
        client->sent--;
        return false;
    }
    send_lines(client, &lines);
    do {
        (void)sim_run_for(sim, 10);
    } while (is_waiting(client) && sim_now_ms(sim) < until_ms);
    return !is_waiting(client);
}

void
types_clients_check(struct types_clients *clients, struct verdict *verdict)
{
    struct types_client *client;
    uint32_t key, step;

    if (clients == NULL) return;
    client = &clients->clients[0];
    sim_unthrottle(clients->config.sim); /* or large replies time out */
    /* let every time to live pass, and the clients' last turns */
    (void)sim_run_for(clients->config.sim, 5000);
    clients->config.allows_errors = false;
    for (key = 0; key < clients->history.key_count; key++) {
        hang_up(client);
        dial(client, key % clients->config.nodes);
        for (step = 0; ask_final(client, key, step); step++)
            ;
    }
    hang_up(client);
    if (clients->errors.count > 0)
        verdict_add(verdict, "%u errors, first:%.*s", clients->errors.count,
                    (int)strcspn(clients->errors.text.data, "\n"),
                    clients->errors.text.data);
    check_types(&clients->history, &clients->config.rules, verdict);
}

void
types_clients_count(const struct types_clients *clients, struct history *totals)
{
    uint32_t i;

    for (i = 0; clients != NULL && i < clients->history.count; i++) {
        enum outcome outcome = clients->history.ops[i].outcome;

        totals->done += outcome == OUTCOME_DONE;
        totals->refused += outcome == OUTCOME_REFUSED;
        totals->unknown += outcome == OUTCOME_UNKNOWN;
    }
}

void
types_clients_print(const struct types_clients *clients, const char *name)
{
    if (clients != NULL) check_types_print(&clients->history, name);
}

void
types_clients_free(struct types_clients *clients)
{
    uint32_t i;

    if (clients == NULL) return;
    for (i = 0; i < clients->config.clients; i++) {
        hang_up(&clients->clients[i]);
        buf_deinit(&clients->clients[i].input);
    }
    verdict_deinit(&clients->errors);
    mem_free(clients->history.ops);
    mem_free(clients->history.results);
    mem_free(clients);
}
