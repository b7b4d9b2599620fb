/*
 * meters.h - the readings that a server takes of its host: pauses, CPU time,
 * memory and disk space. Without them, a simulated node is never sick, and
 * learns that its disk is full only when a segment cannot be made.
 */
#ifndef SIM_METERS_H
#define SIM_METERS_H

#include "sim/sim.h"

struct sim_meters {
    struct sim *sim;
    struct sim_meter {
        uint64_t file_system_bytes; /* 0: unlimited */
        uint64_t other_bytes;       /* of files that are not the log's */
        uint64_t memory_bytes;      /* of its container; 0: none */
        uint64_t peak_bytes;        /* resident in that */
        uint64_t paused_ms, life;
        int64_t disk_due_ms;
    } nodes[SIM_NODES_MAX];
};

/* `meters` must be zeroed, and outlive the world. */
void sim_meters_start(struct sim_meters *meters, struct sim *sim);
/* Make the node's other files leave `free_bytes`, as far as they can. */
void sim_meters_leave_free(struct sim_meters *meters, uint32_t node,
                           uint64_t free_bytes);
uint64_t sim_meters_free_bytes(const struct sim_meters *meters, uint32_t node);
/* Estimate a node's resident memory: its store, its feeds, and a fixed rest. */
uint64_t sim_meters_resident_bytes(const struct sim_meters *meters,
                                   uint32_t node);

#endif
