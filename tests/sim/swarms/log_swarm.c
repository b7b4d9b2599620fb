/*
 * Random clients against one node with a log, which dies again and again: what
 * was acknowledged is there afterwards, as the policy promises.
 *
 *   log_swarm [--seed N] [--count N] [--noisy 1]      default: seeds 1 .. 200
 *
 * Each client has a database of its own and remembers every version of every
 * key in it, with the number of the command that made it. After a restart each
 * key must be what it was after some command, from `least` on:
 *
 *     commands   1 2 3 4 5 6 7 8 9
 *                      ^     ^   ^-- sent
 *                      |     +------ acknowledged
 *                      +------------ the last that was promised to be kept:
 *     always     the last that was acknowledged, even if the power was lost
 *     others     the last that was acknowledged when log_synced() had come as
 *                far as the log was then
 *     killed     the last that was acknowledged, and what is there is what one
 *                and the same command has left
 *
 * In even seeds the elements of collections are further keys (log_elements.h),
 * and the log is compacted and rewritten.
 */
#include "base/err.h"
#include "base/hash.h"
#include "base/memory.h"
#include "sim/sim.h"
#include "sim/swarms/log_elements.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CLIENTS_MAX = 5,
    STRINGS = 12,
    KEYS = STRINGS + ELEMENT_KINDS * ELEMENTS_EACH,
    COMMANDS_MAX = 4000, /* of a client in one life */
    GROUP = 3,           /* keys that are set in one transaction */
    LIVES = 4,
    LIFE_MOST_MS = 6000,
    LARGE = 12000,
    SHORT_MS = 50, /* expiries that pass soon */
};

struct version {
    uint32_t command;
    uint64_t hash;     /* of the value; 0: no key */
    int64_t expire_ms; /* 0: never */
};

struct versions {
    struct version *all; /* owned; the first is from before this life */
    uint32_t count, room;
};

struct command {
    uint64_t position; /* of the log, when it was acknowledged */
    int64_t acked_ms;
    bool is_refused, is_unclear; /* unclear: refused in part */
    uint8_t inner;               /* commands between MULTI and EXEC */
    bool is_group;               /* all of it or nothing */
    bool is_unlogged;            /* it ran, but a restart may undo it */
};

struct user {
    struct world *world;
    struct sim_conn *conn;
    uint32_t db;
    struct versions keys[KEYS];
    struct command commands[COMMANDS_MAX]; /* from 1 on */
    uint32_t sent, acked;
    struct buf replies;
    uint32_t in_multi; /* replies that came before an EXEC's */
    bool is_selected, is_thinking;
};

struct world {
    struct sim *sim;
    struct user users[CLIENTS_MAX];
    uint32_t user_count;
    enum log_policy policy;
    bool has_trouble, is_noisy, has_collections;
    uint32_t ballast;
    int64_t latest_wall_ms; /* that any life has seen */
    uint64_t writes, failed, refused, lost, kills, power_losses;
};

static uint32_t
roll(struct world *world, uint32_t n)
{
    return (uint32_t)rng_below(sim_rng(world->sim), n);
}

/* ---- commands ---- */

static void
add_version(struct user *user, uint32_t key, uint64_t hash, int64_t expire_ms)
{
    struct versions *versions = &user->keys[key];

    if (versions->count == versions->room) {
        versions->room = versions->room * 2 + 16;
        versions->all = mem_must_array(versions->all, versions->room,
                                       sizeof(struct version));
    }
    versions->all[versions->count++] =
        (struct version){user->sent, hash, expire_ms};
}

