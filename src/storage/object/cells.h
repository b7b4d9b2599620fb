/*
 * cells.h - one write of a key, decoded for merging.
 *
 * A cell is a separately versioned part of a key: its base (a string, a
 * counter's base or a deletion), a counter's shares, or its expiry.
 */
#ifndef STORAGE_OBJECT_CELLS_H
#define STORAGE_OBJECT_CELLS_H

#include "base/bytes.h"
#include "base/hash.h"
#include "storage/version/vector.h"

enum cells_kind { CELLS_NOTHING, CELLS_TEXT, CELLS_NUMBER };

/* The bytes are borrowed from an object or a record. */
struct cells {
    struct stamp stamp; /* of the base */
    enum cells_kind kind;
    bool is_raw, is_text;
    struct bytes value;  /* TEXT: the string; NUMBER: the encoded counter */
    struct bytes vector; /* the writes that the base has seen */
    bool has_expiry;
    int64_t expire_ms;
    struct stamp expire_stamp;
};

/* The expiry cell's contribution to a key's version. This is a format. */
static inline uint64_t
cells_expiry_version(struct stamp stamp)
{
    return hash_mix(UINT64_C(0x7972697078450000), stamp.bits);
}

#endif
