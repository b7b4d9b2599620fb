/*
 * An item starts with 3 bits of major type and 5 bits that hold its argument,
 * or say how many big-endian bytes do. Redis writes only definite lengths.
 *
 * An array of numbers of one type is a tag and a byte string (RFC 8746). The
 * tag's bits are 010, float, signed, little endian, and two for the width.
 */
#include "storage/rdb/cbor.h"

#include "bus/wire.h"
#include "storage/object/limits.h"
#include "storage/types/json/print.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum major {
    MAJOR_UNSIGNED,
    MAJOR_NEGATIVE,
    MAJOR_BYTES,
    MAJOR_TEXT,
    MAJOR_ARRAY,
    MAJOR_MAP,
    MAJOR_TAG,
    MAJOR_SIMPLE,
};

enum { ARGUMENT_8 = 24, ARGUMENT_64 = 27 };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE, SIMPLE_NULL };

enum {
    TAG_FIRST = 64,
    TAG_LAST = 86,
    TAG_BFLOAT16 = 0x10000, /* Redis's own: the upper half of a float */
    TAG_IS_FLOAT = 16,
    TAG_IS_SIGNED = 8,
    TAG_IS_LITTLE = 4,
    TAG_WIDTH = 3,
};

struct head {
    enum major major;
    size_t width; /* of the argument */
    uint64_t argument;
};

struct converter {
    struct wire_reader input;
    struct doc_printer printer;
    uint32_t values;
};

/* ---- numbers ---- */

static struct doc_value
integer_of(uint64_t bits, bool is_signed)
{
    return (struct doc_value){
        .kind = is_signed || bits <= INT64_MAX ? DOC_INTEGER : DOC_UNSIGNED,
        .large = bits};
}

static double
decode_half(uint64_t bits)
{
    int exponent = (int)(bits >> 10 & 31), fraction = (int)(bits & 1023);
    double size = exponent == 0 ? ldexp(fraction, -24)
                                : ldexp(fraction + 1024, exponent - 25);

    if (exponent == 31) return HUGE_VAL;
    return bits >> 15 ? -size : size;
}

/* As in Redis, a number that JSON lacks becomes null. */
static struct doc_value
real_of(uint64_t bits, size_t width)
{
    union {
        uint32_t bits;
        float real;
    } single = {(uint32_t)bits};
    struct doc_value value = {.large = bits};

    if (width == 2) value.real = decode_half(bits);
    if (width == 4) value.real = (double)single.real;
    value.kind = isfinite(value.real) ? DOC_DOUBLE : DOC_NULL;
    return value;
}

/* Redis shows a float in a typed array as 0.3, not 0.30000001192092896. */
static struct doc_value
shorten(struct doc_value value)
{
    float exact = (float)value.real;
    char text[32];

    for (int digits = FLT_DIG; digits <= FLT_DECIMAL_DIG; digits++) {
        (void)snprintf(text, sizeof(text), "%.*g", digits, (double)exact);
        value.real = strtod(text, NULL);
        if ((float)value.real == exact) break;
    }
    return value;
}

/* Return 0 for a tag that Redis does not write. */
static size_t
element_width(uint64_t tag)
{
    size_t width = (size_t)(tag & TAG_IS_FLOAT ? 2 : 1) << (tag & TAG_WIDTH);

    if (tag == TAG_BFLOAT16) return 2;
    if (tag < TAG_FIRST || tag > TAG_LAST) return 0;
    return (width > 1) == ((tag & TAG_IS_LITTLE) != 0) ? width : 0;
}

static struct doc_value
element_of(uint64_t tag, uint64_t bits, size_t width)
{
    uint64_t sign = tag & TAG_IS_SIGNED ? UINT64_C(1) << (8 * width - 1) : 0;

    if (tag == TAG_BFLOAT16) return shorten(real_of(bits << 16, 4));
    if (!(tag & TAG_IS_FLOAT))
        return integer_of((bits ^ sign) - sign, sign != 0);
    return width == 8 ? real_of(bits, width) : shorten(real_of(bits, width));
}

/* ---- items ---- */

