/*
 * Encodings that no current server writes, damage, and lack of memory. The
 * files of real servers are read in tests/system/test_migration.py.
 */
#include "base/hash.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/format.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/writer.h"
#include "support/case.h"
#include "support/fault.h"

#include <inttypes.h>

static bool
describe(void *context, const struct rdb_item *item)
{
    const struct element *element = &item->element;
    struct buf *out = context;

    if (item->kind == RDB_KEY) {
        buf_must_printf(out, "%s %" PRIu64 "/%.*s@%" PRId64 ":",
                        value_type_name(item->key.type), item->key.db,
                        (int)item->key.name.size, item->key.name.data,
                        item->key.expire_ms);
    } else if (item->kind == RDB_STRING) {
        buf_must_add(out, item->text.data, item->text.size);
    } else if (item->kind == RDB_ELEMENT) {
        buf_must_add(out, element->name.data, element->name.size);
        buf_must_add(out, "=", 1);
        buf_must_add(out, element->value.data, element->value.size);
        if (element->score != 0) buf_must_printf(out, "%g", element->score);
        buf_must_add(out, ",", 1);
    } else if (item->kind == RDB_SKIPPED) {
        buf_must_printf(out, "(%s)", item->skipped.what);
    }
    return true;
}

/* `expected` describes the items, followed by the error if there is one. */
static void
check_file(struct bytes file, const char *expected)
{
    struct rdb_input input = rdb_input_of_bytes(file);
    struct buf text = {0};

    (void)rdb_read_whole_file(&input, describe, &text);
    buf_must_add(&text, input.error, strlen(input.error) + 1);
    cr_assert_str_eq(text.data, expected);
    buf_deinit(&text);
}

#define CHECK_RECORDS(header, records, expected)                               \
    check_file(BYTES_LIT(header records "\xff\0\0\0\0\0\0\0\0"), expected)

CASE(rdb, the_checksum_has_its_check_value)
{
    uint64_t crc = crc64_update(0, BYTES_LIT("1234"));

    cr_assert(crc64_update(crc, BYTES_LIT("56789")) == 0xe9c6d914c4b8d9ca);
}

CASE(rdb, the_checksum_of_words_equals_that_of_bytes)
{
    char data[4099];
    uint64_t crc = 0;

    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (char)hash_mix(i + 1, 1);
        crc = crc64_update(crc, bytes_of(data + i, 1));
        cr_assert(crc64_update(0, bytes_of(data, i + 1)) == crc);
    }
}

/* Return how many of `count` strings were compressed. */
static uint32_t
write_strings(struct rdb_output *output, uint32_t count, size_t size,
              bool is_random)
{
    uint32_t compressed = 0;
    char text[512] = {0};

    for (size_t i = 0; is_random && i < size; i++)
        text[i] = (char)(hash_mix(i + 1, 1) >> 24);
    for (uint32_t i = 0; i < count; i++) {
        output->buf.used = 0;
        rdb_output_string(output, bytes_of(text, size));
        compressed += output->buf.used < size;
    }
    return compressed;
}

CASE(rdb, only_a_long_run_of_random_strings_pauses_compression)
{
    struct rdb_output output = {.compresses = true};

    for (uint32_t i = 0; i < 50; i++) {
        cr_assert(write_strings(&output, 20, 100, true) == 0);
        cr_assert(write_strings(&output, 1, 100, false) == 1);
    }
    (void)write_strings(&output, 100000, 100, true);
    cr_assert(write_strings(&output, 1, 500, false) == 1);
    cr_assert(write_strings(&output, 16, 100, false) < 16);
    cr_assert(write_strings(&output, 100, 100, false) == 100);
    buf_deinit(&output.buf);
}

/* clang-format off */
CASE(rdb, old_encodings_are_read)
{
    check_file(BYTES_LIT("REDIS0004" "\xfe\2" "\xfd\5\0\0\0" "\0\1k\1v" "\xff"),
               "string 2/k@5000:v");
    CHECK_RECORDS("REDIS0006", "\3\1z\3" "\1a\3" "1.5" "\1b\xfe" "\1c\xff",
                  "zset 0/z@0:a=1.5,b=inf,c=-inf,");
    CHECK_RECORDS("REDIS0006", "\x09\1h\x0a" "\1" "\1f" "\2\2" "vv??" "\xff",
                  "hash 0/h@0:f=vv,");
    CHECK_RECORDS("REDIS0006",
                  "\x0a\1l\x14" "\x14\0\0\0\0\0\0\0\2\0" "\0\1a"
                  "\xfe\3\0\0\0\xf3" "\xff",
                  "list 0/l@0:=a,=2,");
}

