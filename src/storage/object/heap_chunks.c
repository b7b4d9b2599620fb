/*
 * Supply the heap's classes with slabs, and return unused memory to the system.
 *
 *   region  | chunk | chunk | absent | chunk | absent | absent |
 *   chunk   | slab | idle | slab | away | ...                      2 MiB
 *
 * Linux allows a process 65,530 mappings by default, and a range with its own
 * huge-page advice is a mapping. So only whole regions get advice, and each
 * region adds an eighth to the heap: a terabyte needs about a hundred. A region
 * is address space, and stays until the heap is freed. Only the chunks that are
 * present take memory.
 *
 * The kernel would fill trimmed (away) slabs again to make a huge page, so a
 * region that has any is advised against that. Its huge pages stay. New chunks
 * still get them, because a chunk is added only when no slab is idle or away.
 */
#include "storage/object/heap_state.h"

#include "base/memory.h"

#include <string.h>

enum {
    REGION_SHARE = 8,         /* of the heap so far */
    REGION_CHUNKS_LEAST = 16, /* a smaller heap doubles */
};

/* ---- regions ---- */

static void *
resize_array(void *old, size_t bytes, bool is_required)
{
    return is_required ? mem_must_array(old, 1, bytes)
                       : mem_try_resize(old, bytes);
}

/* Make space in the heap's arrays for a region of `count` chunks. */
static bool
reserve_entries(struct heap *heap, size_t count, bool is_required)
{
    size_t total = heap->chunk_count + count;
    size_t had = chunk_words(heap->chunk_count), words = chunk_words(total);
    void *more =
        resize_array(heap->chunks, total * sizeof(struct chunk), is_required);

    if (more == NULL) return false;
    heap->chunks = more;
    more = resize_array(heap->has_idle, words * sizeof(uint64_t), is_required);
    if (more == NULL) return false;
    heap->has_idle = more;
    memset(heap->has_idle + had, 0, (words - had) * sizeof(uint64_t));
    more = resize_array(heap->regions,
                        (heap->region_count + 1) * sizeof(struct region),
                        is_required);
    if (more == NULL) return false;
    heap->regions = more;
    return true;
}

static bool
region_add(struct heap *heap, size_t count, bool is_required)
{
    size_t bytes = count * HEAP_CHUNK_BYTES;
    char *base;

    if (!reserve_entries(heap, count, is_required)) return false;
    base = is_required ? mem_must_region(bytes) : mem_try_region(bytes);
    if (base == NULL) return false;
    /* The allocator may have had resident pages there. */
    if (count > 1)
        mem_forget_pages(base + HEAP_CHUNK_BYTES, bytes - HEAP_CHUNK_BYTES);
    for (size_t i = 0; i < count; i++) {
        heap->chunks[heap->chunk_count++] = (struct chunk){
            .base = base + i * HEAP_CHUNK_BYTES, .region = heap->region_count};
    }
    heap->regions[heap->region_count++] = (struct region){base, bytes, 0};
    return true;
}

/* Under a limit on address space or overcommit, a smaller region may fit. */
static bool
grow(struct heap *heap, bool is_required)
{
    size_t count = max_u64(heap->chunk_count / REGION_SHARE,
                           min_u64(heap->chunk_count, REGION_CHUNKS_LEAST));

    for (; count > 1; count /= 2) {
        if (region_add(heap, count, false)) return true;
    }
    return region_add(heap, 1, is_required);
}

static void
count_away(struct heap *heap, const struct chunk *chunk, int64_t slabs)
{
    struct region *region = &heap->regions[chunk->region];
    bool was_whole = region->away_slabs == 0;

    region->away_slabs += slabs;
    heap_tally(heap, &heap->away_bytes, (uint64_t)slabs * HEAP_SLAB_BYTES);
    if (was_whole != (region->away_slabs == 0))
        mem_fill_pages(region->base, region->bytes, !was_whole);
}

/* ---- chunks ---- */

static void
set_idle_mask(struct heap *heap, size_t at, uint32_t mask)
{
    uint64_t bit = UINT64_C(1) << at % 64;

    heap->chunks[at].idle_mask = mask;
    heap->has_idle[at / 64] &= ~bit;
    if (mask == 0) return;
    heap->has_idle[at / 64] |= bit;
    if (at < heap->chunk_hint) heap->chunk_hint = at;
}

/* Return the first chunk from `at` on with an idle slab, or chunk_count. */
static size_t
next_with_idle(const struct heap *heap, size_t at)
{
    for (; at < heap->chunk_count; at = (at | 63) + 1) {
        uint64_t word = heap->has_idle[at / 64] >> at % 64;

        if (word != 0) return at + (size_t)__builtin_ctzll(word);
    }
    return heap->chunk_count;
}

