/*
 * Decode one value. A table maps each RDB type to its container and to the
 * layout of its elements.
 */
#include "storage/rdb/compact.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/module.h"

#include <math.h>

enum container {
    UNKNOWN,
    STRING,
    COUNTED,   /* a length, then that many elements */
    COMPACT,   /* one string of compact.h */
    QUICKLIST, /* a length, then that many of those */
    STREAM,
    FOREIGN, /* a module's value, or an array */
};

struct encoding {
    enum container container;
    enum value_type type;
    enum compact_kind compact;
    bool has_field_expiry;
};

static const struct encoding encodings[] = {
    [RDB_TYPE_STRING] = {STRING, TYPE_STRING, 0, false},
    [RDB_TYPE_LIST] = {COUNTED, TYPE_LIST, 0, false},
    [RDB_TYPE_SET] = {COUNTED, TYPE_SET, 0, false},
    [RDB_TYPE_ZSET_TEXT] = {COUNTED, TYPE_ZSET, 0, false},
    [RDB_TYPE_HASH] = {COUNTED, TYPE_HASH, 0, false},
    [RDB_TYPE_ZSET] = {COUNTED, TYPE_ZSET, 0, false},
    [RDB_TYPE_MODULE] = {FOREIGN, TYPE_STRING, 0, false},
    [RDB_TYPE_HASH_ZIPMAP] = {COMPACT, TYPE_HASH, COMPACT_ZIPMAP, false},
    [RDB_TYPE_LIST_ZIPLIST] = {COMPACT, TYPE_LIST, COMPACT_ZIPLIST, false},
    [RDB_TYPE_SET_INTSET] = {COMPACT, TYPE_SET, COMPACT_INTSET, false},
    [RDB_TYPE_ZSET_ZIPLIST] = {COMPACT, TYPE_ZSET, COMPACT_ZIPLIST, false},
    [RDB_TYPE_HASH_ZIPLIST] = {COMPACT, TYPE_HASH, COMPACT_ZIPLIST, false},
    [RDB_TYPE_LIST_QUICKLIST_1] = {QUICKLIST, TYPE_LIST, COMPACT_ZIPLIST,
                                   false},
    [RDB_TYPE_STREAM_1] = {STREAM, TYPE_STREAM, 0, false},
    [RDB_TYPE_HASH_LISTPACK] = {COMPACT, TYPE_HASH, COMPACT_LISTPACK, false},
    [RDB_TYPE_ZSET_LISTPACK] = {COMPACT, TYPE_ZSET, COMPACT_LISTPACK, false},
    [RDB_TYPE_LIST_QUICKLIST_2] = {QUICKLIST, TYPE_LIST, COMPACT_LISTPACK,
                                   false},
    [RDB_TYPE_STREAM_2] = {STREAM, TYPE_STREAM, 0, false},
    [RDB_TYPE_SET_LISTPACK] = {COMPACT, TYPE_SET, COMPACT_LISTPACK, false},
    [RDB_TYPE_STREAM_3] = {STREAM, TYPE_STREAM, 0, false},
    [RDB_TYPE_VALKEY_HASH_EXPIRY] = {COUNTED, TYPE_HASH, 0, true},
    [RDB_TYPE_HASH_EXPIRY] = {COUNTED, TYPE_HASH, 0, true},
    [RDB_TYPE_HASH_EXPIRY_LISTPACK] = {COMPACT, TYPE_HASH, COMPACT_LISTPACK,
                                       true},
    [RDB_TYPE_STREAM_4] = {STREAM, TYPE_STREAM, 0, false},
    [RDB_TYPE_STREAM_5] = {STREAM, TYPE_STREAM, 0, false},
    [RDB_TYPE_ARRAY] = {FOREIGN, TYPE_STRING, 0, false},
};

enum { SCORE_NAN = 253, SCORE_INFINITY = 254, SCORE_MINUS_INFINITY = 255 };
enum { NODE_PLAIN = 1, NODE_PACKED = 2 };
enum { ARRAY_STRING, ARRAY_INTEGER, ARRAY_DOUBLE, ARRAY_SHORT_STRING };

