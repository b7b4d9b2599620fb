/*
 * Any bytes may arrive as a message about a value with fewer copies. They are
 * refused, or encode to the same bytes. No value but its own fills a stub.
 */
#include "cluster/replication/host/lean/lean_message.h"
#include "storage/object/checksum.h"
#include "unit/store/collections.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
offer_to_a_stub(struct bytes value)
{
    struct store *store = ring_store(1, 1);
    struct store_key key = make_key(store, 0, "k");
    struct value_id id = {.hash = key.hash};
    uint32_t check;

    put_text(store, "k", "value", WALL);
    id.stamp = store_newest(store, &key);
    check = store_check(store, &key);
    ASSERT(stubs_thin(store, id));
    ASSERT(stubs_fill(store, id, value) == (checksum_of(value) == check));
    ASSERT(store_ok(store));
    store_free(store);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct lean_message message;
    struct buf again = {0};

    if (!lean_message_read(bytes_of(data, size), 64, &message)) return 0;
    ASSERT(lean_message_is_one(bytes_of(data, size)));
    lean_message_write(&message, &again);
    ASSERT(bytes_equal(buf_bytes(&again), bytes_of(data, size)));
    buf_deinit(&again);
    if (message.kind == LEAN_VALUE) offer_to_a_stub(message.bytes);
    return 0;
}
