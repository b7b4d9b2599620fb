/*
 * replica/datacenters.h has the arithmetic of scope each, which node/ uses too.
 */
#include "coord/scope.h"

#include "coord/coord_link.h"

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

bool
scope_has_local(const struct coord *coord, const struct ring_list *list,
                uint32_t count, uint32_t have)
{
    uint32_t local = scope_select(coord, list, scope_is_local);

    return (uint32_t)__builtin_popcount(local & have) >= count ||
           (local & ~have & scope_select(coord, list, coord_link_has_room)) ==
               0;
}
