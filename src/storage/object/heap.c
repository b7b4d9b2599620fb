/*
 * Classes.   size <= 256: steps of 8     (0 .. 31)
 *            size <= 512: steps of 16   (32 .. 47)
 *            size <= 1024: steps of 32  (48 .. 63)
 *            above: as many cells as fit a slab, 62 .. 4 (64 .. 122)
 *
 * Every class in use holds a slab at least, 8 MiB in all: in a heap that may
 * not grow to several times that, groups of classes share their largest one.
 *
 * Blocks have a second set of classes. A growing leaf passes through all of
 * them, so a small heap uses only four or eight for each power of two.
 *
 * A slab is in one of four places: in its class's ring of slabs with free
 * cells, nowhere (full), draining, or idle in its chunk's mask.
 *
 * Locks: one per class for its slabs; one for chunks. A class lock may be
 * held when the chunk lock is taken, never the other way round.
 */
#include "storage/object/heap_state.h"

#include "base/memory.h"

#include <string.h>

/* Let AddressSanitizer see the use of a freed block. */
#if defined(__SANITIZE_ADDRESS__)
#define WITH_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define WITH_ASAN 1
#endif
#endif
#ifdef WITH_ASAN
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(start, size) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(start, size) ((void)0)
#endif

static inline uint32_t
class_of(size_t size)
{
    uint32_t bytes = (uint32_t)size;

    if (bytes <= 256) return bytes == 0 ? 0 : (bytes - 1) >> 3;
    if (bytes <= 512) return 32 + ((bytes - 257) >> 4);
    if (bytes <= 1024) return 48 + ((bytes - 513) >> 5);
    {
        /* two bytes of owner per cell; offsets rounded to 8 */
        uint32_t cells =
            (HEAP_SLAB_BYTES - SLAB_HEADER - 8) / (((bytes + 7) & ~7u) + 2);

        if (cells > CELLS_MOST_ABOVE) cells = CELLS_MOST_ABOVE;
        return CLASS_SMALL + CELLS_MOST_ABOVE - cells;
    }
}

static uint32_t
class_cell_bytes(uint32_t class_at)
{
    uint32_t cells;

    if (class_at < 32) return (class_at + 1) * 8 < 16 ? 16 : (class_at + 1) * 8;
    if (class_at < 48) return 256 + (class_at - 31) * 16;
    if (class_at < 64) return 512 + (class_at - 47) * 32;
    cells = CLASS_SMALL + CELLS_MOST_ABOVE - class_at;
    return (((HEAP_SLAB_BYTES - SLAB_HEADER - 8) / cells) - 2) & ~7u;
}

static uint32_t
class_cells(uint32_t cell_bytes)
{
    uint32_t cells = (HEAP_SLAB_BYTES - SLAB_HEADER) / (cell_bytes + 2);

    while (SLAB_HEADER + ((cells * 2 + 7) & ~7u) + cells * cell_bytes >
           HEAP_SLAB_BYTES) {
        cells--;
    }
    return cells;
}

struct heap *
heap_new(bool is_shared)
{
    struct heap *heap = mem_try_aligned(sizeof(*heap), 64);
    uint32_t i;

    if (heap == NULL) return NULL;
    memset(heap, 0, sizeof(*heap));
    heap->is_shared = is_shared;
    for (i = 0; i < ALL_CLASSES; i++) {
        heap->classes[i].cell_bytes = class_cell_bytes(i % CLASS_COUNT);
        heap->classes[i].cells_per_slab =
            class_cells(heap->classes[i].cell_bytes);
    }
    return heap;
}

void
heap_free(struct heap *heap)
{
    if (heap == NULL) return;
    mem_free(heap->stocks);
    heap_chunks_free(heap);
    mem_free(heap);
}

static void
slab_give(struct heap *heap, struct heap_slab *slab)
{
    ASAN_UNPOISON_MEMORY_REGION(slab, HEAP_SLAB_BYTES);
    heap_chunks_give(heap, slab);
}

static void
ring_add(struct heap_slab **ring, struct heap_slab *slab)
{
    if (*ring == NULL) {
        slab->next = slab->prev = slab;
        *ring = slab;
        return;
    }
    slab->next = *ring;
    slab->prev = (*ring)->prev;
    slab->prev->next = slab;
    slab->next->prev = slab;
}

