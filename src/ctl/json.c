#include "ctl/json.h"

#include "base/number.h"
#include "base/printable.h"

static void
put(struct json *json, const char *text)
{
    buf_must_add(json->out, text, strlen(text));
}

static void
put_quoted(struct json *json, struct bytes text)
{
    put(json, "\"");
    while (text.size > 0) {
        size_t size = printable_utf8_size(text);
        unsigned char c = (unsigned char)text.data[0];

        if (size == 0) {
            put(json, "\\ufffd");
            size = 1;
        } else if (c == '"' || c == '\\') {
            buf_must_printf(json->out, "\\%c", c);
        } else if (c < 0x20 || c == 0x7f) {
            buf_must_printf(json->out, "\\u%04x", c);
        } else {
            buf_must_add(json->out, text.data, size);
        }
        text = bytes_of(text.data + size, text.size - size);
    }
    put(json, "\"");
}

/* The comma before, and the name. */
static void
lead(struct json *json, const char *name)
{
    if (json->has_before) put(json, ",");
    json->has_before = true;
    if (name == NULL) return;
    put_quoted(json, bytes_str(name));
    put(json, ":");
}

void
json_begin(struct json *json, struct buf *out, const char *verb)
{
    *json = (struct json){.out = out};
    put(json, "{");
    lead(json, "schema");
    buf_must_printf(out, "\"kula-ctl.%s/1\"", verb);
}

void
json_finish(struct json *json)
{
    put(json, "}\n");
}

void
json_open(struct json *json, const char *name, char bracket)
{
    lead(json, name);
    buf_must_add(json->out, &bracket, 1);
    json->has_before = false;
}

void
json_close(struct json *json, char bracket)
{
    buf_must_add(json->out, &bracket, 1);
    json->has_before = true;
}

void
json_bytes(struct json *json, const char *name, struct bytes text)
{
    lead(json, name);
    put_quoted(json, text);
}

void
json_text(struct json *json, const char *name, const char *text)
{
    json_bytes(json, name, bytes_str(text));
}

void
json_int(struct json *json, const char *name, int64_t value)
{
    lead(json, name);
    buf_must_printf(json->out, "%lld", (long long)value);
}

void
json_bool(struct json *json, const char *name, bool value)
{
    lead(json, name);
    put(json, value ? "true" : "false");
}

void
json_decimal(struct json *json, const char *name, const char *text)
{
    long double value;
    bool is_plain =
        text[0] != '\0' && strspn(text, "0123456789.-") == strlen(text) &&
        text[strspn(text, "-")] != '.' && text[strlen(text) - 1] != '.';

    lead(json, name);
    if (is_plain && number_parse_float(bytes_str(text), &value)) {
        put(json, text);
    } else {
        put(json, "0");
    }
}
