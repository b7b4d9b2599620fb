/*
 * slice_queue.h - the slices that belong between the bytes of an output buffer.
 *
 *     buffered   head A | head B | small messages
 *     slices            ^ body A ^ body B
 *
 * The user owns the buffer, and limits the size of both. Positions are relative
 * to its first unsent byte, so it may be compacted. A zeroed queue is empty.
 */
#ifndef BASE_SLICE_QUEUE_H
#define BASE_SLICE_QUEUE_H

#include "base/slice.h"

struct slice_queue {
    size_t bytes;   /* unsent, in all slices; 0: there is none */
    size_t covered; /* buffered bytes before the last slice */
    struct queued_slice *first, *last;
};

void slice_queue_clear(struct slice_queue *queue);
/* Add a slice, which has bytes and a block, after `buffered` unsent bytes. */
void slice_queue_add(struct slice_queue *queue, size_t buffered,
                     struct slice slice);
/* Return the first slice, and the number of buffered bytes before it. */
struct slice slice_queue_first(const struct slice_queue *queue, size_t *gap);
/* List the first `limit` bytes of the output in at most `room` pieces, none of
 * which is empty. Return their number. */
uint32_t slice_queue_pieces(const struct slice_queue *queue,
                            struct bytes buffered, size_t limit,
                            struct bytes *pieces, uint32_t room);
/* Advance by `size` bytes of the output. Return how many were buffered. */
size_t slice_queue_skip(struct slice_queue *queue, size_t size);

#endif
