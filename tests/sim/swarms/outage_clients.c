/*
 * Every write of a register has a higher version than the one before, so a read
 * is right if its version lies between the register's floor, as of the request,
 * and the last one sent. A null stands for the last deletion.
 */
#include "sim/swarms/outage_clients.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "ring/map.h"
#include "storage/store/store.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CLIENTS_EACH = 3,
    STRINGS = 4, /* the first registers of a client; the others are hashes */
    REGISTERS = 6,
    LOCKS = 2,
    ACCOUNTS = 4, /* in one slot, and as many in any */
    FIXED_KEYS = 12,
    PIPELINE_MAX = 3,
    NUMBERS_MAX = FIXED_KEYS,
    NAME_BYTES = 32,
    NIL = -1000000000,
    PROMPT_MS = 500,
    /* Earlier commands may also wait for quorum-timeout-ms. */
    FIRST_WAIT_MS = OUTAGE_SLOPPY_MS + 1000,
};

enum kind {
    READ,
    WRITE,
    DELETE,
    CREATE,
    TAKE_LOCK,
    READ_GUARDED,
    AUDIT,
    COUNT_KEYS,
    LIST_KEYS,
    UNCHECKED,
};

struct reg {
    uint32_t id;
    uint32_t generation; /* part of its key */
    int64_t sent;        /* the last version */
    int64_t deleted;     /* the last deletion that may have run */
    int64_t floor;       /* the last version that a reply has shown */
    int64_t floor_ms;    /* when that write was sent */
    bool lacks_quorum;   /* at the writer's node, in the last outage */
};

struct use {
    struct reg *reg;
    int64_t version; /* that is written, or the least that may be read */
    int64_t floor_ms;
    int64_t deleted; /* before this command */
    bool was_absent; /* likewise; only the writer knows */
    bool is_barred;  /* it must be refused until the outage ends */
};

struct command {
    enum kind kind;
    uint32_t replies;
    uint32_t use_count;
    struct use uses[2];
};

struct shared_lock {
    uint32_t claims; /* from SET NX until a refusal or the release's reply */
    uint64_t attempts;
    bool is_held;
    int64_t guarded; /* the value of the key that it protects */
};

struct caller {
    struct outage_clients *all;
    struct sim_conn *conn;
    uint32_t node;
    struct buf in, out;
    struct command sent[PIPELINE_MAX];
    uint32_t count, answered;
    int64_t sent_ms;
    struct reg regs[REGISTERS];
    struct shared_lock *lock; /* that it has a claim on, or NULL */
    enum { ASKING, HOLDING, UPDATING, RELEASING } phase;
    uint64_t attempt; /* its number, or 0 if the lock was not free */
};

struct outage_clients {
    struct ordered_world *world;
    bool is_long, is_ending;
    uint32_t think_ms, count;
    struct outage outage;
    struct shared_lock locks[LOCKS];
    int64_t balances[2][ACCOUNTS];
    struct caller each[ORDERED_NODES_MAX * CLIENTS_EACH];
};

static const char *const account_prefixes[2] = {"account", "{bank}"};

static uint32_t
roll(const struct caller *client, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(client->all->world->sim), below);
}

static bool
is_hash(const struct reg *reg)
{
    return reg->id % REGISTERS >= STRINGS;
}

static const char *
name_of(const struct reg *reg, char name[NAME_BYTES])
{
    (void)snprintf(name, NAME_BYTES, "%u%s%u", reg->id,
                   is_hash(reg) ? "hash" : "string", reg->generation);
    return name;
}

static bool
reaches_quorum(const struct caller *client, const struct reg *reg)
{
    const struct ordered_world *world = client->all->world;
    uint32_t reached = client->all->outage.reached[client->node], owners = 0;
    char name[NAME_BYTES];
    struct store_key key = store_key(sim_store(world->sim, client->node), 0,
                                     bytes_str(name_of(reg, name)));
    const struct ring_list *list = ring_map_list(
        ring_view_map(sim_ring_view(world->sim, client->node)), key.slot);

    for (uint32_t node = 0; node < world->nodes; node++)
        owners += (reached >> node & 1) &&
                  ring_list_owns(list, ordered_number(world, node));
    return owners > world->ring.replicas / 2;
}

