/*
 * Commands are templates, with one command on each line:
 *
 *     #  the trial's number      @  its number modulo SHARED_KEYS
 *     _  enough bytes for the disk tier      ^  too many for a batch
 */
#include "sim/swarms/idioms.h"

#include "base/memory.h"
#include "storage/store/lookup.h"

#include <stdio.h>

enum {
    CLIENTS = 3,
    TASKS_MAX = CLIENTS * 8,
    PENDING_MAX = 128,
    SHARED_KEYS = 2
};

/* The reply to `read` contains `sign` exactly if `write` has taken effect. */
struct effect {
    const char *setup, *write, *read, *sign;
};

static const struct effect DATA[] = {
    {"", "SET data# new", "GET data#", "new"},
    {"", "SET data# new^ EX 900", "GETRANGE data# 0 2", "new"},
    {"SET data# _", "SETEX data# 900 new", "GET data#", "new"},
    {"SET data# _", "APPEND data# new", "MGET more# data#", "new"},
    {"", "INCRBY data# 77", "GET data#", "77"},
    {"", "MSET more# 1 data# new", "EXISTS more# data#", ":2"},
    {"HSET data# a _", "HSET data# b new", "HGET data# b", "new"},
    {"HSET data# a _", "DEL data#\nHSET data# b new\nEXPIRE data# 900",
     "HGETALL data#", "new"},
    {"", "EVAL \"redis.call('SET', KEYS[1], 'new')\" 1 data#", "GET data#",
     "new"},
    {"", "JSON.SET data# $ 77", "JSON.GET data#", "77"},
    {"SET data# _", "MULTI\nAPPEND data# new\nEXEC", "GET data#", "new"},
    {"", "MULTI\nSET more# 1\nHSET data# b new\nEXEC",
     "MULTI\nEXISTS more# data#\nEXEC", ":2"},
};

static const struct effect NAMES[] = {
    {"", "SADD set@ #", "SISMEMBER set@ #", ":1"},
    {"", "SADD name# #", "SCARD name#", ":1"},
    {"", "ZADD sorted@ 77 #", "ZSCORE sorted@ #", "77"},
    {"", "LPUSH list@ #", "LPOS list@ #", ":"},
    {"", "RPUSH name# #", "LLEN name#", ":1"},
    {"", "XADD name# * id #", "XLEN name#", ":1"},
};

static const struct effect LOCKS[] = {
    {"", "SET lock# # NX PX 900000", "EXISTS lock#", ":1"},
    {"", "SET lock# # ex 900 nx", "EXISTS lock#", ":1"},
    {"", "SETNX lock# #", "EXISTS lock#", ":1"},
};

#define UNLOCK                                                                 \
    "EVAL \"return redis.call('GET', KEYS[1]) == ARGV[1] and "                 \
    "redis.call('DEL', KEYS[1])\" 1 "

static const struct effect RELEASES[] = {
    {"SET lock# #", "DEL lock#", "SET lock# 0 NX", "OK"},
    {"SET lock# #", "UNLINK lock#", "EXISTS lock#", ":0"},
    {"SET lock# #", "DELIFEQ lock# #", "EXISTS lock#", ":0"},
    {"SET lock# #", UNLOCK "lock# #", "SET lock# 0 NX", "OK"},
};

static const struct effect DELETION = {"SET data# _", "DEL data#",
                                       "EXISTS data#", ":0"};
static const struct effect MUTEX = {"", "SET mutex@ # NX", "", "OK"};
static const struct effect GUARDED = {"", "APPEND count@ x", "STRLEN count@",
                                      ""};

/* The commands of one template. */
struct call {
    uint32_t pending;
    struct buf reply; /* the last, as a C string */
};

struct connection {
    struct idioms *all;
    struct sim_conn *conn;
    uint32_t node;
    bool is_shared;
    enum idiom idiom; /* of a private connection */
    struct buf in, out;
    struct call *calls[PENDING_MAX]; /* indexed by these counts of commands */
    uint32_t answered, sent, queued;
};

enum stage {
    IDLE,
    SETTING_UP,
    BETWEEN,
    POLLING,
    CHECKING,
    COMPETING,
    RELEASING
};

