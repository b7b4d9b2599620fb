/*
 * distance.c - the exact distance between two vectors, in double precision.
 *
 * The order of the additions is fixed, so that all nodes get the same result.
 */
#include "storage/query/distance.h"

#include <math.h>

enum { CHUNK = 64, LANES = 4 };

static inline double
single_of(uint64_t bits)
{
    uint32_t narrow = (uint32_t)bits;
    float number;

    memcpy(&number, &narrow, sizeof(number));
    return (double)number;
}

void
distance_decode(enum schema_element element, const char *vector, size_t first,
                size_t count, double *out)
{
    const char *at = vector + first * schema_element_bytes(element);
    uint64_t bits;
    size_t i;

    switch (element) {
    case SCHEMA_FLOAT32:
        for (i = 0; i < count; i++)
            out[i] = single_of(bytes_little(at + 4 * i, 4));
        break;
    case SCHEMA_FLOAT64:
        for (i = 0; i < count; i++) {
            bits = bytes_little(at + 8 * i, 8);
            memcpy(&out[i], &bits, sizeof(bits));
        }
        break;
    case SCHEMA_FLOAT16:
        /* The factor makes up for the exponent's smaller bias. */
        for (i = 0; i < count; i++) {
            bits = bytes_little(at + 2 * i, 2);
            out[i] = 0x1p112 *
                     single_of((bits & 0x8000) << 16 | (bits & 0x7fff) << 13);
        }
        break;
    case SCHEMA_BFLOAT16:
        for (i = 0; i < count; i++)
            out[i] = single_of(bytes_little(at + 2 * i, 2) << 16);
        break;
    }
}

/* Independent sums, which the compiler can keep in vector registers. */
static double
dot(const double *one, const double *other)
{
    double sums[LANES] = {0};
    size_t i, lane;

    for (i = 0; i < CHUNK; i += LANES) {
        for (lane = 0; lane < LANES; lane++) {
            /* A statement of its own is never fused with the addition. */
            double product = one[i + lane] * other[i + lane];

            sums[lane] += product;
        }
    }
    return (sums[0] + sums[2]) + (sums[1] + sums[3]);
}

double
distance_exact(const struct schema_field *field, const char *one,
               const char *other)
{
    double a[CHUNK], b[CHUNK], sum = 0, a_square = 0, b_square = 0;
    size_t at, i;

    for (at = 0; at < field->dimensions; at += CHUNK) {
        size_t count = field->dimensions - at;

        if (count > CHUNK) count = CHUNK;
        distance_decode(field->element, one, at, count, a);
        distance_decode(field->element, other, at, count, b);
        for (i = count; i < CHUNK; i++)
            a[i] = b[i] = 0;
        if (field->metric == SCHEMA_L2)
            for (i = 0; i < CHUNK; i++)
                a[i] = b[i] = a[i] - b[i];
        sum += dot(a, b);
        if (field->metric != SCHEMA_COSINE) continue;
        a_square += dot(a, a);
        b_square += dot(b, b);
    }
    if (field->metric == SCHEMA_IP) sum = 1 - sum;
    if (field->metric == SCHEMA_COSINE) {
        if (a_square == 0 || b_square == 0) return 1;
        sum = 1 - sum / (sqrt(a_square) * sqrt(b_square));
        if (sum < 1e-12) sum = 0;
    }
    return isfinite(sum) ? sum : HUGE_VAL;
}
