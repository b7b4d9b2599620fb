/*
 * Any bytes may arrive as a message about provisional writes. They are refused,
 * or their cells are joined, and the store stays sound.
 */
#include "cluster/replication/hints/message.h"
#include "unit/store/collections.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
join_all(struct store *store, const struct cells_message *message)
{
    struct wire_reader reader = wire_reader(message->cells);
    struct buf exported = {0};
    struct cell cell;

    while (!wire_is_done(&reader) && cell_read(&reader, store, &cell)) {
        if (cell_join(store, &cell, message->since, WALL) &&
            cell.record.kind != RECORD_FLOOR)
            ASSERT(cell_export(store, cell.key.slot, cell.key.hash, STAMP_NEVER,
                               &exported));
    }
    ASSERT(wire_is_done(&reader));
    for (reader = wire_reader(buf_bytes(&exported)); !wire_is_done(&reader);)
        ASSERT(cell_read(&reader, store, &cell));
    buf_deinit(&exported);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct store *store = ring_store(2, 1);
    struct cells_message message;

    if (cells_message_read(bytes_of(data, size), store, &message))
        join_all(store, &message);
    ASSERT(store_ok(store));
    store_free(store);
    return 0;
}
