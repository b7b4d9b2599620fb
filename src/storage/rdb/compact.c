#include "storage/rdb/compact.h"

enum {
    END = 0xff,
    LONG_LENGTH = 0xfe,     /* ziplist, zipmap: four bytes follow */
    COUNT_UNKNOWN = 0xffff, /* listpack, ziplist */
    LISTPACK_FRAME_BYTES = 4 + 2 + 1,
    BACKWARD_BYTES_MAX = 5,
};

/* The first byte of a word. Low bits hold a small number or length. */
enum listpack_lead {
    LISTPACK_STRING_6 = 0x80,
    LISTPACK_INT_13 = 0xc0,
    LISTPACK_STRING_12 = 0xe0,
    LISTPACK_STRING_32 = 0xf0,
    LISTPACK_INT_16 = 0xf1, /* then the wider ones */
};

static const uint8_t listpack_widths[] = {2, 3, 4, 8};

enum ziplist_lead {
    ZIPLIST_STRING_14 = 0x40,
    ZIPLIST_STRING_32 = 0x80,
    ZIPLIST_INT_16 = 0xc0,
    ZIPLIST_INT_32 = 0xd0,
    ZIPLIST_INT_64 = 0xe0,
    ZIPLIST_INT_24 = 0xf0,
    ZIPLIST_ZERO = 0xf1, /* up to twelve */
    ZIPLIST_INT_8 = 0xfe,
};

/* ---- reading ---- */

const char *
compact_name(enum compact_kind kind)
{
    static const char *const names[] = {"listpack", "ziplist", "intset",
                                        "zipmap"};

    return names[kind];
}

static void
require(struct wire_reader *reader, bool condition)
{
    if (!condition) reader->is_bad = true;
}

void
compact_open(struct compact *compact, enum compact_kind kind, struct bytes data)
{
    struct wire_reader *reader = &compact->reader;

    *compact = (struct compact){
        .kind = kind, .reader = wire_reader(data), .declared = COUNT_UNKNOWN};
    if (kind == COMPACT_INTSET) {
        compact->width = wire_u32(reader);
        compact->declared = wire_u32(reader);
        require(reader, compact->width == 2 || compact->width == 4 ||
                            compact->width == 8);
        return;
    }
    if (kind == COMPACT_ZIPMAP) {
        (void)wire_u8(reader);
    } else {
        require(reader, wire_u32(reader) == data.size);
        if (kind == COMPACT_ZIPLIST) (void)wire_u32(reader);
        compact->declared = wire_u16(reader);
    }
    require(reader,
            compact_has_more(compact) && (uint8_t)reader->end[-1] == END);
    if (!reader->is_bad) reader->end--;
}

bool
compact_has_more(const struct compact *compact)
{
    return !compact->reader.is_bad && compact->reader.at != compact->reader.end;
}

bool
compact_is_done(const struct compact *compact)
{
    return wire_is_done(&compact->reader) &&
           (compact->seen == compact->declared ||
            compact->declared == COUNT_UNKNOWN);
}

static struct bytes
format_signed(struct compact_word *word, uint64_t value, size_t bits)
{
    int64_t number = (int64_t)(value << (64 - bits)) >> (64 - bits);

    return bytes_of(word->digits, number_format_int(word->digits, number));
}

static struct bytes
read_signed(struct wire_reader *reader, struct compact_word *word, size_t size)
{
    if (size == 0 || size > 8) return wire_take(reader, SIZE_MAX); /* fails */
    return format_signed(word, wire_little(reader, size), 8 * size);
}

static struct bytes
read_listpack_word(struct wire_reader *reader, struct compact_word *word)
{
    uint32_t lead = wire_u8(reader);

    if (lead < LISTPACK_STRING_6) return format_signed(word, lead, 8);
    if (lead < LISTPACK_INT_13) return wire_take(reader, lead & 0x3f);
    if (lead < LISTPACK_STRING_12)
        return format_signed(word, lead << 8 | wire_u8(reader), 13);
    if (lead < LISTPACK_STRING_32)
        return wire_take(reader, (lead & 0x0f) << 8 | wire_u8(reader));
    if (lead == LISTPACK_STRING_32) return wire_take(reader, wire_u32(reader));
    if (lead - LISTPACK_INT_16 < ARRAY_LEN(listpack_widths))
        return read_signed(reader, word,
                           listpack_widths[lead - LISTPACK_INT_16]);
    reader->is_bad = true;
    return BYTES_LIT("");
}

/* The backward length has seven bits a byte, and may start with a zero. */
static struct bytes
next_in_listpack(struct wire_reader *reader, struct compact_word *word)
{
    const char *start = reader->at;
    struct bytes text = read_listpack_word(reader, word);
    uint64_t size = (uint64_t)(reader->at - start), backward = 0;
    uint32_t i;

    for (i = 0; i < BACKWARD_BYTES_MAX && backward < size; i++)
        backward = backward << 7 | (wire_u8(reader) & 0x7f);
    require(reader, backward == size);
    return text;
}

static uint32_t
read_short_or_long(struct wire_reader *reader)
{
    uint32_t lead = wire_u8(reader);

    require(reader, lead != END);
    return lead == LONG_LENGTH ? wire_u32(reader) : lead;
}

