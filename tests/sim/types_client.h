/*
 * types_client.h - random clients of collections in a ring.
 *
 * A few hot keys are written through all nodes and workers. The clients use a
 * generator of their own, so the choice of keys does not depend on the ring.
 */
#ifndef SIM_TYPES_CLIENT_H
#define SIM_TYPES_CLIENT_H

#include "sim/types_history.h"

struct types_config {
    struct sim *sim;
    uint64_t seed;
    uint32_t nodes, clients;
    struct types_rules rules;
    struct availability *availability; /* may be NULL */
    bool has_conditionals; /* conditional writes are exclusive in this ring */
    bool has_quorums;      /* some clients choose their own R and W */
    bool has_flushes;
    bool has_only_queues;
    bool has_full_disks;
    bool allows_errors;
};

struct types_clients;

struct types_clients *types_clients_new(const struct types_config *config);
/* The functions below accept NULL. */

/* Send no new commands. */
void types_clients_stop(struct types_clients *clients);
bool types_clients_are_idle(const struct types_clients *clients);
/* Read the final values, once the ring has converged, and run the oracles. */
void types_clients_check(struct types_clients *clients,
                         struct verdict *verdict);
/* Add this run's commands to the counts of `totals`. */
void types_clients_count(const struct types_clients *clients,
                         struct history *totals);
/* Print a key's operations. */
void types_clients_print(const struct types_clients *clients, const char *name);
/* Call it before sim_free(), and do not run the simulation in between. */
void types_clients_free(struct types_clients *clients);

#endif
