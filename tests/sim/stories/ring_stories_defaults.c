/*
 * Rings whose read-quorum and write-quorum are not set.
 */
#include "sim/stories/story.h"

#include "cluster/member/ring_view.h"

#define OK "+OK\r\n"

enum { NODES = 5, DETECTED_MS = 8000 };

static void
have_quorums(struct sim *sim, uint32_t nodes, uint32_t r, uint32_t w)
{
    (void)sim_run_for(sim, 3000);
    for (uint32_t i = 0; i < nodes; i++) {
        cr_assert(eq(u32, sim_ring_view(sim, i)->read_quorum, r), "node %u", i);
        cr_assert(eq(u32, sim_ring_view(sim, i)->write_quorum, w), "node %u",
                  i);
    }
}

/* At every step, R and W must overlap, and W must allow for a failure. */
static void
change(struct sim *sim, const char *line)
{
    const struct ring_view *view = sim_ring_view(sim, 1);
    uint32_t first = ring_map_list(ring_view_map(view), 0)->count;

    cr_assert(sim_call(sim, 0, line)[0] != '-', "%s", line);
    for (uint32_t i = 0; i < 1000; i++) {
        uint32_t owners;

        (void)sim_run_for(sim, 10);
        owners = ring_map_list(ring_view_map(view), 0)->count;
        cr_assert(gt(u32, view->read_quorum + view->write_quorum, owners));
        if (owners == first) cr_assert(lt(u32, view->write_quorum, owners));
    }
    is_equal(sim, NODES);
}

CASE(defaults, five_copies_grant_a_lock_only_to_the_majority)
{
    const struct sim_ring ring = {.replicas = 5};
    struct sim *sim = ring_of(&ring, NODES, 431);
    uint32_t primary = primary_of(sim, 0, NODES, "lock");
    uint32_t minority = 1u << primary | 1u << (primary + 1) % NODES;

    sim_partition(sim, minority, 0x1f & ~minority);
    (void)sim_run_for(sim, DETECTED_MS);
    REFUSES(sim, primary, "SET lock a NX", "-NOQUORUM");
    SAYS(sim, (primary + 2) % NODES, "SET lock b NX", OK);
    SAYS(sim, 0, "CONFIG GET write-quorum",
         "*2\r\n$12\r\nwrite-quorum\r\n$1\r\n3\r\n");
    sim_free(sim);
}

CASE(defaults, quorums_follow_the_copies_until_they_are_set)
{
    const struct sim_ring ring = {.replicas = 3};
    struct sim *sim = ring_of(&ring, NODES, 432);

    set_keys(sim, 0, 20, "value");
    have_quorums(sim, NODES, 2, 2);
    change(sim, "KULA.TOPOLOGY APPLY REPLICAS 5");
    sim_crash(sim, 2, false);
    sim_start(sim, 2);
    is_equal(sim, NODES);
    have_quorums(sim, NODES, 3, 3);
    SAYS(sim, 3, "CONFIG SET read-quorum 3", OK); /* the value that it has */
    change(sim, "KULA.TOPOLOGY APPLY REPLICAS 3");
    have_quorums(sim, NODES, 3, 2);
    has_keys(sim, 4, 20, "value");
    sim_free(sim);
}

CASE(defaults, copies_without_a_node_do_not_count)
{
    const struct sim_ring ring = {.replicas = 3};
    struct sim *sim = ring_of(&ring, 3, 433);

    cr_assert(sim_call(sim, 0, "KULA.TOPOLOGY APPLY FORCE REPLICAS 5")[0] !=
              '-');
    have_quorums(sim, 3, 2, 2);
    sim_free(sim);
}

CASE(defaults, quorums_follow_one_data_centre)
{
    const struct sim_ring ring = {.replicas = 2, .datacenters = 2};
    struct sim *sim = ring_of(&ring, 4, 434);

    have_quorums(sim, 4, 2, 2);
    sim_free(sim);
}
