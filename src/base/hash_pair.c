/*
 * Beside xxHash's streaming code, gcc -O1 stops inlining its small helpers. In
 * hash.c, that would slow down the hash of every key.
 */
#include "base/hash.h"

#include "base/hash_avx2.h"
#include "base/memory.h"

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

/* The state needs more alignment than a block has. */
struct hash_stream {
    XXH3_state_t state;
    void *block;
};

struct hash_stream *
hash_stream_new(void)
{
    const size_t align = alignof(struct hash_stream);
    char *block = mem_must(sizeof(struct hash_stream) + align);
    struct hash_stream *stream = (void *)(block + -(uintptr_t)block % align);

    stream->block = block;
    (void)XXH3_64bits_reset(&stream->state);
    return stream;
}

void
hash_stream_add(struct hash_stream *stream, struct bytes data)
{
    (void)XXH3_64bits_update(&stream->state, data.data, data.size);
}

uint64_t
hash_stream_value(const struct hash_stream *stream)
{
    return XXH3_64bits_digest(&stream->state);
}

void
hash_stream_free(struct hash_stream *stream)
{
    if (stream != NULL) mem_free(stream->block);
}
