#include "cluster/replication/log/byte_queue.h"

#include "base/memory.h"

enum { FIRST_CAPACITY = 8, SMALL_MAX = 512, BLOCK_MIN = 256, BLOCK_MAX = 4096 };
enum { HEAD_MAX = 4096 }; /* users copy an item's head */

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
    size_t size, struct bytes first, struct bytes second)
{
    item->tag = tag;
    item->size = size;
    if (first.size > 0) memcpy(item->data, first.data, first.size);
    if (second.size > 0)
        memcpy(item->data + first.size, second.data, second.size);
    if (queue->count == queue->capacity) grow(queue);
    queue->items[(queue->head + queue->count++) & (queue->capacity - 1)] = item;
    queue->bytes += sizeof(*item) + size;
}

/* The item takes over the reference to `tail`. */
static void
add_split(struct byte_queue *queue, uint64_t tag, struct bytes head,
          struct slice tail)
{
    add(queue,
        mem_must(sizeof(struct byte_queue_item) + sizeof(tail) + head.size),
        tag, head.size + tail.bytes.size,
        bytes_of((const char *)&tail, sizeof(tail)), head);
}

static NOINLINE void
add_large_copy(struct byte_queue *queue, uint64_t tag, struct bytes first,
               struct bytes second, void *memory)
{
    struct buf copy = {.data = memory, .room = first.size + second.size};

    buf_must_add(&copy, first.data, first.size);
    buf_must_add(&copy, second.data, second.size);
    add_split(queue, tag, bytes_of(NULL, 0), slice_adopt(&copy));
}

static NOINLINE bool
try_add_large(struct byte_queue *queue, uint64_t tag, struct bytes first,
              struct bytes second, struct shared_block *block)
{
    void *memory;

    if (first.size > HEAD_MAX && first.data + first.size == second.data) {
        second = bytes_of(first.data, first.size + second.size);
        first.size = 0;
    }
    if (first.size <= HEAD_MAX && slice_within(block, second).block != NULL) {
        add_split(queue, tag, first,
                  (struct slice){second, slice_retain(block)});
        return true;
    }
    memory = mem_try(first.size + second.size);
    if (memory != NULL) add_large_copy(queue, tag, first, second, memory);
    return memory != NULL;
}

void
byte_queue_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                struct bytes second)
{
    size_t size = first.size + second.size;

    if (is_small(size))
        add(queue, take_small(queue, size), tag, size, first, second);
    else if (size < SLICE_MIN_BYTES)
        add(queue, mem_must(sizeof(struct byte_queue_item) + size), tag, size,
            first, second);
    else
        add_large_copy(queue, tag, first, second, mem_must(size));
}

bool
byte_queue_try_push(struct byte_queue *queue, uint64_t tag, struct bytes first,
                    struct bytes second, struct shared_block *block)
{
    size_t size = first.size + second.size;
    struct byte_queue_item *item;

    if (is_small(size))
        item = take_small(queue, size);
    else if (size < SLICE_MIN_BYTES)
        item = mem_try(sizeof(*item) + size);
    else
        return try_add_large(queue, tag, first, second, block);
    if (item != NULL) add(queue, item, tag, size, first, second);
    return item != NULL;
}

bool
byte_queue_try_share(struct byte_queue *queue, uint64_t tag, struct bytes whole,
                     struct slice tail)
{
    struct bytes head = {whole.data, whole.size - tail.bytes.size};

    ASSERT(tail.bytes.size <= whole.size);
    ASSERT_SLOW(bytes_equal(bytes_of(head.data + head.size, tail.bytes.size),
                            tail.bytes));
    if (head.size > HEAD_MAX || whole.size < SLICE_MIN_BYTES) return false;
    add_split(queue, tag, head,
              (struct slice){tail.bytes, slice_retain(tail.block)});
    return true;
}

static struct slice
tail_of(const struct byte_queue_item *item)
{
    struct slice tail;

    ASSERT(item->size >= SLICE_MIN_BYTES);
    memcpy(&tail, item->data, sizeof(tail));
    return tail;
}

struct slice
byte_queue_split(const struct byte_queue_item *item, struct bytes *head)
{
    struct slice tail = tail_of(item);

    *head = bytes_of(item->data + sizeof(tail), item->size - tail.bytes.size);
    return tail;
}

struct bytes
byte_queue_get_large(const struct byte_queue_item *item)
{
    struct bytes all = tail_of(item).bytes;

    ASSERT(all.size == item->size);
    return all;
}

static NOINLINE void
free_item(struct byte_queue_item *item)
{
    if (item->size >= SLICE_MIN_BYTES) slice_release(tail_of(item).block);
    mem_free(item);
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
        free_item(item);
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
