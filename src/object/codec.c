#include "object/codec.h"

#include "base/memory.h"
#include "base/pack.h"
#include "object/checksum.h"

enum { SIZE_BYTES = 4, LENGTHS_BYTES = 8 };

size_t
codec_encode(struct bytes value, char *out, size_t most)
{
    size_t size;

    ASSERT(value.size <= CODEC_VALUE_MAX && most > SIZE_BYTES);
    size = pack_bytes(value, out + SIZE_BYTES, most - SIZE_BYTES);
    bytes_put_little(out, value.size, SIZE_BYTES);
    return size > 0 ? SIZE_BYTES + size : 0;
}

/* Return 0 for a size that is damaged, so that nobody allocates it. */
static uint32_t
decoded_size(struct bytes encoded)
{
    uint64_t size =
        encoded.size > SIZE_BYTES ? bytes_little(encoded.data, SIZE_BYTES) : 0;

    return size <= CODEC_VALUE_MAX ? (uint32_t)size : 0;
}

bool
codec_decode(struct bytes encoded, uint32_t check, char *out, uint32_t most,
             uint32_t *size)
{
    *size = decoded_size(encoded);
    return *size > 0 && *size <= most &&
           unpack_bytes(
               bytes_of(encoded.data + SIZE_BYTES, encoded.size - SIZE_BYTES),
               out, *size) &&
           checksum_of(bytes_of(out, *size)) == check;
}

bool
codec_verify(struct bytes encoded, uint32_t check)
{
    uint32_t size = decoded_size(encoded);
    /* Lack of memory must not look like damage. */
    char *value = mem_must((size_t)size + 1);
    bool is_ok = codec_decode(encoded, check, value, size, &size);

    mem_free(value);
    return is_ok;
}

size_t
codec_value_bytes(const struct object *object)
{
    struct bytes value = object_value(object);

    return codec_is_used(object) ? decoded_size(value) : value.size;
}

/* A value may be short enough for the narrow header only when compressed. */
static bool
must_widen(const struct object *object)
{
    return !(object->flags & OBJECT_WIDE) &&
           codec_value_bytes(object) > UINT8_MAX;
}

uint64_t
codec_plain_bytes(const struct object *object)
{
    if (!codec_is_used(object)) return object_total_bytes(object);
    return object_bytes(object) - object_value(object).size +
           codec_value_bytes(object) + (must_widen(object) ? LENGTHS_BYTES : 0);
}

bool
codec_expand(const struct object *object, struct object *out)
{
    struct bytes value = object_value(object);
    const char *lead =
        object->rest + (object->flags & OBJECT_WIDE ? LENGTHS_BYTES : 0);
    const char *tail = value.data + value.size;
    uint32_t size = decoded_size(value);
    const uint32_t lengths[2] = {(uint32_t)object_key(object).size, size};
    char *at = out->rest;

    ASSERT(codec_is_used(object));
    *out = *object;
    out->flags &= (uint16_t)~FORM_COMPRESSED;
    if (must_widen(object)) {
        out->flags |= OBJECT_WIDE;
        out->key_short = out->value_short = 0;
    }
    if (out->flags & OBJECT_WIDE) {
        memcpy(at, lengths, LENGTHS_BYTES);
        at += LENGTHS_BYTES;
    } else {
        out->value_short = (uint8_t)size;
    }
    memcpy(at, lead, (size_t)(value.data - lead));
    at += value.data - lead;
    memcpy(at + size, tail,
           (size_t)((const char *)object + object_bytes(object) - tail));
    return codec_decode(value, object->check, at, size, &size);
}
