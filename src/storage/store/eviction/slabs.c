#include "storage/store/eviction/slabs.h"

#include "storage/store/compression/plain.h"
#include "storage/store/detached.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"

enum {
    FREE_SHARE = 32, /* of the heap may be free cells, and this much more: */
    FREE_BYTES = 1024 * 1024,
};

/* Moves the object in a cell elsewhere, or frees it if it was flushed; its slot
 * is locked. */
static bool
move_object(struct store *store, struct slot *slot, uint32_t slot_at,
            struct object *object)
{
    uint64_t hash = lookup_object_hash(store, object);
    struct table *table = slot_table_of(slot, hash);
    uint32_t tag = hash_tag(hash, table->depth);
    struct place place = table_find_object(table, tag, object);
    size_t bytes = object_bytes(object);
    void *cell;

    if (place.bucket == NULL) {
        bool is_freed = detached_free_object(store, slot_at, object, hash);

        ASSERT(is_freed);
        return false;
    }
    cell = heap_take(store->heap, bytes, slot_at);
    if (cell == NULL) return false;
    memcpy(cell, object, bytes);
    place_set_object(place, cell);
    heap_give(store->heap, object, bytes);
    return true;
}

bool
slabs_empty_one(struct store *store)
{
    uint64_t before = heap_taken_bytes(store->heap);
    struct heap_slab *slab = heap_drain_begin(store->heap);
    uint32_t cells, i;

    if (slab == NULL) return false;
    cells = heap_slab_cells(slab);
    for (i = 0; i < cells; i++) {
        uint32_t at = heap_slab_owner(slab, i);

        if (at == HEAP_OWNER_FREE) continue;
        if (!store_visit_slot(store, at)) break;
        /* it may have gone, even to another slot, before the lock was ours */
        if (heap_slab_owner(slab, i) == at &&
            move_object(store, &store->slots[at], at,
                        heap_slab_cell(slab, i))) {
            atomic_fetch_add_explicit(&store->relocations, 1,
                                      memory_order_relaxed);
        }
        store_unlock(store, at);
    }
    heap_drain_end(store->heap, slab);
    return heap_taken_bytes(store->heap) < before;
}

void
slabs_gather(struct store *store, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes; done += HEAP_SLAB_BYTES) {
        if (heap_free_cell_bytes(store->heap) <=
                FREE_BYTES + heap_taken_bytes(store->heap) / FREE_SHARE ||
            !slabs_empty_one(store))
            break;
    }
}

/* A growing heap has up to one idle chunk, and a full one has its reserve.
 * Returning those would only break up huge pages. */
void
slabs_return_saved(struct store *store)
{
    enum { IDLE_TICKS = 30, TICK_SLABS = 64 };
    uint64_t idle = heap_idle_bytes(store->heap);
    uint64_t kept = heap_away_bytes(store->heap) > 0 ? 2 * HEAP_SLAB_BYTES
                                                     : HEAP_CHUNK_BYTES;
    uint64_t max_bytes = store->evictor.goal_bytes;

    if (idle <= kept || store->compression.saved_bytes <= 0 ||
        (max_bytes > 0 && plain_used_bytes(store) > max_bytes / 8 * 7)) {
        store->compression.idle_ticks = 0;
    } else if (++store->compression.idle_ticks > IDLE_TICKS) {
        heap_trim(store->heap, TICK_SLABS);
    }
}
