/*
 * operation.h - the encoding of one change to a collection's elements.
 *
 * Change sets and images are both sequences of these. Each starts with its u8
 * code. `bytes` is a varint size and the data.
 *
 *     1 PUT           bytes name; then for a hash: bytes value, varint expiry;
 *                     for a sorted set: f64 score; for a stream: bytes value
 *     2 REMOVE        bytes name
 *     3 REMOVE_RANGE  varint rank, varint count
 *     4 INSERT        varint rank, bytes value
 *     5 SET           varint rank, bytes value
 *     6 PATCH         varint rank, varint offset, bytes value
 *     7 EXPIRE        varint Unix milliseconds, 0: never
 *     8 MARK          u8 flags (1: of the expiry, 2: unfenced), u64 stamp,
 *                     bytes name. In images only.
 */
#ifndef STORAGE_TYPES_OPERATION_H
#define STORAGE_TYPES_OPERATION_H

#include "bus/wire.h"
#include "storage/types/overlay.h"

enum operation_code {
    OPERATION_PUT = 1,
    OPERATION_REMOVE = 2,
    OPERATION_REMOVE_RANGE = 3,
    OPERATION_INSERT = 4,
    OPERATION_SET = 5,
    OPERATION_PATCH = 6,
    OPERATION_EXPIRE = 7,
    OPERATION_MARK = 8,
};

struct operation {
    enum operation_code code;
    struct element element; /* EXPIRE uses expire_ms */
    uint64_t rank, count;   /* PATCH: count is the offset */
    struct mark mark;
};

/* Return false, with `out` unchanged, if a large operation finds no memory. */
WARN_UNUSED bool operation_write(struct buf *out, enum value_type type,
                                 const struct operation *operation);
/* Return false if it is malformed or cannot apply to the collection. */
bool operation_read(struct wire_reader *reader,
                    const struct collection *collection, struct operation *out);

#endif
