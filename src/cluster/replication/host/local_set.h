/*
 * local_set.h - one set's log on this node's store. The lock must be held.
 *
 * The changes of an entry are empty, or:
 *
 *     u8 enum local_set_flag | with HORIZON: u64 stamp |
 *     with DROPS: varint expired, varint evicted | with REPORT: u32 tick |
 *     replication/repair/changes.h
 */
#ifndef CLUSTER_REPLICATION_HOST_LOCAL_SET_H
#define CLUSTER_REPLICATION_HOST_LOCAL_SET_H

#include "cluster/replication/host/state.h"

enum local_set_flag {
    /* Tombstones up to the stamp may be purged in all of the set's slots. */
    LOCAL_SET_HORIZON = 2,
    /* Keys that no command has removed. Every copy counts them for INFO. */
    LOCAL_SET_DROPS = 4,
    /* The primary announces expired hash fields up to this store_expiry_tick(),
     * so a successor must not. */
    LOCAL_SET_REPORT = 8,
};

struct local_start {
    enum rset_start how;
    struct position base;    /* see rset_inherit(); zero: none */
    bool is_heir;            /* see struct local_set */
    bool is_restored;        /* see rset_suspect_restore() */
    struct bytes checkpoint; /* with RSET_STOPPED, or if it is recovered */

    bool is_recovered;    /* from the commit log, with these: */
    struct bytes entries; /* after the checkpoint (set_recovery.h) */
    /* see struct local_set */
    bool has_voted, has_changed, is_outdated, follows_restore;
};

/* See knows_restores in sets_config. */
bool local_set_knows_restores(const struct sets *sets);

struct local_set *local_set_new(struct sets *sets,
                                const struct ring_sets *table, uint32_t index,
                                struct local_start start);
void local_set_free(struct local_set *local); /* accepts NULL */

/* Pass on the node's state: removals, whether it may lead, and its stop. */
void local_set_refresh(struct local_set *local);
/* Have the copy repaired if it is damaged, or if the other members know a later
 * run. */
void local_set_check(struct local_set *local);
/* Return true if the copy is whole, and its set is running. */
bool local_set_is_settled(const struct local_set *local);
/* Return a bit for each member that is SUSPECT, DOWN or REMOVED. */
uint32_t local_set_silent(const struct local_set *local);

/* Return true at a primary that may execute a write now. */
bool local_set_may_write(const struct local_set *local);
/* At the primary: return true if a disk that commits need is nearly full. */
bool local_set_lacks_space(const struct local_set *local);
/* Return true if the copy has left the log, and so expires and evicts its keys
 * without entries. */
bool local_set_drops_alone(const struct local_set *local);
/* Log changes that the primary has made. `request` is NULL for its own. */
struct rset_ticket local_set_append(struct local_set *local,
                                    const struct rset_request *request,
                                    struct bytes reply, struct bytes changes);
/* The same, with notes for the ledger. The caller has noted the changed slots
 * (read_leases.h). */
struct rset_ticket local_set_append_notes(struct local_set *local,
                                          const struct rset_request *request,
                                          struct bytes reply,
                                          struct bytes changes,
                                          struct bytes notes);
/* Log an entry that changes no key. `tick` is that of LOCAL_SET_REPORT, or 0.
 */
void local_set_append_report(struct local_set *local, uint32_t tick);
/* Return the tick of the last such entry, whoever has appended it. */
uint32_t local_set_last_report(const struct local_set *local);
/* Append it again if a repair has begun. Otherwise the repaired copy would
 * announce those fields once more as a primary. */
void local_set_repeat_report(struct local_set *local);
/* At the primary or such a copy: let tombstones up to `horizon` be purged. */
void local_set_raise_horizon(struct local_set *local, struct stamp horizon);

/* Count the voters that have not been removed. */
static inline uint32_t
local_set_voters_left(const struct local_set *local)
{
    uint32_t left = 0;

    for (uint32_t i = 0; i < local->set->member_count; i++)
        left += ring_set_is_voter(local->set, i) && !(local->removed >> i & 1);
    return left;
}

#endif
