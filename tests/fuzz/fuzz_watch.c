/*
 * Any bytes may arrive as a node's report for WATCH. Accepted or not, the
 * summary that follows is well formed.
 */
#include "storage/store/watch.h"
#include "unit/store/ring.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct store *store = ring_store(4, 1);
    struct buf summary = {0};

    (void)watch_take_report(store, bytes_of(data, size));
    watch_write_summary(store, &summary);
    ASSERT(watch_take_summary(store, buf_bytes(&summary)));
    buf_deinit(&summary);
    store_free(store);
    return 0;
}
