/*
 * The structural check of the heap, for tests and DEBUG.
 */
#include "storage/object/heap_state.h"

static bool
slab_ok(const struct heap_slab *slab, uint32_t index, uint64_t *ring)
{
    const struct free_cell *cell;
    uint32_t owned = 0, listed = 0, i;

    if (slab->index != index || slab->class_at >= ALL_CLASSES) return false;
    for (i = 0; i < slab->cells; i++)
        owned += heap_slab_owner(slab, i) != HEAP_OWNER_FREE;
    for (cell = slab->free; cell != NULL; cell = cell->next) {
        if (listed++ == slab->cells) return false; /* a loop */
    }
    if (slab->next != NULL) {
        (*ring)++;
        if (slab->next->prev != slab || slab->prev->next != slab) return false;
    }
    return owned == slab->used && listed + slab->fresh + owned == slab->cells &&
           (slab->next != NULL) == (slab->is_draining
                                        ? slab->class_at >= CLASS_COUNT
                                        : slab->used < slab->cells);
}

struct census {
    uint64_t slabs[ALL_CLASSES], used[ALL_CLASSES], in_rings;
    uint64_t taken, idle, away, free_cell;
};

static bool
chunk_ok(const struct chunk *chunk, size_t at, struct census *census)
{
    uint32_t i;

    if (chunk->away_mask & ~chunk->idle_mask) return false;
    census->away += (uint64_t)__builtin_popcount(chunk->away_mask);
    census->idle +=
        (uint64_t)__builtin_popcount(chunk->idle_mask & ~chunk->away_mask);
    for (i = 0; i < CHUNK_SLABS; i++) {
        const struct heap_slab *slab =
            (const void *)(chunk->base + (size_t)i * HEAP_SLAB_BYTES);

        if (chunk->idle_mask & 1u << i) continue;
        if (slab->chunk_at != at || !slab_ok(slab, i, &census->in_rings))
            return false;
        census->taken++;
        census->slabs[slab->class_at]++;
        census->used[slab->class_at] += slab->used;
        census->free_cell +=
            (uint64_t)(slab->cells - slab->used) * slab->cell_bytes;
    }
    return true;
}

/* Add the ring's slabs to *count, which must not exceed `most`. */
static bool
ring_ok(const struct heap_slab *first, uint32_t class_at, bool is_draining,
        uint64_t most, uint64_t *count)
{
    const struct heap_slab *slab = first;

    while (slab != NULL) {
        if (slab->class_at != class_at || slab->is_draining != is_draining ||
            ++*count > most)
            return false;
        slab = slab->next != first ? slab->next : NULL;
    }
    return true;
}

static bool
classes_ok(const struct heap *heap, const struct census *census)
{
    uint64_t in_rings = 0;
    uint32_t i;

    for (i = 0; i < ALL_CLASSES; i++) {
        const struct class_state *class = &heap->classes[i];

        if (class->slabs != census->slabs[i] || class->used != census->used[i])
            return false;
        if (!ring_ok(class->open, i, false, census->in_rings, &in_rings) ||
            !ring_ok(class->evacuated, i, true, census->in_rings, &in_rings))
            return false;
    }
    return in_rings == census->in_rings;
}

bool
heap_ok(const struct heap *heap, uint64_t large_bytes)
{
    struct census census = {0};
    uint64_t away = 0;
    size_t at;

    for (at = 0; at < heap->chunk_count; at++) {
        const struct chunk *chunk = &heap->chunks[at];

        if ((heap->has_idle[at / 64] >> at % 64 & 1) != (chunk->idle_mask != 0))
            return false;
        if (!chunk->is_present) {
            if (chunk->idle_mask != 0 || at < heap->absent_hint) return false;
            continue;
        }
        if (at < heap->chunk_hint && chunk->idle_mask != 0) return false;
        if (!chunk_ok(chunk, at, &census)) return false;
    }
    for (uint32_t i = 0; i < heap->region_count; i++)
        away += (uint64_t)heap->regions[i].away_slabs;
    return classes_ok(heap, &census) && away == census.away &&
           heap_taken_bytes(heap) == census.taken * HEAP_SLAB_BYTES +
                                         large_bytes +
                                         heap->large_block_bytes &&
           heap_idle_bytes(heap) == census.idle * HEAP_SLAB_BYTES &&
           heap_away_bytes(heap) == census.away * HEAP_SLAB_BYTES &&
           heap_free_cell_bytes(heap) == census.free_cell;
}
