/*
 * A script across sets runs its commands on copies of small values.
 */
#include "sim/stories/story.h"

#include <stdio.h>

enum { NODES = 5, DELAY_MS = 40 };

/* Runs each argument as a command, in which K is the first key. */
#define RUN                                                                    \
    "EVAL \"local r = {} for i, line in ipairs(ARGV) do local a = {} "         \
    "for w in line:gmatch('%S+') do a[#a + 1] = w == 'K' and KEYS[1] or w "    \
    "end r[i] = redis.pcall(unpack(a)) end return r\" 2 "

struct scene {
    struct sim *sim;
    uint32_t primary, entry; /* of the key k; the node of the client */
    char other[16];          /* a key whose primary is `entry` */
};

/* The client's node has a replica of k, unless `is_outside`. */
static struct scene
set_scene(uint64_t seed, bool is_outside)
{
    struct scene scene = {.sim = ring_with_spares(NODES, NODES, seed)};
    uint32_t owners[3], i = 0;

    owners_of(scene.sim, NODES, "k", owners);
    scene.primary = owners[0];
    scene.entry = owners[1];
    while (is_outside && (scene.entry == owners[0] ||
                          scene.entry == owners[1] || scene.entry == owners[2]))
        scene.entry = (scene.entry + 1) % NODES;
    do {
        snprintf(scene.other, sizeof(scene.other), "o%u", i++);
    } while (primary_of(scene.sim, 0, NODES, scene.other) != scene.entry);
    SAYS(scene.sim, 0, "CONFIG SET colocation-learning no", "+OK\r\n");
    return scene;
}

static const char *
run(const struct scene *scene, const char *commands)
{
    char line[4096];

    snprintf(line, sizeof(line), "%sk %s %s", RUN, scene->other, commands);
    return sim_call(scene->sim, scene->entry, line);
}

static int64_t
duration_ms(const struct scene *scene, uint32_t commands)
{
    int64_t began_ms = sim_now_ms(scene->sim);
    struct buf line = {0};

    for (uint32_t i = 0; i < commands; i++)
        buf_must_printf(&line, "\"HINCRBY K f%u 1\" ", i);
    buf_must_add(&line, "", 1);
    cr_assert(strchr(run(scene, line.data), '-') == NULL);
    buf_deinit(&line);
    return sim_now_ms(scene->sim) - began_ms;
}

CASE(script_copies, further_commands_cost_no_round_trips)
{
    struct scene scene = set_scene(1, true);
    int64_t one_ms;

    sim_slow(scene.sim, scene.entry, scene.primary, DELAY_MS);
    one_ms = duration_ms(&scene, 1);
    cr_expect(duration_ms(&scene, 50) < one_ms + 3 * (int64_t)DELAY_MS);
    SAYS(scene.sim, scene.primary, "HMGET k f0 f49",
         "*2\r\n$1\r\n2\r\n$1\r\n1\r\n");
    sim_free(scene.sim);
}

/* A row is one type. Some commands fail, exceed a copy's size, or need the
 * primary for another reason. */
static const char *const COMMANDS[][8] = {
    {"SET K 5", "INCRBY K 7", "APPEND K 1", "GET K", "SETRANGE K 3000 x",
     "SETRANGE K 70000 x", "STRLEN K", "GETDEL K"},
    {"HSET K a 1 b 2", "HINCRBY K a 3", "HDEL K b", "HGETALL K",
     "HPEXPIREAT K 9999999999999 FIELDS 1 a", "HPEXPIRETIME K FIELDS 2 a b",
     "HLEN K", "HSET K c x"},
    {"RPUSH K a b c", "LPOP K", "LMOVE K K LEFT RIGHT", "LRANGE K 0 -1",
     "LSET K 4 z", "LTRIM K 1 -1", "SORT K ALPHA", "BRPOP K 0"},
    {"SADD K a b", "SREM K a", "SPOP K 9", "SCARD K", "SISMEMBER K b",
     "SADD K c", "SMISMEMBER K a c", "SINTERCARD 1 K"},
    {"ZADD K 1 a 2 b", "ZINCRBY K 1.5 a", "ZPOPMIN K", "ZRANGE K 0 -1",
     "ZSCORE K a", "ZREM K b", "ZRANK K b", "ZCARD K"},
    {"XADD K 1-* f v", "XGROUP CREATE K g 0", "XLEN K", "XRANGE K - +",
     "XREADGROUP GROUP g c STREAMS K >", "XPENDING K g", "XACK K g 1-0",
     "XTRIM K MAXLEN 1"},
    {"JSON.SET K $ [1]", "JSON.ARRAPPEND K $ 2", "JSON.GET K", "JSON.ARRPOP K",
     "JSON.NUMINCRBY K $[0] 2", "JSON.TYPE K", "JSON.CLEAR K", "JSON.DEL K"},
    {"BF.ADD K a", "BF.MADD K b c", "BF.EXISTS K b", "BF.CARD K",
     "BF.RESERVE K 0.01 100000", "PFADD K a b", "PFCOUNT K", "SETBIT K 9 1"},
    {"DEL K", "EXISTS K", "TYPE K", "PEXPIREAT K 9999999999999",
     "PEXPIRETIME K", "PERSIST K", "PEXPIREAT K 1", "PING"},
};
enum { ANY_TYPE = ARRAY_LEN(COMMANDS) - 1 };

