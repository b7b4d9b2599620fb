/*
 * simd.h - loops over 32 bytes at a time, in portable vector C.
 *
 * The compiler maps the types to SSE2, NEON or plain words. On x86-64 a loop is
 * also compiled for AVX2, and the processor's features select one at run time.
 * Do not pass the types by value: their calling convention depends on AVX.
 */
#ifndef BASE_SIMD_H
#define BASE_SIMD_H

#include "base/base.h"

enum { SIMD_BYTES = 32, SIMD_WORDS = SIMD_BYTES / 8 };

typedef uint64_t simd_words __attribute__((vector_size(SIMD_BYTES)));

bool simd_has_avx2(void); /* only on x86-64 */

/* Define the static void function `name`. It runs name_body(), which must be
 * ALWAYS_INLINE. Both lists are in parentheses. */
#ifdef __x86_64__
#define SIMD_FUNCTION(name, parameters, arguments)                             \
    __attribute__((target("avx2"))) static void name##_avx2 parameters         \
    {                                                                          \
        name##_body arguments;                                                 \
        __builtin_ia32_vzeroupper(); /* gcc omits it below -O2 */              \
    }                                                                          \
    static void name parameters                                                \
    {                                                                          \
        if (simd_has_avx2()) {                                                 \
            name##_avx2 arguments;                                             \
        } else {                                                               \
            name##_body arguments;                                             \
        }                                                                      \
    }
#else
#define SIMD_FUNCTION(name, parameters, arguments)                             \
    static void name parameters                                                \
    {                                                                          \
        name##_body arguments;                                                 \
    }
#endif

#endif
