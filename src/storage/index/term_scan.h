/*
 * term_scan.h - a scan's use of the term maps. For each group it chooses the
 * blocks to test, and for their rows it lists the terms that the query has.
 *
 * What it reads holds for the rows that have had their terms since the view
 * opened. Without memory, it sets query->words.has_failed.
 */
#ifndef STORAGE_INDEX_TERM_SCAN_H
#define STORAGE_INDEX_TERM_SCAN_H

#include "storage/index/row_table.h"
#include "storage/query/query.h"

/* The query's nth distinct term has lane n % 64. Terms that share a lane only
 * cause tests in vain. */
enum { TERM_LANES = 64 };

struct term_scan {
    struct query *query;
    bool counts;
    uint64_t *lanes;   /* for each node, those of its terms */
    uint64_t *found;   /* for each block of the group, a bit for each term */
    size_t row_words;  /* of a block there */
    uint32_t *tallies; /* for each term, its documents in the plain blocks */
    uint64_t scope, clock;
    struct row_totals skipped;
    uint64_t cost; /* rises with the work */

    struct row_group *group;
    uint32_t top, next_term; /* the view has the blocks below `top` */
    bool needs_plan, has_found;
    uint64_t version;
    struct block_set plain, chosen;
    struct block_set lane_blocks[TERM_LANES];
    struct row_block *blocks[GROUP_BLOCKS]; /* the chosen ones */

    uint64_t lane_rows[TERM_LANES];
    uint32_t starts[BLOCK_ROWS_MAX + 2]; /* of each row's entries */
    struct buf hits, entries;
};

/* It must be zeroed. Return false without memory; release it in either case. */
WARN_UNUSED bool term_scan_init(struct term_scan *scan, struct query *query,
                                bool counts);
void term_scan_deinit(struct term_scan *scan);
/* `scope` must differ between scans of other slots, or of another level. */
void term_scan_open(struct term_scan *scan, const struct row_view *view,
                    uint64_t scope);
/* Call while `needs_plan`, with the next block. Return the next one now. If
 * the scan counts, the terms of skipped blocks are added to the tally. */
struct row_block *term_scan_plan(struct term_scan *scan,
                                 struct row_block *block, int64_t now_ms,
                                 bool may_skip);
/* Return the block to test after this one, or NULL. */
struct row_block *term_scan_next(struct term_scan *scan,
                                 const struct row_block *block);

/* Read the terms of `count` rows, for the functions below. */
void term_scan_read(struct term_scan *scan, const struct row_block *block,
                    uint32_t first, uint32_t count);
/* Return the rows whose terms may allow the leaf to match. */
uint64_t term_scan_rows(const struct term_scan *scan,
                        const struct query_node *leaf);
/* Return a row's entries for any term, valid until the next call. */
struct term_list term_scan_find(struct term_scan *scan,
                                const struct row_block *block, uint64_t at,
                                uint64_t hash);

static inline struct term_list
term_scan_terms(const struct term_scan *scan, uint64_t at)
{
    const uint64_t *entries = (const void *)scan->entries.data;

    if (scan->entries.used == 0) return (struct term_list){0};
    return (struct term_list){entries + scan->starts[at],
                              scan->starts[at + 1] - scan->starts[at]};
}

#endif
