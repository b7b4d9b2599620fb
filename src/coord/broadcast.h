/*
 * broadcast.h - send a command to a set of nodes that together serve all slots.
 *
 * A write goes to every primary. For a read, the coordinator names each node's
 * slots, because nodes disagree about primaries during a restart or partition:
 *
 *     SCAN slots <bitmap> kula.count | kula.random | kula.keys <pattern>
 *                       | kula.scan 0 <options>
 *
 * Slot n is bit n % 8 of byte n / 8. The request is a form of SCAN because
 * older nodes answer it with an error, whereas an unknown command breaks their
 * link. The coordinator then repeats the request without the first three words,
 * and each node reads the slots that it believes it leads.
 */
#ifndef COORD_BROADCAST_H
#define COORD_BROADCAST_H

#include "coord/parts.h"
#include "coord/state.h"

enum { BROADCAST_ASSIGN_ARGS = 3 }; /* words before the inner command */

/* Return parts that run the call's peer_command with these further arguments.
 * `join` is JOIN_ALL for a write. A cluster client's read covers only this
 * node's shard. */
struct parts *broadcast_parts(struct coord *coord, const struct cmd_call *call,
                              enum join join, const struct bytes *args,
                              uint32_t arg_count);
/* Return true if a SCAN call is such a request, and was sent by a node. */
bool broadcast_is_assignment(const struct coord *coord,
                             const struct cmd_call *call);
bool broadcast_is_assigned(struct bytes bitmap, uint32_t slot);
/* Return true if the reply comes from a node that predates assignments. */
bool broadcast_is_unsupported(struct bytes reply);

#endif
