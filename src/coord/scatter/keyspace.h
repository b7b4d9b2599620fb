/*
 * keyspace.h - KEYS, DBSIZE, RANDOMKEY and SCAN in a ring.
 *
 * They run here if this node leads every slot, or has a lease on all
 * (leased_keyspace.h). Otherwise, and in a cross-node transaction, the first
 * three are broadcast. SCAN reads a window of slots (scan_window.h), or takes
 * steps. A step covers slots of one node, and is followed by further steps as
 * long as it finds nothing.
 *
 * A primary first proves that it still leads (leadership.h). In sloppy mode,
 * SCAN does so only at cursor 0.
 */
#ifndef COORD_SCATTER_KEYSPACE_H
#define COORD_SCATTER_KEYSPACE_H

#include "coord/state.h"

/* Run a command with CMD_ROUTE_READ_ALL. */
WARN_UNUSED struct outcome keyspace_read(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);
/* Run CLUSTER COUNTKEYSINSLOT or GETKEYSINSLOT. A master that has no copy of
 * the slot asks its primary. */
WARN_UNUSED struct outcome keyspace_read_slot(struct coord *coord,
                                              struct routing *routing,
                                              struct cmd_call *call);
WARN_UNUSED struct outcome keyspace_scan(struct coord *coord,
                                         struct routing *routing,
                                         struct cmd_call *call);
/* Serve a command with CMD_ROUTE_PEER_READ for the slots that this node leads.
 */
WARN_UNUSED struct outcome keyspace_serve(struct coord *coord,
                                          struct routing *routing,
                                          struct cmd_call *call);

#endif
