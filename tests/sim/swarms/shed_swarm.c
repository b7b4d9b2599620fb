/*
 * Two nodes are cut off for minutes, while the others exceed their budgets for
 * tombstones and element stamps. Both sides write. In a quarter of the seeds
 * memory stays free, and no write may be late. The README lists the oracles.
 *
 *   1. The two nodes write the REDELIVERED keys. Only one delivers them.
 *   2. They write the UNTOUCHED and CONTESTED keys.
 *   3. The majority churns, restarts nodes, and changes all but the UNTOUCHED.
 *   4. The partition heals.
 */
#include "base/memory.h"
#include "sim/check.h"
#include "sim/past.h"
#include "sim/squeeze.h"
#include "storage/store/shed.h"
#include "support/plain.h"

enum {
    DEFAULT_SEEDS = 3,
    MAX_BYTES = 16 << 20,
    NAME_BYTES = 8000, /* of the churn's keys and elements */
    KEYS = 48,
    TAGS = 4,
    WAIT_MS = 180 * 1000,
    TEXT = 120,
};

enum key_role { REDELIVERED, UNTOUCHED, CONTESTED, ROLES };

/* A command without its key. */
struct step {
    const char *name, *rest;
};

/* The minority's write, and the majority's later ones. `read` replies 1
 * after the first, and `late` after all. */
struct script {
    struct step write, later[3], read;
    const char *late;
};

#define NIL "$-1\r\n"
#define ONE "$1\r\n1\r\n"
#define TWO "$1\r\n2\r\n"

static const struct script scripts[] = {
    {{"SET", "1"}, {{"SET", "2"}, {"DEL", ""}}, {"GET", ""}, NIL},
    {{"SET", "1"}, {{"SET", "2 PX 50"}}, {"GET", ""}, NIL},
    {{"INCR", ""}, {{"INCR", ""}, {"DEL", ""}}, {"GET", ""}, NIL},
    {{"INCR", ""},
     {{"INCR", ""}, {"DEL", ""}, {"INCRBY", "2"}},
     {"GET", ""},
     TWO},
    {{"HSET", "f 1"}, {{"HSET", "f 2"}}, {"HGET", "f"}, TWO},
    {{"HSET", "f 1"}, {{"HSET", "f 2"}, {"HDEL", "f"}}, {"HGET", "f"}, NIL},
    {{"HSET", "f 1"},
     {{"HSET", "f 2"}, {"DEL", ""}, {"HSET", "g 2"}},
     {"HGET", "f"},
     NIL},
    {{"ZADD", "1 m"},
     {{"ZADD", "2 m 2 n"}, {"ZREM", "m"}},
     {"ZSCORE", "m"},
     NIL},
};

struct key {
    char name[32];
    enum key_role role;
    const struct script *script;
    uint32_t next; /* of script->later */
    bool is_gone;  /* from a full cache, before the redelivery */
};

struct world {
    struct sim *sim;
    struct rng dice;
    struct verdict verdict;
    uint32_t nodes, cut[2], minority, majority, client;
    enum store_policy policy;
    bool has_log, is_cache, has_room;
    uint32_t tags[TAGS], churned;
    struct key keys[KEYS];
};

static uint32_t
roll(struct world *world, uint32_t sides)
{
    return (uint32_t)rng_below(&world->dice, sides);
}

static uint32_t
pick_node(struct world *world, uint32_t among)
{
    for (;;) {
        uint32_t node = roll(world, world->nodes);

        if (among >> node & 1) return node;
    }
}

static const char *
call(struct world *world, uint32_t node, const char *key, struct step step)
{
    static char line[2 * NAME_BYTES];
    const char *reply;

    (void)snprintf(line, sizeof(line), "%s %s %s", step.name, key, step.rest);
    reply = sim_call(world->sim, node, line);
    if (reply[0] == '-' || reply[0] == '\0')
        verdict_add(&world->verdict, "node %u: %.30s: %s", node, line, reply);
    return reply;
}

