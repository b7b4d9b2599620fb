/*
 * query.h - the arguments of FT.SEARCH, parsed against a schema.
 *
 * A query owns all its bytes, but borrows the schema. It is for one thread.
 * Each node of a search parses the same arguments. match.h applies the result.
 */
#ifndef STORAGE_QUERY_QUERY_H
#define STORAGE_QUERY_QUERY_H

#include "storage/query/schema.h"
#include "storage/query/words.h"

enum {
    QUERY_DEPTH_MAX = 32,
    QUERY_NODES_MAX = 65536,
    QUERY_BYTES_MAX = 16 << 20, /* with its parameters put in */
    QUERY_VECTORS_MAX = 16,
    QUERY_RETURNS_MAX = 1024,
    QUERY_RESULTS_MAX = 1000000,
};

enum query_kind {
    QUERY_ALL,
    QUERY_AND, /* one or more children */
    QUERY_OR,  /* any number; without children it matches nothing */
    QUERY_NOT, /* one child */
    /* The rest are leaves. Each tests one field. A word without a field is a
     * QUERY_OR over the text fields. Only QUERY_MISSING matches no value. */
    QUERY_MISSING,
    QUERY_NUMBER,
    QUERY_TAG,
    QUERY_WORD,
    QUERY_PHRASE,
    QUERY_RANGE,
};

/* The children of AND and OR are ordered by cost: numbers and tags, then text,
 * then vectors. */
struct query_node {
    enum query_kind kind;
    uint32_t first, next; /* child and sibling; 0: none */
    uint32_t field;
    /* TAG, WORD, PHRASE: the bits that a matching value's signature has. */
    uint64_t signature;
    double low, high; /* NUMBER: both inclusive */
    uint32_t vector;  /* RANGE: its place in `vectors` */
    /* TAG, WORD: the term. PHRASE: words, each after its uint32_t size. */
    struct bytes text;
    bool is_stem;                     /* of `text` */
    bool is_open_left, is_open_right; /* a star on that side */
    uint8_t cost;
};

/* The target of KNN or of a VECTOR_RANGE. */
struct query_vector {
    uint32_t field;
    struct bytes blob; /* like a document's value */
    double radius;     /* inclusive */
    struct bytes name; /* of the distance in results; empty: not returned */
};

enum query_order {
    QUERY_BY_KEY,
    QUERY_BY_FIELD,    /* `sort_by` is a field */
    QUERY_BY_DISTANCE, /* `sort_by` is a place in `vectors` */
};

struct query_return {
    struct bytes source, name;
};

struct query {
    const struct schema *schema;
    struct query_node *nodes; /* node 0 is unused */
    uint32_t root, node_count;
    struct query_vector vectors[QUERY_VECTORS_MAX];
    uint32_t vector_count;

    /* KNN keeps the k nearest of the matches that have the field, and only then
     * are they sorted. Its target is the last of `vectors`. */
    bool has_knn;
    uint32_t k;
    enum query_order order; /* by distance for KNN without SORTBY */
    uint32_t sort_by;
    bool is_descending;
    /* k and offset + count are clamped to QUERY_RESULTS_MAX. */
    uint32_t offset, count;
    bool is_clamped; /* the search must fail if its total exceeds that limit */
    int64_t timeout_ms; /* 0: none */

    bool has_content; /* false with NOCONTENT or RETURN 0 */
    bool is_verbatim;
    uint32_t return_count; /* 0: all fields */
    struct query_return *returns;

    struct words words;
    struct buf sort_value;
    struct buf blocks; /* pointers to what it owns */
};

/* Parse the arguments that follow the index's name; there is at least one.
 * Return NULL on an error. */
struct query *query_parse(const struct schema *schema, const struct bytes *args,
                          uint32_t count, struct query_error *error);
void query_free(struct query *query); /* NULL is fine */
/* Return the place in `vectors` of the distance with this name, or -1. */
int query_find_distance(const struct query *query, struct bytes name);

static inline const struct query_vector *
query_knn(const struct query *query)
{
    return query->has_knn ? &query->vectors[query->vector_count - 1] : NULL;
}

#endif
