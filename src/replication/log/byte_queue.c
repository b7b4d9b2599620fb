#include "replication/log/byte_queue.h"

#include "base/memory.h"

enum { FIRST_CAPACITY = 8, SMALL_MAX = 512, BLOCK_MIN = 256, BLOCK_MAX = 4096 };

/* Small items share blocks, which saves an allocation for each. */
struct byte_queue_block {
    struct byte_queue_block *next;
    uint32_t used, room; /* in words */
    uint64_t count;      /* of items that are still queued */
    uint64_t words[];
};

static bool
is_small(size_t size)
{
    return size <= SMALL_MAX;
}

static void
free_oldest(struct byte_queue *queue)
{
    struct byte_queue_block *block = queue->oldest;

    queue->oldest = block->next;
    if (queue->oldest == NULL) queue->newest = NULL;
    mem_free(block);
}

/* Blocks grow with the queue, so that a short one stays small. */
static NOINLINE struct byte_queue_block *
add_block(struct byte_queue *queue, size_t words)
{
    struct byte_queue_block *block;
    size_t room =
        max_u64(words, (min_u64(2 * queue->bytes + BLOCK_MIN, BLOCK_MAX) -
                        sizeof(*block)) /
                           8);

    if (queue->oldest != NULL && queue->oldest->count == 0) free_oldest(queue);
    block = mem_must(sizeof(*block) + 8 * room);
    *block = (struct byte_queue_block){.room = (uint32_t)room};
    *(queue->newest != NULL ? &queue->newest->next : &queue->oldest) = block;
    queue->newest = block;
    return block;
}

static inline struct byte_queue_item *
take_small(struct byte_queue *queue, size_t size)
{
    struct byte_queue_block *block = queue->newest;
    uint32_t words = (uint32_t)(sizeof(struct byte_queue_item) + size + 7) / 8;

    if (block == NULL || block->room - block->used < words)
        block = add_block(queue, words);
    block->count++;
    block->used += words;
    return (void *)&block->words[block->used - words];
}

static void
release_small(struct byte_queue *queue)
{
    struct byte_queue_block *block = queue->oldest;

    if (--block->count > 0) return;
    block->used = 0;
    if (block->next != NULL || 8 * block->room > 2 * BLOCK_MIN)
        free_oldest(queue);
}

static NOINLINE void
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

static ALWAYS_INLINE void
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
    size_t size = first.size + second.size;

    add(queue,
        is_small(size) ? take_small(queue, size)
                       : mem_must(sizeof(struct byte_queue_item) + size),
        tag, first, second);
}

bool
byte_queue_try_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                    struct bytes second)
{
    size_t size = first.size + second.size;
    struct byte_queue_item *item = is_small(size)
                                       ? take_small(queue, size)
                                       : mem_try(sizeof(*item) + size);

    if (item != NULL) add(queue, item, tag, first, second);
    return item != NULL;
}

static void
release_index(struct byte_queue *queue)
{
    mem_free(queue->oldest);
    mem_free(queue->items);
    *queue = (struct byte_queue){0};
}

/* A short queue keeps its index and a small block, since it is empty after most
 * requests. */
void
byte_queue_pop(struct byte_queue *queue)
{
    struct byte_queue_item *item = byte_queue_at(queue, 0);

    queue->bytes -= sizeof(*item) + item->size;
    if (is_small(item->size)) {
        release_small(queue);
    } else {
        mem_free(item);
    }
    queue->head++;
    if (--queue->count == 0 && queue->capacity > FIRST_CAPACITY)
        release_index(queue);
}

void
byte_queue_clear(struct byte_queue *queue)
{
    while (queue->count > 0)
        byte_queue_pop(queue);
    release_index(queue);
}
