/*
 * heap_state.h - the heap's data structures, for the files that implement it.
 */
#ifndef STORAGE_OBJECT_HEAP_STATE_H
#define STORAGE_OBJECT_HEAP_STATE_H

#include "base/lock.h"
#include "storage/object/heap.h"
#include "storage/object/pins.h"

enum {
    SLAB_HEADER = 64,
    CHUNK_SLABS = 32,
    CLASS_SMALL = 64, /* classes up to 1 KiB */
    CELLS_MOST_ABOVE = 62,
    CELLS_LEAST_ABOVE = 4,
    CLASS_COUNT = CLASS_SMALL + CELLS_MOST_ABOVE - CELLS_LEAST_ABOVE + 1,
    ALL_CLASSES = 2 * CLASS_COUNT, /* those of objects, then those of blocks */
    COARSE_BELOW = 64 * 1024 * 1024,   /* limit: a fourth of the classes */
    COARSEST_BELOW = 24 * 1024 * 1024, /* an eighth */
    BLOCKS_COARSE_BELOW = 128 * 1024 * 1024, /* of bytes taken */
    BLOCKS_COARSEST_BELOW = 8 * 1024 * 1024,
    DRAIN_LOOK = 32,         /* slabs looked at for the sparsest */
    IDLE_KEEP = CHUNK_SLABS, /* idle slabs kept when a chunk could go */
    LARGE_CLASSES = 4 * 64,  /* four for each power of two */
    FILL_LEVELS = 64,        /* into which an evacuation sorts slabs */
    STOCK_CELLS = 64,        /* taken at once, at most ... */
    STOCK_PART = 4,          /* ... and that part of a slab */
};

struct free_cell {
    struct free_cell *next;
};

struct heap_slab {
    struct heap_slab *next, *prev; /* in a ring of its class, or NULL */
    struct free_cell *free;
    uint32_t cell_bytes;
    uint16_t cells; /* that fit */
    uint16_t fresh; /* cells never used yet: the last `fresh` ones */
    uint16_t used;  /* live cells */
    uint16_t index; /* in its chunk */
    uint32_t chunk_at;
    bool is_draining;
    uint32_t class_at;
    _Atomic uint16_t *owner;
    char *first; /* cell 0 */
};

static_assert(sizeof(struct heap_slab) <= SLAB_HEADER, "slab header");

struct class_state {
    alignas(64) struct lock lock;
    struct heap_slab *open;      /* ring of slabs with free cells */
    struct heap_slab *evacuated; /* ring of draining slabs of blocks */
    uint64_t slabs, used;        /* draining ones included */
    uint32_t cell_bytes;
    uint32_t cells_per_slab;
};

/* Address space for chunks; see heap_chunks.c. */
struct region {
    char *base; /* owned */
    size_t bytes;
    int64_t away_slabs;
};

struct chunk {
    char *base;         /* HEAP_CHUNK_BYTES, aligned to as much */
    uint32_t idle_mask; /* bit i: slab i belongs to no class */
    uint32_t away_mask; /* of those: trimmed, not resident */
    uint32_t region;
    bool is_present; /* otherwise it has no slabs and takes no memory */
};

/* Cells that one of the threads which fill the heap has taken in advance. */
struct stock {
    alignas(64) struct free_cell *cells[CLASS_COUNT];
};

struct heap {
    struct class_state classes[ALL_CLASSES];
    alignas(64) struct lock lock; /* chunks */
    struct region *regions;
    struct chunk *chunks; /* of all regions */
    uint64_t *has_idle;   /* a bit for each chunk whose idle_mask is not 0 */
    uint32_t region_count;
    size_t chunk_count;
    size_t chunk_hint;  /* no chunk below this has an idle slab */
    size_t absent_hint; /* all chunks below this are present */
    _Atomic uint64_t taken_bytes, idle_bytes, away_bytes, free_cell_bytes;
    _Atomic uint64_t released_bytes;    /* the sum of `released` */
    uint64_t released[LARGE_CLASSES];   /* bytes; under the chunk lock */
    _Atomic uint64_t large_bytes;       /* part of taken_bytes */
    _Atomic uint64_t large_block_bytes; /* part of large_bytes */
    _Atomic uint32_t coarse; /* class indices are taken with these bits set */
    bool is_shared;
    struct stock *stocks; /* owned; NULL: nobody fills it */
    uint32_t stock_count;
    struct pins pins;
};

static inline void
heap_enter(const struct heap *heap, struct lock *lock)
{
    if (heap->is_shared) lock_take(lock);
}

static inline void
heap_leave(const struct heap *heap, struct lock *lock)
{
    if (heap->is_shared) lock_drop(lock);
}

static inline void
heap_tally(const struct heap *heap, _Atomic uint64_t *counter, uint64_t delta)
{
    if (heap->is_shared) {
        atomic_fetch_add_explicit(counter, delta, memory_order_relaxed);
    } else {
        atomic_store_explicit(
            counter,
            atomic_load_explicit(counter, memory_order_relaxed) + delta,
            memory_order_relaxed);
    }
}

/* The length of `has_idle` for so many chunks. */
static inline size_t
chunk_words(size_t chunks)
{
    return (chunks + 63) / 64;
}

/* Take an idle slab. Without memory, return NULL or, if required, abort. */
struct heap_slab *heap_chunks_take(struct heap *heap, bool is_required);
/* Make an empty slab idle. It must belong to no class. */
void heap_chunks_give(struct heap *heap, struct heap_slab *slab);
void heap_chunks_free(struct heap *heap);

#endif
