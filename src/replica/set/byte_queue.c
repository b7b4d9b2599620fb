#include "replica/set/byte_queue.h"

#include "base/memory.h"

enum { FIRST_CAPACITY = 8 };

static void
grow(struct byte_queue *queue)
{
    size_t capacity = max_u64(2 * queue->capacity, FIRST_CAPACITY);
    struct byte_queue_item **items =
        mem_must_array(NULL, capacity, sizeof(void *));

    for (size_t i = 0; i < queue->count; i++)
        items[i] = byte_queue_at(queue, i);
    mem_free(queue->items);
    queue->items = items;
    queue->capacity = capacity;
    queue->head = 0;
}

static void
add(struct byte_queue *queue, struct byte_queue_item *item, uint64_t tag,
    struct bytes first, struct bytes second)
{
    size_t size = first.size + second.size;

    item->tag = tag;
    item->size = size;
    if (first.size > 0) memcpy(item->data, first.data, first.size);
    if (second.size > 0)
        memcpy(item->data + first.size, second.data, second.size);
    if (queue->count == queue->capacity) grow(queue);
    queue->items[(queue->head + queue->count++) & (queue->capacity - 1)] = item;
    queue->bytes += sizeof(*item) + size;
}

void
byte_queue_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                struct bytes second)
{
    size_t size = sizeof(struct byte_queue_item) + first.size + second.size;

    add(queue, mem_must(size), tag, first, second);
}

bool
byte_queue_try_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                    struct bytes second)
{
    struct byte_queue_item *item =
        mem_try(sizeof(*item) + first.size + second.size);

    if (item != NULL) add(queue, item, tag, first, second);
    return item != NULL;
}

void
byte_queue_pop(struct byte_queue *queue)
{
    struct byte_queue_item *item = byte_queue_at(queue, 0);

    queue->bytes -= sizeof(*item) + item->size;
    mem_free(item);
    queue->head++;
    if (--queue->count > 0) return;
    mem_free(queue->items);
    *queue = (struct byte_queue){0};
}

void
byte_queue_clear(struct byte_queue *queue)
{
    while (queue->count > 0)
        byte_queue_pop(queue);
}