static struct head
read_head(struct wire_reader *input)
{
    uint8_t first = wire_u8(input);
    struct head head = {.major = first >> 5, .argument = first & 31};

    input->is_bad |= head.argument > ARGUMENT_64;
    if (input->is_bad || head.argument < ARGUMENT_8) return head;
    head.width = (size_t)1 << (head.argument - ARGUMENT_8);
    head.argument = 0;
    for (size_t i = 0; i < head.width; i++)
        head.argument = head.argument << 8 | wire_u8(input);
    return head;
}

static struct bytes
read_string(struct wire_reader *input, struct head head, enum major major)
{
    struct bytes text = wire_take(input, head.argument);

    input->is_bad |= head.major != major;
    return input->is_bad ? BYTES_LIT("") : text;
}

static struct doc_value
read_scalar(struct wire_reader *input, struct head head)
{
    if (head.major == MAJOR_UNSIGNED) return integer_of(head.argument, false);
    if (head.major == MAJOR_NEGATIVE && head.argument <= INT64_MAX)
        return integer_of(~head.argument, true);
    if (head.major != MAJOR_SIMPLE)
        return (struct doc_value){.kind = DOC_STRING,
                                  .text = read_string(input, head, MAJOR_TEXT)};
    if (head.width > 1) return real_of(head.argument, head.width);
    if (head.argument == SIMPLE_FALSE)
        return (struct doc_value){.kind = DOC_FALSE};
    if (head.argument == SIMPLE_TRUE)
        return (struct doc_value){.kind = DOC_TRUE};
    input->is_bad |= head.argument != SIMPLE_NULL;
    return (struct doc_value){.kind = DOC_NULL};
}

/* Count another child. Return false if the conversion has failed. */
static bool
admit_child(struct converter *converter)
{
    struct doc_printer *printer = &converter->printer;

    printer->has_failed |=
        ++converter->values > DOC_ROWS_MAX || printer->depth > DOC_DEPTH_MAX;
    return !printer->has_failed && !converter->input.is_bad;
}

static void
convert_typed_array(struct converter *converter, uint64_t tag)
{
    struct wire_reader *input = &converter->input;
    struct bytes data = read_string(input, read_head(input), MAJOR_BYTES);
    size_t width = element_width(tag);

    if (width == 0 || data.size % width != 0) {
        input->is_bad = true;
        return;
    }
    doc_print_open(&converter->printer, DOC_ARRAY);
    for (size_t at = 0; at < data.size && admit_child(converter); at += width) {
        struct doc_value value =
            element_of(tag, bytes_little(data.data + at, width), width);

        doc_print_child(&converter->printer, NULL);
        doc_print(&converter->printer, &value);
    }
    doc_print_close(&converter->printer, DOC_ARRAY);
}

static void
convert(struct converter *converter)
{
    struct wire_reader *input = &converter->input;
    struct doc_printer *printer = &converter->printer;
    struct head head = read_head(input);
    bool is_map = head.major == MAJOR_MAP;

    if (head.major == MAJOR_TAG) {
        convert_typed_array(converter, head.argument);
    } else if (is_map || head.major == MAJOR_ARRAY) {
        doc_print_open(printer, is_map ? DOC_OBJECT : DOC_ARRAY);
        for (uint64_t i = 0; i < head.argument && admit_child(converter); i++) {
            struct bytes name;

            if (is_map) name = read_string(input, read_head(input), MAJOR_TEXT);
            doc_print_child(printer, is_map ? &name : NULL);
            convert(converter);
        }
        doc_print_close(printer, is_map ? DOC_OBJECT : DOC_ARRAY);
    } else {
        struct doc_value value = read_scalar(input, head);

        doc_print(printer, &value);
    }
}

const char *
cbor_to_json(struct bytes cbor, struct buf *out)
{
    struct converter converter = {
        .input = wire_reader(cbor),
        .printer = {.out = out, .bytes_max = STORE_VALUE_MAX}};

    convert(&converter);
    if (converter.printer.has_failed)
        return "the JSON document is too deep or too large";
    return wire_is_done(&converter.input) ? NULL
                                          : "the JSON document is malformed";
}
