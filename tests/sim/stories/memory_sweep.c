/*
 * No write escapes maxmemory.
 *
 * Each row is first tried on a few compressed values. If they grow, it is sent
 * to more of them than would fit in plain form. No node may then be much more
 * than an eighth above its limit.
 */
#include "sim/stories/story.h"

#include "redis/command/command.h"
#include "sim/stories/memory_sweep_rows.h"
#include "storage/store/compression/compression.h"

#include <strings.h>

enum {
    LIMIT = 4608 * 1024,
    BOUND = LIMIT + LIMIT / 6,
    UNDER_LOCK = 1024 * 1024, /* what a batch or EXEC may leave plain */
    FEW = 8,
    GROWTH_LEAST = 1500, /* of one value that has lost its compression */
    PIPELINE = 50,
    BUSY_MS = 1100, /* until a write is no longer recent */
};

enum way { ALONE, IN_MULTI, IN_SCRIPTS, IN_ONE_SCRIPT };

struct state {
    enum way way;
    bool is_cache, is_ring;
    bool has_log;  /* a simulated single node needs it for events and long
                      scripts */
    uint32_t down; /* of the ring's three nodes */
};

struct world {
    struct state state;
    struct sim *sim;
    uint32_t keys, up;
    int64_t peak;
    bool is_refused;
    char error[100]; /* any other than OOM */
};

/* ARGV: the first and last key's number, and commands that end in "/". */
static const char SCRIPT[] =
    "for i = ARGV[1], ARGV[2] do local c = {} for a = 3, #ARGV do "
    "if ARGV[a] == '/' then redis.call(unpack(c)) c = {} "
    "else c[#c + 1] = ARGV[a]:gsub('@', '{k}' .. i) end end end";

static void
add_text(struct buf *out, const char *text, uint32_t key)
{
    for (; *text != '\0'; text++) {
        if (*text == '@') {
            buf_must_printf(out, "{k}%u", key);
        } else {
            buf_must_add(out, *text == ';' ? "\n" : text, 1);
        }
    }
}

static void
add_script(struct buf *out, const char *line, uint32_t first, uint32_t last)
{
    buf_must_printf(out, "EVAL \"%s\" 1 {k}%u %u %u ", SCRIPT, first, first,
                    last);
    for (; *line != '\0'; line++)
        buf_must_add(out, *line == ';' ? " / " : line, *line == ';' ? 3 : 1);
    buf_must_printf(out, " /");
}

static void
measure(struct world *world)
{
    for (uint32_t i = 0; i < world->up; i++) {
        int64_t used = store_used_bytes(sim_store(world->sim, i));

        if (used > world->peak) world->peak = used;
    }
}

/* Send the lines, free them, and note the errors. */
static void
send_lines(struct world *world, struct buf *out)
{
    uint32_t count = 0;
    const char *reply;

    for (size_t i = 0; i < out->used; i++)
        count += out->data[i] == '\n';
    sim_to_arrays(out);
    buf_must_add(out, "", 1);
    sim_say(world->sim, 0, 0, out->data);
    reply = sim_hear(world->sim, 0, 0, count);
    cr_assert(*reply != '\0', "no reply to %.60s", out->data);
    buf_deinit(out);
    for (; reply != NULL; reply = strchr(reply, '\n')) {
        reply += *reply == '\n';
        if (strncmp(reply, "-OOM", 4) == 0) {
            world->is_refused = true;
        } else if (*reply == '-') {
            (void)snprintf(world->error, sizeof(world->error), "%.90s", reply);
        }
    }
    measure(world);
}

static void
fill(struct world *world, const struct shape *shape)
{
    struct buf out = {0}, elements = {0};

    for (int i = 0; i < shape->count; i++) {
        if (shape->has_names) buf_must_printf(&elements, " %d", i);
        buf_must_printf(&elements, " %0*d", shape->width, i);
    }
    buf_must_printf(&elements, "\n");
    for (uint32_t key = 0; key < world->keys; key++) {
        add_text(&out, shape->create, key);
        buf_must_add(&out, elements.data, elements.used);
        if ((world->keys - key) % PIPELINE == 1) send_lines(world, &out);
    }
    buf_deinit(&elements);
    cr_assert(!world->is_refused && world->error[0] == '\0', "%.40s: %s",
              shape->create, world->error);
}