/* ---- elements ---- */

static void
emit_element(struct decoder *decoder, struct element element)
{
    if (rdb_input_require(decoder->input, !isnan(element.score), "score") &&
        rdb_input_require(decoder->input, element.expire_ms >= 0,
                          "field expiry"))
        (void)decoder_emit(decoder, &(struct rdb_item){.kind = RDB_ELEMENT,
                                                       .element = element});
}

static double
parse_score(struct bytes text)
{
    double score;

    return text.size > 0 && number_parse_double_loosely(text, &score)
               ? score
               : (double)NAN;
}

static double
read_score(struct rdb_input *input, uint32_t type)
{
    uint64_t bits = rdb_input_little(input, type == RDB_TYPE_ZSET ? 8 : 1);
    char text[SCORE_NAN];
    double score;

    if (type == RDB_TYPE_ZSET) {
        memcpy(&score, &bits, sizeof(score));
        return score;
    }
    if (bits == SCORE_INFINITY) return (double)INFINITY;
    if (bits == SCORE_MINUS_INFINITY) return -(double)INFINITY;
    if (bits >= SCORE_NAN) return (double)NAN;
    rdb_input_copy(input, text, bits);
    return parse_score(bytes_of(text, bits));
}

/* Redis puts a field's expiry first: 0, or 1 plus its distance from a base.
 * Valkey puts it last: -1, or the time itself. */
static void
read_counted(struct decoder *decoder, uint32_t type)
{
    struct rdb_input *input = decoder->input;
    enum value_type kind = decoder->key.type;
    uint64_t base_ms =
        type == RDB_TYPE_HASH_EXPIRY ? rdb_input_little(input, 8) : 0;
    uint64_t left = rdb_input_length(input);

    while (decoder_has_next(decoder, &left)) {
        struct element element = {0};
        uint64_t time =
            type == RDB_TYPE_HASH_EXPIRY ? rdb_input_length(input) : 0;

        if (time != 0)
            element.expire_ms = (int64_t)max_u64(base_ms + time - 1, 1);
        if (kind != TYPE_LIST)
            element.name = rdb_input_string(input, &decoder->name_room);
        if (kind == TYPE_LIST || kind == TYPE_HASH)
            element.value = rdb_input_string(input, &decoder->value_room);
        if (kind == TYPE_ZSET) element.score = read_score(input, type);
        if (type == RDB_TYPE_VALKEY_HASH_EXPIRY) {
            time = rdb_input_little(input, 8);
            if (time != UINT64_MAX)
                element.expire_ms = (int64_t)max_u64(time, 1);
        }
        emit_element(decoder, element);
    }
}

static void
read_compact(struct decoder *decoder, const struct encoding *encoding)
{
    struct rdb_input *input = decoder->input;
    struct compact_word name, value;
    struct compact words;

    compact_open(&words, encoding->compact,
                 rdb_input_string(input, &decoder->value_room));
    while (compact_has_more(&words) && rdb_input_is_ok(input)) {
        struct element element = {0};

        if (encoding->type != TYPE_LIST)
            element.name = compact_next(&words, &name);
        if (encoding->type == TYPE_ZSET) {
            element.score = parse_score(compact_next(&words, &value));
        } else if (encoding->type != TYPE_SET) {
            element.value = compact_next(&words, &value);
        }
        if (encoding->has_field_expiry)
            element.expire_ms = compact_next_int(&words);
        if (!words.reader.is_bad) emit_element(decoder, element);
    }
    (void)rdb_input_require(input, compact_is_done(&words),
                            compact_name(encoding->compact));
}

static void
read_quicklist(struct decoder *decoder, uint32_t type)
{
    struct rdb_input *input = decoder->input;
    uint64_t left = rdb_input_length(input);

    while (decoder_has_next(decoder, &left)) {
        uint64_t node = type == RDB_TYPE_LIST_QUICKLIST_2
                            ? rdb_input_length(input)
                            : NODE_PACKED;

        if (node == NODE_PLAIN) {
            emit_element(decoder,
                         (struct element){.value = rdb_input_string(
                                              input, &decoder->value_room)});
        } else if (rdb_input_require(input, node == NODE_PACKED, "list node")) {
            read_compact(decoder, &encodings[type]);
        }
    }
}

