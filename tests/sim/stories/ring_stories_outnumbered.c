/*
 * sloppy-quorum majority: which side of a partition serves without a quorum.
 */
#include "sim/stories/story.h"

#include "node/inside.h"

#include <stdio.h>

#define OK "+OK\r\n"

enum { KEYS = 24, GOSSIP_MS = 3000, OUTAGE_MS = 7000 };

#define ZONE 0111U /* a bit for each node of the first of three racks */

/* Only one may exist at a time. */
static struct sim *
ring_in(uint32_t nodes, uint32_t racks, uint32_t datacenters)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = (struct sim_ring){.replicas = 3,
                             .net_delay_ms = 1,
                             .racks = racks,
                             .datacenters = datacenters,
                             .scope = datacenters > 0 ? "local" : NULL,
                             .home = datacenters > 0 ? "dc1" : NULL};
    sim = ring_of(&ring, nodes, 1);
    SAYS(sim, 0, "CONFIG SET sloppy-quorum majority", OK);
    set_keys(sim, 0, KEYS, "old");
    (void)sim_run_for(sim, GOSSIP_MS);
    return sim;
}

static void
cut_off(struct sim *sim, uint32_t side, uint32_t nodes)
{
    uint32_t all = (1U << nodes) - 1;

    sim_partition(sim, side & all, ~side & all);
    (void)sim_run_for(sim, OUTAGE_MS);
}

/* Return on how many keys the command succeeds. */
static uint32_t
count_served(struct sim *sim, uint32_t node, const char *verb, const char *rest)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < KEYS; i++) {
        char line[64];
        const char *reply;

        (void)snprintf(line, sizeof(line), "%s key:%u %s", verb, i, rest);
        reply = sim_call(sim, node, line);
        cr_assert(reply[0] != '-' || strncmp(reply, "-NOQUORUM", 9) == 0,
                  "%s: %s", line, reply);
        count += reply[0] != '-';
    }
    return count;
}

static bool
says(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    return strstr(sim_call(sim, node, line), part) != NULL;
}

static bool
is_ready(struct sim *sim, uint32_t node)
{
    return says(sim, node, "INFO replication", "role:master");
}

static void
serves_nothing(struct sim *sim, uint32_t node)
{
    static const char *const lines[] = {
        "MGET key:0 key:1", "MSET a 1 b 2", "DEL key:0", "INCR n",
        "HSET h f 1",       "KEYS *",       "FLUSHDB",   "SET lock 1 NX"};

    cr_assert(eq(u32, count_served(sim, node, "GET", ""), 0));
    cr_assert(eq(u32, count_served(sim, node, "SET", "lost"), 0));
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        REFUSES(sim, node, lines[i], "-NOQUORUM");
    cr_assert(!is_ready(sim, node));
}

CASE(outnumbered, a_cut_off_zone_refuses_commands_and_the_rest_serve)
{
    static const uint32_t sizes[] = {4, 6, 9};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct sim *sim = ring_in(sizes[i], 3, 0);

        cut_off(sim, ZONE, sizes[i]);
        set_keys(sim, 1, KEYS, "new");
        serves_nothing(sim, 0);
        serves_nothing(sim, 3);
        cr_assert(says(sim, 0, "KULA.STATUS", "Reads and writes fail on all"));
        cr_assert(is_ready(sim, 1));
        sim_heal(sim);
        is_equal(sim, sizes[i]);
        has_keys(sim, 0, KEYS, "new");
        sim_free(sim);
    }
}

CASE(outnumbered, the_larger_side_serves_keys_without_their_quorum)
{
    struct sim *sim = ring_in(9, 3, 0);

    cut_off(sim, ZONE | 2, 9);
    cr_assert(lt(u32, count_served(sim, 2, "SET", "new XX"), KEYS));
    set_keys(sim, 2, KEYS, "new");
    has_keys(sim, 2, KEYS, "new");
    /* The smaller side keeps the keys of which it has a quorum. */
    cr_assert(gt(u32, count_served(sim, 0, "GET", ""), 0));
    cr_assert(eq(u32, count_served(sim, 0, "SET", "newer"),
                 count_served(sim, 0, "SET", "newer XX")));
    cr_assert(is_ready(sim, 0));
    sim_free(sim);
}

