/*
 * room.h - how much more the store may take under maxmemory. Inline, because
 * every write asks.
 *
 * used     = other (resident, neither heap nor tables; see overhead.h)
 *            + heap slabs, large objects and large blocks + tables
 * resident = used + idle slabs; grows by whole chunks (huge pages)
 *            + large objects released, as long as the allocator keeps pages
 * aim      = what used may be: maxmemory less some room for clients' buffers
 */
#ifndef STORAGE_STORE_EVICTION_ROOM_H
#define STORAGE_STORE_EVICTION_ROOM_H

#include "storage/store/collections/collection_defrag.h"
#include "storage/store/compression/postponed.h"
#include "storage/store/eviction/measure.h"

enum {
    RESERVE_MOST = 4 * 1024 * 1024,
    RESERVE_SHARE = 64, /* at most this part of maxmemory */
    BUFFERS_MOST = 8 * 1024 * 1024,
    BUFFERS_SHARE = 64,       /* at most this part of maxmemory */
    STEP_BYTES = 1024 * 1024, /* a call that freed so much has done its part */
    OVERSHOOT_SHARE = 8, /* of maxmemory, while waiting for peers to evict */
    MINOR_SHARE = 2,     /* of maxmemory: see is_data_minor */
    REUSE_FROM = 16 * HEAP_CHUNK_BYTES, /* least maxmemory: see has_reusable */
};

/* What may be used: clients' buffers grow before anything can go for them, and
 * before a tick has seen it. */
static inline int64_t
aim_bytes(uint64_t max_bytes)
{
    return (int64_t)(max_bytes -
                     min_u64(max_bytes / BUFFERS_SHARE, BUFFERS_MOST));
}

static inline int64_t
reserve_bytes(uint64_t max_bytes)
{
    uint64_t share = max_bytes / RESERVE_SHARE;

    return (int64_t)(share < RESERVE_MOST ? share : RESERVE_MOST);
}

struct room {
    bool is_enough; /* a command may start */
    bool has_slabs; /* whole slabs (and large objects) fit, too */
    bool can_purge; /* pages of released objects are worth a call */
    bool must_trim; /* idle slabs are in the way of a large object */
    uint64_t lacks; /* bytes, at least, even if free cells became slabs */
};

/* By how much the heap's slabs may still grow the process, given that it may
 * grow by `headroom`. */
static inline int64_t
growth(const struct store *store, int64_t headroom)
{
    int64_t away = (int64_t)heap_away_bytes(store->heap);

    if (headroom <= away) return headroom;
    return away + (headroom - away) / HEAP_CHUNK_BYTES * HEAP_CHUNK_BYTES;
}

/*
 * Large values are evicted slightly early, so that new ones reuse their pages.
 * Otherwise every page would be returned to the kernel and faulted in again.
 * A few of them are not worth that space. `free_bytes` includes the released
 * pages.
 */
static inline bool
has_reusable(const struct store *store, uint64_t max_bytes, int64_t free_bytes,
             size_t bytes)
{
    return max_bytes < REUSE_FROM ||
           heap_large_bytes(store->heap) < REUSE_FROM / 4 ||
           free_bytes >=
               HEAP_CHUNK_BYTES + reserve_bytes(max_bytes) + (int64_t)bytes;
}

/* As if an object of `added` bytes had been stored. */
static inline struct room
look_beyond(const struct store *store, uint64_t max_bytes, size_t bytes,
            size_t added)
{
    int64_t reserve = reserve_bytes(max_bytes);
    int64_t idle = (int64_t)heap_idle_bytes(store->heap);
    int64_t released = (int64_t)heap_released_bytes(store->heap);
    int64_t headroom = aim_bytes(max_bytes) + collection_defrag_credit(store) +
                       (int64_t)postponed_bytes(store) - used_bytes(store) -
                       idle - released -
                       (added > HEAP_CELL_MAX ? (int64_t)added : 0);
    int64_t slack =
        idle + growth(store, headroom) - (added > 0 ? HEAP_SLAB_BYTES : 0);
    int64_t cells = (int64_t)heap_free_cell_bytes(store->heap);
    /* A large write uses the reserve too. It may well replace as much as it
     * adds, and the next command restores the reserve if not. */
    int64_t lacks =
        (int64_t)max_u64((uint64_t)reserve, bytes) - slack - cells - released;
    bool is_large = bytes > HEAP_CELL_MAX;
    struct room room;

    room.must_trim = is_large && headroom < (int64_t)bytes && idle > 0;
    room.has_slabs = slack >= reserve / 2 && !room.must_trim &&
                     (!is_large || headroom >= (int64_t)bytes);
    room.can_purge = !room.has_slabs && released >= reserve / 2 && released > 0;
    if (is_large &&
        !has_reusable(store, max_bytes, headroom + idle + released, bytes))
        room.has_slabs = false;
    room.is_enough = room.has_slabs && lacks <= 0;
    room.lacks = lacks > 0 ? (uint64_t)lacks : 0;
    return room;
}

/* Only writes evict for hot values; see store_ask_spare_room. */
static inline struct room
look_at_room(const struct store *store, uint64_t max_bytes, size_t bytes)
{
    return look_beyond(store, max_bytes, bytes,
                       store->compression.hot_share == HOT_SHARE_KEPT &&
                               bytes > 0
                           ? store->compression.wanted_bytes
                           : 0);
}

/* A cheaper test than look_at_room(), for a store that is far from full. */
static inline bool
has_ample_room(const struct store *store, uint64_t max_bytes, size_t bytes)
{
    enum { MARGIN = BUFFERS_MOST + RESERVE_MOST + 2 * HEAP_CHUNK_BYTES };

    return (uint64_t)used_bytes(store) + heap_idle_bytes(store->heap) +
               heap_released_bytes(store->heap) + bytes + MARGIN <
           max_bytes;
}

static inline bool
fits_overshoot(const struct store *store, uint64_t max_bytes, size_t bytes)
{
    return (uint64_t)used_bytes(store) + bytes <=
           max_bytes + max_bytes / OVERSHOOT_SHARE;
}

/*
 * Return true if a shortage is not worth any key. The buffers of a replica set
 * can fill memory for a moment. A key whose value is on disk frees about 60
 * bytes, so evicting for them would remove nearly all keys.
 */
static inline bool
is_data_minor(const struct store *store)
{
    uint64_t max_bytes = atomic_load(&store->evictor.max_bytes);

    return store->tier != NULL && atomic_load(&store->order) != NULL &&
           data_bytes(store) < (int64_t)(max_bytes / MINOR_SHARE);
}

#endif
