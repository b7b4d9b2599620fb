/*
 *     code:  | head | int8 for each dimension | uint8 scale for each group |
 *
 * A vector is scaled to the length UNIT, and each element is rounded to a byte
 * times its group's scale. By the Cauchy-Schwarz inequality, no part of the dot
 * product of two such vectors exceeds 31 bits.
 */
#include "storage/index/quantized.h"

#include "base/memory.h"
#include "base/simd.h"
#include "storage/query/distance.h"

#include <math.h>

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

enum { GROUP = QUANTIZED_GROUP, UNIT = QUANTIZED_UNIT, LANES = 8 };

/* Far above the relative rounding errors here and in distance_exact(). */
#define SLACK 1e-9

uint32_t
quantized_groups(const struct schema_field *field)
{
    return (field->dimensions + GROUP - 1) / GROUP;
}

size_t
quantized_bytes(const struct schema_field *field)
{
    size_t bytes = (size_t)quantized_groups(field) * (GROUP + 1);

    return sizeof(struct quantized_head) + (bytes + 7) / 8 * 8;
}

/* ---- rounding ---- */

static void
decode_group(const struct schema_field *field, const char *vector,
             uint32_t group, double out[GROUP])
{
    size_t first = (size_t)group * GROUP;
    size_t count = min_u64(field->dimensions - first, GROUP);

    distance_decode(field->element, vector, first, count, out);
    while (count < GROUP)
        out[count++] = 0;
}

/* Independent sums, which the compiler can keep in vector registers. */
static double
sum_squares(const double values[GROUP])
{
    double sums[LANES] = {0}, sum = 0;

    for (size_t i = 0; i < GROUP; i += LANES)
        for (size_t lane = 0; lane < LANES; lane++)
            sums[lane] += values[i + lane] * values[i + lane];
    for (size_t lane = 0; lane < LANES; lane++)
        sum += sums[lane];
    return sum;
}

static bool
is_zero(const struct schema_field *field, const char *vector)
{
    double values[GROUP];

    for (uint32_t group = 0; group < quantized_groups(field); group++) {
        decode_group(field, vector, group, values);
        for (size_t i = 0; i < GROUP; i++)
            if (values[i] != 0) return false;
    }
    return true;
}

/* Begin the head. Return false if there is no direction to round: the vector is
 * zero, or so extreme that distances may overflow or underflow. */
static bool
measure(const struct schema_field *field, const char *vector,
        struct quantized_head *head)
{
    double values[GROUP], square = 0;

    for (uint32_t group = 0; group < quantized_groups(field); group++) {
        decode_group(field, vector, group, values);
        square += sum_squares(values);
    }
    *head = (struct quantized_head){0};
    if (square > 1e-100 && square < 1e100) {
        head->norm = sqrt(square);
        return true;
    }
    if (!is_zero(field, vector)) head->error = INFINITY;
    return false;
}

static uint8_t
scale_for(const double values[GROUP], double factor)
{
    double most = 0;

    for (size_t i = 0; i < GROUP; i++)
        most = fabs(values[i]) > most ? fabs(values[i]) : most;
    return (uint8_t)min_u64((uint64_t)(most * factor / INT8_MAX) + 1,
                            UINT8_MAX);
}

/* Round to multiples of `scale`. Return the square of the error. */
static double
round_group(double values[GROUP], double factor, int32_t scale,
            int32_t out[GROUP], struct quantized_head *head)
{
    double step = factor / scale;
    int32_t square = 0;

    for (size_t i = 0; i < GROUP; i++) {
        double exact = values[i] * step;

        out[i] = (int32_t)(exact + copysign(0.5, exact));
        values[i] = exact - out[i];
        square += out[i] * out[i];
    }
    head->square += (uint32_t)(square * scale * scale);
    return sum_squares(values) * scale * scale;
}

static float
error_of(double square)
{
    return (float)(sqrt(square) / UNIT * 1.000001 + SLACK);
}

