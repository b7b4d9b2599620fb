/*
 * change_set.h - what one command did to one collection.
 *
 * A change set is what is replicated and logged in place of the value:
 *
 *     u8 flags | [u8 type] | u64 base | [u64 overlay version] | u64 stamp |
 *     u32 size | operations (operation.h)
 *
 *     flags  0x03 enum change_mode, 0x04 a renewal, 0x08 folds the overlay,
 *            0x10 has an overlay version, 0xe0 type_short_code()
 *
 * A renewal changes only expiry times.
 *
 * It applies only to the exact version that it was made on: the stamp `base`
 * and that overlay version. The exception is an unfenced change to a map, which
 * merges by element into any copy whose own base is at least `base`.
 */
#ifndef STORAGE_TYPES_CHANGE_SET_H
#define STORAGE_TYPES_CHANGE_SET_H

#include "bus/wire.h"
#include "storage/types/layout.h"

struct change_set {
    enum value_type type;
    enum change_mode mode;
    bool folds, is_renewal;
    struct stamp base, stamp;
    uint64_t overlay_version;
    struct bytes operations;
    struct bytes whole; /* its encoding */
};

/* Start a change. change->ops, if set, must be empty. A change to a list,
 * stream or string is always CHANGE_FENCED. */
void change_set_begin(struct collection *collection, struct change *change);
/* Finish it, and return false if nothing changed. All owners have the writes up
 * to `through`. change->ops then holds the encoded change set. */
bool change_set_end(struct collection *collection, struct stamp through);
/* Flag a change that has not ended as a renewal if it is one so far. */
bool change_set_mark_renewal(struct change *change);

/* Borrows from the reader. Return false if it is malformed. */
bool change_set_read(struct wire_reader *reader, struct change_set *out);
bool change_set_fits(const struct change_set *set,
                     const struct collection *collection);
/* Apply a change set that fits. Return false if it is malformed or memory runs
 * out; the collection is then partly changed. */
bool change_set_apply(const struct change_set *set,
                      struct collection *collection, struct stamp through);
/* Apply operations without a change set around them, as an image has them. */
bool change_set_run(struct collection *collection, struct bytes operations);

#endif
