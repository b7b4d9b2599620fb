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

/* Where a record comes from. */
struct origin {
    uint32_t from; /* asked for the value if the outcome is STORE_PENDING */
    struct stamp tenure;
    bool is_adopted; /* its writer hands it to the holder of a later tenure */
    bool is_fresh;   /* a write in flight: its writer tells tracking clients */
    bool is_pulled;  /* it is being fetched already, so no want is added */
};

/*
 * The same for a record that may be the header of a large collection, or a
 * reference.
 *
 * Unless it is adopted, a revocable version of an earlier tenure is void if the
 * holder of a full tenure does not have it. It was not acknowledged, and the
 * holder may have changed other keys of its transaction since. The holder then
 * gives its own version a new stamp, which displaces the void one everywhere.
 */
enum store_outcome replica_merge_from(struct replica *replica,
                                      const struct origin *origin,
                                      const struct store_key *key,
                                      const struct record *record,
                                      int64_t wall_ms, struct stamp *by);
/* Return true if the key has the version that a reference names, or a later one
 * that includes it. `is_write`: only its last write matters. */
bool replica_covers(const struct replica *replica, const struct store_key *key,
                    const struct record *reference, uint32_t from,
                    bool is_write, int64_t wall_ms);
/* Merge a header, and return true if this node must have its value. */
bool replica_needs_value(struct replica *replica, const struct origin *origin,
                         const struct store_key *key,
                         const struct record *header, int64_t wall_ms);
/* Merge a collection that has arrived in pieces. */
enum store_outcome
replica_merge_whole(struct replica *replica, const struct origin *origin,
                    const struct store_key *key, struct collection *collection,
                    struct piece_log *pieces, int64_t wall_ms);

#endif
