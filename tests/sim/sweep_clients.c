#include "sim/sweep_clients.h"

#include "base/memory.h"
#include "base/timing.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CONFIRMATION_MS = FEED_SILENCE_MS + 500,
    NODES_MAX = 6,
    THINK_MS = 100, /* at most, between two commands */
    START_MS = 1000,
    DRAIN_MS = 5000,
    MESSAGES_MAX = 8192, /* from one client */
    PAGES_MAX = 8192,
    ERRORS_SHOWN = 5,
};

struct sweep_client;

struct line {
    struct sweep_client *client;
    struct sim_conn *conn;
    struct buf input;
    struct buf expected; /* the replies that are due */
};

struct sweep_client {
    struct sweep_clients *all;
    enum sweep_kind kind;
    uint32_t node;
    struct line own;
    struct line partner; /* pushes a job, or writes the tracked key */
    uint32_t sent, answered;
    int64_t sent_ms;
    bool is_waiting; /* for the end of its round */
    bool is_due;     /* its invalidation, or its SCAN reply */
    bool was_unsubscribed;
    int64_t subscribed_ms, confirmed_ms; /* after a disconnection */
    /* A subscriber's: the messages that were sent before its confirmation. By
     * sender, and whether a script sent them. */
    uint32_t earlier[NODES_MAX][2];
    uint64_t cursor;
    bool has_page[PAGES_MAX];
};

struct sweep_clients {
    struct sim *sim;
    uint32_t nodes, troubled, pages, errors;
    bool is_away, is_stopping;
    struct sweep_waits waits[SWEEP_KINDS];
    struct sweep_client clients[NODES_MAX][SWEEP_KINDS];
    /* By subscriber, sender, whether a script sent it, and number. */
    bool has_message[NODES_MAX][NODES_MAX][2][MESSAGES_MAX];
};

static bool
is_troubled(const struct sweep_clients *all, uint32_t node)
{
    return all->troubled >> node & 1;
}

static void
complain(const struct sweep_client *client, const char *what, struct bytes text)
{
    if (client->all->errors++ >= ERRORS_SHOWN) return;
    printf("  at %lld ms, client %d of node %u %s: %.*s\n",
           (long long)sim_now_ms(client->all->sim), (int)client->kind,
           client->node, what, (int)min_u64(text.size, 120), text.data);
}

static void
note_wait(const struct sweep_client *client, int64_t since_ms)
{
    struct sweep_waits *waits = &client->all->waits[client->kind];
    int64_t ms = sim_now_ms(client->all->sim) - since_ms;

    if (is_troubled(client->all, client->node)) return;
    if (ms > waits->longest_ms) waits->longest_ms = ms;
    waits->count++;
    waits->slow += ms > SWEEP_PROMPT_MS;
}

/* ---- Requests ---- */

static void
send_line(struct line *line, const char *commands, const char *replies)
{
    buf_must_add(&line->expected, replies, strlen(replies));
    sim_send(line->client->all->sim, line->conn, bytes_str(commands));
}

/* Fill in a request of a client that needs no partner. */
static void
make_request(const struct sweep_client *client, struct buf *out,
             struct buf *replies)
{
    uint32_t node = client->node, number = client->sent;
    long long now_ms = sim_now_ms(client->all->sim);

    if (client->kind == SWEEP_GET) {
        buf_must_printf(out, "GET {k}value\r\n");
        buf_must_printf(replies, "$1\r\nv\r\n");
    } else if (client->kind == SWEEP_SET) {
        buf_must_printf(out, "SET {k}value v\r\n");
        buf_must_printf(replies, "+OK\r\n");
    } else if (client->kind == SWEEP_MULTI) {
        buf_must_printf(
            out, "MULTI\r\nHINCRBY {k}multi %u 1\r\nSET {k}last %u\r\nEXEC\r\n",
            node, node);
        buf_must_printf(replies,
                        "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:%u\r\n+OK\r\n",
                        number);
    } else if (client->kind == SWEEP_SCRIPT) {
        buf_must_printf(
            out,
            "EVAL \"return redis.call('INCR', KEYS[1])\" 1 {k}script%u\r\n",
            node);
        buf_must_printf(replies, ":%u\r\n", number);
    } else if (client->kind == SWEEP_PUBLISHING_SCRIPT) {
        buf_must_printf(
            out,
            "EVAL \"redis.call('PUBLISH', 'news', ARGV[1]) return "
            "redis.call('INCR', KEYS[1])\" 1 {k}news%u =%u,1,%u,%lld\r\n",
            node, node, number, now_ms);
        buf_must_printf(replies, ":%u\r\n", number);
    } else if (client->kind == SWEEP_PUBLISH) {
        buf_must_printf(out, "PUBLISH news =%u,0,%u,%lld\r\n", node, number,
                        now_ms);
        buf_must_printf(replies, ":?\r\n");
    } else if (client->kind == SWEEP_SCAN) {
        buf_must_printf(out, "SCAN %llu COUNT 100\r\n",
                        (unsigned long long)client->cursor);
    } else if (client->kind == SWEEP_POP) {
        buf_must_printf(out, "BLPOP {k}jobs%u 0\r\n", node);
        buf_must_printf(replies, "*2\r\n$8\r\n{k}jobs%u\r\n$6\r\n%06u\r\n",
                        node, number);
    } else {
        buf_must_printf(out, "HGET {k}tracked%u count\r\n", node);
        buf_must_printf(replies, "$6\r\n%u\r\n", 100000 + number);
    }
}

