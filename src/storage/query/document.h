/*
 * document.h - read the fields of a schema from a hash or a JSON document.
 *
 * Each field's value is one run of bytes, so that a row can copy it:
 *
 *     TAG, TEXT, GEO   the text; in JSON, WORDS_BREAK separates several
 *     NUMERIC          one or more doubles in the machine's format, unaligned
 *     VECTOR           schema_vector_bytes() of finite, little-endian elements
 */
#ifndef STORAGE_QUERY_DOCUMENT_H
#define STORAGE_QUERY_DOCUMENT_H

#include "base/buf.h"
#include "storage/query/schema.h"
#include "storage/query/words.h"
#include "storage/types/collection.h"

/* Zero it before the first use. One thread may reuse it for any schema. */
struct document {
    const struct schema *schema;
    const struct collection *collection;
    /* Valid until the collection changes. `data` is NULL if it is missing. */
    struct bytes values[SCHEMA_FIELDS_MAX];
    int64_t expire_ms; /* the first expiry of one of those fields; 0: none */
    struct buf converted, matches;
    struct words words;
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
/* Append the value of a hash's field, or the first match of a JSONPath, as a
 * result shows it. Return ERR_UNKNOWN if there is none, or ERR_MEMORY. */
WARN_UNUSED int document_show(struct document *document, struct bytes path,
                              struct buf *out);
/* Return the bits of all tags, words or stems of a TAG or TEXT field. */
uint64_t document_signature(struct document *document, uint32_t field);

#endif
