/*
 * coarse.c - round a vector to four levels, and bound its distances.
 *
 * The fine codes of a row and of a target are split like this:
 *
 *     row    = centre + R,   R = scale * (level - 1.5) + E
 *     target = centre + T,   T = step * byte + F
 *
 * Their product is target . centre + centre . R + T . R. In the last term, the
 * Cauchy-Schwarz inequality bounds what E and F add by |T| |E| + |F| |R|.
 */
#include "storage/index/coarse.h"

#include "base/memory.h"
#include "base/simd.h"

#include <math.h>
#include <stdatomic.h>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

enum {
    DIMENSIONS_LEAST = 256, /* below that, a fine code is as quick to reach */
    DIMENSIONS_MAX = 4096,
    SAMPLE = 256, /* vectors in the centre */
    PARTS = 4,    /* levels in a byte; they are `width` dimensions apart */
};

#define UNIT ((double)QUANTIZED_UNIT)
#define SLACK 1e-5 /* far above the rounding errors of a code's floats */

struct coarse_centre {
    _Atomic uint32_t count; /* of vectors; it never changes after SAMPLE */
    uint32_t groups, width;
    int32_t values[]; /* their sum, and then their mean */
};

/* Lengths are relative to a unit vector. */
struct coarse_code {
    double norm;
    float scale, error, length; /* and |E| and |R| */
    float base;                 /* centre . R, and the fine code's own error */
    uint8_t levels[];
};

struct coarse_target {
    const struct quantized_target *fine;
    double step, error, length; /* and |F| and |T| */
    double base;                /* target . centre, and the fine error */
    double middle;              /* the product with levels of 1.5 */
    uint32_t width;
    int8_t values[];
};

bool
coarse_suits(const struct schema_field *field)
{
#if defined(__x86_64__)
    return field->type == SCHEMA_VECTOR &&
           field->dimensions >= DIMENSIONS_LEAST &&
           field->dimensions <= DIMENSIONS_MAX && simd_has_avx2();
#else
    (void)field;
    return false;
#endif
}

static uint32_t
width_of(const struct schema_field *field)
{
    enum { STRIDE = PARTS * SIMD_BYTES };

    return (field->dimensions + STRIDE - 1) / STRIDE * SIMD_BYTES;
}

size_t
coarse_bytes(const struct schema_field *field)
{
    return sizeof(struct coarse_code) + width_of(field);
}

struct coarse_centre *
coarse_centre_new(const struct schema_field *field)
{
    size_t size = sizeof(struct coarse_centre) +
                  sizeof(int32_t) * PARTS * width_of(field);
    struct coarse_centre *centre = mem_try(size);

    if (centre == NULL) return NULL;
    memset(centre, 0, size);
    centre->groups = quantized_groups(field);
    centre->width = width_of(field);
    return centre;
}

static void
add_to_centre(struct coarse_centre *centre, const int32_t *values)
{
    int32_t divisor = centre->count + 1 == SAMPLE ? SAMPLE : 1;

    for (uint32_t i = 0; i < centre->groups * QUANTIZED_GROUP; i++)
        centre->values[i] = (centre->values[i] + values[i]) / divisor;
    centre->count++;
}

/* Set the levels, and return their product with `rest`, times 2. *own becomes
 * their square, times 4. */
static int64_t
round_levels(const int32_t *rest, uint32_t width, int32_t step, uint8_t *levels,
             int64_t *own)
{
    int32_t along = 0, square = 0;

    memset(levels, 0, width);
    for (uint32_t part = 0; part < PARTS; part++, rest += width) {
        for (uint32_t i = 0; i < width; i++) {
            int32_t level =
                (rest[i] > -step) + (rest[i] > 0) + (rest[i] > step);

            levels[i] = (uint8_t)(levels[i] | level << 2 * part);
            along += rest[i] * (2 * level - 3);
            square += (2 * level - 3) * (2 * level - 3);
        }
    }
    *own = square;
    return along;
}

bool
coarse_encode(struct coarse_centre *centre, const char *fine,
              struct coarse_code *code)
{
    const uint32_t count = PARTS * centre->width;
    int32_t rest[DIMENSIONS_MAX];
    struct quantized_head head = quantized_decode(fine, centre->groups, rest);
    int64_t square = 0, base = 0, along, own;

    if (head.norm == 0) return false;
    for (uint32_t i = centre->groups * QUANTIZED_GROUP; i < count; i++)
        rest[i] = 0;
    if (centre->count < SAMPLE) {
        add_to_centre(centre, rest);
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        rest[i] -= centre->values[i];
        square += (int64_t)rest[i] * rest[i];
        base += (int64_t)rest[i] * centre->values[i];
    }
    along =
        round_levels(rest, centre->width, (int32_t)sqrt((double)square / count),
                     code->levels, &own);
    /* This scale makes E the shortest, and the rest of R no longer than R. */
    code->norm = head.norm;
    code->scale = (float)(2 * (double)along / (double)own / UNIT);
    code->error =
        (float)(sqrt((double)(square * own - along * along) / (double)own) /
                UNIT);
    code->length = (float)(sqrt((double)square) / UNIT);
    /* The target's fine error is below 1, so this covers their product too. */
    code->base = (float)((double)base / UNIT / UNIT + 2 * (double)head.error);
    return true;
}