static bool
is_outnumbered(const struct caller *client)
{
    const struct outage *outage = &client->all->outage;

    return outage->needs_majority &&
           2 * (uint32_t)__builtin_popcount(outage->reached[client->node]) <=
               client->all->world->nodes;
}

/* No seed has exactly two racks, of which one would count as half. */
static bool
is_minority(const struct caller *client)
{
    const struct outage *outage = &client->all->outage;
    const struct ordered_world *world = client->all->world;

    return !outage->needs_majority && !outage->serves_alone &&
           !outage->serves_in_pairs && !world->ring.is_strict &&
           2 * (uint32_t)__builtin_popcount(outage->reached[client->node]) <
               world->nodes;
}

/* HDEL claims its field. */
static bool
is_barred(const struct caller *client, enum kind kind, const struct reg *reg)
{
    const struct outage *outage = &client->all->outage;
    bool guards_claim = kind == DELETE && is_hash(reg) &&
                        !outage->serves_alone && !outage->serves_in_pairs;

    return is_minority(client) || ((guards_claim || is_outnumbered(client)) &&
                                   !reaches_quorum(client, reg));
}

/* ---- Requests ---- */

static struct command *
add_command(struct caller *client, enum kind kind, uint32_t replies)
{
    ASSERT(client->count < PIPELINE_MAX);
    client->sent[client->count] =
        (struct command){.kind = kind, .replies = replies};
    return &client->sent[client->count++];
}

static void
add_use(struct caller *client, struct command *command, struct reg *reg)
{
    struct use *use = &command->uses[command->use_count++];
    char name[NAME_BYTES];

    reg->sent += command->kind != READ;
    *use =
        (struct use){.reg = reg,
                     .version = command->kind == READ ? reg->floor : reg->sent,
                     .floor_ms = reg->floor_ms,
                     .deleted = reg->deleted,
                     .was_absent = reg->floor <= reg->deleted,
                     .is_barred = is_barred(client, command->kind, reg)};
    buf_must_printf(&client->out, " %s%s", name_of(reg, name),
                    is_hash(reg) ? " field" : "");
    if (command->kind == DELETE) reg->deleted = reg->sent;
    if (command->kind == WRITE || command->kind == CREATE)
        buf_must_printf(&client->out, " %lld", (long long)reg->sent);
}

/* A command on register `at` of `writer`, and sometimes on a second string. */
static void
access_register(struct caller *client, enum kind kind, struct caller *writer,
                uint32_t at)
{
    static const char *const verbs[][3] = {[READ] = {"GET", "HGET", "MGET"},
                                           [WRITE] = {"SET", "HSET", "MSET"},
                                           [DELETE] = {"DEL", "HDEL", "DEL"},
                                           [CREATE] = {"SET", "HSETNX"}};
    bool has_two = at < STRINGS && kind != CREATE && roll(client, 4) == 0;
    struct command *command = add_command(client, kind, 1);

    buf_must_printf(&client->out, "%s",
                    verbs[kind][has_two ? 2 : at >= STRINGS]);
    add_use(client, command, &writer->regs[at]);
    if (has_two) add_use(client, command, &writer->regs[(at + 1) % STRINGS]);
    buf_must_printf(&client->out, "%s\r\n",
                    kind == CREATE && at < STRINGS ? " NX" : "");
}

/* Return true if the client must see the writes of a client at another node:
 * the two were on one side, and its own node finds all their primaries. */