CASE(outnumbered, explicit_quorums_and_lenient_prefixes_change_nothing)
{
    struct sim *sim = ring_in(6, 3, 0);

    SAYS(sim, 0, "CONFIG SET read-quorum 2 write-quorum 2", OK);
    SAYS(sim, 0, "KULA.PREFIX SET page: r 1 mode sloppy", OK);
    cut_off(sim, ZONE, 6);
    serves_nothing(sim, 0);
    SAYS(sim, 0, "CONFIG SET sloppy-quorum 2", OK);
    (void)sim_run_for(sim, 1000);
    has_keys(sim, 0, KEYS, "old");
    cr_assert(is_ready(sim, 0));
    sim_free(sim);
}

CASE(outnumbered, spares_do_not_count)
{
    struct sim *sim = ring_in(9, 3, 0);

    cr_assert(says(sim, 0,
                   "KULA.TOPOLOGY APPLY RETIRE node6:6379 node7:6379 "
                   "node8:6379",
                   "slots_after"));
    (void)sim_run_for(sim, GOSSIP_MS);
    is_equal(sim, 9);
    cut_off(sim, ZONE | 0700, 9);
    serves_nothing(sim, 0);
    serves_nothing(sim, 7);
    set_keys(sim, 1, KEYS, "new");
    sim_free(sim);
}

CASE(outnumbered, either_of_two_data_centres_survives_the_other)
{
    for (uint32_t kept = 0; kept < 2; kept++) {
        struct sim *sim = ring_in(6, 3, 2);

        for (uint32_t node = 1 - kept; node < 6; node += 2)
            sim_crash(sim, node, true);
        (void)sim_run_for(sim, OUTAGE_MS);
        has_keys(sim, kept, KEYS, "old");
        set_keys(sim, kept, KEYS, "new");
        cr_assert(is_ready(sim, kept));
        sim_free(sim);
    }
}

/* Links time out one by one, so the last tick may have counted a dead one. */
CASE(outnumbered, a_command_confirms_the_links_of_its_majority)
{
    struct sim *sim = ring_in(9, 3, 0);
    uint32_t key = 0;
    char line[32];

    cut_off(sim, ZONE | 2, 9);
    do {
        cr_assert(lt(u32, key, KEYS));
        (void)snprintf(line, sizeof(line), "SET key:%u new XX", key++);
    } while (!says(sim, 2, line, "-NOQUORUM"));
    (void)snprintf(line, sizeof(line), "GET key:%u", key - 1);
    cr_assert(says(sim, 2, line, "old"));
    sim_partition(sim, 1U << 7, 0777 & ~(1U << 7));
    (void)sim_run_for(sim, 20);
    for (uint32_t node = 0; node < 9; node++)
        sim_ring_view(sim, node)->missed_ms = sim_now_ms(sim);
    cr_assert(!sim_ring_view(sim, 2)->is_outnumbered);
    REFUSES(sim, 2, line, "-NOQUORUM");
    sim_free(sim);
}

CASE(outnumbered, the_last_of_two_nodes_is_no_reason_to_stop_the_other)
{
    struct sim_ring ring = {.replicas = 2, .read_quorum = 1, .write_quorum = 1};
    struct sim *sim = ring_of(&ring, 2, 1);

    cr_assert(says(sim, 0, "KULA.SAFETOSTOP", "safe\r\n:1"));
    SAYS(sim, 0, "CONFIG SET sloppy-quorum majority", OK);
    (void)sim_run_for(sim, GOSSIP_MS);
    cr_assert(says(sim, 0, "KULA.SAFETOSTOP", "safe\r\n:0"));
    sim_free(sim);
}

CASE(outnumbered, reads_keep_their_leases)
{
    struct sim *sim = ring_in(6, 3, 0);

    cr_assert(gt(u32, sim_ring_view(sim, 5)->lease_ms, 0));
    cr_assert(says(sim, 5, "CONFIG GET sloppy-quorum", "majority"));
    sim_free(sim);
}
