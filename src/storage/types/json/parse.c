/*
 * Jansson does the parsing. It has no limits that a caller can set, and refuses
 * integers above INT64_MAX, so the text is scanned first. The scan finds the
 * depth and estimates the memory of Jansson's tree. It also replaces each
 * integer of 19 or more digits with LONG_BASE plus its offset in the text.
 */
#include "storage/types/json/parse.h"

#include "base/err.h"
#include "base/number.h"

#include <jansson.h>
#include <stdckdint.h>
#include <stdio.h>

#define LONG_BASE INT64_C(1000000000000000000)

enum {
    LONG_DIGITS = 19,
    /* What Jansson allocates for each. */
    OBJECT_BYTES = 208,
    ARRAY_BYTES = 112,
    VALUE_BYTES = 56,
    MEMBER_BYTES = 96,
    TEXT_COPIES = 3,
};

struct scan {
    struct bytes text;
    struct buf copy; /* of the text, if it has long integers */
    uint64_t memory, values;
    uint32_t depth;
    bool has_failed;
};

static bool
is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static size_t
number_end(struct bytes text, size_t at, bool *is_integer)
{
    *is_integer = true;
    for (at++; at < text.size; at++) {
        char c = text.data[at];

        if (is_digit(c)) continue;
        if (c != '.' && c != 'e' && c != 'E' && c != '+' && c != '-') break;
        *is_integer = false;
    }
    return at;
}

/* Return the offset of the number's last byte. */
static size_t
scan_number(struct scan *scan, size_t at)
{
    bool is_integer;
    size_t end = number_end(scan->text, at, &is_integer);
    size_t digits = at + (scan->text.data[at] == '-');

    if (!is_integer || end - digits < LONG_DIGITS ||
        scan->text.data[digits] == '0' || scan->has_failed)
        return end - 1;
    if (scan->copy.used == 0 &&
        buf_add(&scan->copy, scan->text.data, scan->text.size) != ERR_OK) {
        scan->has_failed = true;
        return end - 1;
    }
    memset(scan->copy.data + at, ' ', end - at);
    (void)number_format_int(scan->copy.data + end - LONG_DIGITS,
                            LONG_BASE + (int64_t)at);
    return end - 1;
}

static void
scan_text(struct scan *scan, uint64_t memory_max)
{
    struct bytes text = scan->text;
    uint32_t depth = 0;
    size_t at;

    scan->memory = TEXT_COPIES * text.size;
    for (at = 0; at < text.size && scan->memory <= memory_max; at++) {
        char c = text.data[at];

        if (c == '"') {
            for (at++; at < text.size && text.data[at] != '"'; at++)
                at += text.data[at] == '\\';
        } else if (c == '-' || is_digit(c)) {
            at = scan_number(scan, at);
        } else if (c == '{' || c == '[') {
            scan->memory += c == '{' ? OBJECT_BYTES : ARRAY_BYTES;
            if (++depth > scan->depth) scan->depth = depth;
            if (depth > DOC_DEPTH_MAX) return;
        } else if (c == '}' || c == ']') {
            depth -= depth > 0;
        } else if (c == ':') {
            scan->memory += MEMBER_BYTES;
        } else if (c == ',') {
            scan->memory += VALUE_BYTES;
            if (++scan->values > DOC_ROWS_MAX) return;
        }
    }
}

/* An integer that does not fit 64 bits becomes a double. */
static bool
read_long(struct bytes text, size_t at, struct doc_value *out)
{
    bool is_integer;
    size_t i;

    if (at >= text.size) return false;
    text = bytes_of(text.data + at, number_end(text, at, &is_integer) - at);
    out->kind = DOC_INTEGER;
    if (number_parse_int(text, &out->integer)) return true;
    out->kind = DOC_UNSIGNED;
    out->large = 0;
    for (i = 0; i < text.size && is_digit(text.data[i]); i++) {
        if (ckd_mul(&out->large, out->large, 10u) ||
            ckd_add(&out->large, out->large, (unsigned)(text.data[i] - '0')))
            break;
    }
    if (i == text.size) return true;
    out->kind = DOC_DOUBLE;
    return number_parse_double(text, &out->real);
}

struct conversion {
    struct doc_filler filler;
    struct bytes text;
    struct buf queue; /* of the containers, as json_t pointers */
    bool is_out_of_range;
};

