/*
 * The input can come from another node, so nothing about its shape is assumed.
 */
#include "system/admin/document.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/printable.h"
#include "bus/wire.h"

#include <math.h>

enum { DEPTH_MAX = 8, KEY_BYTES_MAX = 128 };

void
document_init(void)
{
    json_set_alloc_funcs(mem_must, mem_free);
}

json_t *
document_text(struct bytes bytes)
{
    json_t *text = json_stringn(bytes.size > 0 ? bytes.data : "", bytes.size);
    struct buf escaped = {0};

    if (text != NULL) return text;
    while (bytes.size > 0) {
        size_t size = printable_utf8_size(bytes);

        if (size > 0) {
            buf_must_add(&escaped, bytes.data, size);
        } else {
            buf_must_printf(&escaped, "\\x%02x", (unsigned char)bytes.data[0]);
            size = 1;
        }
        bytes = bytes_of(bytes.data + size, bytes.size - size);
    }
    text = json_stringn(escaped.data, escaped.used);
    buf_deinit(&escaped);
    return text;
}

/* Takes the reference to `value`. */
static void
put(json_t *object, struct bytes key, json_t *value)
{
    json_t *name;

    key.size = min_u64(key.size, KEY_BYTES_MAX);
    name = document_text(key);
    (void)json_object_set_new(object, json_string_value(name), value);
    json_decref(name);
}

static struct bytes
cut_line(struct bytes *text)
{
    struct bytes line = ascii_take_until(text, '\n');

    if (line.size > 0 && line.data[line.size - 1] == '\r') line.size--;
    return line;
}

/* ---- INFO ---- */

/* The length of the longest prefix that consists of these characters. */
static size_t
span(struct bytes text, const char *characters)
{
    size_t size = 0;

    while (size < text.size && text.data[size] != '\0' &&
           strchr(characters, text.data[size]) != NULL)
        size++;
    return size;
}

static json_t *
info_scalar(struct bytes text)
{
    size_t whole = span(text, "-0123456789");
    int64_t integer;
    double real;

    if (number_parse_int(text, &integer)) return json_integer(integer);
    if (whole < text.size && text.data[whole] == '.' &&
        number_parse_double(text, &real) && isfinite(real))
        return json_real(real);
    return document_text(text);
}

/* "calls=1,usec=2" becomes an object. */
static json_t *
info_value(struct bytes text)
{
    size_t name = span(text, "abcdefghijklmnopqrstuvwxyz0123456789_.");
    json_t *object;

    if (name == 0 || name == text.size || text.data[name] != '=')
        return info_scalar(text);
    object = json_object();
    while (text.size > 0) {
        struct bytes value = ascii_take_until(&text, ','),
                     key = ascii_take_until(&value, '=');

        put(object, key, info_scalar(value));
    }
    return object;
}

static json_t *
add_section(json_t *info, struct bytes title)
{
    char name[KEY_BYTES_MAX];
    json_t *section = json_object();
    size_t i;

    for (i = 0; i < title.size && i < sizeof(name); i++) {
        char c = title.data[i];

        name[i] = c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
    }
    put(info, bytes_of(name, i), section);
    return section;
}

static json_t *
read_info(struct bytes text)
{
    json_t *info = json_object(), *section = NULL;

    (void)ascii_take_until(&text, ':'); /* the format of the verbatim string */
    while (text.size > 0) {
        struct bytes line = cut_line(&text), name;

        if (line.size > 2 && line.data[0] == '#') {
            section = add_section(info, bytes_of(line.data + 2, line.size - 2));
        } else if (line.size > 0 && section != NULL) {
            name = ascii_take_until(&line, ':');
            if (bytes_equal(name, BYTES_LIT("module"))) {
                /* This field repeats, as "module:name=bf,...". */
                (void)ascii_take_until(&line, '=');
                name = ascii_take_until(&line, ',');
            }
            put(section, name, info_value(line));
        }
    }
    return info;
}

/* ---- RESP3: these return NULL for malformed input ---- */

static json_t *read_value(struct bytes *input, uint32_t depth);

