/*
 * siblings.h - the encoding of a key's concurrent writes.
 *
 * With `conflict-policy siblings` a key is a set of writes, each a string or a
 * deletion. The main write is stored in the object or record itself. The others
 * follow it in this little-endian format:
 *
 *     u64 stamp | u8 flags | [i64 expiry | u64 its stamp]
 *     | [u8 count | u64 each: its vector] | u32 value bytes | value
 *
 *     flags  0x01 deletion, 0x08 raw, 0x10 never "int", 0x40 has an expiry,
 *            0x80 has a vector
 */
#ifndef STORAGE_OBJECT_SIBLINGS_H
#define STORAGE_OBJECT_SIBLINGS_H

#include "bus/wire.h"
#include "storage/object/cells.h"

enum {
    SIBLINGS_MAX = 8,             /* including the main write */
    SIBLINGS_BYTES_MAX = 1 << 20, /* of the others, encoded */
};

/* Return false if the encoding is malformed or exceeds the limits. */
bool siblings_ok(struct bytes encoded);
/* Decode one sibling. Return false if it is malformed. */
bool siblings_read(struct wire_reader *reader, struct cells *cells);
void siblings_write(struct buf *out, const struct cells *cells);
size_t siblings_encoded_bytes(const struct cells *cells);

/* Add the siblings, and all that they have seen, to a version vector. */
void siblings_see(struct bytes encoded, struct vector *vector);
/* The newest stamp of any of their cells. */
struct stamp siblings_newest(struct bytes encoded);
/* Their contributions to the key's version and checksum, in any order. */
uint64_t siblings_version(struct bytes encoded);
uint32_t siblings_check(struct bytes encoded);
/* The main write's contribution to the version of a key that has siblings. */
uint64_t siblings_main_version(struct stamp stamp);

#endif
