#include "base/number.h"
#include "base/rng.h"
#include "support/case.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void
expect_int(const char *text, int64_t wanted)
{
    char out[NUMBER_INT_ROOM];
    int64_t value = ~wanted;

    cr_expect(number_parse_int(bytes_str(text), &value), "%s", text);
    cr_expect(eq(i64, value, wanted));
    cr_expect(bytes_equal(bytes_of(out, number_format_int(out, wanted)),
                          bytes_str(text)));
}

static void
refuse_int(const char *text)
{
    int64_t value;

    cr_expect(not(number_parse_int(bytes_str(text), &value)), "%s", text);
}

CASE(number, integers_parse_and_print_to_both_ends)
{
    expect_int("0", 0);
    expect_int("7", 7);
    expect_int("-1", -1);
    expect_int("1234567890", 1234567890);
    expect_int("9223372036854775807", INT64_MAX);
    expect_int("-9223372036854775808", INT64_MIN);
}

CASE(number, integers_beyond_64_bits_are_refused)
{
    refuse_int("9223372036854775808");
    refuse_int("-9223372036854775809");
    refuse_int("99999999999999999999");
    refuse_int("100000000000000000000000");
}

CASE(number, integers_have_one_spelling)
{
    refuse_int("");
    refuse_int("-");
    refuse_int("-0");
    refuse_int("+1");
    refuse_int("01");
    refuse_int("-01");
    refuse_int(" 1");
    refuse_int("1 ");
    refuse_int("1.0");
    refuse_int("0x1");
    refuse_int("one");
}

static void
expect_float(const char *text, const char *printed)
{
    char out[NUMBER_FLOAT_ROOM];
    long double value;

    cr_assert(number_parse_float(bytes_str(text), &value), "%s", text);
    out[number_format_float(out, value)] = '\0';
    cr_expect(eq(str, out, (char *)printed));
}

static void
refuse_float(const char *text)
{
    long double value;

    cr_expect(not(number_parse_float(bytes_str(text), &value)), "%s", text);
}

CASE(number, floats_print_without_trailing_zeros)
{
    expect_float("10.50", "10.5");
    expect_float("3.0e3", "3000");
    expect_float("-0", "0");
    expect_float("-1e-30", "0");
    expect_float("1e-17", "0.00000000000000001");
    expect_float("5.0", "5");
    expect_float("100", "100");
    expect_float("0x10", "16");
    expect_float("inf", "inf");
    expect_float("-Infinity", "-inf");
}

CASE(number, floats_that_are_none_are_refused)
{
    refuse_float("");
    refuse_float("nan");
    refuse_float(" 1");
    refuse_float("1 ");
    refuse_float("1e");
    refuse_float("abc");
    refuse_float("1e5000");
    refuse_float("-1e5000");
    refuse_float("1e-5000");
}

CASE(number, the_largest_float_fits_its_room)
{
    char out[NUMBER_FLOAT_ROOM];
    size_t size = number_format_float(out, -1.18e4932L);

    cr_expect(eq(sz, size, 4934));
}

CASE(number, doubles_print_as_in_redis_7_2)
{
    static const char *const texts[] = {
        "0",
        "-0",
        "-3",
        "0.1",
        "-1.5",
        "inf",
        "-inf",
        "nan",
        "0.000001",
        "1e-7",
        "5e-324",
        "1.23456e-4",
        "9e+18",
        "1e+21",
        "0.00125",
        "1234567.1234",
        "4611686018427387904",
        "1234567890123456800000",
        "0.30000000000000004",
        "1700000000.123456",
        "1.7000000001234567e+9",
        "1.7976931348623157e+308",
    };
    char out[64];

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        out[number_format_double(out, strtod(texts[i], NULL))] = '\0';
        cr_expect(eq(str, out, (char *)texts[i]));
    }
}

static int
significant_digits(const char *text)
{
    int count = 0, zeros = 0;

    for (; *text != '\0' && *text != 'e'; text++) {
        if (*text == '0' && count > 0) zeros++;
        if (*text < '1' || *text > '9') continue;
        count += zeros + 1;
        zeros = 0;
    }
    return count;
}

