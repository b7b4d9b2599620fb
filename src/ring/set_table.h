/*
 * set_table.h - build a table of replica sets; private to ring/.
 */
#ifndef RING_SET_TABLE_H
#define RING_SET_TABLE_H

#include "ring/sets.h"

/* Allocate a table of `count` sets, with all contents zero. */
struct ring_sets *set_table_new(uint32_t slot_count, uint32_t count);
/* Compute the sets' ids and slot counts, and by_id. */
void set_table_index(struct ring_sets *table);
uint8_t set_table_quorum(const struct ring_sets *table,
                         const struct ring_set *set);
/* The order of a table's sets, for qsort() and bsearch(). */
int set_table_compare(const void *left, const void *right);

#endif