struct task {
    struct connection *client, witness;
    enum idiom idiom;
    enum stage stage;
    uint32_t trial;
    const struct effect *first, *second;
    struct call first_call, second_call, look;
};

struct idioms {
    struct sim *sim;
    struct idioms_config config;
    struct verdict *verdict;
    struct idioms_totals *totals;
    struct connection clients[CLIENTS], locker;
    struct call locking;
    struct task tasks[TASKS_MAX];
    uint32_t task_count, trials;
    uint32_t counts[SHARED_KEYS]; /* what each lock's next holder must read */
};

static uint32_t
roll(struct idioms *all, uint32_t sides)
{
    return (uint32_t)rng_below(sim_rng(all->sim), sides);
}

#define PICK(all, table) (&(table)[roll(all, ARRAY_LEN(table))])

/* ---- Connections ---- */

static void
trace(const struct connection *client, char direction, struct bytes text)
{
    if (!client->all->config.is_noisy) return;
    printf("%8lld ms  node %u client %zu %c ",
           (long long)sim_now_ms(client->all->sim), client->node,
           (size_t)((const char *)client - (const char *)client->all) /
               sizeof(*client),
           direction);
    for (size_t i = 0; i < min_u64(text.size, 120); i++)
        putchar(text.data[i] < ' ' ? ' ' : text.data[i]);
    putchar('\n');
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct connection *client = context;
    size_t size;

    (void)conn;
    if (bytes.size == 0) return; /* its tasks will not finish */
    buf_must_add(&client->in, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&client->in))) > 0) {
        struct call *call = client->calls[client->answered++ % PENDING_MAX];

        ASSERT(client->answered <= client->sent);
        trace(client, '<', bytes_of(client->in.data, size));
        call->pending--;
        call->reply.used = 0;
        buf_must_add(&call->reply, client->in.data, size);
        buf_must_add(&call->reply, "", 1);
        if (call->reply.data[0] == '-')
            verdict_add(client->all->verdict, "node %u: %s", client->node,
                        call->reply.data);
        client->in.used -= size;
        memmove(client->in.data, client->in.data + size, client->in.used);
    }
}

static void
connection_init(struct connection *client, struct idioms *all)
{
    uint32_t nodes = all->config.nodes;

    client->all = all;
    client->node = (all->config.victim + 1 + roll(all, nodes - 1)) % nodes;
    client->conn =
        sim_connect(all->sim, client->node, roll(all, sim_workers(all->sim)),
                    client, NULL, on_bytes);
    ASSERT(client->conn != NULL);
}

static void
connection_deinit(struct connection *client)
{
    buf_deinit(&client->in);
    buf_deinit(&client->out);
}

static void
expand(struct buf *out, const char *template, uint32_t trial)
{
    for (const char *at = template; *at != '\0'; at++) {
        switch (*at) {
        case '#': buf_must_printf(out, "%u", trial); break;
        case '@': buf_must_printf(out, "%u", trial % SHARED_KEYS); break;
        case '_': buf_must_printf(out, "%0100d", 0); break;
        case '^': buf_must_printf(out, "%020000d", 0); break;
        default: buf_must_add(out, at, 1); break;
        }
    }
}

static void
queue(struct connection *client, struct call *call, const char *template,
      uint32_t trial)
{
    size_t start = client->out.used;

    if (*template == '\0') return;
    expand(&client->out, template, trial);
    buf_must_add(&client->out, "\n", 1);
    trace(client, '>', buf_rest(&client->out, start));
    for (const char *at = template; at != NULL; at = strchr(at + 1, '\n')) {
        ASSERT(client->queued - client->answered < PENDING_MAX);
        client->calls[client->queued++ % PENDING_MAX] = call;
        call->pending++;
    }
}

static void
send_queued(struct connection *client)
{
    if (client->out.used == 0 ||
        (!client->is_shared && client->answered < client->sent))
        return;
    sim_to_arrays(&client->out);
    sim_send(client->all->sim, client->conn, buf_bytes(&client->out));
    client->out.used = 0;
    client->sent = client->queued;
}

/* ---- Obstacles ---- */

