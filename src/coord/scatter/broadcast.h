/*
 * broadcast.h - send a command to a set of nodes that together serve all slots.
 *
 * The coordinator names each node's
 * slots, because nodes disagree about primaries during a restart or partition:
 *
 *     SCAN slots <bitmap> kula.count | kula.random | kula.keys <pattern>
 *                       | kula.scan 0 <options>
 *
 * Slot n is bit n % 8 of byte n / 8.
 */
#ifndef COORD_SCATTER_BROADCAST_H
#define COORD_SCATTER_BROADCAST_H

#include "coord/scatter/parts.h"
#include "coord/state.h"

enum { BROADCAST_ASSIGN_ARGS = 3 }; /* words before the inner command */

/* Return parts that run the call's peer_command with these further arguments.
 *  A cluster client's read covers only this
 * node's shard. */
struct parts *broadcast_parts(struct coord *coord, const struct cmd_call *call,
                              enum join join, const struct bytes *args,
                              uint32_t arg_count);
/* Return true if a SCAN call is such a request, and was sent by a node. */
bool broadcast_is_assignment(const struct coord *coord,
                             const struct routing *routing,
                             const struct cmd_call *call);
bool broadcast_is_assigned(struct bytes bitmap, uint32_t slot);

#endif
