/*
 * rule_fault.h - a change of the co-location rules, as a fault for swarms.
 */
#ifndef SIM_RULE_FAULT_H
#define SIM_RULE_FAULT_H

#include "sim/sim.h"

/* Have a node ask for the rule, or for its end if the node knows it. A NULL
 * prefix pins or unpins `db` instead. It does not wait, and the ring may
 * refuse.
 */
void sim_toggle_rule(struct sim *sim, uint32_t node, const char *prefix,
                     uint32_t db);
/* Add the rule to a quiet ring, with enough keys that it will end in slices.
 * Return false if the ring refuses. */
bool sim_add_large_rule(struct sim *sim, const char *prefix);
/* Return true if all of those keys exist. */
bool sim_has_keys_of_rule(struct sim *sim, const char *prefix);

#endif
