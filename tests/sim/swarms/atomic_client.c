/*
 * The clients of atomic.h.
 */
#include "sim/swarms/atomic_history.h"

#include "base/memory.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    FILLER_BYTES = 1000,
    FILLERS_AT_ONCE = 30, /* sim_call() takes 64 words */
    RECENT = 40,          /* how many requests back SMOVE looks for a token */
};

#define ADD_LUA(key, amount)                                                   \
    "redis.call('set'," key ",string.format('%%d',"                            \
    "(redis.call('get'," key ") or 0)+" amount ")) "

struct writer {
    struct atomic *load;
    struct sim_conn *conn;
    struct buf got, out;
    uint32_t index, node;
    int64_t sent_ms;
    uint32_t next, end; /* the requests that await replies */
};

struct atomic {
    struct sim *sim;
    struct verdict *verdict;
    struct atomic_history history;
    struct writer clients[ATOMIC_CLIENTS_MAX];
    uint32_t first_request; /* after the fillers */
    uint32_t baton;         /* where it probably is */
    uint64_t first_life;
    bool is_closing;
};

static uint32_t
pick(const struct atomic *load, uint32_t count)
{
    return (uint32_t)rng_below(sim_rng(load->sim), count);
}

static uint32_t
pick_key(const struct atomic *load, uint32_t first, uint32_t end)
{
    return first + pick(load, end - first);
}

static uint32_t
pick_other(const struct atomic *load, uint32_t first, uint32_t end,
           uint32_t not_this)
{
    uint32_t key = pick_key(load, first, end - 1);

    return key + (key >= not_this);
}

/* The command that adds an element to a journal, queue or bag is `name`, the
 * key, `before`, the element and `after`. */
struct adder {
    const char *name, *before, *after;
};

static struct adder
adder_of(uint32_t key)
{
    if (key == KEY_TEXT) return (struct adder){"APPEND", "", ""};
    if (key == KEY_ZSET) return (struct adder){"ZADD", "1", ""};
    if (key == KEY_HASH || key == KEY_LARGE_HASH)
        return (struct adder){"HSET", "", "1"};
    if (key == KEY_LARGE_LIST || (key >= KEY_QUEUE && key < KEY_BAG))
        return (struct adder){"RPUSH", "", ""};
    return (struct adder){"SADD", "", ""};
}

/* ---- requests ---- */

static struct atomic_request *
current(struct writer *client)
{
    return &client->load->history.requests[client->end];
}

static void say(struct writer *client, const char *format, ...)
    PRINTF_LIKE(2, 3);

