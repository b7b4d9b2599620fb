/*
 * codec.h - the compressed encoding of a value. No other file knows its layout.
 *
 *     | u32 size of the plain value | LZ4 block |
 *
 * An object's `check` is that of the plain value, so digests do not depend on
 * the encoding, and decoding detects damage.
 */
#ifndef OBJECT_CODEC_H
#define OBJECT_CODEC_H

#include "object/object.h"

enum {
    CODEC_VALUE_MIN = 256,
    CODEC_VALUE_MAX = 1024 * 1024, /* more would hold a slot's lock too long */
};

/* Return the encoded size, or 0 if it would exceed `most`. */
size_t codec_encode(struct bytes value, char *out, size_t most);
/* Decode into `out` and set *size. Return false if the result exceeds `most`
 * bytes or does not match the checksum. */
bool codec_decode(struct bytes encoded, uint32_t check, char *out,
                  uint32_t most, uint32_t *size);
/* Return true if the encoded value matches the checksum. */
bool codec_verify(struct bytes encoded, uint32_t check);

static inline bool
codec_is_used(const struct object *object)
{
    return UNLIKELY((object->flags & FORM_COMPRESSED) == FORM_COMPRESSED);
}

/* The size that object_value() would have without compression. */
size_t codec_value_bytes(const struct object *object);
/* The same for object_total_bytes(). */
uint64_t codec_plain_bytes(const struct object *object);
/* Write a compressed object's plain form to `out`, which has
 * codec_plain_bytes(). Return false if the value is damaged. */
bool codec_expand(const struct object *object, struct object *out);

/* Return true if the log's format cannot hold the object as it is. */
static inline bool
codec_is_logged_plain(const struct object *object)
{
    return codec_is_used(object) && (object->flags & OBJECT_VECTOR);
}

/* As object_total_bytes(), for the form in which the object is logged. */
static inline uint64_t
codec_logged_bytes(const struct object *object)
{
    return codec_is_logged_plain(object) ? codec_plain_bytes(object)
                                         : object_total_bytes(object);
}

#endif
