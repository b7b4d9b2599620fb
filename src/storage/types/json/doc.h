/*
 * doc.h - a JSON document, stored as one row for each value.
 *
 * The rows are the elements of a collection that is addressed like a list, so a
 * change to one value is a change to one row. Each array and object (a
 * *container*) has an ID above that of its parent. Rows are sorted by group:
 *
 *     group       the rest of the row
 *     0           value                          the root
 *     2           code next ID                   absent without containers
 *     4 ID        value                          an array's elements, in order
 *     4 ID + 1    code serial | name | value     an object's members, in order
 *     4 ID + 2    name | code serial             members from the 16th serial
 * on
 *
 *     code    a number below 0xc0, or 0xbf + n and n bytes, big endian
 *     name    varint size | bytes
 *     value   u8 enum doc_kind | a string's bytes, or a little-endian number
 *             without its high zero bytes: a zigzag integer, an unsigned one,
 *             a double's bits, or an ID
 *
 * A change to a value moves no row that precedes it. Several values are
 * therefore changed in descending order of rank.
 *
 * Damaged rows give wrong values, but are never read past their end.
 */
#ifndef STORAGE_TYPES_JSON_DOC_H
#define STORAGE_TYPES_JSON_DOC_H

#include "storage/types/layout.h"

enum {
    DOC_DEPTH_MAX = 128, /* containers within each other */
    DOC_BYTES_MAX = 128 * 1024 * 1024,
    DOC_ROWS_MAX = 4 * 1024 * 1024,
};

/* The numbers are part of the log and bus formats. */
enum doc_kind {
    DOC_NULL,
    DOC_FALSE,
    DOC_TRUE,
    DOC_INTEGER,
    DOC_UNSIGNED, /* above INT64_MAX */
    DOC_DOUBLE,
    DOC_STRING,
    DOC_ARRAY,
    DOC_OBJECT,
};

/* A string is valid until its document changes. A container without a document
 * is empty. */
struct doc_value {
    enum doc_kind kind;
    union {
        int64_t integer;
        uint64_t large;
        double real;
        struct bytes text;
        struct {
            const struct collection *doc;
            uint64_t id;
        };
    };
};

/* A value and where it is. */
struct doc_node {
    struct doc_value value;
    uint32_t rank;
    uint64_t parent; /* its ID; 0 for the root */
    bool is_member;
    uint64_t serial;
    struct bytes name;
};

static inline bool
doc_is_container(const struct doc_value *value)
{
    return value->kind >= DOC_ARRAY;
}

static inline bool
doc_is_number(const struct doc_value *value)
{
    return value->kind >= DOC_INTEGER && value->kind <= DOC_DOUBLE;
}

static inline struct doc_value
doc_integer(int64_t integer)
{
    return (struct doc_value){.kind = DOC_INTEGER, .integer = integer};
}

/* ---- reading ---- */

/* The root has rank 0. */
struct doc_node doc_at(const struct collection *doc, uint64_t rank);
bool doc_is_too_large(const struct collection *doc);

/* The ranks of a container's children. */
struct doc_span {
    uint32_t first, count;
};

struct doc_span doc_span_of(const struct doc_value *container);
bool doc_find(const struct doc_value *object, struct bytes name,
              struct doc_node *out);

struct doc_children {
    const struct collection *doc;
    struct tree_cursor cursor;
    uint64_t group;
    uint32_t rank;
};

/* A scalar has no children. The document must not change during the walk. */
void doc_children_open(struct doc_children *children,
                       const struct doc_value *value);
bool doc_children_next(struct doc_children *children, struct doc_node *out);

/* Append the uint64_t IDs of the value and all containers in it, and return the
 * bytes of their rows. Without memory, the IDs are incomplete and the result is
 * UINT64_MAX. */
uint64_t doc_survey(const struct doc_value *value, struct buf *ids);

/* ---- writing; a given value must not belong to the changed document ---- */

/* Add a root. A stored document has one; a list of arguments has several, whose
 * ranks count from 0. */
void doc_add_root(struct collection *doc, const struct doc_value *value);
void doc_replace(struct collection *doc, uint64_t rank,
                 const struct doc_value *value);
void doc_insert(struct collection *doc, const struct doc_value *array,
                uint64_t index, const struct doc_value *value);
/* The object must not have that name. */
void doc_add_member(struct collection *doc, const struct doc_value *object,
                    struct bytes name, const struct doc_value *value);
void doc_append_text(struct collection *doc, uint64_t rank, struct bytes text);
/* Remove neighbouring children of one container. */
void doc_remove(struct collection *doc, struct doc_span span);
/* Apply a merge patch (RFC 7396). A null patch removes a member. */
void doc_merge(struct collection *doc, uint64_t rank,
               const struct doc_value *patch);

/* Writes a new value breadth first, which only appends rows. The containers
 * are opened in the order in which they were added. */
struct doc_filler {
    struct collection *doc;
    uint64_t first_id, open_id, next_id;
    uint64_t rank, serial;
    struct buf row;
};

/* The first value that is added becomes a root. */
void doc_filler_begin(struct doc_filler *filler, struct collection *doc);
/* `name` is NULL unless an object is open. A container starts empty. */
void doc_filler_add(struct doc_filler *filler, const struct bytes *name,
                    const struct doc_value *value);
void doc_filler_open_next(struct doc_filler *filler);
void doc_filler_end(struct doc_filler *filler);

#endif