static bool
must_see(const struct caller *client, const struct caller *writer)
{
    const struct outage *outage = &client->all->outage;
    struct sim *sim = client->all->world->sim;
    bool is_ordered = outage->reached[client->node] >> writer->node & 1;
    char name[NAME_BYTES];

    for (uint32_t i = 0; is_ordered && i < REGISTERS; i++)
        is_ordered = sets_is_ordered(
            sim_sets(sim, client->node),
            store_key(sim_store(sim, client->node), 0,
                      bytes_str(name_of(&writer->regs[i], name)))
                .slot);
    return is_ordered && sim_now_ms(sim) >= outage->end_ms;
}

static void
use_registers(struct caller *client)
{
    static const enum kind writes[] = {WRITE, WRITE, WRITE, DELETE, CREATE};
    struct outage_clients *all = client->all;
    uint32_t at = roll(client, REGISTERS);
    uint32_t writer =
        all->is_long ? client->node * CLIENTS_EACH + roll(client, CLIENTS_EACH)
                     : roll(client, all->count);

    if (roll(client, 5) < 2) {
        access_register(client, writes[roll(client, ARRAY_LEN(writes))], client,
                        at);
        if (roll(client, 3) == 0) access_register(client, READ, client, at);
    } else {
        uint32_t other = all->is_long ? roll(client, all->count) : writer;

        if (all->is_long && must_see(client, &all->each[other])) writer = other;
        access_register(client, READ, &all->each[writer], at);
    }
}

static void
use_lock(struct caller *client)
{
    struct shared_lock *lock = client->lock;
    uint32_t at = lock != NULL ? (uint32_t)(lock - client->all->locks)
                               : roll(client, LOCKS);

    if (lock == NULL) {
        lock = client->lock = &client->all->locks[at];
        client->phase = ASKING;
        lock->attempts++;
        client->attempt = lock->claims++ == 0 ? lock->attempts : 0;
        buf_must_printf(&client->out, "SET lock%u %u NX PX 600000\r\n", at,
                        client->regs[0].id);
        (void)add_command(client, TAKE_LOCK, 1);
    } else if (client->phase == HOLDING) {
        client->phase = UPDATING;
        buf_must_printf(&client->out, "GET guarded%u\r\n", at);
        (void)add_command(client, READ_GUARDED, 1);
    } else {
        client->phase = RELEASING;
        lock->is_held = false;
        buf_must_printf(&client->out,
                        "SET guarded%u %lld\r\nEVAL \"if redis.call('get', "
                        "KEYS[1]) == ARGV[1] then return redis.call('del', "
                        "KEYS[1]) end return redis.error_reply('not held')\" 1 "
                        "lock%u %u\r\n",
                        at, (long long)++lock->guarded, at, client->regs[0].id);
        (void)add_command(client, UNCHECKED, 2);
    }
}

static void
use_accounts(struct caller *client)
{
    uint32_t bank = roll(client, 2), from = roll(client, ACCOUNTS);
    uint32_t to = (from + 1 + roll(client, ACCOUNTS - 1)) % ACCOUNTS;
    uint32_t amount = 1 + roll(client, 100), how = roll(client, 3);
    const char *prefix = account_prefixes[bank];

    if (how == 0) {
        buf_must_printf(&client->out, "MULTI\r\nMGET");
        for (uint32_t i = 0; i < ACCOUNTS; i++)
            buf_must_printf(&client->out, " %s%u", prefix, i);
        buf_must_printf(&client->out, "\r\nEXEC\r\n");
        (void)add_command(client, AUDIT, 3);
        return;
    }
    client->all->balances[bank][from] -= amount;
    client->all->balances[bank][to] += amount;
    if (how == 1) {
        buf_must_printf(&client->out,
                        "MULTI\r\nDECRBY %s%u %u\r\nINCRBY %s%u %u\r\nEXEC\r\n",
                        prefix, from, amount, prefix, to, amount);
    } else {
        buf_must_printf(&client->out,
                        "EVAL \"redis.call('decrby', KEYS[1], ARGV[1]) return "
                        "redis.call('incrby', KEYS[2], ARGV[1])\" 2 %s%u %s%u "
                        "%u\r\n",
                        prefix, from, prefix, to, amount);
    }
    (void)add_command(client, UNCHECKED, how == 1 ? 4 : 1);
}

