/*
 * rule_slices.h - ends a large co-location rule in slices.
 *
 * Each slice is a whole change of topology/mover.h, so it is safe
 * for the same reasons, and any leader can take the next one. When a survey
 * finds too many keys, its change ends without moving any, and leaves a smaller
 * step in the layout. The rule's entry changes only with the last slice.
 */
#ifndef CLUSTER_TOPOLOGY_KEY_RULES_RULE_SLICES_H
#define CLUSTER_TOPOLOGY_KEY_RULES_RULE_SLICES_H

#include "ring/placement.h"

/* One hold takes a few tenths of a second at this size. */
enum { SLICE_KEYS = 12 * 1024, SLICE_BYTES = 6 << 20 };

/* The keys that a change would move, each counted once. */
struct slice_load {
    uint64_t keys, bytes; /* the bytes are without the largest key's */
    const struct key_anchor *immovable; /* a key that is too large, or NULL */
};

/* Return true if the PENDING change must end, to be tried again as the rules
 * now say. Changes no key's slot. A slice should have `slice_keys`. */
bool rule_slices_divide(struct placement *placement, struct slice_load load,
                        uint64_t slice_keys);
/* Take the next slice. Return true if it is the last one. */
bool rule_slices_advance(struct key_rules *rules);
/* A slice has failed. Delay the next one. */
void rule_slices_back_off(struct key_rules *rules, int64_t wall_ms);
/* Return true and fill *change, but for its id, if a slice is due. */
bool rule_slices_next(const struct placement *placement, int64_t wall_ms,
                      struct rule_change *change);

#endif
