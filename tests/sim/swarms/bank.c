#include "sim/swarms/bank.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CLIENTS_MAX = 16,
    ACCOUNTS_MAX = 12,
    LISTS = 3,
    TOKENS = 12,
    NUMBERS_MAX = 2 * ACCOUNTS_MAX,
    STARVED_MS = 2500, /* without faults */
    LOOK_MS = 2,
    GIVE_UP_MS = 45 * 1000, /* longer than any fault */
};

/* A transfer also moves its amount in its client's field, which audits sum. */
#define TRANSFER_LUA(from, to)                                                 \
    "local function add(k, x) "                                                \
    "local b = tonumber(redis.call('hget', k, 'balance') or 0) "               \
    "redis.call('hset', k, 'balance', b + x, ARGV[2], x) "                     \
    "redis.call('hincrby', k, ARGV[3], x) end "                                \
    "add(" from ", -ARGV[1]) for i = 1, ARGV[4] do end "                       \
    "if math.fmod(ARGV[1], 50) == 0 then redis.call('keys', 'none') end "      \
    "add(" to ", 0 + ARGV[1]) return 1"
/* Two undeclared keys start a dry run, which sees the second account empty. */
#define DETOUR_LUA "redis.call('exists', 'detour' .. ARGV[2]) "
/* A loop over a large value has the transfer predicted, from old balances. */
#define LOOP_LUA "for i = 1, 8 do redis.call('setrange', ARGV[3], 5000, i) end "
#define AUDIT_LUA                                                              \
    "local r = {} for i = 1, ARGV[1] do "                                      \
    "r[i] = redis.call('hget', 'account' .. i - 1, ARGV[2]) end return r"

enum job {
    JOB_MULTI,
    JOB_MERGEABLE,
    JOB_WATCH,
    JOB_SCRIPT,
    JOB_UNDECLARED,
    JOB_SCRIPT_IN_MULTI,
    JOB_AUDIT_MULTI,
    JOB_AUDIT_SCRIPT,
    JOB_MOVE,
    JOB_PAIR_WRITE,
    JOB_PAIR_READ,
    JOB_PLAIN_WRITE,
    JOB_COUNT,
};

enum ending { ENDED_UNKNOWN, ENDED_REFUSED, ENDED_DONE };

struct transfer {
    uint32_t from, to;
    int64_t amount;
    enum ending ending;
    uint32_t entries; /* found in the end */
    bool may_be_partial;
};

struct teller {
    struct bank *bank;
    struct sim_conn *conn;
    struct buf got, out;
    uint32_t index, node, awaited; /* replies */
    enum job job;
    uint32_t step, transfer, audited, first_read;
    int64_t first_value, sent_ms;
    bool is_busy, is_last, has_stopped;
    bool is_on_fork; /* the present job; see bank.h */
};

struct bank {
    struct sim *sim;
    struct bank_config config;
    struct verdict *verdict;
    struct teller tellers[CLIENTS_MAX];
    struct transfer *transfers;
    uint32_t transfer_count;
    uint64_t plain_done, plain_unknown;
    struct bank_totals totals;
    bool is_closing;
};

static uint32_t
pick(const struct bank *bank, uint32_t count)
{
    return (uint32_t)rng_below(sim_rng(bank->sim), count);
}

/* ---- replies ---- */

static bool
begins(struct bytes reply, const char *prefix)
{
    return reply.size >= strlen(prefix) &&
           memcmp(reply.data, prefix, strlen(prefix)) == 0;
}

/* Read the bulk strings of a reply as numbers, and nulls as 0. */
static uint32_t
numbers_of(struct bytes reply, int64_t out[NUMBERS_MAX])
{
    const char *at = reply.data, *end = at + reply.size;
    uint32_t count = 0;

    while (at < end && count < NUMBERS_MAX) {
        const char *next =
            (const char *)memchr(at, '\n', (size_t)(end - at)) + 1;

        if (*at == '$')
            out[count++] = at[1] == '-' ? 0 : strtoll(next, NULL, 10);
        at = *at == '$' && at[1] != '-'
                 ? (const char *)memchr(next, '\n', (size_t)(end - next)) + 1
                 : next;
    }
    return count;
}

