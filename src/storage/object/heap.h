/*
 * heap.h - memory for objects: cells of closely spaced sizes in slabs.
 *
 * General allocators space their size classes 1/4 apart; most of what a cache
 * loses at 1 KiB values is lost there. Here classes are at most 1/16 apart up
 * to 1 KiB and one cell-per-slab apart above, and an object can be moved, so
 * sparse slabs can be emptied when memory is scarce.
 *
 *   chunk 2 MiB = 32 slabs of 64 KiB (huge pages where the kernel gives them)
 *   slab        = header | owner[cells] | cell | cell | ...
 *   owner[i]    = slot of the object in cell i, 0xffff: free
 *
 * The owner lets a mover find the lock under which the object is stable: an
 * owner changes only under its slot's lock. Objects above HEAP_CELL_MAX go to
 * the general allocator and are never moved.
 *
 * A *block* is a part of a collection. Blocks have slabs of their own, and no
 * owner: they are moved by following the pointers that lead to them.
 */
#ifndef STORAGE_OBJECT_HEAP_H
#define STORAGE_OBJECT_HEAP_H

#include "base/base.h"

enum {
    HEAP_SLAB_BYTES = 64 * 1024,
    HEAP_CHUNK_BYTES = 32 * HEAP_SLAB_BYTES,
    HEAP_CELL_MAX = 16360, /* four to a slab */
    HEAP_BLOCK_MUST_BYTES = 64 * 1024,
    HEAP_OWNER_FREE = 0xffff,
};

struct heap;
struct heap_slab;

/* A heap that is not shared between threads takes no locks. */
struct heap *heap_new(bool is_shared);
/* Frees all cells. The caller must release large objects first. */
void heap_free(struct heap *heap);
/* Turn locking on or off. No other thread may be using the heap. */
void heap_share(struct heap *heap, bool is_shared);

/* Bulk loading: until heap_fill_end, each of `threads` threads allocates only
 * for the slots with its remainder modulo `threads`, from a private cache of
 * cells. heap_ok does not hold in between. Call both while the heap is idle. */
void heap_fill_begin(struct heap *heap, uint32_t threads);
void heap_fill_end(struct heap *heap);

/* Allocate a cell that `slot` owns. Return NULL if memory runs out. */
WARN_UNUSED void *heap_take(struct heap *heap, size_t size, uint32_t slot);
/* `size` is the requested size, or any size that maps to the same cell. */
void heap_give(struct heap *heap, void *cell, size_t size);

/* A hint before heap_give(). It is harmless for any address. */
static inline void
heap_prefetch_slab(const void *cell)
{
    PREFETCH_WRITE((const char *)cell - (uintptr_t)cell % HEAP_SLAB_BYTES);
}

/* Return true if a cell taken for `had` bytes is also the right one for `size`
 * bytes, so that the object can be replaced in place. */
bool heap_fits(const void *cell, size_t had, size_t size);
/* The memory that an object of this size occupies. An estimate for large ones.
 */
size_t heap_cell_bytes(size_t size);

/* The pins of large objects (pins.h). heap_give() stops counting a pinned one,
 * but leaves its memory to the pin. */
struct pins *heap_pins(struct heap *heap);
/* Take a block that is offered there, as if heap_take() had returned it. */
void heap_accept(struct heap *heap, void *block);

/* Set the expected maximum size (0: none). A small heap uses fewer size
 * classes. This function and the byte counts below are thread-safe. */
void heap_set_limit(struct heap *heap, uint64_t bytes);

/* Slabs in use, plus large objects and blocks. */
uint64_t heap_taken_bytes(const struct heap *heap);
/* The large objects and blocks alone. */
uint64_t heap_large_bytes(const struct heap *heap);
/* The free cells within those slabs. */
uint64_t heap_free_cell_bytes(const struct heap *heap);
/* Unused slabs that are resident. */
uint64_t heap_idle_bytes(const struct heap *heap);
/* Unused slabs that are not resident. Using one grows the process by a slab,
 * whereas a new chunk grows it by the whole chunk. */
uint64_t heap_away_bytes(const struct heap *heap);
/* Large objects freed since the last heap_purge and not reused. They count as
 * resident, because the allocator may keep their pages for a while. */
uint64_t heap_released_bytes(const struct heap *heap);
/* Call every 100 ms. The allocator returns such pages within a second. */
void heap_age_released(struct heap *heap);
/* Return those pages to the system now. */
void heap_purge(struct heap *heap);
/* Return up to `slabs` idle slabs to the system. */
void heap_trim(struct heap *heap, uint32_t slabs);

/* Defragmentation: stop allocating from a sparse slab of the class with the
 * most free cells, so that the caller can move its objects. Return NULL if no
 * class can spare a slab. One slab drains at a time. heap_drain_end puts it
 * back into use, unless it is empty and therefore idle. */
struct heap_slab *heap_drain_begin(struct heap *heap);
void heap_drain_end(struct heap *heap, struct heap_slab *slab);
uint32_t heap_slab_cells(const struct heap_slab *slab);
/* The slot that owns a cell. Only a hint unless that slot is locked. */
uint32_t heap_slab_owner(const struct heap_slab *slab, uint32_t index);
void *heap_slab_cell(struct heap_slab *slab, uint32_t index);

/* Round a size up to what a block of that size occupies. */
size_t heap_block_bytes(const struct heap *heap, size_t size);
/* Like realloc. `had` is the size of `old`, or 0. Only a size above
 * HEAP_BLOCK_MUST_BYTES can fail; `old` is then intact. */
WARN_UNUSED void *heap_block_resize(struct heap *heap, void *old, size_t had,
                                    size_t size);
void heap_block_give(struct heap *heap, void *block, size_t size);
/* A class keeps an empty slab for its next block. Make those slabs idle. */
void heap_retire_block_slabs(struct heap *heap);

struct heap_blocks {
    uint64_t count;       /* of blocks in slabs */
    uint64_t spare_bytes; /* of the slabs that an evacuation could empty */
};
struct heap_blocks heap_count_blocks(struct heap *heap);

/* Defragmentation of blocks: stop allocating from the sparsest slabs, as many
 * as the free cells of the others can replace. The caller then offers every
 * block to heap_block_evacuate(), which returns its address, possibly a new
 * one. A block stays if there is no memory to move it to. A slab is idle once
 * its last block has left; heap_evacuate_end() puts the rest back into use, and
 * returns their bytes. The caller must serialize these three functions. */
void heap_evacuate_begin(struct heap *heap);
WARN_UNUSED void *heap_block_evacuate(struct heap *heap, void *block,
                                      size_t size);
uint64_t heap_evacuate_end(struct heap *heap);

/* Check lists, owners and byte counts. `large_bytes` is the memory of live
 * objects above HEAP_CELL_MAX. No other thread may be using the heap. */
bool heap_ok(const struct heap *heap, uint64_t large_bytes);

#endif
