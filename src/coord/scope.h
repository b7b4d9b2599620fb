/*
 * scope.h - which of a slot's owners count towards R and W.
 *
 *   all     any owners
 *   local   those of this node's data centre first; remote ones fill up
 *   each    R or W in every data centre, capped at the owners that it has
 *
 * A scope never lowers the number of copies. Tenures and settling therefore
 * overlap every write quorum, and need not know the scope of a write.
 *
 * A set of owners is a bitmap of their positions in the list.
 */
#ifndef COORD_SCOPE_H
#define COORD_SCOPE_H

#include "coord/state.h"
#include "replica/datacenters.h"

/* Return true if the member is in this node's data centre. */
static inline bool
scope_is_local(const struct coord *coord, uint32_t number)
{
    return replica_dc(coord->replica, number) ==
           replica_dc(coord->replica, coord->replica->self);
}

/* Return the member's bit, or 0 if it is not an owner. */
uint32_t scope_bit(const struct ring_list *list, uint32_t number);
/* Return the owners for which `is` holds. */
uint32_t scope_select(const struct coord *coord, const struct ring_list *list,
                      bool (*is)(const struct coord *coord, uint32_t number));

/* Return true if `have` includes `count` local owners, or all that can be sent
 * a copy now. */
bool scope_has_local(const struct coord *coord, const struct ring_list *list,
                     uint32_t count, uint32_t have);

#endif
