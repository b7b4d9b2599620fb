#include "storage/rdb/input.h"

#include "base/err.h"
#include "base/number.h"
#include "storage/object/limits.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/format.h"

#include <inttypes.h>
#include <lzf.h>
#include <stdarg.h>
#include <stdio.h>

enum { LZF_RATIO_MAX = 88 }; /* three bytes can stand for 264 */

bool
rdb_input_fail(struct rdb_input *input, enum rdb_status status,
               const char *format, ...)
{
    char what[280];
    va_list args;

    if (input->status != RDB_OK) return false;
    input->status = status;
    va_start(args, format);
    (void)vsnprintf(what, sizeof(what), format, args);
    va_end(args);
    (void)snprintf(input->error, sizeof(input->error),
                   "at offset %" PRIu64 ": %s", rdb_input_offset(input), what);
    return false;
}

bool
rdb_input_require(struct rdb_input *input, bool condition, const char *what)
{
    if (condition) return rdb_input_is_ok(input);
    return rdb_input_fail(input, RDB_CORRUPT, "invalid %s", what);
}

struct bytes
rdb_input_rest(const struct rdb_input *input)
{
    if (input->at == input->chunk.size) return BYTES_LIT("");
    return bytes_of(input->chunk.data + input->at,
                    input->chunk.size - input->at);
}

uint64_t
rdb_input_crc(const struct rdb_input *input)
{
    return crc64_update(input->crc, bytes_of(input->chunk.data, input->at));
}

bool
rdb_input_is_at_end(struct rdb_input *input)
{
    if (LIKELY(input->at < input->chunk.size)) return false;
    if (input->source == NULL) return true;
    input->crc = rdb_input_crc(input);
    input->passed += input->at;
    input->at = 0;
    input->chunk = input->source(input->self);
    return input->chunk.size == 0;
}

/* Return between 1 and `most` bytes, or none after a failure. */
static struct bytes
take_some(struct rdb_input *input, size_t most)
{
    struct bytes some;

    if (!rdb_input_is_ok(input) || rdb_input_is_at_end(input)) {
        (void)rdb_input_fail(input, RDB_TRUNCATED, "unexpected end of data");
        return BYTES_LIT("");
    }
    some = rdb_input_rest(input);
    some.size = min_u64(some.size, most);
    input->at += some.size;
    return some;
}

void
rdb_input_copy(struct rdb_input *input, char *out, size_t size)
{
    while (size > 0) {
        struct bytes some = take_some(input, size);

        if (some.size == 0) break;
        memcpy(out, some.data, some.size);
        out += some.size;
        size -= some.size;
    }
    if (size > 0) memset(out, 0, size);
}

uint64_t
rdb_input_little(struct rdb_input *input, size_t size)
{
    char bytes[8] = {0};

    rdb_input_copy(input, bytes, size);
    return bytes_little(bytes, sizeof(bytes));
}

void
rdb_input_line(struct rdb_input *input, char *line, size_t room)
{
    size_t size = 0;

    while (size < room - 1) {
        char c = (char)rdb_input_little(input, 1);

        if (!rdb_input_is_ok(input)) size = 0;
        if (!rdb_input_is_ok(input) || (c == '\n' && size > 0)) break;
        if (c != '\n' && c != '\r') line[size++] = c;
    }
    line[size] = '\0';
}

static uint64_t
length_after(struct rdb_input *input, uint64_t lead)
{
    if (lead < RDB_LENGTH_14) return lead;
    if (lead < RDB_LENGTH_32)
        return (lead - RDB_LENGTH_14) << 8 | rdb_input_little(input, 1);
    if (lead == RDB_LENGTH_32)
        return __builtin_bswap32((uint32_t)rdb_input_little(input, 4));
    if (!rdb_input_require(input, lead == RDB_LENGTH_64, "length")) return 0;
    return __builtin_bswap64(rdb_input_little(input, 8));
}

uint64_t
rdb_input_length(struct rdb_input *input)
{
    return length_after(input, rdb_input_little(input, 1));
}

static bool
reserve(struct rdb_input *input, struct buf *room, size_t size)
{
    size_t spare = room->room - room->used;
    bool is_allowed = size <= spare || input->may_allocate == NULL ||
                      input->may_allocate(input->self, size - spare);

    return (is_allowed && buf_reserve(room, size) == ERR_OK) ||
           rdb_input_fail(input, RDB_NO_MEMORY, "out of memory");
}

static bool
check_size(struct rdb_input *input, uint64_t size)
{
    if (size <= STORE_VALUE_MAX) return rdb_input_is_ok(input);
    return rdb_input_fail(input, RDB_CORRUPT,
                          "a string of %" PRIu64 " bytes exceeds 512 MiB",
                          size);
}

static struct bytes
read_plain(struct rdb_input *input, uint64_t size, struct buf *room)
{
    if (size == 0 || !check_size(input, size)) return BYTES_LIT("");
    while (room->used < size) {
        struct bytes some = take_some(input, size - room->used);

        if (some.size == size && input->source == NULL) return some;
        if (some.size == 0 || !reserve(input, room, some.size))
            return BYTES_LIT("");
        buf_must_add(room, some.data, some.size);
    }
    return buf_bytes(room);
}

static struct bytes
read_compressed(struct rdb_input *input, struct buf *room)
{
    uint64_t packed_size = rdb_input_length(input);
    uint64_t size = rdb_input_length(input);
    struct buf packed_room = {0};
    struct bytes packed = read_plain(input, packed_size, &packed_room);

    if (rdb_input_require(input,
                          size > 0 && size <= packed.size * LZF_RATIO_MAX,
                          "compressed string") &&
        check_size(input, size) && reserve(input, room, size)) {
        room->used = lzf_decompress(packed.data, (unsigned)packed.size,
                                    room->data, (unsigned)size);
    }
    buf_deinit(&packed_room);
    return rdb_input_require(input, room->used == size, "compressed string")
               ? buf_bytes(room)
               : BYTES_LIT("");
}

static struct bytes
read_integer(struct rdb_input *input, size_t size, struct buf *room)
{
    size_t shift = 64 - 8 * size;
    /* The size is 1, 2 or 4. */
    /* NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift) */
    int64_t value = (int64_t)(rdb_input_little(input, size) << shift) >> shift;

    buf_must_reserve(room, NUMBER_INT_ROOM);
    room->used = number_format_int(room->data, value);
    return buf_bytes(room);
}

struct bytes
rdb_input_string(struct rdb_input *input, struct buf *room)
{
    uint64_t lead = rdb_input_little(input, 1);

    room->used = 0;
    if (lead == RDB_STRING_LZF) return read_compressed(input, room);
    if (lead >= RDB_STRING_INT_8 && lead <= RDB_STRING_INT_32)
        return read_integer(input, (size_t)1 << (lead - RDB_STRING_INT_8),
                            room);
    return read_plain(input, length_after(input, lead), room);
}
