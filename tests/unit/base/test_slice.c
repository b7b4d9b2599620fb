#include "base/hash.h"
#include "base/memory.h"
#include "base/rng.h"
#include "base/slice_queue.h"
#include "support/case.h"

static struct buf
noise(struct rng *rng, size_t size)
{
    struct buf buf = {0};

    buf_must_reserve(&buf, size);
    while (buf.used < size)
        buf.data[buf.used++] = (char)rng_next(rng);
    return buf;
}

CASE(slice, only_a_large_part_refers_to_its_block)
{
    struct buf buf = noise(&(struct rng){1}, 1000),
               other = noise(&(struct rng){1}, 1000);
    struct slice all = slice_adopt(&buf);
    const char *data = all.bytes.data;

    cr_expect(slice_within(all.block, bytes_of(data + 9, 991)).block ==
              all.block);
    cr_expect(slice_within(all.block, bytes_of(data + 9, 992)).block == NULL);
    cr_expect(slice_within(all.block, bytes_of(data, 500)).block == NULL);
    cr_expect(slice_within(all.block, buf_bytes(&other)).block == NULL);
    slice_release(all.block);
    buf_deinit(&other);
}

CASE(slice, only_the_last_holder_reclaims_the_memory)
{
    struct buf first = noise(&(struct rng){1}, 1000), last;
    struct slice all = slice_adopt(&first);

    (void)slice_retain(all.block);
    first = slice_reclaim(all);
    last = slice_reclaim(all);
    cr_expect(first.data != all.bytes.data && last.data == all.bytes.data);
    cr_expect(bytes_equal(buf_bytes(&first), buf_bytes(&last)));
    buf_deinit(&first);
    buf_deinit(&last);
}

CASE(slice, a_checksum_does_not_depend_on_where_the_slice_begins)
{
    struct rng rng = {2};

    for (size_t size = 1; size < 40000; size += 1 + size / 16) {
        struct buf all = noise(&rng, size);
        size_t cut = rng_below(&rng, size);

        cr_assert(
            hash_plain_pair(bytes_of(all.data, cut), buf_rest(&all, cut)) ==
            hash_plain(buf_bytes(&all)));
        buf_deinit(&all);
    }
}

CASE(slice, a_queue_sends_what_was_written_wherever_sends_end)
{
    struct buf out = {0}, written = {0}, sent = {0};
    struct slice_queue queue = {0};
    struct rng rng = {3};
    uint64_t before = mem_live_bytes(), wrong = 0;
    size_t at = 0;

    for (uint32_t step = 0; step < 5000; step++) {
        struct buf next = noise(&rng, 1 + rng_below(&rng, 20));
        struct slice slice = slice_adopt(&next);
        size_t limit = rng_below(&rng, step / 100 % 2 ? 5 : 60),
               from = sent.used;
        struct bytes pieces[3];
        uint32_t count;

        buf_must_add(&written, slice.bytes.data, slice.bytes.size);
        if (rng_below(&rng, 2))
            slice_queue_add(&queue, out.used - at, slice);
        else
            buf_must_add(&out, slice.bytes.data, slice.bytes.size);
        slice_release(slice.block);
        count =
            slice_queue_pieces(&queue, buf_rest(&out, at), limit, pieces, 3);
        for (uint32_t i = 0; i < count; i++)
            buf_must_add(&sent, pieces[i].data, pieces[i].size);
        at += slice_queue_skip(&queue, sent.used - from);
        wrong += sent.used - from > limit || (limit > 0 && count == 0) ||
                 sent.used + queue.bytes + out.used - at != written.used;
    }
    cr_assert(wrong == 0 && queue.bytes > 0);
    cr_assert(bytes_equal(buf_bytes(&sent), bytes_of(written.data, sent.used)));
    slice_queue_clear(&queue);
    buf_deinit(&out);
    buf_deinit(&written);
    buf_deinit(&sent);
    cr_assert(eq(u64, mem_live_bytes(), before));
}