static json_t *
read_string(struct bytes *input, int64_t size, bool is_verbatim)
{
    struct bytes text = bytes_of(input->data, (size_t)size);

    if (size < 0 || (uint64_t)size + 2 > input->size) return NULL;
    *input = bytes_of(input->data + size + 2, input->size - text.size - 2);
    return is_verbatim ? read_info(text) : document_text(text);
}

/* Takes the references. */
static bool
put_pair(json_t *object, json_t *key, json_t *value)
{
    char digits[NUMBER_INT_ROOM];
    struct bytes name = {json_string_value(key), json_string_length(key)};
    bool is_ok;

    if (json_is_integer(key)) {
        name.size = number_format_int(digits, json_integer_value(key));
        name.data = digits;
    }
    is_ok = name.data != NULL && value != NULL;
    if (is_ok) put(object, name, json_incref(value));
    json_decref(key);
    json_decref(value);
    return is_ok;
}

static json_t *
read_aggregate(struct bytes *input, int64_t count, bool is_map, uint32_t depth)
{
    json_t *all = is_map ? json_object() : json_array();
    bool is_ok = depth < DEPTH_MAX;

    for (; is_ok && count > 0; count--) {
        json_t *first = read_value(input, depth + 1);

        is_ok = is_map ? put_pair(all, first, read_value(input, depth + 1))
                       : json_array_append_new(all, first) == 0;
    }
    if (is_ok) return all;
    json_decref(all);
    return NULL;
}

static json_t *
read_value(struct bytes *input, uint32_t depth)
{
    struct bytes line = cut_line(input), rest;
    int64_t number;
    double real;

    if (line.size == 0) return NULL;
    rest = bytes_of(line.data + 1, line.size - 1);
    switch (line.data[0]) {
    case '+': return document_text(rest);
    case '_': return json_null();
    case '#': return json_boolean(bytes_equal(rest, BYTES_LIT("t")));
    case ',': return number_parse_double(rest, &real) ? json_real(real) : NULL;
    default: break;
    }
    if (!number_parse_int(rest, &number)) return NULL;
    switch (line.data[0]) {
    case ':': return json_integer(number);
    case '$': return read_string(input, number, false);
    case '=': return read_string(input, number, true);
    case '*':
    case '~': return read_aggregate(input, number, false, depth);
    case '%': return read_aggregate(input, number, true, depth);
    default: return NULL;
    }
}

/* ---- reports ---- */

static void
name_slowlog_fields(json_t *slowlog)
{
    static const char *const names[] = {"id",      "time_s", "duration_us",
                                        "command", "client", "client_name"};
    size_t i, field;

    for (i = 0; i < json_array_size(slowlog); i++) {
        json_t *entry = json_object(), *fields = json_array_get(slowlog, i);

        for (field = 0; field < ARRAY_LEN(names); field++)
            (void)json_object_set(entry, names[field],
                                  json_array_get(fields, field));
        (void)json_array_set_new(slowlog, i, entry);
    }
}

json_t *
document_reports(struct bytes resp)
{
    json_t *reports = read_value(&resp, 0);

    if (!json_is_object(reports)) {
        json_decref(reports);
        return NULL;
    }
    name_slowlog_fields(json_object_get(reports, "slowlog"));
    return reports;
}

static json_int_t
number_at(const json_t *nodes, size_t index)
{
    return json_integer_value(
        json_object_get(json_array_get(nodes, index), "number"));
}

json_t *
document_answers(struct bytes answers)
{
    struct wire_reader reader = wire_reader(answers);
    json_t *nodes = json_array();

    while (!reader.is_bad && !wire_is_done(&reader)) {
        uint16_t number = wire_u16(&reader);
        json_t *node = document_reports(wire_bytes(&reader));
        size_t at = json_array_size(nodes);

        if (node == NULL) continue;
        (void)json_object_set_new(node, "number", json_integer(number));
        while (at > 0 && number_at(nodes, at - 1) > number)
            at--;
        (void)json_array_insert_new(nodes, at, node);
    }
    return nodes;
}