/* The client has blocked, or has read its key. */
static void
send_for_partner(void *context)
{
    struct sweep_client *client = context;
    char command[64], reply[32] = ":1\r\n";

    if (client->kind == SWEEP_POP) {
        (void)snprintf(command, sizeof(command), "RPUSH {k}jobs%u %06u\r\n",
                       client->node, client->sent);
    } else {
        (void)snprintf(command, sizeof(command),
                       "HINCRBY {k}tracked%u count 1\r\n", client->node);
        (void)snprintf(reply, sizeof(reply), ":%u\r\n", 100001 + client->sent);
        client->is_due = true;
    }
    client->sent_ms = sim_now_ms(client->all->sim);
    send_line(&client->partner, command, reply);
}

static void
think(struct sweep_client *client, sim_on_time *then)
{
    struct sim *sim = client->all->sim;

    sim_at(sim,
           sim_now_ms(sim) + 1 + (int64_t)rng_below(sim_rng(sim), THINK_MS),
           then, client);
}

static void
begin_round(void *context)
{
    struct sweep_client *client = context;
    struct sim *sim = client->all->sim;
    struct buf out = {0};

    if (client->all->is_stopping || sim_is_closed(client->own.conn)) return;
    client->sent++;
    ASSERT(client->sent < MESSAGES_MAX);
    client->sent_ms = sim_now_ms(sim);
    client->is_waiting = true;
    client->is_due = client->kind == SWEEP_SCAN;
    make_request(client, &out, &client->own.expected);
    sim_send(sim, client->own.conn, buf_bytes(&out));
    buf_deinit(&out);
    if (client->kind == SWEEP_POP) think(client, send_for_partner);
}

/* ---- Replies ---- */

static void
take_message(struct sweep_client *client, struct bytes push)
{
    struct sweep_clients *all = client->all;
    char *at = memchr(push.data, '=', push.size);
    long long fields[4]; /* sender, is a script, number, time */
    bool *has;

    ASSERT(at != NULL);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        fields[i] = strtoll(at + 1, &at, 10);
    has = &all->has_message[client->node][fields[0]][fields[1]][fields[2]];
    if (*has) complain(client, "got a message twice", push);
    *has = true;
    if (!is_troubled(all, (uint32_t)fields[0]))
        note_wait(client, fields[3] > client->confirmed_ms
                              ? fields[3]
                              : client->confirmed_ms);
}

/* SUBSCRIBE waits for a frozen node until their feed is silent, and messages
 * wait behind it. So that wait has its own limit. */
static void
take_confirmation(struct sweep_client *client)
{
    client->confirmed_ms = sim_now_ms(client->all->sim);
    if (client->confirmed_ms - client->subscribed_ms > CONFIRMATION_MS)
        complain(client, "waited too long", BYTES_LIT("for SUBSCRIBE"));
    for (uint32_t node = 0; node < client->all->nodes; node++) {
        const struct sweep_client *senders = client->all->clients[node];

        client->earlier[node][false] = senders[SWEEP_PUBLISH].sent;
        client->earlier[node][true] = senders[SWEEP_PUBLISHING_SCRIPT].sent;
    }
}

