#include "object/checksum.h"

#include "base/hash.h"

uint32_t
checksum_of(struct bytes value)
{
    enum { BLOCK = 4096 };
    uint64_t check = 0, index = 0;

    while (value.size > BLOCK) {
        uint64_t block = hash_plain(bytes_of(value.data, BLOCK));

        check ^= index > 0 ? hash_mix(block, index) : block;
        value = bytes_of(value.data + BLOCK, value.size - BLOCK);
        index++;
    }
    {
        uint64_t block = hash_plain(value);

        check ^= index > 0 ? hash_mix(block, index) : block;
    }
    return (uint32_t)check;
}
