#include "coord/primary_reads.h"

#include "coord/coord_link.h"

void
primary_reads_note(struct coord *coord, uint32_t slot)
{
    int64_t until_ms = coord_now(coord) + coord->timeout_ms;

    coord_raise(&coord->replica->primary_reads_ms, until_ms);
    coord_raise(&coord->replica->slots[slot].primary_reads_ms, until_ms);
}

bool
primary_reads_forbid_slowly(const struct coord *coord, uint32_t slot,
                            uint32_t number)
{
    const struct replica *replica = coord->replica;
    uint32_t primary;

    if (atomic_load(&replica->slots[slot].primary_reads_ms) <= coord_now(coord))
        return false;
    primary =
        replica_primary(replica, ring_map_list(replica_map(replica), slot));
    return primary != number && primary != RING_NOBODY &&
           coord_link_is_usable(coord, primary);
}
