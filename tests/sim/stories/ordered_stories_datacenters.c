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

CASE(ordered_sites, a_crash_loses_a_home_that_was_not_published)
{
    struct sim *sim = start_sites();

    SAYS(sim, 1, "CONFIG SET home-datacenter dc2", OK);
    sim_crash(sim, 1, false);
    sim_start(sim, 1);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    for (uint32_t node = 0; node < NODES; node++)
        SAYS(sim, node, "CONFIG GET home-datacenter",
             "*2\r\n$15\r\nhome-datacenter\r\n$3\r\ndc1\r\n");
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

/* ---- only-home-votes ---- */

static struct sim *
start_voting_home(void)
{
    struct sim *sim = start_sites();

    agree_on("CONFIG SET only-home-votes yes");
    return sim;
}

static void
crash(uint32_t nodes)
{
    for (uint32_t node = 0; node < NODES; node++) {
        if (nodes >> node & 1) sim_crash(world.sim, node, false);
    }
    (void)sim_run_for(world.sim, DETECTED_MS);
}

static bool
mentions(uint32_t node, const char *line, const char *text)
{
    return strstr(sim_call(world.sim, node, line), text) != NULL;
}

#define IS_UNSAFE(node) mentions(node, "KULA.SAFETOSTOP", "lose their quorum")

CASE(home_votes, the_home_survives_a_failure_without_the_other_site)
{
    struct sim *sim = start_voting_home();
    uint32_t primary = leading_node(0), other = (primary + 2) % NODES;

    STAYS(other, "RPUSH queue a b", ":2");
    crash(DC2);
    cr_assert(not(IS_UNSAFE(primary)));
    crash(1U << primary);
    cr_assert(IS_UNSAFE(other));
    cr_assert(not(mentions(other, "KULA.STATUS", "fail on")));
    STAYS(other, "SET lock a NX", OK);
    STAYS(other, "LPOP queue", "$1\r\na");
    STAYS(other, "FLUSHALL", OK);
    sim_free(sim);
}

CASE(home_votes, safe_locks_survive_a_failure_in_each_site)
{
    struct sim *sim = start_voting_home();
    uint32_t primary = leading_node(0), other = (primary + 2) % NODES;

    agree_on("CONFIG SET conditional-writes safe");
    crash(1U << primary | 1U << 1);
    WAITS(other, "SET lock a NX", OK);
    WAITS(3, "SET lock b NX", "$-1");
    cr_assert(IS_UNSAFE(3));
    sim_free(sim);
}

CASE(home_votes, remote_owners_do_not_replace_two_at_home)
{
    struct sim *sim = start_voting_home();
    uint32_t primary = leading_node(0);

    crash(DC1 & ~(1U << primary));
    STAYS(primary, "SET lock a NX", "-NOQUORUM");
    (void)timed(1, "SET lock a NX", "-NOQUORUM");
    (void)timed(primary, "SET k a", OK);
    (void)timed(1, "GET k", "$1\r\na");
    sim_free(sim);
}

/* The home's followers elect another primary, which the other site misses. */
CASE(home_votes, a_deposed_primary_does_not_read_with_remote_answers)
{
    struct sim *sim = start_voting_home();
    uint32_t primary = leading_node(0), other = (primary + 2) % NODES;
    uint32_t followers = DC1 & ~(1U << primary);

    STAYS(primary, "KULA.QUORUM MODE strict", OK);
    STAYS(primary, "SET k old", OK);
    sim_partition(sim, followers, (DC1 | DC2) & ~followers);
    (void)timed(primary, "GET k", "-NOQUORUM");
    (void)sim_run_for(sim, DETECTED_MS);
    STAYS(other, "SET k new XX", OK);
    (void)timed(primary, "GET k", "-NOQUORUM");
    sim_heal(sim);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    (void)timed(primary, "GET k", "$3\r\nnew");
    sim_free(sim);
}

CASE(home_votes, a_takeover_keeps_safe_locks)
{
    struct sim *sim = start_voting_home();

    agree_on("CONFIG SET conditional-writes safe");
    WAITS(0, "SET lock a NX", OK);
    crash(DC1);
    (void)sim_run_for(sim, 30000);
    cr_assert(ne(chr,
                 sim_call(sim, 1,
                          "KULA.TOPOLOGY APPLY FORCE REMOVE node0:6379 "
                          "node2:6379 node4:6379")[0],
                 '-'));
    (void)sim_run_for(sim, 5000);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    (void)timed(3, "GET lock", "$1\r\na");
    (void)timed(3, "SET other a NX", OK);
    sim_free(sim);
}

/* A node outside the set must not take a remote owner's word for the tenure. */
CASE(home_votes, nodes_outside_a_set_read_through_its_primary)
{
    char line[32];

    world = (struct ordered_world){.nodes = NODES + 2,
                                   .ring = {.replicas = 3,
                                            .read_quorum = 2,
                                            .write_quorum = 2,
                                            .is_strict = true,
                                            .datacenters = 2,
                                            .wan_delay_ms = WAN_MS / 2,
                                            .home = "dc1",
                                            .only_home_votes = true}};
    ordered_start(&world, 1, 1, world.nodes, getenv("SIM_NOISY") != NULL);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    for (uint32_t key = 0; key < 16; key++) {
        (void)snprintf(line, sizeof(line), "INCR k%u", key);
        (void)timed(1, line, ":1");
        (void)sim_run_for(world.sim, 100);
        (void)snprintf(line, sizeof(line), "GET k%u", key);
        (void)timed(1, line, "$1\r\n1");
    }
    sim_free(world.sim);
}
