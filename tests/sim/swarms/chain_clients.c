/*
 * A key's version is its number, its length or its count of elements. For a key
 * or field with a TTL, it is 1 once that has expired.
 */
#include "sim/swarms/chain_clients.h"

#include <stdio.h>
#include <stdlib.h>

enum { LARGE_BYTES = 66000, THINK_MS = 40, PIPELINE_MAX = 8, ROUND_MS = 50 };

/* The first key of each family. */
enum { COUNTER = 0, TEXT = 6, SET = 10, HASH = 12, LARGE = 14, EXPIRING = 16 };

/* A and B are different keys of the family, and T is the other in A's slot. */
static const struct request {
    const char *text;
    uint32_t weight, first, count;
    bool is_write;
} requests[] = {
    {"get A", 30, COUNTER, 6, false},
    {"mget A T", 5, COUNTER, 6, false},
    {"multi\nget A\nget B\nexec", 2, COUNTER, 6, false},
    {"eval \"return redis.call('get', 'A')\" 1 A", 2, COUNTER, 6, false},
    {"get A", 12, TEXT, 4, false},
    {"strlen A", 2, TEXT, 4, false},
    {"sunion A A", 3, SET, 2, false},
    {"smembers A", 2, SET, 2, false},
    {"hget A n", 4, HASH, 2, false},
    {"get A", 3, LARGE, 2, false},
    {"hget A n", 5, EXPIRING, 1, false},
    {"incr A", 12, COUNTER, 6, true},
    {"multi\nincr A\nincr B\nexec", 2, COUNTER, 6, true},
    {"eval \"return {redis.call('incr', 'A'), redis.call('incr', 'B')}\" 1 A",
     2, COUNTER, 6, true},
    {"append A x", 8, TEXT, 4, true},
    {"eval \"local n = redis.call('scard', 'A') return n + redis.call('sadd', "
     "'A', n)\" 1 A",
     2, SET, 2, true},
    {"hincrby A n 1", 2, HASH, 2, true},
    {"append A x", 2, LARGE, 2, true},
};

static uint32_t
roll(const struct chain_clients *all, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(all->world->sim), below);
}

static void
expand(struct buf *out, const char *text, const uint32_t *keys)
{
    for (; *text != '\0'; text++) {
        if (strchr("ABT", *text) != NULL) {
            uint32_t key = keys[*text != 'A'];

            buf_must_printf(out, "{%u}%u", key / 2, key);
        } else {
            buf_must_add(out, text, 1);
        }
    }
}

static uint32_t
first_length(const struct chain_clients *all, uint32_t key)
{
    return key >= LARGE && all->has_large_values ? LARGE_BYTES : 200;
}

/* ---- Replies ---- */

static uint32_t
number_at(const char *text)
{
    return (uint32_t)strtoul(text, NULL, 10);
}

static uint32_t
version_in(const struct chain_clients *all, const struct chain_command *command,
           const char *reply)
{
    uint32_t family = requests[command->kind].first;

    if (reply[1] == '-') return family == EXPIRING;
    if (family == TEXT || family == LARGE)
        return number_at(reply + 1) - first_length(all, family);
    return number_at(*reply == '$' ? (const char *)memchr(reply, '\n', 8)
                                   : reply + 1);
}

static void
note_doubt(struct chain_clients *all, const struct chain_command *command)
{
    for (uint32_t i = 0; i < command->key_count; i++)
        all->history.unknown[command->keys[i]] += command->is_write;
}

/* An expiry has no place in the log: a batch judges it when it runs, but others
 * see that batch only once it commits. So it is checked for its key alone. */
static void
check_expiry(struct chain_client *client, const struct chain_command *read)
{
    struct chain_clients *all = client->all;
    uint64_t *gone = &all->seen_gone[read->keys[0]];

    /* Without the cycle counter, a suspended worker keeps its turn's time. */
    if (all->world->has_threads) return;
    if (read->versions[0] != 0) {
        client->last_gone = read->keys[0];
        if (*gone == 0) *gone = read->answered;
    } else if (client->last_gone == read->keys[0] ||
               (*gone != 0 && *gone < read->sent)) {
        ordered_fail(all->world, "expired key %u is back at node %u",
                     read->keys[0], client->node);
    }
}