static void
add_words(struct buf *out, const char *text)
{
    struct bytes words[8];
    uint32_t count = 0;

    while (*text != '\0') {
        size_t size = strcspn(text, " ");

        words[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ');
    }
    sim_command(out, words, count);
}

/* A value that no other command writes; some are large. */
static struct bytes
make_value(struct user *user, uint32_t key, char value[LARGE])
{
    size_t size =
        (size_t)snprintf(value, LARGE, "%u.%u.%llu.", user->sent, key,
                         (unsigned long long)sim_life(user->world->sim, 0));

    if (roll(user->world, 12) == 0) {
        size_t more = roll(user->world, LARGE - (uint32_t)size);

        memset(value + size, 'x', more);
        size += more;
    }
    return bytes_of(value, size);
}

static void
set_key(struct user *user, uint32_t key, struct buf *out)
{
    static char value[LARGE];
    char name[16], time[24];
    int64_t now = sim_wall_ms(user->world->sim, 0), at = 0;
    struct bytes words[5] = {
        BYTES_LIT("SET"), {NULL, 0}, {NULL, 0}, BYTES_LIT("PXAT")};

    (void)snprintf(name, sizeof(name), "k%u", key);
    words[1] = bytes_str(name);
    words[2] = make_value(user, key, value);
    if (roll(user->world, 4) == 0)
        at = now + (roll(user->world, 2) == 0 ? SHORT_MS : 3600 * 1000);
    (void)snprintf(time, sizeof(time), "%lld", (long long)at);
    words[4] = bytes_str(time);
    sim_command(out, words, at > 0 ? 5 : 3);
    add_version(user, key, hash_plain(words[2]), at);
}

static void
set_group(struct user *user, struct buf *out)
{
    uint32_t key = roll(user->world, STRINGS), i;

    user->commands[user->sent].is_group = true;
    user->commands[user->sent].inner = GROUP;
    add_words(out, "MULTI");
    for (i = 0; i < GROUP; i++)
        set_key(user, (key + i) % STRINGS, out);
    add_words(out, "EXEC");
}

/* Only the expiry changes, of a value that is surely there. */
static void
set_expiry(struct user *user, uint32_t key, struct buf *out)
{
    const struct versions *versions = &user->keys[key];
    struct version last = versions->all[versions->count - 1];
    char text[80];
    int64_t at = sim_wall_ms(user->world->sim, 0) + 1800 * 1000;

    if (last.hash == 0 || user->acked + 1 != user->sent || last.expire_ms > 0 ||
        user->commands[last.command].is_refused) {
        set_key(user, key, out);
        return;
    }
    (void)snprintf(text, sizeof(text), "PEXPIREAT k%u %lld", key,
                   (long long)at);
    add_words(out, text);
    add_version(user, key, last.hash, at);
}

static struct log_element
element_of(const struct world *world, uint32_t key)
{
    return (struct log_element){(key - STRINGS) / ELEMENTS_EACH,
                                (key - STRINGS) % ELEMENTS_EACH,
                                world->ballast};
}

static void
set_element(struct user *user, uint32_t key, bool appends, struct buf *out)
{
    uint64_t unique = sim_life(user->world->sim, 0) * COMMANDS_MAX + user->sent;

    add_version(
        user, key,
        log_element_set(element_of(user->world, key), unique, appends, out), 0);
}

/* Delete the collection whose first element is `first`. With `refills`, build
 * it again in the same transaction. */
static void
reset_collection(struct user *user, uint32_t first, bool refills,
                 struct buf *out)
{
    enum element_kind kind = element_of(user->world, first).kind;
    char text[24];
    uint32_t key;

    if (refills) {
        user->commands[user->sent].is_group = true;
        user->commands[user->sent].inner = 1 + ELEMENTS_EACH;
        add_words(out, "MULTI");
    }
    (void)snprintf(text, sizeof(text), "DEL %s", log_element_key(kind));
    add_words(out, text);
    for (key = first; key < first + ELEMENTS_EACH; key++) {
        if (refills) {
            set_element(user, key, kind == ELEMENTS_LIST, out);
        } else {
            add_version(user, key, 0, 0);
        }
    }
    if (refills) add_words(out, "EXEC");
}

/* The heavy elements seldom change, so most frames are small change sets. */
static void
change_collection(struct user *user, struct buf *out)
{
    struct world *world = user->world;
    uint32_t first = STRINGS + roll(world, ELEMENT_KINDS) * ELEMENTS_EACH;
    uint32_t key =
        first + ELEMENTS_HEAVY + roll(world, ELEMENTS_EACH - ELEMENTS_HEAVY);
    const struct versions *heavy = &user->keys[first];
    struct log_element element = element_of(world, key);
    uint32_t dice = roll(world, 400);

    if (dice < 2 || heavy->all[heavy->count - 1].hash == 0) {
        reset_collection(user, first, dice > 0, out);
    } else if (dice < 4) {
        set_element(user, first + dice % ELEMENTS_HEAVY, false, out);
    } else if (dice < 100 && element.kind != ELEMENTS_LIST) {
        log_element_remove(element, out);
        add_version(user, key, 0, 0);
    } else {
        set_element(user, key, false, out);
    }
}

static void
send_one(struct user *user, struct buf *out)
{
    uint32_t key = roll(user->world, STRINGS), i;
    char text[40];

    user->commands[++user->sent] = (struct command){0};
    if (user->world->has_collections && roll(user->world, 4) != 0) {
        change_collection(user, out);
        return;
    }
    switch (roll(user->world, 12)) {
    case 0:
    case 1:
        (void)snprintf(text, sizeof(text), "DEL k%u", key);
        add_words(out, text);
        add_version(user, key, 0, 0);
        break;
    case 2: set_group(user, out); break;
    case 3: set_expiry(user, key, out); break;
    case 4:
        if (roll(user->world, 10) != 0) {
            set_key(user, key, out);
            break;
        }
        add_words(out, "FLUSHDB");
        for (i = 0; i < KEYS; i++)
            add_version(user, i, 0, 0);
        break;
    default: set_key(user, key, out);
    }
}

/* ---- replies ---- */

static void
take_reply(struct user *user, struct bytes reply)
{
    struct world *world = user->world;
    struct command *command = &user->commands[user->acked + 1];

    if (!user->is_selected) {
        user->is_selected = true;
        return;
    }
    /* MULTI and its commands are answered before EXEC, whose reply counts */
    if (command->is_group && user->in_multi <= command->inner) {
        user->in_multi++;
        return;
    }
    user->in_multi = 0;
    command->is_unlogged =
        memmem(reply.data, reply.size, "the command ran", 15) != NULL;
    command->is_refused = reply.data[0] == '-' && !command->is_unlogged;
    if (memmem(reply.data, reply.size, "\n-", 2) != NULL)
        command->is_unclear = true;
    world->refused += command->is_refused;
    command->position = log_position(sim_log(world->sim, 0));
    command->acked_ms = sim_now_ms(world->sim);
    user->acked++;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct user *user = context;
    size_t at = 0, size;

    (void)conn;
    buf_must_add(&user->replies, bytes.data, bytes.size);
    for (;;) {
        struct bytes rest =
            bytes_of(user->replies.data + at, user->replies.used - at);

        size = sim_reply_size(rest);
        if (size == 0) break;
        take_reply(user, bytes_of(rest.data, size));
        at += size;
    }
    user->replies.used -= at;
    if (at > 0)
        memmove(user->replies.data, user->replies.data + at,
                user->replies.used);
}

static void
think(void *context)
{
    struct user *user = context;
    struct world *world = user->world;
    uint32_t burst = 1 + roll(world, roll(world, 3) == 0 ? 20 : 2);
    struct buf out = {0};

    user->is_thinking = user->conn != NULL;
    if (!user->is_thinking) return;
    while (burst-- > 0 && user->sent + 1 < COMMANDS_MAX) {
        send_one(user, &out);
        world->writes++;
    }
    sim_send(world->sim, user->conn, buf_bytes(&out));
    buf_deinit(&out);
    sim_at(world->sim, sim_now_ms(world->sim) + roll(world, 40), think, user);
}

/* ---- what is there afterwards ---- */

struct found {
    uint64_t hash;
    int64_t expire_ms;
};

static void
note_time(struct world *world)
{
    int64_t wall_ms = sim_wall_ms(world->sim, 0);

    if (wall_ms > world->latest_wall_ms) world->latest_wall_ms = wall_ms;
}

/* A failed sync closes the connections that wait for it. */
static const char *
ask(struct user *user, const char *line)
{
    struct sim *sim = user->world->sim;
    const char *reply = "";
    char select[16];
    uint32_t tries;

    (void)snprintf(select, sizeof(select), "SELECT %u", user->db);
    for (tries = 0; tries < 10 && reply[0] == '\0'; tries++) {
        if (sim_call_on(sim, 0, 0, select)[0] == '+')
            reply = sim_call_on(sim, 0, 0, line);
    }
    return reply;
}

static struct found
look_at_element(struct user *user, uint32_t key)
{
    struct found found = {0, 0};
    struct buf line = {0};

    if (!user->world->has_collections) return found;
    log_element_query(element_of(user->world, key), &line);
    found.hash = log_element_state(ask(user, line.data));
    buf_deinit(&line);
    return found;
}

static struct found
look(struct user *user, uint32_t key)
{
    struct found found = {0, 0};
    char line[40];
    const char *reply;

    if (key >= STRINGS) return look_at_element(user, key);
    (void)snprintf(line, sizeof(line), "PEXPIRETIME k%u", key);
    reply = ask(user, line);
    found.expire_ms = strtoll(reply + 1, NULL, 10);
    if (found.expire_ms < 0) found.expire_ms = 0;
    (void)snprintf(line, sizeof(line), "GET k%u", key);
    reply = ask(user, line);
    if (reply[0] == '$' && reply[1] != '-') {
        size_t size = strtoull(reply + 1, NULL, 10);

        found.hash = hash_plain(bytes_of(strchr(reply, '\n') + 1, size));
    }
    note_time(user->world);
    return found;
}

static bool
is_version(const struct world *world, const struct found *found,
           const struct version *version)
{
    if (found->hash == 0) {
        return version->hash == 0 ||
               (version->expire_ms > 0 &&
                version->expire_ms <= world->latest_wall_ms);
    }
    return found->hash == version->hash &&
           found->expire_ms == version->expire_ms;
}

/* What the key was after that command. */
static const struct version *
version_at(const struct user *user, uint32_t key, uint32_t command)
{
    const struct versions *versions = &user->keys[key];
    uint32_t i = versions->count;

    while (i > 1 && (versions->all[i - 1].command > command ||
                     user->commands[versions->all[i - 1].command].is_refused))
        i--;
    return &versions->all[i - 1];
}

static void
complain(struct user *user, uint32_t key, uint32_t least,
         const struct found *found)
{
    struct world *world = user->world;
    const struct versions *versions = &user->keys[key];
    uint32_t i;

    world->failed++;
    if (!world->is_noisy || world->failed > 3) return;
    printf("client %u, key %u: is %llx until %lld, after %u of %u commands, %u "
           "acknowledged; policy %u\n",
           user->db, key, (unsigned long long)found->hash,
           (long long)found->expire_ms, least, user->sent, user->acked,
           world->policy);
    for (i = versions->count > 8 ? versions->count - 8 : 0; i < versions->count;
         i++) {
        printf("  command %u: %llx until %lld%s\n", versions->all[i].command,
               (unsigned long long)versions->all[i].hash,
               (long long)versions->all[i].expire_ms,
               user->commands[versions->all[i].command].is_refused ? ", refused"
                                                                   : "");
    }
}

/* The last command whose outcome was promised to be kept. */
static uint32_t
least_of(const struct user *user, bool keeps_all, uint64_t synced)
{
    uint32_t i = user->acked;

    while (i > 0 && !keeps_all && user->commands[i].position > synced)
        i--;
    while (i > 0 &&
           (user->commands[i].is_refused || user->commands[i].is_unclear ||
            user->commands[i].is_unlogged))
        i--;
    return i;
}

/* Each key by itself: pages reach the disk in any order. */
static void
check_keys(struct user *user, const struct found *found, uint32_t least)
{
    uint32_t key, at;

    for (key = 0; key < KEYS; key++) {
        bool is_right = false;

        for (at = least; at <= user->sent && !is_right; at++) {
            is_right =
                is_version(user->world, &found[key], version_at(user, key, at));
        }
        if (!is_right) complain(user, key, least, &found[key]);
    }
}

/* A transaction of which one key is there has left all of them. */
static void
check_groups(struct user *user, const struct found *found, uint32_t least)
{
    uint32_t at, key, other;

    for (at = least + 1; at <= user->sent; at++) {
        if (!user->commands[at].is_group || user->commands[at].is_unclear)
            continue;
        for (key = 0; key < KEYS; key++) {
            const struct version *version = version_at(user, key, at);

            if (version->command != at || found[key].hash <= ELEMENT_MEMBER ||
                !is_version(user->world, &found[key], version)) {
                continue;
            }
            for (other = 0; other < KEYS; other++) {
                uint32_t later = at;

                if (version_at(user, other, at)->command != at) continue;
                while (later <= user->sent &&
                       !is_version(user->world, &found[other],
                                   version_at(user, other, later)))
                    later++;
                if (later > user->sent)
                    complain(user, other, at, &found[other]);
            }
        }
    }
}

/* All keys are what one and the same command has left. */
static void
check_moment(struct user *user, const struct found *found, uint32_t least)
{
    uint32_t at, key = 0;

    for (at = least; at <= user->sent; at++) {
        for (key = 0; key < KEYS; key++) {
            if (!is_version(user->world, &found[key],
                            version_at(user, key, at)))
                break;
        }
        if (key == KEYS) return;
    }
    complain(user, key, least, &found[key]);
}

static void
begin_again(struct user *user, const struct found *found)
{
    uint32_t key;

    user->sent = user->acked = 0;
    for (key = 0; key < KEYS; key++) {
        user->keys[key].count = 0;
        add_version(user, key, found[key].hash, found[key].expire_ms);
    }
}

static void
check_user(struct user *user, bool has_lost_power, uint64_t synced,
           const struct log_stats *stats)
{
    struct world *world = user->world;
    bool is_clean = stats->missed == 0 && stats->sync_errors == 0;
    bool keeps_all =
        world->policy == LOG_SYNC_ALWAYS || (!has_lost_power && is_clean);
    uint32_t least = least_of(user, keeps_all, synced), key, i;
    struct found found[KEYS];
    bool is_unclear = false;

    for (key = 0; key < KEYS; key++)
        found[key] = look(user, key);
    for (i = 1; i <= user->sent; i++)
        is_unclear = is_unclear || user->commands[i].is_unclear;
    if (!is_unclear) {
        check_keys(user, found, least);
        /* what was missed is written again key by key */
        if (is_clean) check_groups(user, found, least);
        /* a full disk refuses some and takes removals: which of the last ones
         * it has refused nobody knows */
        if (!has_lost_power && is_clean && !world->has_trouble)
            check_moment(user, found, least);
    }
    world->lost += user->acked - least;
    begin_again(user, found);
}

/* ---- lives ---- */

static void
connect_user(struct user *user)
{
    struct world *world = user->world;
    struct buf out = {0};
    char text[16];

    user->conn = sim_connect(world->sim, 0, 0, user, NULL, on_bytes);
    ASSERT(user->conn != NULL);
    user->is_selected = false;
    user->in_multi = 0;
    user->replies.used = 0;
    (void)snprintf(text, sizeof(text), "SELECT %u", user->db);
    add_words(&out, text);
    sim_send(world->sim, user->conn, buf_bytes(&out));
    buf_deinit(&out);
    if (user->is_thinking) return; /* it goes on by itself */
    user->is_thinking = true;
    sim_at(world->sim, sim_now_ms(world->sim), think, user);
}

/* With everysec nothing waits much longer than a second for the disk. */
static void
check_pace(struct world *world, uint64_t synced, int64_t task_most_ms)
{
    int64_t since = sim_now_ms(world->sim) - 1000 - 10 * task_most_ms;
    uint32_t i, k;

    if (world->policy != LOG_SYNC_EVERYSEC || world->has_trouble) return;
    for (i = 0; i < world->user_count; i++) {
        const struct user *user = &world->users[i];

        for (k = 1; k <= user->acked; k++) {
            if (user->commands[k].acked_ms < since &&
                user->commands[k].position > synced) {
                printf("acknowledged at %lld ms, not synced at %lld\n",
                       (long long)user->commands[k].acked_ms,
                       (long long)sim_now_ms(world->sim));
                world->failed++;
                return;
            }
        }
    }
}

static void
die(struct world *world, int64_t task_most_ms)
{
    bool has_lost_power = roll(world, 2) == 0;
    struct log_stats stats;
    uint64_t synced;
    uint32_t i;

    note_time(world);
    sim_crash(world->sim, 0, has_lost_power);
    *(has_lost_power ? &world->power_losses : &world->kills) += 1;
    synced = sim_log_synced(world->sim, 0, &stats);
    if (stats.missed == 0) check_pace(world, synced, task_most_ms);
    for (i = 0; i < world->user_count; i++) {
        sim_disconnect(world->sim, world->users[i].conn);
        world->users[i].conn = NULL;
    }
    (void)sim_run_for(world->sim, roll(world, 100));
    sim_start(world->sim, 0);
    for (i = 0; i < world->user_count; i++)
        check_user(&world->users[i], has_lost_power, synced, &stats);
    if (!store_ok(sim_store(world->sim, 0))) world->failed++;
}

struct totals {
    uint64_t writes, refused, lost, kills, power_losses;
};

static void
add_up(struct totals *totals, const struct world *world)
{
    totals->writes += world->writes;
    totals->refused += world->refused;
    totals->lost += world->lost;
    totals->kills += world->kills;
    totals->power_losses += world->power_losses;
}

static void
live(struct world *world, const struct sim_log *log)
{
    uint32_t life, i, key;

    for (i = 0; i < world->user_count; i++) {
        struct user *user = &world->users[i];

        user->world = world;
        user->db = i;
        for (key = 0; key < KEYS; key++)
            add_version(user, key, 0, 0);
    }
    for (life = 0; life < LIVES; life++) {
        for (i = 0; i < world->user_count; i++)
            connect_user(&world->users[i]);
        if (world->has_collections) {
            (void)sim_run_for(world->sim, roll(world, LIFE_MOST_MS / 3));
            if (roll(world, 2) == 0)
                sim_say(world->sim, 0, 1, "BGREWRITEAOF\r\n");
        }
        (void)sim_run_for(
            world->sim,
            roll(world, world->has_collections ? 400 : LIFE_MOST_MS));
        die(world, log->task_most_ms);
    }
}

static bool
run_seed(uint64_t seed, bool is_noisy, uint64_t *trace, struct totals *totals)
{
    /* inline, changing form, indirect, and two or three pieces */
    static const uint32_t ballasts[] = {0, 300, 3000, 26000, 52000};
    struct rng dice = {seed};
    struct sim_log log = {
        .policy = (enum log_policy)rng_below(&dice, 3),
        .segment_bytes = 32 * 1024 << rng_below(&dice, 4),
        .task_most_ms = 1 + (int64_t)rng_below(&dice, 30),
        .trouble_one_in = rng_below(&dice, 2) == 0 ? 20 : 0,
    };
    struct sim_config config = {
        .seed = seed,
        .workers = 1 + (uint32_t)rng_below(&dice, 3),
        .slots = rng_below(&dice, 3) == 0 ? 1 : 64,
        .delay_most_ms = (int64_t)rng_below(&dice, 20),
        .cut_one_in = (uint32_t)rng_below(&dice, 4),
        .log = &log,
    };
    struct world *world = mem_must_zero(sizeof(*world));
    uint32_t i, key;
    bool is_ok;

    config.compresses = sim_seed_compresses(config.seed);
    world->sim = sim_new(&config);
    world->policy = log.policy;
    world->has_trouble = log.trouble_one_in > 0;
    world->is_noisy = is_noisy;
    world->user_count = 1 + (uint32_t)rng_below(&dice, CLIENTS_MAX);
    world->has_collections = seed % 2 == 0;
    world->ballast = ballasts[rng_below(&dice, ARRAY_LEN(ballasts))];
    if (world->has_collections) {
        world->user_count = 1 + world->user_count / 3;
        sim_set_setting(world->sim, SETTING_AUTO_AOF_REWRITE_MIN_SIZE, "1");
    }
    live(world, &log);
    *trace = sim_trace(world->sim);
    add_up(totals, world);
    is_ok = world->failed == 0;
    for (i = 0; i < world->user_count; i++) {
        buf_deinit(&world->users[i].replies);
        for (key = 0; key < KEYS; key++)
            mem_free(world->users[i].keys[key].all);
    }
    sim_free(world->sim);
    mem_free(world);
    return is_ok;
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t count = plain_option(argc, argv, "--count",
                                  SCALED(is_full_run() ? 200 : 80, 50)),
             i;
    uint64_t passed = 0, failed = 0, live_count = mem_live_count();
    struct totals totals = {0};

    for (i = 0; i < count && failed <= 10; i++) {
        uint64_t trace = 0, again = 0;
        bool is_ok = run_seed(seed + i, true, &trace, &totals);

        if (is_ok && (seed + i) % 10 == 0) {
            is_ok =
                run_seed(seed + i, false, &again, &totals) && again == trace;
            if (!is_ok) printf("two runs of one seed differ\n");
        }
        if (mem_live_count() != live_count) {
            printf("blocks still allocated\n");
            is_ok = false;
        }
        if (!is_ok) {
            printf("replay: %s --seed %llu --count 1\n", argv[0],
                   (unsigned long long)(seed + i));
        }
        passed += is_ok;
        failed += !is_ok;
    }
    printf(
        "%llu writes, %llu refused, %llu acknowledged and lost as the policy "
        "allows; killed %llu times, without power %llu times\n",
        (unsigned long long)totals.writes, (unsigned long long)totals.refused,
        (unsigned long long)totals.lost, (unsigned long long)totals.kills,
        (unsigned long long)totals.power_losses);
    printf("%llu passed, %llu failed\n", (unsigned long long)passed,
           (unsigned long long)failed);
    return failed > 0;
}
