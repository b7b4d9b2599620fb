/*
 * float_scan.c - the baseline of utils/bench/search: find the nearest vector in
 * one array of normalised floats, with no keys, filters or locks.
 *
 *     float_scan VECTORS DIMENSIONS SCANS
 *
 * Prints the CPU time of one scan in microseconds, and a checksum that keeps
 * the compiler from omitting the work.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static size_t
nearest(const float *vectors, size_t count, size_t dimensions,
        const float *query)
{
    size_t best = 0;
    float best_dot = 0;

    for (size_t i = 0; i < count; i++) {
        float dot = 0;

        for (size_t k = 0; k < dimensions; k++)
            /* The array has count * dimensions. */
            /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
            dot += vectors[i * dimensions + k] * query[k];
        if (dot > best_dot) {
            best_dot = dot;
            best = i;
        }
    }
    return best;
}

int
main(int argc, char **argv)
{
    size_t count, dimensions, scans, checksum = 0;
    float *vectors;
    clock_t start;

    if (argc != 4) return 2;
    count = strtoul(argv[1], NULL, 10);
    dimensions = strtoul(argv[2], NULL, 10);
    scans = strtoul(argv[3], NULL, 10);
    if (count == 0 || dimensions == 0 || scans == 0) return 2;
    vectors = calloc(count * dimensions, sizeof(*vectors));
    if (vectors == NULL) return 1;
    for (size_t i = 0; i < count * dimensions; i++)
        vectors[i] = (float)(i % 1021) / 1021;
    start = clock();
    for (size_t i = 0; i < scans; i++)
        checksum += nearest(vectors, count, dimensions,
                            vectors + i % count * dimensions);
    (void)printf("%.1f %zu\n",
                 (double)(clock() - start) / CLOCKS_PER_SEC * 1e6 /
                     (double)scans,
                 checksum);
    free(vectors);
    return 0;
}
