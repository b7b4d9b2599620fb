/*
 * load_meter.h - measure this node's load, as the gauges of topology/gauges.h.
 */
#ifndef NODE_SERVICES_AUTOSCALE_LOAD_METER_H
#define NODE_SERVICES_AUTOSCALE_LOAD_METER_H

#include "cluster/topology/crowding.h"

struct cmd_shared;
struct worker;

/* All zero is the initial state. */
struct load_meter {
    double cores; /* that the load can use; 0: one for each worker */
    uint64_t cpu_us, command_ticks, serial_ticks; /* totals at sampled_ms */
    int64_t sampled_ms;
    bool has_evicted; /* so the cache stays divided; see note_evictions() */
    uint64_t evicted, maxmemory; /* at sampled_ms */
    int64_t half_full_ms;        /* the data last took half of the room */
};

/* Fill in the gauges of CPU, traffic and storage. Worker 0, once a second. */
void load_meter_read(struct load_meter *meter, const struct worker *worker,
                     uint64_t *gauges);
/* Cheap enough for every turn of any worker. */
struct crowding_memory load_meter_memory(const struct cmd_shared *shared);

#endif
