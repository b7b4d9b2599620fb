/*
 * The side without a quorum evicts writes that it has not delivered. Their keys
 * may be absent afterwards, but must not have the other side's older values.
 */
#include "sim/stories/story.h"
#include "storage/store/state.h"

#include <stdio.h>

enum { NODES = 5, ALL = 31, DETECTED_MS = 8000, KEYS = 300 };

#define OK "+OK\r\n"
#define NIL "$-1\r\n"

struct scene {
    struct sim *sim;
    uint32_t owners[3], others[2]; /* of {k} */
};

static struct scene
scene_of(const struct sim_ring *ring, const struct sim_log *log)
{
    struct scene scene = {.sim = ring_with_logs(ring, NODES, 1, log)};
    const uint32_t *owners = scene.owners;

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    owners_of(scene.sim, NODES, "k", scene.owners);
    for (uint32_t i = 0, count = 0; i < NODES; i++) {
        if (i != owners[0] && i != owners[1] && i != owners[2])
            scene.others[count++] = i;
        store_limit(sim_store(scene.sim, i), 0, POLICY_ALLKEYS_RANDOM);
    }
    return scene;
}

/* Cut a node off together with a stand-in, which gets this limit for hints. */
static void
cut_off(const struct scene *scene, uint32_t node, const char *hint_bytes)
{
    uint32_t side = 1U << node | 1U << scene->others[0];

    sim_set_setting(scene->sim, SETTING_HINTS_MAX_BYTES, hint_bytes);
    (void)sim_run_for(scene->sim, 100);
    sim_partition(scene->sim, side, ALL & ~side);
    (void)sim_run_for(scene->sim, DETECTED_MS);
}

static void
heal(struct sim *sim)
{
    sim_heal(sim);
    is_equal(sim, NODES);
}

static void
write_all(struct sim *sim, uint32_t node, const char *value, int padding)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[1100];

        (void)snprintf(line, sizeof(line), "SET {k}%u %s%0*d", i, value,
                       padding, 0);
        SAYS(sim, node, line, OK);
    }
}

static void
none_is_old(struct sim *sim)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "GET {k}%u", i);
        cr_assert(strstr(sim_call(sim, 0, line), "old") == NULL, "%s", line);
    }
}

static void
evict_all(struct sim *sim, uint32_t node)
{
    while (store_count(sim_store(sim, node), 0) > 0)
        cr_assert(store_evict_bytes(sim_store(sim, node), 1 << 20, NULL, NULL,
                                    sim_wall_ms(sim, node)) > 0);
}

static void
evict_at_owner(const struct sim_ring *ring, uint32_t owner,
               const struct sim_log *log)
{
    struct scene scene = scene_of(ring, log);
    uint32_t fork = scene.owners[owner], other = scene.owners[1];
    struct sim *sim = scene.sim;

    SAYS(sim, 0, "MSET {k}s old {k}n 5 {k}same old {k}later old", OK);
    SAYS(sim, 0, "HSET {k}h f old g old", ":2\r\n");
    SAYS(sim, 0, "SET {k}rate 1 EX 1000", OK);
    cut_off(&scene, fork, "1mb");
    SAYS(sim, fork, "KULA.QUORUM W 1", OK);
    SAYS(sim, fork, "MSET {k}s new {k}later new", OK);
    SAYS(sim, fork, "INCR {k}n", ":6\r\n");
    SAYS(sim, fork, "INCR {k}rate", ":2\r\n");
    SAYS(sim, fork, "HSET {k}h f new", ":0\r\n");
    SAYS(sim, other, "SET {k}later newer", OK);
    SAYS(sim, other, "INCR {k}rate", ":2\r\n");
    evict_all(sim, fork);
    (void)sim_run_for(sim, 200);
    if (log != NULL) {
        sim_crash(sim, fork, false);
        sim_start(sim, fork);
    }
    heal(sim);
    SAYS(sim, other, "GET {k}s", NIL);
    SAYS(sim, other, "EXISTS {k}n {k}h", ":0\r\n");
    SAYS(sim, other, "GET {k}same", "$3\r\nold\r\n");
    SAYS(sim, other, "GET {k}later", "$5\r\nnewer\r\n");
    SAYS(sim, other, "PERSIST {k}rate", ":1\r\n");
    sim_free(sim);
}

/* Receipts have a budget of their own. */
static uint64_t
dead_keys(const struct store *store)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < store->slot_count; i++)
        count +=
            store_slot_tombstones(store, i) - store->ring->slots[i].receipts;
    return count;
}

CASE(evict_forks, an_evicted_write_removes_only_its_older_value)
{
    struct sim_ring siblings = SLOPPY;

    siblings.keeps_siblings = true;
    evict_at_owner(&SLOPPY, 0, NULL);
    evict_at_owner(&SLOPPY, 2, &QUICK);
    evict_at_owner(&siblings, 2, NULL);
}

