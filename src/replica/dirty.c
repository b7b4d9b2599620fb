/*
 * Each target has two bitmaps. `marked` is what the target may lack, and
 * `fresh` is what was marked since the last comparison began.
 *
 *   mark    fresh = 1, then marked = 1
 *   begin   fresh = 0, then the comparison takes its digest
 *   end     if fresh == 0: marked = 0; then, if fresh == 1: marked = 1
 *
 * A mark that arrives between the two steps of `end` is either seen by the
 * second check, or finds marked == 0 and sets it itself.
 */
#include "replica/dirty.h"

#include "base/memory.h"
#include "replica/replica.h"

/* Exceeds the clock skew plus the 3 s that stamps run ahead after a restart. */
enum { CLOCKS_APART_MS = 5000 };

struct dirty {
    _Atomic uint32_t count;  /* bits set in `marked` */
    _Atomic uint64_t *fresh; /* bitmaps of slot_count bits */
    _Atomic uint64_t *marked;
};

void
dirty_free(struct dirty *dirty)
{
    if (dirty == NULL) return;
    mem_free(dirty->marked);
    mem_free(dirty->fresh);
    mem_free(dirty);
}

static struct dirty *
dirty_of(struct replica *replica, uint32_t target)
{
    struct dirty *dirty = atomic_load(&replica->dirty[target]), *seen = NULL;
    size_t bytes = (replica->slot_count + 63) / 64 * sizeof(uint64_t);

    if (dirty != NULL) return dirty;
    dirty = mem_must_zero(sizeof(*dirty));
    dirty->fresh = mem_must_zero(bytes);
    dirty->marked = mem_must_zero(bytes);
    if (!atomic_compare_exchange_strong(&replica->dirty[target], &seen,
                                        dirty)) {
        dirty_free(dirty); /* another thread was first */
        return seen;
    }
    return dirty;
}

static void
set_mark(struct replica *replica, struct dirty *dirty, uint32_t slot)
{
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (atomic_fetch_or(&dirty->marked[slot / 64], bit) & bit) return;
    atomic_fetch_add(&dirty->count, 1);
    atomic_fetch_add(&replica->dirty_slots, 1);
}

static void
take_mark(struct replica *replica, struct dirty *dirty, uint32_t slot)
{
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (!(atomic_fetch_and(&dirty->marked[slot / 64], ~bit) & bit)) return;
    atomic_fetch_sub(&replica->dirty_slots, 1);
    atomic_fetch_sub(&dirty->count, 1);
}

void
replica_mark_dirty(struct replica *replica, uint32_t target, uint32_t slot)
{
    struct dirty *dirty;

    ASSERT(target < RING_NUMBERS);
    ASSERT(slot < replica->slot_count);
    dirty = dirty_of(replica, target);
    atomic_fetch_or(&dirty->fresh[slot / 64], UINT64_C(1) << slot % 64);
    set_mark(replica, dirty, slot);
    /* nothing can be done about it before the target is there again, and then
     * the keeper looks anyway */
    if (!(replica_health(replica, target) & PEER_REACHABLE)) return;
    atomic_fetch_add_explicit(&replica->wanted, 1, memory_order_relaxed);
}

bool
replica_is_dirty(const struct replica *replica, uint32_t target, uint32_t slot)
{
    const struct dirty *dirty = atomic_load(&replica->dirty[target]);

    ASSERT(slot < replica->slot_count);
    return dirty != NULL &&
           (atomic_load(&dirty->marked[slot / 64]) >> slot % 64 & 1) != 0;
}

void
replica_mark_others_dirty(struct replica *replica, uint32_t slot)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] != replica->self)
            replica_mark_dirty(replica, list->owners[i], slot);
    }
}

void
replica_spread(struct replica *replica, uint32_t slot,
               const struct record *record)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t writer = stamp_node(record->stamp);
    int64_t began_ms = atomic_load(&replica->began_ms[writer]);
    bool is_of_one =
        record->siblings.size == 0 &&
        (record->kind != RECORD_VALUE || !record_is_counter(record));

    if (is_of_one && ring_list_owns(list, writer) && began_ms != 0 &&
        began_ms + CLOCKS_APART_MS < stamp_wall_ms(record->stamp))
        return;
    replica_mark_others_dirty(replica, slot);
}

uint32_t
replica_dirty_count(const struct replica *replica, uint32_t target)
{
    const struct dirty *dirty = atomic_load(&replica->dirty[target]);

    return dirty != NULL ? atomic_load(&dirty->count) : 0;
}

void
dirty_begin(struct replica *replica, uint32_t target, uint32_t slot)
{
    struct dirty *dirty = atomic_load(&replica->dirty[target]);

    if (dirty == NULL) return;
    atomic_fetch_and(&dirty->fresh[slot / 64], ~(UINT64_C(1) << slot % 64));
}

void
dirty_end(struct replica *replica, uint32_t target, uint32_t slot)
{
    struct dirty *dirty = atomic_load(&replica->dirty[target]);
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (dirty == NULL) return;
    if (atomic_load(&dirty->fresh[slot / 64]) & bit) return;
    take_mark(replica, dirty, slot);
    if (atomic_load(&dirty->fresh[slot / 64]) & bit) {
        set_mark(replica, dirty, slot);
    }
}

void
dirty_drop(struct replica *replica, uint32_t target, uint32_t slot)
{
    struct dirty *dirty = atomic_load(&replica->dirty[target]);

    if (dirty != NULL) take_mark(replica, dirty, slot);
}