static void
use_no_key(struct caller *client)
{
    uint32_t how = roll(client, 3);

    if (how == 0) {
        buf_must_printf(&client->out, "PUBLISH news today\r\n");
        (void)add_command(client, UNCHECKED, 1);
    } else {
        buf_must_printf(&client->out, "SELECT 2\r\n%s\r\nSELECT 0\r\n",
                        how == 1 ? "DBSIZE" : "KEYS *");
        (void)add_command(client, how == 1 ? COUNT_KEYS : LIST_KEYS, 3);
    }
}

static void
send_request(struct caller *client)
{
    struct sim *sim = client->all->world->sim;
    uint32_t choice = roll(client, 20);

    if (client->lock != NULL && client->phase == RELEASING) {
        client->lock->claims--;
        client->lock = NULL;
    }
    client->count = client->answered = 0;
    client->out.used = 0;
    if (client->all->is_long || (client->lock == NULL && choice >= 7)) {
        use_registers(client);
    } else if (client->lock != NULL || choice < 3) {
        use_lock(client);
    } else if (choice < 6) {
        use_accounts(client);
    } else {
        use_no_key(client);
    }
    client->sent_ms = sim_now_ms(sim);
    sim_to_arrays(&client->out);
    sim_send(sim, client->conn, buf_bytes(&client->out));
}

static void
think(void *context)
{
    struct caller *client = context;
    struct sim *sim = client->all->world->sim;

    if (client->all->is_ending) return;
    if (client->answered == client->count && !sim_is_closed(client->conn))
        send_request(client);
    sim_at(sim, sim_now_ms(sim) + 1 + roll(client, client->all->think_ms),
           think, client);
}

/* ---- Registers ---- */

static bool
is_in_outage(const struct caller *client)
{
    const struct outage *outage = &client->all->outage;

    return outage->start_ms != 0 &&
           client->sent_ms < outage->healed_ms + OUTAGE_RECOVERY_MS;
}

static void
check_read(struct caller *client, const struct use *use, int64_t value)
{
    struct outage_clients *all = client->all;
    struct reg *reg = use->reg;
    int64_t version = value == NIL ? reg->deleted : value;
    /* All nodes that have an earlier write may be out of reach. */
    bool may_miss = is_in_outage(client) && reg->lacks_quorum &&
                    use->floor_ms <= all->outage.start_ms;
    char name[NAME_BYTES];

    if ((version < use->version && !may_miss) || version > reg->sent) {
        ordered_fail(all->world,
                     "a read of %s at node %u shows version %lld%s, not %lld "
                     "to %lld",
                     name_of(reg, name), client->node, (long long)version,
                     value == NIL ? " (absent)" : "", (long long)use->version,
                     (long long)reg->sent);
    } else if (!all->is_long && value > reg->floor) {
        reg->floor = value;
    }
}

static void
take_write(struct caller *client, const struct use *use)
{
    use->reg->floor = use->version;
    use->reg->floor_ms = client->sent_ms;
    for (uint32_t i = client->answered; i < client->count; i++) {
        for (uint32_t k = 0; k < client->sent[i].use_count; k++) {
            struct use *later = &client->sent[i].uses[k];

            if (later->reg != use->reg) continue;
            later->version = use->version;
            later->floor_ms = client->sent_ms;
        }
    }
}

static void
take_create(struct caller *client, const struct use *use, bool is_done)
{
    char name[NAME_BYTES];

    if (is_done != use->was_absent)
        ordered_fail(client->all->world,
                     "a write with NX at node %u wrongly finds %s %s",
                     client->node, name_of(use->reg, name),
                     is_done ? "absent" : "present");
    if (is_done) take_write(client, use);
}

