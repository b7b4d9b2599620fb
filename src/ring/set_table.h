/*
 * set_table.h - build a table of replica sets; private to ring/.
 */
#ifndef RING_SET_TABLE_H
#define RING_SET_TABLE_H

#include "ring/sets.h"

/* The highest epoch that fits a set's id. */
#define SET_TABLE_EPOCH_MAX (UINT64_MAX >> RING_SET_INDEX_BITS)

/* Allocate a table of `count` sets, with all contents zero. */
struct ring_sets *set_table_new(uint32_t slot_count, uint32_t count);
/* Compute the sets' ids and slot counts. */
void set_table_index(struct ring_sets *table);

#endif
