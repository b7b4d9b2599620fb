/*
 * document.h - read the fields of a schema from a hash or a JSON document.
 *
 * Each field's value is one run of bytes, so that a row can copy it:
 *
 *     TAG, TEXT, GEO   the text; in JSON, WORDS_BREAK separates several
 *     NUMERIC          one or more doubles in the machine's format, unaligned
 *     VECTOR           one or more times schema_vector_bytes() of finite,
 *                      little-endian elements
 */
#ifndef STORAGE_QUERY_DOCUMENT_H
#define STORAGE_QUERY_DOCUMENT_H

#include "base/buf.h"
#include "storage/query/schema.h"
#include "storage/query/terms.h"
#include "storage/types/collection.h"
#include "storage/types/geohash.h"

/* Release 1.0 leaves out a document with several vectors in a field, and keeps
 * one with a malformed point. All nodes do so until the level is raised. */
enum document_level { DOCUMENT_LEVEL_12, DOCUMENT_LEVEL_13, DOCUMENT_LEVELS };

/* Zero it before the first use. One thread may reuse it for any schema. */
struct document {
    const struct schema *schema;
    const struct collection *collection;
    /* Valid until the collection changes. `data` is NULL if it is missing. */
    struct bytes values[SCHEMA_FIELDS_MAX];
    int64_t expire_ms; /* the first expiry of one of those fields; 0: none */
    bool is_left_out[DOCUMENT_LEVELS]; /* although it is DOCUMENT_OK */
    struct buf converted, matches;
    struct terms terms; /* for the caller to read */
};

enum document_status {
    DOCUMENT_OK,
    DOCUMENT_OTHER_TYPE, /* not a document of this schema */
    DOCUMENT_MALFORMED,  /* left out and counted; `expire_ms` is valid */
    DOCUMENT_NO_MEMORY,
};

enum document_status document_read(struct document *document,
                                   const struct schema *schema,
                                   const struct collection *collection);
void document_deinit(struct document *document);

/* Return true if the bytes are a value of this VECTOR field. */
bool document_is_vector(const struct schema_field *field, struct bytes blob);
/* Parse "longitude,latitude". Return false if it is no valid point. */
bool document_read_point(struct bytes text, struct geo_point *point);
/* Append the value of a hash's field, or the first match of a JSONPath, as a
 * result shows it. Return ERR_UNKNOWN if there is none, or ERR_MEMORY. */
WARN_UNUSED int document_show(struct document *document, struct bytes path,
                              struct buf *out);

#endif
