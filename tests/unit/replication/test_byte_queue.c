#include "base/memory.h"
#include "base/rng.h"
#include "cluster/replication/log/byte_queue.h"
#include "support/case.h"

enum { ITEM_MAX = 1100 };

/* An item's content follows from its tag. Sizes are on both sides of the limit
 * for shared blocks. */
static struct bytes
content_of(uint64_t tag, char *space)
{
    struct rng rng = {tag};
    size_t size = rng_below(&rng, rng_below(&rng, 2) ? 40 : ITEM_MAX);

    memset(space, (char)tag, size);
    return bytes_of(space, size);
}

static void
push(struct byte_queue *queue, uint64_t tag)
{
    char space[ITEM_MAX];
    struct bytes all = content_of(tag, space);
    size_t half = all.size / 2;

    byte_queue_push(queue, tag, bytes_of(all.data, half),
                    bytes_of(all.data + half, all.size - half));
}

static bool
holds(const struct byte_queue *queue, size_t index, uint64_t tag)
{
    char space[ITEM_MAX];

    return byte_queue_at(queue, index)->tag == tag &&
           bytes_equal(byte_queue_get(queue, index), content_of(tag, space));
}

CASE(byte_queue, items_of_any_size_keep_their_order_and_content)
{
    struct byte_queue queue = {0};
    struct rng rng = {1};
    uint64_t pushed = 0, popped = 0, wrong = 0;

    for (uint32_t step = 0; step < 40000; step++) {
        uint64_t pushes_in_ten = step / 2000 % 2 == 0 ? 7 : 3;

        if (queue.count == 0 || rng_below(&rng, 10) < pushes_in_ten) {
            push(&queue, pushed++);
        } else {
            size_t index = rng_below(&rng, queue.count);

            wrong += !holds(&queue, index, popped + index);
            wrong += !holds(&queue, 0, popped++);
            byte_queue_pop(&queue);
        }
    }
    cr_assert(eq(u64, wrong, 0));
    cr_assert(eq(u64, queue.count, pushed - popped));
    byte_queue_clear(&queue);
    cr_assert(eq(u64, queue.bytes, 0));
}

CASE(byte_queue, memory_follows_the_items_that_are_queued)
{
    struct byte_queue queue = {0};
    uint64_t before = mem_live_bytes();

    for (uint64_t tag = 0; tag < 20000; tag++) {
        push(&queue, tag);
        if (queue.count > 1000) byte_queue_pop(&queue);
    }
    cr_assert(lt(u64, mem_live_bytes() - before, queue.bytes / 4 * 5));
    byte_queue_clear(&queue);
    cr_assert(eq(u64, mem_live_bytes(), before));
}

static bool
always_fails(size_t size)
{
    return size > 0;
}

CASE(byte_queue, a_large_item_holds_its_block_until_it_is_popped)
{
    uint64_t before = mem_live_bytes();
    struct byte_queue queue = {0};
    struct slice body = slice_adopt(&(struct buf){
        mem_must_zero(SLICE_MIN_BYTES), SLICE_MIN_BYTES, SLICE_MIN_BYTES});
    struct bytes head;

    mem_set_fault(always_fails);
    cr_assert(!byte_queue_try_push(&queue, 1, BYTES_LIT(""), body.bytes, NULL));
    cr_assert(byte_queue_try_push(&queue, 1, BYTES_LIT("head"), body.bytes,
                                  body.block));
    mem_set_fault(NULL);
    slice_release(body.block);
    byte_queue_push(&queue, 2, BYTES_LIT(""), body.bytes);
    cr_assert(byte_queue_split(byte_queue_at(&queue, 0), &head).bytes.data ==
              body.bytes.data);
    cr_assert(bytes_equal(head, BYTES_LIT("head")));
    cr_assert(bytes_equal(byte_queue_get(&queue, 1), body.bytes));
    cr_assert(gt(sz, queue.bytes, 2 * body.bytes.size));
    byte_queue_clear(&queue);
    cr_assert(eq(u64, mem_live_bytes(), before));
}

static void
count_return(void *count, const void *)
{
    ++*(int *)count;
}

CASE(byte_queue, a_borrowed_tail_is_given_back_when_its_item_is_popped)
{
    enum { LEAD = 5000 };
    static const char message[LEAD + SLICE_MIN_BYTES], value[SLICE_MIN_BYTES];
    struct byte_queue queue = {0};
    struct bytes head;
    int returns = 0;
    struct slice tail = slice_borrow(bytes_of(value, sizeof(value)),
                                     count_return, &returns, NULL);

    cr_assert(!byte_queue_try_share(&queue, 1,
                                    bytes_of(message, sizeof(message)), tail));
    cr_assert(byte_queue_try_share(&queue, 1,
                                   bytes_of(message, 9 + sizeof(value)), tail));
    slice_release(tail.block);
    cr_assert(byte_queue_split(byte_queue_at(&queue, 0), &head).bytes.data ==
              value);
    cr_assert(head.size == 9 && returns == 0);
    byte_queue_clear(&queue);
    cr_assert(returns == 1);
}
