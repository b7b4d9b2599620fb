/*
 * RENAME and COPY of a collection that is sent and logged in pieces.
 */
#include "cluster/replication/host/sets.h"
#include "sim/stories/story.h"
#include "storage/store/collections/preload.h"
#include "storage/store/state.h"

#include <stdio.h>

enum { NODES = 5, EXPIRY_MS = 25000 };

struct scene {
    struct sim *sim;
    uint32_t coordinator, from[3], to[3]; /* the primaries first */
    char source[8];
};

static const char *
on_source(const struct scene *scene, const char *before, const char *after)
{
    static char line[256];

    (void)snprintf(line, sizeof(line), "%s %s %s", before, scene->source,
                   after);
    return line;
}

static bool
is_among(uint32_t node, const uint32_t owners[3])
{
    return node == owners[0] || node == owners[1] || node == owners[2];
}

/* The source has 600 elements, and the target `live` has one. */
static struct scene
scene_of(const struct sim_log *log, bool is_one_set)
{
    struct scene scene = {.sim = ring_with_logs(&SLOPPY, NODES, 1, log),
                          .source = "{live}"};

    owners_of(scene.sim, NODES, "live", scene.to);
    scene.from[0] = scene.to[0];
    for (uint8_t i = 0; !is_one_set && is_among(scene.from[0], scene.to); i++) {
        (void)snprintf(scene.source, sizeof(scene.source), "t%u", i);
        owners_of(scene.sim, NODES, scene.source, scene.from);
    }
    while (scene.coordinator == scene.from[0] ||
           is_among(scene.coordinator, scene.to))
        scene.coordinator++;
    SAYS(scene.sim, 0, "RPUSH live old", ":1\r\n");
    for (int i = 0; i < 30; i++)
        SAYS(scene.sim, 0,
             on_source(&scene,
                       "EVAL \"for i = 1, 20 do redis.call('rpush', KEYS[1], "
                       "string.rep('x', 2000)) end\" 1",
                       ""),
             "$-1\r\n");
    return scene;
}

static uint64_t
rank_at(const struct scene *scene, uint32_t node)
{
    const struct preload *preload = sim_store(scene->sim, node)->preloads;

    return preload != NULL ? preload->rank : 0;
}

/* Stop when the target's primary has so many elements. */
static void
run_until(const struct scene *scene, const char *command, const char *rest,
          uint64_t rank)
{
    sim_say(scene->sim, scene->coordinator, 0, on_source(scene, command, rest));
    for (int ms = 0; rank_at(scene, scene->to[0]) < rank; ms++) {
        cr_assert(ms < 10000);
        (void)sim_run_for(scene->sim, 1);
    }
}

static void
rename_until(const struct scene *scene, uint64_t rank)
{
    run_until(scene, "RENAME", "live\r\n", rank);
}

static void
hear_ok(const struct scene *scene)
{
    const char *reply = sim_hear(scene->sim, scene->coordinator, 0, 1);

    cr_assert(strcmp(reply, "+OK\r\n") == 0, "%s", reply);
}

static void
crash_all(const struct scene *scene)
{
    for (uint32_t i = 0; i < NODES; i++)
        sim_crash(scene->sim, i, false);
}

/* Return true if the source has become the target. */
static bool
end_whole(const struct scene *scene, const char *length)
{
    struct sim *sim = scene->sim;
    bool is_renamed;

    for (uint32_t i = 0; i < NODES; i++) {
        if (!sim_is_up(sim, i)) sim_start(sim, i);
    }
    is_equal(sim, NODES);
    is_renamed = strcmp(sim_call(sim, 0, "LLEN live"), length) == 0;
    SAYS(sim, 0, "LLEN live", is_renamed ? length : ":1\r\n");
    SAYS(sim, 0, on_source(scene, "LLEN", ""), is_renamed ? ":0\r\n" : length);
    SAYS(sim, 0, "DBSIZE", is_renamed ? ":1\r\n" : ":2\r\n");
    for (uint32_t i = 0; i < NODES; i++) {
        if (rank_at(scene, i) > 0) (void)sim_run_for(sim, EXPIRY_MS);
        cr_assert(sim_store(sim, i)->preloads == NULL);
    }
    sim_free(sim);
    return is_renamed;
}

CASE(ring_copy, both_keys_stay_in_use_and_a_late_write_is_included)
{
    for (int is_one_set = 0; is_one_set < 2; is_one_set++) {
        struct scene scene = scene_of(&QUICK, is_one_set);

        rename_until(&scene, 100);
        SAYS(scene.sim, 0, "LLEN live", ":1\r\n");
        SAYS(scene.sim, 0, "DBSIZE", ":2\r\n");
        SAYS(scene.sim, 0, on_source(&scene, "LSET", "0 late"), "+OK\r\n");
        hear_ok(&scene);
        SAYS(scene.sim, 0, "LINDEX live 0", "$4\r\nlate\r\n");
        (void)sim_run_for(scene.sim, 100);
        for (uint32_t i = 0; i < NODES; i++) {
            cr_assert(rank_at(&scene, i) == 0);
            cr_assert(sets_status(sim_sets(scene.sim, i))->damaged == 0);
        }
        crash_all(&scene);
        cr_assert(end_whole(&scene, ":600\r\n"));
    }
}

