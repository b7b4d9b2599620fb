/*
 * Beside xxHash's streaming code, gcc -O1 stops inlining its small helpers. In
 * hash.c, that would slow down the hash of every key.
 */
#include "base/hash.h"

#include "base/hash_avx2.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t
hash_plain_pair(struct bytes first, struct bytes second)
{
    XXH3_state_t state;

#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) return hash_avx2_pair(first, second);
#endif
    (void)XXH3_64bits_reset(&state);
    (void)XXH3_64bits_update(&state, first.data, first.size);
    (void)XXH3_64bits_update(&state, second.data, second.size);
    return XXH3_64bits_digest(&state);
}
