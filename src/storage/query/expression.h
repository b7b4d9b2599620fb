/*
 * expression.h - parse the text of a query into its tree, for query.c.
 */
#ifndef STORAGE_QUERY_EXPRESSION_H
#define STORAGE_QUERY_EXPRESSION_H

#include "storage/query/tokens.h"

/* Set the query's tree, its vectors, and k before it is clamped. Each filter is
 * the three arguments of a FILTER. */
void expression_parse(struct parser *parser, const struct bytes *filters,
                      size_t filter_count);

#endif
