/*
 * outage_clients.h - clients that stay connected through outages.
 *
 * Each client is the only writer of a few strings and hashes, its registers.
 *
 * With short outages, no command may fail, and:
 *   - A read of any register shows at least what all earlier replies did.
 *   - A lock has one holder, who sees the last holder's update.
 *   - Transfers by MULTI and scripts are atomic, and take effect once.
 *   - DBSIZE and KEYS find every key of a database that does not change.
 *
 * With long outages, clients use only the registers of their own node, and:
 *   - Reads, SET NX and HSETNX see the writes that the node has acknowledged.
 *   - From OUTAGE_SLOPPY_MS on, every reply is prompt, and a SET succeeds in
 *     sloppy mode wherever half of the nodes reach each other. Fewer serve
 *     nothing, and HDEL needs a quorum of owners.
 *   - With sloppy-quorum 2, two nodes are enough for that SET. With 1, all but
 *     conditional writes succeed at any node.
 *   - With sloppy-quorum majority, that SET needs more than half of the nodes.
 *     Any other side serves no key of which it lacks a quorum of owners.
 *   - Once the quorum is back, reads also use the registers of the other nodes
 *     of their side, and see all acknowledged writes.
 *   - No command fails from OUTAGE_RECOVERY_MS after the outage.
 */
#ifndef SIM_OUTAGE_CLIENTS_H
#define SIM_OUTAGE_CLIENTS_H

#include "sim/bounds.h"
#include "sim/ordered_world.h"

enum {
    OUTAGE_SLOPPY_MS = BOUND_SLOPPY_MS,
    OUTAGE_RECOVERY_MS = BOUND_RECOVERY_MS
};

struct outage {
    int64_t start_ms;
    int64_t end_ms;       /* the first node or link returns */
    int64_t healed_ms;    /* the last one does */
    uint32_t frozen;      /* a bit for each node */
    bool serves_alone;    /* sloppy-quorum 1, and every node is an owner */
    bool serves_in_pairs; /* sloppy-quorum 2 */
    bool needs_majority;  /* sloppy-quorum majority */
    /* The nodes that each one reaches throughout, itself included. */
    uint32_t reached[ORDERED_NODES_MAX];
};

struct outage_clients;

struct outage_clients *outage_clients_start(struct ordered_world *world,
                                            bool is_long);
/* Clients wait up to so long between requests. */
void outage_clients_pace(struct outage_clients *all, uint32_t think_ms);
/* Call this as a long outage starts. */
void outage_clients_expect(struct outage_clients *all,
                           const struct outage *outage);
/* Wait for the last replies, check the final values, and free `all`. */
void outage_clients_end(struct outage_clients *all);

#endif