static void
ring_remove(struct heap_slab **ring, struct heap_slab *slab)
{
    ASSERT(slab->next != NULL && slab->prev != NULL);
    if (slab->next == slab) {
        *ring = NULL;
    } else {
        slab->prev->next = slab->next;
        slab->next->prev = slab->prev;
        if (*ring == slab) *ring = slab->next;
    }
    slab->next = slab->prev = NULL;
}

/* Take an empty slab, which is in no ring, from its class. */
static void
slab_uncount(struct heap *heap, const struct heap_slab *slab)
{
    heap->classes[slab->class_at].slabs--;
    heap_tally(heap, &heap->free_cell_bytes,
               -((uint64_t)slab->cells * slab->cell_bytes));
}

static void
slab_set_up(struct heap_slab *slab, uint32_t class_at,
            const struct class_state *class)
{
    uint32_t cells = class->cells_per_slab, i;

    slab->class_at = class_at;
    slab->cell_bytes = class->cell_bytes;
    slab->cells = slab->fresh = (uint16_t)cells;
    slab->owner = (_Atomic uint16_t *)(void *)((char *)slab + SLAB_HEADER);
    slab->first =
        (char *)slab + HEAP_SLAB_BYTES - (size_t)cells * class->cell_bytes;
    slab->first -= (uintptr_t)slab->first & 7;
    for (i = 0; i < cells; i++) {
        atomic_store_explicit(&slab->owner[i], HEAP_OWNER_FREE,
                              memory_order_relaxed);
    }
}

static inline uint32_t
cell_index(const struct heap_slab *slab, const void *cell)
{
    return (uint32_t)((const char *)cell - slab->first) / slab->cell_bytes;
}

/* The class's lock is held; the caller counts it as taken. */
static inline void *
cell_take(struct heap *heap, uint32_t class_at, uint32_t owner,
          bool is_required)
{
    struct class_state *class = &heap->classes[class_at];
    struct heap_slab *slab = class->open;
    void *cell;

    if (UNLIKELY(slab == NULL)) {
        slab = heap_chunks_take(heap, is_required);
        if (slab == NULL) return NULL;
        slab_set_up(slab, class_at, class);
        class->slabs++;
        ring_add(&class->open, slab);
        heap_tally(heap, &heap->free_cell_bytes,
                   (uint64_t)slab->cells * slab->cell_bytes);
    }
    if (slab->free != NULL) {
        cell = slab->free;
        slab->free = slab->free->next;
        PREFETCH_WRITE(slab->free); /* evicted cells are cold */
    } else {
        cell = slab->first +
               (size_t)(slab->cells - slab->fresh) * slab->cell_bytes;
        slab->fresh--;
    }
    slab->used++;
    class->used++;
    if (slab->used == slab->cells) ring_remove(&class->open, slab);
    atomic_store_explicit(&slab->owner[cell_index(slab, cell)], (uint16_t)owner,
                          memory_order_relaxed);
    return cell;
}

static struct heap_slab *
slab_of(const void *cell)
{
    return (struct heap_slab *)((uintptr_t)cell &
                                ~(uintptr_t)(HEAP_SLAB_BYTES - 1));
}

/* ---- filling ---- */

void
heap_fill_begin(struct heap *heap, uint32_t threads)
{
    struct stock *stocks = mem_try_aligned(threads * sizeof(*stocks), 64);

    if (stocks == NULL) return; /* slower */
    memset(stocks, 0, threads * sizeof(*stocks));
    heap->stock_count = threads;
    heap->stocks = stocks;
}

void
heap_fill_end(struct heap *heap)
{
    struct stock *stocks = heap->stocks;
    uint32_t i, k;

    heap->stocks = NULL;
    for (i = 0; stocks != NULL && i < heap->stock_count; i++) {
        for (k = 0; k < CLASS_COUNT; k++) {
            while (stocks[i].cells[k] != NULL) {
                struct free_cell *cell = stocks[i].cells[k];

                stocks[i].cells[k] = cell->next;
                heap_give(heap, cell, heap->classes[k].cell_bytes);
            }
        }
    }
    mem_free(stocks);
}

