/*
 * oneway.h - one owner's part in the repairs of one replica set.
 *
 * The host of the set (replication/log/set.h) forwards four callbacks to this,
 * and paces the primary with oneway_step(). Call it from one thread at a time,
 * with no slot locked. README describes the protocol and the host's duties.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_ONEWAY_H
#define CLUSTER_REPLICATION_REPAIR_ONEWAY_H

#include "cluster/replication/log/set.h"
#include "cluster/replication/repair/source.h"

struct oneway;

struct oneway *oneway_new(struct rset *set, const struct repair_scope *scope);
void oneway_free(struct oneway *oneway); /* accepts NULL */

/* Apply an entry's changes (changes.h) to a whole or a repairing copy. After
 * ERR_LIMIT, call rset_defer(). After another error, the copy is damaged: the
 * entry was malformed, or a whole copy lacked a base version or memory. */
WARN_UNUSED int oneway_apply(struct oneway *oneway, struct bytes changes,
                             int64_t wall_ms);
void oneway_begin_repair(struct oneway *oneway, uint32_t follower);
/* After ERR_SYNTAX, reset the link once the callback has returned. */
WARN_UNUSED int oneway_receive_piece(struct oneway *oneway, uint32_t from,
                                     struct bytes piece, int64_t now_ms);
/* A follower asks for no more while its commit log is behind. Send what it has
 * kept back for this owner. Return false if the call must be repeated soon. */
bool oneway_resume(struct oneway *oneway, uint32_t primary);
bool oneway_has_all_keys(struct oneway *oneway);
/* For a copy under repair: estimate the slots that it lacks. Never 0. */
uint32_t oneway_slots_left(const struct oneway *oneway);

/* Send at most one piece to a follower. Every write that has been executed on
 * the set's slots must have been appended, and none may run during the call.
 * After REPAIR_NO_VALUE, the repair waits; the call may be repeated. */
enum repair_step oneway_step(struct oneway *oneway, uint32_t follower);
/* Return how far that repair has read the commit log, or 0 if it is not going
 * to read it in order. */
uint64_t oneway_place(const struct oneway *oneway, uint32_t follower);
/* While paused, that repair reads no further. It still sends what it has read,
 * which would otherwise use up the read-ahead budget of all sets. */
void oneway_pause_walk(struct oneway *oneway, uint32_t follower,
                       bool is_paused);

#endif
