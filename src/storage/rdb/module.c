/*
 * A module's ID holds a name of nine base64url digits and ten bits of version.
 * Its data is a series of tagged fields; the README lists them.
 */
#include "storage/rdb/module.h"

#include "base/err.h"
#include "storage/object/limits.h"
#include "storage/rdb/cbor.h"
#include "storage/types/bloom.h"
#include "storage/types/json/parse.h"
#include "storage/types/json/print.h"

#include <stdio.h>

enum field {
    FIELD_END,
    FIELD_SIGNED,
    FIELD_UNSIGNED,
    FIELD_FLOAT,
    FIELD_DOUBLE,
    FIELD_STRING,
};

enum {
    NAME_DIGITS = 9,
    VERSION_BITS = 10,
    JSON_VERSION_OLDEST = 2,
    JSON_VERSION = 3,
    JSON_VERSION_CBOR = 4,
    BLOOM_VERSION_OLDEST = 2,
    BLOOM_VERSION = 4, /* adds the expansion, which was 2 */
};

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
                             "abcdefghijklmnopqrstuvwxyz0123456789-_";

static uint64_t
id_of(enum value_type type, uint32_t version)
{
    const char *name = value_type_name(type);
    uint64_t id = 0;
    uint32_t i;

    for (i = 0; i < NAME_DIGITS; i++)
        id = id << 6 | (uint64_t)(strchr(digits, name[i]) - digits);
    return id << VERSION_BITS | version;
}

/* ---- reading ---- */

/* Return false if only numbers came, and those behind the first were 0. */
static bool
skip_fields(struct decoder *decoder)
{
    struct rdb_input *input = decoder->input;
    bool has_content = false;
    uint64_t tag;

    for (uint64_t i = 0; (tag = rdb_input_length(input)) != FIELD_END; i++) {
        if (tag == FIELD_SIGNED || tag == FIELD_UNSIGNED) {
            has_content |= rdb_input_length(input) != 0 && i > 0;
            continue;
        }
        has_content = true;
        if (tag == FIELD_FLOAT || tag == FIELD_DOUBLE) {
            (void)rdb_input_little(input, tag == FIELD_FLOAT ? 4 : 8);
        } else if (rdb_input_require(input, tag == FIELD_STRING,
                                     "module data")) {
            (void)rdb_input_string(input, &decoder->name_room);
        }
    }
    return has_content;
}

void
module_skip_fields(struct decoder *decoder)
{
    (void)skip_fields(decoder);
}

/* Without a key, the first field only says when the data was written. Modules
 * that have nothing to save write a count of 0 behind it. */
static void
skip(struct decoder *decoder, const struct rdb_key *key, const char *reason)
{
    if (skip_fields(decoder) || key != NULL)
        (void)decoder_emit(
            decoder,
            &(struct rdb_item){.kind = RDB_SKIPPED, .skipped = {key, reason}});
}

static void
skip_unknown(struct decoder *decoder, const struct rdb_key *key, uint64_t id)
{
    char name[NAME_DIGITS + 1] = {0}, reason[64];
    uint32_t i;

    for (i = 0; i < NAME_DIGITS; i++)
        name[i] = digits[id >> (58 - 6 * i) & 63];
    (void)snprintf(reason, sizeof(reason), "unsupported module type %s", name);
    skip(decoder, key, reason);
}

void
module_skip(struct decoder *decoder)
{
    skip_unknown(decoder, NULL, rdb_input_length(decoder->input));
}

static struct rdb_input *
expect(struct rdb_input *input, enum field field)
{
    (void)rdb_input_require(input, rdb_input_length(input) == field,
                            "module data");
    return input;
}

/* A number above `most` reads as `most`, which no check accepts. */
static uint64_t
read_unsigned(struct rdb_input *input, uint64_t most)
{
    return min_u64(rdb_input_length(expect(input, FIELD_UNSIGNED)), most);
}

