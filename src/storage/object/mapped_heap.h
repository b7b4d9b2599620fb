/*
 * mapped_heap.h - an allocator for small objects in a memory-mapped file.
 *
 * The disk tier keeps the headers of values on disk here once they take too
 * much memory. The kernel may write the file out page by page.
 *
 * The file holds only objects, so allocating and freeing never touch a page
 * that is out. Freed cells are reused last in, first out, because the last
 * one's page is probably resident. The file never shrinks.
 */
#ifndef STORAGE_OBJECT_MAPPED_HEAP_H
#define STORAGE_OBJECT_MAPPED_HEAP_H

#include "base/base.h"

enum {
    /* Up to this size, cells are as large as those of heap.h, so heap_fits()
     * applies to them too. */
    MAPPED_HEAP_CELL_MAX = 256,
    MAPPED_HEAP_GROWTH = 2 * 1024 * 1024,
};

#define MAPPED_HEAP_MAX (UINT64_C(1) << 40) /* usable bytes */

struct mapped_heap_memory {
    char *first; /* start of the mapping */
    /* Make the next MAPPED_HEAP_GROWTH bytes usable. False: the disk is full.
     */
    bool (*grow)(void *self);
    void *self;
};

struct mapped_heap;

struct mapped_heap *mapped_heap_new(const struct mapped_heap_memory *memory);
/* Accepts NULL. Does not unmap the memory. */
void mapped_heap_free(struct mapped_heap *heap);

/* Return an 8-byte aligned cell, or NULL if `bytes` is too large or the file
 * cannot grow. This and the following functions are thread-safe. */
void *mapped_heap_take(struct mapped_heap *heap, size_t bytes);
/* `bytes` is the size that was requested. */
void mapped_heap_give(struct mapped_heap *heap, void *cell, size_t bytes);
/* Return true if the cell belongs to this heap, which may be NULL. */
bool mapped_heap_has(const struct mapped_heap *heap, const void *cell);
/* An upper bound on the cell's size, computed without reading the cell. */
size_t mapped_heap_reach(const struct mapped_heap *heap, const void *cell);

#endif