static enum ending
ending_of(const struct teller *teller, struct bytes reply)
{
    struct bank *bank = teller->bank;
    bool is_refused = begins(reply, "-NOQUORUM") || begins(reply, "-LOADING") ||
                      begins(reply, "-BUSY") || begins(reply, "-EXECABORT");

    if (memmem(reply.data, reply.size, "\n-", 2) != NULL &&
        memmem(reply.data, reply.size, "\n-ERR", 5) != NULL)
        verdict_add(bank->verdict, "job %d: %.*s", teller->job, (int)reply.size,
                    reply.data);
    if (!begins(reply, "-"))
        return begins(reply, "*-1") ? ENDED_REFUSED : ENDED_DONE;
    availability_judge(bank->config.availability,
                       &(struct answered_command){
                           .node = teller->node,
                           .sent_ms = teller->sent_ms,
                           .is_transaction = teller->job < JOB_PAIR_READ,
                           .reply = reply});
    if (!bank->config.has_faults ||
        (!is_refused && !begins(reply, "-UNCERTAIN")))
        verdict_add(bank->verdict, "job %d at %lld ms: %.*s", teller->job,
                    (long long)sim_now_ms(bank->sim), (int)reply.size - 2,
                    reply.data);
    return is_refused ? ENDED_REFUSED : ENDED_UNKNOWN;
}

/* ---- requests ---- */

static void say(struct teller *teller, const char *format, ...)
    PRINTF_LIKE(2, 3);

