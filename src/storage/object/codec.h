/*
 * codec.h - the compressed encoding of a value. No other file knows its layout.
 *
 *     | u32 size of the plain value | LZ4 block |
 *     | u24 size | u8 flags and dictionary number | zstd frame |
 *
 * The second form exists only in memory. Its top bit is set, so a reader of the
 * log rejects it as too large.
 *
 * An object's `check` is that of the plain value, so digests do not depend on
 * the encoding, and decoding detects damage.
 */
#ifndef STORAGE_OBJECT_CODEC_H
#define STORAGE_OBJECT_CODEC_H

#include "storage/object/dictionary.h"
#include "storage/object/object.h"

enum {
    CODEC_VALUE_MIN = 256, /* for LZ4 */
    CODEC_DICTIONARY_VALUE_MIN = 64,
    CODEC_VALUE_MAX = 1024 * 1024, /* more would hold a slot's lock too long */
};

/* The largest encoding that is worth decoding. */
static inline size_t
codec_most_bytes(size_t plain)
{
    return plain - plain / 8;
}

/* The same with a dictionary, which costs more. Random text, such as base64,
 * stays above it. */
static inline size_t
codec_most_dictionary_bytes(size_t plain)
{
    return plain - plain / 4;
}

/* Return the encoded size, or 0 if it would exceed `most`. */
size_t codec_encode(struct bytes value, char *out, size_t most);
/* The same with a dictionary, to which the caller has a reference. */
size_t codec_encode_with(struct dictionaries *all, uint32_t number,
                         struct bytes value, char *out, size_t most);
/* Mark such a result as made while a better dictionary was being prepared. */
void codec_set_interim(char *encoded, bool is_interim);
/* Decode into `out` and set *size. Return false if the result exceeds `most`
 * bytes or does not match the checksum. `all` may be NULL. */
bool codec_decode(struct dictionaries *all, struct bytes encoded,
                  uint32_t check, char *out, uint32_t most, uint32_t *size);
/* Return true if the encoded value matches the checksum. */
bool codec_verify(struct dictionaries *all, struct bytes encoded,
                  uint32_t check);

static inline bool
codec_is_used(const struct object *object)
{
    return UNLIKELY((object->flags & FORM_COMPRESSED) == FORM_COMPRESSED);
}

/* For a compressed object. The number is 0 for LZ4. */
uint32_t codec_dictionary(const struct object *object);
bool codec_is_interim(const struct object *object);

/* The size that object_value() would have without compression. */
size_t codec_value_bytes(const struct object *object);
/* The same for object_total_bytes(). */
uint64_t codec_plain_bytes(const struct object *object);
/* Write a compressed object's plain form to `out`, which has
 * codec_plain_bytes(). Return false if the value is damaged. */
bool codec_expand(struct dictionaries *all, const struct object *object,
                  struct object *out);

/* Return true if the log's format cannot hold the object as it is. */
static inline bool
codec_is_logged_plain(const struct object *object)
{
    return codec_is_used(object) &&
           ((object->flags & OBJECT_VECTOR) || codec_dictionary(object) != 0);
}

/* As object_total_bytes(), for the form in which the object is logged. */
static inline uint64_t
codec_logged_bytes(const struct object *object)
{
    return codec_is_logged_plain(object) ? codec_plain_bytes(object)
                                         : object_total_bytes(object);
}

#endif
