#include "storage/persist/frame_prefetch.h"

#include "storage/persist/journal_format.h"
#include "storage/store/state.h"

enum { BATCH_KEYS = 64, AHEAD_BYTES = 16 * 1024 };

struct batch {
    uint32_t count;
    struct store_key keys[BATCH_KEYS];
};

static void
add_key(const struct store *store, struct batch *batch,
        const struct log_frame *frame)
{
    struct journal_image image;

    if (frame->kind != JOURNAL_OBJECT || frame->slot >= store->slot_count ||
        !journal_image(frame->payload, &image))
        return;
    batch->keys[batch->count++] =
        store_key_in(store, frame->slot, image.db, image.key);
    if (batch->count < BATCH_KEYS) return;
    store_prefetch(store, batch->keys, batch->count);
    batch->count = 0;
}

uint64_t
frame_prefetch(const struct store *store, struct log_reader reader)
{
    uint64_t until = reader.at + AHEAD_BYTES;
    struct log_frame frame, row;
    struct batch batch;

    batch.count = 0;
    while (reader.at < until && log_reader_next_any(&reader, &frame)) {
        struct journal_reader group = {frame.payload};

        add_key(store, &batch, &frame);
        while (frame.kind == JOURNAL_GROUP && journal_next(&group, &row))
            add_key(store, &batch, &row);
    }
    store_prefetch(store, batch.keys, batch.count);
    return max_u64(reader.at, until);
}
