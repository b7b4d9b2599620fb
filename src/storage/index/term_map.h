/*
 * term_map.h - the inverted index of a group of rows: for each term and field,
 * the places of the rows that have it, and how often.
 *
 * A row does not know its terms. Removing it only advances the generation of
 * its place, and a later rebuild drops the postings of earlier generations.
 */
#ifndef STORAGE_INDEX_TERM_MAP_H
#define STORAGE_INDEX_TERM_MAP_H

#include "storage/index/row_sets.h"
#include "storage/query/terms.h"

/* What they take on average, with the buckets and their rounding. */
enum { TERM_MAP_POSTING_BYTES = 5, TERM_MAP_LIST_BYTES = 14 };

struct term_place {
    uint16_t generation;
    uint16_t wear; /* recent generations, whose postings may remain */
};

struct term_table {
    struct term_bucket **buckets; /* in the order of hashes; each may be NULL */
    uint32_t size;
};

/* Zero it before the first use. */
struct term_map {
    struct term_table table;
    /* A rebuild has emptied the buckets before `old_at`, and has moved the
     * hashes below `moved`. */
    struct term_table old;
    uint32_t old_at;
    uint64_t moved;
    uint64_t lists, postings, dead; /* the postings include the dead ones */
    struct term_place *places;
    uint32_t place_count;
    bool is_worn; /* a generation would wrap without a rebuild */
};

struct term_hit {
    uint64_t entry; /* as in terms.h */
    uint32_t place;
};

/* Allow places below `count`. Return false without memory. */
WARN_UNUSED bool term_map_extend(struct term_map *map, uint32_t count);
/* Give the place the first few of these entries, and skip them in the list.
 * Return false without memory. */
WARN_UNUSED bool term_map_add(struct term_map *map, uint32_t place,
                              struct term_list *terms);
/* Remove all `count` entries of the place. */
void term_map_remove(struct term_map *map, uint32_t place, uint32_t count);
bool term_map_needs_rebuild(const struct term_map *map);
/* Do a step of that. Return the cost, or 0 if none is needed or possible. */
uint32_t term_map_rebuild(struct term_map *map);
/* Free some of it. Return true once all is freed. */
bool term_map_deinit(struct term_map *map, uint32_t *budget);

/* Add the blocks that may have the term to the set. */
void term_map_blocks(const struct term_map *map, uint64_t hash,
                     struct block_set *blocks);
/* Add the rows that have it, by block. Return the number of postings read. */
uint64_t term_map_rows(const struct term_map *map, uint64_t hash,
                       uint64_t rows[GROUP_BLOCKS]);
/* Append its hits from place `first` up to `end`. Return false without memory.
 */
WARN_UNUSED bool term_map_read(const struct term_map *map, uint64_t hash,
                               uint32_t first, uint32_t end, struct buf *hits);

#endif
