/*
 * match.h - test documents against a query, order them, and pick their fields.
 *
 * If memory runs out, query->words.has_failed is set and results are wrong.
 */
#ifndef STORAGE_QUERY_MATCH_H
#define STORAGE_QUERY_MATCH_H

#include "storage/query/document.h"
#include "storage/query/query.h"

/* Test a leaf against its field's value, as document.h defines it. */
bool match_leaf(struct query *query, const struct query_node *leaf,
                struct bytes value);
/* The exact test. With KNN, the document must also have that vector. */
bool match_document(struct query *query, const struct document *document);
/* Return the exact distance, or NaN if the value is missing. */
double match_distance(const struct query *query,
                      const struct query_vector *target, struct bytes value);

/* Return the field from which sort values are made, or -1 if there are none. */
int match_sort_field(const struct query *query);
/* Make the sort value from that field's value. It is empty if that is missing,
 * and valid until the query is used again. */
struct bytes match_sort_value(struct query *query, struct bytes value);
/* The same for a known distance, with QUERY_BY_DISTANCE. */
struct bytes match_sort_number(char out[8], double number);
/* Order two results by their sort values and keys, as memcmp() would. */
int match_compare(const struct query *query, struct bytes sort,
                  struct bytes key, struct bytes other_sort,
                  struct bytes other_key);

/* Append what a result shows of the document: names and values in turn, each
 * after its size in four little-endian bytes. Return false without memory, or
 * once `out` holds more than `bytes_max`, unless that is 0. */
WARN_UNUSED bool match_content(struct query *query, struct document *document,
                               uint64_t bytes_max, struct buf *out);

#endif