static double
read_double(struct rdb_input *input)
{
    uint64_t bits = rdb_input_little(expect(input, FIELD_DOUBLE), 8);
    double value;

    memcpy(&value, &bits, sizeof(value));
    return value;
}

static void
keep(struct decoder *decoder, struct bytes bytes)
{
    if (buf_add(&decoder->value_room, bytes.data, bytes.size) != ERR_OK)
        (void)rdb_input_fail(decoder->input, RDB_NO_MEMORY, "out of memory");
}

/* Add the layer to the header, and its bytes to the dump unless that is full.
 */
static void
read_layer(struct decoder *decoder, struct buf *header)
{
    struct rdb_input *input = decoder->input;
    struct bloom_layer layer;
    struct bytes bytes;

    layer.capacity = read_unsigned(input, UINT64_MAX);
    layer.error = read_double(input);
    layer.probes = (uint32_t)read_unsigned(input, UINT32_MAX);
    layer.bits_per_item = read_double(input);
    layer.bits = read_unsigned(input, UINT64_MAX);
    layer.log2_bits = (uint8_t)read_unsigned(input, UINT8_MAX);
    bytes = rdb_input_string(expect(input, FIELD_STRING), &decoder->name_room);
    layer.bytes = bytes.size;
    if (decoder->value_room.used + bytes.size <= 2 * (size_t)BLOOM_BYTES_MAX)
        keep(decoder, bytes);
    layer.items = read_unsigned(input, UINT64_MAX);
    bloom_put_layer(header, &layer);
}

/* Leave the dump in value_room. Return NULL, or why it cannot be used. */
static const char *
read_bloom(struct decoder *decoder, bool has_expansion)
{
    struct rdb_input *input = decoder->input;
    struct buf *dump = &decoder->value_room, encoded = {0};
    struct bloom_header header = {.expansion = 2};
    struct bloom_totals totals;
    const char *problem;
    uint64_t left;

    header.items = read_unsigned(input, UINT64_MAX);
    header.layer_count = (uint32_t)read_unsigned(input, UINT32_MAX);
    header.options = (uint32_t)read_unsigned(input, UINT32_MAX);
    if (has_expansion)
        header.expansion = (uint32_t)read_unsigned(input, UINT32_MAX);
    bloom_put_header(&encoded, &header);
    dump->used = 0;
    left = header.layer_count <= BLOOM_LAYERS_MAX ? header.layer_count : 0;
    while (decoder_has_next(decoder, &left))
        read_layer(decoder, &encoded);
    problem = bloom_check(buf_bytes(&encoded), &totals);
    keep(decoder, buf_bytes(&encoded));
    if (problem == NULL && rdb_input_is_ok(input)) {
        memmove(dump->data + encoded.used, dump->data, totals.bytes);
        memcpy(dump->data, encoded.data, encoded.used);
    }
    buf_deinit(&encoded);
    return problem;
}

void
module_read(struct decoder *decoder)
{
    struct rdb_input *input = decoder->input;
    struct rdb_item item = {.kind = RDB_MODULE};
    uint64_t id = rdb_input_length(input);
    const char *problem = NULL;

    if (id >= id_of(TYPE_JSON, JSON_VERSION_OLDEST) &&
        id <= id_of(TYPE_JSON, JSON_VERSION)) {
        decoder->key.type = TYPE_JSON;
        item.text =
            rdb_input_string(expect(input, FIELD_STRING), &decoder->value_room);
    } else if (id == id_of(TYPE_JSON, JSON_VERSION_CBOR) &&
               !input->skips_cbor) {
        decoder->key.type = TYPE_JSON;
        decoder->value_room.used = 0;
        problem = cbor_to_json(
            rdb_input_string(expect(input, FIELD_STRING), &decoder->name_room),
            &decoder->value_room);
        item.text = buf_bytes(&decoder->value_room);
    } else if (id >= id_of(TYPE_BLOOM, BLOOM_VERSION_OLDEST) &&
               id <= id_of(TYPE_BLOOM, BLOOM_VERSION)) {
        problem = read_bloom(decoder, id == id_of(TYPE_BLOOM, BLOOM_VERSION));
        decoder->key.type = TYPE_BLOOM;
        item.text = buf_bytes(&decoder->value_room);
    } else {
        skip_unknown(decoder, &decoder->key, id);
        return;
    }
    if (problem != NULL) {
        skip(decoder, &decoder->key, problem);
        return;
    }
    if (!decoder_emit(decoder, &(struct rdb_item){.kind = RDB_KEY,
                                                  .key = decoder->key}) ||
        !decoder_emit(decoder, &item))
        return;
    module_skip_fields(decoder);
    (void)decoder_emit(decoder, &(struct rdb_item){.kind = RDB_KEY_END});
}

