/*
 * own_reads.h - keep a client's command behind the provisional writes that this
 * node has acknowledged (replication/host/forks/own_writes.h).
 *
 * A command on a marked slot takes neither a lease nor a shared batch. Its op
 * waits here until the writes have reached the node that will run it.
 */
#ifndef COORD_ONE_SET_OWN_READS_H
#define COORD_ONE_SET_OWN_READS_H

#include "cluster/replication/host/forks/own_writes.h"
#include "coord/state.h"
#include "redis/resp/quorum_error.h"

/* The op is about to answer. Mark its slots if it wrote provisionally for a
 * client of this node, or else pass its holder on to the op that it is part of.
 */
void own_reads_note_reply(struct coord *coord, const struct op *op);

/* `node` has answered the op, perhaps as a relay to the primary. `is_served`
 * says that the command has run, and not provisionally. */
void own_reads_note_answer(struct coord *coord, const struct op *op,
                           uint32_t node, bool is_served);

/* As own_writes_locate(), for several keys. */
uint32_t own_reads_locate(struct coord *coord, const struct store_key *keys,
                          uint32_t count);
/* Return true if a script's undeclared key must wait for provisional writes. */
bool own_reads_delay_undeclared(struct coord *coord,
                                const struct store_key *key);
/* Return true if a command that reads all slots must wait for the writes of an
 * outage (replication/host/forks/peer_writes.h). */
bool own_reads_delay_listings(struct coord *coord);
/* Return true if the call's op must wait. Otherwise set op->set.must_run_at. */
bool own_reads_must_wait(struct coord *coord, const struct cmd_call *call,
                         struct op *op);

/* Return true for a WATCH of this node's client, or a read of keys on which its
 * EXEC may depend. */
bool own_reads_is_for_exec(const struct op *op);
/* Pools reuse connections without UNWATCH, so a WATCH must not cost a read. If
 * one has ended with NOQUORUM, give up the client's EXEC instead, and return
 * true: the item must then run again, as on any other connection. */
bool own_reads_leave_watch(const struct op *op);
/* The same for a read for an EXEC that could not run again, such as a script
 * without declared keys. Return true if its set has no quorum. */
bool own_reads_leave_watch_early(const struct coord *coord,
                                 const struct op *op);

/* Return true if a peer's reply to a read may lack this node's writes, or be
 * older than its WATCH, so the read must run again. */
static inline bool
own_reads_refuse_reply(const struct coord *coord, const struct op *op,
                       struct bytes reply)
{
    if (LIKELY((op->set.holder | op->set.must_run_at) == RING_NOBODY) ||
        op->is_write || reply_is_quorum_error(reply))
        return false;
    /* The holder may have found the primary first, and passed the read on. */
    if (op->set.must_run_at != RING_NOBODY)
        return op->set.holder != op->set.must_run_at;
    /* Only routing decides whether such a read may use a fork. */
    if (op->set.id != 0 && !op_has(op, OP_MAY_FORK) &&
        own_reads_is_for_exec(op))
        return true;
    /* A follower or relay that has just come into reach may still be without a
     * quorum. Its fork lacks what this node has written with one. */
    return op->touched_count > 0 &&
           (sets_is_ordered(coord->ordered.sets, op->touched->slot) ||
            sets_is_waiting(coord->ordered.sets, op->touched->slot));
}

#endif
