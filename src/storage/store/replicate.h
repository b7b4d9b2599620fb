/*
 * replicate.h - the store as replication sees it: records, merging, hash
 * ranges, floors and tombstones.
 *
 * A store starts standalone and keeps no trace of deleted keys. In a ring, a
 * deleted key stays as a tombstone, and an expired key becomes one after the
 * allowed clock skew. A tombstone is purged when it is STORE_TOMBSTONE_MS old
 * and at or below both the slot's forgotten-through and the store's purge
 * bound. Digests include tombstones; store_get() and the key counts do not.
 *
 * join.h and the README define how versions merge. As in store.h, a function
 * that takes a key or a slot requires that slot's lock.
 */
#ifndef STORAGE_STORE_REPLICATE_H
#define STORAGE_STORE_REPLICATE_H

#include "storage/object/record.h"
#include "storage/store/store.h"

enum { STORE_TOMBSTONE_MS = 20 * 1000 };

/* Switch all slots to ring mode, or change `skew_ms` (clock-skew-max-ms).
 * Unlocked; other threads may be using the store. */
void store_join_ring(struct store *store, int64_t skew_ms);
/* Set this node's number and begin a new process run. Call before the first
 * write. Unlocked. */
void store_set_node(struct store *store, uint32_t node, int64_t wall_ms);

/* Track the largest stamp above `mark` that this node mints or promises.
 * store_noted() returns it, or STAMP_NEVER. Tracking starts off. All three are
 * thread-safe and need no lock. */
void store_watch_stamps(struct store *store, struct stamp mark);
void store_note_stamp(struct store *store, struct stamp promised);
struct stamp store_noted(const struct store *store);

/* Set the default conflict-policy: keep concurrent strings and deletions as
 * siblings, or only the newest. Thread-safe. */
void store_keep_siblings(struct store *store, bool keeps);
/* The policy for one key, after prefix rules. */
bool store_keeps_siblings(const struct store *store,
                          const struct store_key *key);

/* Adopt the ring's hash key. The store must be empty. Unlocked. */
void store_rekey(struct store *store, const uint8_t seed[32]);

/* Create an empty store in ring mode with the same slot count, hash key and
 * node number, for copies that are kept separately. Aborts if memory runs out.
 */
struct store *store_new_like(const struct store *store);

/* Export the whole key, loading its value if necessary. An expired value is
 * exported as a TOMBSTONE with the same stamp. Return false if there is no
 * entry or the value cannot be loaded. The record borrows from the object. */
bool store_record(struct store *store, const struct store_key *key,
                  int64_t wall_ms, struct record *record);
/* The object_version() of the entry, even a tombstone; 0 if there is none. */
uint64_t store_version(struct store *store, const struct store_key *key);
/* The same, and set *string_stamp to the stamp of its value if that alone names
 * it, as for an ordinary string. Otherwise set it to STAMP_NEVER. */
uint64_t store_versions(struct store *store, const struct store_key *key,
                        struct stamp *string_stamp);
/* The value's checksum, recomputed if the value is readable; 0 without an
 * entry. */
uint32_t store_check(struct store *store, const struct store_key *key);
/* The newest stamp of any cell; STAMP_NEVER: nothing. */
struct stamp store_newest(struct store *store, const struct store_key *key);

/* Record, version and newest stamp from one lookup. store_look does not load
 * the value, and returns false if there is no entry. */
struct store_sight {
    struct record record; /* borrows the object until it changes */
    uint64_t version;
    struct stamp newest;
};
bool store_look(struct store *store, const struct store_key *key,
                int64_t wall_ms, struct store_sight *sight);

/* The log's notes on a collection that it writes in pieces. */
struct piece_log {
    uint64_t id, first_place;
    uint32_t count;
    struct buf *list; /* receives them (cold_collection.h); may be NULL */
};

