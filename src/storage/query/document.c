/*
 * document.c - read the fields of a schema from a hash or a JSON document.
 */
#include "storage/query/document.h"

#include "base/ascii.h"
#include "base/err.h"
#include "base/number.h"
#include "storage/types/json/jsonpath.h"
#include "storage/types/json/print.h"

#include <math.h>

/* The exponent's bits in the top 16 bits of each kind of element. */
static const uint16_t exponent_masks[] = {
    [SCHEMA_FLOAT32] = 0x7f80,
    [SCHEMA_FLOAT64] = 0x7ff0,
    [SCHEMA_FLOAT16] = 0x7c00,
    [SCHEMA_BFLOAT16] = 0x7f80,
};

bool
document_is_vector(const struct schema_field *field, struct bytes blob)
{
    size_t step = schema_element_bytes(field->element), at;
    uint64_t mask = exponent_masks[field->element];

    if (blob.size != schema_vector_bytes(field)) return false;
    for (at = step - 2; at < blob.size; at += step)
        if ((bytes_little(blob.data + at, 2) & mask) == mask) return false;
    return true;
}

bool
document_read_point(struct bytes text, struct geo_point *point)
{
    struct bytes first = text;

    for (first.size = 0; first.size < text.size; first.size++)
        if (text.data[first.size] == ',' || text.data[first.size] == ' ') break;
    text = bytes_of(text.data + first.size, text.size - first.size);
    while (text.size > 0 && (*text.data == ',' || ascii_is_space(*text.data)))
        text = bytes_of(text.data + 1, text.size - 1);
    return number_parse_double(first, &point->longitude) &&
           number_parse_double(text, &point->latitude) &&
           geohash_is_valid(*point);
}

static bool
are_points(const struct schema *schema, struct bytes value)
{
    struct geo_point point;
    struct bytes text;

    while (words_next_text(schema, &value, &text))
        if (!document_read_point(text, &point)) return false;
    return true;
}

static enum document_status
convert(struct document *document, const void *data, size_t size)
{
    return buf_add(&document->converted, data, size) == ERR_OK
               ? DOCUMENT_OK
               : DOCUMENT_NO_MEMORY;
}

/* ---- hashes ---- */

static enum document_status
read_hash_field(struct document *document, const struct schema_field *field,
                struct bytes *value)
{
    struct element element;
    double number;

    if (!collection_find(document->collection, field->path, &element))
        return DOCUMENT_OK;
    if (element.expire_ms != 0 &&
        (document->expire_ms == 0 || element.expire_ms < document->expire_ms))
        document->expire_ms = element.expire_ms;
    *value = element.value.size > 0 ? element.value : BYTES_LIT("");
    if (field->type == SCHEMA_VECTOR && !document_is_vector(field, *value))
        return DOCUMENT_MALFORMED;
    if (field->type != SCHEMA_NUMERIC) return DOCUMENT_OK;
    if (!number_parse_double(*value, &number)) return DOCUMENT_MALFORMED;
    return convert(document, &number, sizeof(number));
}

/* ---- JSON ---- */

/* Round to the nearest 16-bit float with so many bits of fraction. */
static uint64_t
half_bits(double number, int fraction)
{
    int bias = (1 << (14 - fraction)) - 1, exponent;
    uint64_t bits;

    memcpy(&bits, &number, sizeof(bits));
    exponent = (int)(bits >> 52 & 0x7ff) - 1023;
    if (exponent > bias) return 0x7fff;
    if (exponent < 1 - bias) exponent = 1 - bias;
    return (bits >> 63 << 15) + ((uint64_t)(exponent + bias - 1) << fraction) +
           (uint64_t)lrint(ldexp(fabs(number), fraction - exponent));
}

static uint64_t
element_bits(enum schema_element element, double number)
{
    float single = (float)number;
    uint32_t narrow;
    uint64_t wide;

    if (element == SCHEMA_FLOAT16) return half_bits(number, 10);
    if (element == SCHEMA_BFLOAT16) return half_bits(number, 7);
    memcpy(&narrow, &single, sizeof(narrow));
    memcpy(&wide, &number, sizeof(wide));
    return element == SCHEMA_FLOAT32 ? narrow : wide;
}

