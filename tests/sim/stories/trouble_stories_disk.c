/*
 * Caches on small disks. They evict for their own size, and for a shortage that
 * a quorum shares, but not for other files on one disk, and little for a
 * refill.
 */
#include "sim/stories/story.h"

#include "base/err.h"
#include "cluster/replication/host/sets.h"
#include "sim/trouble_world.h"
#include "storage/store/tier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    MIB = TROUBLE_MIB,
    DISK = 24 * MIB,
    PAGES = 6000,       /* more than maxmemory, and well within the disk */
    MANY_PAGES = 20000, /* more than the disk */
    SECOND_MS = 1000,
};

static const struct trouble_config CACHE = {
    .seed = 7001, .nodes = 3, .disk_bytes = DISK, .memory = "4mb"};
static const struct trouble_config TIER = {
    .seed = 7002, .nodes = 3, .disk_bytes = DISK, .tier = "20mb"};

struct scene {
    struct trouble_world world;
    uint32_t owners[SIM_NODES_MAX];
};

static struct trouble_world *
begin(struct scene *scene, const struct trouble_config *config, uint32_t pages)
{
    trouble_world_start(&scene->world, config);
    trouble_world_owners(&scene->world, "page:0", scene->owners);
    trouble_world_fill(&scene->world, scene->owners[1], pages);
    return &scene->world;
}

/* Other files take the free space, and all that the log gives up. */
static void
crowd(struct trouble_world *world, uint32_t nodes, int64_t span_ms)
{
    for (int64_t ms = 0; ms < span_ms; ms += 100) {
        for (uint32_t i = 0; i < world->config.nodes; i++) {
            uint64_t free_bytes = sim_meters_free_bytes(&world->meters, i);

            if (nodes >> i & 1)
                sim_meters_leave_free(&world->meters, i,
                                      free_bytes - free_bytes / 32);
        }
        (void)sim_run_for(world->sim, 100);
    }
}

static uint64_t
keys_of(struct trouble_world *world, uint32_t node)
{
    return store_count(sim_store(world->sim, node), 0);
}

static void
expect_no_trouble(const struct trouble_world *world)
{
    cr_expect(eq(u32, world->writer.errors, 0));
    for (uint32_t i = 0; i < world->config.nodes; i++)
        cr_expect(!world->was_full[i] && !world->was_on_probation[i], "node %u",
                  i);
}

/* The ring is at its capacity, so the least shortage could evict. */
static void
check_full_ring_keeps_its_keys(const struct trouble_config *config)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, config, MANY_PAGES);
    uint32_t primary = scene.owners[0], other = scene.owners[1];
    uint64_t keys;

    (void)sim_run_for(world->sim, 5 * SECOND_MS);
    keys = keys_of(world, other);
    expect_no_trouble(world);
    world->writer.longest_ms = 0;
    trouble_world_write(world, other, 1, 10);
    crowd(world, 1U << primary, 40 * SECOND_MS);
    cr_expect(eq(int, trouble_world_sickness(world, primary), SICK_SPACE));
    cr_expect(world->was_full[primary]);
    cr_expect(ge(u64, keys_of(world, other), keys - keys / 50));
    cr_expect(eq(u32, world->writer.errors, 0));
    cr_expect(lt(i64, world->writer.longest_ms, 500));
    trouble_world_drain(world);
    world->meters.nodes[primary].other_bytes = 0;
    is_equal(world->sim, 3);
    trouble_world_end(world);
}

CASE(trouble_disk, one_disk_takes_no_keys_from_a_full_cache)
{
    check_full_ring_keeps_its_keys(&CACHE);
}

FULL_CASE(trouble_disk, one_disk_takes_no_keys_from_a_full_tier)
{
    check_full_ring_keeps_its_keys(&TIER);
}

/* Other files take a fifth of each disk, give or take a few percent. */
static void
check_equal_disks(struct trouble_config config)
{
    struct trouble_world world;

    trouble_world_start(&world, &config);
    for (uint32_t i = 0; i < config.nodes; i++)
        world.meters.nodes[i].other_bytes = DISK / 5 + i * (DISK / 80);
    (void)sim_run_for(world.sim, 5 * SECOND_MS);
    trouble_world_fill(&world, 0, MANY_PAGES * config.nodes / 3);
    expect_no_trouble(&world);
    cr_expect(gt(u64, trouble_world_evicted(&world, 0), 0));
    cr_expect(gt(u64, keys_of(&world, 0), PAGES));
    trouble_world_end(&world);
}

CASE(trouble_disk, a_cache_on_equal_disks_evicts_before_any_is_full)
{
    check_equal_disks(CACHE);
}