static bool
chunk_add(struct heap *heap, bool is_required)
{
    while (heap->absent_hint < heap->chunk_count &&
           heap->chunks[heap->absent_hint].is_present)
        heap->absent_hint++;
    if (heap->absent_hint == heap->chunk_count && !grow(heap, is_required))
        return false;
    heap->chunks[heap->absent_hint].is_present = true;
    set_idle_mask(heap, heap->absent_hint, UINT32_MAX);
    mem_count_region(HEAP_CHUNK_BYTES);
    /* a huge page is resident as a whole with the first touch */
    heap_tally(heap, &heap->idle_bytes, HEAP_CHUNK_BYTES);
    return true;
}

static void
chunk_drop(struct heap *heap, size_t at)
{
    struct chunk *chunk = &heap->chunks[at];
    int64_t away = __builtin_popcount(chunk->away_mask);

    mem_forget_pages(chunk->base, HEAP_CHUNK_BYTES);
    mem_count_region(-HEAP_CHUNK_BYTES);
    heap_tally(heap, &heap->idle_bytes,
               (uint64_t)(away - CHUNK_SLABS) * HEAP_SLAB_BYTES);
    count_away(heap, chunk, -away);
    set_idle_mask(heap, at, 0);
    chunk->away_mask = 0;
    chunk->is_present = false;
    if (at < heap->absent_hint) heap->absent_hint = at;
}

void
heap_chunks_free(struct heap *heap)
{
    for (size_t at = 0; at < heap->chunk_count; at++) {
        if (heap->chunks[at].is_present) mem_count_region(-HEAP_CHUNK_BYTES);
    }
    for (uint32_t i = 0; i < heap->region_count; i++)
        mem_free_region(heap->regions[i].base);
    mem_free(heap->regions);
    mem_free(heap->has_idle);
    mem_free(heap->chunks);
}

/* ---- slabs ---- */

static struct heap_slab *
take_from(struct heap *heap, size_t at)
{
    struct chunk *chunk = &heap->chunks[at];
    uint32_t index = (uint32_t)__builtin_ctz(chunk->idle_mask);
    struct heap_slab *slab =
        (void *)(chunk->base + (size_t)index * HEAP_SLAB_BYTES);

    set_idle_mask(heap, at, chunk->idle_mask & ~(1u << index));
    *slab =
        (struct heap_slab){.index = (uint16_t)index, .chunk_at = (uint32_t)at};
    if (chunk->away_mask & 1u << index) {
        chunk->away_mask &= ~(1u << index);
        count_away(heap, chunk, -1);
    } else {
        heap_tally(heap, &heap->idle_bytes, -(uint64_t)HEAP_SLAB_BYTES);
    }
    heap_tally(heap, &heap->taken_bytes, HEAP_SLAB_BYTES);
    return slab;
}

/* The lowest chunk comes first, so that high ones can empty. */
struct heap_slab *
heap_chunks_take(struct heap *heap, bool is_required)
{
    struct heap_slab *slab = NULL;

    heap_enter(heap, &heap->lock);
    heap->chunk_hint = next_with_idle(heap, heap->chunk_hint);
    if (heap->chunk_hint < heap->chunk_count || chunk_add(heap, is_required))
        slab = take_from(heap, heap->chunk_hint);
    heap_leave(heap, &heap->lock);
    return slab;
}

void
heap_chunks_give(struct heap *heap, struct heap_slab *slab)
{
    char *base = (char *)slab - (size_t)slab->index * HEAP_SLAB_BYTES;
    size_t at = slab->chunk_at;

    heap_enter(heap, &heap->lock);
    ASSERT(at < heap->chunk_count && heap->chunks[at].base == base);
    set_idle_mask(heap, at, heap->chunks[at].idle_mask | 1u << slab->index);
    heap_tally(heap, &heap->taken_bytes, -(uint64_t)HEAP_SLAB_BYTES);
    heap_tally(heap, &heap->idle_bytes, HEAP_SLAB_BYTES);
    if (heap->chunks[at].idle_mask == UINT32_MAX &&
        atomic_load_explicit(&heap->idle_bytes, memory_order_relaxed) >=
            (uint64_t)(CHUNK_SLABS + IDLE_KEEP) * HEAP_SLAB_BYTES)
        chunk_drop(heap, at);
    heap_leave(heap, &heap->lock);
}

void
heap_trim(struct heap *heap, uint32_t slabs)
{
    heap_enter(heap, &heap->lock);
    for (size_t at = next_with_idle(heap, heap->chunk_hint);
         at < heap->chunk_count && slabs > 0 && heap->idle_bytes > 0;
         at = next_with_idle(heap, at + 1)) {
        struct chunk *chunk = &heap->chunks[at];
        uint32_t resident = chunk->idle_mask & ~chunk->away_mask;

        for (; resident != 0 && slabs > 0; slabs--) {
            uint32_t index = (uint32_t)__builtin_ctz(resident);

            count_away(heap, chunk, 1);
            mem_forget_pages(chunk->base + (size_t)index * HEAP_SLAB_BYTES,
                             HEAP_SLAB_BYTES);
            resident &= ~(1u << index);
            chunk->away_mask |= 1u << index;
            heap_tally(heap, &heap->idle_bytes, -(uint64_t)HEAP_SLAB_BYTES);
        }
    }
    heap_leave(heap, &heap->lock);
}
