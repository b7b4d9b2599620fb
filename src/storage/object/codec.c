#include "storage/object/codec.h"

#include "base/memory.h"
#include "base/pack.h"
#include "storage/object/checksum.h"

enum { SIZE_BYTES = 4, LENGTHS_BYTES = 8 };
enum { TAG_AT = 3, TAG_DICTIONARY = 0x80, TAG_INTERIM = 0x40 };

size_t
codec_encode(struct bytes value, char *out, size_t most)
{
    size_t size;

    ASSERT(value.size <= CODEC_VALUE_MAX && most > SIZE_BYTES);
    size = pack_bytes(value, out + SIZE_BYTES, most - SIZE_BYTES);
    bytes_put_little(out, value.size, SIZE_BYTES);
    return size > 0 ? SIZE_BYTES + size : 0;
}

size_t
codec_encode_with(struct dictionaries *all, uint32_t number, struct bytes value,
                  char *out, size_t most)
{
    size_t size;

    ASSERT(value.size <= CODEC_VALUE_MAX && most > SIZE_BYTES);
    size = dictionaries_encode(all, dictionaries_get(all, number), value,
                               out + SIZE_BYTES, most - SIZE_BYTES);
    bytes_put_little(out, value.size, TAG_AT);
    out[TAG_AT] = (char)(TAG_DICTIONARY | number);
    return size > 0 ? SIZE_BYTES + size : 0;
}

void
codec_set_interim(char *encoded, bool is_interim)
{
    encoded[TAG_AT] = (char)((encoded[TAG_AT] & ~TAG_INTERIM) |
                             (is_interim ? TAG_INTERIM : 0));
}

static uint32_t
tag_of(struct bytes encoded)
{
    uint32_t tag =
        encoded.size > SIZE_BYTES ? (uint8_t)encoded.data[TAG_AT] : 0;

    return tag & TAG_DICTIONARY ? tag : 0;
}

uint32_t
codec_dictionary(const struct object *object)
{
    return tag_of(object_value(object)) % DICTIONARY_NUMBERS;
}

bool
codec_is_interim(const struct object *object)
{
    return tag_of(object_value(object)) & TAG_INTERIM;
}

/* Return 0 for a size that is damaged, so that nobody allocates it. */
static uint32_t
decoded_size(struct bytes encoded)
{
    uint64_t size =
        encoded.size > SIZE_BYTES ? bytes_little(encoded.data, SIZE_BYTES) : 0;

    size -= (uint64_t)tag_of(encoded) << 8 * TAG_AT;
    return size <= CODEC_VALUE_MAX ? (uint32_t)size : 0;
}

bool
codec_decode(struct dictionaries *all, struct bytes encoded, uint32_t check,
             char *out, uint32_t most, uint32_t *size)
{
    uint32_t number = tag_of(encoded) % DICTIONARY_NUMBERS;
    struct bytes body;
    bool is_decoded;

    *size = decoded_size(encoded);
    if (*size == 0 || *size > most || (number != 0 && all == NULL))
        return false;
    body = bytes_of(encoded.data + SIZE_BYTES, encoded.size - SIZE_BYTES);
    is_decoded = number == 0
                     ? unpack_bytes(body, out, *size)
                     : dictionaries_decode(all, number, body, out, *size);
    if (is_decoded && checksum_of(bytes_of(out, *size)) == check) return true;
    /* The fault may be in zstd's tables, which no checksum covers. */
    dictionaries_withdraw(all, number);
    return false;
}

bool
codec_verify(struct dictionaries *all, struct bytes encoded, uint32_t check)
{
    uint32_t size = decoded_size(encoded);
    /* Lack of memory must not look like damage. */
    char *value = mem_must((size_t)size + 1);
    bool is_ok = codec_decode(all, encoded, check, value, size, &size);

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
codec_expand(struct dictionaries *all, const struct object *object,
             struct object *out)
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
    return codec_decode(all, value, object->check, at, size, &size);
}
