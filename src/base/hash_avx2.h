/*
 * hash_avx2.h - hash_plain() for x86-64 processors that have AVX2.
 */
#ifndef BASE_HASH_AVX2_H
#define BASE_HASH_AVX2_H

#include "base/bytes.h"

#ifdef __x86_64__
uint64_t hash_avx2(struct bytes data);
uint64_t hash_avx2_pair(struct bytes first, struct bytes second);
#endif

#endif
