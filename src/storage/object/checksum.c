#include "storage/object/checksum.h"

#include "base/hash.h"

enum { BLOCK = 4096 };

uint32_t
checksum_of_range(struct bytes value, size_t from, size_t to)
{
    size_t end = to == value.size ? to : to - to % BLOCK;
    uint64_t check = 0;

    for (size_t at = from - from % BLOCK; at < end; at += BLOCK) {
        uint64_t block =
            hash_plain(bytes_of(value.data + at, min_u64(BLOCK, end - at)));

        check ^= at > 0 ? hash_mix(block, at / BLOCK) : block;
    }
    return (uint32_t)check;
}

uint32_t
checksum_of(struct bytes value)
{
    if (LIKELY(value.size <= BLOCK)) return (uint32_t)hash_plain(value);
    return checksum_of_range(value, 0, value.size);
}
