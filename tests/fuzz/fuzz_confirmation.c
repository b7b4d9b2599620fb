/*
 * A DEAD_KEYS frame is refused, or it sheds nothing from the future and can be
 * written again.
 */
#include "cluster/replication/hints/confirmation.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t wall_ms = UINT64_C(1790000000000);
    struct buf once = {0}, twice = {0};
    struct confirmation message;

    if (!confirmation_read(bytes_of(data, size), wall_ms, &message)) return 0;
    ASSERT(message.wanted_ms <= wall_ms);
    ASSERT(message.deleted_ms <= message.wanted_ms);
    confirmation_write(&message, &once);
    ASSERT(once.used <= size);
    ASSERT(confirmation_read(buf_bytes(&once), wall_ms, &message));
    confirmation_write(&message, &twice);
    ASSERT(bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
    buf_deinit(&once);
    buf_deinit(&twice);
    return 0;
}
