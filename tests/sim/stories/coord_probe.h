/*
 * coord_probe.h - look inside a coordinator. A story cannot include its state,
 * whose names clash with those of ring_client.h.
 */
#ifndef SIM_COORD_PROBE_H
#define SIM_COORD_PROBE_H

#include "coord/coord.h"

/* Return a number that grows with each use of an op. */
uint64_t coord_probe_ops_used(const struct coord *coord);
/* Count the slots that some write in a set has locked. */
uint32_t coord_probe_slots_written(const struct coord *coord);
/* Count the items in a client's queue. */
uint32_t coord_probe_items(const struct client *client);
uint32_t coord_probe_reads_at_holders(const struct coord *coord);
/* Let reads return to nodes that were slow. */
void coord_probe_end_avoidance(struct coord *coord);

struct node;
/* Occupy every place for a cross-node transaction, or free them again. */
void coord_probe_fill_transactions(struct node *node, bool is_full);
/* Return by how many the sets that the node leads exceed those that it has in
 * the present generation. */
uint32_t coord_probe_surplus_sets(const struct node *node);
/* Count the node's ops that wait for a proof of leadership. */
uint32_t coord_probe_proofs(const struct node *node);
/* Count the node's scans that have begun or are queued. */
uint32_t coord_probe_scans(const struct node *node);
/* Count those that have begun. */
uint32_t coord_probe_open_scans(const struct node *node);
/* Return the bytes of their results so far. */
uint64_t coord_probe_scan_bytes(const struct node *node);
/* Give those no further steps, or let them go on. */
void coord_probe_hold_scans(struct node *node, bool is_held);
/* Take bytes of the temporary budget, or return them if negative. */
void coord_probe_reserve(struct node *node, int64_t bytes);
/* Return the reads that wait for holders, as their timer would. */
void coord_probe_make_overdue(struct coord *coord);

#endif