CASE(rdb, metadata_is_skipped_in_both_dialects)
{
    CHECK_RECORDS("REDIS0013",
                  "\xf4\1\2\3" "\xf8\x40\xff" "\xf3\1meta\5\1x\2\7\0" "\0\1k\1v",
                  "string 0/k@0:v");
    CHECK_RECORDS("VALKEY080", "\xf3\3job\1\0\5" "\0\1k\1v", "string 0/k@0:v");
    CHECK_RECORDS("REDIS0009",
                  "\xf7\x81\x45\xe2\x52\x38\xdf\x91\x2c\3"
                  "\2\1" "\3...." "\4........" "\0",
                  "(unsupported module type ReJSON-RL)");
    CHECK_RECORDS("VALKEY080", "\x18\1k",
                  "at offset 10: unknown type 24 in RDB version 80");
    CHECK_RECORDS("REDIS0012", "\x16\1k",
                  "at offset 10: unknown type 22 in RDB version 12");
}

CASE(rdb, a_newer_version_is_not_taken_for_damage)
{
    static const struct {
        const char *start, *error;
        enum rdb_status status;
    } files[] = {
        {"REDIS0015\x1e", "type 30 in RDB version 15: the source is newer", RDB_TOO_NEW},
        {"REDIS0016\xf1", "--method scan", RDB_TOO_NEW},
        {"VALKEY081\x17", "Newer encodings", RDB_TOO_NEW},
        {"VALKEY100", "a later release of Kula", RDB_TOO_NEW},
        {"VCS\1\1\1\1\4\"M", "CONFIG SET rdbcompression yes", RDB_TOO_NEW},
        {"REDIS0014\x1e", "unknown type 30", RDB_CORRUPT},
    };

    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        struct rdb_input input = rdb_input_of_bytes(bytes_str(files[i].start));

        cr_expect(not(rdb_read_file(&input, NULL, NULL)));
        cr_expect(input.status == files[i].status, "%s", input.error);
        cr_expect(strstr(input.error, files[i].error) != NULL, "%s", input.error);
    }
}

/* Servers disagree on the width at 2^14 - 1. */
CASE(rdb, a_backward_length_may_be_padded)
{
    CHECK_RECORDS("REDIS0011", "\x14\1s\x0b" "\x0b\0\0\0\1\0" "\x81q\0\x82" "\xff",
                  "set 0/s@0:q=,");
    CHECK_RECORDS("REDIS0011", "\x14\1s\x0a" "\x0a\0\0\0\1\0" "\x81q\3" "\xff",
                  "set 0/s@0:at offset 23: invalid listpack");
}
/* clang-format on */

#define EMPTY_FILE "REDIS0011\xff\0\0\0\0\0\0\0\0"
#define MARK "0123456789abcdef0123456789abcdef01234567"
#define MORE_DATA ": more data follows the RDB data, as in an append-only file"

CASE(rdb, only_a_transfer_mark_may_follow_the_checksum)
{
    check_file(BYTES_LIT(EMPTY_FILE MARK), "");
    check_file(BYTES_LIT(EMPTY_FILE MARK "8"), "at offset 58" MORE_DATA);
    check_file(BYTES_LIT(EMPTY_FILE "*1\r\n"), "at offset 18" MORE_DATA);
}

/* Write one word of `size` bytes, including its head, and read it again. */
static void
check_backward_length(size_t size, bool is_padded, size_t width,
                      bool is_boundary)
{
    struct listpack words = {.is_padded = is_padded}, none = {0};
    size_t length = size - (size < 4098 ? 2 : 5);
    struct buf text = {0}, room = {0};
    struct rdb_output out = {0};
    struct compact_word word;
    struct rdb_input input;
    struct compact compact;

    buf_must_reserve(&text, length);
    text.used = length;
    memset(text.data, 'a', length);
    listpack_add(&words, buf_bytes(&text));
    cr_assert_eq(words.words.buf.used, size + width);
    cr_assert_eq(words.has_boundary_word, is_boundary);
    listpack_write(&out, &words, &none);
    buf_deinit(&words.words.buf);
    input = rdb_input_of_bytes(buf_bytes(&out.buf));
    compact_open(&compact, COMPACT_LISTPACK, rdb_input_string(&input, &room));
    cr_assert(bytes_equal(compact_next(&compact, &word), buf_bytes(&text)));
    cr_assert(compact_is_done(&compact));
    buf_deinit(&text);
    buf_deinit(&room);
    buf_deinit(&out.buf);
}

