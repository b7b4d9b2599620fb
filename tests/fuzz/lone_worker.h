/*
 * lone_worker.h - a simulated node, for parsers that need a coordinator.
 */
#ifndef TESTS_FUZZ_LONE_WORKER_H
#define TESTS_FUZZ_LONE_WORKER_H

#include "node/inside.h"
#include "sim/sim.h"

/* The first call starts a ring, whose time then stands still. */
static inline struct cmd_env *
lone_worker(void)
{
    static const struct sim_ring ring = {
        .replicas = 3, .read_quorum = 2, .write_quorum = 2, .net_delay_ms = 1};
    static struct sim *sim;

    if (sim == NULL) {
        sim = sim_new(&(struct sim_config){
            .seed = 1, .nodes = 3, .workers = 1, .slots = 64, .ring = &ring});
        (void)sim_run_for(sim, 20 * 1000);
    }
    return node_worker(sim_node(sim, 0), 0)->env;
}

#endif
