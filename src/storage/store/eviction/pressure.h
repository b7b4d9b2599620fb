/*
 * pressure.h - memory pressure in a ring, where only a slot's primary evicts.
 * No slot lock may be held during these calls, unless noted.
 */
#ifndef STORAGE_STORE_EVICTION_PRESSURE_H
#define STORAGE_STORE_EVICTION_PRESSURE_H

#include "storage/store/store.h"

struct store_pressure {
    uint64_t max_bytes;
    uint64_t evicted_bytes; /* for this node's own needs, since the last call */
    uint64_t short_bytes;   /* still needed, and left to the other primaries */
};

/* Make room for the copies that have arrived, and report the pressure. */
struct store_pressure store_relieve(struct store *store, int64_t wall_ms);
/* While eviction is deferred, store_make_room evicts nothing and admits writes
 * up to an eighth above maxmemory; the caller must have short_bytes evicted.
 * The store defers by itself when its own slots have no candidates. */
void store_defer_eviction(struct store *store, bool is_deferred);
/* Return true if a write that adds data should wait: the store is beyond that
 * eighth, and admits writes there only for 2 s, in which the others evict. */
bool store_awaits_evictions(const struct store *store);
/* Say whether other primaries match this node's evictions. If so, it evicts in
 * small steps while it is below maxmemory, and awaits theirs in between. */
void store_share_eviction(struct store *store, bool is_shared);
/* Return true if copies have taken this node an eighth above maxmemory or have
 * filled its disk tier, and no key can be evicted or moved to disk. */
bool store_is_overfull(const struct store *store);

/*
 * As store_limit, but a ring node that must evict starts from what it uses, and
 * descends with each store_step_limit. A node covers a shortage from the keys
 * that it leads, before the other primaries' evictions arrive. So a sudden
 * shortage would be evicted several times over. Neither call locks a slot.
 */
void store_approach_limit(struct store *store, uint64_t max_bytes,
                          enum store_policy policy);
void store_step_limit(struct store *store);

/* Return true if an object of `bytes` can be added without any eviction. If
 * not, the writes to an evicting cache keep that space free from now on. A slot
 * may be locked. */
bool store_ask_spare_room(struct store *store, size_t bytes);

/* As store_make_room(), for a command that holds its slots: evict nothing. */
bool store_has_room(const struct store *store, size_t bytes);

/* Count the slot's keys, except those that rules protect. It must be locked. */
uint32_t store_slot_candidates(const struct store *store, uint32_t slot);

/* Record on a follower that a key was used at another owner, so that its rank
 * outlasts a failover. The slot must be locked. */
void store_warm_copy(struct store *store, uint32_t slot, uint64_t hash);
/* The same for a read, which also ends the key's idle time. */
void store_note_copy_read(struct store *store, uint32_t slot, uint64_t hash);

/* Added to the slot in store_order.read if the key was absent. */
enum { STORE_READ_MISSED = 1 << 14 };

/* A client's read has not found the key. If another node evicts from the slot,
 * it is told, and calls store_note_miss(). The slot must be locked for both. */
void store_miss(struct store *store, const struct store_key *key);
void store_note_miss(struct store *store, uint32_t slot, uint64_t hash);

#endif
