/*
 * remap.h - adopt a new placement map.
 */
#ifndef REPLICA_REMAP_H
#define REPLICA_REMAP_H

#include "replica/keeper_state.h"

/* Replace the peers by those of the map. Their `compare` pointers are NULL; the
 * caller must have freed the old ones. */
void remap_peers(struct keeper *keeper, const struct ring_map *map);
void remap_free_peers(struct keeper *keeper);
/* End the slot's tenure, and set its role and partners for a new owner list.
 * `old` is NULL for the first map. `is_first` means that this node founds the
 * ring. Takes the slot's lock. */
void remap_slot(struct keeper *keeper, uint32_t slot,
                const struct ring_list *old, const struct ring_list *list,
                bool is_first);

#endif
