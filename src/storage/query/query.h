/*
 * query.h - the arguments of FT.SEARCH, parsed against a schema.
 *
 * A query owns all its bytes, but borrows the schema. It is for one thread.
 * Each node of a search parses the same arguments. match.h applies the result.
 */
#ifndef STORAGE_QUERY_QUERY_H
#define STORAGE_QUERY_QUERY_H

#include "storage/query/document.h"

enum {
    QUERY_DEPTH_MAX = 32,
    QUERY_NODES_MAX = 65536,
    QUERY_TERMS_MAX = 4 * QUERY_NODES_MAX, /* with stems and stop words */
    QUERY_BYTES_MAX = 16 << 20,            /* with its parameters put in */
    QUERY_VECTORS_MAX = 16,
    QUERY_RETURNS_MAX = 1024,
    QUERY_RESULTS_MAX = 1000000,
};

/* Below feature level 13, any node may run release 1.0. Every query is then
 * read and answered as that does, whatever its DIALECT. */
enum query_dialect { QUERY_LEVEL_12, QUERY_DIALECT_1, QUERY_DIALECT_2 };

enum query_kind {
    QUERY_ALL,
    QUERY_AND,      /* one or more children */
    QUERY_OR,       /* any number; without children it matches nothing */
    QUERY_NOT,      /* one child */
    QUERY_OPTIONAL, /* one child, which only adds to the score */
    /* The rest are leaves. Only QUERY_MISSING matches no value. */
    QUERY_MISSING,
    QUERY_NUMBER,
    QUERY_GEO,
    QUERY_RANGE,
    /* These may have TERMS_ANY_TEXT as their field. */
    QUERY_TERMS, /* any of them: a word and its stems, or a list of tags */
    QUERY_PHRASE,
    QUERY_PATTERN, /* a word or tag with stars, or a fuzzy word */
};

/* Flags in the low bits of a query's term. */
enum {
    QUERY_TERM_IS_STEM = 1,
    QUERY_TERM_IS_DERIVED = 2, /* from the word; $weight does not apply */
};

/* The children of AND and OR are ordered by cost: numbers and tags, then text,
 * then vectors. */
struct query_node {
    enum query_kind kind;
    uint32_t first, next; /* child and sibling; 0: none */
    uint32_t field;
    double weight;
    union {
        struct {
            double low, high; /* NUMBER: both inclusive */
        };
        struct geo_point centre;
        /* PATTERN: its letters. PHRASE: words, each after its uint32_t size. */
        struct bytes text;
    };
    double radius_m;
    uint32_t first_term, term_count; /* TERMS, PHRASE: sorted */
    uint32_t pattern;                /* its place in `patterns`, if it scores */
    uint8_t vector;                  /* RANGE: its place in `vectors` */
    uint8_t edits;                   /* of a fuzzy word */
    bool is_open_left, is_open_right; /* a star on that side */
    bool scores;                      /* and the search needs that */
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
    QUERY_BY_SCORE,
    QUERY_BY_FIELD,    /* `sort_by` is a field */
    QUERY_BY_DISTANCE, /* `sort_by` is a place in `vectors` */
};

struct query_return {
    struct bytes source, name;
};

struct query {
    const struct schema *schema;
    const struct hash_key *key; /* of terms */
    enum query_dialect dialect;
    struct buf terms;         /* uint64_t, of all leaves */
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

    bool with_scores, is_docscore;
    bool reads_terms;                  /* or lengths, of documents */
    struct terms_choice choice;        /* `wanted` has each term's hash once */
    bool needs_tally;                  /* before any document is scored */
    struct tally *tally;               /* owned; see tally.h */
    uint32_t *patterns, pattern_count; /* the nodes of those that score */
    bool expands[SCHEMA_FIELDS_MAX];   /* the fields that they are counted in */

    uint64_t work, work_max; /* in about nanoseconds; see leaf.h */
    struct words words;
    struct buf sort_value, first_term;
    struct buf blocks; /* pointers to what it owns */
    uint64_t bytes;    /* about all that it took when it was parsed */
};

/* Parse the arguments that follow the index's name; there is at least one.
 * `dialect` is the default. The key is borrowed. Return NULL on an error. */
struct query *query_parse(const struct schema *schema,
                          const struct hash_key *key,
                          enum query_dialect dialect, const struct bytes *args,
                          uint32_t count, struct query_error *error);
void query_free(struct query *query); /* NULL is fine */
/* Return the place in `vectors` of the distance with this name, or -1. */
int query_find_distance(const struct query *query, struct bytes name);

static inline const struct query_vector *
query_knn(const struct query *query)
{
    return query->has_knn ? &query->vectors[query->vector_count - 1] : NULL;
}

static inline enum document_level
query_level(const struct query *query)
{
    return query->dialect == QUERY_LEVEL_12 ? DOCUMENT_LEVEL_12
                                            : DOCUMENT_LEVEL_13;
}

static inline struct term_list
query_terms(const struct query *query, const struct query_node *leaf)
{
    const uint64_t *all = (const void *)query->terms.data;

    return (struct term_list){all != NULL ? all + leaf->first_term : NULL,
                              leaf->term_count};
}

/* Return true if the field is `scope`, or among TERMS_ANY_TEXT. */
static inline bool
query_covers(const struct query *query, uint32_t scope, uint32_t field)
{
    const struct schema_field *about = &query->schema->fields[field];

    return scope == TERMS_ANY_TEXT
               ? about->type == SCHEMA_TEXT && terms_has_field(about)
               : scope == field;
}

static inline bool
query_has_text(const struct query *query)
{
    for (uint32_t i = 0; i < query->schema->field_count; i++)
        if (query_covers(query, TERMS_ANY_TEXT, i)) return true;
    return false;
}

/* A word is counted in all text fields, even if its leaf names one. */
static inline uint32_t
query_counted_scope(const struct query *query, const struct query_node *leaf)
{
    return leaf->field != TERMS_ANY_TEXT &&
                   query->schema->fields[leaf->field].type == SCHEMA_TAG
               ? leaf->field
               : TERMS_ANY_TEXT;
}

#endif