static void
take_reply(struct chain_client *client, struct bytes reply)
{
    struct chain_clients *all = client->all;
    struct chain_command *command =
        &client->pending[client->answered++ % CHAIN_PENDING_MAX];
    size_t at = command->key_count > 1 ? strlen("*2\r\n") : 0;

    all->world->replies++;
    if (*reply.data == '-') {
        bool is_uncertain = reply.data[1] == 'U';

        all->world->errors++;
        if (is_uncertain) note_doubt(all, command);
        /* A script or MULTI may run as a write although it only reads. */
        if (!(all->world->disturbed >> client->node & 1) ||
            (is_uncertain && !command->is_write &&
             strpbrk(requests[command->kind].text, "\n\"") == NULL))
            ordered_fail(all->world, "request %u at node %u got %.*s",
                         command->kind, client->node, (int)reply.size,
                         reply.data);
        return;
    }
    for (uint32_t i = 0; i < command->key_count; i++) {
        command->versions[i] = version_in(all, command, reply.data + at);
        ASSERT(command->versions[i] <= all->events);
        at += sim_reply_size(bytes_of(reply.data + at, reply.size - at));
    }
    command->answered = ++all->events;
    if (command->keys[0] >= EXPIRING) {
        check_expiry(client, command);
        return;
    }
    buf_must_add(&all->history.commands[client - all->each], command,
                 sizeof(*command));
}

static uint32_t
lines_before_last(const struct chain_command *command)
{
    uint32_t count = 0;

    for (const char *at = requests[command->kind].text; *at != '\0'; at++)
        count += *at == '\n';
    return count;
}

/* Each line of a request has a reply, and the last one is its result. A node
 * that loads refuses the lines inside MULTI, so those are not always QUEUED. */
static void
match_reply(struct chain_client *client, struct bytes reply)
{
    const struct chain_command *command =
        &client->pending[client->answered % CHAIN_PENDING_MAX];
    bool is_last = client->lines_answered == lines_before_last(command);
    bool is_error = *reply.data == '-', is_status = *reply.data == '+';

    if (client->answered == client->sent ||
        (!is_error &&
         (is_last ? is_status || client->is_aborted : !is_status))) {
        ordered_fail(client->all->world, "node %u has sent a stray %.*s",
                     client->node, (int)reply.size, reply.data);
    } else if (is_last) {
        client->lines_answered = 0;
        client->is_aborted = false;
        take_reply(client, reply);
    } else {
        client->lines_answered++;
        client->is_aborted |= is_error;
    }
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct chain_client *client = context;
    struct buf *input = &client->input;
    size_t at = 0, size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(input, bytes.data, bytes.size);
    for (; (size = sim_reply_size(buf_rest(input, at))) > 0; at += size)
        match_reply(client, bytes_of(input->data + at, size));
    input->used -= at;
    memmove(input->data, input->data + at, input->used);
}

/* ---- Requests ---- */

static void
add_command(struct chain_client *client, bool only_reads, struct buf *out)
{
    enum { READS_WEIGHT = 70, ALL_WEIGHT = 100 };
    struct chain_clients *all = client->all;
    struct chain_command command = {.sent = ++all->events,
                                    .sent_ms = sim_now_ms(all->world->sim)};
    const struct request *request = requests;
    uint32_t at;

    for (uint32_t left = roll(all, only_reads ? READS_WEIGHT : ALL_WEIGHT);
         left >= request->weight; request++)
        left -= request->weight;
    at = roll(all, request->count);
    command.kind = (uint32_t)(request - requests);
    command.is_write = request->is_write;
    command.keys[command.key_count++] =
        request->first == EXPIRING ? all->expiring : request->first + at;
    if (strchr(request->text, 'T') != NULL)
        command.keys[command.key_count++] = command.keys[0] ^ 1;
    if (strchr(request->text, 'B') != NULL)
        command.keys[command.key_count++] =
            request->first +
            (at + 1 + roll(all, request->count - 1)) % request->count;
    expand(out, request->text, command.keys);
    buf_must_add(out, "\n", 1);
    client->pending[client->sent++ % CHAIN_PENDING_MAX] = command;
}

