/*
 * Followers that stay behind. One that lags alone goes on probation, unless
 * moving its clients would not help. All lasting lag is reported.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/summary.h"
#include "sim/trouble_world.h"

enum {
    SECOND_MS = 1000,
    BATCH = 3, /* half as much again as a narrow link carries */
    PAGES = 2000,
};

static const struct trouble_config THREE = {.seed = 7101, .nodes = 3};
static const char LAGS[] = "stays more than a second behind its primary";

struct scene {
    struct trouble_world world;
    uint32_t primary, follower, other;
};

static struct trouble_world *
begin(struct scene *scene, const struct trouble_config *config)
{
    uint32_t owners[SIM_NODES_MAX];

    trouble_world_start(&scene->world, config);
    trouble_world_owners(&scene->world, "page:0", owners);
    scene->primary = owners[0];
    scene->follower = owners[1];
    scene->other = owners[2];
    return &scene->world;
}

static bool
says(struct scene *scene, const char *command, const char *text)
{
    return strstr(sim_call(scene->world.sim, scene->primary, command), text) !=
           NULL;
}

static void
end_without_probation(struct trouble_world *world)
{
    for (uint32_t i = 0; i < world->config.nodes; i++)
        cr_expect(!world->was_on_probation[i], "node %u", i);
    cr_expect(eq(u32, world->writer.errors, 0));
    trouble_world_end(world);
}

static void
check_probation(const struct trouble_config *config, int64_t span_ms)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, config);

    trouble_world_narrow(world, scene.follower, NARROW_BYTES_PER_MS);
    trouble_world_write(world, scene.primary, BATCH, PAGES);
    (void)sim_run_for(world->sim, 12 * SECOND_MS);
    for (int64_t ms = 0; ms <= span_ms; ms += SECOND_MS) {
        cr_assert(
            eq(int, trouble_world_sickness(world, scene.follower), SICK_LAG));
        (void)sim_run_for(world->sim, SECOND_MS);
    }
    cr_expect(says(&scene, "KULA.STATUS", "lags behind the other copies"));
    cr_expect(says(&scene, "INFO ring", "ring_nodes_lagging:1\r"));
    trouble_world_drain(world);
    sim_unthrottle(world->sim);
    (void)sim_run_for(world->sim, 40 * SECOND_MS);
    cr_expect(
        eq(int, trouble_world_sickness(world, scene.follower), SICK_NONE));
    cr_expect(says(&scene, "INFO ring", "ring_nodes_lagging:0\r"));
    world->was_on_probation[scene.follower] = false;
    (void)sim_run_for(world->sim, SECOND_MS);
    end_without_probation(world);
}

CASE(trouble_lag, a_follower_is_on_probation_until_it_has_caught_up)
{
    check_probation(&THREE, 0);
}

/* The backlog is a thirty-second of maxmemory. */
FULL_CASE(trouble_lag, it_stays_there_when_it_falls_into_repair)
{
    struct trouble_config config = THREE;

    config.memory = "32mb";
    check_probation(&config, 60 * SECOND_MS);
}

/* The even nodes are at home. The others get unequal shares of the WAN. */
FULL_CASE(trouble_lag, a_far_data_centre_is_compared_with_itself)
{
    struct trouble_config config = {.seed = 7102,
                                    .nodes = 6,
                                    .write_quorum = 2,
                                    .datacenters = 2,
                                    .scope = "local"};
    struct scene scene;
    struct trouble_world *world = begin(&scene, &config);
    uint32_t fed = 1;

    for (uint32_t i = 1; i < 6; i += 2)
        sim_limit(world->sim, scene.primary, i, NARROW_BYTES_PER_MS + 20 * i);
    trouble_world_write(world, scene.primary, BATCH, PAGES);
    (void)sim_run_for(world->sim, 20 * SECOND_MS);
    cr_expect(says(&scene, "KULA.STATUS", LAGS));
    cr_expect(says(&scene, "INFO ring", "ring_nodes_lagging:3\r"));
    sim_unthrottle(world->sim);
    (void)sim_run_for(world->sim, 10 * SECOND_MS);
    cr_expect(!says(&scene, "KULA.STATUS", LAGS));
    /* A feeder would hold its neighbours back too. */
    while (summary_totals(sim_sets(world->sim, fed)).fed_slots == 0) {
        fed += 2;
        cr_assert(lt(u32, fed, 6));
    }
    cr_expect(!world->was_on_probation[fed]);
    trouble_world_narrow(world, fed, NARROW_BYTES_PER_MS);
    (void)sim_run_for(world->sim, 12 * SECOND_MS);
    cr_expect(eq(int, trouble_world_sickness(world, fed), SICK_LAG));
    world->was_on_probation[fed] = false;
    for (uint32_t i = 0; i < 6; i++)
        cr_expect(!world->was_on_probation[i], "node %u", i);
    trouble_world_end(world);
}

FULL_CASE(trouble_lag, slow_commands_of_its_own_clients_move_nobody)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &THREE);

    trouble_world_narrow(world, scene.follower, 2 * NARROW_BYTES_PER_MS);
    trouble_world_write(world, scene.primary, BATCH, PAGES);
    for (uint32_t i = 0; i < 15; i++) {
        sim_busy(world->sim, scene.follower, sim_now_ms(world->sim) + 1900);
        (void)sim_run_for(world->sim, 2 * SECOND_MS);
    }
    cr_expect(says(&scene, "KULA.STATUS", LAGS));
    end_without_probation(world);
}