CASE(rdb, only_boundary_words_depend_on_the_reader)
{
    size_t width;
    int is_padded;

    for (is_padded = 0; is_padded <= 1; is_padded++) {
        for (width = 1; width <= 3; width++) {
            size_t limit = ((size_t)1 << 7 * width) - 1;

            check_backward_length(limit - 1, is_padded, width, false);
            check_backward_length(limit, is_padded,
                                  width + (is_padded && width > 1), width > 1);
            check_backward_length(limit + 1, is_padded, width + 1, false);
        }
    }
}

/* A stream with two nodes, and a group whose consumers own entries in turn. */
static bool
write_stream(struct rdb_writer *writer)
{
    const struct bytes words[] = {BYTES_LIT("field"),
                                  BYTES_LIT("a value that repeats")};
    bool is_ok = rdb_writer_add(
        writer, &(struct rdb_item){.kind = RDB_KEY, .key.type = TYPE_STREAM});
    uint64_t i;

    for (i = 1; i <= 110; i++)
        is_ok &= rdb_writer_add(
            writer, &(struct rdb_item){.kind = RDB_ENTRY,
                                       .entry = {{i, 110 - i}, {words, 2}}});
    is_ok &= rdb_writer_add(
        writer, &(struct rdb_item){.kind = RDB_GROUP, .group.name = words[0]});
    for (i = 0; i < 2; i++) {
        is_ok &= rdb_writer_add(writer,
                                &(struct rdb_item){.kind = RDB_CONSUMER,
                                                   .consumer.name = words[i]});
        is_ok &= rdb_writer_add(
            writer,
            &(struct rdb_item){.kind = RDB_PENDING, .pending.id = {2 - i, 0}});
    }
    return rdb_writer_add(writer, &(struct rdb_item){.kind = RDB_KEY_END}) &&
           is_ok;
}

static bool
count_item(void *context, const struct rdb_item *item)
{
    (void)item;
    (*(uint32_t *)context)++;
    return true;
}

static struct buf
make_file(void)
{
    struct rdb_writer writer = {.body.compresses = true};
    struct rdb_output file = {0};

    cr_assert(write_stream(&writer));
    rdb_output_header(&file, writer.version);
    rdb_output_little(&file, writer.type, 1);
    rdb_output_string(&file, BYTES_LIT("key"));
    rdb_writer_head(&writer, true, &file);
    rdb_output_move(&file, &writer.body);
    rdb_output_little(&file, RDB_OPCODE_END, 1);
    rdb_output_little(&file, crc64_update(0, buf_bytes(&file.buf)), 8);
    rdb_writer_deinit(&writer);
    return file.buf;
}

static struct rdb_input
read_file(struct bytes file)
{
    struct rdb_input input = rdb_input_of_bytes(file);
    uint32_t count = 0;

    if (rdb_read_whole_file(&input, count_item, &count))
        cr_assert(count == 2 + 110 + 1 + 5);
    return input;
}

CASE(rdb, every_truncation_and_changed_byte_is_found)
{
    struct buf file = make_file();
    size_t at;

    cr_assert(read_file(buf_bytes(&file)).status == RDB_OK);
    for (at = 0; at < file.used; at++) {
        struct rdb_input input = read_file(bytes_of(file.data, at));

        cr_assert(input.status == RDB_TRUNCATED &&
                  rdb_input_offset(&input) == at);
        file.data[at] ^= 0x10;
        cr_assert(read_file(buf_bytes(&file)).status != RDB_OK, "byte %zu", at);
        file.data[at] ^= 0x10;
    }
    buf_deinit(&file);
}

CASE(rdb, lack_of_memory_is_reported)
{
    struct buf file = make_file();
    bool has_failed = true;
    uint64_t n;

    for (n = 1; has_failed; n++) {
        struct rdb_writer writer = {0};
        bool is_written;
        enum rdb_status status;

        fault_begin(n);
        is_written =
            write_stream(&writer) && rdb_writer_payload(&writer).size > 0;
        has_failed = fault_end();
        cr_assert(is_written == !has_failed);
        rdb_writer_deinit(&writer);
        fault_begin(n);
        status = read_file(buf_bytes(&file)).status;
        cr_assert(status == (fault_end() ? RDB_NO_MEMORY : RDB_OK));
    }
    buf_deinit(&file);
}
