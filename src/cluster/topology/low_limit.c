/*
 * The data is measured at the other owners, because a node that has just
 * started may be empty.
 */
#include "cluster/topology/low_limit.h"

#include "cluster/member/layout.h"
#include "cluster/topology/gauges.h"

enum { LARGER_TIMES = 8, SHARE_PARTS = 4 };

struct others {
    uint32_t owners, known, larger;
    uint64_t data_bytes, slots; /* of those that are known */
    double weight;              /* of all */
};

/* A node that holds its own limit back has a file that agrees with this one. */
static bool
is_larger(const uint64_t *gauges, uint64_t capacity_bytes)
{
    struct gauge_limits limits = gauges_unpack_limits(gauges);
    uint64_t bytes = (uint64_t)(limits.disk > 0 ? limits.disk : limits.memory)
                     << 20;

    return !(gauges[GAUGE_FLAGS] & FLAG_HOLDS_LIMIT) &&
           bytes / LARGER_TIMES > capacity_bytes;
}

/* A member starts with the gauges that it last saved, which may be those of an
 * empty ring. Loads are not saved, so one shows that the gauges are new too. */
static bool
has_present_gauges(const struct members *members,
                   const struct member_view *view)
{
    return gauges_unpack_limits(view->extras->gauges).memory != 0 &&
           (view->told_ms != INT64_MIN || members_self_number(members) == 0);
}

static struct others
survey(const struct members *members, const struct ring_map *map,
       struct low_limit limit)
{
    struct others others = {0};
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        const uint64_t *gauges = view.extras->gauges;

        if (view.is_self || view.number == 0 || view.health == MEMBER_REMOVED ||
            ring_map_owned(map, view.number) == 0)
            continue;
        others.owners++;
        others.weight += view.facts->weight;
        if (!has_present_gauges(members, &view)) continue;
        others.known++;
        others.larger += is_larger(gauges, limit.capacity_bytes);
        others.slots += ring_map_owned(map, view.number);
        others.data_bytes += gauges[limit.is_disk ? GAUGE_PAYLOAD : GAUGE_HELD];
    }
    return others;
}

/* Return how many slots this node owns, or would get by its weight. */
static double
own_slots(const struct members *members, const struct ring_map *map,
          double copies, const struct others *others)
{
    double all = ring_map_slot_count(map), part;
    struct member_view self;
    uint32_t i = 0;

    while (members_at(members, i, &self) && !self.is_self)
        i++;
    if (self.number != 0 && ring_map_owned(map, self.number) > 0)
        return ring_map_owned(map, self.number);
    /* A spare that only supplies a vote is small on purpose. */
    if (self.extras->is_spare) return 0;
    part = copies * self.facts->weight / (others->weight + self.facts->weight);
    return copies > others->owners || part > 1 ? all : part * all;
}

enum low_limit_verdict
low_limit_judge(const struct members *members,
                const struct ring_replicas *replicas, struct low_limit limit,
                uint64_t *share_bytes)
{
    const struct layout *layout = members_layout(members);
    struct ring_map *map = members_map(members, replicas);
    struct others others;
    double slots;

    ASSERT(limit.capacity_bytes > 0);
    if (map == NULL) return LOW_LIMIT_UNKNOWN;
    if (layout != NULL) replicas = &layout->replicas;
    others = survey(members, map, limit);
    slots = own_slots(members, map, ring_replicas_total(replicas), &others);
    ring_map_free(map);
    if (others.known == 0)
        return others.owners > 0 ? LOW_LIMIT_UNKNOWN : LOW_LIMIT_FINE;
    *share_bytes =
        (uint64_t)((double)others.data_bytes * slots / (double)others.slots);
    return 2 * others.larger > others.known && slots > 0 &&
                   limit.room_bytes <= *share_bytes / SHARE_PARTS
               ? LOW_LIMIT_ABSURD
               : LOW_LIMIT_FINE;
}