static enum document_status
add_number(struct document *document, const struct schema_field *field,
           const struct doc_value *value)
{
    double number;
    char bytes[8];

    if (!doc_is_number(value)) return DOCUMENT_MALFORMED;
    number = value->kind == DOC_INTEGER    ? (double)value->integer
             : value->kind == DOC_UNSIGNED ? (double)value->large
                                           : value->real;
    if (field->type == SCHEMA_NUMERIC)
        return convert(document, &number, sizeof(number));
    bytes_put_little(bytes, element_bits(field->element, number), 8);
    return convert(document, bytes, schema_element_bytes(field->element));
}

/* `found` becomes non-NULL with the field's first value. */
static enum document_status
add_value(struct document *document, const struct schema_field *field,
          const struct doc_value *value, struct bytes *found)
{
    const char separator = WORDS_BREAK;
    bool is_first = found->data == NULL;
    struct bytes text;

    if (value->kind == DOC_NULL) return DOCUMENT_OK;
    if (field->type == SCHEMA_NUMERIC || field->type == SCHEMA_VECTOR) {
        *found = BYTES_LIT("");
        return add_number(document, field, value);
    }
    if (value->kind == DOC_STRING)
        text = value->text;
    else if (value->kind <= DOC_TRUE && field->type == SCHEMA_TAG)
        text = bytes_str(value->kind == DOC_TRUE ? "true" : "false");
    else
        return DOCUMENT_OK;
    *found = BYTES_LIT("");
    if (!is_first && convert(document, &separator, 1) != DOCUMENT_OK)
        return DOCUMENT_NO_MEMORY;
    return convert(document, text.data, text.size);
}

/* Fill `matches`. An invalid path matches nothing. */
static enum document_status
select_path(struct document *document, struct bytes text)
{
    const struct collection *doc = document->collection;
    int64_t steps = jsonpath_steps(doc), spare = jsonpath_pattern_steps(doc);
    enum document_status status = DOCUMENT_OK;
    struct jsonpath path;

    document->matches.used = 0;
    if (jsonpath_parse(&path, text, doc->pool) == NULL) {
        path.pattern_steps = &spare;
        if (!jsonpath_select(&path, doc, &steps, &document->matches))
            status = steps < 0 ? DOCUMENT_MALFORMED : DOCUMENT_NO_MEMORY;
    }
    jsonpath_deinit(&path);
    return status;
}

static bool
match_at(const struct document *document, size_t index, struct doc_value *value)
{
    struct jsonpath_match match;

    if (index >= document->matches.used / sizeof(match)) return false;
    memcpy(&match, document->matches.data + index * sizeof(match),
           sizeof(match));
    *value = doc_at(document->collection, match.rank).value;
    return true;
}

/* `are_whole` says that each match of the path has exactly one vector. */
static enum document_status
check_vectors(struct document *document, const struct schema_field *field,
              struct bytes all, bool are_whole)
{
    size_t size = schema_vector_bytes(field);

    if (document_is_vector(field, all)) return DOCUMENT_OK;
    if (!are_whole) return DOCUMENT_MALFORMED;
    for (size_t at = 0; at < all.size; at += size)
        if (!document_is_vector(field, bytes_of(all.data + at, size)))
            return DOCUMENT_MALFORMED;
    document->is_left_out[DOCUMENT_LEVEL_12] = true;
    return DOCUMENT_OK;
}

static enum document_status
read_json_field(struct document *document, const struct schema_field *field,
                struct bytes *found)
{
    enum document_status status = select_path(document, field->path);
    size_t start = document->converted.used, i;
    bool is_vector = field->type == SCHEMA_VECTOR, are_whole = true;
    struct doc_children children;
    struct doc_value value;
    struct doc_node child;

