/*
 * What is not short enough to be inline.
 */
#include "bus/wire.h"

enum { VARINT_BYTES_MAX = 10 };

/* Runs and tenures are clock stamps of nine bytes, and each message of a set
 * has several. Their first eight bytes are converted as one word. */
#define ALL_CONTINUE UINT64_C(0x8080808080808080)

/* Join the low seven bits of each byte. */
static uint64_t
gather(uint64_t word)
{
    word = (word & 0x007f007f007f007f) | (word & 0x7f007f007f007f00) >> 1;
    word = (word & 0x00003fff00003fff) | (word & 0x3fff00003fff0000) >> 2;
    return (word & 0x000000000fffffff) | (word & 0x0fffffff00000000) >> 4;
}

/* The inverse, for the low 56 bits. */
static uint64_t
scatter(uint64_t bits)
{
    bits = (bits & 0x000000000fffffff) | (bits << 4 & 0x0fffffff00000000);
    bits = (bits & 0x00003fff00003fff) | (bits << 2 & 0x3fff00003fff0000);
    return (bits & 0x007f007f007f007f) | (bits << 1 & 0x7f007f007f007f00);
}

/* Read at most `most` bytes. */
static ALWAYS_INLINE uint64_t
read_varint(struct wire_reader *reader, size_t most)
{
    const uint8_t *at = (const uint8_t *)reader->at;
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

uint64_t
wire_varint_slowly(struct wire_reader *reader)
{
    const uint8_t *at = (const uint8_t *)reader->at;
    size_t left = (size_t)(reader->end - reader->at);
    uint64_t word, ends;

    if (UNLIKELY(reader->is_bad)) return 0;
    if (UNLIKELY(left < VARINT_BYTES_MAX)) return read_varint(reader, left);
    if (at[0] >= 0x80 && (int8_t)at[1] > 0) {
        reader->at += 2;
        return (at[0] & 0x7fU) | (uint64_t)at[1] << 7;
    }
    word = bytes_little(reader->at, 8);
    if ((ends = ~word & ALL_CONTINUE) != 0) {
        uint32_t last = (uint32_t)__builtin_ctzll(ends) / 8;

        if (at[last] == 0) return read_varint(reader, VARINT_BYTES_MAX);
        reader->at += last + 1;
        return gather(word & (ends ^ (ends - 1)));
    }
    if (at[8] == 0 || (at[8] >= 0x80 && at[9] != 1))
        return read_varint(reader, VARINT_BYTES_MAX);
    /* A tenth byte is 1, so the bit that announces it serves as bit 63. */
    reader->at += 9 + (at[8] >> 7);
    return gather(word) | (uint64_t)at[8] << 56;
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

static ALWAYS_INLINE size_t
write_varint(uint8_t *bytes, uint64_t value)
{
    uint8_t *at = bytes;

    if (value >> 56 != 0) {
        bytes_put_little((char *)at, scatter(value) | ALL_CONTINUE, 8);
        value >>= 56;
        at += 8;
    }
    for (; value >= 0x80; value >>= 7)
        *at++ = (uint8_t)(value | 0x80);
    /* Eight bits are left after the first eight bytes. */
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
    *at++ = (uint8_t)value;
    return (size_t)(at - bytes);
}

/* A buffer of exactly the right size must not grow. */
static NOINLINE void
put_varint_at_end(struct buf *out, uint64_t value)
{
    uint8_t spare[VARINT_BYTES_MAX];
    size_t size = write_varint(spare, value);

    buf_must_add(out, spare, size);
}

void
wire_put_varint_slowly(struct buf *out, uint64_t value)
{
    size_t used = out->used;

    if (UNLIKELY(out->room - used < VARINT_BYTES_MAX)) {
        put_varint_at_end(out, value);
    } else {
        out->used = used + write_varint((uint8_t *)out->data + used, value);
    }
}

void
wire_put_bytes_slowly(struct buf *out, struct bytes bytes)
{
    wire_put_varint(out, bytes.size);
    wire_put_raw(out, bytes);
}
