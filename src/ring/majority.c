#include "ring/majority.h"

static uint32_t
majority_of(uint64_t owners)
{
    return (uint32_t)max_u64(owners / 2 + 1, MAJORITY_LEAST);
}

uint32_t
majority_of_replicas(const struct ring_replicas *replicas)
{
    uint64_t most = replicas->dc_count == 0 ? replicas->count : 0;

    for (uint32_t i = 0; i < replicas->dc_count; i++)
        most = max_u64(most, replicas->dcs[i].count);
    return majority_of(most);
}

/* A removed owner has no data centre. */
static uint64_t
most_in_one_dc(const struct ring_map *map, const struct ring_list *list)
{
    uint64_t dcs[RING_OWNERS_MAX], most = 0;
    uint32_t count = 0;

    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t same = 0;

        if (!ring_map_has_member(map, list->owners[i])) continue;
        dcs[count++] = ring_map_dc(map, list->owners[i]);
        for (uint32_t k = 0; k < count; k++)
            same += dcs[k] == dcs[count - 1];
        most = max_u64(most, same);
    }
    return most;
}

uint32_t
majority_span(const struct ring_map *map, const struct ring_replicas *replicas)
{
    uint64_t most = 0;

    for (uint32_t slot = 0; slot < ring_map_slot_count(map);
         slot += ring_map_run(map, slot)) {
        const struct ring_list *list = ring_map_list(map, slot);

        most =
            max_u64(most, replicas->dc_count == 0 ? list->count
                                                  : most_in_one_dc(map, list));
    }
    return (uint32_t)most;
}

uint32_t
majority_of_map(const struct ring_map *map,
                const struct ring_replicas *replicas)
{
    return majority_of(majority_span(map, replicas));
}
