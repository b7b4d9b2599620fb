/*
 * store.h - all keys of this node, as commands see them.
 *
 * Each slot has its own lock, tables, clock and digest. A function that takes a
 * struct store_key requires the caller to hold that key's slot lock. A function
 * marked "unlocked" takes locks itself and must be called without any, unless
 * `all_locked` says that the caller holds all of them. Lock slots in ascending
 * order, and never wait while holding one. wall_ms is Unix time in
 * milliseconds.
 *
 * An object pointer is valid until the slot is unlocked or the key changes.
 */
#ifndef STORAGE_STORE_STORE_H
#define STORAGE_STORE_STORE_H

#include "base/bytes.h"
#include "storage/object/object.h"

enum store_policy { /* the order of the setting's names in config/ */
                    POLICY_NOEVICTION,
                    POLICY_ALLKEYS_LRU,
                    POLICY_ALLKEYS_LFU,
                    POLICY_ALLKEYS_RANDOM,
                    POLICY_VOLATILE_LRU,
                    POLICY_VOLATILE_LFU,
                    POLICY_VOLATILE_RANDOM,
                    POLICY_VOLATILE_TTL,
                    POLICY_ALLKEYS_LRM, /* as LRU, but only writes count */
                    POLICY_VOLATILE_LRM,
};

struct store;

struct store_config {
    uint32_t slot_count;   /* 16384; smaller in simulations, a power of two */
    uint32_t node;         /* this node's number, 12 bits */
    uint8_t hash_seed[32]; /* the ring's hash key */
    uint64_t rng_seed;     /* RANDOMKEY, random eviction */
    int64_t wall_ms;       /* when this process run began */
    bool is_single;        /* one worker, nobody else: locks do nothing */
};

struct store_key {
    struct bytes name; /* borrowed */
    uint64_t hash;     /* of name and database */
    uint32_t slot, db;
};

struct store *store_new(const struct store_config *config);
void store_free(struct store *store); /* accepts NULL */
/* Turn locking on or off, overriding is_single. The store must be idle. */
void store_share(struct store *store, bool is_shared);

/* ---- keys, locks and prefetching ---- */
struct store_key store_key(const struct store *store, uint32_t db,
                           struct bytes name);
/* The same for an entry whose slot is known, whatever the rules say now. */
struct store_key store_key_in(const struct store *store, uint32_t slot,
                              uint32_t db, struct bytes name);
/* Return false if every entry is in the slot that slot_of() gives. */
bool store_has_rules(const struct store *store);
/* A bitmap of the databases whose keys share one slot (pinning.h). */
uint32_t store_pinned_dbs(const struct store *store);
uint32_t store_slot_count(const struct store *store);
void store_lock(struct store *store, uint32_t slot);
/* This may compress, and so move, the objects that were written. */
void store_unlock(struct store *store, uint32_t slot);
WARN_UNUSED bool store_try_lock(struct store *store, uint32_t slot);
/* Lock a slot for background work, with no other slot locked. Return false if
 * a slow command is in the way. Only a single node that is making room waits:
 * it has no peers to evict for it, and would otherwise refuse a write. */
WARN_UNUSED bool store_visit_slot(struct store *store, uint32_t slot);
/* While a transaction has a slot, its keys are neither evicted nor removed by
 * active expiry. These two need no lock. */
void store_set_leased(struct store *store, uint32_t slot, bool is_leased);
bool store_is_leased(const struct store *store, uint32_t slot);
/* Optional hints; unlocked. Prefetch the slots of a whole batch, then its
 * buckets, then its objects. */
void store_prefetch_slot(const struct store *store,
                         const struct store_key *key);
void store_prefetch_bucket(const struct store *store,
                           const struct store_key *key);
void store_prefetch_object(const struct store *store,
                           const struct store_key *key);
/* All three passes. Only the keys' slots and hashes are used. */
void store_prefetch(const struct store *store, const struct store_key *keys,
                    uint32_t count);
/* Before them, for a key that will be written in a ring. */
void store_prefetch_write(const struct store *store, uint32_t slot);

/* ---- one key; its slot is locked by the caller ---- */

enum store_touch { /* flags */
                   STORE_TOUCH = 0,
                   STORE_NO_TOUCH = 1,
                   STORE_HEAD = 2, /* do not load or decompress the value */
};