/* Queue an inline command. */
static void
say(struct teller *teller, const char *format, ...)
{
    char line[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    buf_must_printf(&teller->out, "%s\r\n", line);
    teller->awaited++;
}

static void
flush(struct teller *teller)
{
    struct bank *bank = teller->bank;

    if (bank->config.is_noisy) {
        printf("%8lld ms  client %u > %.*s", (long long)sim_now_ms(bank->sim),
               teller->index, (int)teller->out.used, teller->out.data);
    }
    teller->sent_ms = sim_now_ms(bank->sim);
    sim_send(bank->sim, teller->conn, buf_bytes(&teller->out));
    teller->out.used = 0;
}

static const struct transfer *
new_transfer(struct teller *teller)
{
    struct bank *bank = teller->bank;
    uint32_t accounts = bank->config.accounts, from = pick(bank, accounts);

    teller->transfer = bank->transfer_count++;
    bank->transfers = mem_must_array(bank->transfers, bank->transfer_count,
                                     sizeof(struct transfer));
    bank->transfers[teller->transfer] = (struct transfer){
        .from = from,
        .to = (from + 1 + pick(bank, accounts - 1)) % accounts,
        .amount = 1 + pick(bank, 1000),
        .ending = ENDED_REFUSED};
    return &bank->transfers[teller->transfer];
}

/* Without `balances`, they are incremented. */
static void
say_transfer(struct teller *teller, const int64_t *balances)
{
    struct transfer *transfer = &teller->bank->transfers[teller->transfer];
    uint32_t side;

    say(teller, "MULTI");
    for (side = 0; side < 2; side++) {
        uint32_t account = side == 0 ? transfer->from : transfer->to;
        long long amount = side == 0 ? -transfer->amount : transfer->amount;

        if (balances != NULL) {
            say(teller, "HSET account%u balance %lld", account,
                (long long)balances[side] + amount);
        } else {
            say(teller, "HINCRBY account%u balance %lld", account, amount);
        }
        say(teller, "HSET account%u t%u %lld", account, teller->transfer,
            amount);
        say(teller, "HINCRBY account%u b%u %lld", account, teller->index,
            amount);
        if (amount % 50 == 0) say(teller, "DBSIZE");
    }
    say(teller, "EXEC");
    transfer->ending = ENDED_UNKNOWN;
}

static void
say_mergeable(struct teller *teller)
{
    const struct transfer *transfer = new_transfer(teller);

    say(teller, "MULTI");
    say(teller, "HSET account%u t%u 0", transfer->from, teller->transfer);
    say(teller, "HSET account%u t%u 0", transfer->to, teller->transfer);
    say(teller, "EXEC");
    teller->bank->transfers[teller->transfer].ending = ENDED_UNKNOWN;
}

static void
say_script(struct teller *teller, bool declares)
{
    const struct transfer *transfer = new_transfer(teller);
    uint32_t loops = pick(teller->bank, 50) == 0 ? 700000 : 0;

    if (declares) {
        say(teller,
            "EVAL \"%s" TRANSFER_LUA("KEYS[1]",
                                     "KEYS[2]") "\" 2 account%u "
                                                "account%u %lld t%u b%u %u",
            teller->transfer % 4 == 0 ? LOOP_LUA : "", transfer->from,
            transfer->to, (long long)transfer->amount, teller->transfer,
            teller->index, loops);
    } else {
        say(teller,
            "EVAL \"%s" TRANSFER_LUA(
                "KEYS[1]",
                "ARGV[5]") "\" 1 account%u %lld t%u b%u %u account%u",
            teller->transfer % 3 != 0 ? DETOUR_LUA : "", transfer->from,
            (long long)transfer->amount, teller->transfer, teller->index, loops,
            transfer->to);
    }
    teller->bank->transfers[teller->transfer].ending = ENDED_UNKNOWN;
}

static void
say_audit(struct teller *teller)
{
    struct bank *bank = teller->bank;
    uint32_t i;

    teller->audited = pick(bank, bank->config.clients);
    if (teller->job == JOB_AUDIT_SCRIPT) {
        say(teller, "%s \"" AUDIT_LUA "\" 1 account0 %u b%u",
            teller->audited % 2 == 0 ? "EVAL_RO" : "EVAL",
            bank->config.accounts, teller->audited);
        return;
    }
    say(teller, "MULTI");
    for (i = 0; i < bank->config.accounts; i++)
        say(teller, "HGET account%u b%u", i, teller->audited);
    say(teller, "EXEC");
}

static void
say_move(struct teller *teller)
{
    struct bank *bank = teller->bank;
    char names[2][16];
    uint32_t i;

    for (i = 0; i < 2; i++)
        (void)snprintf(names[i], sizeof(names[i]), "list%u", pick(bank, LISTS));
    say(teller,
        pick(bank, 3) == 0 ? "BRPOPLPUSH %s %s 0.05" : "LMOVE %s %s LEFT RIGHT",
        names[0], names[1]);
}

static void
say_job(struct teller *teller)
{
    struct bank *bank = teller->bank;
    const struct transfer *transfer;

    switch (teller->job) {
    case JOB_MULTI:
        (void)new_transfer(teller);
        say_transfer(teller, NULL);
        break;
    case JOB_MERGEABLE: say_mergeable(teller); break;
    case JOB_WATCH:
        transfer = new_transfer(teller);
        say(teller, "UNWATCH");
        say(teller, "WATCH account%u account%u", transfer->from, transfer->to);
        say(teller, "HGET account%u balance", transfer->from);
        say(teller, "HGET account%u balance", transfer->to);
        break;
    case JOB_SCRIPT:
    case JOB_UNDECLARED: say_script(teller, teller->job == JOB_SCRIPT); break;
    case JOB_SCRIPT_IN_MULTI:
        say(teller, "MULTI");
        say_script(teller, false);
        say(teller, "EXEC");
        break;
    case JOB_AUDIT_MULTI:
    case JOB_AUDIT_SCRIPT: say_audit(teller); break;
    case JOB_MOVE: say_move(teller); break;
    case JOB_PAIR_WRITE:
        say(teller, "MULTI");
        say(teller, "HINCRBY pair0 n 1");
        say(teller, "HINCRBY pair1 n 1");
        say(teller, "EXEC");
        break;
    case JOB_PAIR_READ:
        teller->first_read = pick(bank, 2);
        say(teller, "HGET pair%u n", teller->first_read);
        break;
    case JOB_PLAIN_WRITE:
    case JOB_COUNT:
        say(teller, "HINCRBY account%u plain 1",
            pick(bank, bank->config.accounts));
        break;
    }
}

/* ---- forks ---- */

static bool
reaches_fork(const struct teller *teller, const char *prefix, uint32_t number)
{
    const struct bank_config *config = &teller->bank->config;
    struct sim *sim = teller->bank->sim;
    char name[24];

    (void)snprintf(name, sizeof(name), "%s%u", prefix, number);
    for (uint32_t node = 0; node < config->nodes; node++) {
        const struct sets *sets =
            sim_is_up(sim, node) ? sim_sets(sim, node) : NULL;
        uint32_t slot;

        if (sets == NULL || sim_is_cut(sim, teller->node, node)) continue;
        slot =
            store_key(sim_store(sim, node), config->db, bytes_str(name)).slot;
        if (!sets_is_ordered(sets, slot) &&
            sets_primary(sets, slot) != RING_NOBODY)
            return true;
    }
    return false;
}

static bool
is_audit(const struct teller *teller)
{
    return teller->job == JOB_AUDIT_MULTI || teller->job == JOB_AUDIT_SCRIPT;
}

static bool
job_reaches_fork(const struct teller *teller)
{
    const struct bank *bank = teller->bank;

    if (teller->job == JOB_MERGEABLE) {
        const struct transfer *transfer = &bank->transfers[teller->transfer];

        return reaches_fork(teller, "account", transfer->from) ||
               reaches_fork(teller, "account", transfer->to);
    }
    if (teller->job == JOB_PAIR_READ)
        return reaches_fork(teller, "pair", teller->first_read ^ teller->step);
    for (uint32_t i = 0; is_audit(teller) && i < bank->config.accounts; i++) {
        if (reaches_fork(teller, "account", i)) return true;
    }
    return false;
}

static void
look_for_fork(struct teller *teller)
{
    const struct bank_config *config = &teller->bank->config;

    if (config->has_faults && !config->is_strict && teller->is_busy &&
        !teller->is_on_fork)
        teller->is_on_fork = job_reaches_fork(teller);
}

static void
keep_looking_for_forks(void *context)
{
    struct bank *bank = context;

    for (uint32_t i = 0; i < bank->config.clients; i++)
        look_for_fork(&bank->tellers[i]);
    if (!bank_is_idle(bank))
        sim_at(bank->sim, sim_now_ms(bank->sim) + LOOK_MS,
               keep_looking_for_forks, bank);
}

/* ---- a client's life ---- */

static void begin_job(void *context);

static void
end_job(struct teller *teller, enum ending ending)
{
    struct bank *bank = teller->bank;
    bool is_transfer = teller->job <= JOB_SCRIPT_IN_MULTI;

    if (is_transfer &&
        bank->transfers[teller->transfer].ending == ENDED_UNKNOWN)
        bank->transfers[teller->transfer].ending = ending;
    if (is_transfer)
        bank->transfers[teller->transfer].may_be_partial =
            teller->is_on_fork && !bank->config.has_one_list;
    bank->totals.forked += teller->is_on_fork;
    if (teller->job == JOB_PLAIN_WRITE) {
        bank->plain_done += ending == ENDED_DONE;
        bank->plain_unknown += ending == ENDED_UNKNOWN;
    }
    bank->totals.done += ending == ENDED_DONE;
    bank->totals.refused += ending == ENDED_REFUSED;
    bank->totals.unknown += ending == ENDED_UNKNOWN;
    teller->is_busy = false;
    teller->has_stopped = teller->is_last && ending == ENDED_DONE;
    if (!teller->has_stopped) {
        sim_at(bank->sim,
               sim_now_ms(bank->sim) +
                   pick(bank, ending == ENDED_DONE ? 20 : 200),
               begin_job, teller);
    }
}

static void
hang_up(struct teller *teller)
{
    sim_disconnect(teller->bank->sim, teller->conn);
    teller->conn = NULL;
    teller->got.used = 0;
    teller->awaited = 0;
}

/* Return true if the job goes on with another request. */
static bool
take_reply(struct teller *teller, struct bytes all, struct bytes last)
{
    struct bank *bank = teller->bank;
    int64_t numbers[NUMBERS_MAX] = {0}, sum = 0;
    uint32_t count = numbers_of(teller->job == JOB_WATCH ? all : last, numbers),
             i;

    if (teller->job == JOB_WATCH && teller->step == 0) {
        if (count == 2) {
            say_transfer(teller, numbers); /* also if WATCH has failed */
        } else {
            say(teller, "UNWATCH");
        }
        return true;
    }
    if (teller->job == JOB_PAIR_READ && teller->step == 0) {
        teller->first_value = numbers[0];
        say(teller, "HGET pair%u n", 1 - teller->first_read);
        return true;
    }
    if (teller->job == JOB_PAIR_READ && !teller->is_on_fork &&
        numbers[0] < teller->first_value)
        verdict_add(bank->verdict, "at %lld ms, read %lld after %lld",
                    (long long)sim_now_ms(bank->sim), (long long)numbers[0],
                    (long long)teller->first_value);
    if (is_audit(teller) && !teller->is_on_fork) {
        for (i = 0; i < count; i++)
            sum += numbers[i];
        if (sum != 0)
            verdict_add(bank->verdict, "at %lld ms, an audit of b%u found %lld",
                        (long long)sim_now_ms(bank->sim), teller->audited,
                        (long long)sum);
    }
    return false;
}

static void
on_replies(struct teller *teller, struct bytes last)
{
    struct bank *bank = teller->bank;
    int64_t waited_ms = sim_now_ms(bank->sim) - teller->sent_ms;
    enum ending ending = ending_of(teller, last);
    /* Refused commands may have left a MULTI or WATCH open, or the wrong one.
     */
    bool is_confused =
        begins(buf_bytes(&teller->got), "-") || begins(last, "-") ||
        (teller->job == JOB_WATCH &&
         memmem(teller->got.data, teller->got.used, "\n-LOADING", 9) != NULL);

    if (bank->config.is_noisy) {
        printf("%8lld ms  client %u < %.*s", (long long)sim_now_ms(bank->sim),
               teller->index, (int)last.size, last.data);
    }
    if (!bank->config.has_faults && waited_ms > STARVED_MS)
        verdict_add(bank->verdict, "job %d waited for %lld ms", teller->job,
                    (long long)waited_ms);
    if (!is_confused && ending == ENDED_DONE &&
        take_reply(teller, buf_bytes(&teller->got), last)) {
        teller->got.used = 0;
        teller->step++;
        flush(teller);
        return;
    }
    teller->got.used = 0;
    if (is_confused) hang_up(teller);
    end_job(teller, ending);
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct teller *teller = context;
    size_t at = 0, size = 0;
    uint32_t i;

    (void)conn;
    look_for_fork(teller);
    if (bytes.size == 0) {
        hang_up(teller);
        if (teller->is_busy) end_job(teller, ENDED_UNKNOWN);
        return;
    }
    buf_must_add(&teller->got, bytes.data, bytes.size);
    for (i = 0; i < teller->awaited; i++) {
        at += size;
        size = sim_reply_size(buf_rest(&teller->got, at));
        if (size == 0) return;
    }
    teller->awaited = 0;
    on_replies(teller, buf_rest(&teller->got, at));
}

static void
begin_job(void *context)
{
    struct teller *teller = context;
    struct bank *bank = teller->bank;

    if (teller->conn == NULL) {
        uint32_t worker = pick(bank, sim_workers(bank->sim));

        teller->node = pick(bank, bank->config.nodes);
        teller->conn = sim_connect(bank->sim, teller->node, worker, teller,
                                   NULL, on_bytes);
        if (teller->conn == NULL) {
            sim_at(bank->sim, sim_now_ms(bank->sim) + 50, begin_job, teller);
            return;
        }
        if (bank->config.db != 0) say(teller, "SELECT %u", bank->config.db);
    }
    teller->is_busy = true;
    teller->is_last = bank->is_closing;
    teller->job = teller->is_last ? JOB_MULTI : (enum job)pick(bank, JOB_COUNT);
    teller->step = 0;
    teller->is_on_fork = false;
    say_job(teller);
    look_for_fork(teller);
    flush(teller);
}

/* A node that vanishes tells its clients nothing. */
static void
look_for_silence(void *context)
{
    struct bank *bank = context;
    uint32_t i;

    for (i = 0; i < bank->config.clients; i++) {
        struct teller *teller = &bank->tellers[i];

        if (!teller->is_busy ||
            sim_now_ms(bank->sim) - teller->sent_ms < GIVE_UP_MS)
            continue;
        if (!sim_is_closed(teller->conn))
            verdict_add(bank->verdict, "job %d got no reply", teller->job);
        hang_up(teller);
        end_job(teller, ENDED_UNKNOWN);
    }
    if (!bank_is_idle(bank))
        sim_at(bank->sim, sim_now_ms(bank->sim) + 1000, look_for_silence, bank);
}

/* Return the reply of a command that must succeed in the end. */
static struct bytes
ask(struct bank *bank, const char *line)
{
    char select[32];
    const char *reply = "-";
    uint32_t tries;

    (void)snprintf(select, sizeof(select), "SELECT %u", bank->config.db);
    for (tries = 0; tries < 20 && (reply[0] == '-' || reply[0] == '\0');
         tries++) {
        (void)sim_call_on(bank->sim, 0, 7, select);
        reply = sim_call_on(bank->sim, 0, 7, line);
    }
    if (reply[0] == '-') verdict_add(bank->verdict, "%s: %s", line, reply);
    return bytes_str(reply);
}

struct bank *
bank_open(struct sim *sim, const struct bank_config *config,
          struct verdict *verdict)
{
    struct bank *bank = mem_must_zero(sizeof(*bank));
    char line[64];
    uint32_t i;

    ASSERT(config->clients <= CLIENTS_MAX && config->accounts <= ACCOUNTS_MAX);
    bank->sim = sim;
    bank->config = *config;
    bank->verdict = verdict;
    for (i = 0; i < TOKENS; i++) {
        (void)snprintf(line, sizeof(line), "RPUSH list%u %u", i % LISTS, i);
        (void)ask(bank, line);
    }
    for (i = 0; i < config->clients; i++) {
        bank->tellers[i] = (struct teller){.bank = bank, .index = i};
        sim_at(sim, sim_now_ms(sim) + i, begin_job, &bank->tellers[i]);
    }
    look_for_silence(bank);
    keep_looking_for_forks(bank);
    return bank;
}

void
bank_close(struct bank *bank)
{
    bank->is_closing = true;
}

bool
bank_is_idle(const struct bank *bank)
{
    uint32_t i;

    for (i = 0; i < bank->config.clients; i++) {
        if (!bank->tellers[i].has_stopped) return false;
    }
    return true;
}

/* ---- the end ---- */

/* Return the next bulk string of a reply, or NULL. */
static const char *
next_bulk(const char **at)
{
    const char *head = strchr(*at, '$');

    if (head == NULL) return NULL;
    *at = strchr(head, '\n') + 1;
    return *at;
}

/* Return how many plain writes the account has. */
static int64_t
check_account(struct bank *bank, uint32_t account)
{
    int64_t balance = 0, sum = 0, plain = 0;
    const char *at, *name;
    char line[32];

    (void)snprintf(line, sizeof(line), "HGETALL account%u", account);
    for (at = ask(bank, line).data; (name = next_bulk(&at)) != NULL;) {
        int64_t value = strtoll(next_bulk(&at), NULL, 10);

        if (name[0] == 'p') plain = value;
        if (name[0] == 'b' && name[1] == 'a') balance = value;
        if (name[0] != 't') continue;
        sum += value;
        bank->transfers[strtoul(name + 1, NULL, 10)].entries++;
    }
    if (sum != balance) {
        verdict_add(bank->verdict, "account%u has %lld, its entries %lld",
                    account, (long long)balance, (long long)sum);
    }
    return plain;
}

static void
check_transfers(struct bank *bank)
{
    uint64_t plain = 0;
    uint32_t i;

    for (i = 0; i < bank->config.accounts; i++)
        plain += (uint64_t)check_account(bank, i);
    if (plain < bank->plain_done ||
        plain > bank->plain_done + bank->plain_unknown)
        verdict_add(bank->verdict, "%llu plain writes of %llu",
                    (unsigned long long)plain,
                    (unsigned long long)bank->plain_done);
    for (i = 0; i < bank->transfer_count; i++) {
        const struct transfer *transfer = &bank->transfers[i];

        if (transfer->ending == ENDED_UNKNOWN
                ? transfer->entries == 1 && !transfer->may_be_partial
                : transfer->entries != (transfer->ending == ENDED_DONE ? 2 : 0))
            verdict_add(bank->verdict, "t%u ended as %d and has %u entries", i,
                        transfer->ending, transfer->entries);
    }
}

static void
check_tokens(struct bank *bank)
{
    uint32_t found[TOKENS] = {0}, total = 0, lost = 0, i;
    const char *at, *token;
    char line[32];

    for (i = 0; i < LISTS; i++) {
        (void)snprintf(line, sizeof(line), "LRANGE list%u 0 -1", i);
        for (at = ask(bank, line).data; (token = next_bulk(&at)) != NULL;
             total++)
            found[strtoul(token, NULL, 10)]++;
    }
    for (i = 0; i < TOKENS; i++)
        lost += found[i] == 0;
    if (lost > 0) verdict_add(bank->verdict, "%u tokens are lost", lost);
    if (total > TOKENS)
        verdict_add(bank->verdict, "there are %u tokens", total);
}

void
bank_end(struct bank *bank, struct bank_totals *totals)
{
    uint32_t i;

    if (bank_is_idle(bank)) {
        check_transfers(bank);
        check_tokens(bank);
    } else {
        verdict_add(bank->verdict, "a client cannot finish a transfer");
    }
    for (i = 0; i < bank->config.clients; i++) {
        if (bank->tellers[i].conn != NULL) hang_up(&bank->tellers[i]);
        buf_deinit(&bank->tellers[i].got);
        buf_deinit(&bank->tellers[i].out);
    }
    totals->done += bank->totals.done;
    totals->refused += bank->totals.refused;
    totals->unknown += bank->totals.unknown;
    totals->forked += bank->totals.forked;
    mem_free(bank->transfers);
    mem_free(bank);
}
