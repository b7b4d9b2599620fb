/*
 * match.h - test documents against a query, order them, and pick their fields.
 *
 * If memory runs out, query->words.has_failed is set and results are wrong.
 */
#ifndef STORAGE_QUERY_MATCH_H
#define STORAGE_QUERY_MATCH_H

#include "storage/query/leaf.h"

/* Return the work that a test may take, for a document of so many bytes. */
uint64_t match_work_limit(uint64_t bytes);
/* The exact test. With KNN, the document must also have that vector. The result
 * is wrong if query->work has passed query->work_max; the caller resets both.
 */
bool match_document(struct query *query, struct document *document);
/* Add a document to the query's tally, with the same limit. */
void match_count(struct query *query, struct document *document);
/* For the document that match_document() has just accepted. */
double match_score(struct query *query, const struct document *document);

/* Return the field from which sort values are made, or -1 if there is none. */
int match_sort_field(const struct query *query);
/* Make the sort value from that field's value. It is empty if that is missing,
 * and valid until the query is used again. */
struct bytes match_sort_value(struct query *query, struct bytes value);
/* The same for a known distance or score. */
struct bytes match_sort_number(char out[8], double number);
/* Order two results by their sort values and keys, as memcmp() would. */
int match_compare(const struct query *query, struct bytes sort,
                  struct bytes key, struct bytes other_sort,
                  struct bytes other_key);

/* Append what a result shows of the document: names and values in turn, each
 * after its size in four little-endian bytes. With WITHSCORES, the eight bytes
 * of match_score() come first. Return false without memory, or
 * once `out` holds more than `bytes_max`, unless that is 0. */
WARN_UNUSED bool match_content(struct query *query, struct document *document,
                               uint64_t bytes_max, struct buf *out);

#endif
