/*
 * Ordered replication in two data centres, 80 ms apart. The even nodes are in
 * dc1, which is the home, and the odd ones in dc2.
 */
#include "cluster/replication/host/sets.h"
#include "node/inside.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"

#include <stdio.h>

enum { NODES = 6, DC1 = 0x15, DC2 = 0x2a, WAN_MS = 80, DETECTED_MS = 8000 };

#define OK "+OK\r\n"

static struct ordered_world world;

static struct sim *
start_sites(void)
{
    world = (struct ordered_world){.nodes = NODES,
                                   .ring = {.replicas = 3,
                                            .read_quorum = 2,
                                            .write_quorum = 2,
                                            .datacenters = 2,
                                            .wan_delay_ms = WAN_MS / 2,
                                            .scope = "local",
                                            .home = "dc1"}};
    ordered_start(&world, 1, 1, NODES, getenv("SIM_NOISY") != NULL);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    (void)sim_run_for(world.sim, 3000);
    return world.sim;
}

/* Return how long the command takes on the node's lasting connection. */
static int64_t
timed(uint32_t node, const char *line, const char *expected)
{
    int64_t from_ms = sim_now_ms(world.sim);
    const char *reply = sim_call_on(world.sim, node, node, line);

    cr_assert(strncmp(reply, expected, strlen(expected)) == 0,
              "node %u: %s: %s", node, line, reply);
    return sim_now_ms(world.sim) - from_ms;
}

#define STAYS(...) cr_assert(lt(i64, timed(__VA_ARGS__), WAN_MS / 2))
#define WAITS(...) cr_assert(ge(i64, timed(__VA_ARGS__), WAN_MS))

static void
agree_on(const char *line)
{
    SAYS(world.sim, 0, line, OK);
    (void)sim_run_for(world.sim, 5000);
    cr_assert(ordered_settle(&world), "%s", world.failure);
}

/* Six nodes have one set. Return its primary, as `asked` sees it. */
static uint32_t
leading_node(uint32_t asked)
{
    uint32_t number = sets_primary(sim_node(world.sim, asked)->ring->sets, 0);

    for (uint32_t node = 0; node < NODES && number != 0; node++) {
        if (ordered_number(&world, node) == number) return node;
    }
    cr_fatal("there is no primary");
    return 0;
}

static int64_t
figure_of_dc2(uint32_t node, const char *name)
{
    const char *at =
        strstr(sim_call(world.sim, node, "INFO ring"), "datacenter_dc2:");

    cr_assert(at != NULL && (at = strstr(at, name)) != NULL);
    return strtoll(at + strlen(name), NULL, 10);
}

static void
pause_home_followers(uint32_t primary, int64_t ms)
{
    for (uint32_t i = 2; i < NODES; i += 2)
        sim_pause(world.sim, (primary + i) % NODES, sim_now_ms(world.sim) + ms);
}

CASE(ordered_sites, scope_local_waits_only_for_its_own_data_centre)
{
    struct sim *sim = start_sites();
    uint32_t primary = leading_node(0);

    for (uint32_t node = 0; node < NODES; node += 2) {
        STAYS(node, "SET k a", OK);
        STAYS((node + 2) % NODES, "GET k", "$1\r\na");
        WAITS(node + 1, "SET k b", OK);
        (void)sim_run_for(sim, WAN_MS);
        STAYS(node + 1, "GET k", "$1\r\nb");
    }
    /* Slow local owners are awaited, and hung ones are replaced. */
    pause_home_followers(primary, 200);
    cr_assert(ge(i64, timed(primary, "INCR n", ":1"), 200));
    pause_home_followers(primary, 200);
    cr_assert(ge(i64, timed(primary, "GET n", "$1\r\n1"), 200));
    pause_home_followers(primary, 5000);
    cr_assert(lt(i64, timed(primary, "INCR n", ":2"), 1000));
    cr_assert(lt(i64, timed(primary, "GET n", "$1\r\n2"), 1000));
    sim_free(sim);
}

CASE(ordered_sites, scope_each_and_safe_locks_need_both_data_centres)
{
    struct sim *sim = start_sites();

    agree_on("KULA.PREFIX SET both: scope each");
    agree_on("CONFIG SET conditional-writes safe");
    WAITS(0, "GET both:k", "$-1");
    WAITS(1, "GET both:k", "$-1");
    WAITS(2, "SET both:k a", OK);
    WAITS(0, "SET lock a NX", OK);
    STAYS(4, "KULA.QUORUM SCOPE local", OK);
    STAYS(4, "SET both:k b", OK);
    WAITS(3, "GET both:k", "$1\r\nb");
    STAYS(2, "KULA.QUORUM W 1 R 1 SCOPE each", OK);
    WAITS(2, "SET k c", OK);
    WAITS(2, "GET k", "$1\r\nc");
    sim_partition(sim, DC1, DC2);
    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t node = 0; node < 2; node++) {
        STAYS(node, "GET both:k", "-NOQUORUM");
        STAYS(node, "SET both:k d", "-NOQUORUM");
        STAYS(node, "SET other a NX", "-NOQUORUM");
    }
    STAYS(4, "GET both:k", "$1\r\nb");
    sim_free(sim);
}

CASE(ordered_sites, the_primary_stays_at_home)
{
    struct sim *sim = start_sites();

    /* With either home, since the first owner to stand may be in one. */
    for (uint32_t home = 0; home < 2; home++) {
        uint32_t first = leading_node(0), asked = (first + 2) % NODES;

        cr_assert(eq(u32, first % 2, home));
        sim_partition(sim, 1U << first, (DC1 | DC2) & ~(1U << first));
        (void)sim_run_for(sim, DETECTED_MS);
        cr_assert(eq(u32, leading_node(asked) % 2, home));
        STAYS(asked, "INCR n", ":");
        sim_heal(sim);
        (void)sim_run_for(sim, DETECTED_MS);
        cr_assert(eq(u32, leading_node(asked), first));
        agree_on("CONFIG SET home-datacenter dc2");
    }
    sim_free(sim);
}

CASE(ordered_sites, lag_follows_the_slowest_member)
{
    struct sim *sim = start_sites();
    uint32_t primary = leading_node(0);
    int64_t until_ms = sim_now_ms(sim) + 1000, ms;

    while (sim_now_ms(sim) < until_ms)
        STAYS(primary, "INCR n", ":");
    ms = figure_of_dc2(primary, "lag_ms=");
    cr_assert(ms >= WAN_MS / 2 && ms < 3 * WAN_MS, "%lld", (long long)ms);
    cr_assert(eq(i64, figure_of_dc2(primary, "dirty_slots="), 0));
    sim_partition(sim, DC1, DC2);
    STAYS(primary, "INCR n", ":");
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(gt(i64, figure_of_dc2(primary, "lag_ms="), DETECTED_MS - 1000));
    cr_assert(gt(i64, figure_of_dc2(primary, "dirty_slots="), 0));
    sim_heal(sim);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(eq(i64, figure_of_dc2(primary, "lag_ms="), 0));
    cr_assert(eq(i64, figure_of_dc2(primary, "dirty_slots="), 0));
    sim_free(sim);
}
