#include "storage/object/siblings.h"

#include "storage/object/cells.h"
#include "storage/object/checksum.h"

enum sibling_flag {
    FLAG_NOTHING = 0x01,
    FLAG_RAW = 0x08,
    FLAG_TEXT = 0x10,
    FLAG_EXPIRY = 0x40,
    FLAG_VECTOR = 0x80,
};

#define SIBLING_NAME UINT64_C(0x676e696c62697300) /* of a sibling's cell */

/* Clocks count on from every stamp they hear of: none may be near the end. */
static bool
stamp_is_ok(struct stamp stamp)
{
    return stamp.bits > 0 && stamp.bits < UINT64_C(1) << 63;
}

bool
siblings_read(struct wire_reader *reader, struct cells *cells)
{
    uint32_t flags;

    *cells = (struct cells){.stamp = {wire_u64(reader)}};
    flags = wire_u8(reader);
    cells->kind = flags & FLAG_NOTHING ? CELLS_NOTHING : CELLS_TEXT;
    cells->is_raw = flags & FLAG_RAW;
    cells->is_text = flags & FLAG_TEXT;
    cells->has_expiry = flags & FLAG_EXPIRY;
    if (cells->has_expiry) {
        cells->expire_ms = (int64_t)wire_u64(reader);
        cells->expire_stamp.bits = wire_u64(reader);
        if (cells->expire_ms < 0 || !stamp_is_ok(cells->expire_stamp))
            return false;
    }
    if (flags & FLAG_VECTOR) {
        uint32_t count = wire_u8(reader);

        cells->vector = wire_take(reader, 8 * (size_t)count);
        if (count == 0 || !vector_ok(cells->vector, cells->stamp)) return false;
    }
    cells->value = wire_take(reader, wire_u32(reader));
    return !reader->is_bad && stamp_is_ok(cells->stamp) && !(flags & 0x26u) &&
           (cells->kind == CELLS_TEXT || cells->value.size == 0);
}

bool
siblings_ok(struct bytes encoded)
{
    struct wire_reader reader = wire_reader(encoded);
    struct cells cells;
    uint32_t count = 0;

    if (encoded.size > SIBLINGS_BYTES_MAX) return false;
    while (reader.at < reader.end) {
        if (count++ == SIBLINGS_MAX - 1 || !siblings_read(&reader, &cells))
            return false;
    }
    return true;
}

size_t
siblings_encoded_bytes(const struct cells *cells)
{
    return 8 + 1 + (cells->has_expiry ? 16u : 0u) +
           (cells->vector.size > 0 ? 1 + cells->vector.size : 0) + 4 +
           cells->value.size;
}

void
siblings_write(struct buf *out, const struct cells *cells)
{
    uint32_t flags = cells->kind == CELLS_NOTHING ? FLAG_NOTHING : 0;

    if (cells->is_raw) flags |= FLAG_RAW;
    if (cells->is_text) flags |= FLAG_TEXT;
    if (cells->has_expiry) flags |= FLAG_EXPIRY;
    if (cells->vector.size > 0) flags |= FLAG_VECTOR;
    wire_put_u64(out, cells->stamp.bits);
    wire_put_u8(out, (uint8_t)flags);
    if (cells->has_expiry) {
        wire_put_u64(out, (uint64_t)cells->expire_ms);
        wire_put_u64(out, cells->expire_stamp.bits);
    }
    if (cells->vector.size > 0) {
        wire_put_u8(out, (uint8_t)vector_count(cells->vector));
        buf_must_add(out, cells->vector.data, cells->vector.size);
    }
    wire_put_u32(out, (uint32_t)cells->value.size);
    buf_must_add(out, cells->value.data, cells->value.size);
}

void
siblings_see(struct bytes encoded, struct vector *vector)
{
    struct wire_reader reader = wire_reader(encoded);
    struct cells cells;

    while (reader.at < reader.end && siblings_read(&reader, &cells)) {
        vector_see(vector, cells.stamp);
        vector_see_all(vector, cells.vector);
    }
}

struct stamp
siblings_newest(struct bytes encoded)
{
    struct wire_reader reader = wire_reader(encoded);
    struct stamp newest = STAMP_NEVER;
    struct cells cells;

    while (reader.at < reader.end && siblings_read(&reader, &cells)) {
        if (cells.stamp.bits > newest.bits) newest = cells.stamp;
        if (cells.expire_stamp.bits > newest.bits) newest = cells.expire_stamp;
    }
    return newest;
}

uint64_t
siblings_main_version(struct stamp stamp)
{
    return hash_mix(SIBLING_NAME, stamp.bits);
}

uint64_t
siblings_version(struct bytes encoded)
{
    struct wire_reader reader = wire_reader(encoded);
    struct cells cells;
    uint64_t version = 0;

    while (reader.at < reader.end && siblings_read(&reader, &cells)) {
        version ^= siblings_main_version(cells.stamp);
        if (cells.has_expiry)
            version ^= cells_expiry_version(cells.expire_stamp);
    }
    return version;
}

uint32_t
siblings_check(struct bytes encoded)
{
    struct wire_reader reader = wire_reader(encoded);
    struct cells cells;
    uint32_t check = 0;

    while (reader.at < reader.end && siblings_read(&reader, &cells)) {
        if (cells.kind == CELLS_TEXT) check ^= checksum_of(cells.value);
    }
    return check;
}