void
quantized_encode(const struct schema_field *field, const char *vector,
                 uint64_t source, char *code)
{
    const uint32_t groups = quantized_groups(field);
    int8_t *bytes = (int8_t *)code + sizeof(struct quantized_head);
    uint8_t *scales = (uint8_t *)bytes + (size_t)groups * GROUP;
    struct quantized_head head;
    double values[GROUP], error = 0;
    int32_t rounded[GROUP];

    memset(code, 0, quantized_bytes(field));
    if (measure(field, vector, &head)) {
        double factor = UNIT / head.norm;

        for (uint32_t group = 0; group < groups; group++) {
            decode_group(field, vector, group, values);
            scales[group] = scale_for(values, factor);
            error += round_group(values, factor, scales[group], rounded, &head);
            for (size_t i = 0; i < GROUP; i++)
                *bytes++ = (int8_t)rounded[i];
        }
        head.error = error_of(error);
    }
    head.source = source;
    memcpy(code, &head, sizeof(head));
}

uint64_t
quantized_source(const char *code)
{
    struct quantized_head head;

    memcpy(&head, code, sizeof(head));
    return head.source;
}

struct quantized_target *
quantized_target_new(const struct schema_field *field, const char *vector)
{
    const uint32_t groups = quantized_groups(field);
    size_t bytes = (size_t)groups * GROUP * sizeof(int16_t);
    struct quantized_target *target = mem_try(sizeof(*target) + bytes);
    double values[GROUP], error = 0;
    int32_t rounded[GROUP];

    if (target == NULL) return NULL;
    target->metric = field->metric;
    target->groups = groups;
    memset(target->values, 0, bytes);
    if (!measure(field, vector, &target->head)) return target;
    for (uint32_t group = 0; group < groups; group++) {
        decode_group(field, vector, group, values);
        error += round_group(values, UNIT / target->head.norm, 1, rounded,
                             &target->head);
        for (size_t i = 0; i < GROUP; i++)
            target->values[(size_t)group * GROUP + i] = (int16_t)rounded[i];
    }
    target->head.error = error_of(error);
    return target;
}

/* ---- the kernels ---- */

static inline const int8_t *
bytes_in(const char *code)
{
    return (const int8_t *)code + sizeof(struct quantized_head);
}

static inline const uint8_t *
scales_in(const char *code, size_t groups)
{
    return (const uint8_t *)bytes_in(code) + groups * GROUP;
}

struct quantized_head
quantized_decode(const char *code, uint32_t groups, int32_t *out)
{
    const uint8_t *scales = scales_in(code, groups);
    const int8_t *bytes = bytes_in(code);
    struct quantized_head head;

    for (size_t group = 0; group < groups; group++) {
        int32_t scale = scales[group];

        for (size_t i = 0; i < GROUP; i++)
            *out++ = *bytes++ * scale;
    }
    memcpy(&head, code, sizeof(head));
    return head;
}

int32_t
quantized_dot_portable(const struct quantized_target *target, const char *code)
{
    const uint8_t *scales = scales_in(code, target->groups);
    const int16_t *values = target->values;
    const int8_t *bytes = bytes_in(code);
    int32_t total = 0;

    for (size_t group = 0; group < target->groups; group++) {
        int32_t sum = 0;

        for (size_t i = 0; i < GROUP; i++)
            sum += *bytes++ * *values++;
        total += sum * scales[group];
    }
    return total;
}

#if defined(__x86_64__)

__attribute__((target("avx2"))) static inline __m256i
half_group(const int8_t *bytes, const int16_t *values)
{
    return _mm256_madd_epi16(
        _mm256_cvtepi8_epi16(_mm_loadu_si128((const void *)bytes)),
        _mm256_loadu_si256((const void *)values));
}

