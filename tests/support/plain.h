/*
 * plain.h - for test programs without Criterion: those with threads (Criterion
 * does not run under ThreadSanitizer) and those with thousands of seeds.
 *
 *     static struct plain tally;
 *     PLAIN_CHECK(&tally, sum == 40, "the sum is %d", sum);
 *     return plain_end(&tally);     the last line: "N passed, M failed"
 */
#ifndef SUPPORT_PLAIN_H
#define SUPPORT_PLAIN_H

#include "base/base.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

struct plain {
    uint64_t passed, failed;
};

/* For the thread that owns `tally`. What fails is printed with its place. */
#define PLAIN_CHECK(tally, condition, ...)                                     \
    do {                                                                       \
        if (condition) {                                                       \
            (tally)->passed++;                                                 \
        } else {                                                               \
            (tally)->failed++;                                                 \
            printf("%s:%d: failed: %s: ", __FILE__, __LINE__, #condition);     \
            printf(__VA_ARGS__);                                               \
            putchar('\n');                                                     \
        }                                                                      \
    } while (0)

/* Report one case to tests/run. It failed if the tally's failures grew. */
static inline void
plain_report(const struct plain *tally, uint64_t failed_before,
             const char *name)
{
    static clock_t reported;
    clock_t used = clock() - reported;

    reported += used;
    printf("case %s: %s (CPU %.2f s)\n",
           tally->failed > failed_before ? "failed" : "passed", name,
           (double)used / CLOCKS_PER_SEC);
    (void)fflush(stdout);
}

/* Run `call` as one case, named by its source text. */
#define PLAIN_CASE(tally, call)                                                \
    do {                                                                       \
        uint64_t failed_before = (tally)->failed;                              \
                                                                               \
        call;                                                                  \
        plain_report(tally, failed_before, #call);                             \
    } while (0)

/* Return the number after `name` on the command line, or `otherwise`. */
static inline uint64_t
plain_option(int argc, char **argv, const char *name, uint64_t otherwise)
{
    int i;

    for (i = 1; i + 1 < argc; i++) {
        if (strcmp(argv[i], name) == 0) return strtoull(argv[i + 1], NULL, 10);
    }
    return otherwise;
}

static inline int
plain_end(const struct plain *tally)
{
    printf("%llu passed, %llu failed\n", (unsigned long long)tally->passed,
           (unsigned long long)tally->failed);
    return tally->failed > 0;
}

#endif
