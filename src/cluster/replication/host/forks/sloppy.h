/*
 * sloppy.h - run a command without a quorum of its set.
 *
 * Call these functions between sets_enter() and sets_leave(), as in access.h.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_SLOPPY_H
#define CLUSTER_REPLICATION_HOST_FORKS_SLOPPY_H

#include "cluster/replication/host/state.h"

/* Where a provisional write runs on this node. */
struct sloppy_location {
    struct sets *sets;
    uint64_t set;
    struct local_set *local; /* NULL: among the hints, without the keys */
    /* The node's store has the keys of the set's predecessors. They may be
     * sealed, so a key is copied to the hints before it changes. */
    bool has_old_keys;
    /* The write is numbered, and runs again if its entry is lost. So this copy
     * must not deliver it, and sloppy_begin_write() is not called. */
    bool is_ordered;
};

/* Return false if this node does not act for the set. */
bool sloppy_location_find(struct sets *sets, uint64_t set,
                          struct sloppy_location *location);
/* Return true if this node is alone, or its links may still be opening after
 * that. The sets that it cannot reach yet probably have their quorums. */
bool sloppy_is_returning(const struct sets *sets);
/* Return true if the node has lately refused a hint. */
bool sloppy_is_full(struct sets *sets, uint16_t node);

/* Return the store in which a write of `bytes` runs, or NULL if it is full. */
struct store *sloppy_begin_write(const struct sloppy_location *location,
                                 size_t bytes);
/* Fork every set that this node acts for, so that it can evict from all of
 * them. Return false if that changes nothing. */
bool sloppy_allow_eviction(struct sets *sets);
/* With has_old_keys: merge the old key into the hints. Return false if it does
 * not fit, or its value is not here. */
bool sloppy_copy_old_key(const struct sloppy_location *location, uint32_t slot,
                         uint64_t hash);
/* Return true if the hints have anything for the key. */
bool sloppy_has_hint(const struct sloppy_location *location, uint32_t slot,
                     uint64_t hash);
/* For each of the write's slots, before it runs. */
void sloppy_prepare_slot(const struct sloppy_location *location, uint32_t slot);
/* Prepare to send the changes, which are in the format of an entry. The caller
 * has appended them if it is the primary. Return NULL if a value cannot be
 * loaded. */
struct shipment *sloppy_ship(const struct sloppy_location *location,
                             const struct copy_plan *plan,
                             struct bytes changes);
/* Send what is due. Return true once the write is stored often enough. */
bool sloppy_poll(struct sets *sets, struct shipment *shipment);
void sloppy_end(struct sets *sets, struct shipment *shipment);

#endif
