#include "redis/pubsub/channel_filter.h"

#include "base/hash.h"

#include <string.h>

enum {
    LEVEL_BITS = CHANNEL_FILTER_LEVEL_BYTES * 8,
    PROBES = 2,
    /* Each change costs a write of the file, so their number is limited. */
    FULL_BITS = 64 * PROBES,
};

static const size_t PREFIX_BYTES[CHANNEL_FILTER_LEVELS] = {
    1, 4, 8, 12, 16, 24, 32, SIZE_MAX};

/* A pattern says nothing about the bytes behind its literal start. */
static uint32_t
level_count(struct bytes name, bool is_prefix)
{
    uint32_t count = 0;

    if (!is_prefix) return CHANNEL_FILTER_LEVELS;
    while (PREFIX_BYTES[count] <= name.size)
        count++;
    return count;
}

static uint64_t
hash_at(struct bytes name, uint32_t level)
{
    size_t size = min_u64(name.size, PREFIX_BYTES[level]);

    /* Without the level, a short name would collide in all of them at once. */
    return hash_mix(hash_plain(bytes_of(name.data, size)), level);
}

static bool
level_has(const uint8_t *bits, uint64_t hash)
{
    for (int i = 0; i < PROBES; i++, hash /= LEVEL_BITS) {
        if (!(bits[hash % LEVEL_BITS / 8] >> hash % 8 & 1)) return false;
    }
    return true;
}

static void
level_add(uint8_t *bits, uint64_t hash)
{
    int count = 0;

    for (int i = 0; i < PROBES; i++, hash /= LEVEL_BITS)
        bits[hash % LEVEL_BITS / 8] |= (uint8_t)(1U << hash % 8);
    for (size_t i = 0; i < CHANNEL_FILTER_LEVEL_BYTES; i++)
        count += __builtin_popcount(bits[i]);
    if (count > FULL_BITS) memset(bits, 0xff, CHANNEL_FILTER_LEVEL_BYTES);
}

bool
channel_filter_add(struct channel_filter *filter, struct bytes name,
                   bool is_prefix)
{
    uint32_t count = level_count(name, is_prefix);
    bool has_changed = false;

    for (uint32_t level = 0; level < count; level++) {
        uint64_t hash = hash_at(name, level);

        if (level_has(filter->levels[level], hash)) continue;
        level_add(filter->levels[level], hash);
        has_changed = true;
    }
    return has_changed;
}

bool
channel_filter_has(const struct channel_filter *filter, struct bytes name,
                   bool is_prefix)
{
    uint32_t count = level_count(name, is_prefix);

    for (uint32_t level = 0; level < count; level++) {
        if (!level_has(filter->levels[level], hash_at(name, level)))
            return false;
    }
    return true;
}