static struct bytes
next_in_ziplist(struct wire_reader *reader, struct compact_word *word)
{
    uint32_t lead;

    (void)read_short_or_long(reader);
    lead = wire_u8(reader);
    if (lead < ZIPLIST_STRING_14) return wire_take(reader, lead);
    if (lead < ZIPLIST_STRING_32)
        return wire_take(reader, (lead & 0x3f) << 8 | wire_u8(reader));
    switch (lead) {
    case ZIPLIST_STRING_32:
        return wire_take(reader, __builtin_bswap32(wire_u32(reader)));
    case ZIPLIST_INT_8: return read_signed(reader, word, 1);
    case ZIPLIST_INT_16: return read_signed(reader, word, 2);
    case ZIPLIST_INT_24: return read_signed(reader, word, 3);
    case ZIPLIST_INT_32: return read_signed(reader, word, 4);
    case ZIPLIST_INT_64: return read_signed(reader, word, 8);
    default:
        require(reader, lead >= ZIPLIST_ZERO && lead < ZIPLIST_INT_8);
        return format_signed(word, lead - ZIPLIST_ZERO, 8);
    }
}

static struct bytes
next_in_zipmap(struct wire_reader *reader, bool is_value)
{
    uint32_t size = read_short_or_long(reader);
    uint32_t unused = is_value ? wire_u8(reader) : 0;
    struct bytes text = wire_take(reader, size);

    (void)wire_take(reader, unused);
    return text;
}

struct bytes
compact_next(struct compact *compact, struct compact_word *word)
{
    struct wire_reader *reader = &compact->reader;

    word->text = BYTES_LIT("");
    require(reader, compact_has_more(compact));
    if (reader->is_bad) return word->text;
    switch (compact->kind) {
    case COMPACT_LISTPACK: word->text = next_in_listpack(reader, word); break;
    case COMPACT_ZIPLIST: word->text = next_in_ziplist(reader, word); break;
    case COMPACT_INTSET:
        word->text = read_signed(reader, word, compact->width);
        break;
    case COMPACT_ZIPMAP:
        word->text = next_in_zipmap(reader, compact->seen % 2 == 1);
        break;
    }
    compact->seen++;
    return word->text;
}

int64_t
compact_next_int(struct compact *compact)
{
    struct compact_word word;
    int64_t value;

    if (number_parse_int(compact_next(compact, &word), &value)) return value;
    compact->reader.is_bad = true;
    return 0;
}

/* ---- writing a listpack ---- */

/* A reader derives the width from the size, so it must be the one it expects.
 */
static void
end_word(struct listpack *listpack, size_t start)
{
    uint64_t size = listpack->words.buf.used - start;
    uint32_t shift = 0;

    while (size >> (shift + 7) != 0)
        shift += 7;
    if (shift > 0 && (size + 1) >> (shift + 7) != 0) {
        listpack->has_boundary_word = true;
        if (listpack->is_padded) shift += 7;
    }
    rdb_output_little(&listpack->words, size >> shift, 1);
    for (; shift > 0; shift -= 7)
        rdb_output_little(&listpack->words, size >> (shift - 7) | 0x80, 1);
    listpack->count++;
}

static bool
fits(int64_t value, uint32_t bits)
{
    return (int64_t)((uint64_t)value << (64 - bits)) >> (64 - bits) == value;
}

void
listpack_add_int(struct listpack *listpack, int64_t value)
{
    struct rdb_output *out = &listpack->words;
    size_t start = out->buf.used;
    uint64_t bits = (uint64_t)value;
    uint32_t i = 0;

    if (bits < LISTPACK_STRING_6) {
        rdb_output_little(out, bits, 1);
    } else if (fits(value, 13)) {
        rdb_output_little(out, LISTPACK_INT_13 | (bits >> 8 & 0x1f), 1);
        rdb_output_little(out, bits, 1);
    } else {
        while (i + 1 < ARRAY_LEN(listpack_widths) &&
               !fits(value, 8u * listpack_widths[i]))
            i++;
        rdb_output_little(out, LISTPACK_INT_16 + i, 1);
        rdb_output_little(out, bits, listpack_widths[i]);
    }
    end_word(listpack, start);
}

void
listpack_add(struct listpack *listpack, struct bytes text)
{
    struct rdb_output *out = &listpack->words;
    size_t start = out->buf.used;
    int64_t value;

    if (number_parse_int(text, &value)) {
        listpack_add_int(listpack, value);
        return;
    }
    if (text.size < 1 << 6) {
        rdb_output_little(out, LISTPACK_STRING_6 | text.size, 1);
    } else if (text.size < 1 << 12) {
        rdb_output_little(out, LISTPACK_STRING_12 | text.size >> 8, 1);
        rdb_output_little(out, text.size, 1);
    } else {
        rdb_output_little(out, LISTPACK_STRING_32, 1);
        rdb_output_little(out, text.size, 4);
    }
    rdb_output_raw(out, text);
    end_word(listpack, start);
}

void
listpack_write(struct rdb_output *output, struct listpack *first,
               struct listpack *second)
{
    struct rdb_output whole = {0};

    rdb_output_little(&whole,
                      first->words.buf.used + second->words.buf.used +
                          LISTPACK_FRAME_BYTES,
                      4);
    rdb_output_little(&whole,
                      min_u64(first->count + second->count, COUNT_UNKNOWN), 2);
    rdb_output_move(&whole, &first->words);
    rdb_output_move(&whole, &second->words);
    rdb_output_little(&whole, END, 1);
    rdb_output_string(output, buf_bytes(&whole.buf));
    if (whole.has_failed) output->has_failed = true;
    buf_deinit(&whole.buf);
    first->count = second->count = 0;
}
