/*
 * term_map.h - say which rows of a block may have a term, in three reads.
 *
 * It is a Bloom filter for each row, turned on its side: a word of the map has
 * the same bit of all rows. A row's bits are its own, so they can be cleared.
 */
#ifndef STORAGE_INDEX_TERM_MAP_H
#define STORAGE_INDEX_TERM_MAP_H

#include "storage/query/terms.h"

enum { TERM_MAP_BYTES = 3 }; /* for each term, at most */

/* Zero it before the first use. */
struct term_map {
    uint64_t *words;
    uint32_t size;
    uint32_t terms;    /* the caller's sum of term_map_share() */
    uint64_t used;     /* rows that may have bits */
    uint64_t unmapped; /* rows that may have any term */
};

/* Return how many of a row's terms the map holds. */
uint32_t term_map_share(uint32_t count);
/* Resize the map if it no longer suits `terms`. Return true if so: it is then
 * empty, and all rows must be put again. */
bool term_map_refit(struct term_map *map);
/* Replace the terms of the row with this bit. */
void term_map_put(struct term_map *map, uint64_t row, struct term_list terms);
/* Return the rows that may have one of the terms, or all of them. */
uint64_t term_map_any(const struct term_map *map, struct term_list terms);
uint64_t term_map_all(const struct term_map *map, struct term_list terms);
/* Return the cost of either. */
uint32_t term_map_cost(struct term_list terms);
void term_map_deinit(struct term_map *map);

#endif