static void
add(struct conversion *conversion, const struct bytes *name, json_t *json)
{
    struct doc_value value = {.kind = DOC_NULL};

    switch (json_typeof(json)) {
    case JSON_NULL: break;
    case JSON_FALSE: value.kind = DOC_FALSE; break;
    case JSON_TRUE: value.kind = DOC_TRUE; break;
    case JSON_ARRAY: value.kind = DOC_ARRAY; break;
    case JSON_OBJECT: value.kind = DOC_OBJECT; break;
    case JSON_REAL:
        value.kind = DOC_DOUBLE;
        value.real = json_real_value(json);
        break;
    case JSON_STRING:
        value.kind = DOC_STRING;
        value.text =
            bytes_of(json_string_value(json), json_string_length(json));
        break;
    case JSON_INTEGER:
        value = doc_integer(json_integer_value(json));
        if (value.integer >= LONG_BASE &&
            !read_long(conversion->text, (size_t)(value.integer - LONG_BASE),
                       &value))
            conversion->is_out_of_range = true;
        break;
    }
    doc_filler_add(&conversion->filler, name, &value);
    if (doc_is_container(&value) &&
        buf_add(&conversion->queue, &json, sizeof(json_t *)) != ERR_OK)
        conversion->filler.doc->has_failed = true;
}

/* Return false if a number is out of range. */
static bool
convert(json_t *json, struct bytes text, struct collection *doc)
{
    struct conversion conversion = {.text = text};
    size_t at, i;
    void *member;

    doc_filler_begin(&conversion.filler, doc);
    add(&conversion, NULL, json);
    for (at = 0; at < conversion.queue.used; at += sizeof(json_t *)) {
        json = *(json_t **)(void *)(conversion.queue.data + at);
        doc_filler_open_next(&conversion.filler);
        for (i = 0; i < json_array_size(json); i++)
            add(&conversion, NULL, json_array_get(json, i));
        for (member = json_object_iter(json); member != NULL;
             member = json_object_iter_next(json, member)) {
            struct bytes name = bytes_of(json_object_iter_key(member),
                                         json_object_iter_key_len(member));

            add(&conversion, &name, json_object_iter_value(member));
        }
    }
    doc_filler_end(&conversion.filler);
    buf_deinit(&conversion.queue);
    return !conversion.is_out_of_range;
}

static enum doc_parse_result
refuse(struct doc_parser *parser, const char *reason)
{
    (void)snprintf(parser->error, sizeof(parser->error), "%s", reason);
    return DOC_INVALID;
}

static enum doc_parse_result
load(struct doc_parser *parser, const struct scan *scan, struct collection *doc)
{
    struct bytes text =
        scan->copy.used > 0 ? buf_bytes(&scan->copy) : scan->text;
    json_error_t error;
    json_t *json = json_loadb(text.size > 0 ? text.data : "", text.size,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    bool is_in_range;

    if (json == NULL) {
        /* The quoted input may not be what the client sent, or not be text. */
        char *quote = strstr(error.text, " near ");

        if (quote != NULL) *quote = '\0';
        (void)snprintf(parser->error, sizeof(parser->error),
                       "invalid JSON: %s at line %d column %d", error.text,
                       error.line, error.column);
        return DOC_INVALID;
    }
    is_in_range = convert(json, scan->text, doc);
    json_decref(json);
    if (doc->has_failed) return DOC_NO_MEMORY;
    if (!is_in_range) return refuse(parser, "invalid JSON: number overflow");
    return doc_is_too_large(doc) ? refuse(parser, DOC_TOO_LARGE) : DOC_PARSED;
}

enum doc_parse_result
doc_parse(struct doc_parser *parser, struct bytes text, struct collection *doc)
{
    struct scan scan = {.text = text};
    enum doc_parse_result result;

    scan_text(&scan, parser->memory_max);
    if (scan.depth > parser->depth) parser->depth = scan.depth;
    if (scan.depth > DOC_DEPTH_MAX) {
        result = refuse(parser, DOC_TOO_DEEP);
    } else if (scan.values > DOC_ROWS_MAX) {
        result = refuse(parser, DOC_TOO_LARGE);
    } else if (scan.has_failed || scan.memory > parser->memory_max ||
               (parser->reserve != NULL &&
                !parser->reserve(parser->context, scan.memory + text.size))) {
        result = DOC_NO_MEMORY;
    } else if (text.size > 0 && memchr(text.data, 0, text.size) != NULL) {
        /* Jansson overlooks one that follows a number or a word. */
        result = refuse(parser, "invalid JSON: it contains a zero byte");
    } else {
        result = load(parser, &scan, doc);
    }
    buf_deinit(&scan.copy);
    return result;
}

bool
doc_is_valid_name(struct bytes name)
{
    json_t *text;

    if (name.size == 0) return true;
    if (memchr(name.data, 0, name.size) != NULL) return false;
    text = json_stringn(name.data, name.size); /* NULL unless it is UTF-8 */
    if (text == NULL) return false;
    json_decref(text);
    return true;
}