FULL_CASE(trouble_disk, so_does_a_divided_cache)
{
    struct trouble_config config = CACHE;

    config.nodes = 5;
    check_equal_disks(config);
}

FULL_CASE(trouble_disk, so_does_a_tier_that_is_larger_than_its_disks)
{
    struct trouble_config config = TIER;

    config.tier = "1gb";
    check_equal_disks(config);
}

FULL_CASE(trouble_disk, a_cache_evicts_for_one_small_file_system)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &CACHE, 0);

    world->meters.nodes[scene.owners[2]].file_system_bytes = DISK * 2 / 3;
    trouble_world_fill(world, scene.owners[0], MANY_PAGES);
    expect_no_trouble(world);
    trouble_world_end(world);
}

/* Return the keys that are left after other files took half of some disks. */
static uint64_t
keys_with_half(struct trouble_config config, uint32_t disks)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &config, 0);
    uint64_t keys;

    for (uint32_t i = 0; i < disks; i++)
        world->meters.nodes[scene.owners[2 - i]].other_bytes = DISK / 2;
    (void)sim_run_for(world->sim, 5 * SECOND_MS);
    trouble_world_fill(world, scene.owners[0], 2 * PAGES);
    expect_no_trouble(world);
    keys = keys_of(world, scene.owners[0]);
    trouble_world_end(world);
    return keys;
}

FULL_CASE(trouble_disk, a_cache_evicts_for_the_disks_that_writes_need)
{
    struct trouble_config config = CACHE;

    cr_expect(lt(u64, keys_with_half(config, 2), PAGES));
    config.write_quorum = 3;
    cr_expect(lt(u64, keys_with_half(config, 1), PAGES));
}

FULL_CASE(trouble_disk, a_restart_of_another_owner_evicts_nothing)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &CACHE, PAGES);
    uint32_t restarted = scene.owners[1];

    /* This exceeds the capacity, and still leaves space for writes. */
    world->meters.nodes[scene.owners[2]].other_bytes = DISK - 15 * MIB;
    trouble_world_write(world, scene.owners[0], 1, PAGES);
    (void)sim_run_for(world->sim, 5 * SECOND_MS);
    cr_expect(
        eq(int, trouble_world_sickness(world, scene.owners[2]), SICK_SPACE));
    sim_exit(world->sim, restarted);
    world->log.load_most_ms = 8 * SECOND_MS;
    trouble_world_restart(world, restarted);
    (void)sim_run_for(world->sim, 15 * SECOND_MS);
    cr_expect(eq(u64, keys_of(world, scene.owners[0]), PAGES));
    trouble_world_end(world);
}

FULL_CASE(trouble_disk, other_files_leave_a_tier_half_of_its_size)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &TIER, MANY_PAGES);
    uint64_t keys = keys_of(world, 0);

    trouble_world_write(world, 0, 1, 10);
    crowd(world, 7, 60 * SECOND_MS);
    cr_expect(lt(u64, keys_of(world, 0), keys * 3 / 4));
    /* Compaction's reserve does not shrink with the tier. */
    cr_expect(gt(u64, keys_of(world, 0), keys * 3 / 10));
    trouble_world_end(world);
}

/* Start one node, and save so many pages. */
static void
begin_with_snapshot(struct trouble_world *world, struct trouble_config config,
                    uint32_t pages)
{
    config.nodes = 1;
    trouble_world_start(world, &config);
    trouble_world_fill(world, 0, pages);
    cr_assert(eq(int, log_snapshot(sim_log(world->sim, 0)), ERR_OK));
    (void)sim_run_for(world->sim, 2 * SECOND_MS);
}

/* Write as fast as the node allows, until the log has none of the snapshot's
 * segments. */
static void
outlast_snapshot(struct trouble_world *world, uint32_t pages)
{
    const struct disk *disk = sim_disk(world->sim, 0);
    uint64_t last_id = disk->snapshot->files[disk->snapshot->count - 1].id;

    world->writer.prefix = "later:";
    world->writer.longest_ms = 0;
    trouble_world_write(world, 0, world->writer.window, pages);
    for (int i = 0; i < 300 && disk->files[0].id <= last_id; i++)
        (void)sim_run_for(world->sim, 100);
    (void)sim_run_for(world->sim, SECOND_MS);
    cr_expect(gt(u64, disk->files[0].id, last_id));
    expect_no_trouble(world);
    cr_expect(lt(i64, world->writer.longest_ms, 5 * SECOND_MS));
}

