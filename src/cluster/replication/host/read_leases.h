/*
 * read_leases.h - when this node holds read leases, and what they let it read.
 *
 * Each slot records the last entry that has changed it, before it is unlocked.
 * A read may show the slot once that entry has committed.
 */
#ifndef CLUSTER_REPLICATION_HOST_READ_LEASES_H
#define CLUSTER_REPLICATION_HOST_READ_LEASES_H

#include "cluster/replication/host/state.h"

enum { READ_LEASES_COUNTED_MAX = 1024 }; /* reads between two renewals */

void read_leases_init(struct sets *sets);
void read_leases_deinit(struct sets *sets);

/* ---- With the lock ---- */

/* Before the set's log starts, and before it is freed. */
void read_leases_begin(struct local_set *local);
void read_leases_end(struct local_set *local);
/* Tell the log with which members it may exchange leases. */
void read_leases_allow(struct local_set *local);
/* Show the set's lease to readers without the lock, or withdraw it. */
void read_leases_publish(struct local_set *local);
/* Renew, release and end leases. It is due at leases.turn_ms. */
void read_leases_turn(struct sets *sets);
/* `count` reads would need a round of `copies`. Return true if a lease replaces
 * that round now. */
bool read_leases_use(struct local_set *local, uint32_t copies, uint32_t count);

/* At the primary: the next entry changes the slots of these keys. They are
 * locked, or the sets are held exclusively. */
void read_leases_note_keys(struct local_set *local,
                           const struct store_key *keys, uint32_t count);
/* The same for an entry's changes (local_set.h). */
void read_leases_note_changes(struct local_set *local, struct bytes changes);

/* ---- Without it ---- */

static inline int64_t
read_leases_now_ms(const struct sets *sets)
{
    return sets->config.lease_clock_ms(sets->config.clock_context);
}

static inline struct shown_lease *
read_leases_of(const struct sets *sets, uint64_t id)
{
    return &sets->leases.shown[ring_set_index(id)];
}

/* Return false if the slot certainly has no lease. */
static inline bool
read_leases_may_cover(const struct sets *sets, uint32_t slot)
{
    return read_leases_of(sets, sets->ids[slot])->serial & 1;
}

/* Counts may be lost between threads. The limit bounds their contention. */
static inline void
read_leases_count(struct shown_lease *lease, uint32_t count)
{
    uint32_t reads = atomic_load_explicit(&lease->reads, memory_order_relaxed);

    if (reads < READ_LEASES_COUNTED_MAX)
        atomic_store_explicit(&lease->reads, reads + count,
                              memory_order_relaxed);
}

/* Return true if the key's locked slot has all committed writes and no others,
 * and no transaction or window is about to write the key. `now_ms` is from
 * after the read arrived. */
static inline bool
read_leases_cover(const struct sets *sets, const struct store_key *key,
                  int64_t now_ms)
{
    uint32_t slot = key->slot;
    uint64_t id = sets->ids[slot];
    struct shown_lease *lease = read_leases_of(sets, id);
    uint32_t serial = lease->serial;

    read_leases_count(lease, 1);
    return (serial & 1) && !sets->leases.is_suspended && lease->id == id &&
           now_ms < lease->until_ms &&
           (sets->ledgers.prepares == 0 || sets->ledgers.locks[slot] == 0) &&
           !ledger_may_hold(&sets->ledgers, key->hash, false) &&
           sets->leases.last_entries[slot] <= lease->commit &&
           lease->serial == serial;
}

#endif