CASE(number, doubles_round_trip_with_the_fewest_digits)
{
    struct rng rng = {1};

    for (int i = 0; i < 50000; i++) {
        char text[64], out[64];
        double value, again;
        int digits;

        snprintf(text, sizeof(text), i % 2 ? "%.*f" : "%.*e",
                 (int)rng_below(&rng, 18),
                 ldexp(i % 16 < 2 ? 1 : (double)(rng_next(&rng) >> 11) / 0x1p53,
                       (int)rng_below(&rng, 104) - 52));
        if (!number_parse_double(bytes_str(text), &value) ||
            value != strtod(text, NULL)) {
            cr_fatal("parsed %s wrongly", text);
        }
        out[number_format_double(out, value)] = '\0';
        if (!number_parse_double(bytes_str(out), &again) || again != value)
            cr_fatal("printed %s as %s", text, out);
        digits = significant_digits(out);
        if (digits < 2) continue;
        snprintf(text, sizeof(text), "%.*e", digits - 2, value);
        if (strtod(text, NULL) == value) cr_fatal("%s is shorter", text);
    }
}

/* Odd numbers above 2^53, and their halves, lie midway between two doubles. */
CASE(number, long_decimals_round_as_strtod_does)
{
    struct rng rng = {2};

    for (int i = 0; i < 100000; i++) {
        uint64_t digits = rng_next(&rng) >> rng_below(&rng, 16);
        int decimals = (int)rng_below(&rng, 30), size;
        char text[64];
        double value;

        if (i % 4 == 0) {
            decimals = (int)rng_below(&rng, 4);
            digits = rng_next(&rng) >> 11 | UINT64_C(1) << 53 | 1;
            for (int k = 0; k < decimals; k++)
                digits *= 5;
        }
        size = snprintf(text, sizeof(text), "%0*llu", decimals + 1,
                        (unsigned long long)digits);
        memmove(&text[size - decimals + 1], &text[size - decimals],
                (size_t)decimals + 1);
        text[size - decimals] = '.';
        if (!number_parse_double(bytes_str(text), &value) ||
            value != strtod(text, NULL)) {
            cr_fatal("parsed %s wrongly", text);
        }
    }
}

CASE(number, score_ranges_accept_more_than_scores)
{
    static const char *const loose[] = {"", " 1", "1e999", "1e-999"};
    static const char *const bad[] = {"nan", "-", ".", "1 ", "1..2", "1e", "x"};
    double value;

    for (size_t i = 0; i < ARRAY_LEN(loose); i++) {
        cr_expect(not(number_parse_double(bytes_str(loose[i]), &value)));
        cr_expect(number_parse_double_loosely(bytes_str(loose[i]), &value));
    }
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        cr_expect(not(number_parse_double(bytes_str(bad[i]), &value)));
        cr_expect(not(number_parse_double_loosely(bytes_str(bad[i]), &value)));
    }
}

static void
expect_memory(const char *text, int64_t wanted)
{
    int64_t value = -1;

    cr_expect(number_parse_memory(bytes_str(text), &value), "%s", text);
    cr_expect(eq(i64, value, wanted));
}

CASE(number, memory_units_are_those_of_the_configuration_file)
{
    expect_memory("0", 0);
    expect_memory("12", 12);
    expect_memory("12b", 12);
    expect_memory("1k", 1000);
    expect_memory("1Kb", 1024);
    expect_memory("5MB", 5 * 1024 * 1024);
    expect_memory("2m", 2000000);
    expect_memory("1g", 1000000000);
    expect_memory("3gb", INT64_C(3) << 30);
}

CASE(number, memory_sizes_that_are_none_are_refused)
{
    static const char *const texts[] = {"",
                                        "kb",
                                        "-1",
                                        "1tb",
                                        "1 kb",
                                        "1.5",
                                        "kb1",
                                        "9223372036854775808",
                                        "9007199254740993kb"};
    int64_t value;
    size_t i;

    for (i = 0; i < ARRAY_LEN(texts); i++) {
        cr_expect(not(number_parse_memory(bytes_str(texts[i]), &value)), "%s",
                  texts[i]);
    }
}
