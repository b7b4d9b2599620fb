/*
 * own_reads.h - keep a client's command behind the provisional writes that this
 * node has acknowledged (replication/host/forks/own_writes.h).
 *
 * A command on a marked slot takes neither a lease nor a shared batch. Its op
 * waits here until the writes have reached the node that will run it.
 */
#ifndef COORD_ONE_SET_OWN_READS_H
#define COORD_ONE_SET_OWN_READS_H

#include "coord/state.h"
#include "replication/host/forks/own_writes.h"

/* The op is about to answer. Mark its slots if it wrote provisionally for a
 * client of this node, or else pass its holder on to the op that it is part of.
 */
void own_reads_note_reply(struct coord *coord, const struct op *op);

/* As own_writes_locate(), for several keys. */
uint32_t own_reads_locate(struct coord *coord, const struct store_key *keys,
                          uint32_t count);
/* Return true if the call's op must wait. Otherwise set op->set.must_run_at. */
bool own_reads_must_wait(struct coord *coord, const struct cmd_call *call,
                         struct op *op);

#endif