static void
stock_up(struct heap *heap, uint32_t class_at, struct free_cell **end)
{
    struct class_state *class = &heap->classes[class_at];
    uint32_t most = class->cells_per_slab / STOCK_PART, count = 0;

    if (most > STOCK_CELLS) most = STOCK_CELLS;
    heap_enter(heap, &class->lock);
    while (count < most) {
        struct free_cell *cell =
            cell_take(heap, class_at, HEAP_OWNER_FREE, false);

        if (cell == NULL) break;
        cell->next = NULL;
        *end = cell;
        end = &cell->next;
        count++;
    }
    heap_tally(heap, &heap->free_cell_bytes,
               -(uint64_t)count * class->cell_bytes);
    heap_leave(heap, &class->lock);
}

static void *
stock_take(struct heap *heap, uint32_t class_at, uint32_t slot)
{
    struct stock *stock = &heap->stocks[slot % heap->stock_count];
    struct free_cell *cell = stock->cells[class_at];
    struct heap_slab *slab;

    if (cell == NULL) stock_up(heap, class_at, &stock->cells[class_at]);
    cell = stock->cells[class_at];
    if (cell == NULL) return NULL;
    stock->cells[class_at] = cell->next;
    slab = slab_of(cell);
    atomic_store_explicit(&slab->owner[cell_index(slab, cell)], (uint16_t)slot,
                          memory_order_relaxed);
    return cell;
}

/* ---- taking and giving ---- */

/* Account for a large block. The allocator serves a request from released pages
 * of the same size class first, so those stop counting as released. */
static void
count_large(struct heap *heap, uint64_t bytes, bool is_taken)
{
    uint64_t power = 63 - (uint64_t)__builtin_clzll(bytes);
    uint64_t *released =
        &heap->released[power * 4 + (bytes >> (power - 2) & 3)];
    uint64_t delta;

    heap_enter(heap, &heap->lock);
    delta = is_taken ? -min_u64(bytes, *released) : bytes;
    *released += delta;
    heap_tally(heap, &heap->released_bytes, delta);
    heap_tally(heap, &heap->taken_bytes, is_taken ? bytes : -bytes);
    heap_tally(heap, &heap->large_bytes, is_taken ? bytes : -bytes);
    heap_leave(heap, &heap->lock);
}

static inline void *
class_take(struct heap *heap, uint32_t class_at, uint32_t owner,
           bool is_required)
{
    struct class_state *class = &heap->classes[class_at];
    void *cell;

    heap_enter(heap, &class->lock);
    cell = cell_take(heap, class_at, owner, is_required);
    if (cell != NULL)
        heap_tally(heap, &heap->free_cell_bytes, -(uint64_t) class->cell_bytes);
    heap_leave(heap, &class->lock);
    return cell;
}

void *
heap_take(struct heap *heap, size_t size, uint32_t slot)
{
    void *cell;
    uint32_t class_at;

    ASSERT(size > 0);
    if (UNLIKELY(size > HEAP_CELL_MAX)) {
        cell = mem_try(size);
        if (cell != NULL) count_large(heap, mem_room(cell), true);
        return cell;
    }
    class_at = class_of(size) |
               atomic_load_explicit(&heap->coarse, memory_order_relaxed);
    if (UNLIKELY(class_at >= CLASS_COUNT)) class_at = CLASS_COUNT - 1;
    if (UNLIKELY(heap->stocks != NULL)) return stock_take(heap, class_at, slot);
    return class_take(heap, class_at, slot, false);
}

struct pins *
heap_pins(struct heap *heap)
{
    return &heap->pins;
}

void
heap_accept(struct heap *heap, void *block)
{
    pins_accept(&heap->pins, block);
    count_large(heap, mem_room(block), true);
}

static NOINLINE void
give_large(struct heap *heap, void *cell)
{
    uint64_t bytes = mem_room(cell);

    if (pins_adopt(&heap->pins, cell)) {
        heap_tally(heap, &heap->taken_bytes, -bytes);
        heap_tally(heap, &heap->large_bytes, -bytes);
        return;
    }
    count_large(heap, bytes, false);
    mem_free(cell);
}

