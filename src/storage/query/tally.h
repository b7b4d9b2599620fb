/*
 * tally.h - count what BM25 needs to know of a whole index: its documents,
 * their lengths, and how many have each of a query's terms.
 *
 * Each primary counts its own documents. The client's node adds the tallies,
 * and sends the sum back, so all nodes give a document the same score.
 *
 *     u64 documents | u64 length | u64 count of each distinct term ... |
 *     for each pattern: u32 n | n times (bytes term | u64 count)
 *
 * Without memory, these functions set query->words.has_failed.
 */
#ifndef STORAGE_QUERY_TALLY_H
#define STORAGE_QUERY_TALLY_H

#include "storage/query/leaf.h"

/* Of a pattern's terms, only the first so many in byte order are counted. */
enum { TALLY_EXPANSIONS_MAX = 200 };

struct tally {
    uint64_t documents, length;
    uint64_t bytes;           /* that the patterns' terms take */
    uint64_t visits;          /* calls of tally_count_patterns() */
    struct tally_term *terms; /* one for each of the query's distinct terms */
    struct buf *patterns;     /* struct tally_expansion, in order */
};

/* Give the query an empty tally. Return false without memory. */
WARN_UNUSED bool tally_reset(struct query *query);
void tally_free(struct query *query);

/* The caller adds to `documents` and `length` itself. */
void tally_count_terms(struct query *query, struct term_list terms);
/* Add documents that have the query's nth distinct term. */
void tally_count_term(struct query *query, uint32_t term, uint64_t documents);
/* Return false, and count nothing, if a value is unknown. */
bool tally_count_patterns(struct query *query, const struct subject *subject);

void tally_write(const struct query *query, struct buf *out);
/* Add a written tally. Return false if it is malformed. */
WARN_UNUSED bool tally_add(struct query *query, struct bytes written);

/* These give BM25's factors. A query without a tally gets constants, which
 * order documents by their lengths. */
double tally_average_length(const struct query *query);
double tally_rarity(const struct query *query, uint64_t hash);
/* It is 0 for a term that was not counted. */
double tally_pattern_rarity(const struct query *query,
                            const struct query_node *leaf, struct bytes term);

#endif