CASE(evict_forks, a_full_fork_replaces_its_tombstones_by_a_floor)
{
    for (uint32_t owner = 0; owner < 3; owner += 2) {
        struct scene scene = scene_of(&SLOPPY, NULL);
        uint32_t fork = scene.owners[owner];
        struct sim *sim = scene.sim;
        struct store *store = sim_store(sim, fork);

        write_all(sim, 0, "old", 1);
        cut_off(&scene, fork, "12000");
        write_all(sim, fork, "new", 1);
        evict_all(sim, fork);
        SAYS(sim, scene.owners[1], "SET {k}later v", OK);
        store_limit(store, 1024, POLICY_ALLKEYS_RANDOM);
        (void)sim_run_for(sim, 2000);
        cr_assert(lt(u64, dead_keys(store), KEYS / 2));
        store_limit(store, 0, POLICY_ALLKEYS_RANDOM);
        heal(sim);
        none_is_old(sim);
        SAYS(sim, 0, "GET {k}later", "$1\r\nv\r\n");
        sim_free(sim);
    }
}

CASE(evict_forks, deletions_above_their_share_of_memory_are_delivered)
{
    struct scene scene = scene_of(&SLOPPY, NULL);
    uint32_t fork = scene.owners[2];
    struct sim *sim = scene.sim;
    char line[4100];

    SAYS(sim, fork, "CONFIG SET maxmemory 16mb", OK);
    SAYS(sim, 0, "MSET {k}first old {k}evicted old", OK);
    cut_off(&scene, fork, "16384");
    SAYS(sim, fork, "DEL {k}first", ":1\r\n");
    evict_all(sim, fork);
    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "DEL {k}%04000u", i);
        SAYS(sim, fork, line, ":0\r\n");
    }
    SAYS(sim, fork, "DEL {k}evicted", ":0\r\n");
    (void)sim_run_for(sim, 30000);
    heal(sim);
    SAYS(sim, 0, "EXISTS {k}first {k}evicted", ":0\r\n");
    sim_free(sim);
}

/* Only the larger limit has space for all tombstones. */
CASE(evict_forks, full_stand_ins_leave_no_older_value)
{
    for (int is_large = 0; is_large < 2; is_large++) {
        struct scene scene = scene_of(&SLOPPY, NULL);

        write_all(scene.sim, 0, "old", 1);
        SAYS(scene.sim, 0, "SET {k}same v", OK);
        cut_off(&scene, scene.others[1], is_large ? "65536" : "12000");
        write_all(scene.sim, scene.others[0], "new", 1000);
        heal(scene.sim);
        none_is_old(scene.sim);
        if (is_large) SAYS(scene.sim, 0, "GET {k}same", "$1\r\nv\r\n");
        sim_free(scene.sim);
    }
}

/* The owner is a fork, or a primary that needs the stand-in for W = 3. */
CASE(evict_forks, a_full_stand_in_evicts_nothing_from_an_owner)
{
    for (uint32_t owner = 0; owner < 3; owner += 2) {
        struct scene scene = scene_of(&SLOPPY, NULL);

        cut_off(&scene, scene.owners[2], "12000");
        if (owner == 0) SAYS(scene.sim, scene.owners[0], "KULA.QUORUM W 3", OK);
        write_all(scene.sim, scene.owners[owner], "new", 1000);
        heal(scene.sim);
        SAYS(scene.sim, 0, "DBSIZE", ":300\r\n");
        sim_free(scene.sim);
    }
}

/* Evict some writes at a fork, and fill it so that they become a floor. */
static void
fold_at(struct sim *sim, uint32_t fork)
{
    struct store *store = sim_store(sim, fork);

    write_all(sim, fork, "new", 1);
    evict_all(sim, fork);
    store_limit(store, 1024, POLICY_ALLKEYS_RANDOM);
    (void)sim_run_for(sim, 2000);
    store_limit(store, 0, POLICY_ALLKEYS_RANDOM);
}

CASE(evict_forks, a_floor_evicts_a_collection_whole)
{
    struct scene scene = scene_of(&SLOPPY, NULL);
    uint32_t fork = scene.owners[2], other = scene.owners[1];
    struct sim *sim = scene.sim;

    SAYS(sim, 0, "HSET {k}session user ann", ":1\r\n");
    cut_off(&scene, fork, "12000");
    SAYS(sim, other, "SADD {k}lease a", ":1\r\n");
    SAYS(sim, other, "EXPIRE {k}lease 1000", ":1\r\n");
    fold_at(sim, fork);
    SAYS(sim, other, "HSET {k}session seen now", ":1\r\n");
    SAYS(sim, other, "SADD {k}lease b", ":1\r\n");
    SAYS(sim, other, "HSET {k}later f v", ":1\r\n");
    heal(sim);
    SAYS(sim, other, "EXISTS {k}session {k}lease", ":0\r\n");
    SAYS(sim, other, "HLEN {k}later", ":1\r\n");
    sim_free(sim);
}