static void
spill(struct idioms *all, const char *template, uint32_t trial)
{
    struct buf name = {0};

    expand(&name, template, trial);
    for (uint32_t i = 0; i < all->config.nodes; i++) {
        struct store *store;
        struct store_key key;
        struct found found;

        if (!sim_is_up(all->sim, i) || sim_log(all->sim, i) == NULL) continue;
        store = sim_store(all->sim, i);
        key = store_key(store, 0, buf_bytes(&name));
        found = lookup_key(store, &key);
        if (found.place.bucket != NULL)
            all->totals->spilled += disk_tier_spill(store, &found);
    }
    buf_deinit(&name);
}

/* Across sets, the transaction locks its keys. It changes no value. */
static void
lock_keys(struct idioms *all)
{
    static const char *const touches[] = {"PERSIST data#", "PERSIST data#",
                                          "PERSIST lock#", "PERSIST mutex@",
                                          "PERSIST count@"};

    queue(&all->locker, &all->locking, "MULTI\nINCR transactions", 0);
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t trial = all->tasks[roll(all, all->task_count)].trial;

        queue(&all->locker, &all->locking, *PICK(all, touches), trial);
    }
    queue(&all->locker, &all->locking, "EXEC", 0);
    send_queued(&all->locker);
}

/* ---- Tasks ---- */

static bool
shows(const struct call *call, const struct effect *effect)
{
    return strstr(call->reply.data, effect->sign) != NULL;
}

static const char *
first_command(const struct task *task)
{
    return task->idiom == READ_RELEASE ? task->first->read : task->first->write;
}

static const char *
second_command(const struct task *task)
{
    return task->idiom == LOCK_READ ? task->second->read : task->second->write;
}

static void
judge(struct idioms *all, const struct task *task, bool is_ok)
{
    static const char *const complaints[IDIOMS] = {
        [PUBLISH] = "a name was found without its data",
        [LOCK_READ] = "a lock's holder missed the last holder's write",
        [LOCK_WRITE] = "a write came before its lock",
        [READ_RELEASE] = "a read saw the next holder's write",
        [WRITE_RELEASE] = "a lock was free before its holder's write"};

    all->totals->checked[task->idiom][task->client->is_shared]++;
    if (is_ok) return;
    verdict_add(all->verdict,
                "%s: trial %u, %s connection of node %u: %s, then %s",
                complaints[task->idiom], task->trial,
                task->client->is_shared ? "shared" : "private",
                task->client->node, first_command(task), second_command(task));
}

/* Among many deletions or scripts, only the SET NX shows which is an unlock. */
static bool
needs_own_lock(const struct task *task)
{
    return task->idiom == WRITE_RELEASE &&
           (strstr(task->second->write, "EVAL") != NULL
                ? strstr(task->first->write, "EVAL") != NULL
                : task->first == &DELETION);
}

static void
begin(struct idioms *all, struct task *task)
{
    const struct effect *any =
        roll(all, 4) == 0 ? PICK(all, NAMES) : PICK(all, DATA);

    task->trial = ++all->trials;
    task->idiom =
        task->client->is_shared ? roll(all, IDIOMS) : task->client->idiom;
    if (all->config.only != IDIOMS) task->idiom = all->config.only;
    if (task->idiom == PUBLISH) {
        task->first = PICK(all, DATA);
        task->second = PICK(all, NAMES);
    } else if (task->idiom == LOCK_READ) {
        task->first = &MUTEX;
        task->second = &GUARDED;
    } else if (task->idiom == LOCK_WRITE) {
        task->first = PICK(all, LOCKS);
        task->second = any;
    } else {
        task->first = roll(all, 8) == 0 ? &DELETION : any;
        task->second = PICK(all, RELEASES);
    }
    queue(&task->witness, &task->look, task->first->setup, task->trial);
    if (needs_own_lock(task)) {
        queue(task->client, &task->look, PICK(all, LOCKS)->write, task->trial);
    } else {
        queue(&task->witness, &task->look, task->second->setup, task->trial);
    }
}

static enum stage
send_second(struct task *task)
{
    queue(task->client, &task->second_call, second_command(task), task->trial);
    if (task->idiom == LOCK_READ) return COMPETING;
    queue(&task->witness, &task->look, task->second->read, task->trial);
    return POLLING;
}

