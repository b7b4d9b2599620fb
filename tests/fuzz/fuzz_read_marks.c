/*
 * Any bytes may arrive as another owner's marks. They make no key more idle,
 * and the marks that the store then sends are well formed.
 */
#include "storage/store/read_marks.h"
#include "unit/store/ring.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct store *store = ring_store(1, 1);
    struct store_key key = store_key(store, 0, BYTES_LIT("key"));
    struct buf marks = {0};

    store_age_key_use(store, 1, WALL);
    ASSERT(store_put_plain(store, &key, BYTES_LIT("value"), WALL) == ERR_OK);
    store_age_key_use(store, 4001, WALL + 4000);
    ASSERT(store_get(store, &key, STORE_TOUCH, WALL + 4000) != NULL);
    (void)!read_marks_merge(store, bytes_of(data, size));
    ASSERT(store_ok(store) && store_idle_s(store, &key, WALL + 4000) == 0);
    ASSERT(read_marks_write(store, 0, NULL, 0, &marks) == READ_MARKS_END);
    ASSERT(read_marks_merge(store, buf_bytes(&marks)));
    buf_deinit(&marks);
    store_free(store);
    return 0;
}