void
heap_give(struct heap *heap, void *cell, size_t size)
{
    struct heap_slab *slab;
    struct class_state *class;
    struct free_cell *entry = cell;
    bool is_idle = false;

    if (UNLIKELY(size > HEAP_CELL_MAX)) {
        give_large(heap, cell);
        return;
    }
    slab = slab_of(cell);
    class = &heap->classes[slab->class_at];
    heap_enter(heap, &class->lock);
    ASSERT(slab->used > 0);
    atomic_store_explicit(&slab->owner[cell_index(slab, cell)], HEAP_OWNER_FREE,
                          memory_order_relaxed);
    entry->next = slab->free;
    slab->free = entry;
    if (slab->used == slab->cells && !slab->is_draining)
        ring_add(&class->open, slab);
    slab->used--;
    class->used--;
    heap_tally(heap, &heap->free_cell_bytes, slab->cell_bytes);
    if (slab->used == 0 && !slab->is_draining && class->open != NULL &&
        class->open->next != class->open) { /* never the class's last */
        ring_remove(&class->open, slab);
        slab_uncount(heap, slab);
        is_idle = true;
    } else if (slab->used == 0 && slab->is_draining && slab->next != NULL) {
        ring_remove(&class->evacuated, slab);
        slab_uncount(heap, slab);
        is_idle = true;
    }
    heap_leave(heap, &class->lock);
    if (is_idle) slab_give(heap, slab);
}

bool
heap_fits(const void *cell, size_t had, size_t size)
{
    size_t room;

    if (LIKELY(had <= HEAP_CELL_MAX || size <= HEAP_CELL_MAX)) {
        return had <= HEAP_CELL_MAX && size <= HEAP_CELL_MAX &&
               class_of(had) == class_of(size);
    }
    room = mem_room(cell); /* not what any allocator promises: what it gave */
    return size <= room && room - size <= room / 4;
}

size_t
heap_cell_bytes(size_t size)
{
    if (size > HEAP_CELL_MAX) return mem_good_size(size);
    return class_cell_bytes(class_of(size));
}

void
heap_set_limit(struct heap *heap, uint64_t bytes)
{
    uint32_t coarse = 0;

    if (bytes > 0 && bytes < COARSE_BELOW) coarse = 3;
    if (bytes > 0 && bytes < COARSEST_BELOW) coarse = 7;
    atomic_store_explicit(&heap->coarse, coarse, memory_order_relaxed);
}

uint64_t
heap_taken_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->taken_bytes, memory_order_relaxed);
}

uint64_t
heap_large_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->large_bytes, memory_order_relaxed);
}

uint64_t
heap_free_cell_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->free_cell_bytes, memory_order_relaxed);
}

uint64_t
heap_idle_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->idle_bytes, memory_order_relaxed);
}

uint64_t
heap_away_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->away_bytes, memory_order_relaxed);
}

uint64_t
heap_released_bytes(const struct heap *heap)
{
    return atomic_load_explicit(&heap->released_bytes, memory_order_relaxed);
}

/* Stop counting one part in `parts` of the released bytes. */
static void
reduce_released(struct heap *heap, uint32_t parts)
{
    uint64_t total = 0;
    uint32_t i;

    if (heap_released_bytes(heap) == 0) return;
    heap_enter(heap, &heap->lock);
    for (i = 0; i < LARGE_CLASSES; i++) {
        heap->released[i] -= heap->released[i] / parts;
        total += heap->released[i];
    }
    atomic_store_explicit(&heap->released_bytes, total, memory_order_relaxed);
    heap_leave(heap, &heap->lock);
}

void
heap_age_released(struct heap *heap)
{
    reduce_released(heap, 8);
}

void
heap_purge(struct heap *heap)
{
    reduce_released(heap, 1);
    mem_purge();
}

/* Bytes of a class's free cells if it could lose a slab: they must fill more
 * than one, or the class be empty (its last slab stays with it otherwise). */
static uint64_t
loose_bytes(const struct class_state *class)
{
    uint64_t cells = class->slabs * class->cells_per_slab - class->used;

    if (class->used > 0 && cells <= class->cells_per_slab) return 0;
    return cells * class->cell_bytes;
}

static struct class_state *
loosest_class(struct heap *heap)
{
    struct class_state *best = NULL;
    uint64_t best_bytes = 0;
    uint32_t i;

    for (i = 0; i < CLASS_COUNT; i++) {
        struct class_state *class = &heap->classes[i];
        uint64_t bytes;

        heap_enter(heap, &class->lock);
        bytes = loose_bytes(class);
        heap_leave(heap, &class->lock);
        if (bytes > best_bytes) {
            best = class;
            best_bytes = bytes;
        }
    }
    return best;
}

