/*
 * What is not short enough to be inline.
 */
#include "bus/wire.h"

enum { VARINT_BYTES_MAX = 10 };

uint64_t
wire_varint_slowly(struct wire_reader *reader)
{
    const uint8_t *at = (const uint8_t *)reader->at;
    size_t most = reader->is_bad ? 0 : (size_t)(reader->end - reader->at);
    uint64_t value = 0;

#pragma GCC unroll 10
    for (uint32_t i = 0; i < VARINT_BYTES_MAX; i++) {
        uint64_t byte;

        if (i == most) break;
        byte = at[i];
        value |= (byte & 0x7f) << (7 * i);
        if (byte & 0x80) continue;
        /* one way to write each number: no zeros on top, no bit beyond 64 */
        if ((i > 0 && byte == 0) || (i == VARINT_BYTES_MAX - 1 && byte > 1))
            break;
        reader->at += i + 1;
        return value;
    }
    reader->is_bad = true;
    return 0;
}

struct bytes
wire_bytes_slowly(struct wire_reader *reader)
{
    uint64_t size = wire_varint(reader);

    if (size > SIZE_MAX) reader->is_bad = true;
    return wire_take(reader, (size_t)size);
}

struct bytes
wire_rest(struct wire_reader *reader)
{
    if (reader->is_bad) return (struct bytes){NULL, 0};
    return wire_take(reader, (size_t)(reader->end - reader->at));
}

void
wire_put_varint_slowly(struct buf *out, uint64_t value)
{
    uint8_t spare[VARINT_BYTES_MAX];
    bool fits = out->room - out->used >= VARINT_BYTES_MAX;
    uint8_t *bytes = fits ? (uint8_t *)out->data + out->used : spare;
    size_t count = 0;

    while (value >= 0x80) {
        bytes[count++] = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    bytes[count++] = (uint8_t)value;
    if (fits) {
        out->used += count;
    } else {
        buf_must_add(out, bytes, count);
    }
}

void
wire_put_bytes_slowly(struct buf *out, struct bytes bytes)
{
    wire_put_varint(out, bytes.size);
    wire_put_raw(out, bytes);
}
