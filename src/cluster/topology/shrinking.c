/*
 * A node that gets more slots than fit keeps the same fraction of each. An
 * eviction removes all copies of a key, so a slot keeps what its fullest owner
 * can.
 */
#include "cluster/topology/shrinking.h"

#include "base/memory.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/steps.h"

#include <math.h>

/* Return the bytes of data above which the node evicts, or 0 if it never does.
 * With a selective policy, GAUGE_DATA counts only the protected keys. */
static double
capacity_of(const uint64_t *gauges)
{
    double disk = (double)gauges_unpack_limits(gauges).disk * 1024 * 1024;

    if ((gauges[GAUGE_FLAGS] & FLAG_NO_EVICTION) &&
        gauges[GAUGE_DATA] >= gauges[GAUGE_PAYLOAD])
        return 0;
    return disk > 0 ? disk : (double)gauges[GAUGE_ROOM];
}

struct shrinking
shrinking_estimate(const struct members *members, const struct layout *plan)
{
    struct ring_map *map = layout_map(plan);
    double slot_bytes = plan_bytes_per_slot(members, map, GAUGE_HELD),
           slots = 0;
    double *excess = mem_must_zero(RING_NUMBERS * sizeof(*excess));
    uint16_t peaks[RING_NUMBERS] = {0};
    struct member_view view;

    steps_find_peaks(plan, map, peaks);
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        double capacity = capacity_of(view.extras->gauges);
        double needed = peaks[view.number] * slot_bytes;

        if (view.health == MEMBER_UP && capacity > 0 && needed > capacity &&
            peaks[view.number] > ring_map_owned(map, view.number))
            excess[view.number] = 1 - capacity / needed;
    }
    for (uint32_t slot = 0; slot < plan->slot_count; slot++) {
        const struct ring_list *target = ring_map_target(map, slot);
        double most = 0;

        for (uint32_t i = 0; i < target->count; i++)
            most = fmax(most, excess[target->owners[i]]);
        slots += most;
    }
    mem_free(excess);
    ring_map_free(map);
    return (struct shrinking){slots * slot_bytes, slots / plan->slot_count};
}