CASE(evict_forks, a_floor_spares_keys_that_the_other_side_protects)
{
    struct scene scene = scene_of(&SLOPPY, NULL);
    uint32_t fork = scene.owners[2], other = scene.owners[1];
    struct sim *sim = scene.sim;

    write_all(sim, 0, "old", 1);
    cut_off(&scene, fork, "12000");
    SAYS(sim, other, "KULA.PREFIX SET job maxmemory-policy noeviction", OK);
    SAYS(sim, other, "RPUSH job{k} a", ":1\r\n");
    fold_at(sim, fork);
    heal(sim);
    SAYS(sim, other, "LLEN job{k}", ":1\r\n");
    none_is_old(sim);
    sim_free(sim);
}

CASE(evict_forks, a_protected_database_leaves_floors_to_the_others)
{
    struct scene scene = scene_of(&SLOPPY, NULL);
    uint32_t fork = scene.owners[2];
    struct sim *sim = scene.sim;

    SAYS(sim, fork, "KULA.DATABASE SET 1 maxmemory-policy noeviction", OK);
    write_all(sim, 0, "old", 1);
    cut_off(&scene, fork, "12000");
    SAYS(sim, fork, "SELECT 1", OK);
    SAYS(sim, fork, "MSET {k}job v {k}done v", OK);
    SAYS(sim, fork, "DEL {k}done", ":1\r\n");
    SAYS(sim, fork, "SELECT 0", OK);
    fold_at(sim, fork);
    cr_assert(lt(u64, dead_keys(sim_store(sim, fork)), KEYS / 2));
    heal(sim);
    none_is_old(sim);
    SAYS(sim, fork, "SELECT 1", OK);
    SAYS(sim, fork, "MGET {k}job {k}done", "*2\r\n$1\r\nv\r\n" NIL);
    sim_free(sim);
}

static struct scene
scene_with_jobs(const struct sim_log *log)
{
    struct scene scene = scene_of(&SLOPPY, log);

    SAYS(scene.sim, 0, "KULA.PREFIX SET job maxmemory-policy noeviction", OK);
    SAYS(scene.sim, 0, "MSET job{k}old v job{k}done v {k}n 5", OK);
    write_all(scene.sim, 0, "old", 1);
    return scene;
}

static void
change_jobs(struct sim *sim, uint32_t node)
{
    SAYS(sim, node, "SET job{k}new v", OK);
    cr_assert(sim_call(sim, node, "DEL job{k}done {k}n")[0] == ':');
}

static void
end_with_jobs(struct sim *sim)
{
    heal(sim);
    none_is_old(sim);
    SAYS(sim, 0, "MGET job{k}old job{k}new job{k}done {k}n",
         "*4\r\n$1\r\nv\r\n$1\r\nv\r\n" NIL NIL);
    sim_free(sim);
}

CASE(evict_forks, a_fork_with_a_protected_prefix_frees_its_tombstones)
{
    for (uint32_t owner = 0; owner < 3; owner += 2) {
        struct scene scene = scene_with_jobs(&QUICK);
        uint32_t fork = scene.owners[owner];
        struct sim *sim = scene.sim;
        struct store *store = sim_store(sim, fork);

        cut_off(&scene, fork, "12000");
        SAYS(sim, fork, "KULA.QUORUM W 1", OK);
        change_jobs(sim, fork);
        write_all(sim, fork, "new", 1);
        while (store_count(store, 0) > 2)
            cr_assert(store_evict_bytes(store, 1 << 20, NULL, NULL,
                                        sim_wall_ms(sim, fork)) > 0);
        store_limit(store, 1024, POLICY_ALLKEYS_RANDOM);
        (void)sim_run_for(sim, 2000);
        cr_assert(lt(u64, dead_keys(store), KEYS / 2));
        SAYS(sim, scene.owners[1], "INCR {k}n", ":6\r\n");
        sim_crash(sim, fork, false);
        sim_start(sim, fork);
        end_with_jobs(sim);
    }
}

CASE(evict_forks, full_stand_ins_with_a_protected_prefix_take_writes)
{
    struct scene scene = scene_with_jobs(NULL);

    cut_off(&scene, scene.others[1], "12000");
    change_jobs(scene.sim, scene.others[0]);
    write_all(scene.sim, scene.others[0], "new", 1000);
    end_with_jobs(scene.sim);
}

CASE(evict_forks, an_isolated_primary_evicts)
{
    struct scene scene = scene_of(&SLOPPY, NULL);
    uint32_t primary = scene.owners[0];
    struct sim *sim = scene.sim;

    write_all(sim, 0, "old", 1);
    sim_partition(sim, 1U << primary, ALL & ~(1U << primary));
    (void)sim_run_for(sim, DETECTED_MS);
    SAYS(sim, primary, "KULA.QUORUM R 1 W 1", OK);
    write_all(sim, primary, "new", 1);
    evict_all(sim, primary);
    heal(sim);
    none_is_old(sim);
    sim_free(sim);
}
