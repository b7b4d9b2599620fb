/*
 * A list has at most eight owners, so they are grouped afresh on each call.
 */
#include "replica/datacenters.h"

static uint32_t
size_of(uint32_t owners)
{
    return (uint32_t)__builtin_popcount(owners);
}

/* Remove the owners of one data centre from *left, and return them. */
static uint32_t
take_group(const struct replica *replica, const struct ring_list *list,
           uint32_t *left)
{
    uint32_t i = (uint32_t)__builtin_ctz(*left), group = 1u << i;
    uint64_t dc = replica_dc(replica, list->owners[i]);

    for (i++; i < list->count; i++) {
        if (replica_dc(replica, list->owners[i]) == dc) group |= 1u << i;
    }
    *left &= ~group;
    return group;
}

uint32_t
replica_each_total(const struct replica *replica, const struct ring_list *list,
                   uint32_t count)
{
    uint32_t left = (1u << list->count) - 1, total = 0;

    while (left != 0)
        total +=
            (uint32_t)min_u64(count, size_of(take_group(replica, list, &left)));
    return total;
}

uint32_t
replica_each_lacking(const struct replica *replica,
                     const struct ring_list *list, uint32_t count,
                     uint32_t have)
{
    uint32_t left = (1u << list->count) - 1, lacking = 0;

    while (left != 0) {
        uint32_t group = take_group(replica, list, &left);

        if (size_of(group & have) < min_u64(count, size_of(group)))
            lacking |= group;
    }
    return lacking;
}
