/*
 * racks.h - members whose rack or data centre differs from the layout's.
 *
 * Copies are placed by the layout. A restart with another `rack` moves none,
 * because pods change their place often. A rebalance adopts the new rack. The
 * data centre also decides quorums and leases, and is never adopted.
 */
#ifndef CLUSTER_TOPOLOGY_RACKS_H
#define CLUSTER_TOPOLOGY_RACKS_H

#include "cluster/member/layout.h"

enum racks_edit { RACKS_SAME, RACKS_OTHER_RACK, RACKS_OTHER_DATACENTER };

enum racks_edit racks_compare(const struct members *members,
                              const struct layout_member *member);
/* Give the draft's spares their present racks, and with `all` its owners too.
 * The owners' slots must then be placed again. */
void racks_adopt(const struct members *members, struct layout *draft, bool all);
/* Append a phrase that names the owners with another rack, if there are any. */
void racks_describe(const struct members *members, struct buf *text);
/* Mark the members in the present rack of `number` that own a slot of the map's
 * target together with another one in it. Return true if `number` is marked. */
bool racks_find_sharing(const struct members *members,
                        const struct ring_map *map, uint32_t number,
                        bool shares[RING_NUMBERS]);

#endif