static void
take_keys(struct sweep_client *client, struct bytes reply)
{
    const char *end = reply.data + reply.size, *at = reply.data;
    size_t prefix = strlen(SWEEP_PAGE_PREFIX);
    uint32_t found = 0;

    client->cursor = strtoull(strchr(strchr(at, '$'), '\n') + 1, NULL, 10);
    while ((at = memmem(at, (size_t)(end - at), SWEEP_PAGE_PREFIX, prefix)) !=
           NULL) {
        at += prefix;
        client->has_page[strtoul(at, NULL, 10)] = true;
    }
    if (client->cursor != 0) return;
    for (uint32_t i = 0; i < client->all->pages; i++)
        found += client->has_page[i];
    if (found < client->all->pages)
        complain(client, "lacks pages", BYTES_LIT("in a full SCAN"));
    memset(client->has_page, 0, sizeof(client->has_page));
}

/* A "?" stands for any digit. */
static void
take_expected(struct line *line, struct bytes reply)
{
    struct buf *expected = &line->expected;
    size_t size = sim_reply_size(buf_bytes(expected));
    bool is_equal = size == reply.size;

    for (size_t i = 0; is_equal && i < size; i++)
        is_equal =
            expected->data[i] == reply.data[i] || expected->data[i] == '?';
    if (!is_equal) complain(line->client, "got", reply);
    if (size > 0)
        memmove(expected->data, expected->data + size, expected->used -= size);
}

static void
take_reply(struct line *line, struct bytes reply)
{
    struct sweep_client *client = line->client;
    bool is_own = line == &client->own;

    if (client->kind == SWEEP_SUBSCRIBER) {
        if (client->answered++ > 0) {
            take_message(client, reply);
        } else if (client->was_unsubscribed) {
            take_confirmation(client);
        }
        return;
    }
    if (!client->is_waiting) return; /* a reply to the setup, or a flush */
    if (reply.data[0] == '>') {
        if (client->is_due) note_wait(client, client->sent_ms);
        client->is_due = false;
    } else if (client->kind == SWEEP_SCAN && reply.data[0] == '*') {
        take_keys(client, reply);
        client->is_due = false;
    } else {
        take_expected(line, reply);
        if (client->kind == SWEEP_SCAN) client->is_due = false;
    }
    if (is_own && reply.data[0] != '>' && line->expected.used == 0) {
        note_wait(client, client->sent_ms);
        if (client->kind == SWEEP_TRACKING) send_for_partner(client);
    }
    if (client->is_due ||
        client->own.expected.used + client->partner.expected.used > 0)
        return;
    client->is_waiting = false;
    client->answered = client->sent;
    think(client, begin_round);
}

static void subscribe_again(void *context);

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct line *line = context;
    struct buf *input = &line->input;
    size_t at = 0, size;

    (void)conn;
    if (bytes.size == 0) { /* other clients are found closed at the end */
        struct sweep_client *client = line->client;

        if (client->kind == SWEEP_SUBSCRIBER && !client->all->is_stopping &&
            !is_troubled(client->all, client->node))
            think(client, subscribe_again);
        return;
    }
    buf_must_add(input, bytes.data, bytes.size);
    while ((size = sim_reply_size(
                bytes_of(input->data + at, input->used - at))) > 0) {
        take_reply(line, bytes_of(input->data + at, size));
        at += size;
    }
    memmove(input->data, input->data + at, input->used -= at);
}

/* ---- All of them ---- */

static void
open_line(struct sweep_client *client, struct line *line, uint32_t node)
{
    struct sim *sim = client->all->sim;

    line->client = client;
    line->conn = sim_connect(sim, node, client->kind % sim_workers(sim), line,
                             NULL, on_bytes);
    ASSERT(line->conn != NULL);
}

static void
start_client(struct sweep_clients *all, uint32_t node, enum sweep_kind kind)
{
    struct sweep_client *client = &all->clients[node][kind];
    uint32_t next = (node + 1) % all->nodes;
    char setup[128];

    client->all = all;
    client->kind = kind;
    client->node = node;
    while (is_troubled(all, next))
        next = (next + 1) % all->nodes;
    open_line(client, &client->own, node);
    if (kind == SWEEP_POP || kind == SWEEP_TRACKING)
        open_line(client, &client->partner, next);
    if (kind == SWEEP_SUBSCRIBER) {
        send_line(&client->own, "SUBSCRIBE news\r\n", "");
        return;
    }
    if (kind == SWEEP_TRACKING) {
        (void)snprintf(setup, sizeof(setup),
                       "HELLO 3\r\nCLIENT TRACKING ON\r\nHSET {k}tracked%u "
                       "count 100001\r\n",
                       node);
        send_line(&client->own, setup, "");
    }
    sim_at(all->sim, sim_now_ms(all->sim) + START_MS, begin_round, client);
}