/* Add an inline command to the current request. */
static void
say(struct writer *client, const char *format, ...)
{
    char line[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    buf_must_printf(&client->out, "%s\r\n", line);
    current(client)->replies++;
    if (client->load->history.config.is_noisy) {
        printf("%8lld ms  client %u #%u > %s\n",
               (long long)sim_now_ms(client->load->sim), client->index,
               client->end, line);
    }
}

static void
say_add(struct writer *client, uint32_t key)
{
    const char *name = client->load->history.names[key];
    struct adder adder = adder_of(key);

    say(client, "%s %s %s #%u %s", adder.name, name, adder.before, client->end,
        adder.after);
}

/* Return two or three journals, none before `first`. */
static uint32_t
pick_journals(const struct atomic *load, uint32_t first, uint32_t one)
{
    return 1u << one | 1u << pick_other(load, first, KEY_QUEUE, one) |
           pick(load, 2) << pick_key(load, first, KEY_QUEUE);
}

static void
say_marks(struct writer *client, uint32_t journals)
{
    uint32_t start = pick(client->load, KEY_QUEUE), i;

    current(client)->journals = journals;
    say(client, "MULTI");
    for (i = 0; i < KEY_QUEUE; i++) {
        if (journals >> (start + i) % KEY_QUEUE & 1)
            say_add(client, (start + i) % KEY_QUEUE);
    }
    say(client, "EXEC");
}

/* Every other script goes on as a dry run, if the ring has several sets. */
static const char *
detour(const struct writer *client)
{
    return client->end % 2 == 0 ? "for i = 1, 3 do redis.call('exists',i) end "
                                : "";
}

static void
say_marks_script(struct writer *client, uint32_t journals)
{
    struct buf script = {0}, keys = {0};
    uint32_t key, count = 0;

    current(client)->journals = journals;
    buf_must_printf(&script, "%s ", detour(client));
    for (key = 0; key < KEY_QUEUE; key++) {
        struct adder adder = adder_of(key);

        if ((journals >> key & 1) == 0) continue;
        buf_must_printf(&script, "redis.call('%s','%s',%s%sARGV[1]%s%s) ",
                        adder.name, client->load->history.names[key],
                        adder.before, adder.before[0] != '\0' ? "," : "",
                        adder.after[0] != '\0' ? "," : "", adder.after);
        if (count > 0 && *detour(client) != '\0') continue; /* undeclared */
        count++;
        buf_must_printf(&keys, " %s", client->load->history.names[key]);
    }
    say(client, "EVAL \"%.*s\" %u%.*s #%u", (int)script.used, script.data,
        count, (int)keys.used, keys.data, client->end);
    buf_deinit(&script);
    buf_deinit(&keys);
}

/* Most moves take from a small queue, so that those are often empty. */
static void
say_queue_move(struct writer *client, enum atomic_job job)
{
    struct atomic *load = client->load;
    uint32_t from = pick_key(load, KEY_QUEUE, KEY_BAG - (pick(load, 6) != 0));
    const char *source = load->history.names[from];
    const char *target =
        load->history.names[pick_other(load, KEY_QUEUE, KEY_BAG, from)];

    if (job == ATOMIC_RENAMENX)
        say(client, "RENAMENX %s %s", source, target);
    else
        say(client, "LMOVE %s %s RIGHT LEFT", source, target);
}

/* Move a token whose SADD has finished, as a retried SADD would add it again.
 */
static void
say_smove(struct writer *client)
{
    struct atomic *load = client->load;
    const struct atomic_history *history = &load->history;
    uint32_t back = pick(load, 4) == 0, skip = pick(load, 3), i;
    uint32_t token = client->end;

    for (i = client->end;
         i-- > load->first_request && i + RECENT > client->end;) {
        if (history->requests[i].job != ATOMIC_SADD ||
            history->requests[i].end != REQUEST_DONE)
            continue;
        token = i;
        if (skip-- == 0) break;
    }
    say(client, "SMOVE %s %s #%u", history->names[KEY_BAG + back],
        history->names[KEY_BAG + 1 - back], token);
}

static void
say_transfer(struct writer *client, enum atomic_job job)
{
    struct atomic *load = client->load;
    uint32_t first = job == ATOMIC_TRANSFER ? KEY_ACCOUNT : KEY_COUNTER;
    uint32_t end = job == ATOMIC_TRANSFER ? KEY_COUNTER : KEY_BATON;
    uint32_t from = pick_key(load, first, end);
    const char *source = load->history.names[from];
    const char *target =
        load->history.names[pick_other(load, first, end, from)];

    /* The amount is the request's number, which shows in a wrong sum. */
    if (job == ATOMIC_TRANSFER) {
        say(client,
            "EVAL \"" ADD_LUA("KEYS[1]", "-ARGV[1]") "%s" ADD_LUA(
                "KEYS[2]", "ARGV[1]") "\" 2 %s %s %u",
            detour(client), source, target, client->end);
        return;
    }
    say(client, "MULTI");
    say(client, "DECRBY %s %u", source, client->end);
    say(client, "INCRBY %s %u", target, client->end);
    say(client, "EXEC");
}

static void
say_rename(struct writer *client)
{
    struct atomic *load = client->load;
    uint32_t from =
        pick(load, 3) == 0 ? pick_key(load, KEY_BATON, KEY_COUNT) : load->baton;
    uint32_t to = pick_other(load, KEY_BATON, KEY_COUNT, from);

    if (from == load->baton) load->baton = to;
    say(client, "RENAME %s %s", load->history.names[from],
        load->history.names[to]);
}

static void
say_read(struct writer *client)
{
    uint32_t key = pick(client->load, KEY_COUNT);
    const char *command = "EXISTS";

    if (key == KEY_TEXT || key >= KEY_ACCOUNT) command = "GET";
    if (key >= KEY_QUEUE && key < KEY_BAG) command = "LLEN";
    if (key == KEY_HASH || key == KEY_LARGE_HASH) command = "HLEN";
    say(client, "%s %s", command, client->load->history.names[key]);
}

static void
say_job(struct writer *client, enum atomic_job job)
{
    struct atomic *load = client->load;
    const struct atomic_history *history = &load->history;
    uint32_t key;

    switch (job) {
    case ATOMIC_MARK:
        key = pick(load, KEY_QUEUE);
        current(client)->journals = 1u << key;
        say_add(client, key);
        break;
    case ATOMIC_MARK_MULTI:
        say_marks(client, pick_journals(load, 0, pick(load, KEY_HASH)));
        break;
    case ATOMIC_MARK_SCRIPT:
        say_marks_script(client, pick_journals(load, 0, pick(load, KEY_QUEUE)));
        break;
    case ATOMIC_MARK_MERGEABLE:
        key = pick_key(load, KEY_HASH, KEY_QUEUE);
        say_marks(client, pick_journals(load, KEY_HASH, key));
        break;
    case ATOMIC_PUSH:
        say_add(client,
                pick_key(load, KEY_QUEUE, KEY_BAG - (pick(load, 3) != 0)));
        break;
    case ATOMIC_LMOVE:
    case ATOMIC_RENAMENX: say_queue_move(client, job); break;
    case ATOMIC_SADD: say_add(client, KEY_BAG + (pick(load, 4) == 0)); break;
    case ATOMIC_SMOVE: say_smove(client); break;
    case ATOMIC_DEPOSIT:
        say(client, "EVAL \"" ADD_LUA("KEYS[1]", "ARGV[1]") "\" 1 %s %d",
            history->names[pick_key(load, KEY_ACCOUNT, KEY_COUNTER)], DEPOSIT);
        break;
    case ATOMIC_INCRBY:
        say(client, "INCRBY %s %d",
            history->names[pick_key(load, KEY_COUNTER, KEY_BATON)], DEPOSIT);
        break;
    case ATOMIC_TRANSFER:
    case ATOMIC_INCRBY_MULTI: say_transfer(client, job); break;
    case ATOMIC_RENAME: say_rename(client); break;
    case ATOMIC_READ: say_read(client); break;
    case ATOMIC_JOBS: ASSERT(false);
    }
}

/* ---- connections ---- */

static sim_on_time send_pipeline;

static void
think(struct writer *client)
{
    struct atomic *load = client->load;

    sim_at(load->sim,
           sim_now_ms(load->sim) + 1 +
               pick(load, load->history.config.think_ms),
           send_pipeline, client);
}

static bool
is_error(struct bytes reply, const char *prefix)
{
    return reply.size > strlen(prefix) && reply.data[0] == '-' &&
           memcmp(reply.data + 1, prefix, strlen(prefix)) == 0;
}

static void
take_reply(struct writer *client, struct bytes reply)
{
    struct atomic *load = client->load;
    struct atomic_request *request = &load->history.requests[client->next];
    bool is_expected = reply.data[0] == '+';

    if (--request->replies == 0) {
        if (load->history.config.is_noisy) {
            printf("%8lld ms  client %u #%u < %.*s\n",
                   (long long)sim_now_ms(load->sim), client->index,
                   client->next,
                   (int)((const char *)memchr(reply.data, '\r', reply.size) -
                         reply.data),
                   reply.data);
        }
        availability_judge(
            load->history.config.availability,
            &(struct answered_command){.node = client->node,
                                       .sent_ms = client->sent_ms,
                                       .reply = reply});
        if (is_error(reply, "NOQUORUM") || is_error(reply, "ERR no such key"))
            request->end = REQUEST_REFUSED;
        else if (reply.data[0] != '-')
            request->end = REQUEST_DONE;
        is_expected =
            request->end != REQUEST_UNKNOWN || is_error(reply, "UNCERTAIN");
        client->next++;
    }
    if (!is_expected)
        verdict_add(load->verdict, "job %d got %.*s", request->job,
                    (int)reply.size, reply.data);
}

static void
hang_up(struct writer *client)
{
    sim_disconnect(client->load->sim, client->conn);
    client->conn = NULL;
    client->got.used = 0;
    client->next = client->end;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct writer *client = context;
    size_t at = 0, size;

    (void)conn;
    if (bytes.size == 0) {
        if (client->next < client->end) think(client);
        hang_up(client);
        return;
    }
    buf_must_add(&client->got, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_rest(&client->got, at))) > 0) {
        ASSERT(client->next < client->end);
        take_reply(client, bytes_of(client->got.data + at, size));
        at += size;
    }
    client->got.used -= at;
    memmove(client->got.data, client->got.data + at, client->got.used);
    if (client->next == client->end) think(client);
}

