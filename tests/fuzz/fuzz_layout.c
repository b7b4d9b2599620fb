/*
 * A layout that decodes yields a map, and the same map after a round trip.
 */
#include "cluster/member/layout.h"

enum { SLOTS = 64 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint64_t
map_hash(const struct layout *layout)
{
    struct ring_map *map = layout_map(layout);
    uint64_t hash = ring_map_hash(map);

    ring_map_free(map);
    return hash;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct layout *layout = layout_decode(bytes_of(data, size), SLOTS), *copy;

    if (layout == NULL) return 0;
    copy = layout_copy(layout);
    ASSERT(map_hash(layout) == map_hash(copy));
    layout_free(copy);
    layout_free(layout);
    return 0;
}