static void
settle(struct world *world)
{
    char why[TEXT] = "";
    uint32_t looks = 0;

    for (int64_t ms = 0; ms < WAIT_MS && looks < 20; ms += 100) {
        looks = check_is_quiet(world->sim, world->nodes, why) ? looks + 1 : 0;
        (void)sim_run_for(world->sim, 100);
    }
    if (looks < 20) verdict_add(&world->verdict, "not quiet: %s", why);
}

static void
limit_memory(struct world *world, uint32_t node)
{
    sim_set_setting(world->sim, SETTING_MAXMEMORY, "16mb");
    store_limit(sim_store(world->sim, node), MAX_BYTES, world->policy);
}

/* ---- The plan ---- */

static uint32_t
owners_of_tag(const struct world *world, uint32_t tag)
{
    const struct ring_list *list;
    uint32_t owners = 0;
    char name[16];

    (void)snprintf(name, sizeof(name), "%u", tag);
    list = ring_map_list(
        ring_view_map(sim_ring_view(world->sim, 0)),
        store_key(sim_store(world->sim, 0), 0, bytes_str(name)).slot);
    for (uint32_t node = 0; node < world->nodes; node++) {
        for (uint32_t i = 0; i < list->count; i++) {
            if (list->owners[i] == sim_ring_view(world->sim, node)->self)
                owners |= 1u << node;
        }
    }
    return owners;
}

/* Each key has one owner in the minority. Other sets may lose their quorum. */
static void
choose_keys(struct world *world)
{
    uint32_t tag = roll(world, 1000), first = owners_of_tag(world, tag);

    world->cut[0] = pick_node(world, first);
    world->cut[1] = pick_node(world, ~first);
    world->minority = 1u << world->cut[0] | 1u << world->cut[1];
    world->majority = ((1u << world->nodes) - 1) & ~world->minority;
    world->client = pick_node(world, world->majority);
    for (uint32_t count = 0; count < TAGS; tag++) {
        if (__builtin_popcount(owners_of_tag(world, tag) & world->minority) ==
            1)
            world->tags[count++] = tag;
    }
    for (uint32_t i = 0; i < KEYS; i++) {
        struct key *key = &world->keys[i];

        key->role = i % ROLES;
        key->script = &scripts[i / ROLES % ARRAY_LEN(scripts)];
        (void)snprintf(key->name, sizeof(key->name), "{%u}%u",
                       world->tags[roll(world, TAGS)], i);
    }
}

/* ---- The outage ---- */

static void
isolate(struct world *world, uint32_t nodes)
{
    sim_heal(world->sim);
    sim_partition(world->sim, nodes,
                  (world->minority | world->majority) & ~nodes);
    (void)sim_run_for(world->sim, 12 * 1000);
}

static void
write_in_minority(struct world *world, enum key_role role)
{
    for (const struct key *key = world->keys; key < world->keys + KEYS; key++) {
        if (key->role == role)
            (void)call(world, pick_node(world, world->minority), key->name,
                       key->script->write);
    }
}

static void
write_in_majority(struct world *world, uint32_t one_in)
{
    for (struct key *key = world->keys; key < world->keys + KEYS; key++) {
        const struct script *script = key->script;

        while (key->role != UNTOUCHED && key->next < ARRAY_LEN(script->later) &&
               script->later[key->next].name != NULL &&
               roll(world, one_in) == 0)
            (void)call(world, world->client, key->name,
                       script->later[key->next++]);
    }
}

static void
churn_once(struct world *world)
{
    static char name[NAME_BYTES + TEXT];
    uint32_t tag = world->tags[world->churned++ % TAGS], kind = roll(world, 5);
    char set[32];

    (void)snprintf(name, sizeof(name), "{%u}%0*u", tag, NAME_BYTES,
                   world->churned);
    (void)snprintf(set, sizeof(set), "{%u}set%u", tag, roll(world, 8));
    if (kind == 0) {
        (void)call(world, world->client, set, (struct step){"SADD", "stays"});
        (void)call(world, world->client, set, (struct step){"SADD", name});
        (void)call(world, world->client, set, (struct step){"SREM", name});
        return;
    }
    (void)call(world, world->client, name, (struct step){"SET", "x PX 100"});
    if (kind <= 2)
        (void)call(world, world->client, name, (struct step){"DEL", ""});
}