struct coarse_target *
coarse_target_new(const struct coarse_centre *centre,
                  const struct quantized_target *fine)
{
    const uint32_t count = centre->groups * QUANTIZED_GROUP;
    size_t size = sizeof(struct coarse_target) + (size_t)PARTS * centre->width;
    struct coarse_target *target =
        centre->count == SAMPLE && fine->head.norm > 0 ? mem_try(size) : NULL;
    double most = 1, base = 0, square = 0, error = 0;

    if (target == NULL) return NULL;
    memset(target, 0, size);
    for (uint32_t i = 0; i < count; i++)
        most = fmax(most, fabs((double)fine->values[i] - centre->values[i]));
    for (uint32_t i = 0; i < count; i++) {
        double rest = (double)fine->values[i] - centre->values[i];
        double rounded = round(rest * INT8_MAX / most);
        double missed = rest - rounded * most / INT8_MAX;

        target->values[i] = (int8_t)rounded;
        target->middle += 1.5 * rounded;
        base += (double)fine->values[i] * centre->values[i];
        square += rest * rest;
        error += missed * missed;
    }
    target->fine = fine;
    target->width = centre->width;
    target->step = most / INT8_MAX / UNIT;
    target->error = sqrt(error) / UNIT;
    target->length = sqrt(square) / UNIT;
    target->base = base / UNIT / UNIT + (double)fine->head.error + SLACK;
    return target;
}

#if defined(__x86_64__)

__attribute__((target("avx2"))) static inline __m256i
multiply_part(__m256i bits, const int8_t *values)
{
    return _mm256_maddubs_epi16(_mm256_and_si256(bits, _mm256_set1_epi8(3)),
                                _mm256_loadu_si256((const void *)values));
}

/* Return the products of 32 bytes of levels, in 16 sums. */
__attribute__((target("avx2"))) static inline __m256i
multiply_levels(const uint8_t *levels, const int8_t *values, size_t width)
{
    __m256i bits = _mm256_loadu_si256((const void *)levels);
    __m256i low = _mm256_add_epi16(
        multiply_part(bits, values),
        multiply_part(_mm256_srli_epi16(bits, 2), values + width));
    __m256i high = _mm256_add_epi16(
        multiply_part(_mm256_srli_epi16(bits, 4), values + 2 * width),
        multiply_part(_mm256_srli_epi16(bits, 6), values + 3 * width));

    return _mm256_add_epi16(low, high);
}

__attribute__((target("avx2"))) static void
multiply(const struct coarse_target *target, struct coarse_row *rows,
         uint32_t count)
{
    const size_t width = target->width;
    const __m256i ones = _mm256_set1_epi16(1);

    for (struct coarse_row *row = rows; row < rows + count; row++) {
        const uint8_t *levels = row->code->levels;
        const char *next = (const char *)row->next;
        __m256i sums = _mm256_setzero_si256();
        __m128i half;
        size_t at = 0;

        for (; at + SIMD_BYTES < width; at += (size_t)2 * SIMD_BYTES) {
            __m256i both = _mm256_add_epi16(
                multiply_levels(levels + at, target->values + at, width),
                multiply_levels(levels + at + SIMD_BYTES,
                                target->values + at + SIMD_BYTES, width));

            PREFETCH(next + at);
            sums = _mm256_add_epi32(sums, _mm256_madd_epi16(both, ones));
        }
        PREFETCH(next + at);
        if (at < width)
            sums = _mm256_add_epi32(
                sums,
                _mm256_madd_epi16(
                    multiply_levels(levels + at, target->values + at, width),
                    ones));
        half = _mm_add_epi32(_mm256_castsi256_si128(sums),
                             _mm256_extracti128_si256(sums, 1));
        half = _mm_add_epi32(half, _mm_unpackhi_epi64(half, half));
        row->product = _mm_cvtsi128_si32(half) + _mm_extract_epi32(half, 1);
    }
    _mm256_zeroupper(); /* gcc omits it below -O2 */
}

/* In one loop, each product would wait for the arithmetic of the last row. */
void
coarse_bound(const struct coarse_target *target, struct coarse_row *rows,
             uint32_t count)
{
    multiply(target, rows, count);
    for (struct coarse_row *row = rows; row < rows + count; row++) {
        const struct coarse_code *code = row->code;
        double product = row->product - target->middle;
        double cosine = target->base + (double)code->base +
                        (double)code->scale * target->step * product +
                        target->length * (double)code->error +
                        target->error * (double)code->length;

        row->least = quantized_distances(target->fine, code->norm,
                                         (struct distance_bounds){-1, cosine})
                         .low;
    }
}

#else

void
coarse_bound(const struct coarse_target *target, struct coarse_row *rows,
             uint32_t count)
{
    (void)target;
    for (uint32_t i = 0; i < count; i++)
        rows[i].least = -HUGE_VAL;
}

#endif
