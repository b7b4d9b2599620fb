/*
 * A CRC is linear, so each table entry is the XOR of the entries of its bits.
 */
#include "storage/rdb/crc64.h"

#define BIT(n, bit, entry) ((((n) >> (bit)) & 1) * UINT64_C(entry))
#define ENTRY(n)                                                               \
    (BIT(n, 0, 0x7ad870c830358979) ^ BIT(n, 1, 0xf5b0e190606b12f2) ^           \
     BIT(n, 2, 0xc038e5739841b68f) ^ BIT(n, 3, 0xab28ecb46814fe75) ^           \
     BIT(n, 4, 0x7d08ff3b88be6f81) ^ BIT(n, 5, 0xfa11fe77117cdf02) ^           \
     BIT(n, 6, 0xdf7adabd7a6e2d6f) ^ BIT(n, 7, 0x95ac9329ac4bc9b5))
#define ENTRIES_4(n) ENTRY(n), ENTRY((n) + 1), ENTRY((n) + 2), ENTRY((n) + 3)
#define ENTRIES_16(n)                                                          \
    ENTRIES_4(n), ENTRIES_4((n) + 4), ENTRIES_4((n) + 8), ENTRIES_4((n) + 12)
#define ENTRIES_64(n)                                                          \
    ENTRIES_16(n), ENTRIES_16((n) + 16), ENTRIES_16((n) + 32),                 \
        ENTRIES_16((n) + 48)

static const uint64_t table[256] = {ENTRIES_64(0), ENTRIES_64(64),
                                    ENTRIES_64(128), ENTRIES_64(192)};

uint64_t
crc64_update(uint64_t crc, struct bytes data)
{
    size_t i;

    for (i = 0; i < data.size; i++)
        crc = table[(uint8_t)crc ^ (uint8_t)data.data[i]] ^ (crc >> 8);
    return crc;
}