/* The live keys are tiny, so the size of all objects measures the rest. */
static void
churn(struct world *world)
{
    for (uint32_t i = 0;
         i < MAX_BYTES / (world->has_room ? 12 : 5) / NAME_BYTES &&
         world->verdict.count == 0;
         i++)
        churn_once(world);
    if (world->has_room) return;
    squeeze_memory(world->sim, world->nodes, MAX_BYTES, 4000);
    for (uint32_t node = 0; node < world->nodes; node++) {
        struct store_stats stats;

        if (!(world->majority >> node & 1)) continue;
        store_stats(sim_store(world->sim, node), &stats);
        if (stats.object_bytes >
            MAX_BYTES / 10 +
                shed_stats(sim_store(world->sim, node)).shield_bytes)
            verdict_add(&world->verdict,
                        "node %u keeps %llu bytes of dead data", node,
                        (unsigned long long)stats.object_bytes);
    }
}

/* Without a log, the node is repaired from the only other reachable owner. */
static void
restart(struct world *world, uint32_t node)
{
    if (world->has_log) {
        sim_crash(world->sim, node, roll(world, 2));
    } else {
        sim_exit(world->sim, node);
    }
    sim_start(world->sim, node);
    limit_memory(world, node);
    (void)sim_run_for(world->sim, 20 * 1000);
}

/* The squeeze can leave too little for the heap to grow. A cache then evicts,
 * and a redelivery must not bring those keys back. */
static void
note_evictions(struct world *world)
{
    for (struct key *key = world->keys; key < world->keys + KEYS; key++) {
        key->is_gone =
            key->role == REDELIVERED &&
            strcmp(call(world, world->client, key->name, key->script->read),
                   NIL) == 0;
    }
}

static void
run_outage(struct world *world)
{
    isolate(world, world->minority);
    write_in_minority(world, REDELIVERED);
    isolate(world, 1u << world->cut[roll(world, 2)]);
    for (const struct key *key = world->keys; key < world->keys + KEYS; key++) {
        if (key->role == REDELIVERED &&
            strcmp(call(world, world->client, key->name, key->script->read),
                   ONE) != 0)
            verdict_add(&world->verdict, "%s was not delivered", key->name);
    }
    isolate(world, world->minority);
    write_in_minority(world, UNTOUCHED);
    write_in_minority(world, CONTESTED);
    for (uint32_t left = 4; left > 0 && world->verdict.count == 0; left--) {
        (void)sim_run_for(world->sim, left == 3 ? 120 * 1000 : 1000);
        write_in_majority(world, left == 1 ? 1 : 2);
        if (roll(world, 2)) restart(world, pick_node(world, world->majority));
        churn(world);
    }
    if (world->has_log && roll(world, 2))
        restart(world, pick_node(world, world->minority));
    if (world->is_cache && !world->has_room) note_evictions(world);
    sim_heal(world->sim);
}

/* ---- The outcome ---- */

static void
check_keys(struct world *world)
{
    uint64_t evicted = 0, undone = 0, counted_evicted = 0, counted_kept = 0;

    for (const struct key *key = world->keys; key < world->keys + KEYS; key++) {
        const struct script *script = key->script;
        const char *reply = call(world, world->client, key->name, script->read);
        const char *late = key->is_gone ? NIL : script->late;

        if (strcmp(reply, key->role == UNTOUCHED ? ONE : late) == 0) continue;
        if (key->role == REDELIVERED) {
            verdict_add(&world->verdict, "a redelivery changed %s to %s",
                        key->name, reply);
        } else if (world->has_room) {
            verdict_add(&world->verdict, "%s is %s, although memory was free",
                        key->name, reply);
        } else if (world->is_cache && strcmp(reply, NIL) == 0) {
            evicted++;
        } else if (key->role == UNTOUCHED || strcmp(reply, NIL) == 0) {
            verdict_add(&world->verdict, "the write of %s is lost", key->name);
        } else if (world->is_cache) {
            verdict_add(&world->verdict, "the cache has an outdated %s",
                        key->name);
        } else {
            undone++;
        }
    }
    for (uint32_t node = 0; node < world->nodes; node++) {
        struct shed_stats stats = shed_stats(sim_store(world->sim, node));

        counted_evicted += stats.late_evicted;
        counted_kept += stats.late_kept;
    }
    if (counted_evicted < evicted || counted_kept < undone)
        verdict_add(&world->verdict, "some late writes were not counted");
    if (!world->has_room && counted_evicted + counted_kept == 0)
        verdict_add(&world->verdict, "no write was late");
}

