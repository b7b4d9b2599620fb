/*
 * compression.h - compress, expand and read the entries of a locked slot.
 */
#ifndef STORAGE_STORE_COMPRESSION_COMPRESSION_H
#define STORAGE_STORE_COMPRESSION_COMPRESSION_H

#include "storage/object/object.h"

struct found;
struct store;
struct store_key;

/* Compress the entry's value, or renew an outdated encoding. Return false if it
 * is not eligible or would shrink by less than an eighth. */
bool compression_compress(struct store *store, struct found *found);
/* Return true if the value of a compressible object would shrink enough. */
bool compression_would_pay(struct store *store, const struct object *object);
/* Return true if the key has a compressed value. */
bool compression_is_used(struct store *store, const struct store_key *key);
/* Store it plain. Return NULL if the value is damaged or memory runs out. */
struct object *compression_expand(struct store *store, struct found *found);
/* The same, but return a decoded copy and leave the entry compressed. The copy
 * must not be edited or pinned. It lasts until the slot is unlocked or its
 * copies are dropped, as by an export, a late deletion or a nested command. */
struct object *compression_copy(struct store *store, struct found *found);

/* Return true for a decoded copy of a value above 255 bytes. */
static inline bool
compression_is_copy(const struct object *object)
{
    return (object->flags & OBJECT_WIDE) && object->value_short != 0;
}

/* Free all of the slot's copies early, between the keys of a long walk. */
void compression_drop_copies(struct store *store, uint32_t slot);
/* For store_unlock(): free them, and compress or postpone the arrivals. */
void compression_finish(struct store *store, uint32_t slot);

/* ---- These need no lock. ---- */

/* Count bytes that a loader has yet to read as if they were in memory. */
void compression_expect(struct store *store, uint64_t bytes);
/* For tests: compress every value on arrival, even if it grows. */
void compression_force(struct store *store);
/* Return true if values are being compressed. */
bool compression_is_on(const struct store *store);
/* How much larger the values would be if none were compressed. */
uint64_t compression_saved_bytes(const struct store *store);
/* The part of that which a compacted log does not save. */
uint64_t compression_unlogged_bytes(const struct store *store);

#endif
