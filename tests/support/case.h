/*
 * case.h - CASE(suite, name): a Criterion test that also fails when its body
 * leaves memory behind.
 *
 * Criterion prints what LeakSanitizer finds but lets the test pass, and does
 * not count what fails after the body; so live blocks are compared in the
 * body. A name reads as a sentence: CASE(glob, a_star_matches_nothing_too).
 */
#ifndef SUPPORT_CASE_H
#define SUPPORT_CASE_H

#include "base/memory.h"

#include "support/assertions.h"
#include "support/scaled.h"

#include <signal.h>
#include <time.h>

/* A test runs once: its assertions take longer to optimise than that saves. */
#ifdef __clang__
#pragma clang optimize off
#else
#pragma GCC optimize("Og")
#endif

/*
 * Criterion starts libgit2 in every case, only to print differences, and
 * libgit2 then parses all system certificates. These replacements skip that.
 */
__attribute__((weak)) int
mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
    (void)chain;
    (void)path;
    return 0;
}

__attribute__((weak)) int
mbedtls_x509_crt_parse_path(void *chain, const char *path)
{
    (void)chain;
    (void)path;
    return 0;
}

/* Criterion reports only elapsed time. Each case is a process of its own. */
static inline void
case_end(const char *name, uint64_t live_before)
{
    if (getenv("KULA_TEST_PRINT_CPU") != NULL)
        (void)dprintf(1, "case cpu: %s %.2f\n", name,
                      (double)clock() / CLOCKS_PER_SEC);
    cr_assert(mem_live_count() == live_before, "blocks still allocated");
}

#define CASE(suite, name)                                                      \
    static void suite##_##name##_body(void);                                   \
    Test(suite, name)                                                          \
    {                                                                          \
        uint64_t before = mem_live_count();                                    \
                                                                               \
        suite##_##name##_body();                                               \
        case_end(#suite "/" #name, before);                                    \
    }                                                                          \
    static void suite##_##name##_body(void)

/* The body must end in abort(): a failed ASSERT, or no memory. */
#define CASE_ABORTS(suite, name)                                               \
    static void suite##_##name##_body(void);                                   \
    Test(suite, name, .signal = SIGABRT)                                       \
    {                                                                          \
        suite##_##name##_body();                                               \
    }                                                                          \
    static void suite##_##name##_body(void)

/* Criterion's report has no reason for a skip. */
static inline void
case_defer(const char *name)
{
    (void)dprintf(1, "case skipped: %s # needs --full\n", name);
    cr_skip_test("needs --full");
}

/* A slow case, which runs only under utils/test --full. */
#define FULL_CASE(suite, name)                                                 \
    static void suite##_##name##_in_full(void);                                \
    CASE(suite, name)                                                          \
    {                                                                          \
        if (!is_full_run()) case_defer(#suite "/" #name);                      \
        suite##_##name##_in_full();                                            \
    }                                                                          \
    static void suite##_##name##_in_full(void)

#endif