__attribute__((target("avx2"))) static int32_t
dot_avx2(const struct quantized_target *target, const char *code,
         const char *next)
{
    const size_t groups = target->groups;
    const uint8_t *scales = scales_in(code, groups);
    const int16_t *values = target->values;
    const int8_t *bytes = bytes_in(code);
    __m256i sums = _mm256_setzero_si256();
    __m128i half;
    int32_t total;

    for (size_t group = 0; group < groups; group++) {
        size_t at = group * GROUP;
        __m256i sum =
            _mm256_add_epi32(half_group(bytes + at, values + at),
                             half_group(bytes + at + 16, values + at + 16));

        PREFETCH(next + group * (GROUP + 1));
        sums = _mm256_add_epi32(
            sums, _mm256_mullo_epi32(sum, _mm256_set1_epi32(scales[group])));
    }
    half = _mm_add_epi32(_mm256_castsi256_si128(sums),
                         _mm256_extracti128_si256(sums, 1));
    half = _mm_hadd_epi32(half, half);
    total = _mm_cvtsi128_si32(_mm_hadd_epi32(half, half));
    _mm256_zeroupper(); /* gcc omits it below -O2 */
    return total;
}

#elif defined(__aarch64__)

static int32_t
dot_neon(const struct quantized_target *target, const char *code,
         const char *next)
{
    const size_t groups = target->groups;
    const uint8_t *scales = scales_in(code, groups);
    const int8_t *bytes = bytes_in(code);
    int32x4_t sums = vdupq_n_s32(0);

    for (size_t group = 0; group < groups; group++) {
        int32x4_t low = vdupq_n_s32(0), high = low;

        for (size_t at = group * GROUP; at < (group + 1) * GROUP; at += 8) {
            int16x8_t wide = vmovl_s8(vld1_s8(bytes + at));
            int16x8_t values = vld1q_s16(target->values + at);

            low = vmlal_s16(low, vget_low_s16(wide), vget_low_s16(values));
            high = vmlal_high_s16(high, wide, values);
        }
        PREFETCH(next + group * (GROUP + 1));
        sums = vmlaq_n_s32(sums, vaddq_s32(low, high), scales[group]);
    }
    return vaddvq_s32(sums);
}

#endif

int32_t
quantized_dot(const struct quantized_target *target, const char *code,
              const char *next)
{
#if defined(__aarch64__)
    return dot_neon(target, code, next);
#else
#if defined(__x86_64__)
    if (simd_has_avx2()) return dot_avx2(target, code, next);
#endif
    (void)next;
    return quantized_dot_portable(target, code);
#endif
}

/* ---- bounds ---- */

/*
 * Rounding has moved each unit vector by its error. That bounds the change of
 * their product. By the triangle inequality it also bounds the change of the
 * gap between them, which is tighter for near vectors.
 */
static struct distance_bounds
bound_cosine(const struct quantized_head *one,
             const struct quantized_head *other, int32_t dot)
{
    const double unit = 1.0 / UNIT / UNIT;
    double error = (double)one->error + (double)other->error;
    double spread = error + (double)one->error * (double)other->error;
    double low = dot * unit - spread, high = dot * unit + spread;

    if (low > 0.5) {
        double gap =
            sqrt(((double)one->square + other->square - 2.0 * dot) * unit);
        double least = gap > error ? gap - error : 0;

        low = 1 - (gap + error) * (gap + error) / 2;
        high = 1 - least * least / 2;
    }
    return (struct distance_bounds){low - SLACK, high + SLACK};
}

struct distance_bounds
quantized_distances(const struct quantized_target *target, double norm,
                    struct distance_bounds cosine)
{
    double other = target->head.norm, squares = norm * norm + other * other;
    double product = target->metric == SCHEMA_COSINE ? 1 : norm * other;

    if (target->metric != SCHEMA_L2)
        return (struct distance_bounds){1 - product * cosine.high,
                                        1 - product * cosine.low};
    return (struct distance_bounds){
        squares * (1 - SLACK) - 2 * product * cosine.high,
        squares * (1 + SLACK) - 2 * product * cosine.low};
}

struct distance_bounds
quantized_bounds(const struct quantized_target *target, const char *code,
                 const char *next)
{
    struct quantized_head head;

    memcpy(&head, code, sizeof(head));
    if (head.error > 1 || target->head.error > 1)
        return (struct distance_bounds){-HUGE_VAL, HUGE_VAL};
    return quantized_distances(
        target, head.norm,
        bound_cosine(&head, &target->head, quantized_dot(target, code, next)));
}