/* An UNCERTAIN write may run at any time, so its register gets a new key. */
static void
take_failed_write(struct caller *client, const struct use *use,
                  bool is_uncertain)
{
    struct reg *reg = use->reg;

    reg->deleted = use->deleted;
    if (!is_uncertain) return;
    reg->generation++;
    reg->floor = reg->deleted = ++reg->sent;
    reg->floor_ms = client->sent_ms;
}

/* ---- Replies ---- */

/* Return true if the request was sent and answered in a long outage, after the
 * time in which clients wait for the quorum. */
static bool
is_past_the_wait(const struct caller *client)
{
    const struct outage *outage = &client->all->outage;

    return client->sent_ms >= outage->start_ms + OUTAGE_SLOPPY_MS &&
           sim_now_ms(client->all->world->sim) < outage->end_ms;
}

static void
take_error(struct caller *client, const struct command *command,
           const char *error)
{
    struct outage_clients *all = client->all;
    bool is_uncertain = strncmp(error, "-UNCERTAIN", 10) == 0;
    bool needs_no_owner = (command->kind == WRITE || command->kind == DELETE) &&
                          !is_hash(command->uses[0].reg);
    bool is_served = !all->world->ring.is_strict && is_past_the_wait(client) &&
                     needs_no_owner && !is_outnumbered(client) &&
                     !is_minority(client) &&
                     __builtin_popcount(all->outage.reached[client->node]) > 1;

    is_served |= all->outage.serves_alone && is_past_the_wait(client) &&
                 command->kind != CREATE;
    all->world->errors++;
    if (!is_in_outage(client) || is_served ||
        !(is_uncertain || strncmp(error, "-NOQUORUM", 9) == 0))
        ordered_fail(all->world, "a request of kind %d at node %u got %.*s",
                     command->kind, client->node, (int)strcspn(error, "\r"),
                     error);
    for (uint32_t i = 0; i < command->use_count && command->kind != READ; i++)
        take_failed_write(client, &command->uses[i], is_uncertain);
}

static void
check_delay(struct caller *client)
{
    struct ordered_world *world = client->all->world;
    const struct outage *outage = &client->all->outage;
    int64_t now_ms = sim_now_ms(world->sim);
    int64_t due_ms = client->sent_ms >= outage->start_ms + OUTAGE_SLOPPY_MS
                         ? client->sent_ms + PROMPT_MS
                         : outage->start_ms + FIRST_WAIT_MS;

    if (outage->frozen >> client->node & 1) return;
    if (now_ms - client->sent_ms > world->longest_ms)
        world->longest_ms = now_ms - client->sent_ms;
    if (now_ms > due_ms && due_ms < outage->end_ms)
        ordered_fail(world,
                     "a request at node %u, sent %lld ms into an outage, took "
                     "%lld ms",
                     client->node,
                     (long long)(client->sent_ms - outage->start_ms),
                     (long long)(now_ms - client->sent_ms));
}

/* A read lease may outlast the start of an outage. A quorum of owners serves on
 * until its links have shown that it is on a minority. */
static void
check_barred(struct caller *client, const struct command *command)
{
    struct ordered_world *world = client->all->world;
    const struct outage *outage = &client->all->outage;

    if (client->sent_ms < outage->start_ms + PROMPT_MS ||
        sim_now_ms(world->sim) >= outage->end_ms)
        return;
    for (uint32_t i = 0; i < command->use_count; i++) {
        const struct use *use = &command->uses[i];

        if (use->is_barred &&
            (client->sent_ms >= outage->start_ms + BOUND_MINORITY_MS ||
             !reaches_quorum(client, use->reg)))
            ordered_fail(
                world,
                "node %u served a request of kind %d on too small a side",
                client->node, command->kind);
    }
}