/* Return the live object, or NULL. An expired key is dropped and counted. A
 * stub counts as absent. If the value cannot be loaded or decompressed, usually
 * for lack of memory, the object is returned but is not readable. Without
 * STORE_HEAD, it may be a decoded copy (compression/compression.h). */
struct object *store_get(struct store *store, const struct store_key *key,
                         enum store_touch touch, int64_t wall_ms);

enum store_expire { EXPIRE_NONE, EXPIRE_KEEP, EXPIRE_AT };

/* A new string, concatenated from up to three parts. The parts may point into
 * the key's current object. */
struct store_write {

    struct bytes parts[3];
    uint32_t part_count;
    bool is_raw, is_text;     /* OBJECT_RAW, OBJECT_TEXT */
    enum store_expire expire; /* NONE: forget it; KEEP; AT: expire_ms */
    int64_t expire_ms;        /* > 0 for EXPIRE_AT */
};

/* Write a new version with a fresh stamp and floor, and set *out unless `out`
 * is NULL. On ERR_MEMORY nothing changes. The caller must turn an EXPIRE_AT in
 * the past into a delete. */
WARN_UNUSED int store_put(struct store *store, const struct store_key *key,
                          const struct store_write *write, int64_t wall_ms,
                          struct object **out);
/* The common case: a plain string in one part without expiry. */
WARN_UNUSED int store_put_plain(struct store *store,
                                const struct store_key *key, struct bytes value,
                                int64_t wall_ms);

/* Start an in-place change (SETRANGE, SETBIT, APPEND). *value is the old string
 * in a new version, cut or zero-padded to `size` bytes. The expiry stays and
 * OBJECT_RAW is set. store_edit_done then updates the checksum and digest. On
 * ERR_MEMORY nothing changes. */
WARN_UNUSED int store_edit(struct store *store, const struct store_key *key,
                           size_t size, int64_t wall_ms, char **value);
void store_edit_done(struct store *store, const struct store_key *key);

/* Add to a counter, keeping its expiry. A missing key counts as 0, and an
 * integer string becomes the base. The caller has checked type and overflow. */
WARN_UNUSED int store_add(struct store *store, const struct store_key *key,
                          int64_t delta, int64_t wall_ms);
/* Return true if the key was live. */
bool store_delete(struct store *store, const struct store_key *key,
                  int64_t wall_ms);
/* Set the expiry of a live key, or remove it with 0. The value keeps its stamp.

 * Return ERR_STATE if the write context protects the key's type. */
WARN_UNUSED int store_set_expiry(struct store *store,
                                 const struct store_key *key, int64_t expire_ms,
                                 int64_t wall_ms);

/* The version of a live key, or 0. */
uint64_t store_live_version(struct store *store, const struct store_key *key,
                            int64_t wall_ms);

/* What WATCH remembers. It is valid on every owner of the key; see watch.h. */
struct watch_token {
    uint64_t value; /* the version; if is_absent, the slot and its clock */
    bool is_absent;
};
struct watch_token store_watch_token(struct store *store,
                                     const struct store_key *key,
                                     int64_t wall_ms);
/* Return true if the key has changed since, or if that cannot be ruled out. */
bool store_has_changed(struct store *store, const struct store_key *key,
                       struct watch_token token, int64_t wall_ms);
/* A value that every write of the key changes. For an absent key, a flush
 * changes it too. */
uint64_t store_watch(struct store *store, const struct store_key *key,
                     int64_t wall_ms);
/* Heat from 0 (cold) to 255. */
uint32_t store_heat(struct store *store, const struct store_key *key);
/* For OBJECT FREQ and IDLETIME; see key_use.h. */
uint32_t store_frequency(struct store *store, const struct store_key *key);
int64_t store_idle_s(struct store *store, const struct store_key *key,
                     int64_t wall_ms);
/* The memory of a key: its cell and its share of the table. */
size_t store_usage(struct store *store, const struct object *object);

/* Return false if this string must not become TYPE_BYTES. That type has no
 * siblings, is kept by every owner, and never moves to the disk tier. */
bool store_may_edit_in_place(const struct store *store,
                             const struct store_key *key,
                             const struct object *object);

