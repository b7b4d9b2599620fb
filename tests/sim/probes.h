/*
 * probes.h - a workload with two oracles: order and availability.
 *
 * A probe has a key of its own. It sets the key through one node, waits for
 * longer than the clock skew, and sets or deletes it through another node.
 * Nothing overwrites the key afterwards, so a wrong merge stays visible.
 *
 * Order: if both writes were acknowledged, the second wins.
 * Availability: once the faults have not changed for some seconds, a write
 * succeeds through every node that reaches W owners of the key, and by default
 * half of the ring.
 */
#ifndef SIM_PROBES_H
#define SIM_PROBES_H

#include "sim/bounds.h"
#include "sim/check.h"

enum { PROBES_RECOVERY_MS = BOUND_RECOVERY_MS + DEFAULT_SLOPPY_AFTER_MS };

struct probes_config {
    struct sim *sim;
    struct verdict *verdict;
    uint64_t seed;
    uint32_t nodes;
    int64_t gap_ms; /* least time between a probe's two writes */
    bool checks_order, checks_availability;
};

struct probes *probes_new(const struct probes_config *config);
void probes_free(struct probes *probes);
/* Call every 100 ms while faults are injected. */
void probes_step(struct probes *probes);
/* A fault has begun or ended. */
void probes_note_fault(struct probes *probes);
/* Call when the ring has converged. */
void probes_check(struct probes *probes);

#endif