static void
take_lock_reply(struct caller *client, bool is_granted)
{
    struct shared_lock *lock = client->lock;

    if (is_granted ? lock->is_held : client->attempt == lock->attempts)
        ordered_fail(client->all->world, "at node %u, a %s", client->node,
                     is_granted ? "held lock was granted again"
                                : "free lock was refused");
    if (is_granted) {
        lock->is_held = true;
        client->phase = HOLDING;
    } else {
        lock->claims--;
        client->lock = NULL;
    }
}

/* Collect the integers, strings and nulls of the replies. Return how many. */
static uint32_t
find_numbers(const char *text, int64_t numbers[NUMBERS_MAX])
{
    uint32_t count = 0;

    for (; *text != '\0'; text = strchr(text, '\n') + 1) {
        bool is_header = strchr("+*$", *text) != NULL;

        if (is_header && text[1] != '-') continue;
        if (count < NUMBERS_MAX)
            numbers[count] =
                is_header ? NIL : strtoll(text + (*text == ':'), NULL, 10);
        count++;
    }
    return count;
}

static int64_t
sum_of(const int64_t *numbers, uint32_t count)
{
    int64_t sum = 0;

    for (uint32_t i = 0; i < count; i++)
        sum += numbers[i] == NIL ? 0 : numbers[i];
    return sum;
}

static void
expect(struct caller *client, const char *what, int64_t found, int64_t expected)
{
    if (found != expected)
        ordered_fail(client->all->world, "%s at node %u is %lld, not %lld",
                     what, client->node, (long long)found, (long long)expected);
}

static void
take_reply(struct caller *client, const struct command *command,
           const char *text)
{
    int64_t numbers[NUMBERS_MAX] = {0};
    uint32_t count = find_numbers(text, numbers);

    switch (command->kind) {
    case READ:
        expect(client, "the number of values", count, command->use_count);
        for (uint32_t i = 0; i < command->use_count; i++)
            check_read(client, &command->uses[i], numbers[i]);
        break;
    case WRITE:
    case DELETE:
        for (uint32_t i = 0; i < command->use_count; i++)
            take_write(client, &command->uses[i]);
        break;
    case CREATE:
        take_create(client, command->uses, count == 0 || numbers[0] == 1);
        break;
    case TAKE_LOCK: take_lock_reply(client, count == 0); break;
    case READ_GUARDED:
        expect(client, "the value under a lock", sum_of(numbers, 1),
               client->lock->guarded);
        break;
    case AUDIT:
        expect(client, "the sum of the accounts", sum_of(numbers, ACCOUNTS), 0);
        break;
    case COUNT_KEYS: expect(client, "DBSIZE", numbers[0], FIXED_KEYS); break;
    case LIST_KEYS:
        expect(client, "the size of KEYS", count, FIXED_KEYS);
        break;
    case UNCHECKED: break;
    }
}

/* Return false if the next command still lacks a reply. */
static bool
take_command(struct caller *client)
{
    const struct command *command = &client->sent[client->answered];
    struct buf text = {0};
    const char *error;
    size_t at = 0;

    for (uint32_t i = 0; i < command->replies; i++) {
        size_t size = sim_reply_size(buf_rest(&client->in, at));

        if (size == 0) return false;
        at += size;
    }
    buf_must_add(&text, client->in.data, at);
    buf_must_add(&text, "", 1);
    client->in.used -= at;
    memmove(client->in.data, client->in.data + at, client->in.used);
    client->answered++;
    client->all->world->replies++;
    check_delay(client);
    /* Only a balance begins with a minus sign and a digit. */
    for (error = text.data;
         *error != '\0' && (*error != '-' || error[1] < 'A');)
        error = strchr(error, '\n') + 1;
    if (*error != '\0') {
        take_error(client, command, error);
    } else {
        check_barred(client, command);
        take_reply(client, command, text.data);
    }
    buf_deinit(&text);
    return true;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct caller *client = context;

    (void)conn;
    if (bytes.size == 0) {
        ordered_fail(client->all->world, "node %u closed a connection",
                     client->node);
        return;
    }
    buf_must_add(&client->in, bytes.data, bytes.size);
    while (client->answered < client->count && take_command(client)) {
    }
}

