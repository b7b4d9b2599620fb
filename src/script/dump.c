#include "script/dump.h"

#include "script/shebang.h"

enum {
    OPCODE_LIBRARY = 245,
    RDB_VERSION = 10, /* Redis 7.0; later ones have the same libraries */
    VERSION_BYTES = 2,
    CRC_BYTES = 8,
    /* The first byte of a length. Below LENGTH_14 it is the length. */
    LENGTH_14 = 0x40,
    LENGTH_32 = 0x80,
    STRING_LZF = 0xc3,
    LZF_LITERALS_MAX = 32,
    LZF_LONG_MATCH = 7,
};

static uint64_t
crc64(struct bytes data)
{
    uint64_t table[256], crc;
    size_t i, bit;

    for (i = 0; i < ARRAY_LEN(table); i++) {
        for (crc = i, bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? UINT64_C(0x95ac9329ac4bc9b5) : 0);
        table[i] = crc;
    }
    for (crc = 0, i = 0; i < data.size; i++)
        crc = crc >> 8 ^ table[(uint8_t)crc ^ (uint8_t)data.data[i]];
    return crc;
}

void
dump_put_library(struct buf *payload, struct bytes source)
{
    wire_put_u8(payload, OPCODE_LIBRARY);
    wire_put_u8(payload, LENGTH_32);
    wire_put_u32(payload, __builtin_bswap32((uint32_t)source.size));
    wire_put_raw(payload, source);
}

void
dump_finish(struct buf *payload)
{
    wire_put_u16(payload, RDB_VERSION);
    wire_put_u64(payload, crc64(buf_bytes(payload)));
}

bool
dump_open(struct bytes payload, struct wire_reader *reader)
{
    size_t size = payload.size - CRC_BYTES;

    if (payload.size < VERSION_BYTES + CRC_BYTES ||
        bytes_little(payload.data + size, CRC_BYTES) !=
            crc64(bytes_of(payload.data, size)))
        return false;
    *reader = wire_reader(bytes_of(payload.data, size - VERSION_BYTES));
    return true;
}

static size_t
read_length(struct wire_reader *reader, uint8_t first)
{
    if (first < LENGTH_14) return first;
    if (first < LENGTH_32)
        return (size_t)(first - LENGTH_14) << 8 | wire_u8(reader);
    if (first > LENGTH_32) reader->is_bad = true;
    return __builtin_bswap32(wire_u32(reader));
}

/* LZF alternates runs of literals and references to earlier output. */
static bool
decompress(struct bytes packed, size_t size, struct buf *out)
{
    struct wire_reader reader = wire_reader(packed);

    while (!reader.is_bad && !wire_is_done(&reader) && out->used <= size) {
        size_t control = wire_u8(&reader), length = control >> 5, distance;

        if (control < LZF_LITERALS_MAX) {
            wire_put_raw(out, wire_take(&reader, control + 1));
            continue;
        }
        if (length == LZF_LONG_MATCH) length += wire_u8(&reader);
        distance = ((control & 31) << 8 | wire_u8(&reader)) + 1;
        if (distance > out->used) return false;
        for (length += 2; length > 0; length--)
            wire_put_u8(out, (uint8_t)out->data[out->used - distance]);
    }
    return !reader.is_bad && out->used == size;
}

bool
dump_next(struct wire_reader *reader, struct buf *source)
{
    size_t packed_size = 0, size;
    uint8_t first;

    source->used = 0;
    if (wire_is_done(reader)) return false;
    if (wire_u8(reader) != OPCODE_LIBRARY) reader->is_bad = true;
    first = wire_u8(reader);
    if (first == STRING_LZF) packed_size = read_length(reader, wire_u8(reader));
    size = read_length(reader, first == STRING_LZF ? wire_u8(reader) : first);
    if (size > SOURCE_BYTES_MAX) {
        reader->is_bad = true;
    } else if (first != STRING_LZF) {
        wire_put_raw(source, wire_take(reader, size));
    } else if (!decompress(wire_take(reader, packed_size), size, source)) {
        reader->is_bad = true;
    }
    return !reader->is_bad;
}