enum store_outcome {
    STORE_STORED,  /* the record's cells are now stored */
    STORE_COVERED, /* they, or a later write of that node, already were */
    STORE_BEATEN,  /* another node's cell has the larger stamp *by */
    STORE_LACKING, /* it changes another version: send the whole key */
    STORE_PENDING, /* the header of a large collection that must be fetched */
    STORE_FULL,    /* no memory */
};
/* Merge a key's record and advance the slot's clock. `by` may be NULL. */
enum store_outcome store_merge(struct store *store, const struct store_key *key,
                               const struct record *record, int64_t wall_ms,
                               struct stamp *by);

/* Remove all cells of a database in the slot up to `stamp`, and ignore any that
 * arrive later. A floor never falls. `db` may be STORE_ALL_HIGH_DBS. */
void store_raise_floor(struct store *store, uint32_t slot, uint32_t db,
                       struct stamp stamp, int64_t wall_ms);
struct stamp store_floor(const struct store *store, uint32_t slot, uint32_t db);
/* Return a new stamp of the slot. */
struct stamp store_mint(struct store *store, uint32_t slot, int64_t wall_ms);

struct stamp store_clock(const struct store *store, uint32_t slot);
/* Advance the slot's clock to at least `stamp`. */
void store_learn(struct store *store, uint32_t slot, struct stamp stamp);

/* The summary of an entry that anti-entropy compares. */
struct store_entry {
    uint64_t hash;    /* of key and database */
    uint64_t version; /* object_version() mixed with the value's check */
    struct stamp newest;
    uint32_t bytes; /* of its record, about */
    bool is_tombstone;
};
/* List up to `room` entries with hash >= `from`, in ascending order of hash,
 * and return their number. *next is where to continue, or 0 at the end. With
 * room >= 64, entries that share a tag are never split across calls. */
uint32_t store_entries(struct store *store, uint32_t slot, uint64_t from,
                       uint32_t room, struct store_entry *out, uint64_t *next);
/* The XOR of the digests of entries with from <= hash < to (0: no bound),
 * without floors. store_digest() covers the whole slot in O(1). */
uint64_t store_range_digest(struct store *store, uint32_t slot, uint64_t from,
                            uint64_t to, uint32_t *count);
/* store_record by key hash, without loading the value (record->lacks_value). */
bool store_head_of(struct store *store, uint32_t slot, uint64_t hash,
                   int64_t wall_ms, struct record *record);
uint32_t store_slot_entries(const struct store *store, uint32_t slot);
/* The slot's keys in one database, including strays and expired ones. Without
 * the lock, it can show a part of a running command. */
uint32_t store_slot_keys(const struct store *store, uint32_t slot, uint32_t db);
uint32_t store_slot_tombstones(const struct store *store, uint32_t slot);

/* Record that all owners agreed up to `repaired`, and that no non-owner holds a
 * copy as old as `forgotten`. Tombstones up to the smaller of the two may be
 * purged. Neither stamp ever falls. */
void store_set_repaired(struct store *store, uint32_t slot,
                        struct stamp repaired, struct stamp forgotten);
/* Log forgotten-through. Needed when tombstones are purged without waiting for
 * an owner, which may still hold the deleted keys. */
void store_log_forgotten(struct store *store, uint32_t slot);
struct stamp store_repaired(const struct store *store, uint32_t slot);
struct stamp store_forgotten(const struct store *store, uint32_t slot);
/* Record that no non-owner in the ring holds a copy older than this. Unlocked.
 */
void store_set_purge_bound(struct store *store, struct stamp stamp);
/* Record a time that another node's clock has reached. Hash fields are freed
 * only up to it, because repair cannot restore them. Unlocked. */
void store_confirm_time(struct store *store, int64_t wall_ms);

/* Drop a slot's entries, floors and horizons without leaving tombstones. Its
 * clock stays. */
void store_forget_slot(struct store *store, uint32_t slot);

/* In a ring, a slot's primary decides what to evict. With this hook, the store
 * evicts only from slots that may_evict accepts. It runs with the slot locked.
 * An eviction raises evicted-through. Set it once, unlocked. */
struct store_evict_hooks {
    bool (*may_evict)(void *self, uint32_t slot);
    void *self;
};
enum store_drop { DROP_EXPIRED, DROP_EVICTED, DROP_PURGED };
/* Count keys that the primary has dropped in this node's statistics. Unlocked.
 */