/* ---- A run ---- */

struct outage_clients *
outage_clients_start(struct ordered_world *world, bool is_long)
{
    struct outage_clients *all = mem_must_zero(sizeof(*all));
    struct sim *sim = world->sim;

    all->world = world;
    all->is_long = is_long;
    all->think_ms = 100;
    all->count = world->nodes * CLIENTS_EACH;
    (void)sim_call_on(sim, 0, 0, "SELECT 2");
    for (uint32_t i = 0; i < FIXED_KEYS && !is_long; i++) {
        char line[NAME_BYTES];

        (void)snprintf(line, sizeof(line), "SET %u fixed", i);
        (void)sim_call_on(sim, 0, 0, line);
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct caller *client = &all->each[i];

        client->all = all;
        client->node = i / CLIENTS_EACH;
        for (uint32_t k = 0; k < REGISTERS; k++)
            client->regs[k].id = i * REGISTERS + k;
        client->conn = sim_connect(sim, client->node, i % sim_workers(sim),
                                   client, NULL, on_bytes);
        sim_at(sim, sim_now_ms(sim) + 100, think, client);
    }
    return all;
}

void
outage_clients_pace(struct outage_clients *all, uint32_t think_ms)
{
    all->think_ms = think_ms;
}

void
outage_clients_expect(struct outage_clients *all, const struct outage *outage)
{
    all->outage = *outage;
    for (uint32_t i = 0; i < all->count * REGISTERS; i++) {
        struct caller *client = &all->each[i / REGISTERS];
        struct reg *reg = &client->regs[i % REGISTERS];

        reg->lacks_quorum = !reaches_quorum(client, reg);
    }
}

/* Return the reply's first number, or NIL. */
static int64_t
ask(struct caller *client, const char *line)
{
    struct ordered_world *world = client->all->world;
    const char *reply = sim_call(world->sim, roll(client, world->nodes), line);
    int64_t numbers[NUMBERS_MAX] = {NIL};

    if (reply[0] != '$') ordered_fail(world, "%s got '%.60s'", line, reply);
    (void)find_numbers(reply, numbers);
    return numbers[0];
}

static void
check_final_values(struct outage_clients *all)
{
    char line[2 * NAME_BYTES], name[NAME_BYTES];

    for (uint32_t i = 0; i < all->count * REGISTERS; i++) {
        struct caller *client = &all->each[i / REGISTERS];
        struct reg *reg = &client->regs[i % REGISTERS];

        (void)snprintf(line, sizeof(line),
                       is_hash(reg) ? "HGET %s field" : "GET %s",
                       name_of(reg, name));
        expect(client, name, ask(client, line),
               reg->floor <= reg->deleted ? NIL : reg->floor);
    }
    for (uint32_t i = 0; i < 2 * ACCOUNTS; i++) {
        int64_t balance;

        (void)snprintf(line, sizeof(line), "GET %s%u", account_prefixes[i % 2],
                       i / 2);
        balance = ask(all->each, line);
        expect(all->each, line, sum_of(&balance, 1),
               all->balances[i % 2][i / 2]);
    }
}

void
outage_clients_end(struct outage_clients *all)
{
    struct ordered_world *world = all->world;

    all->is_ending = true;
    /* After this, no timer refers to a client. */
    (void)sim_run_for(world->sim, all->think_ms + OUTAGE_RECOVERY_MS);
    for (uint32_t i = 0; i < all->count; i++) {
        struct caller *client = &all->each[i];

        if (client->answered < client->count)
            ordered_fail(world, "a request of kind %d at node %u has no reply",
                         client->sent[client->answered].kind, client->node);
        sim_disconnect(world->sim, client->conn);
        buf_deinit(&client->in);
        buf_deinit(&client->out);
    }
    if (world->failure[0] == '\0') check_final_values(all);
    mem_free(all);
}
