/*
 * operands.h - parse the leaves of a query, and build its tree.
 *
 * A function returns a node, or 0 if it has only stop words. A scope is the
 * field that the text is in, or TERMS_ANY_TEXT.
 */
#ifndef STORAGE_QUERY_OPERANDS_H
#define STORAGE_QUERY_OPERANDS_H

#include "storage/query/tokens.h"

enum { COST_COLUMN, COST_TEXT, COST_VECTOR, COST_COUNT };

/* The children of a future AND or OR, in one list for each cost. */
struct family {
    uint32_t first[COST_COUNT], last[COST_COUNT];
};

uint32_t operands_add_node(struct parser *parser, struct query_node node);
void operands_adopt(struct parser *parser, struct family *family,
                    uint32_t child);
/* An only child is returned as it is. */
uint32_t operands_add_parent(struct parser *parser, const struct family *family,
                             enum query_kind kind);
/* For QUERY_NOT and QUERY_OPTIONAL. */
uint32_t operands_add_above(struct parser *parser, uint32_t child,
                            enum query_kind kind);

/* Take @name. After a failure the result is still some field. */
uint32_t operands_take_field(struct parser *parser);
/* Parse the leaf that begins with this token. */
uint32_t operands_parse(struct parser *parser, enum token token,
                        uint32_t scope);
/* Parse =>{$weight: w} for a node, if it is next. */
void operands_parse_weight(struct parser *parser, uint32_t node);
/* Parse what follows => at the end of a query. */
void operands_parse_knn(struct parser *parser);
/* Parse the three arguments of FILTER. This replaces the parser's text. */
uint32_t operands_parse_filter(struct parser *parser,
                               const struct bytes args[3]);

#endif