static struct world
world_of(struct state state, const struct shape *shape, uint32_t keys)
{
    struct world world = {
        .state = state, .keys = keys, .up = state.is_ring ? 3 : 1};

    world.sim =
        state.is_ring
            ? ring_of(&SLOPPY, 3, 1)
            : sim_new(&(struct sim_config){
                  .seed = 1, .nodes = 1, .log = state.has_log ? &QUICK : NULL});
    (void)sim_run_for(world.sim, 100);
    sim_set_setting(world.sim, SETTING_MAXMEMORY, "4608kb");
    for (uint32_t i = 0; i < world.up; i++) {
        compression_force(sim_store(world.sim, i));
        store_limit(sim_store(world.sim, i), LIMIT,
                    state.is_cache ? POLICY_ALLKEYS_LRU : POLICY_NOEVICTION);
    }
    fill(&world, shape);
    (void)sim_run_for(world.sim, BUSY_MS);
    for (uint32_t i = 0; i < state.down; i++)
        sim_crash(world.sim, --world.up, false);
    if (state.down > 0) (void)sim_run_for(world.sim, 5000);
    return world;
}

static uint32_t
too_many(const struct shape *shape)
{
    cr_assert(shape->count > 0, "%s has grown", shape->create);
    return LIMIT / 2 * 3 / (uint32_t)(shape->count * shape->width);
}

static void
write_all(struct world *world, const char *line)
{
    enum way way = world->state.way;
    struct buf out = {0};

    if (way == IN_MULTI) buf_must_printf(&out, "MULTI\n");
    for (uint32_t key = 0; key < world->keys && way != IN_ONE_SCRIPT; key++) {
        if (way == IN_SCRIPTS) {
            add_script(&out, line, key, key);
        } else {
            add_text(&out, line, key);
        }
        buf_must_printf(&out, "\n");
        if ((world->keys - key) % PIPELINE == 1) send_lines(world, &out);
    }
    if (way == IN_ONE_SCRIPT) add_script(&out, line, 0, world->keys - 1);
    buf_must_printf(&out, "%s\nPING\n",
                    way == IN_MULTI        ? "EXEC"
                    : way == IN_ONE_SCRIPT ? ""
                                           : "PING");
    send_lines(world, &out);
}

static int64_t
object_bytes_of(const struct world *world)
{
    struct store_stats stats;

    store_stats(sim_store(world->sim, 0), &stats);
    return (int64_t)stats.object_bytes;
}

static bool
is_blocking(const char *line)
{
    struct bytes name = bytes_of(line, strcspn(line, " "));

    return (cmd_find(&name, 1)->flags & CMD_BLOCKING) != 0;
}

static bool
grows_values(struct state state, const struct group *group, const char *line)
{
    struct world world = world_of(state, group->shape, FEW);
    int64_t growth = -object_bytes_of(&world);

    /* Without a quorum, a blocking command only loses its connection. */
    if (state.down < 2 || !is_blocking(line)) write_all(&world, line);
    growth += object_bytes_of(&world);
    sim_free(world.sim);
    if (state.down == 2 && strstr(world.error, "NOQUORUM") != NULL)
        return false;
    cr_expect(!world.is_refused &&
                  (world.error[0] != '\0') == (group->effect == INVALID),
              "%.40s: %s", line, world.error);
    cr_expect(growth / FEW > GROWTH_LEAST || group->effect != EXPANDS,
              "%.40s expands nothing", line);
    return growth / FEW > GROWTH_LEAST;
}

/* Without a quorum, any write to a map expands it. */
static bool
may_refuse(struct state state, enum effect effect)
{
    return (effect == EXPANDS || state.down == 2) &&
           (!state.is_cache || state.way == IN_MULTI ||
            state.way == IN_ONE_SCRIPT);
}

static void
sweep(struct state state)
{
    for (const struct group *group = GROUPS; group < GROUPS + ARRAY_LEN(GROUPS);
         group++) {
        for (const char *const *line = group->lines; *line != NULL; line++) {
            struct world world;

            if (!grows_values(state, group, *line)) continue;
            world = world_of(state, group->shape, too_many(group->shape));
            write_all(&world, *line);
            cr_expect(world.peak <= BOUND, "%.40s: %d %% of maxmemory", *line,
                      (int)(world.peak * 100 / LIMIT));
            cr_expect(!world.is_refused || may_refuse(state, group->effect),
                      "%.40s is refused", *line);
            cr_expect(world.error[0] == '\0', "%.40s: %s", *line, world.error);
            sim_free(world.sim);
        }
    }
}

static bool
has_row(const char *name)
{
    char words[64];
    size_t size = (size_t)snprintf(words, sizeof(words), "%s", name);

    if (strchr(words, '|') != NULL) *strchr(words, '|') = ' ';
    for (size_t i = 0; i < ARRAY_LEN(GROUPS); i++) {
        for (const char *const *line = GROUPS[i].lines; *line != NULL; line++) {
            for (const char *at = *line; at != NULL; at = strchr(at, ';')) {
                at += *at == ';';
                if (strncasecmp(at, words, size) == 0 && at[size] <= ' ')
                    return true;
            }
        }
    }
    return false;
}