static void
crash_primary(bool of_source, uint64_t rank, int64_t later_ms)
{
    struct scene scene = scene_of(NULL, false);

    rename_until(&scene, rank);
    (void)sim_run_for(scene.sim, later_ms);
    sim_crash(scene.sim, of_source ? scene.from[0] : scene.to[0],
              later_ms % 2 == 1);
    hear_ok(&scene);
    cr_assert(end_whole(&scene, ":600\r\n"));
}

CASE(ring_copy, a_client_does_not_notice_the_crash_of_a_primary)
{
    crash_primary(true, 300, 1);
    crash_primary(false, 300, 0);
}

FULL_CASE(ring_copy, a_primary_can_crash_during_the_commit)
{
    for (int64_t ms = 0; ms < 100; ms += 9) {
        crash_primary(true, 600, ms);
        crash_primary(false, 600, ms);
    }
}

FULL_CASE(ring_copy, all_nodes_can_crash_during_the_commit)
{
    for (int64_t ms = 0; ms < 150; ms += 13) {
        struct scene scene = scene_of(&QUICK, ms % 2 == 1);

        rename_until(&scene, 600);
        (void)sim_run_for(scene.sim, ms);
        crash_all(&scene);
        (void)end_whole(&scene, ":600\r\n");
    }
}

CASE(ring_copy, owners_that_restart_get_the_value_all_the_same)
{
    for (uint32_t first = 0; first < 3; first++) {
        struct scene scene = scene_of(&QUICK, false);

        rename_until(&scene, 300);
        for (uint32_t i = first; i < 3; i++) {
            sim_crash(scene.sim, scene.to[i], false);
            sim_start(scene.sim, scene.to[i]);
        }
        hear_ok(&scene);
        cr_assert(end_whole(&scene, ":600\r\n"));
    }
}

FULL_CASE(ring_copy, a_follower_without_the_preload_helps_to_elect_the_other)
{
    for (int64_t ms = 0; ms < 100; ms += 10) {
        struct scene scene = scene_of(NULL, false);

        rename_until(&scene, 600);
        preload_free_all(sim_store(scene.sim, scene.to[1]));
        sim_cut(scene.sim, scene.to[0], scene.to[2], ms % 20 == 0);
        (void)sim_run_for(scene.sim, ms);
        sim_crash(scene.sim, scene.to[0], false);
        hear_ok(&scene);
        sim_heal(scene.sim);
        cr_assert(end_whole(&scene, ":600\r\n"));
    }
}

CASE(ring_copy, followers_without_the_preload_outlive_their_primary)
{
    for (int64_t ms = 10; ms <= 50; ms += 20) {
        struct scene scene = scene_of(NULL, false);
        struct store *store = sim_store(scene.sim, scene.to[0]);
        const struct store_key key = store_key(store, 0, BYTES_LIT("live"));
        uint64_t old = store_version(store, &key);

        rename_until(&scene, 300);
        preload_free_all(sim_store(scene.sim, scene.to[1]));
        preload_free_all(sim_store(scene.sim, scene.to[2]));
        for (int i = 0; store_version(store, &key) == old; i++) {
            cr_assert(i < 10000);
            (void)sim_run_for(scene.sim, 1);
        }
        (void)sim_run_for(scene.sim, ms);
        sim_crash(scene.sim, scene.to[0], false);
        hear_ok(&scene);
        cr_assert(end_whole(&scene, ":600\r\n"));
    }
}

/* The target becomes full while the value is under way. */
CASE(ring_copy, a_copy_is_not_refused_for_its_own_preload)
{
    struct scene scene = scene_of(NULL, false);

    run_until(&scene, "COPY", "live REPLACE\r\n", 300);
    store_limit(sim_store(scene.sim, scene.to[0]), 1024, POLICY_NOEVICTION);
    cr_assert(strcmp(sim_hear(scene.sim, scene.coordinator, 0, 1), ":1\r\n") ==
              0);
    cr_assert(rank_at(&scene, scene.to[0]) == 0);
    cr_assert(strncmp(sim_call(scene.sim, scene.coordinator,
                               on_source(&scene, "COPY", "live REPLACE")),
                      "-OOM", 4) == 0);
    cr_assert(rank_at(&scene, scene.to[0]) == 0);
    sim_free(scene.sim);
}

FULL_CASE(ring_copy, a_preload_can_be_lost_right_before_the_commit)
{
    for (int64_t ms = 0; ms < 80; ms += 8) {
        struct scene scene = scene_of(NULL, false);

        rename_until(&scene, 600);
        (void)sim_run_for(scene.sim, ms);
        preload_free_all(sim_store(scene.sim, scene.to[0]));
        hear_ok(&scene);
        cr_assert(end_whole(&scene, ":600\r\n"));
    }
}

CASE(ring_copy, a_lost_coordinator_leaves_nothing_behind)
{
    struct scene scene = scene_of(NULL, false);

    rename_until(&scene, 300);
    sim_crash(scene.sim, scene.coordinator, true);
    cr_assert(not(end_whole(&scene, ":600\r\n")));
}
