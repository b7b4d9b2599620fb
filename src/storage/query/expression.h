/*
 * expression.h - parse the text of a query into its tree, for query.c.
 */
#ifndef STORAGE_QUERY_EXPRESSION_H
#define STORAGE_QUERY_EXPRESSION_H

#include "storage/query/keywords.h"
#include "storage/query/query.h"

struct expression {
    struct query *query;
    struct keywords *in; /* receives the errors */
    struct bytes text;
    struct bytes *params; /* names and values in turn, sorted by name */
    uint32_t param_count; /* of pairs */
    size_t size;          /* of the text and the values put into it so far */
    size_t at;
    uint32_t depth;
};

/* Set the query's tree, its vectors, and k before it is clamped. */
void expression_parse(struct expression *parser);
/* Return memory that the query owns. After a failure it is NULL. */
void *expression_allocate(struct expression *parser, size_t size);
/* Return a copy that the query owns. After a failure it is empty. */
struct bytes expression_keep(struct expression *parser, struct bytes bytes);

#endif
