/*
 * A second copy of XXH3, since xxhash.h selects one instruction set for a file.
 */
#include "base/hash_avx2.h"

#ifdef __x86_64__

#include <immintrin.h>

#ifdef __clang__
#pragma clang attribute push(__attribute__((target("avx2"))),                  \
                             apply_to = function)
#else
#pragma GCC target("avx2")
#endif

#define XXH_INLINE_ALL
#define XXH_VECTOR XXH_AVX2
#include <xxhash.h>

uint64_t
hash_avx2(struct bytes data)
{
    uint64_t hash = XXH3_64bits(data.data, data.size);

    _mm256_zeroupper(); /* gcc omits it below -O2, which slows SSE code */
    return hash;
}

uint64_t
hash_avx2_pair(struct bytes first, struct bytes second)
{
    XXH3_state_t state;
    uint64_t hash;

    (void)XXH3_64bits_reset(&state);
    (void)XXH3_64bits_update(&state, first.data, first.size);
    (void)XXH3_64bits_update(&state, second.data, second.size);
    hash = XXH3_64bits_digest(&state);
    _mm256_zeroupper();
    return hash;
}

#ifdef __clang__
#pragma clang attribute pop
#endif

#endif
