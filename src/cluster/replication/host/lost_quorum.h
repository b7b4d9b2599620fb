/*
 * lost_quorum.h - a cache may forget keys, but must not undo a DEL.
 *
 * When a commit quorum of a set loses its data, the set goes on from a survivor
 * that may have missed any write. That primary drops every key that its policy
 * lets it evict, before it serves one. The other members get that by repair.
 * Protected keys stay. So does everything after an operator's removal, or if
 * enough owners survive to show that the primary has not been replaced.
 */
#ifndef CLUSTER_REPLICATION_HOST_LOST_QUORUM_H
#define CLUSTER_REPLICATION_HOST_LOST_QUORUM_H

#include "cluster/replication/host/sets.h"

struct local_set;

/* With the lock held. The members in `removed` have just been removed, and not
 * by an operator. Later generations do not count them as lost. */
void lost_quorum_note_removed(struct sets *sets,
                              const uint64_t removed[RING_NUMBERS / 64]);
/* With the lock held, after an event of the set's log and before anything is
 * sent or served. */
void lost_quorum_check(struct local_set *local);

struct lost_quorum_report {
    uint64_t slots, dropped_keys, kept_keys;
};

/* Return the totals since the last call. Needs no lock. */
struct lost_quorum_report lost_quorum_take_report(struct sets *sets);

#endif