/* A restarted node could refuse MULTI with LOADING and then run the rest of the
 * pipeline as single commands, so clients avoid it. */
static bool
connect_anywhere(struct writer *client)
{
    struct atomic *load = client->load;
    uint32_t node = pick(load, load->history.config.nodes);

    if (client->end == 0 && client->index < load->history.config.near_clients)
        node = load->history.config.primary;
    if (sim_life(load->sim, node) != load->first_life) return false;
    client->node = node;
    client->conn =
        sim_connect(load->sim, node, pick(load, sim_workers(load->sim)), client,
                    NULL, on_bytes);
    if (client->conn != NULL && load->history.config.is_noisy)
        printf("client %u connects to node %u\n", client->index, node);
    return client->conn != NULL;
}

static void
send_pipeline(void *context)
{
    struct writer *client = context;
    struct atomic *load = client->load;
    struct atomic_history *history = &load->history;
    uint32_t depth = 1 + pick(load, history->config.depth);
    bool is_new = client->conn == NULL;

    if (load->is_closing || history->count + depth > REQUESTS_MAX) return;
    if (is_new && !connect_anywhere(client)) {
        think(client);
        return;
    }
    client->next = client->end = history->count;
    client->out.used = 0;
    client->sent_ms = sim_now_ms(load->sim);
    if (is_new) say(client, "SELECT %u", history->config.db);
    for (; depth > 0; depth--) {
        do {
            current(client)->job = (enum atomic_job)pick(load, ATOMIC_JOBS);
        } while ((history->config.jobs >> current(client)->job & 1) == 0);
        say_job(client, current(client)->job);
        history->count = ++client->end;
    }
    sim_send(load->sim, client->conn, buf_bytes(&client->out));
}

