/*
 * availability.h - the oracle "no error while a quorum is reachable".
 *
 * A node is served if, in every replica set, it has links to enough members to
 * commit and to elect. Those must be running, in sync and linked to each other.
 * The simulated network decides that, not what the nodes believe. Once a node
 * has been served for some seconds, its clients must get no quorum error,
 * whatever else fails. This needs the ring's quorums.
 */
#ifndef SIM_AVAILABILITY_H
#define SIM_AVAILABILITY_H

#include "sim/sim.h"

struct availability;
struct verdict;

struct answered_command {
    uint32_t node;
    int64_t sent_ms;
    bool is_transaction; /* on several slots, and it cannot be split */
    struct bytes reply;
};

struct availability *availability_new(struct sim *sim, uint32_t nodes,
                                      struct verdict *verdict);
/* Both accept NULL. Do not run the simulation after freeing. */
void availability_free(struct availability *availability);
void availability_judge(struct availability *availability,
                        const struct answered_command *command);

#endif
