/*
 * leaf.h - test one leaf of a query against a document, or against its row.
 *
 * A row lacks long values, so it cannot always tell. Each function adds what it
 * has done to query->work, and gives up once that passes query->work_max.
 */
#ifndef STORAGE_QUERY_LEAF_H
#define STORAGE_QUERY_LEAF_H

#include "storage/query/query.h"

enum leaf_verdict { LEAF_NO, LEAF_YES, LEAF_UNKNOWN };

/* A document or a row. */
struct subject {
    struct term_list terms; /* at least those that the query names */
    uint32_t length;
    /* Get a value as document.h defines it. Return false if it is unknown. */
    bool (*read)(const struct subject *subject, uint32_t field,
                 struct bytes *value);
    /* Return the entries of any term. */
    struct term_list (*find)(const struct subject *subject, uint64_t hash);
    const void *source;
    uint32_t at; /* for `read` and `find` */
};

enum leaf_verdict leaf_test(struct query *query, const struct query_node *leaf,
                            const struct subject *subject);
/* Return the exact distance to the nearest of the value's vectors, or NaN if it
 * is missing. */
double leaf_distance(const struct query *query,
                     const struct query_vector *target, struct bytes value);

/* `kind` is for terms_hash(). A stem comes with a + before it. Return false to
 * stop. */
typedef bool leaf_visitor(void *context, uint32_t kind, struct bytes term);

/* Visit the terms that fit a QUERY_PATTERN, in one field or TERMS_ANY_TEXT.
 * Return LEAF_YES if the visitor has stopped. */
enum leaf_verdict leaf_expand(struct query *query,
                              const struct query_node *leaf, uint32_t scope,
                              const struct subject *subject,
                              leaf_visitor *visit, void *context);

#endif
