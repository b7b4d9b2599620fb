/*
 * The head of a window's request, which is also stored with each hold.
 */
#include "coord/windows/format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first = {0}, second = {0};
    struct window_head head;

    if (!window_head_read(bytes_of(data, size), &head)) return 0;
    window_head_write(&first, &head);
    ASSERT(window_head_read(buf_bytes(&first), &head));
    window_head_write(&second, &head);
    ASSERT(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    buf_deinit(&first);
    buf_deinit(&second);
    return 0;
}
