/*
 * Doubles as text. Sorted sets parse and print one per element, so common
 * values avoid strtod() and printf(). Both shortcuts are exact.
 */
#include "base/number.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

__extension__ typedef unsigned __int128 uint128;

/* ---- parsing ---- */

/* Return digits / 10^decimals, correctly rounded. The integer quotient has 63
 * or 64 bits, and its lowest bit stands for any remainder. So the conversion
 * rounds once, and as it would round the exact value. */
static double
divide_exactly(uint64_t digits, int decimals)
{
    uint64_t divisor = 1, quotient;
    uint128 dividend;
    int shift;

    for (int i = 0; i < decimals; i++)
        divisor *= 5;
    shift = 63 + __builtin_clzll(digits) - __builtin_clzll(divisor);
    dividend = (uint128)digits << shift;
    quotient = (uint64_t)(dividend / divisor);
    quotient |= (uint128)quotient * divisor != dividend;
    return ldexp((double)quotient, -shift - decimals);
}

/* Parse up to 19 significant digits with an optional point, which covers what
 * clients print for a double. With few digits, they and the power of ten are
 * exact doubles, so their quotient is correctly rounded. */
static bool
parse_short(struct bytes text, double *value)
{
    enum { DECIMALS_MAX = 27 }; /* 5^27 has 63 bits */
    static const double tens[] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                  1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
    bool is_negative = text.data[0] == '-', has_point = false;
    uint64_t digits = 0;
    uint32_t decimals = 0;

    if (text.size > 2 * DECIMALS_MAX) return false;
    for (size_t i = is_negative; i < text.size; i++) {
        uint32_t digit = (uint32_t)(unsigned char)text.data[i] - '0';

        if (text.data[i] == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (digit > 9 || digits >= UINT64_C(1000000000000000000)) return false;
        digits = digits * 10 + digit;
        decimals += has_point;
    }
    if (decimals > DECIMALS_MAX) return false;
    if (digits >> 53 == 0 && decimals < ARRAY_LEN(tens)) {
        *value = (double)(int64_t)digits / tens[decimals];
    } else {
        *value = digits > 0 ? divide_exactly(digits, (int)decimals) : 0;
    }
    if (is_negative) *value = -*value;
    return text.size > (size_t)is_negative + has_point;
}

static NOINLINE bool
parse_any(struct bytes text, bool is_strict, double *value)
{
    char copy[NUMBER_FLOAT_ROOM], *end;

    if (text.size >= sizeof(copy)) return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    errno = 0;
    *value = strtod(copy, &end);
    if (*end != '\0' || isnan(*value)) return false;
    if (!is_strict) return true;
    if (end != copy + text.size || (unsigned char)copy[0] <= ' ') return false;
    return errno != ERANGE || (!isinf(*value) && *value != 0);
}

bool
number_parse_double(struct bytes text, double *value)
{
    return text.size > 0 &&
           (parse_short(text, value) || parse_any(text, true, value));
}

bool
number_parse_double_loosely(struct bytes text, double *value)
{
    *value = 0;
    return text.size == 0 || parse_short(text, value) ||
           parse_any(text, false, value);
}

/* ---- printing ---- */

struct decimal { /* digits * 10^exponent */
    uint64_t digits;
    int exponent;
};

/*
 * Scale the value and both ends of its rounding interval to 18 digits, then
 * drop digits while an integer remains between the ends (Adams, "Ryu", 2018).
 * From 1e-13 to 2^52 the scaling fits 128 bits and needs no tables.
 */
static struct decimal
shortest_by_scaling(double value)
{
    const uint64_t hidden_bit = UINT64_C(1) << 52;
    uint64_t bits, mantissa, low, middle, high, unit = 1;
    int binary, scale, shift, i;
    uint128 power = 1;

    memcpy(&bits, &value, sizeof(bits));
    mantissa = (bits & (hidden_bit - 1)) | hidden_bit;
    binary = (int)(bits >> 52) - 1023;
    scale = 17 - (int)floor(binary * 0.30102999566398120); /* log10(2) */
    shift = 54 - binary - scale;
    for (i = 0; i < scale; i++)
        power *= 5;
    low = 4 * mantissa - (mantissa == hidden_bit ? 1 : 2);
    low = (uint64_t)(low * power >> shift);
    middle = (uint64_t)((uint128)(4 * mantissa) * power >> shift);
    high = (uint64_t)(((4 * mantissa + 2) * power - 1) >> shift);
    for (; high / 10 > low / 10; scale--) {
        high /= 10;
        low /= 10;
        unit *= 10;
    }
    middle = (middle + unit / 2) / unit;
    return (struct decimal){min_u64(max_u64(middle, low + 1), high), -scale};
}

static NOINLINE struct decimal
shortest_by_trial(double value)
{
    /* Any decimal of 15 digits survives a round trip through a normal double.
     */
    int decimals = isnormal(value) ? 14 : 0;
    struct decimal found = {0, 0};
    char text[32], *at;

    for (;; decimals++) {
        (void)snprintf(text, sizeof(text), "%.*e", decimals % 17, value);
        if (decimals == 16 || strtod(text, NULL) == value) break;
    }
    for (at = text; *at != 'e'; at++) {
        if (*at != '.')
            found.digits = found.digits * 10 + (uint64_t)(*at - '0');
    }
    found.exponent = (int)strtoll(at + 1, NULL, 10) - decimals;
    for (; found.digits % 10 == 0; found.digits /= 10)
        found.exponent++;
    return found;
}

static char *
put_text(char *to, const char *text, int size)
{
    memcpy(to, text, (size_t)size);
    return to + size;
}

/* Choose between plain and scientific notation where Redis 7.2 does. */
static char *
put_decimal(char *to, struct decimal number)
{
    char digits[NUMBER_INT_ROOM];
    int count = (int)number_format_int(digits, (int64_t)number.digits);
    int whole = count + number.exponent; /* digits before the point */
    int magnitude = whole > 0 ? whole - 1 : 1 - whole;

    if (number.exponent >= 0 && number.exponent < 8)
        return put_text(put_text(to, digits, count), "0000000",
                        number.exponent);
    if (number.exponent < 0 && (number.exponent > -7 || magnitude < 4)) {
        if (whole <= 0)
            return put_text(put_text(to, "0.00000", 2 - whole), digits, count);
        to = put_text(to, digits, whole);
        *to++ = '.';
        return put_text(to, digits + whole, count - whole);
    }
    *to++ = digits[0];
    if (count > 1) *to++ = '.';
    to = put_text(to, digits + 1, count - 1);
    to = put_text(to, whole > 0 ? "e+" : "e-", 2);
    return to + number_format_int(to, magnitude);
}

size_t
number_format_double(char out[64], double value)
{
    char *to = out;

    if (isnan(value)) return (size_t)(put_text(to, "nan", 3) - out);
    if (signbit(value)) *to++ = '-';
    value = fabs(value);
    if (value <= 0x1p62 && value == (double)(int64_t)value) {
        to += number_format_int(to, (int64_t)value);
    } else if (isinf(value)) {
        to = put_text(to, "inf", 3);
    } else if (value >= 1e-13 && value < 0x1p52) {
        to = put_decimal(to, shortest_by_scaling(value));
    } else {
        to = put_decimal(to, shortest_by_trial(value));
    }
    return (size_t)(to - out);
}