static void
expect_same(const struct scene *scene, const char *commands)
{
    struct buf expected = {0};
    char line[1024];

    /* Database 1 gets the same commands from a script within one set. */
    snprintf(line, sizeof(line), "%sk {k} \"SELECT 1\" %s", RUN, commands);
    buf_must_printf(&expected, "%s", sim_call(scene->sim, scene->entry, line));
    buf_must_add(&expected, "", 1);
    cr_assert(expected.data[0] == '*');
    snprintf(line, sizeof(line), "\"SELECT 0\" %s", commands);
    cr_assert_str_eq(run(scene, line), expected.data, "%s", commands);
    buf_deinit(&expected);
}

CASE(script_copies, replies_equal_those_within_one_set)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct scene scene = set_scene(seed, seed == 1);
        struct rng rng = {seed};

        for (uint32_t script = 0; script < 25 * ANY_TYPE; script++) {
            struct buf line = {0};

            if (script % 25 == 0) expect_same(&scene, "\"DEL K\"");
            for (uint32_t i = 0; i < 8; i++) {
                uint32_t row = rng_below(&rng, 5) == 0 ? ANY_TYPE : script / 25;

                buf_must_printf(&line, "\"%s\" ",
                                COMMANDS[row][rng_below(&rng, 8)]);
            }
            buf_must_add(&line, "", 1);
            expect_same(&scene, line.data);
            buf_deinit(&line);
        }
        is_equal(scene.sim, NODES);
        sim_free(scene.sim);
    }
}

CASE(script_copies, the_replica_of_the_coordinator_is_unchanged)
{
    struct scene scene = set_scene(1, false);
    struct store *store = sim_store(scene.sim, scene.entry);
    struct store_key key = store_key(store, 0, BYTES_LIT("k"));
    uint64_t changes;
    uint32_t heat;

    SAYS(scene.sim, 0, "SET k v", "+OK\r\n");
    becomes_quiet(scene.sim, NODES, QUIET_MS);
    store_lock(store, key.slot);
    for (uint32_t i = 0; i < 9; i++)
        (void)store_get(store, &key, STORE_TOUCH, 1);
    heat = store_heat(store, &key);
    store_unlock(store, key.slot);
    changes = store_changes(store);
    cr_expect_str_eq(run(&scene, "\"STRLEN K\""), "*1\r\n:1\r\n");
    cr_expect(eq(u64, store_changes(store), changes));
    store_lock(store, key.slot);
    cr_expect(eq(u32, store_heat(store, &key), heat));
    store_unlock(store, key.slot);
    sim_free(scene.sim);
}

CASE(script_copies, the_settings_of_the_primary_shape_a_value)
{
    struct scene scene = set_scene(1, true);

    SAYS(scene.sim, scene.entry, "CONFIG SET stream-idmp-maxsize 1", "+OK\r\n");
    cr_expect(strstr(run(&scene, "\"XADD K IDMP p a * f 1\" "
                                 "\"XADD K IDMP p b * f 1\" "
                                 "\"XADD K IDMP p a * f 1\" \"XLEN K\""),
                     ":2\r\n") != NULL);
    SAYS(scene.sim, 0, "XLEN k", ":2\r\n");
    sim_free(scene.sim);
}

CASE(script_copies, a_full_primary_refuses_the_first_write)
{
    struct scene scene = set_scene(1, true);

    SAYS(scene.sim, 0, "SET k old", "+OK\r\n");
    store_limit(sim_store(scene.sim, scene.primary), 1, POLICY_NOEVICTION);
    cr_expect_str_eq(run(&scene, "\"GET K\""), "*1\r\n$3\r\nold\r\n");
    cr_expect(strstr(run(&scene, "\"SET K new\""), "OOM") != NULL);
    SAYS(scene.sim, 0, "GET k", "$3\r\nold\r\n");
    sim_free(scene.sim);
}
