#include "base/slice_queue.h"

#include "base/memory.h"

struct queued_slice {
    struct queued_slice *next;
    size_t gap; /* buffered bytes between the previous slice and this one */
    struct slice slice;
};

void
slice_queue_clear(struct slice_queue *queue)
{
    (void)slice_queue_skip(queue, queue->covered + queue->bytes);
}

void
slice_queue_add(struct slice_queue *queue, size_t buffered, struct slice slice)
{
    struct queued_slice *added = mem_must(sizeof(*added));

    ASSERT(slice.bytes.size > 0 && buffered >= queue->covered);
    *added = (struct queued_slice){
        .gap = buffered - queue->covered,
        .slice = {slice.bytes, slice_retain(slice.block)}};
    *(queue->first != NULL ? &queue->last->next : &queue->first) = added;
    queue->last = added;
    queue->covered = buffered;
    queue->bytes += slice.bytes.size;
}

struct slice
slice_queue_first(const struct slice_queue *queue, size_t *gap)
{
    *gap = queue->first->gap;
    return queue->first->slice;
}

/* Remove at most `size` bytes from the front, and return them. */
static struct bytes
take(struct bytes *from, size_t size)
{
    struct bytes front = bytes_of(from->data, min_u64(size, from->size));

    if (front.size > 0)
        *from = bytes_of(from->data + front.size, from->size - front.size);
    return front;
}

uint32_t
slice_queue_pieces(const struct slice_queue *queue, struct bytes buffered,
                   size_t limit, struct bytes *pieces, uint32_t room)
{
    uint32_t count = 0;

    for (const struct queued_slice *at = queue->first;; at = at->next) {
        struct bytes both[] = {take(&buffered, at != NULL ? at->gap : SIZE_MAX),
                               at != NULL ? at->slice.bytes
                                          : bytes_of(NULL, 0)};

        for (size_t i = 0; i < ARRAY_LEN(both) && count < room; i++) {
            pieces[count] = take(&both[i], limit);
            limit -= pieces[count].size;
            count += pieces[count].size > 0;
        }
        if (at == NULL || count == room || limit == 0) return count;
    }
}

size_t
slice_queue_skip(struct slice_queue *queue, size_t size)
{
    size_t buffered = size;

    while (queue->first != NULL) {
        struct queued_slice *first = queue->first;
        size_t gap = min_u64(first->gap, size);
        size_t shared = take(&first->slice.bytes, size - gap).size;

        first->gap -= gap;
        queue->covered -= gap;
        queue->bytes -= shared;
        buffered -= shared;
        size -= gap + shared;
        if (first->slice.bytes.size > 0) break;
        queue->first = first->next;
        slice_release(first->slice.block);
        mem_free(first);
    }
    return buffered;
}
