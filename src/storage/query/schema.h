/*
 * schema.h - the definition of an index, as FT.CREATE gives it.
 *
 * A schema has no name and never changes, so threads and names may share it.
 */
#ifndef STORAGE_QUERY_SCHEMA_H
#define STORAGE_QUERY_SCHEMA_H

#include "base/bytes.h"

enum {
    SCHEMA_FIELDS_MAX = 128,
    SCHEMA_DIMENSIONS_MAX = 32768,
    SCHEMA_BYTES_MAX = 32 * 1024, /* of the encoding */
};

/* Why a parser failed: a whole error reply, with its prefix. */
struct query_error {
    char text[200];
};

enum schema_type {
    SCHEMA_TAG,
    SCHEMA_NUMERIC,
    SCHEMA_TEXT,
    SCHEMA_GEO,
    SCHEMA_VECTOR,
};

enum schema_element {
    SCHEMA_FLOAT32,
    SCHEMA_FLOAT64,
    SCHEMA_FLOAT16,
    SCHEMA_BFLOAT16,
};

enum schema_metric { SCHEMA_COSINE, SCHEMA_IP, SCHEMA_L2 };

/* A field's flags, as bit numbers, in the order of FT.INFO. */
enum schema_flag {
    SCHEMA_CASESENSITIVE,
    SCHEMA_SORTABLE,
    SCHEMA_UNF,
    SCHEMA_NOSTEM,
    SCHEMA_NOINDEX, /* needs feature level 13 */
    SCHEMA_WITHSUFFIXTRIE,
    SCHEMA_INDEXEMPTY,
    SCHEMA_INDEXMISSING,
};

enum { SCHEMA_NOFREQS = 1 }; /* a bit of `options` */

/* The keywords of those enums, and of `options`. NULL ends each list. */
extern const char *const schema_types[],
    *const schema_elements[],
        *const schema_metrics[], *const schema_flags[], *const schema_options[];

struct schema_field {
    struct bytes path; /* a hash's field, or a JSONPath */
    struct bytes name; /* in queries */
    enum schema_type type;
    uint32_t flags;
    char separator; /* of tags; 0: none */
    enum schema_element element;
    enum schema_metric metric;
    uint32_t dimensions;
    double weight;
    /* Only FT.INFO uses the rest. */
    bool is_hnsw;
    int64_t edges, ef_construction;
};

struct schema {
    /* The arguments, each after its size in two little-endian bytes, with
     * keywords in upper case. All other bytes point into it. */
    struct bytes encoding;
    bool is_json;
    bool has_stop_words; /* its own, possibly none */
    uint32_t options;
    double score;
    uint32_t prefix_count; /* at least 1; an empty prefix covers all keys */
    uint32_t stop_word_count, field_count;
    struct bytes *prefixes;
    struct bytes *stop_words; /* in lower case, as given */
    struct bytes *sorted_stop_words;
    uint32_t stop_sizes[32]; /* a bit for each one's size, by its first byte */
    struct schema_field *fields;
};

/* Parse the arguments that follow the index's name. Return NULL on an error.
 * TEMPORARY belongs to the name, and is not part of the schema. */
struct schema *schema_parse(const struct bytes *args, uint32_t count,
                            bool *is_temporary, struct query_error *error);
/* Copy and parse an encoding. Return NULL if it is invalid. */
struct schema *schema_decode(struct bytes encoding);
void schema_free(struct schema *schema); /* NULL is fine */

/* Return true if the key has one of the prefixes. */
bool schema_covers(const struct schema *schema, struct bytes key);
/* Return the number of the field with this name, or -1. */
int schema_find(const struct schema *schema, struct bytes name);

static inline bool
schema_has_flag(const struct schema_field *field, enum schema_flag flag)
{
    return field->flags >> flag & 1;
}

static inline size_t
schema_element_bytes(enum schema_element element)
{
    return element == SCHEMA_FLOAT64 ? 8 : element == SCHEMA_FLOAT32 ? 4 : 2;
}

static inline size_t
schema_vector_bytes(const struct schema_field *field)
{
    return field->dimensions * schema_element_bytes(field->element);
}

#endif
