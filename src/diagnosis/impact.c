/*
 * failing_classes() holds the rules of reference/consistency.md. A set of
 * owners is a bitmap of their positions in the slot's list.
 */
#include "diagnosis/impact.h"

#include "base/memory.h"

enum { KEYED = (1 << IMPACT_KEYED_CLASSES) - 1 };

struct scene {
    const struct ring_map *map;
    const struct impact_quorums *quorums;
    uint32_t stores; /* reachable nodes that can be an owner or a stand-in */
    /* Of the slots at hand, as sets of owners. */
    uint32_t primary, returning;
};

static uint32_t
size_of(uint32_t owners)
{
    return (uint32_t)__builtin_popcount(owners);
}

bool
impact_has_quorum(const struct ring_map *map, const struct ring_list *list,
                  uint32_t up, uint32_t wanted, bool is_per_datacenter)
{
    uint32_t i, k;

    if (!is_per_datacenter)
        return up != 0 && size_of(up) >= min_u64(wanted, list->count);
    for (i = 0; i < list->count; i++) {
        uint32_t group = 0;

        /* A removed owner has no data centre any more. */
        if (!ring_map_has_member(map, list->owners[i])) continue;
        for (k = 0; k < list->count; k++) {
            if (ring_map_has_member(map, list->owners[k]) &&
                ring_map_dc(map, list->owners[k]) ==
                    ring_map_dc(map, list->owners[i]))
                group |= 1U << k;
        }
        if (size_of(group & up) < min_u64(wanted, size_of(group))) return false;
    }
    return up != 0;
}

static bool
has_quorum(const struct scene *scene, const struct ring_list *list, uint32_t up,
           uint32_t wanted)
{
    return impact_has_quorum(scene->map, list, up, wanted,
                             scene->quorums->is_per_datacenter);
}

/* In sloppy mode, stand-ins count towards R if the owners that are up overlap
 * every commit, or are too few to commit. */
static bool
can_read(const struct scene *scene, const struct ring_list *list, uint32_t up,
         uint32_t stores)
{
    const struct impact_quorums *quorums = scene->quorums;
    uint64_t commit = min_u64(quorums->w, list->count / 2U + 1);

    if (has_quorum(scene, list, up, quorums->r)) return true;
    if (quorums->is_strict || quorums->is_per_datacenter || up == 0 ||
        stores < quorums->r)
        return false;
    return size_of(up) < commit || size_of(up) + commit > list->count;
}

/* Return a bitmap of enum impact_class. */
static uint32_t
failing_classes(const struct scene *scene, const struct ring_list *list,
                uint32_t up, uint32_t stores)
{
    const struct impact_quorums *quorums = scene->quorums;
    uint32_t w = (uint32_t)min_u64(quorums->w, list->count), failing = 0, i;
    /* A returning owner may be why there is no primary. It counts again once
     * there is one, or when all owners have answered. */
    uint32_t voters = scene->primary != 0 || size_of(up) == list->count
                          ? up
                          : up & ~scene->returning;
    bool has_w = has_quorum(scene, list, up, w);
    /* It takes N - W + 1 owners to elect another. */
    bool has_primary =
        (up & scene->primary) != 0 || size_of(voters) + w > list->count;
    bool has_value =
        quorums->holders == 0 || (up & ((1U << quorums->holders) - 1)) != 0;
    bool is_ordered = has_w && has_primary;
    bool is_stored = quorums->is_strict           ? is_ordered
                     : quorums->is_per_datacenter ? has_w
                                                  : stores >= w;
    const bool works[IMPACT_CLASSES] = {
        [IMPACT_READS] =
            has_value &&
            can_read(scene, list, quorums->is_strict ? voters : up, stores),
        [IMPACT_BLIND_WRITES] = is_stored,
        [IMPACT_MERGEABLE_WRITES] = is_stored && up != 0,
        [IMPACT_CONDITIONAL_WRITES] =
            quorums->is_conditional_safe ? is_ordered : is_stored && up != 0,
        [IMPACT_LISTING] = up != 0,
        [IMPACT_FLUSH] = is_ordered,
    };

    for (i = 0; i < IMPACT_CLASSES; i++)
        failing |= (uint32_t)!works[i] << i;
    return failing;
}

static uint32_t
count_stores(const struct ring_map *map, const enum impact_state *states)
{
    bool is_counted[RING_NUMBERS] = {0};
    uint32_t count = 0, slot, i;

    for (slot = 0; slot < ring_map_slot_count(map); slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        for (i = 0; i < list->count; i++) {
            count += states[list->owners[i]] != IMPACT_UNREACHABLE &&
                     !is_counted[list->owners[i]];
            is_counted[list->owners[i]] = true;
        }
    }
    return count;
}

/* Add `slots` slots that have this list. `risks` is indexed by node number. */
static void
add_slots(const struct scene *scene, const struct ring_list *list,
          const enum impact_state *states, uint32_t slots,
          struct impact *impact, uint32_t *risks)
{
    uint32_t up = 0, failing, i;

    for (i = 0; i < list->count; i++)
        up |= (uint32_t)(states[list->owners[i]] != IMPACT_UNREACHABLE) << i;
    failing = failing_classes(scene, list, up, scene->stores);
    for (i = 0; i < IMPACT_CLASSES; i++)
        impact->failing[i] += (failing >> i & 1) * slots;
    if (size_of(up) < list->count) impact->degraded += slots;
    if (failing & KEYED) {
        impact->affected += slots;
        return;
    }
    for (i = 0; i < list->count; i++) {
        uint32_t *risk = &risks[list->owners[i]], rest = up & ~(1U << i);

        if (rest != up &&
            (failing_classes(scene, list, rest, scene->stores - 1) & KEYED))
            *risk += slots;
        if (*risk > impact->at_risk) impact->at_risk = *risk;
    }
}

struct impact
impact_measure(const struct ring_map *map, const uint16_t *primaries,
               const enum impact_state *states,
               const struct impact_quorums *quorums)
{
    struct scene scene = {map, quorums, count_stores(map, states), 0, 0};
    uint32_t *risks = mem_must_zero(RING_NUMBERS * sizeof(*risks));
    uint32_t slots = ring_map_slot_count(map), from = 0, to;
    struct impact impact = {0};

    for (to = 1; to <= slots; to++) {
        const struct ring_list *list = ring_map_list(map, from);
        uint32_t period =
            quorums->holders > 0 && list->count > 0 ? list->count : 1;

        if (to < slots && ring_map_list(map, to) == list &&
            primaries[to] == primaries[from])
            continue;
        for (uint32_t slot = from; slot < to && slot < from + period; slot++) {
            struct ring_list ranked = ring_map_holders(map, list, slot);

            scene.primary = scene.returning = 0;
            for (uint32_t i = 0; i < ranked.count; i++) {
                uint32_t owner = ranked.owners[i];

                scene.primary |= (uint32_t)(owner == primaries[from]) << i;
                scene.returning |= (uint32_t)(states[owner] == IMPACT_RETURNING)
                                   << i;
            }
            add_slots(&scene, &ranked, states,
                      (to - slot + period - 1) / period, &impact, risks);
        }
        from = to;
    }
    mem_free(risks);
    return impact;
}