static void
read_string(struct decoder *decoder)
{
    struct rdb_item item = {.kind = RDB_STRING};

    item.text = rdb_input_string(decoder->input, &decoder->value_room);
    (void)decoder_emit(decoder, &item);
}

/* ---- types that Kula does not have ---- */

static void
emit_skipped(struct decoder *decoder, const struct rdb_key *key,
             const char *what)
{
    (void)decoder_emit(decoder, &(struct rdb_item){.kind = RDB_SKIPPED,
                                                   .skipped = {key, what}});
}

static void
skip_array(struct decoder *decoder)
{
    struct rdb_input *input = decoder->input;
    uint64_t left = rdb_input_length(input);

    if (rdb_input_length(input) != 0)
        (void)rdb_input_length(input); /* cursor */
    while (decoder_has_next(decoder, &left)) {
        uint64_t tag;

        (void)rdb_input_length(input); /* index */
        tag = rdb_input_length(input);
        if (tag == ARRAY_INTEGER || tag == ARRAY_DOUBLE) {
            (void)rdb_input_little(input, 8);
        } else if (rdb_input_require(
                       input, tag == ARRAY_STRING || tag == ARRAY_SHORT_STRING,
                       "array")) {
            (void)rdb_input_string(input, &decoder->value_room);
        }
    }
    emit_skipped(decoder, &decoder->key, "unsupported type array");
}

/* ---- any value ---- */

bool
value_reader_check_type(struct decoder *decoder, uint32_t type)
{
    struct rdb_input *input = decoder->input;
    bool is_known =
        type < ARRAY_LEN(encodings) && encodings[type].container != UNKNOWN;

    /* Redis and Valkey have assigned the numbers above 21 differently. */
    if (input->version >= RDB_VERSION_VALKEY_9
            ? type > RDB_TYPE_VALKEY_HASH_EXPIRY
            : type == RDB_TYPE_VALKEY_HASH_EXPIRY)
        is_known = false;
    if (is_known) return rdb_input_is_ok(input);
    if (input->version > RDB_VERSION_REDIS_8_8 &&
        input->version != RDB_VERSION_VALKEY_9)
        return rdb_input_fail(
            input, RDB_TOO_NEW,
            "unknown type %u in RDB version %u: " DECODER_TOO_NEW
            "%s; see \"Newer encodings\" in migration.md",
            type, input->version,
            decoder->is_file
                ? "Run 'kula-ctl import URL --method scan', which copies the "
                  "other keys and names those that need converting"
                : "Convert the key there");
    return rdb_input_fail(input, RDB_CORRUPT,
                          "unknown type %u in RDB version %u", type,
                          input->version);
}

void
value_reader_read(struct decoder *decoder, uint32_t type)
{
    const struct encoding *encoding = &encodings[type];

    decoder->key.type = encoding->type;
    decoder->key.has_field_expiry = encoding->has_field_expiry;
    decoder->key.has_stream_extras =
        encoding->type == TYPE_STREAM && type >= RDB_TYPE_STREAM_4;
    if (encoding->container != FOREIGN &&
        !decoder_emit(decoder,
                      &(struct rdb_item){.kind = RDB_KEY, .key = decoder->key}))
        return;
    if (type == RDB_TYPE_HASH_EXPIRY_LISTPACK)
        (void)rdb_input_little(decoder->input, 8); /* the earliest expiry */
    switch (encoding->container) {
    case STRING: read_string(decoder); break;
    case COUNTED: read_counted(decoder, type); break;
    case COMPACT: read_compact(decoder, encoding); break;
    case QUICKLIST: read_quicklist(decoder, type); break;
    case STREAM: stream_reader_read(decoder, type); break;
    case UNKNOWN:
    case FOREIGN:
        if (type == RDB_TYPE_ARRAY) {
            skip_array(decoder);
        } else {
            module_read(decoder);
        }
        return;
    }
    (void)decoder_emit(decoder, &(struct rdb_item){.kind = RDB_KEY_END});
}