/* ---- writing ---- */

static void
write_unsigned(struct rdb_output *out, uint64_t value)
{
    rdb_output_length(out, FIELD_UNSIGNED);
    rdb_output_length(out, value);
}

static void
write_double(struct rdb_output *out, double value)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof(bits));
    rdb_output_length(out, FIELD_DOUBLE);
    rdb_output_little(out, bits, 8);
}

static void
write_string(struct rdb_output *out, struct bytes text)
{
    rdb_output_length(out, FIELD_STRING);
    rdb_output_string(out, text);
}

static void
write_bloom(struct rdb_output *out, struct bytes dump)
{
    struct bloom_header header = bloom_header_of(dump);
    size_t at = BLOOM_HEADER_BYTES + header.layer_count * BLOOM_LAYER_BYTES;
    uint32_t i;

    write_unsigned(out, header.items);
    write_unsigned(out, header.layer_count);
    write_unsigned(out, header.options);
    write_unsigned(out, header.expansion);
    for (i = 0; i < header.layer_count; i++) {
        struct bloom_layer layer = bloom_layer_of(dump, i);

        write_unsigned(out, layer.capacity);
        write_double(out, layer.error);
        write_unsigned(out, layer.probes);
        write_double(out, layer.bits_per_item);
        write_unsigned(out, layer.bits);
        write_unsigned(out, layer.log2_bits);
        write_string(out, bytes_of(dump.data + at, layer.bytes));
        write_unsigned(out, layer.items);
        at += layer.bytes;
    }
}

void
module_write(struct rdb_output *out, enum value_type type, struct bytes text)
{
    if (type == TYPE_JSON) {
        rdb_output_length(out, id_of(type, JSON_VERSION));
        write_string(out, text);
    } else {
        rdb_output_length(out, id_of(type, BLOOM_VERSION));
        write_bloom(out, text);
    }
    rdb_output_length(out, FIELD_END);
}

/* ---- collections ---- */

bool
module_export(const struct collection *collection, struct buf *out)
{
    struct doc_printer printer = {.out = out, .bytes_max = STORE_VALUE_MAX};
    struct doc_value root;

    if (collection_type(collection) == TYPE_BLOOM) {
        bloom_dump_header(collection, out);
        return bloom_dump_bytes(collection, 0, bloom_totals(collection).bytes,
                                out);
    }
    root = doc_at(collection, 0).value;
    doc_print(&printer, &root);
    return !printer.has_failed;
}

bool
module_import(struct collection *collection, struct bytes text,
              const char **error)
{
    struct doc_parser parser = {.memory_max = UINT64_MAX};
    enum doc_parse_result result;
    struct bloom_totals totals;

    if (collection_type(collection) == TYPE_BLOOM) {
        *error = bloom_check(text, &totals);
        if (*error != NULL) return false;
        bloom_load_header(collection, bytes_of(text.data, totals.header_bytes));
        bloom_load_bytes(collection, 0,
                         layout_after(text, totals.header_bytes));
        return true;
    }
    result = doc_parse(&parser, text, collection);
    *error = result == DOC_INVALID
                 ? "the JSON document is invalid, too deep or too large"
                 : NULL;
    return result == DOC_PARSED;
}
