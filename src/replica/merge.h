/*
 * merge.h - merge a record, taking tenures into account.
 */
#ifndef REPLICA_MERGE_H
#define REPLICA_MERGE_H

#include "replica/replica.h"

/*
 * Like store_merge, but a version written out of tenure loses to one of a later
 * tenure, whatever their stamps. A deposed primary's writes thus never beat
 * what its successor acknowledged. Counters always merge. `tenure` is the
 * sender's replica_tenure_of for the record. The slot must be locked.
 */
enum store_outcome replica_merge(struct replica *replica,
                                 const struct store_key *key,
                                 const struct record *record,
                                 struct stamp tenure, int64_t wall_ms,
                                 struct stamp *by);

#endif
