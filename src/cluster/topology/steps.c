#include "cluster/topology/steps.h"

/* The owner with the highest rank gives way to the pending one. A slot that
 * changes several owners thus stays in as many racks and data centres. */
static uint32_t
leaving_rank(const struct layout *layout, uint32_t owner, uint32_t pending)
{
    const struct layout_member *old = layout_find(layout, owner);
    const struct layout_member *next = layout_find(layout, pending);

    if (old == NULL || next == NULL || old->dc != next->dc) return 0;
    return old->rack == next->rack ? 2 : 1;
}

/* Return true if all target owners but one are live owners already. */
static bool
lacks_only_one(const struct ring_list *list, const struct ring_list *target,
               const bool *is_down)
{
    uint32_t live = 0;

    for (uint32_t i = 0; i < target->count; i++)
        live += ring_list_owns(list, target->owners[i]) &&
                (is_down == NULL || !is_down[target->owners[i]]);
    return live + 1 == target->count && 2 * live > target->count;
}

/* An owner that is down goes first, and then one of the rack with the most
 * owners. One that is being replaced keeps its successor's place, because the
 * other node of its rack would have to hold every key instead. A removed one
 * does so only if the slot has a majority without it. */
static uint32_t
surplus_rank(const struct layout *layout, const struct ring_list *list,
             const struct ring_list *target, uint32_t owner,
             const bool *is_down)
{
    const struct layout_member *member = layout_find(layout, owner);
    uint32_t rank;

    if (member == NULL)
        return lacks_only_one(list, target, is_down) ? 0 : UINT32_MAX;
    if (is_down != NULL && is_down[owner]) return UINT32_MAX - 1;
    rank = member->target.token_count > 0;
    for (uint32_t i = 0; i < list->count; i++)
        rank += leaving_rank(layout, owner, list->owners[i]) == 2 ? 2 : 0;
    return rank;
}

bool
steps_divide_at_once(const struct layout *layout, const struct ring_list *now,
                     const struct ring_list *target)
{
    return (layout->replicas.is_auto || layout->prior_replicas.is_auto) &&
           now->pending == RING_NOBODY && now->count > target->count;
}

struct ring_list
steps_divide(const struct layout *layout, const struct ring_list *now,
             const struct ring_list *target, const bool *is_down)
{
    struct ring_list next = *now;

    while (next.count > target->count) {
        uint32_t surplus = 0, best = 0;

        for (uint32_t i = 0; i < next.count; i++) {
            uint32_t rank =
                surplus_rank(layout, &next, target, next.owners[i], is_down);

            if (ring_list_owns(target, next.owners[i]) || rank < best) continue;
            best = rank;
            surplus = i;
        }
        next.owners[surplus] = next.owners[--next.count];
    }
    return ring_list_same_owners(&next, target) ? *target : next;
}

struct ring_list
steps_next(const struct layout *layout, const struct ring_list *now,
           const struct ring_list *target)
{
    struct ring_list next = *now;
    uint32_t surplus = now->count, best = 0, i;
    uint32_t enough = target->count;

    if (now->is_spreading) return *target;
    if (layout->replicas.is_auto)
        enough = (uint32_t)min_u64(enough, RING_AUTO_COPIES);
    for (i = 0; i < now->count && now->count >= enough; i++) {
        uint32_t rank;

        if (ring_list_owns(target, now->owners[i])) continue;
        if (layout_is_removed(layout, now->owners[i])) {
            surplus = i;
            break;
        }
        rank = leaving_rank(layout, now->owners[i], now->pending);
        if (rank < best) continue;
        best = rank;
        surplus = i;
    }
    if (now->pending != RING_NOBODY) {
        next.owners[surplus] = now->pending;
        if (surplus == now->count) next.count++;
    } else if (surplus < now->count) {
        next.owners[surplus] = next.owners[--next.count];
    }
    return ring_list_same_owners(&next, target) ? *target : next;
}

/* Return the slot's owners and pending owner after so many steps. */
static struct ring_list
list_after(const struct layout *draft, const struct ring_map *map,
           uint32_t slot, uint32_t steps)
{
    const struct ring_list *target = ring_map_target(map, slot);
    struct ring_list list = *ring_map_list(map, slot);

    for (; steps > 0; steps--) {
        struct ring_list next = steps_divide_at_once(draft, &list, target)
                                    ? steps_divide(draft, &list, target, NULL)
                                    : steps_next(draft, &list, target);

        ring_list_toward(&next, target, &list);
    }
    return list;
}

void
steps_find_peaks(const struct layout *draft, const struct ring_map *map,
                 uint16_t peaks[RING_NUMBERS])
{
    for (uint32_t step = 0; step < ring_map_copies(map); step++) {
        uint16_t held[RING_NUMBERS] = {0};

        for (uint32_t slot = 0, run; slot < draft->slot_count; slot += run) {
            struct ring_list list = list_after(draft, map, slot, step);

            run = ring_map_run(map, slot);
            held[list.pending] += (uint16_t)run;
            for (uint32_t i = 0; i < list.count; i++)
                held[list.owners[i]] += (uint16_t)run;
        }
        for (uint32_t i = 0; i < RING_NUMBERS; i++)
            peaks[i] = (uint16_t)max_u64(peaks[i], held[i]);
    }
}