    for (i = 0; status == DOCUMENT_OK && match_at(document, i, &value); i++) {
        size_t before = document->converted.used;

        if (value.kind != DOC_ARRAY) {
            are_whole &= value.kind == DOC_NULL;
            status = add_value(document, field, &value, found);
            continue;
        }
        if (is_vector) *found = BYTES_LIT("");
        doc_children_open(&children, &value);
        while (status == DOCUMENT_OK && doc_children_next(&children, &child))
            status = is_vector
                         ? add_number(document, field, &child.value)
                         : add_value(document, field, &child.value, found);
        are_whole &=
            document->converted.used - before == schema_vector_bytes(field);
    }
    if (status != DOCUMENT_OK || !is_vector || found->data == NULL)
        return status;
    return check_vectors(document, field, buf_rest(&document->converted, start),
                         are_whole);
}

/* ---- both ---- */

enum document_status
document_read(struct document *document, const struct schema *schema,
              const struct collection *collection)
{
    const uint32_t count = schema->field_count;
    size_t starts[SCHEMA_FIELDS_MAX + 1];
    uint32_t i;

    if (collection_type(collection) !=
        (schema->is_json ? TYPE_JSON : TYPE_HASH))
        return DOCUMENT_OTHER_TYPE;
    document->schema = schema;
    document->collection = collection;
    document->expire_ms = 0;
    memset(document->is_left_out, 0, sizeof(document->is_left_out));
    document->converted.used = starts[0] = 0;
    for (i = 0; i < count; i++) {
        const struct schema_field *field = &schema->fields[i];
        struct bytes *value = &document->values[i];
        enum document_status status;

        *value = bytes_of(NULL, 0);
        status = schema->is_json ? read_json_field(document, field, value)
                                 : read_hash_field(document, field, value);
        if (status != DOCUMENT_OK) return status;
        starts[i + 1] = document->converted.used;
    }
    /* Only now does the buffer stay in its place. */
    for (i = 0; i < count; i++) {
        const struct schema_field *field = &schema->fields[i];

        if (starts[i + 1] > starts[i])
            document->values[i] = bytes_of(document->converted.data + starts[i],
                                           starts[i + 1] - starts[i]);
        if (field->type == SCHEMA_GEO &&
            !schema_has_flag(field, SCHEMA_NOINDEX) &&
            !are_points(schema, document->values[i]))
            document->is_left_out[DOCUMENT_LEVEL_13] = true;
    }
    return DOCUMENT_OK;
}

void
document_deinit(struct document *document)
{
    buf_deinit(&document->converted);
    buf_deinit(&document->matches);
    terms_deinit(&document->terms);
}

int
document_show(struct document *document, struct bytes path, struct buf *out)
{
    struct doc_printer printer = {.out = out, .bytes_max = SIZE_MAX / 2};
    enum document_status status;
    struct doc_value value;
    struct element element;
    char text[64];

    if (!document->schema->is_json)
        return collection_find(document->collection, path, &element)
                   ? buf_add(out, element.value.data, element.value.size)
                   : ERR_UNKNOWN;
    status = select_path(document, path);
    if (status == DOCUMENT_NO_MEMORY) return ERR_MEMORY;
    if (status != DOCUMENT_OK || !match_at(document, 0, &value))
        return ERR_UNKNOWN;
    /* Redis shows these scalars differently from JSON.GET. */
    if (!bytes_equal(path, BYTES_LIT("$"))) {
        if (value.kind == DOC_NULL) return ERR_UNKNOWN;
        if (value.kind <= DOC_TRUE)
            return buf_add(out, value.kind == DOC_TRUE ? "1" : "0", 1);
        if (value.kind == DOC_STRING)
            return buf_add(out, value.text.data, value.text.size);
        if (value.kind == DOC_DOUBLE)
            return buf_add(out, text, number_format_double(text, value.real));
    }
    doc_print(&printer, &value);
    return printer.has_failed ? ERR_MEMORY : ERR_OK;
}