CASE(trouble_disk, writers_wait_for_slow_compaction_of_a_snapshot)
{
    struct trouble_world world;

    begin_with_snapshot(&world, CACHE, 4000);
    world.log.task_most_ms = 10;
    outlast_snapshot(&world, UINT32_MAX);
    trouble_world_end(&world);
}

CASE(trouble_disk, compaction_has_space_to_copy_a_live_snapshot)
{
    struct trouble_config config = CACHE;
    struct trouble_world world;

    config.memory = NULL;
    begin_with_snapshot(&world, config, 4500);
    outlast_snapshot(&world, 10);
    cr_expect(eq(u64, keys_of(&world, 0), 4500 + 10));
    trouble_world_end(&world);
}

CASE(trouble_disk, a_snapshot_too_large_to_copy_leaves_the_rest_to_writes)
{
    struct trouble_config config = CACHE;
    struct trouble_world world;

    config.memory = NULL;
    begin_with_snapshot(&world, config, 7500);
    trouble_world_write(&world, 0, 10, 10);
    (void)sim_run_for(world.sim, 3 * SECOND_MS);
    trouble_world_drain(&world);
    (void)sim_run_for(world.sim, 5 * SECOND_MS);
    expect_no_trouble(&world);
    trouble_world_end(&world);
}

/* Write pages, and return the fewest keys that the ring had meanwhile. */
static uint64_t
fewest_keys(struct trouble_world *world, uint32_t node, uint32_t pages)
{
    enum { STEP_PAGES = 100 };
    uint64_t fewest = UINT64_MAX;

    for (uint32_t done = 0; done < pages; done += STEP_PAGES) {
        const char *reply;

        trouble_world_fill(world, node, STEP_PAGES);
        reply = sim_call(world->sim, node, "DBSIZE");
        cr_assert(reply[0] == ':', "%s", reply);
        fewest = min_u64(fewest, strtoull(reply + 1, NULL, 10));
    }
    return fewest;
}

/* Every owner drops the keys that one of them evicts. So a full tier shrinks if
 * a repair leaves one log in another order. Return the share that it keeps, in
 * thousandths, while all its keys are replaced. */
static uint64_t
kept_after_refill(uint32_t nodes, uint32_t missed, bool is_wiped)
{
    const struct trouble_config config = {.seed = 7003,
                                          .nodes = nodes,
                                          .disk_bytes = (uint64_t)200 * MIB,
                                          .memory = "32mb",
                                          .tier = "64mb"};
    struct scene scene;
    struct trouble_world *world = begin(&scene, &config, 0);
    uint32_t primary = scene.owners[0], absent = scene.owners[2];
    uint64_t before, after;

    world->writer.page_bytes = LARGE_PAGE_BYTES;
    trouble_world_fill(world, primary, 2500 * nodes);
    before = fewest_keys(world, primary, 200 * nodes);
    cr_assert(gt(u64, trouble_world_evicted(world, primary), 0));
    cr_assert(gt(u64, store_external_count(sim_store(world->sim, primary)), 0));
    sim_crash(world->sim, absent, false);
    if (is_wiped) sim_wipe(world->sim, absent);
    (void)fewest_keys(world, primary, missed);
    trouble_world_restart(world, absent);
    cr_assert(trouble_world_settle(world));
    after = fewest_keys(world, primary, 2400 * nodes);
    cr_log_info("%" PRIu64 " of %" PRIu64 " keys", after, before);
    cr_expect(eq(u32, world->writer.errors, 0));
    trouble_world_end(world);
    return after * 1000 / before;
}

FULL_CASE(trouble_refill, a_returning_node_costs_few_keys)
{
    cr_expect(gt(u64, kept_after_refill(3, 5000, false), 900));
}

FULL_CASE(trouble_refill, an_empty_node_costs_few_keys)
{
    cr_expect(gt(u64, kept_after_refill(3, 0, true), 900));
}

/* With this seed, one primary sends two of the node's three sets. If those keep
 * each other from reading ahead, the third arrives first, and under 92 % stay.
 */
FULL_CASE(trouble_refill, several_senders_cost_few_keys)
{
    cr_expect(gt(u64, kept_after_refill(5, 8000, false), 930));
}

/* Other files take a node's disk, until its log refuses writes. */
static void
fill_disk(struct trouble_world *world, uint32_t node, uint32_t writer)
{
    world->meters.nodes[node].other_bytes = DISK - 1;
    trouble_world_write(world, writer, 5, 1000);
    for (uint32_t i = 0; log_may_grow(sim_log(world->sim, node)); i++) {
        cr_assert(lt(u32, i, 1000));
        (void)sim_run_for(world->sim, 100);
    }
    (void)sim_run_for(world->sim, 3 * SECOND_MS);
    trouble_world_drain(world);
    cr_assert(not(log_may_grow(sim_log(world->sim, node))));
}

