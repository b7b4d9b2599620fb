/*
 * cross_filter.h - a semi-join for intersections and differences, at level 6.
 *
 * If a small source has every member of the result, it goes to the primaries of
 * the large ones. They send back only the members that they share with it.
 */
#ifndef COORD_TXN_CROSS_FILTER_H
#define COORD_TXN_CROSS_FILTER_H

#include "coord/txn/cross_stage.h"

/* Return true if a source is worth filtering by one of `filter_bytes`. */
bool cross_filter_pays(uint64_t source_bytes, uint64_t filter_bytes);
/* As cross_stage(), but filter large exports by the key `filter`. It takes one
 * more round. */
void cross_filter_stage(struct cross *cross, uint32_t filter,
                        struct cross_export *exports, uint32_t count);

#endif
