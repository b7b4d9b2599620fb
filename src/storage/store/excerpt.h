/*
 * excerpt.h - a key's value, or the part of it that one command needs, as bytes
 * for a node that does not own the key.
 *
 *     absent       nothing
 *     string       u8 0 | u8 1 raw, 2 text | i64 expiry | the bytes
 *     collection   u8 enum value_type | u8 0 | i64 expiry | operations
 *     piece        u8 type | u8 4 | i64 expiry | varint rank | varint count |
 *                  operations
 *     preloaded    u8 type | u8 8 | i64 expiry | u64 id | [operations]
 *     filtered     u8 type | u8 16 | i64 expiry | u64 the key's elements |
 *                  operations
 *
 * It has no version. The key's slot must be locked.
 */
#ifndef STORAGE_STORE_EXCERPT_H
#define STORAGE_STORE_EXCERPT_H

#include "base/buf.h"
#include "storage/store/store.h"

struct collection;

/* A partial excerpt keeps the key's type. It has `ends` elements from each end
 * of a list, set or sorted set, at least one element of another collection, and
 * nothing of a string. */
struct excerpt_range {
    uint64_t ends;       /* 0: the whole value */
    struct bytes member; /* of a set; included if it exists */
};

/* A range with these ends has a whole excerpt as its member. It asks for the
 * members of a set or sorted set that are also in that one. */
#define EXCERPT_FILTERED UINT64_MAX

/* Other forms of a large collection, for preload.h. A range asks for one with
 * no ends, and u8 form | u64 number as its member. */
enum excerpt_form {
    EXCERPT_WHOLE,
    EXCERPT_PIECE,     /* from this rank on */
    EXCERPT_REFERENCE, /* to the preload with this id */
    EXCERPT_BOTH,      /* that and the elements */
};
enum { EXCERPT_FORM_BYTES = 9 };

struct preload_piece;

struct excerpt_range excerpt_range_of_form(char room[EXCERPT_FORM_BYTES],
                                           enum excerpt_form form,
                                           uint64_t number);
/* Return false if the excerpt is no piece. */
bool excerpt_read_piece(struct bytes excerpt, struct preload_piece *piece);
/* Return false for a bare reference, unless its preload is ready and the
 * excerpt need not last. */
bool excerpt_is_usable(struct store *store, struct bytes excerpt,
                       bool must_last);

/* Return false without memory, or if the value cannot be read. */
WARN_UNUSED bool excerpt_write(struct store *store, const struct store_key *key,
                               const struct excerpt_range *range,
                               int64_t wall_ms, struct buf *out);
/* Give the key this value. The caller undoes that before it unlocks the slot.
 * Return false without memory, or if the excerpt is malformed. */
WARN_UNUSED bool excerpt_put(struct store *store, const struct store_key *key,
                             struct bytes excerpt, int64_t wall_ms);
/* Return true if the key's expiry is not after `wall_ms`. */
bool excerpt_has_expired(struct bytes excerpt, int64_t wall_ms);
/* If the excerpt is filtered, set *count to the size of its key. */
void excerpt_read_count(struct bytes excerpt, uint64_t *count);
/* Return the type of an excerpt that is not empty. It is not validated. */
enum value_type excerpt_type(struct bytes excerpt);
/* Add its elements to a collection of that type. Fails as excerpt_put(). */
WARN_UNUSED bool excerpt_load(struct collection *collection,
                              struct bytes excerpt);

#endif
