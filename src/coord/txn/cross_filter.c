#include "coord/txn/cross_filter.h"

/* The filter travels there and back, and a round costs as much as 4 KB. */
bool
cross_filter_pays(uint64_t source_bytes, uint64_t filter_bytes)
{
    return source_bytes > 4 * filter_bytes + 4096;
}

/* Earlier commands of the transaction may have enlarged the filter. */
void
cross_filter_stage(struct cross *cross, uint32_t filter,
                   struct cross_export *exports, uint32_t count)
{
    struct cross_export small = {.key = filter};
    struct buf members = {0};

    cross_stage(cross, &small, 1);
    if (!cross_is_running(cross)) return;
    (void)cross_keep(cross, &members, small.excerpt);
    for (uint32_t i = 0; i < count; i++) {
        if (cross_filter_pays(cross_keys(cross)[exports[i].key].bytes,
                              members.used))
            exports[i].range =
                (struct excerpt_range){EXCERPT_FILTERED, buf_bytes(&members)};
    }
    cross_stage(cross, exports, count);
    buf_deinit(&members);
}