/* ---- many keys; unlocked unless all_locked ---- */

/* Called with the slot locked; must not change the store. */
typedef void store_visit(void *context, const struct object *object);

struct store_span {
    uint64_t cursor; /* 0: from the first slot on */
    uint32_t end;    /* the first slot that is not of it; 0: up to the last */
    const _Atomic uint64_t *skipped; /* a bitmap of slots, or NULL */
};

/* Visit about `count` keys of the database, or fewer if ten times as many
 * other entries lie between them. Always makes progress. Return the next
 * cursor, or 0 at the end. A key that exists throughout the scan is visited at
 * least once. */
uint64_t store_scan(struct store *store, uint32_t db, struct store_span span,
                    uint64_t count, bool all_locked, int64_t wall_ms,
                    store_visit *visit, void *context);
/* A random live object's key, copied into *name (its memory grows, the caller
 * frees); false if the database is empty. */
struct buf;
bool store_random(struct store *store, uint32_t db, bool all_locked,
                  int64_t wall_ms, struct buf *name);
/* Remove all keys of a database, or of all if db < 0. In a ring this raises the
 * floor of every slot. */
void store_flush(struct store *store, int32_t db, bool all_locked,
                 int64_t wall_ms);
/* Return a number above every database that has had an entry. */
uint32_t store_db_end(const struct store *store);
uint64_t store_count(const struct store *store, uint32_t db);
uint64_t store_count_all(const struct store *store); /* in all databases */
uint64_t store_count_expires(const struct store *store, uint32_t db);
void store_lock_all(struct store *store);
/* Return false, and lock nothing, if any slot is locked. */
bool store_try_lock_all(struct store *store);
void store_unlock_all(struct store *store);

/* ---- memory, time; unlocked ---- */

/* maxmemory (0: none) and its policy; takes effect at once. */
void store_limit(struct store *store, uint64_t max_bytes,
                 enum store_policy policy);
/* Evict until a command with `bytes` of arguments can run. Return ERR_MEMORY if
 * not enough can be evicted; the client then gets -OOM. Cheap when memory is
 * free. */
WARN_UNUSED int store_make_room(struct store *store, size_t bytes,
                                int64_t wall_ms);
/* Return the memory of objects, collections and tables. */
int64_t store_data_bytes(const struct store *store);
/* Return what counts against maxmemory: that, and the rest of the process. */
int64_t store_used_bytes(const struct store *store);
bool store_is_over_maxmemory(const struct store *store);
/* Report the process's resident size (0: unknown), so that memory outside the
 * store counts against maxmemory. Thread-safe. */
void store_measure(struct store *store, uint64_t rss_bytes);
/* Drop expired keys, visiting about `budget` entries from where the last call
 * stopped. Return true if many had expired and more are due, so that the caller
 * should call again soon. */
bool store_expire(struct store *store, uint32_t budget, int64_t wall_ms);
/* Return a number that grows with time. Active expiry is reporting the hash
 * fields that have expired before it. */
uint32_t store_expiry_tick(const struct store *store);
/* The same, of the last store_expire() that left out no slot. */
uint32_t store_swept_tick(const struct store *store);
/* While paused, expired keys are hidden, and removed only by writes. */
void store_pause_expiry(struct store *store, bool is_paused);
/* Start or stop keeping expired keys, for import-mode. A kept key is live,
 * except to scans. The change applies to calls with a later wall_ms, so a
 * command that is running does not see it. */
void store_keep_expired(struct store *store, bool keeps, int64_t wall_ms);
/* Return the time with which to compare an expiry: wall_ms, or 0 while expired
 * keys are kept. */
int64_t store_expiry_clock(const struct store *store, int64_t wall_ms);
/* Call about every 100 ms. Measures memory, expires keys, purges tombstones and
 * compresses cold values, each within a budget. Returns the result of
 * store_expire(). */
bool store_tick(struct store *store, uint64_t rss_bytes, uint32_t budget,
                int64_t wall_ms);
/* The same in parts: call store_step() from that thread until it returns false.
 * The next tick does or drops any steps that are left. */
bool store_begin_tick(struct store *store, uint64_t rss_bytes, uint32_t budget,
                      int64_t wall_ms);
bool store_step(struct store *store);

