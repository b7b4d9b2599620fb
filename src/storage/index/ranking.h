/*
 * ranking.h - keep the best results of a scan, in a heap with the worst on top.
 */
#ifndef STORAGE_INDEX_RANKING_H
#define STORAGE_INDEX_RANKING_H

#include "storage/index/scan.h"

/* A result whose bytes are borrowed. */
struct candidate {
    /* A lower rank is better. Equal ranks need a full comparison. */
    uint64_t rank;
    uint64_t hash;
    uint32_t slot;
    struct scan_result result;
};

struct ranked {
    uint64_t rank;
    struct ranked_copy *copy; /* owned */
};

/* Zero it, and set the first two members. */
struct ranking {
    const struct query *query;
    uint32_t limit;
    uint32_t count, sorted, room; /* the sorted ones are at the end */
    uint64_t bytes;               /* of the results */
    struct ranked *items;
};

/* Return the rank of a result in the query's order. With KNN, or in an order by
 * distance, it is that of ranking_of_distance(). */
uint64_t ranking_of(const struct query *query,
                    const struct scan_result *result);
/* NaN stands for a missing vector. */
uint64_t ranking_of_distance(const struct query *query, double distance);

/* In an order by ascending distance, return the greatest that could enter. */
double ranking_farthest(const struct ranking *ranking);

static inline bool
ranking_is_full(const struct ranking *ranking)
{
    return ranking->count == ranking->limit;
}

/* Return false if no candidate of this rank could enter. */
static inline bool
ranking_may_take(const struct ranking *ranking, uint64_t rank)
{
    return !ranking_is_full(ranking) ||
           (ranking->count > 0 && rank <= ranking->items[0].rank);
}

/* Return true if it is not full, or the candidate is better than its worst. */
bool ranking_takes(const struct ranking *ranking,
                   const struct candidate *candidate);
/* Copy a candidate that it takes. Return false without memory. */
WARN_UNUSED bool ranking_add(struct ranking *ranking,
                             const struct candidate *candidate);
/* Place 0 has the worst, or after sorting the best. */
struct candidate ranking_at(const struct ranking *ranking, uint32_t at);
void ranking_drop_worst(struct ranking *ranking);
/* Return true once it is sorted. Nothing may be added after the first call. */
bool ranking_sort(struct ranking *ranking, uint32_t *budget);
/* Free all candidates. The ranking can be used again. */
void ranking_clear(struct ranking *ranking);

#endif
