/*
 * move.h - a primary's part in moving keys (topology/key_rules/move_format.h).
 */
#ifndef COORD_ONE_SET_MOVE_H
#define COORD_ONE_SET_MOVE_H

#include "cluster/replication/host/local_set.h"
#include "coord/op.h"

/* Return the set that the command names, or 0 if it is malformed. */
uint64_t set_move_target(const struct cmd_call *call);
/* Write the reply, and the entry's changes to coord->ordered.changes. The sets
 * must be locked, and no slot. */
void set_move_execute(struct coord *coord, struct cmd_call *call,
                      const struct local_set *local);

/* Return true for a write that has to wait until its keys have moved. It must
 * not keep a sequence number meanwhile. The log would retain the replies of all
 * later requests of its worker, and refuse more at its limit. On the ring's
 * leader, those include the requests that end the hold. */
bool set_move_delays(const struct coord *coord, const struct op *op,
                     const struct cmd_call *call);

#endif
