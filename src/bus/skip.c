#include "bus/skip.h"

#include "base/hash.h"

/* Leave only the whole parts in *batch, and return what follows them. */
static struct bytes
split(struct bytes start, struct frame *batch)
{
    struct frame part;
    struct bytes rest;

    frame_read_start(bytes_of(start.data, SKIP_KEPT_BYTES), batch);
    rest = batch->payload;
    while (frame_part_read(batch, &rest, &part))
        continue;
    batch->payload.size -= rest.size;
    return rest;
}

size_t
skip_find_request(struct bytes start, struct frame *request)
{
    struct frame batch;
    struct bytes rest = split(start, &batch), claimed = rest;
    size_t whole;

    if (batch.type != FRAME_BATCH || rest.size < FRAME_BATCH_BYTES / 2 ||
        frame_read(start, FRAME_PAYLOAD_MAX, request, &whole) != FRAME_MORE)
        return 0;
    /* Only the part's head is read, and that has arrived. */
    claimed.size += whole - SKIP_KEPT_BYTES;
    if (!frame_part_read(&batch, &claimed, request) || claimed.size > 0 ||
        request->type != FRAME_REQUEST)
        return 0;
    request->payload.size -= whole - SKIP_KEPT_BYTES;
    return request->payload.size + whole - SKIP_KEPT_BYTES;
}

void
skip_begin(struct skip *skip, struct bytes start, size_t whole)
{
    ASSERT(skip->hash == NULL && whole > start.size);
    skip->hash = hash_stream_new();
    skip->left = whole - FRAME_HEAD_BYTES;
    (void)skip_take(skip, bytes_of(start.data + FRAME_HEAD_BYTES,
                                   start.size - FRAME_HEAD_BYTES));
}

struct bytes
skip_take(struct skip *skip, struct bytes bytes)
{
    size_t size = min_u64(bytes.size, skip->left);

    hash_stream_add(skip->hash, bytes_of(bytes.data, size));
    skip->left -= size;
    return bytes_of(bytes.data + size, bytes.size - size);
}

bool
skip_end(struct skip *skip, struct bytes start, struct frame *batch)
{
    bool is_intact = frame_has_hash(start, hash_stream_value(skip->hash));

    skip_deinit(skip);
    (void)split(start, batch);
    return is_intact;
}

void
skip_deinit(struct skip *skip)
{
    hash_stream_free(skip->hash);
    *skip = (struct skip){0};
}
