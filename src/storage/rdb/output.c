#include "storage/rdb/output.h"

#include "base/err.h"
#include "base/number.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/format.h"

#include <lzf.h>
#include <stdio.h>

enum {
    COMPRESSED_BYTES_MIN = 64,
    SAVED_BYTES_MIN = 16,
    FAILURES_PER_SKIP = 32,
    SKIPS_MAX = 15,
    INT_32_DIGITS_MAX = 11
};

void
rdb_output_raw(struct rdb_output *output, struct bytes data)
{
    if (!output->has_failed &&
        buf_add(&output->buf, data.data, data.size) != ERR_OK)
        output->has_failed = true;
}

void
rdb_output_little(struct rdb_output *output, uint64_t value, size_t size)
{
    char bytes[8];

    bytes_put_little(bytes, value, sizeof(bytes));
    rdb_output_raw(output, bytes_of(bytes, size));
}

void
rdb_output_wide_length(struct rdb_output *output, uint64_t length)
{
    rdb_output_little(output, RDB_LENGTH_64, 1);
    rdb_output_little(output, __builtin_bswap64(length), 8);
}

void
rdb_output_length(struct rdb_output *output, uint64_t length)
{
    if (length < 1 << 6) {
        rdb_output_little(output, length, 1);
    } else if (length < 1 << 14) {
        rdb_output_little(output, RDB_LENGTH_14 | length >> 8, 1);
        rdb_output_little(output, length, 1);
    } else if (length <= UINT32_MAX) {
        rdb_output_little(output, RDB_LENGTH_32, 1);
        rdb_output_little(output, __builtin_bswap32((uint32_t)length), 4);
    } else {
        rdb_output_wide_length(output, length);
    }
}

static bool
put_integer(struct rdb_output *output, struct bytes text)
{
    int64_t value;
    uint32_t scale;

    if (text.size > INT_32_DIGITS_MAX || !number_parse_int(text, &value) ||
        value != (int32_t)value)
        return false;
    scale = value == (int8_t)value ? 0 : value == (int16_t)value ? 1 : 2;
    rdb_output_little(output, RDB_STRING_INT_8 + scale, 1);
    rdb_output_little(output, (uint64_t)value, (size_t)1 << scale);
    return true;
}

/* LZF takes longest on strings that it cannot shrink. After a long run of
 * those, only some of that size are tried, until one shrinks. A run must be
 * long, so that few of the compressible strings are missed. */
static bool
put_compressed(struct rdb_output *output, struct bytes text)
{
    struct buf packed = {0};
    struct rdb_backoff *backoff;
    bool is_smaller;

    if (!output->compresses || text.size < COMPRESSED_BYTES_MIN) return false;
    backoff = &output->backoffs[min_u64(
        63 - (uint64_t)__builtin_clzll(text.size / COMPRESSED_BYTES_MIN),
        ARRAY_LEN(output->backoffs) - 1)];
    if (backoff->skipped++ < backoff->failures / FAILURES_PER_SKIP ||
        buf_reserve(&packed, text.size) != ERR_OK)
        return false;
    packed.used = lzf_compress(text.data, (unsigned)text.size, packed.data,
                               (unsigned)text.size - SAVED_BYTES_MIN);
    is_smaller = packed.used > 0;
    *backoff = (struct rdb_backoff){
        .failures = is_smaller ? 0
                               : (uint16_t)min_u64(backoff->failures + 1U,
                                                   (uint64_t)SKIPS_MAX *
                                                       FAILURES_PER_SKIP)};
    if (is_smaller) {
        rdb_output_little(output, RDB_STRING_LZF, 1);
        rdb_output_length(output, packed.used);
        rdb_output_length(output, text.size);
        rdb_output_raw(output, buf_bytes(&packed));
    }
    buf_deinit(&packed);
    return is_smaller;
}

void
rdb_output_string(struct rdb_output *output, struct bytes text)
{
    if (put_integer(output, text) || put_compressed(output, text)) return;
    rdb_output_length(output, text.size);
    rdb_output_raw(output, text);
}

void
rdb_output_move(struct rdb_output *output, struct rdb_output *from)
{
    rdb_output_raw(output, buf_bytes(&from->buf));
    if (from->has_failed) output->has_failed = true;
    from->buf.used = 0;
    from->has_failed = false;
}

void
rdb_output_header(struct rdb_output *output, uint32_t version)
{
    char header[32];

    (void)snprintf(header, sizeof(header),
                   version >= RDB_VERSION_VALKEY_9 ? "VALKEY%03u" : "REDIS%04u",
                   version);
    rdb_output_raw(output, bytes_of(header, RDB_HEADER_BYTES));
}

void
rdb_output_footer(struct rdb_output *output, uint32_t version)
{
    rdb_output_little(output, version, 2);
    rdb_output_little(output, crc64_update(0, buf_bytes(&output->buf)), 8);
}
