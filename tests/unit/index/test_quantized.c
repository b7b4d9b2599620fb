/*
 * The bounds of a code contain the exact distance, and are worth having.
 */
#include "storage/index/coarse.h"

#include "base/memory.h"
#include "base/rng.h"
#include "storage/query/distance.h"
#include "support/case.h"

#include <math.h>

enum shape { EVEN, OUTLIER, ONE, CONSTANT, ZERO, SPARSE, SHAPES };

static double
uniform(struct rng *rng)
{
    return (double)rng_below(rng, 2000001) / 1e6 - 1;
}

static void
fill(double *vector, uint32_t count, struct rng *rng, enum shape shape)
{
    uint32_t special = (uint32_t)rng_below(rng, count);

    for (uint32_t i = 0; i < count; i++) {
        vector[i] = shape == CONSTANT ? 1 : uniform(rng);
        if (shape == OUTLIER && i == special) vector[i] *= 300;
        if (shape == ZERO || (shape == ONE && i != special) ||
            (shape == SPARSE && rng_below(rng, 20) > 0))
            vector[i] = 0;
    }
}

static struct distance_bounds
check_pair(const struct schema_field *field, const void *row, const void *query)
{
    struct quantized_target *target = quantized_target_new(field, query);
    char *code = mem_must(quantized_bytes(field));
    double exact = distance_exact(field, query, row);
    struct distance_bounds bounds;

    quantized_encode(field, row, 0, code);
    bounds = quantized_bounds(target, code, code);
    cr_assert(bounds.low <= exact && exact <= bounds.high,
              "metric %d, %u dimensions: %.17g is outside %.17g to %.17g",
              field->metric, field->dimensions, exact, bounds.low, bounds.high);
    cr_assert(quantized_dot(target, code, code) ==
              quantized_dot_portable(target, code));
    mem_free(code);
    mem_free(target);
    return bounds;
}

CASE(quantized, bounds_hold_for_all_shapes_and_magnitudes)
{
    static const double factors[] = {1,     1,    1,      -1,    1e-9, 1e9,
                                     1e-49, 1e49, 1e-170, 1e170, 1e305};
    static double row[SCHEMA_DIMENSIONS_MAX], query[SCHEMA_DIMENSIONS_MAX];
    struct rng rng = {1};

    for (uint32_t round = 0; round < 20000; round++) {
        uint32_t count = round % 200 == 0 ? SCHEMA_DIMENSIONS_MAX
                                          : 1 + (uint32_t)rng_below(&rng, 100);
        struct schema_field field = {.type = SCHEMA_VECTOR,
                                     .element = SCHEMA_FLOAT64,
                                     .metric = round % 3,
                                     .dimensions = count};
        double one = factors[rng_below(&rng, ARRAY_LEN(factors))];
        double other = factors[rng_below(&rng, ARRAY_LEN(factors))];
        double near = pow(10, -(double)rng_below(&rng, 12));
        bool is_near = rng_below(&rng, 2);

        fill(row, count, &rng, (enum shape)rng_below(&rng, SHAPES));
        fill(query, count, &rng, (enum shape)rng_below(&rng, SHAPES));
        for (uint32_t i = 0; i < count; i++) {
            if (is_near) query[i] = row[i] + near * query[i];
            row[i] *= one;
            query[i] *= other;
        }
        (void)check_pair(&field, row, query);
    }
}

CASE(quantized, bounds_hold_for_any_bits_of_narrow_elements)
{
    static const enum schema_element elements[] = {
        SCHEMA_FLOAT32, SCHEMA_FLOAT16, SCHEMA_BFLOAT16};
    uint16_t vectors[2][2 * 70];
    struct rng rng = {2};

    for (uint32_t round = 0; round < 6000; round++) {
        struct schema_field field = {.type = SCHEMA_VECTOR,
                                     .element = elements[round / 3 % 3],
                                     .metric = round % 3,
                                     .dimensions =
                                         1 + (uint32_t)rng_below(&rng, 70)};

        /* Without this bit of the exponent, every element is finite. */
        for (size_t i = 0; i < 2 * ARRAY_LEN(vectors[0]); i++)
            vectors[i % 2][i / 2] = (uint16_t)(rng_next(&rng) & 0xfbff);
        (void)check_pair(&field, vectors[0], vectors[1]);
    }
}

CASE(quantized, bounds_are_tight_for_embeddings)
{
    struct schema_field field = {.type = SCHEMA_VECTOR,
                                 .element = SCHEMA_FLOAT64,
                                 .metric = SCHEMA_COSINE,
                                 .dimensions = 1536};
    double row[1536], query[1536];
    struct distance_bounds bounds;
    struct rng rng = {3};

    fill(row, 1536, &rng, EVEN);
    fill(query, 1536, &rng, EVEN);
    bounds = check_pair(&field, row, query);
    cr_assert(bounds.high - bounds.low < 0.01);
    for (size_t i = 0; i < 1536; i++)
        query[i] = row[i] + query[i] / 10;
    bounds = check_pair(&field, row, query);
    cr_assert(bounds.high - bounds.low < 0.001);
}

/* Half of the targets have their row's direction, where the bound is tightest.
 */
CASE(coarse, its_bound_is_certain_and_rules_out_unrelated_vectors)
{
    enum { COUNT = 520, ROWS = 1000 };
    struct schema_field field = {.type = SCHEMA_VECTOR, .dimensions = COUNT};
    struct rng rng = {1};

    for (int metric = 0; coarse_suits(&field) && metric < 3; metric++) {
        struct coarse_centre *centre = coarse_centre_new(&field);
        char *fine = mem_must(quantized_bytes(&field));
        struct coarse_code *code = mem_must(coarse_bytes(&field));
        float row[COUNT], other[COUNT];
        uint32_t ruled_out = 0;

        field.metric = (enum schema_metric)metric;
        for (uint32_t n = 0; n < ROWS; n++) {
            struct quantized_target *exact;
            struct coarse_target *target;
            bool is_coded;

            for (size_t i = 0; i < COUNT; i++) {
                row[i] = (float)rng_below(&rng, 1000) - 400;
                if (n % 5 == 0 && i == n % COUNT) row[i] *= 1000;
                other[i] =
                    n % 2 ? 3 * row[i] : (float)rng_below(&rng, 1000) - 400;
            }
            quantized_encode(&field, (const char *)row, 0, fine);
            is_coded = coarse_encode(centre, fine, code);
            exact = quantized_target_new(&field, (const char *)other);
            target = coarse_target_new(centre, exact);
            if (is_coded) {
                struct coarse_row bound = {.code = code, .next = code};

                coarse_bound(target, &bound, 1);
                cr_assert(bound.least <= distance_exact(&field,
                                                        (const char *)row,
                                                        (const char *)other));
                ruled_out += bound.least > 0.4;
            }
            mem_free(target);
            mem_free(exact);
        }
        cr_assert(metric != SCHEMA_COSINE || ruled_out > ROWS / 4);
        mem_free(code);
        mem_free(fine);
        mem_free(centre);
    }
}