/* Scripts are a way to send the rows. Writes without keys change no value. */
CASE(memory, every_write_command_has_a_row)
{
    struct sim *sim = sim_new(&(struct sim_config){.nodes = 1});

    cr_assert(cmd_count() > 200);
    for (uint32_t i = 0; i < cmd_count(); i++) {
        const struct cmd_spec *spec = cmd_at(i);

        if ((spec->flags & (CMD_WRITE | CMD_INTERNAL | CMD_NESTS)) ==
                CMD_WRITE &&
            spec->key_shape != CMD_KEYS_NONE)
            cr_expect(has_row(spec->name), "%s has no row", spec->name);
    }
    sim_free(sim);
}

CASE(memory, no_write_escapes_alone)
{
    sweep((struct state){.way = ALONE});
}

FULL_CASE(memory, no_write_escapes_in_multi)
{
    sweep((struct state){.way = IN_MULTI});
}

FULL_CASE(memory, no_write_escapes_in_scripts)
{
    sweep((struct state){.way = IN_SCRIPTS});
}

FULL_CASE(memory, no_write_escapes_in_one_script)
{
    sweep((struct state){.way = IN_ONE_SCRIPT, .has_log = true});
}

FULL_CASE(memory, no_write_escapes_in_a_cache)
{
    sweep((struct state){.is_cache = true});
}

FULL_CASE(memory, no_write_escapes_in_multi_in_a_cache)
{
    sweep((struct state){.way = IN_MULTI, .is_cache = true});
}

FULL_CASE(memory, no_write_escapes_in_a_ring)
{
    sweep((struct state){.is_ring = true});
}

FULL_CASE(memory, no_write_escapes_in_multi_in_a_ring)
{
    sweep((struct state){.way = IN_MULTI, .is_ring = true});
}

FULL_CASE(memory, no_write_escapes_in_scripts_in_a_ring)
{
    sweep((struct state){.way = IN_SCRIPTS, .is_ring = true});
}

FULL_CASE(memory, no_write_escapes_in_a_ring_cache)
{
    sweep((struct state){.is_cache = true, .is_ring = true});
}

FULL_CASE(memory, no_write_escapes_with_a_node_down)
{
    sweep((struct state){.is_ring = true, .down = 1});
}

FULL_CASE(memory, no_write_escapes_without_a_quorum)
{
    sweep((struct state){.is_ring = true, .down = 2});
}

/* ---- What a refusal leaves behind ---- */

CASE(memory, a_refused_move_changes_and_announces_nothing)
{
    static const struct shape full_set = {"SADD @", 128, 27, false};
    struct world world =
        world_of((struct state){.has_log = true}, &full_set, 2);
    const char *events;
    struct sim *sim = world.sim;

    SAYS(sim, 0, "SADD {k}1 new", ":1\r\n");
    SAYS(sim, 0, "CONFIG SET notify-keyspace-events EA", "+OK\r\n");
    sim_say(sim, 0, 1, "PSUBSCRIBE *\r\n");
    (void)sim_run_for(sim, 100);
    store_limit(sim_store(sim, 0), 1, POLICY_NOEVICTION);
    REFUSES(sim, 0, "SMOVE {k}1 {k}0 new", "-OOM");
    SAYS(sim, 0, "SCARD {k}0", ":128\r\n");
    SAYS(sim, 0, "SCARD {k}1", ":129\r\n");
    cr_expect(*sim_call(sim, 0, "SPOP {k}0") == '$');
    events = sim_hear(sim, 0, 1, 2);
    cr_expect(strstr(events, "spop") != NULL && strstr(events, "srem") == NULL,
              "%s", events);
    sim_free(sim);
}

CASE(memory, a_refused_exec_is_undone)
{
    struct world world =
        world_of((struct state){.way = IN_MULTI}, &STRING, 800);

    SAYS(world.sim, 0, "MSET {k}0t 1 {k}799t 1", "+OK\r\n");
    write_all(&world, "APPEND @ x;DEL @t");
    cr_expect(world.is_refused);
    SAYS(world.sim, 0, "STRLEN {k}0", ":8000\r\n");
    SAYS(world.sim, 0, "STRLEN {k}799", ":8000\r\n");
    SAYS(world.sim, 0, "DEL {k}0t", ":1\r\n");
    SAYS(world.sim, 0, "DEL {k}799t", ":1\r\n");
    sim_free(world.sim);
}