static enum stage
send_first(struct idioms *all, struct task *task)
{
    if (all->config.spills)
        spill(all, task->idiom == LOCK_READ ? "count@" : "data#", task->trial);
    queue(task->client, &task->first_call, first_command(task), task->trial);
    return task->client->is_shared && roll(all, 3) == 0 ? BETWEEN
                                                        : send_second(task);
}

static enum stage
poll_second(struct task *task)
{
    if (!shows(&task->look, task->second)) {
        queue(&task->witness, &task->look, task->second->read, task->trial);
        return POLLING;
    }
    queue(&task->witness, &task->look,
          task->idiom == READ_RELEASE ? task->first->write : task->first->read,
          task->trial);
    return CHECKING;
}

static enum stage
use_mutex(struct idioms *all, struct task *task)
{
    char expected[16];

    if (!shows(&task->first_call, &MUTEX)) return IDLE;
    (void)snprintf(expected, sizeof(expected), ":%u\r\n",
                   all->counts[task->trial % SHARED_KEYS]++);
    judge(all, task, strcmp(task->second_call.reply.data, expected) == 0);
    queue(task->client, &task->first_call, GUARDED.write, task->trial);
    queue(task->client, &task->second_call,
          roll(all, 4) == 0 ? UNLOCK "mutex@ #" : "DEL mutex@", task->trial);
    return RELEASING;
}

static enum stage
advance(struct idioms *all, struct task *task, bool may_begin)
{
    bool has_replies =
        task->first_call.pending + task->second_call.pending == 0;

    if (task->look.pending > 0) return task->stage;
    switch (task->stage) {
    case IDLE:
        if (!may_begin) break;
        begin(all, task);
        return SETTING_UP;
    case SETTING_UP: return send_first(all, task);
    case BETWEEN: return send_second(task);
    case POLLING: return poll_second(task);
    case CHECKING:
        if (!has_replies) break;
        judge(all, task,
              task->idiom == READ_RELEASE
                  ? !shows(&task->first_call, task->first)
                  : shows(&task->look, task->first));
        return IDLE;
    case COMPETING: return has_replies ? use_mutex(all, task) : COMPETING;
    case RELEASING: return has_replies ? IDLE : RELEASING;
    }
    return task->stage;
}

bool
idioms_step(struct idioms *all, bool may_begin)
{
    bool is_busy = all->locking.pending > 0;

    if (all->config.locks_keys && may_begin && !is_busy) lock_keys(all);
    for (uint32_t i = 0; i < all->task_count; i++) {
        struct task *task = &all->tasks[i];

        task->stage = advance(all, task, may_begin);
        send_queued(&task->witness);
        is_busy |= task->stage != IDLE;
    }
    for (uint32_t i = 0; i < CLIENTS; i++)
        send_queued(&all->clients[i]);
    return is_busy;
}

struct idioms *
idioms_new(struct sim *sim, const struct idioms_config *config,
           struct verdict *verdict, struct idioms_totals *totals)
{
    struct idioms *all = mem_must_zero(sizeof(*all));

    all->sim = sim;
    all->config = *config;
    all->verdict = verdict;
    all->totals = totals;
    connection_init(&all->locker, all);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct connection *client = &all->clients[i];

        connection_init(client, all);
        client->is_shared = i == 0 || (i > 1 && roll(all, 4) == 0);
        client->idiom = i == 1 ? config->sure : roll(all, IDIOMS);
        for (uint32_t left = 1 + roll(all, TASKS_MAX / CLIENTS); left > 0;
             left--) {
            struct task *task = &all->tasks[all->task_count++];

            task->client = client;
            connection_init(&task->witness, all);
        }
    }
    return all;
}

void
idioms_free(struct idioms *all)
{
    for (uint32_t i = 0; i < all->task_count; i++) {
        connection_deinit(&all->tasks[i].witness);
        buf_deinit(&all->tasks[i].first_call.reply);
        buf_deinit(&all->tasks[i].second_call.reply);
        buf_deinit(&all->tasks[i].look.reply);
    }
    for (uint32_t i = 0; i < CLIENTS; i++)
        connection_deinit(&all->clients[i]);
    connection_deinit(&all->locker);
    buf_deinit(&all->locking.reply);
    mem_free(all);
}