struct heap_slab *
heap_drain_begin(struct heap *heap)
{
    struct class_state *class = loosest_class(heap);
    struct heap_slab *best = NULL, *slab;
    uint32_t looked = 0;

    if (class == NULL) return NULL;
    heap_enter(heap, &class->lock);
    slab = class->open;
    while (slab != NULL && looked < DRAIN_LOOK) {
        if (best == NULL || slab->used < best->used) best = slab;
        slab = slab->next;
        looked++;
        if (slab == class->open) break;
    }
    if (best != NULL) {
        class->open = slab != NULL ? slab : class->open; /* look on there */
        ring_remove(&class->open, best);
        best->is_draining = true;
    }
    heap_leave(heap, &class->lock);
    return best;
}

void
heap_drain_end(struct heap *heap, struct heap_slab *slab)
{
    struct class_state *class = &heap->classes[slab->class_at];
    bool is_idle;

    heap_enter(heap, &class->lock);
    slab->is_draining = false;
    is_idle = slab->used == 0;
    if (is_idle) {
        slab_uncount(heap, slab);
    } else if (slab->used < slab->cells) {
        ring_add(&class->open, slab);
    }
    heap_leave(heap, &class->lock);
    if (is_idle) slab_give(heap, slab);
}

uint32_t
heap_slab_cells(const struct heap_slab *slab)
{
    return slab->cells;
}

uint32_t
heap_slab_owner(const struct heap_slab *slab, uint32_t index)
{
    ASSERT(index < slab->cells);
    return atomic_load_explicit(&slab->owner[index], memory_order_relaxed);
}

void *
heap_slab_cell(struct heap_slab *slab, uint32_t index)
{
    return slab->first + (size_t)index * slab->cell_bytes;
}

void
heap_share(struct heap *heap, bool is_shared)
{
    heap->is_shared = is_shared;
}

/* ---- blocks ---- */

static inline uint32_t
block_class_of(const struct heap *heap, size_t size)
{
    enum { CLASS_256 = 31, CLASS_2048 = 94, CLASS_4096 = 110, CELLS_0 = 126 };
    uint64_t taken = heap_taken_bytes(heap);
    uint32_t at = class_of(size);
    uint32_t step = taken < BLOCKS_COARSEST_BELOW ? 4
                    : taken < BLOCKS_COARSE_BELOW ? 2
                                                  : 1;

    if (at < CLASS_SMALL) {
        at |= (at <= CLASS_256 ? 2 * step : step) - 1;
    } else {
        /* round the cells of a slab down to a multiple of the step */
        if (at <= CLASS_2048) step *= 2;
        if (at > CLASS_4096) step = (step + 1) / 2;
        at += (CELLS_0 - at) & (step - 1);
    }
    return CLASS_COUNT + at;
}

size_t
heap_block_bytes(const struct heap *heap, size_t size)
{
    if (size > HEAP_CELL_MAX) return mem_good_size(size);
    return heap->classes[block_class_of(heap, size)].cell_bytes;
}

static void
count_large_block(struct heap *heap, uint64_t bytes, bool is_taken)
{
    count_large(heap, bytes, is_taken);
    heap_tally(heap, &heap->large_block_bytes, is_taken ? bytes : -bytes);
}

static void *
resize_large_block(struct heap *heap, void *old, size_t size)
{
    uint64_t had = old != NULL ? mem_room(old) : 0;
    void *block = size <= HEAP_BLOCK_MUST_BYTES ? mem_must_array(old, 1, size)
                                                : mem_try_resize(old, size);

    if (block == NULL) return NULL;
    if (had > 0) count_large_block(heap, had, false);
    count_large_block(heap, mem_room(block), true);
    return block;
}

void *
heap_block_resize(struct heap *heap, void *old, size_t had, size_t size)
{
    void *block;

    if (LIKELY(size <= HEAP_CELL_MAX)) {
        block = class_take(heap, block_class_of(heap, size), 0, true);
        ASAN_UNPOISON_MEMORY_REGION(block, size);
    } else if (had > HEAP_CELL_MAX) {
        return resize_large_block(heap, old, size);
    } else {
        block = resize_large_block(heap, NULL, size);
    }
    if (block != NULL && old != NULL) {
        memcpy(block, old, min_u64(had, size));
        heap_block_give(heap, old, had);
    }
    return block;
}

