/*
 * impact_failing() holds the rules of reference/consistency.md. A set of
 * owners is a bitmap of their positions in the slot's list.
 */
#include "cluster/diagnosis/impact.h"

#include "base/memory.h"
#include "ring/quorum_plan.h"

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
has_owners(const struct impact_quorums *quorums, const struct impact_side *side,
           uint32_t up, uint32_t wanted)
{
    return impact_has_quorum(side->map, side->list, up, wanted,
                             quorums->is_per_datacenter);
}

static bool
has_nodes(const struct impact_side *side, uint32_t wanted)
{
    return size_of(side->up) + side->standins >=
           quorum_plan_cap(wanted, side->list->count);
}

static bool
is_sloppy(const struct impact_quorums *quorums)
{
    return !quorums->is_strict && !quorums->is_per_datacenter;
}

static uint32_t
ring_w_of(const struct impact_quorums *quorums)
{
    return quorums->ring_w != 0 ? quorums->ring_w : quorums->w;
}

static uint32_t
commit_quorum(const struct impact_quorums *quorums,
              const struct impact_side *side)
{
    return (uint32_t)min_u64(ring_w_of(quorums), side->list->count / 2U + 1);
}

static uint32_t
electors_of(const struct impact_quorums *quorums,
            const struct impact_side *side)
{
    return ring_list_electors(side->map, side->list, quorums->voting_dc,
                              ring_w_of(quorums));
}

/* It takes N - Q + 1 of the N electors to elect another primary. */
static bool
can_commit(const struct impact_quorums *quorums, const struct impact_side *side)
{
    uint32_t commit = commit_quorum(quorums, side);
    uint32_t electors = electors_of(quorums, side), up = side->up & electors;

    return size_of(up) >= commit &&
           (side->has_primary ||
            size_of(up & ~side->doubted) + commit > size_of(electors));
}

/* If R just overlaps W, the primary reads once a commit quorum has confirmed
 * its tenure. See is_of_tenure in ring/quorum_plan.h. */
static bool
reads_at_primary(const struct impact_quorums *quorums,
                 const struct impact_side *side)
{
    uint32_t owners = side->list->count;

    return side->has_primary && !quorums->is_per_datacenter &&
           quorum_plan_cap(quorums->r, owners) +
                   quorum_plan_cap(ring_w_of(quorums), owners) ==
               owners + 1 &&
           size_of(side->up & ~side->doubted & electors_of(quorums, side)) >=
               commit_quorum(quorums, side);
}

/* Beside a primary, stand-ins count towards R only if the owners overlap every
 * commit. */
static bool
can_read(const struct impact_quorums *quorums, const struct impact_side *side)
{
    if (quorums->holders != 0 &&
        (side->up & ((1U << quorums->holders) - 1)) == 0)
        return false;
    if (reads_at_primary(quorums, side)) return true;
    /* Owners that are away cannot confirm a primary. */
    if (!is_sloppy(quorums))
        return has_owners(quorums, side, side->up & ~side->doubted,
                          quorums->r) &&
               (size_of(electors_of(quorums, side)) == side->list->count ||
                quorums->r == 1 || can_commit(quorums, side));
    if (!can_commit(quorums, side))
        return (side->up != 0 || quorums->standins_read) &&
               has_nodes(side, quorums->sloppy_r != 0 ? quorums->sloppy_r
                                                      : quorums->r);
    return has_owners(quorums, side, side->up, quorums->r) ||
           (has_nodes(side, quorums->r) &&
            size_of(side->up) + commit_quorum(quorums, side) >
                side->list->count);
}

uint32_t
impact_failing(const struct impact_quorums *quorums,
               const struct impact_side *side)
{
    bool commits = can_commit(quorums, side);
    uint32_t w =
        commits || quorums->sloppy_w == 0 ? quorums->w : quorums->sloppy_w;
    uint32_t failing = 0;
    bool has_w = has_owners(quorums, side, side->up, w);
    bool is_stored = is_sloppy(quorums) ? has_nodes(side, w) : commits && has_w;
    const bool works[IMPACT_CLASSES] = {
        [IMPACT_READS] = can_read(quorums, side),
        [IMPACT_BLIND_WRITES] = is_stored,
        [IMPACT_MERGEABLE_WRITES] = is_stored && side->up != 0,
        [IMPACT_CONDITIONAL_WRITES] =
            quorums->is_conditional_safe
                ? commits && has_w &&
                      has_owners(quorums, side, side->up, ring_w_of(quorums))
                : is_stored && side->up != 0,
        [IMPACT_LISTING] = side->up != 0,
        [IMPACT_FLUSH] = is_stored && has_w,
    };

    for (uint32_t i = 0; i < IMPACT_CLASSES; i++) {
        bool is_barred = i == IMPACT_READS || i == IMPACT_LISTING
                             ? quorums->bars_reads
                             : quorums->bars_writes;

        failing |= (uint32_t)(is_barred || !works[i]) << i;
    }
    return failing;
}

/* A returning owner may be why there is no primary. It counts again once there
 * is one, or when all owners have answered. */
static struct impact_side
side_of(const struct scene *scene, const struct ring_list *list, uint32_t up,
        uint32_t stores)
{
    bool all_vote = scene->primary != 0 || size_of(up) == list->count;

    return (struct impact_side){.map = scene->map,
                                .list = list,
                                .up = up,
                                .doubted = all_vote ? 0 : scene->returning,
                                .standins = stores - size_of(up),
                                .has_primary = (up & scene->primary) != 0};
}

static uint32_t
failing_classes(const struct scene *scene, const struct ring_list *list,
                uint32_t up, uint32_t stores)
{
    const struct impact_side side = side_of(scene, list, up, stores);

    return impact_failing(scene->quorums, &side);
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
    struct impact_side side;

    for (i = 0; i < list->count; i++)
        up |= (uint32_t)(states[list->owners[i]] != IMPACT_UNREACHABLE) << i;
    side = side_of(scene, list, up, scene->stores);
    failing = impact_failing(scene->quorums, &side);
    if (!can_commit(scene->quorums, &side)) impact->leaderless += slots;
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