/* Advance the keys' idle times. Call it beside store_tick(). */
void store_age_key_use(struct store *store, int64_t now_ms, int64_t wall_ms);
/* Count every key as read now, because reads at other owners may have been
 * missed. Call it from the same thread. */
void store_forget_key_use(struct store *store);

/* Turn compression on or off. It starts off. */
void store_compress_cold(struct store *store, bool compresses);
/* Compress a few values of compression/postponed.h, on any thread that holds no
 * lock. Return true if more can be done at once. */
bool store_compress_postponed(struct store *store);

/* Per-prefix overrides. */
enum store_rule {
    STORE_RULE_LWW = 1,          /* these two override */
    STORE_RULE_SIBLINGS = 2,     /* store_keep_siblings() */
    STORE_RULE_UNCOMPRESSED = 4, /* overrides store_compress_cold() */
    /* from this bit on: how many owners keep the values; 0: all */
    STORE_RULE_COPIES_SHIFT = 8,
};
struct store_rules {
    /* Bits of enum store_rule. Any thread. */
    uint32_t (*of)(const void *self, struct bytes name);
    const void *self;
};
/* Unlocked. */
void store_set_rules(struct store *store, const struct store_rules *rules);

/* How a value can go away other than by a command. */
enum store_loss {
    LOSS_EXPIRED,
    LOSS_FIELDS,         /* some fields of a hash have expired */
    LOSS_ALL_FIELDS,     /* the last of them has */
    LOSS_EVICTED,        /* by this node's decision */
    LOSS_REPAIRED,       /* replaced by a version that this copy had missed */
    LOSS_FLOOR_REPAIRED, /* likewise by a flush; the key has no name */
};

/* When active expiry drops a slot's keys in a ring. */
enum store_pace {
    PACE_LATE,   /* once all clocks have passed their time */
    PACE_PROMPT, /* once this node's clock has; hash fields stay late */
    PACE_WAIT,   /* not now */
};

/* Which expired hash fields a ring has announced, in store_expiry_tick(). */
struct store_announced {
    uint32_t tick; /* those that expired before it */
    bool follows;  /* the rest is for another node to announce */
};

/* The first two run with the slot locked. None may call the store. */
struct store_listener {
    /* The key gets a new value or is removed, for whatever reason. */
    void (*changed)(void *self, uint64_t key_hash);
    /* May be NULL. The key's hash is not set. */
    void (*lost)(void *self, enum store_loss why, const struct store_key *key);
    void *self;
    /* All or none. The others are asked only while `is_paced` returns true. */
    bool (*is_paced)(void *self);
    enum store_pace (*pace)(void *self, uint32_t slot);
    struct store_announced (*announced)(void *self, uint32_t slot);
};
/* Call before other threads use the store. */
void store_set_listener(struct store *store,
                        const struct store_listener *listener);
void store_report_loss(const struct store *store, enum store_loss why,
                       const struct store_key *key);

struct store_stats {
    uint64_t expired, evicted; /* keys, since the last reset */
    uint64_t expired_fields;   /* of hashes, likewise */
    uint64_t object_bytes;     /* in live objects */
    uint64_t heap_bytes;       /* heap memory that objects occupy */
    uint64_t spare_bytes;      /* heap memory without objects, or not there */
    uint64_t table_bytes;      /* tables and slots */
    uint64_t used_bytes;       /* what is compared with maxmemory */
    uint64_t relocations;      /* objects moved to free memory */
};
void store_stats(const struct store *store, struct store_stats *stats);
/* How often keys have been written or removed. It only rises. Unlocked. */
uint64_t store_changes(const struct store *store);
void store_stats_reset(struct store *store);
void store_count_expired_fields(struct store *store, uint64_t count);

/* The XOR of H(key hash, version, checksum) over the slot's entries, and of its
 * floors. Equal contents give equal digests. The slot must be locked. */
uint64_t store_digest(const struct store *store, uint32_t slot);
/* Recompute the digest, counts, bounds and checksums of a locked slot, and
 * return true if they match. For tests and DEBUG. */
bool store_slot_ok(const struct store *store, uint32_t slot);
/* Check all slots and the store-wide totals. No other thread may use the store.
 */
bool store_ok(const struct store *store);

#endif