static bool
connect_client(struct chain_client *client)
{
    struct chain_clients *all = client->all;
    struct sim *sim = all->world->sim;

    if (client->conn != NULL && (sim_is_closed(client->conn) ||
                                 client->life != sim_life(sim, client->node))) {
        if (!(all->world->disturbed >> client->node & 1))
            ordered_fail(all->world, "node %u has closed a connection",
                         client->node);
        sim_disconnect(sim, client->conn);
        client->conn = NULL;
        client->input.used = 0;
        client->lines_answered = 0;
        client->is_aborted = false;
        while (client->answered < client->sent)
            note_doubt(
                all, &client->pending[client->answered++ % CHAIN_PENDING_MAX]);
    }
    if (client->conn == NULL && sim_is_up(sim, client->node) &&
        !sim_ring_view(sim, client->node)->is_alone) {
        client->life = sim_life(sim, client->node);
        client->conn =
            sim_connect(sim, client->node, roll(all, sim_workers(sim)), client,
                        NULL, on_bytes);
    }
    return client->conn != NULL;
}

static void
step(void *context)
{
    struct chain_client *client = context;
    struct chain_clients *all = client->all;
    struct sim *sim = all->world->sim;
    bool is_shared = (client - all->each) % 2, only_reads = roll(all, 3) == 0;
    struct buf out = {0};

    sim_at(sim, sim_now_ms(sim) + 1 + roll(all, roll(all, 2) ? THINK_MS : 3),
           step, client);
    if (!connect_client(client) || all->is_resting ||
        client->sent - client->answered >
            (is_shared ? CHAIN_PENDING_MAX - PIPELINE_MAX : 0U))
        return;
    for (uint32_t left = 1 + roll(all, is_shared ? 4 : PIPELINE_MAX); left > 0;
         left--)
        add_command(client, only_reads, &out);
    sim_send(sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- The keys ---- */

static void
prepare_key(struct chain_clients *all, const char *text, uint32_t key,
            uint32_t number, const char *rest)
{
    uint32_t node = (uint32_t)__builtin_ctz(~all->world->disturbed);
    struct buf line = {0};
    const char *reply;

    expand(&line, text, (uint32_t[]){key, key});
    buf_must_printf(&line, " %u %s%c", number, rest, 0);
    reply = sim_call(all->world->sim, node, line.data);
    if (*reply != ':') ordered_fail(all->world, "%s got %s", line.data, reply);
    buf_deinit(&line);
}

static void
add_expiring(struct chain_clients *all, uint32_t key)
{
    uint32_t ms = 20 + roll(all, ROUND_MS);

    prepare_key(all, "hset A n", key, 0, "other 0");
    if (key % 2 == 0) {
        prepare_key(all, "pexpire A", key, ms, "");
    } else {
        prepare_key(all, "hsetex A px", key, ms, "fields 1 n 0");
    }
    all->expiring = key;
}

static void
spill(struct chain_clients *all, uint32_t number)
{
    struct buf name = {0};

    expand(&name, "A", (uint32_t[]){number, number});
    all->spilled += ordered_spill(all->world, buf_bytes(&name));
    buf_deinit(&name);
}

void
chain_clients_start(struct chain_clients *all, struct ordered_world *world)
{
    all->world = world;
    for (uint32_t key = TEXT; key < EXPIRING; key++) {
        if (key < SET || key >= LARGE)
            prepare_key(all, "setrange A", key, first_length(all, key) - 1,
                        "x");
    }
    add_expiring(all, EXPIRING);
    for (uint32_t i = 0; i < 2 * world->nodes; i++) {
        all->each[i].all = all;
        all->each[i].node = i / 2;
        step(&all->each[i]);
    }
}

void
chain_clients_work(struct chain_clients *all, int64_t ms)
{
    struct sim *sim = all->world->sim;

    for (int64_t end_ms = sim_now_ms(sim) + ms; sim_now_ms(sim) < end_ms;) {
        if (all->expiring + 1 < CHAIN_KEYS_MAX)
            add_expiring(all, all->expiring + 1);
        for (uint32_t i = 0; i < ROUND_MS; i += 5) {
            spill(all, TEXT + roll(all, EXPIRING - TEXT));
            (void)sim_run_for(sim, 5);
        }
    }
}

void
chain_clients_end(struct chain_clients *all)
{
    all->is_resting = true;
    for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++) {
        const struct chain_client *client = &all->each[i];

        for (uint32_t k = 0; k < 300 && client->answered < client->sent; k++)
            (void)sim_run_for(all->world->sim, 100);
        if (client->answered < client->sent)
            ordered_fail(all->world, "client %u has no reply", i);
    }
    for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++)
        buf_deinit(&all->each[i].input);
    chain_history_check(&all->history, all->world);
}
