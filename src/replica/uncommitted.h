/*
 * uncommitted.h - the keys of multi-key writes that are not on W owners yet.
 *
 * Such a write must reach another node whole or not at all, or a crash of this
 * one would leave a part of it behind. Its keys form a group, and a later write
 * that uses one of them adds its own. The versions of a group are withheld:
 *
 *   - Repairs send a REFERENCE record in their place. A node that lacks the
 *     version pulls the whole group, and merges it in one step (repair/pull.h).
 *   - A later write names the version that it builds on (coord/write_groups.h).
 *
 * An owner that has one such version therefore has all that it depends on. So a
 * key leaves its group once W owners have its last multi-key write or a later
 * version. Any thread may call these functions, and may hold slot locks.
 */
#ifndef REPLICA_UNCOMMITTED_H
#define REPLICA_UNCOMMITTED_H

#include "replica/replica.h"

enum {
    UNCOMMITTED_KEYS_MAX = 256 * 1024, /* further writes are not tracked */
    /* A key that makes no progress leaves its group after this time, so that
     * repair can always finish. */
    UNCOMMITTED_ASKED_MS = 60 * 1000,
    UNCOMMITTED_IDLE_MS = 3600 * 1000, /* if no other node asks for it */
};

struct key_version {
    uint32_t slot;
    uint64_t hash;
    struct stamp newest;
    struct stamp previous; /* for uncommitted_add(): before the write */
};

struct uncommitted *uncommitted_new(void);
void uncommitted_free(struct uncommitted *all);

/* Return false if no key of the slot is in a group. */
static inline bool
uncommitted_any(const struct replica *replica, uint32_t slot)
{
    return UNLIKELY(atomic_load_explicit(&replica->under_way[slot].uncommitted,
                                         memory_order_relaxed) != 0);
}

/* Return true if this version must not travel alone. */
bool uncommitted_is_withheld(struct replica *replica, struct key_version key);
/* Put the keys of one write, and their groups, into one group. Their slots must
 * be locked. */
void uncommitted_add(struct replica *replica, const struct key_version *keys,
                     uint32_t count, int64_t wall_ms);
/* Record that W owners have these versions. */
void uncommitted_commit(struct replica *replica, const struct key_version *keys,
                        uint32_t count, int64_t wall_ms);
/* Return true if every group of these distinct keys has no other keys. */
bool uncommitted_is_closed(struct replica *replica,
                           const struct key_version *keys, uint32_t count);
/* Append to the array the other keys of its keys' groups, without stamps.
 * Return false, and append nothing, if there would be more than `most`. */
bool uncommitted_close(struct replica *replica, struct key_version **keys,
                       uint32_t *count, uint32_t most);
/* Stop withholding the groups of these keys. */
void uncommitted_dissolve(struct replica *replica,
                          const struct key_version *keys, uint32_t count);
/* Drop the keys that anti-entropy has covered or whose time is over. */
void uncommitted_sweep(struct replica *replica, int64_t wall_ms);

/* Replace the key's exported record by a reference if its version is withheld.
 * The slot must be locked. */
void uncommitted_withhold(struct replica *replica, uint32_t slot, uint64_t hash,
                          int64_t wall_ms, struct record *record);

#endif