/* As a client library does, so the rest of the trouble is checked too. */
static void
subscribe_again(void *context)
{
    struct sweep_client *client = context;

    sim_disconnect(client->all->sim, client->own.conn);
    client->own.input.used = client->answered = 0;
    client->was_unsubscribed = true;
    client->subscribed_ms = sim_now_ms(client->all->sim);
    start_client(client->all, client->node, SWEEP_SUBSCRIBER);
}

static bool
is_for_messages(enum sweep_kind kind)
{
    return kind == SWEEP_SUBSCRIBER || kind == SWEEP_PUBLISH;
}

bool
sweep_clients_have(const struct sweep_clients *clients, enum sweep_kind kind)
{
    return !clients->is_away || kind == SWEEP_GET || is_for_messages(kind);
}

struct sweep_clients *
sweep_clients_start(struct sim *sim, struct sweep_config config)
{
    uint32_t nodes = config.nodes;
    struct sweep_clients *all = mem_must_zero(sizeof(*all));

    ASSERT(nodes <= NODES_MAX && config.pages <= PAGES_MAX);
    all->sim = sim;
    all->nodes = nodes;
    all->troubled = config.troubled;
    all->pages = config.pages;
    all->is_away = config.is_away;
    (void)sim_call(sim, (uint32_t)__builtin_ctz(config.troubled),
                   "SET {k}value v");
    for (uint32_t node = 0; node < nodes; node++) {
        for (enum sweep_kind kind = 0; kind < SWEEP_KINDS; kind++) {
            if (is_troubled(all, node) ? is_for_messages(kind)
                                       : sweep_clients_have(all, kind))
                start_client(all, node, kind);
        }
    }
    (void)sim_run_for(sim, 2 * START_MS);
    return all;
}

void
sweep_clients_stop(struct sweep_clients *clients)
{
    clients->is_stopping = true;
    (void)sim_run_for(clients->sim, DRAIN_MS);
    for (uint32_t node = 0; node < clients->nodes; node++) {
        for (enum sweep_kind kind = 0; kind < SWEEP_KINDS; kind++) {
            const struct sweep_client *client = &clients->clients[node][kind];

            if (is_troubled(clients, node) || kind == SWEEP_SUBSCRIBER ||
                !sweep_clients_have(clients, kind))
                continue;
            if (client->is_waiting || sim_is_closed(client->own.conn))
                complain(client, "was closed, or still expects",
                         buf_bytes(&client->own.expected));
        }
    }
}

static void
close_line(struct sim *sim, struct line *line)
{
    if (line->conn != NULL) sim_disconnect(sim, line->conn);
    buf_deinit(&line->input);
    buf_deinit(&line->expected);
}

void
sweep_clients_free(struct sweep_clients *clients)
{
    for (uint32_t node = 0; node < clients->nodes; node++) {
        for (enum sweep_kind kind = 0; kind < SWEEP_KINDS; kind++) {
            close_line(clients->sim, &clients->clients[node][kind].own);
            close_line(clients->sim, &clients->clients[node][kind].partner);
        }
    }
    mem_free(clients);
}

void
sweep_clients_take_waits(struct sweep_clients *clients,
                         struct sweep_waits waits[SWEEP_KINDS])
{
    memcpy(waits, clients->waits, sizeof(clients->waits));
    memset(clients->waits, 0, sizeof(clients->waits));
}

uint32_t
sweep_clients_errors(const struct sweep_clients *clients)
{
    return clients->errors;
}

bool
sweep_clients_was_unsubscribed(const struct sweep_clients *clients,
                               uint32_t node)
{
    const struct sweep_client *client =
        &clients->clients[node][SWEEP_SUBSCRIBER];

    return client->was_unsubscribed || sim_is_closed(client->own.conn);
}

uint32_t
sweep_clients_missed(const struct sweep_clients *clients, uint32_t node,
                     uint32_t sender, enum sweep_kind kind)
{
    const struct sweep_client *client =
        &clients->clients[node][SWEEP_SUBSCRIBER];
    bool is_script = kind == SWEEP_PUBLISHING_SCRIPT;
    const bool *has = clients->has_message[node][sender][is_script];
    uint32_t count = 0;

    if (sim_is_closed(client->own.conn)) return 0;
    for (uint32_t i = client->earlier[sender][is_script] + 1;
         i <= clients->clients[sender][kind].answered; i++)
        count += !has[i];
    return count;
}
