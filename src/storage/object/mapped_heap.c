/*
 *   | run of 24 B cells | run of 48 B cells | run of 48 B cells | not used yet
 *
 * One run of each size is being filled. Free cells are remembered beside, in
 * memory.
 */
#include "storage/object/mapped_heap.h"

#include "base/lock.h"
#include "base/memory.h"

enum {
    UNIT = 8,
    SIZES = MAPPED_HEAP_CELL_MAX / UNIT + 1, /* 0 is not used */
    RUN_BYTES = 64 * 1024,
    PATIENCE = 4096, /* cells refused before the disk is asked again */
};

static_assert(MAPPED_HEAP_GROWTH % RUN_BYTES == 0,
              "a run is usable as a whole");

struct size {
    char *at, *end; /* what is left of its run */
    char **free;    /* owned */
    size_t free_count, free_room;
};

struct mapped_heap {
    struct mapped_heap_memory memory;
    struct lock lock;
    uint64_t used, usable;  /* bytes */
    uint32_t refused;       /* since the file could not grow; 0: it could */
    _Atomic uint64_t limit; /* usable, for who has no lock */
    struct size sizes[SIZES];
};

struct mapped_heap *
mapped_heap_new(const struct mapped_heap_memory *memory)
{
    struct mapped_heap *heap = mem_must_zero(sizeof(*heap));

    heap->memory = *memory;
    return heap;
}

void
mapped_heap_free(struct mapped_heap *heap)
{
    uint32_t i;

    if (heap == NULL) return;
    for (i = 0; i < SIZES; i++)
        mem_free(heap->sizes[i].free);
    mem_free(heap);
}

/* The lock is held. */
static bool
begin_run(struct mapped_heap *heap, struct size *size)
{
    if (heap->used + RUN_BYTES > MAPPED_HEAP_MAX) return false;
    if (heap->used == heap->usable) {
        if (heap->refused > 0 && heap->refused++ < PATIENCE) return false;
        heap->refused = heap->memory.grow(heap->memory.self) ? 0 : 1;
        if (heap->refused > 0) return false;
        heap->usable += MAPPED_HEAP_GROWTH;
        atomic_store_explicit(&heap->limit, heap->usable, memory_order_relaxed);
    }
    size->at = heap->memory.first + heap->used;
    size->end = size->at + RUN_BYTES;
    heap->used += RUN_BYTES;
    return true;
}

void *
mapped_heap_take(struct mapped_heap *heap, size_t bytes)
{
    size_t units = (bytes + UNIT - 1) / UNIT;
    struct size *size;
    char *cell = NULL;

    if (bytes > MAPPED_HEAP_CELL_MAX) return NULL;
    size = &heap->sizes[units];
    lock_take(&heap->lock);
    if (size->free_count > 0) {
        cell = size->free[--size->free_count];
    } else if ((size_t)(size->end - size->at) >= units * UNIT ||
               begin_run(heap, size)) {
        cell = size->at;
        size->at += units * UNIT;
    }
    lock_drop(&heap->lock);
    return cell;
}

/* The lock is held. */
static bool
has_room(struct size *size)
{
    size_t room = size->free_room * 2 + 64;
    char **more;

    if (size->free_count < size->free_room) return true;
    more = mem_try_resize(size->free, room * sizeof(*more));
    if (more == NULL) return false;
    size->free = more;
    size->free_room = room;
    return true;
}

void
mapped_heap_give(struct mapped_heap *heap, void *cell, size_t bytes)
{
    struct size *size = &heap->sizes[(bytes + UNIT - 1) / UNIT];

    lock_take(&heap->lock);
    if (has_room(size)) /* else it is not used again */
        size->free[size->free_count++] = cell;
    lock_drop(&heap->lock);
}

bool
mapped_heap_has(const struct mapped_heap *heap, const void *cell)
{
    return heap != NULL &&
           (uintptr_t)cell - (uintptr_t)heap->memory.first <
               atomic_load_explicit(&heap->limit, memory_order_relaxed);
}

size_t
mapped_heap_reach(const struct mapped_heap *heap, const void *cell)
{
    size_t from = (size_t)((const char *)cell - heap->memory.first);

    return min_u64(MAPPED_HEAP_CELL_MAX, RUN_BYTES - from % RUN_BYTES);
}