void store_count_drops(struct store *store, uint64_t expired, uint64_t evicted);
/* With ordered replication, whoever logs the writes also decides when the store
 * may drop keys by itself (order.h). */
struct store_order {
    /* No lock of the store is held. After false, `end` is not called. */
    bool (*begin)(void *self);
    /* Let this thread wait for slots (base/lock_order.h). Unless it `must`,
     * return false if that would take long. No slot is locked. */
    bool (*exclude)(void *self, bool must);
    /* A slot whose keys may have been dropped is about to be unlocked. */
    void (*visited)(void *self);
    /* An executing write is about to append to the commit log. */
    void (*logging)(void *self);
    /* These four run with the slot locked. */
    bool (*may_drop)(void *self, uint32_t slot);
    bool (*delays_expiry)(void *self, uint64_t hash); /* optional */
    /* No command will run on this copy of the slot with an earlier time. */
    int64_t (*confirmed_ms)(void *self, uint32_t slot);
    void (*dropped)(void *self, uint32_t slot, uint64_t hash,
                    enum store_drop why);
    void (*end)(void *self);
    /* A client has read a key that may be evicted. The slot is locked. */
    void (*read)(void *self, uint32_t slot, uint64_t hash);
    void *self;
    /* Optional: overwrite_key() is about to replace this key's value. */
    void (*replacing)(void *self, const struct store_key *key);
};
/* `order` is borrowed for as long as the store is used. Thread-safe. */
void store_set_order(struct store *store, const struct store_order *order);
void store_set_evict_hooks(struct store *store,
                           const struct store_evict_hooks *hooks);
/* Raise evicted-through to `newest`, and drop the key unless it is newer or a
 * tombstone. Return true if it was dropped. */
bool store_evict(struct store *store, uint32_t slot, uint64_t hash,
                 struct stamp newest, int64_t wall_ms);
/* Count a read that another node served. */
void store_note_read(struct store *store, uint32_t slot, uint64_t hash);
/* Evicted-through: an absent key may have been evicted at a version up to this.
 */
struct stamp store_evicted(const struct store *store, uint32_t slot);
void store_raise_evicted(struct store *store, uint32_t slot,
                         struct stamp stamp);
/* Evict about `bytes` from the slots that both the hooks and `may` accept, even
 * if memory is free. Return the bytes evicted. */
uint64_t store_evict_bytes(struct store *store, uint64_t bytes,
                           bool (*may)(void *self, uint32_t slot), void *self,
                           int64_t wall_ms);
/* The bytes that must be freed before the next command can run. */
uint64_t store_short_bytes(const struct store *store);

/* ---- stubs: values that only the first owners keep (stubs.h) ---- */

bool store_is_stub(struct store *store, const struct store_key *key);
/* Thread-safe; needs no lock. */
bool store_has_stubs(const struct store *store);

/* Drop exactly this version, even a tombstone. Return false if it is not here.
 */
bool store_drop_version(struct store *store, uint32_t slot, uint64_t hash,
                        struct stamp newest, int64_t wall_ms);

/* For DEBUG and tests: drop a key, or flip a bit of it, without updating the
 * digest. Return false if there is no such key. */
bool store_damage_drop(struct store *store, const struct store_key *key);
bool store_damage_flip(struct store *store, const struct store_key *key);
/* Verify checksums, drop damaged entries and recompute the digest. Return true
 * if anything was wrong. Add the bytes read to *bytes unless `bytes` is NULL.
 */
bool store_scrub_slot(struct store *store, uint32_t slot, uint64_t *bytes);

struct store_ring_stats {
    uint64_t tombstones, tombstone_bytes;
    uint64_t equal_stamps;  /* equal stamps with unequal content, ever */
    uint64_t conflicts;     /* local writes that lost to a concurrent write */
    uint64_t siblings_lost; /* siblings dropped at the limits */
    uint64_t damaged;       /* entries found damaged, ever */
};
void store_ring_stats(const struct store *store, struct store_ring_stats *out);

#endif
