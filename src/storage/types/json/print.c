#include "storage/types/json/print.h"

#include "base/err.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>

static void
put(struct doc_printer *printer, struct bytes text)
{
    struct buf *out = printer->out;

    if (text.size == 0 || printer->has_failed) return;
    printer->has_failed = out->used + text.size > printer->bytes_max ||
                          buf_add(out, text.data, text.size) != ERR_OK;
}

static void
put_escape(struct doc_printer *printer, char c)
{
    static const char plain[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *found = memchr(plain, c, sizeof(plain) - 1);
    char text[16];

    if (found != NULL) {
        (void)snprintf(text, sizeof(text), "\\%c", letters[found - plain]);
    } else {
        (void)snprintf(text, sizeof(text), "\\u%04x", (unsigned)c);
    }
    put(printer, bytes_str(text));
}

static void
put_string(struct doc_printer *printer, struct bytes text)
{
    size_t start = 0, at;

    put(printer, BYTES_LIT("\""));
    for (at = 0; at < text.size; at++) {
        char c = text.data[at];

        if (LIKELY((uint8_t)c >= ' ' && c != '"' && c != '\\')) continue;
        put(printer, bytes_of(text.data + start, at - start));
        put_escape(printer, c);
        start = at + 1;
    }
    put(printer, layout_after(text, start));
    put(printer, BYTES_LIT("\""));
}

/* A double keeps a fraction or an exponent, so that it is read as one again. */
static void
put_number(struct doc_printer *printer, const struct doc_value *number)
{
    char text[64];
    size_t size;

    if (number->kind == DOC_INTEGER) {
        size = number_format_int(text, number->integer);
    } else if (number->kind == DOC_UNSIGNED) {
        size = (size_t)snprintf(text, sizeof(text), "%" PRIu64, number->large);
    } else {
        size = number_format_double(text, number->real);
    }
    put(printer, bytes_of(text, size));
    if (number->kind == DOC_DOUBLE && memchr(text, '.', size) == NULL &&
        memchr(text, 'e', size) == NULL)
        put(printer, BYTES_LIT(".0"));
}

static void
break_line(struct doc_printer *printer)
{
    uint32_t i;

    put(printer, printer->newline);
    for (i = 0; i < printer->depth && printer->indent.size > 0; i++)
        put(printer, printer->indent);
}

void
doc_print_open(struct doc_printer *printer, enum doc_kind kind)
{
    put(printer, bytes_of(kind == DOC_OBJECT ? "{" : "[", 1));
    printer->depth++;
    printer->is_empty = true;
}

void
doc_print_child(struct doc_printer *printer, const struct bytes *name)
{
    if (!printer->is_empty) put(printer, BYTES_LIT(","));
    printer->is_empty = false;
    break_line(printer);
    if (name == NULL) return;
    put_string(printer, *name);
    put(printer, BYTES_LIT(":"));
    put(printer, printer->space);
}

void
doc_print_close(struct doc_printer *printer, enum doc_kind kind)
{
    printer->depth--;
    if (!printer->is_empty) break_line(printer);
    printer->is_empty = false;
    put(printer, bytes_of(kind == DOC_OBJECT ? "}" : "]", 1));
}

void
doc_print(struct doc_printer *printer, const struct doc_value *value)
{
    static const char *const words[] = {"null", "false", "true"};
    struct doc_children children;
    struct doc_node node;

    if (printer->has_failed) return;
    if (value->kind <= DOC_TRUE) {
        put(printer, bytes_str(words[value->kind]));
    } else if (value->kind == DOC_STRING) {
        put_string(printer, value->text);
    } else if (doc_is_number(value)) {
        put_number(printer, value);
    } else {
        doc_print_open(printer, value->kind);
        doc_children_open(&children, value);
        while (!printer->has_failed && doc_children_next(&children, &node)) {
            doc_print_child(printer, node.is_member ? &node.name : NULL);
            doc_print(printer, &node.value);
        }
        doc_print_close(printer, value->kind);
    }
}
