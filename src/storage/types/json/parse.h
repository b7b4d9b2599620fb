/*
 * parse.h - turn JSON text (RFC 8259) into a document.
 */
#ifndef STORAGE_TYPES_JSON_PARSE_H
#define STORAGE_TYPES_JSON_PARSE_H

#include "storage/types/json/doc.h"

#define DOC_TOO_DEEP "the document would be nested more than 128 levels deep"
#define DOC_TOO_LARGE "the document would exceed 128 MiB or 4194304 values"

enum doc_parse_result { DOC_PARSED, DOC_INVALID, DOC_NO_MEMORY };

struct doc_parser {
    uint64_t memory_max; /* in: for the parser's own use */
    /* in, optional: asked for that memory; returns false to refuse it */
    bool (*reserve)(void *context, uint64_t bytes);
    void *context;
    uint32_t depth;  /* out: the deepest so far; 0 for scalars */
    char error[224]; /* out: with DOC_INVALID */
};

/* Add the value to `doc` as a root. After a failure `doc` is useless. */
enum doc_parse_result doc_parse(struct doc_parser *parser, struct bytes text,
                                struct collection *doc);
/* Return true if doc_parse() accepts a member with this name. */
bool doc_is_valid_name(struct bytes name);

#endif
