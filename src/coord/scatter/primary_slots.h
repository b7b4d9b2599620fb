/*
 * primary_slots.h - the slots of each primary, as bitmaps.
 *
 * A worker lists them again only after a primary has changed. The node must
 * have a map. A result is valid until the worker's next call.
 */
#ifndef COORD_SCATTER_PRIMARY_SLOTS_H
#define COORD_SCATTER_PRIMARY_SLOTS_H

#include "storage/store/reclaim.h"

struct coord;

struct primary_slots {
    uint32_t number; /* RING_NOBODY for the slots without a primary */
    uint32_t count;
    struct slot_bitmap slots;
};

const struct primary_slots *primary_slots_all(struct coord *coord,
                                              uint32_t *count);
const struct primary_slots *primary_slots_own(struct coord *coord);
/* Return false if a primary has changed since the worker's last call. */
bool primary_slots_are_current(const struct coord *coord);
/* Write those of the slots that the span covers, with slot n as bit n % 8 of
 * byte n / 8. Return their number. */
uint32_t primary_slots_write(const struct primary_slots *primary,
                             struct store_span span,
                             uint8_t out[SLOT_COUNT / 8]);

#endif
