/*
 * Frees a replaced map, placement or table of prefixes once every worker has
 * begun another turn, since a worker may use one until its turn ends.
 */
#include "node/inside.h"

#include "base/memory.h"

void
retired_note_turns(const struct node *node, uint64_t turns[64])
{
    uint32_t i;

    for (i = 0; i < node->worker_count; i++)
        turns[i] = atomic_load(&node->workers[i].turns);
}

/* Worker 0 itself is in nobody's command when it asks. */
bool
retired_have_turned(const struct node *node, const uint64_t turns[64])
{
    uint32_t i;

    for (i = 1; i < node->worker_count; i++) {
        if (atomic_load(&node->workers[i].turns) == turns[i]) return false;
    }
    return true;
}

static struct ring_retired *
retire(struct ring *ring)
{
    struct ring_retired *retired = mem_must_zero(sizeof(*retired));

    retired_note_turns(ring->node, retired->turns);
    retired->next = ring->retired;
    ring->retired = retired;
    return retired;
}

void
ring_retire_map(struct ring *ring, struct ring_map *map)
{
    if (map != NULL) retire(ring)->map = map;
}

void
ring_retire_placement(struct ring *ring, struct placement *placement)
{
    if (placement != NULL) retire(ring)->placement = placement;
}

void
ring_retire_prefixes(struct ring *ring, void *prefixes)
{
    struct ring_retired *retired;

    if (prefixes == NULL) return;
    retired = mem_must_zero(sizeof(*retired));
    retired->prefixes = prefixes;
    retired_note_turns(ring->node, retired->turns);
    retired->next = ring->old_prefixes;
    ring->old_prefixes = retired;
    atomic_store(&ring->has_old_prefixes, true);
}

static void
free_turned(const struct node *node, struct ring_retired **at)
{
    while (*at != NULL) {
        struct ring_retired *retired = *at;

        if (!retired_have_turned(node, retired->turns)) {
            at = &retired->next;
            continue;
        }
        *at = retired->next;
        ring_map_free(retired->map);
        mem_free(retired->prefixes);
        mem_free(retired->placement);
        mem_free(retired);
    }
}

void
ring_free_retired(struct ring *ring)
{
    free_turned(ring->node, &ring->retired);
    if (!atomic_load(&ring->has_old_prefixes)) return;
    /* The loader's thread reads the rules too, and has no turns. */
    if (atomic_load(&ring->node->shared.loading.is_on)) return;
    lock_take(&ring->lock);
    free_turned(ring->node, &ring->old_prefixes);
    atomic_store(&ring->has_old_prefixes, ring->old_prefixes != NULL);
    lock_drop(&ring->lock);
}

static void
free_retired(struct ring_retired *retired)
{
    while (retired != NULL) {
        struct ring_retired *next = retired->next;

        ring_map_free(retired->map);
        mem_free(retired->prefixes);
        mem_free(retired->placement);
        mem_free(retired);
        retired = next;
    }
}

void
retired_free_all(struct ring *ring)
{
    free_retired(ring->retired);
    free_retired(ring->old_prefixes);
}