void
heap_block_give(struct heap *heap, void *block, size_t size)
{
    if (UNLIKELY(size > HEAP_CELL_MAX)) {
        heap_tally(heap, &heap->large_block_bytes, -(uint64_t)mem_room(block));
    } else {
        ASAN_POISON_MEMORY_REGION((struct free_cell *)block + 1,
                                  size - sizeof(struct free_cell));
    }
    heap_give(heap, block, size);
}

/* The class's lock is held. */
static void
evacuate_slab(struct heap *heap, struct class_state *class,
              struct heap_slab *slab)
{
    ring_remove(&class->open, slab);
    if (slab->used == 0) {
        slab_uncount(heap, slab);
        slab_give(heap, slab);
    } else {
        ring_add(&class->evacuated, slab);
        slab->is_draining = true;
    }
}

void
heap_retire_block_slabs(struct heap *heap)
{
    uint32_t i;

    for (i = CLASS_COUNT; i < ALL_CLASSES; i++) {
        struct class_state *class = &heap->classes[i];

        heap_enter(heap, &class->lock);
        if (class->open != NULL && class->open->used == 0)
            evacuate_slab(heap, class, class->open);
        heap_leave(heap, &class->lock);
    }
}

/* The slabs that a class could do without. It keeps a free cell, or its next
 * block would take a slab again. */
static uint64_t
spare_slabs(const struct class_state *class)
{
    uint64_t cells = class->slabs * class->cells_per_slab - class->used;

    return cells > 0 ? (cells - 1) / class->cells_per_slab : 0;
}

struct heap_blocks
heap_count_blocks(struct heap *heap)
{
    struct heap_blocks blocks = {0};
    uint32_t i;

    for (i = CLASS_COUNT; i < ALL_CLASSES; i++) {
        struct class_state *class = &heap->classes[i];

        heap_enter(heap, &class->lock);
        blocks.count += class->used;
        blocks.spare_bytes += spare_slabs(class) * HEAP_SLAB_BYTES;
        heap_leave(heap, &class->lock);
    }
    return blocks;
}

static uint32_t
fill_level(const struct heap_slab *slab)
{
    return (uint32_t)slab->used * FILL_LEVELS / slab->cells;
}

/* Mark the `wanted` sparsest slabs, found by a counting sort. */
static void
evacuate_class(struct heap *heap, struct class_state *class, uint64_t wanted)
{
    uint64_t counts[FILL_LEVELS] = {0}, open = 0;
    struct heap_slab *slab = class->open;
    uint32_t level;

    do {
        counts[fill_level(slab)]++;
        open++;
        slab = slab->next;
    } while (slab != class->open);
    for (level = 0; level < FILL_LEVELS; level++) {
        counts[level] = min_u64(counts[level], wanted);
        wanted -= counts[level];
    }
    for (; open > 0; open--) {
        struct heap_slab *next = slab->next;

        if (counts[fill_level(slab)] > 0) {
            counts[fill_level(slab)]--;
            evacuate_slab(heap, class, slab);
        }
        slab = next;
    }
}

void
heap_evacuate_begin(struct heap *heap)
{
    uint32_t i;

    for (i = CLASS_COUNT; i < ALL_CLASSES; i++) {
        struct class_state *class = &heap->classes[i];

        heap_enter(heap, &class->lock);
        if (spare_slabs(class) > 0)
            evacuate_class(heap, class, spare_slabs(class));
        heap_leave(heap, &class->lock);
    }
}

uint64_t
heap_evacuate_end(struct heap *heap)
{
    uint64_t bytes = 0;
    uint32_t i;

    for (i = CLASS_COUNT; i < ALL_CLASSES; i++) {
        struct class_state *class = &heap->classes[i];

        heap_enter(heap, &class->lock);
        while (class->evacuated != NULL) {
            struct heap_slab *slab = class->evacuated;

            ring_remove(&class->evacuated, slab);
            ring_add(&class->open, slab);
            slab->is_draining = false;
            bytes += HEAP_SLAB_BYTES;
        }
        heap_leave(heap, &class->lock);
    }
    return bytes;
}

void *
heap_block_evacuate(struct heap *heap, void *block, size_t size)
{
    void *moved;

    if (size > HEAP_CELL_MAX || LIKELY(!slab_of(block)->is_draining))
        return block;
    moved = class_take(heap, slab_of(block)->class_at, 0, false);
    if (moved == NULL) return block;
    ASAN_UNPOISON_MEMORY_REGION(moved, size);
    memcpy(moved, block, size);
    heap_block_give(heap, block, size);
    return moved;
}
