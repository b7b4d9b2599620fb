/*
 * eras.h - decide when the ring frees the numbers of removed members, so that
 * it can take new nodes for ever. member/README has the rules of eras.
 */
#ifndef CLUSTER_TOPOLOGY_ERAS_H
#define CLUSTER_TOPOLOGY_ERAS_H

#include "cluster/member/layout.h"

struct eras_input {
    bool is_allowed;    /* no scaling task waits for a removed row */
    int64_t stamp_ms;   /* the present, in the time of stamps */
    int64_t horizon_ms; /* no member holds a provisional write from before it */
};

/* The leader's note of removed numbers. Zeroed memory is valid. */
struct eras {
    uint32_t era;
    int64_t noted_ms; /* 0: there is no note */
    uint64_t noted[RING_NUMBERS / 64];
};

/* Call at the leader, while no change runs. Return the first layout of the next
 * era if that is due, or NULL. */
struct layout *eras_step(struct eras *eras, const struct members *members,
                         const struct eras_input *input);
uint32_t eras_count_removed(const struct layout *layout);

struct topology;

/* Call before each topology_tick(). */
void topology_note_eras(struct topology *topology, struct eras_input input);

#endif