/* ---- beginning and end ---- */

static void
name_keys(struct atomic_history *history)
{
    static const char *const journals[] = {
        "text", "large-list", "hash", "set", "large-hash", "large-set", "zset"};
    uint32_t key;

    for (key = 0; key < KEY_COUNT; key++) {
        (void)snprintf(history->names[key], ATOMIC_NAME_BYTES,
                       history->config.has_rules ? "%c:%s%c" : "{%c}%s%c",
                       history->config.tags[key % strlen(history->config.tags)],
                       key < KEY_QUEUE     ? journals[key]
                       : key < KEY_BAG     ? "queue"
                       : key < KEY_ACCOUNT ? "bag"
                       : key < KEY_COUNTER ? "account"
                       : key < KEY_BATON   ? "counter"
                                           : "baton",
                       key < KEY_QUEUE ? '\0' : (char)('A' + key - KEY_QUEUE));
    }
}

/* Run a command that must succeed, on the connection of sim_call(). */
static void
prepare(struct atomic *load, const char *line)
{
    const char *reply = sim_call(load->sim, 0, line);

    if (reply[0] != '+' && reply[0] != ':')
        verdict_add(load->verdict, "%.40s: %s", line, reply);
}

/* Add padded elements, each recorded as an acknowledged request. */
static void
fill(struct atomic *load, uint32_t key, enum atomic_job job)
{
    struct atomic_history *history = &load->history;
    uint32_t left = history->config.large_bytes / FILLER_BYTES, i;
    struct adder adder = adder_of(key);
    struct buf line = {0};

    while (left > 0) {
        line.used = 0;
        buf_must_printf(&line, "%s %s", adder.name, history->names[key]);
        for (i = 0; i < FILLERS_AT_ONCE && left > 0; i++, left--) {
            buf_must_printf(&line, " #%u:%0*d %s", history->count, FILLER_BYTES,
                            0, adder.after);
            history->requests[history->count++] = (struct atomic_request){
                .job = job,
                .end = REQUEST_DONE,
                .journals = job == ATOMIC_MARK ? 1u << key : 0};
        }
        buf_must_add(&line, "", 1);
        prepare(load, line.data);
    }
    buf_deinit(&line);
}

