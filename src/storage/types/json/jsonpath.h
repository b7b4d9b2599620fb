/*
 * jsonpath.h - parse a path, and select the values that it names.
 *
 * The syntax is that of RFC 9535 without functions, plus the operator =~. A
 * *legacy* path lacks the leading $, and its first dot is optional.
 */
#ifndef STORAGE_TYPES_JSON_JSONPATH_H
#define STORAGE_TYPES_JSON_JSONPATH_H

#include "storage/types/json/doc.h"

enum { JSONPATH_BYTES_MAX = 64 * 1024 };

/* The comments name a node's children. */
enum jsonpath_kind {
    JSONPATH_ROOT,    /* $: segments */
    JSONPATH_CURRENT, /* @: segments */
    JSONPATH_STRING,
    JSONPATH_LITERAL, /* `start` is its rank in `literals` */

    JSONPATH_CHILDREN,    /* a segment: selectors */
    JSONPATH_DESCENDANTS, /* likewise */

    JSONPATH_NAME,
    JSONPATH_WILDCARD,
    JSONPATH_INDEX,
    JSONPATH_SLICE,
    JSONPATH_FILTER, /* a condition */

    JSONPATH_OR,  /* conditions */
    JSONPATH_AND, /* conditions */
    JSONPATH_NOT, /* a condition */
    /* One or two of the first four kinds. */
    JSONPATH_EXISTS,
    JSONPATH_EQUAL,
    JSONPATH_UNEQUAL,
    JSONPATH_AT_MOST,
    JSONPATH_AT_LEAST,
    JSONPATH_MATCHES,
    JSONPATH_LESS,
    JSONPATH_GREATER,
};

struct jsonpath_node {
    enum jsonpath_kind kind;
    uint32_t first, next; /* child and sibling; 0: none */
    bool has_start, has_end;
    int64_t start, end, step;
    struct bytes text;
    struct pattern *pattern; /* owned */
};

/* Node 0 is the root. It borrows from the parsed text. */
struct jsonpath {
    struct buf nodes, strings;
    struct collection literals;
    bool is_legacy;
    bool has_blanks; /* before a segment */
    size_t error_at;
    int64_t *pattern_steps; /* set after parsing: `spare` of pattern.h */
};

static inline struct jsonpath_node *
jsonpath_node(const struct jsonpath *path, uint32_t index)
{
    return (struct jsonpath_node *)(void *)path->nodes.data + index;
}

bool jsonpath_is_legacy(struct bytes text);
/* Return NULL or the reason for a failure. jsonpath_deinit() must follow. */
const char *jsonpath_parse(struct jsonpath *path, struct bytes text,
                           struct pool *pool);
void jsonpath_deinit(struct jsonpath *path);
bool jsonpath_is_root(const struct jsonpath *path);
/* If every segment is one name or index, remove the last and return it. */
const struct jsonpath_node *jsonpath_take_last(struct jsonpath *path);

struct jsonpath_match {
    uint32_t rank;
    uint32_t depth; /* the containers around it */
};

/* The work that one command may spend on a document: enough for some tens of
 * passes over it. */
int64_t jsonpath_steps(const struct collection *doc);
/* What regular expressions may spend in addition, since they take several steps
 * for each byte. */
int64_t jsonpath_pattern_steps(const struct collection *doc);
/* Replace `matches` with an array of struct jsonpath_match, and subtract the
 * work from *steps. Return false if steps or memory ran out. */
bool jsonpath_select(const struct jsonpath *path, const struct collection *doc,
                     int64_t *steps, struct buf *matches);

#endif