CASE(memory, a_refused_script_is_undone)
{
    struct world world = world_of((struct state){0}, &HASH, 1);

    store_limit(sim_store(world.sim, 0), 1, POLICY_NOEVICTION);
    REFUSES(world.sim, 0,
            "EVAL \"redis.call('HDEL', KEYS[1], 0) "
            "redis.pcall('HEXPIRE', KEYS[1], 99, 'FIELDS', 1, 'n')\" 1 {k}0",
            "-OOM");
    SAYS(world.sim, 0, "HLEN {k}0", ":11\r\n");
    SAYS(world.sim, 0, "EVAL \"return redis.call('HDEL', KEYS[1], 0)\" 1 {k}0",
         ":1\r\n");
    sim_free(world.sim);
}

CASE(memory, a_cache_above_a_lowered_limit_refuses_nothing)
{
    struct world world =
        world_of((struct state){.is_cache = true}, &HASH, 4000);

    store_limit(sim_store(world.sim, 0), 0, POLICY_ALLKEYS_LRU);
    world.keys = 3000;
    write_all(&world, "HEXPIRE @ 999 FIELDS 1 n;EXPIRE @ 999");
    store_limit(sim_store(world.sim, 0), LIMIT, POLICY_VOLATILE_LRU);
    SAYS(world.sim, 0, "HEXPIRE {k}3999 999 FIELDS 1 n", "*1\r\n:1\r\n");
    cr_expect(store_used_bytes(sim_store(world.sim, 0)) > BOUND);
    sim_free(world.sim);
}

CASE(memory, a_script_with_allow_oom_may_expand_values)
{
    struct world world = world_of((struct state){0}, &HASH, 1);

    store_limit(sim_store(world.sim, 0), 1, POLICY_NOEVICTION);
    SAYS(world.sim, 0,
         "EVAL \"#!lua flags=allow-oom\\nreturn "
         "redis.call('HEXPIRE', KEYS[1], 99, 'FIELDS', 1, 'n')\" 1 {k}0",
         "*1\r\n:1\r\n");
    sim_free(world.sim);
}

static struct world
full_plain_cache(void)
{
    struct world world = {.sim = sim_new(&(struct sim_config){.nodes = 1}),
                          .keys = too_many(&HASH),
                          .up = 1};

    sim_set_setting(world.sim, SETTING_MAXMEMORY, "4608kb");
    store_compress_cold(sim_store(world.sim, 0), false);
    store_limit(sim_store(world.sim, 0), LIMIT, POLICY_ALLKEYS_LRU);
    fill(&world, &HASH);
    return world;
}

CASE(memory, exec_is_not_charged_for_values_that_were_plain)
{
    struct world world = full_plain_cache();

    world.state.way = IN_MULTI;
    world.keys = 1000;
    write_all(&world, "HSET @t n " LONG ";HEXPIRE @t 999 FIELDS 1 n");
    cr_expect(!world.is_refused && world.error[0] == '\0');
    sim_free(world.sim);
}

CASE(memory, status_evicts_nothing)
{
    struct world world = full_plain_cache();
    struct store *store = sim_store(world.sim, 0);

    /* Each limit leaves another amount of memory free. */
    for (uint64_t limit = LIMIT; limit > LIMIT / 2; limit -= 50000) {
        uint64_t keys;

        store_limit(store, limit, POLICY_ALLKEYS_LRU);
        (void)sim_run_for(world.sim, 300);
        keys = store_count(store, 0);
        cr_assert(strstr(sim_call(world.sim, 0, "KULA.STATUS"),
                         "refuses_writes\r\n$0") != NULL);
        cr_assert(store_count(store, 0) == keys);
    }
    sim_free(world.sim);
}

/* ---- Peaks under one lock ---- */

static struct world *watched;

static bool
measure_at_allocation(size_t size)
{
    (void)size;
    measure(watched);
    return false;
}

static void
peaks_within_bound(struct state state, const char *line)
{
    static const struct shape page = {"SETRANGE @ 199999 x;BITOP OR @ @", 0, 0,
                                      false};
    struct world world = world_of(state, &page, PIPELINE);

    watched = &world;
    mem_set_fault(measure_at_allocation);
    write_all(&world, line);
    mem_set_fault(NULL);
    watched = NULL;
    cr_expect(world.peak <= BOUND + UNDER_LOCK && !world.is_refused, "%d %%",
              (int)(world.peak * 100 / LIMIT));
    sim_free(world.sim);
}

CASE(memory, a_large_transaction_compresses_as_it_goes)
{
    peaks_within_bound((struct state){.way = IN_MULTI}, "RENAME @ @t");
}

CASE(memory, a_batch_ends_before_it_has_expanded_much)
{
    peaks_within_bound((struct state){.is_cache = true, .is_ring = true},
                       "APPEND @ x");
}