FULL_CASE(trouble_lag, a_refill_after_a_start_is_no_lag)
{
    struct scene scene;
    struct trouble_world *world = begin(&scene, &THREE);

    trouble_world_fill(world, scene.primary, PAGES);
    trouble_world_narrow(world, scene.follower, NARROW_BYTES_PER_MS);
    trouble_world_write(world, scene.primary, 1, PAGES);
    sim_crash(world->sim, scene.follower, false);
    trouble_world_restart(world, scene.follower);
    (void)sim_run_for(world->sim, 12 * SECOND_MS);
    cr_expect(sim_ring_view(world->sim, scene.follower)->unsettled > 0);
    cr_expect(!says(&scene, "KULA.STATUS", LAGS));
    cr_expect(trouble_world_settle(world));
    end_without_probation(world);
}

FULL_CASE(trouble_lag, a_restart_is_no_excuse_for_falling_further_behind)
{
    struct trouble_config config = THREE;
    struct scene scene;
    struct trouble_world *world;

    config.disk_bytes = 200 * TROUBLE_MIB;
    world = begin(&scene, &config);
    trouble_world_write(world, scene.primary, BATCH, PAGES);
    sim_exit(world->sim, scene.follower);
    (void)sim_run_for(world->sim, 5 * SECOND_MS);
    trouble_world_narrow(world, scene.follower, NARROW_BYTES_PER_MS);
    trouble_world_restart(world, scene.follower);
    (void)sim_run_for(world->sim, 12 * SECOND_MS);
    cr_expect(eq(int, trouble_world_sickness(world, scene.follower), SICK_LAG));
    trouble_world_end(world);
}

/* ---- Nothing healthy is punished ---- */

static struct trouble_world *
begin_on_equal_links(struct scene *scene, struct trouble_config config,
                     int64_t bytes_per_ms)
{
    struct trouble_world *world = begin(scene, &config);

    for (uint32_t i = 0; i < config.nodes; i++)
        trouble_world_narrow(world, i, bytes_per_ms);
    return world;
}

/* Below 8 MB/s, a node would take its full links for a slow network. */
static void
check_bulk_load(uint32_t nodes)
{
    struct scene scene;
    struct trouble_world *world = begin_on_equal_links(
        &scene, (struct trouble_config){.seed = 7103, .nodes = nodes}, 5000);

    world->writer.window *= 10;
    for (uint32_t i = 0; i < 2; i++) {
        trouble_world_write(world, i == 0 ? scene.primary : scene.follower, 200,
                            PAGES);
        (void)sim_run_for(world->sim, 8 * SECOND_MS);
        trouble_world_drain(world);
    }
    end_without_probation(world);
}

FULL_CASE(trouble_none, a_bulk_load_fills_all_links)
{
    check_bulk_load(3);
    check_bulk_load(5);
}

static void
count_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    cr_assert(bytes.size > 0, "a subscriber was closed");
    *(uint64_t *)context += bytes.size;
}

/* Only one follower has a subscriber, so only its link is full. */
FULL_CASE(trouble_none, a_burst_of_messages)
{
    struct scene scene;
    struct trouble_world *world =
        begin_on_equal_links(&scene, THREE, 3 * NARROW_BYTES_PER_MS);
    uint64_t bytes = 0;

    sim_send(
        world->sim,
        sim_connect(world->sim, scene.follower, 0, &bytes, NULL, count_bytes),
        BYTES_LIT("PSUBSCRIBE page:*\r\n"));
    (void)sim_run_for(world->sim, SECOND_MS);
    world->writer.command = "PUBLISH";
    world->writer.window *= 100;
    trouble_world_write(world, scene.primary, 100, PAGES);
    for (int64_t end_ms = sim_now_ms(world->sim) + 15 * SECOND_MS;
         sim_now_ms(world->sim) < end_ms;) {
        SAYS(world->sim, scene.other, "SET k v", "+OK\r\n");
        (void)sim_run_for(world->sim, 100);
        if (world->writer.sent > 10000) world->writer.batch = 0;
    }
    trouble_world_drain(world);
    (void)sim_run_for(world->sim, 10 * SECOND_MS);
    cr_expect(gt(u64, bytes, (uint64_t)world->writer.sent * PAGE_BYTES));
    end_without_probation(world);
}

/* A node that stops is on probation, but is not sick. */
static void
check_rolling_restart(const char *memory)
{
    struct trouble_config config = {.seed = 7104,
                                    .nodes = 3,
                                    .memory = memory,
                                    .disk_bytes = 200 * TROUBLE_MIB};
    struct scene scene;
    struct trouble_world *world = begin_on_equal_links(&scene, config, 2000);

    sim_exit_when_stopped(world->sim);
    world->log.load_most_ms = 6 * SECOND_MS;
    for (uint32_t i = 0; i < 3; i++) {
        trouble_world_write(world, (i + 1) % 3, 10, PAGES);
        sim_say(world->sim, i, 0, "SHUTDOWN\r\n");
        while (sim_is_up(world->sim, i))
            (void)sim_run_for(world->sim, 100);
        trouble_world_restart(world, i);
        cr_assert(trouble_world_settle(world));
        trouble_world_drain(world);
        for (uint32_t k = 0; k < 3; k++) {
            cr_expect(eq(int, trouble_world_sickness(world, k), SICK_NONE));
            cr_expect(k <= i || !world->was_on_probation[k]);
        }
    }
    cr_expect(eq(u32, world->writer.errors, 0));
    trouble_world_end(world);
}

FULL_CASE(trouble_none, a_rolling_restart_that_the_backlog_covers)
{
    check_rolling_restart(NULL);
}

FULL_CASE(trouble_none, a_rolling_restart_with_repairs)
{
    check_rolling_restart("64mb");
}