static bool
says(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    return strstr(sim_call(sim, node, line), part) != NULL;
}

static bool
is_safe_to_stop(struct sim *sim, uint32_t node)
{
    return says(sim, node, "KULA.SAFETOSTOP", "safe\r\n:1");
}

CASE(trouble_disk, safe_to_stop_does_not_count_a_full_owner)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &CACHE, 1000);
    uint32_t *owners = scene.owners;

    fill_disk(world, owners[2], owners[0]);
    for (uint32_t i = 0; i < 2; i++)
        cr_expect(says(world->sim, owners[i], "KULA.SAFETOSTOP RESERVE 5",
                       "cannot write to its disk"));
    cr_expect(is_safe_to_stop(world->sim, owners[2]));
    /* Writes fail already, and a restart with a larger disk must be possible.
     */
    fill_disk(world, owners[1], owners[0]);
    cr_expect(is_safe_to_stop(world->sim, owners[1]));
    trouble_world_end(world);
}

CASE(trouble_disk, safe_to_stop_does_not_count_an_owner_under_repair)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &CACHE, 1000);
    uint32_t *owners = scene.owners;
    uint32_t ms = 0;

    trouble_world_narrow(world, owners[2], NARROW_BYTES_PER_MS);
    trouble_world_write(world, owners[0], 20, 2000);
    for (; sets_status(sim_sets(world->sim, owners[2]))->unfilled == 0;
         ms += 100) {
        cr_assert(lt(u32, ms, 200 * SECOND_MS));
        (void)sim_run_for(world->sim, 100);
    }
    for (uint32_t i = 0; i < 2; i++)
        cr_expect(
            says(world->sim, owners[i], "KULA.SAFETOSTOP", "under repair"));
    trouble_world_drain(world);
    sim_unthrottle(world->sim);
    cr_assert(trouble_world_settle(world));
    cr_expect(is_safe_to_stop(world->sim, owners[1]));
    trouble_world_end(world);
}

/* Have `asked` apply a change to a node, and return true if it ends. */
static bool
change_ends(struct trouble_world *world, uint32_t asked, const char *verb,
            uint32_t node)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s %u", verb,
                   members_self_number(sim_members(world->sim, node)));
    cr_assert(says(world->sim, asked, line, "description"));
    for (uint32_t i = 0; i < 30; i++) {
        (void)sim_run_for(world->sim, SECOND_MS);
        if (says(world->sim, asked, "KULA.TOPOLOGY STATUS", "busy\r\n:0"))
            return true;
    }
    return false;
}

/* Its clients go on writing meanwhile. */
CASE(trouble_disk, a_full_member_hands_over_its_slots)
{
    struct trouble_config config = CACHE;
    struct scene scene;
    struct trouble_world *world;
    uint32_t full;

    config.nodes = 4;
    world = begin(&scene, &config, 1000);
    full = scene.owners[2];
    fill_disk(world, full, scene.owners[0]);
    world->writer.errors = 0;
    trouble_world_write(world, full, 1, 1000);
    cr_expect(change_ends(world, scene.owners[0], "RETIRE", full));
    trouble_world_drain(world);
    cr_expect(eq(u32, world->writer.errors, 0));
    cr_expect(eq(u64, keys_of(world, full), 0));
    cr_expect(eq(u64, keys_of(world, scene.owners[0]), 1000));
    trouble_world_end(world);
}

/* Of four nodes, the full one would have to take the leaving one's copies. */
CASE(trouble_disk, a_full_member_takes_the_place_of_no_copy)
{
    struct trouble_config config = CACHE;
    struct scene scene;
    struct trouble_world *world;
    uint32_t full, leaving, named = 0;
    uint64_t keys;

    config.nodes = 4;
    world = begin(&scene, &config, 1000);
    full = scene.owners[2];
    leaving = scene.owners[1];
    fill_disk(world, full, scene.owners[0]);
    keys = keys_of(world, leaving);
    cr_expect(not(change_ends(world, scene.owners[0], "RETIRE", leaving)));
    cr_expect(eq(u64, keys_of(world, leaving), keys));
    for (uint32_t i = 0; i < config.nodes; i++)
        named += says(world->sim, i, "KULA.JOBS", "log refuses writes");
    cr_expect(eq(u32, named, 1));
    world->meters.nodes[full].other_bytes = 0;
    cr_assert(trouble_world_settle(world));
    cr_expect(eq(u64, keys_of(world, leaving), 0));
    cr_expect(eq(u64, keys_of(world, full), 1000));
    trouble_world_end(world);
}