static void
select_db(struct atomic *load)
{
    char line[32];

    (void)snprintf(line, sizeof(line), "SELECT %u", load->history.config.db);
    prepare(load, line);
}

struct atomic *
atomic_open(struct sim *sim, const struct atomic_config *config,
            struct verdict *verdict)
{
    struct atomic *load = mem_must_zero(sizeof(*load));
    char line[64];
    uint32_t i;

    ASSERT(config->clients <= ATOMIC_CLIENTS_MAX && config->jobs != 0);
    load->sim = sim;
    load->verdict = verdict;
    load->history.config = *config;
    load->baton = KEY_BATON;
    load->first_life = sim_life(sim, 0);
    name_keys(&load->history);
    select_db(load);
    (void)snprintf(line, sizeof(line), "SET %s baton",
                   load->history.names[KEY_BATON]);
    prepare(load, line);
    if (config->jobs & ((1u << ATOMIC_PUSH) - 1)) {
        fill(load, KEY_LARGE_LIST, ATOMIC_MARK);
        fill(load, KEY_LARGE_HASH, ATOMIC_MARK);
        fill(load, KEY_LARGE_SET, ATOMIC_MARK);
    }
    if (config->jobs >> ATOMIC_LMOVE & 1) fill(load, KEY_BAG - 1, ATOMIC_PUSH);
    if (config->jobs >> ATOMIC_SMOVE & 1)
        fill(load, KEY_ACCOUNT - 1, ATOMIC_SADD);
    load->first_request = load->history.count;
    for (i = 0; i < config->clients; i++) {
        load->clients[i] = (struct writer){.load = load, .index = i};
        think(&load->clients[i]);
    }
    return load;
}

void
atomic_pace(struct atomic *load, uint32_t think_ms)
{
    load->history.config.think_ms = think_ms;
}

void
atomic_close(struct atomic *load)
{
    load->is_closing = true;
}

void
atomic_end(struct atomic *load, struct atomic_totals *totals)
{
    const struct atomic_history *history = &load->history;
    uint32_t i;

    for (i = 0; i < history->config.clients; i++) {
        struct writer *client = &load->clients[i];

        if (client->next < client->end && !sim_is_closed(client->conn))
            verdict_add(load->verdict, "#%u got no reply", client->next);
        if (client->conn != NULL) hang_up(client);
        buf_deinit(&client->got);
        buf_deinit(&client->out);
    }
    select_db(load);
    check_atomic(load->sim, history, load->verdict);
    for (i = load->first_request; i < history->count; i++) {
        totals->done += history->requests[i].end == REQUEST_DONE;
        totals->refused += history->requests[i].end == REQUEST_REFUSED;
        totals->unknown += history->requests[i].end == REQUEST_UNKNOWN;
    }
    mem_free(load);
}
