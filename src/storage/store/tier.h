/*
 * tier.h - the store's side of the disk tier (persist/disk_tier.h).
 *
 * No slot lock may be held when calling the functions declared here.
 */
#ifndef STORAGE_STORE_TIER_H
#define STORAGE_STORE_TIER_H

#include "storage/store/store.h"

#include <stdatomic.h>

struct cold_reads;
struct found;

enum { TIER_SEGMENTS = 128 * 1024 }; /* 8 TB of full ones */

/* Callbacks from the store into the disk tier. */
struct store_tier {
    /* Drop the entry's value from memory, since the log has it. Return false if
     * it must stay. The slot is locked. */
    bool (*spill)(struct store *store, struct found *found);
    /* Read the value back; it may be compressed. Return NULL if it is damaged
     * or memory runs out. The slot is locked. */
    struct object *(*load)(struct store *store, struct found *found);
    /* Move some headers to the mapped heap. Return false if none moved. Only
     * the evictor's lock is held. */
    bool (*page_out)(struct store *store, int64_t wall_ms);
    /* Read up to `size` bytes of the log. Return the number read. */
    size_t (*read)(struct store *store, uint64_t place, char *out, size_t size);
    void (*free)(struct store_tier *tier);
    struct cold_reads *_Atomic reads; /* persist/cold_reads.h; owned */
    /* The bytes of values on disk, by segment number modulo the array's length.
     * A collection counts where it starts. They only guide compaction. */
    _Atomic uint32_t segment_bytes[TIER_SEGMENTS];
};

/* `tier` may be NULL. */
static inline void
tier_count_value(struct store_tier *tier, uint64_t place, int64_t bytes)
{
    if (tier == NULL || bytes == 0) return;
    atomic_fetch_add_explicit(
        &tier->segment_bytes[(place >> 32) % TIER_SEGMENTS], (uint32_t)bytes,
        memory_order_relaxed);
}

/* Move values to disk until memory is within its limit or no more can move.
 * Never evicts a key. */
void store_tier_room(struct store *store, int64_t wall_ms);
/* Values that could not move to disk now can. End the pause after a failed
 * search, during which keys would be evicted or writes refused. Thread-safe. */
void store_tier_retry(struct store *store);
/* Return true if `bytes` of new objects would force values to disk. */
bool store_tier_lacks(const struct store *store, uint64_t bytes);

/* Return true while a collection is being logged in the background, so that it
 * can leave memory. */
bool store_tier_is_busy(const struct store *store);
/* Return true if writers must wait for that, since nothing else can leave. */
bool store_tier_is_behind(const struct store *store);
/* Return true if the last search found too few values to move, although most
 * keys in memory still have theirs. Small values never move. */
bool store_tier_is_exhausted(const struct store *store);

/* While the disk is full, writes that add data are refused. Thread-safe. */
void store_set_disk_full(struct store *store, bool is_full);
bool store_is_disk_full(const struct store *store);
/* Evict keys that take about `bytes` of the log, as maxmemory-policy and the
 * eviction hooks allow. Return the bytes evicted. */
uint64_t store_evict_from_disk(struct store *store, uint64_t bytes,
                               int64_t wall_ms);

/* Keys whose value is on disk or with other owners. */
uint64_t store_external_count(const struct store *store);
/* Of those, the keys whose value is with other owners. */
uint64_t store_stub_count(const struct store *store);
/* Of those, the keys whose header is in the mapped heap. */
uint64_t store_paged_count(const struct store *store);
/* Bytes of the log that hold values which are not in memory. */
uint64_t store_disk_bytes(const struct store *store);
/* Totals since startup: values read from disk, and values found damaged. */
uint64_t store_fetched(const struct store *store);
uint64_t store_unreadable(const struct store *store);
/* Count a failed read, and remember its key unless the list is full. */
void store_note_unreadable(struct store *store, struct store_key key);
enum { UNREADABLE_KEYS_MAX = 128 };
/* Empty that list into `out`, and return its length. The keys have no names. */
uint32_t store_take_unreadable(struct store *store,
                               struct store_key out[UNREADABLE_KEYS_MAX]);

#endif
