/*
 * A list has at most eight owners, so they are grouped afresh on each call.
 */
#include "coord/scope.h"

#include "coord/coord_link.h"

static uint32_t
size_of(uint32_t owners)
{
    return (uint32_t)__builtin_popcount(owners);
}

uint32_t
scope_bit(const struct ring_list *list, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == number) return 1u << i;
    }
    return 0;
}

uint32_t
scope_select(const struct coord *coord, const struct ring_list *list,
             bool (*is)(const struct coord *coord, uint32_t number))
{
    uint32_t owners = 0, i;

    for (i = 0; i < list->count; i++)
        owners |= (uint32_t)is(coord, list->owners[i]) << i;
    return owners;
}

/* Remove the owners of one data centre from *left, and return them. */
static uint32_t
take_group(const struct coord *coord, const struct ring_list *list,
           uint32_t *left)
{
    uint32_t i = (uint32_t)__builtin_ctz(*left), group = 1u << i;
    uint64_t dc = replica_dc(coord->replica, list->owners[i]);

    for (i++; i < list->count; i++) {
        if (replica_dc(coord->replica, list->owners[i]) == dc) group |= 1u << i;
    }
    *left &= ~group;
    return group;
}

uint32_t
scope_each_total(const struct coord *coord, const struct ring_list *list,
                 uint32_t count)
{
    uint32_t left = (1u << list->count) - 1, total = 0;

    while (left != 0)
        total +=
            (uint32_t)min_u64(count, size_of(take_group(coord, list, &left)));
    return total;
}

uint32_t
scope_each_lacking(const struct coord *coord, const struct ring_list *list,
                   uint32_t count, uint32_t have)
{
    uint32_t left = (1u << list->count) - 1, lacking = 0;

    while (left != 0) {
        uint32_t group = take_group(coord, list, &left);

        if (size_of(group & have) < min_u64(count, size_of(group)))
            lacking |= group;
    }
    return lacking;
}

bool
scope_has_local(const struct coord *coord, const struct ring_list *list,
                uint32_t count, uint32_t have)
{
    uint32_t local = scope_select(coord, list, scope_is_local);

    return size_of(local & have) >= count ||
           (local & ~have & scope_select(coord, list, coord_link_has_room)) ==
               0;
}
