/*
 * evict.h - decide whether a key that an owner lacks was evicted or missed.
 *
 * The slot must be locked unless a function says otherwise.
 */
#ifndef REPLICA_EVICT_H
#define REPLICA_EVICT_H

#include "replica/replica.h"

/* Return true if the copy is settled, was so when this node ceased to own it,
 * or has caught up with a settled one. */
bool replica_is_filled(const struct replica *replica, uint32_t slot);
/* The digest to compare with other nodes. From feature level 3, it covers
 * evicted-through. */
uint64_t replica_digest(const struct replica *replica, uint32_t slot);
/* A filled copy with evicted-through `evicted` lacks the version `newest`.
 * Drop it here too and return true if it counts as evicted. Return false if
 * that owner should get it: this node holds the tenure, or the version is
 * newer. */
bool replica_drop_evicted(struct replica *replica, uint32_t slot, uint64_t hash,
                          struct stamp newest, struct stamp evicted,
                          int64_t wall_ms);
/* Return true if the record from the member `from` must not be merged, because
 * this node lacks the key and has evicted up to the record. */
bool replica_refuses_evicted(const struct replica *replica, uint32_t from,
                             const struct store_key *key,
                             const struct record *record);
/* The previous primary wrote the version `newest` and evicted it before it was
 * replicated. Return true if the key may be dropped here in its place, because
 * nobody has written it since. This node's tenure must be HELD. */
bool replica_may_adopt_evicted(const struct replica *replica, uint32_t slot,
                               uint64_t hash, struct stamp newest,
                               int64_t wall_ms);
/* The evicted-through to report in a read; STAMP_NEVER unless the copy is
 * settled. */
struct stamp replica_evicted(const struct replica *replica, uint32_t slot);
/* The one to report in a comparison or fetch; STAMP_NEVER unless the copy is
 * filled, and while it gets missed writes from the previous primary. */
struct stamp replica_evicted_in_repair(const struct replica *replica,
                                       uint32_t slot);
/* Adopt another owner's evicted-through, unless it is far in the future. */
void replica_learn_evicted(struct replica *replica, uint32_t slot,
                           struct stamp evicted, int64_t wall_ms);
/* Apply an EVICT frame. Return false if it is malformed. No lock may be held.
 */
bool replica_take_evict(struct replica *replica, uint32_t from,
                        struct bytes payload, int64_t wall_ms);

#endif
