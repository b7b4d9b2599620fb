/*
 * byte_queue.h - a first-in, first-out queue of byte strings, with access by
 * index. A zeroed queue is empty. Its users limit `bytes`.
 */
#ifndef CLUSTER_REPLICATION_LOG_BYTE_QUEUE_H
#define CLUSTER_REPLICATION_LOG_BYTE_QUEUE_H

#include "base/slice.h"

struct byte_queue_item {
    uint64_t tag; /* the user's */
    size_t size;
    char data[]; /* from SLICE_MIN_BYTES on: a struct slice, and what precedes
                    it */
};

struct byte_queue {
    struct byte_queue_item **items;
    size_t capacity, head, count;
    size_t bytes; /* of the items, with their headers */
    struct byte_queue_block *oldest, *newest; /* hold the small items */
};

/* The new item holds `first` followed by `second`. */
void byte_queue_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                     struct bytes second);
/* The same, but return false if there is no memory for a large item. If
 * `second` is in `block`, which may be NULL, the item may refer to it there,
 * and also to a `first` that directly precedes it. */
WARN_UNUSED bool byte_queue_try_push(struct byte_queue *queue, uint64_t tag,
                                     struct bytes first, struct bytes second,
                                     struct shared_block *block);
/* The new item holds `whole`, and refers to `tail` for its last bytes, which
 * are equal. Return false if that saves too little. */
WARN_UNUSED bool byte_queue_try_share(struct byte_queue *queue, uint64_t tag,
                                      struct bytes whole, struct slice tail);
void byte_queue_pop(struct byte_queue *queue);
/* This also frees the memory that an empty queue keeps. */
void byte_queue_clear(struct byte_queue *queue);

/* Index 0 is the oldest item. */
static inline struct byte_queue_item *
byte_queue_at(const struct byte_queue *queue, size_t index)
{
    ASSERT(index < queue->count);
    return queue->items[(queue->head + index) & (queue->capacity - 1)];
}

/* An item of at least SLICE_MIN_BYTES is *head followed by the returned slice.
 */
struct slice byte_queue_split(const struct byte_queue_item *item,
                              struct bytes *head);
struct bytes byte_queue_get_large(const struct byte_queue_item *item);

/* Not for a large item that was pushed with a block. */
static inline struct bytes
byte_queue_get(const struct byte_queue *queue, size_t index)
{
    const struct byte_queue_item *item = byte_queue_at(queue, index);

    if (UNLIKELY(item->size >= SLICE_MIN_BYTES))
        return byte_queue_get_large(item);
    return bytes_of(item->data, item->size);
}

#endif