static void
check_nothing_remains(struct world *world)
{
    uint64_t bytes = 1;

    for (int64_t ms = 0; ms < WAIT_MS && bytes > 0; ms += 1000) {
        (void)sim_run_for(world->sim, 1000);
        bytes = 0;
        for (uint32_t node = 0; node < world->nodes; node++) {
            struct shed_stats stats = shed_stats(sim_store(world->sim, node));

            bytes |= stats.dead_bytes | stats.deleted_bytes |
                     stats.receipt_bytes | stats.shield_bytes;
        }
    }
    if (bytes > 0)
        verdict_add(&world->verdict, "tombstones or element stamps remain");
}

static void
run_seed(struct plain *tally, uint64_t seed, bool is_noisy)
{
    static const enum store_policy policies[] = {
        POLICY_NOEVICTION, POLICY_VOLATILE_LRU, POLICY_ALLKEYS_LRU};
    const struct sim_ring ring = {.replicas = 3,
                                  .read_quorum = 2,
                                  .write_quorum = 2,
                                  .net_delay_ms = 3,
                                  .clock_offset_ms = 50};
    const struct sim_log log = {
        .policy = LOG_SYNC_ALWAYS, .segment_bytes = 1 << 20, .task_most_ms = 3};
    struct world world = {.dice = {seed}, .has_log = seed % 2};
    uint64_t blocks = mem_live_count();

    world.policy = policies[seed % ARRAY_LEN(policies)];
    world.is_cache = world.policy == POLICY_ALLKEYS_LRU;
    world.has_room = seed / 2 % 4 == 1;
    world.nodes = 4 + roll(&world, 3);
    world.sim =
        sim_new(&(struct sim_config){.seed = seed,
                                     .nodes = world.nodes,
                                     .workers = 1 + roll(&world, 2),
                                     .ring = &ring,
                                     .log = world.has_log ? &log : NULL});
    if (is_noisy) sim_be_noisy(world.sim);
    past_live(world.sim, world.nodes, NULL, 0, &world.verdict);
    sim_set_setting(world.sim, SETTING_SLOPPY_QUORUM, "2");
    settle(&world);
    for (uint32_t node = 0; node < world.nodes; node++)
        limit_memory(&world, node);
    settle(&world);
    choose_keys(&world);
    run_outage(&world);
    settle(&world);
    if (world.verdict.count == 0) check_keys(&world);
    check_contents(world.sim, world.nodes, &world.verdict);
    check_nothing_remains(&world);
    sim_free(world.sim);
    PLAIN_CHECK(tally, world.verdict.count == 0,
                "--seed %llu (%u nodes, %s%s)\n%.*s", (unsigned long long)seed,
                world.nodes, world.is_cache ? "evictable" : "protected",
                world.has_log ? ", logs" : "", (int)world.verdict.text.used,
                world.verdict.text.data);
    verdict_deinit(&world.verdict);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(tally, false, "--seed %llu leaks",
                    (unsigned long long)seed);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    uint64_t end = seed + plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (; seed < end; seed++)
        run_seed(&tally, seed, plain_option(argc, argv, "--noisy", 0) != 0);
    /* These pass their budgets while the horizon is far in the past. */
    if (argc == 1) {
        run_seed(&tally, 41230024, false);
        run_seed(&tally, 41230092, false);
    }
    return plain_end(&tally);
}
