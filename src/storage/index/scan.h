/*
 * scan.h - search some slots of this node, in steps.
 *
 * A scan sees every change that the store had at scan_begin(). It belongs to
 * one thread, which must hold no lock during a step. It skips strays; the
 * caller checks that it still serves the slots, and compares store_switches().
 */
#ifndef STORAGE_INDEX_SCAN_H
#define STORAGE_INDEX_SCAN_H

#include "storage/index/indexes.h"
#include "storage/query/query.h"
#include "storage/store/reclaim.h"

struct scan_request {
    struct store *store;
    /* Borrowed until scan_free(). Its schema's encoding selects the index. */
    struct query *query;
    const struct slot_bitmap *slots; /* copied; NULL: all */
    /* Keep the best so many: k for KNN, otherwise offset + count. */
    uint32_t wanted;
    /* Test the results in the store, add their content if the query has any,
     * and count that as reading them. */
    bool reads_results;
    bool counts; /* fill the query's tally, which is reset, and match nothing */
    /* Unless NULL, test only these distinct keys, and ignore those of other
     * slots. For fetching a page. Borrowed until scan_free(). */
    const struct bytes *keys;
    uint32_t key_count;
    uint64_t bytes_max; /* of all results; 0: no limit */
};

struct scan_result {
    struct bytes key;
    struct bytes sort;    /* for match_compare() */
    struct bytes content; /* of match_content() */
    double distance;      /* with KNN */
};

enum scan_failure {
    SCAN_OK,
    SCAN_NO_INDEX,   /* it is not defined, or no longer */
    SCAN_NO_MEMORY,  /* the heap is exhausted, or bytes_max exceeded */
    SCAN_UNREADABLE, /* a value on disk is damaged */
    SCAN_TOO_SLOW,   /* one document would take too long */
};

/* Return NULL without memory. */
struct scan *scan_begin(const struct scan_request *request);
/* Work, and reduce *budget; see INDEX_STEP_BUDGET. */
enum index_progress scan_step(struct scan *scan, uint32_t *budget,
                              int64_t wall_ms);
/* Return the bytes of the results that it holds so far. */
uint64_t scan_bytes(const struct scan *scan);
/* At any time before store_free(). Accepts NULL. */
void scan_free(struct scan *scan);

/* ---- after INDEX_DONE ---- */

enum scan_failure scan_failure(const struct scan *scan);
/* All matches. With KNN, no more than scan_count(). */
uint64_t scan_total(const struct scan *scan);
/* The documents of those slots that are left out of the index. */
uint64_t scan_malformed(const struct scan *scan);
uint32_t scan_count(const struct scan *scan);
/* The results are in the order of match_compare(). With KNN they are ordered by
 * distance and key, whatever SORTBY says. Valid until scan_free(). */
struct scan_result scan_result(const struct scan *scan, uint32_t at);

#endif
