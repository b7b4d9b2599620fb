#include "base/slice.h"

#include "base/memory.h"

#include <stdatomic.h>

struct shared_block {
    _Atomic size_t holders;
    struct buf buf;
    void (*give_back)(void *owner, const void *item); /* NULL: it owns `buf` */
    void *owner;
    const void *item;
};

struct slice
slice_adopt(struct buf *buf)
{
    struct shared_block *block = mem_must(sizeof(*block));

    *block = (struct shared_block){.holders = 1, .buf = *buf};
    *buf = (struct buf){0};
    return (struct slice){buf_bytes(&block->buf), block};
}

struct slice
slice_borrow(struct bytes bytes,
             void (*give_back)(void *owner, const void *item), void *owner,
             const void *item)
{
    struct slice slice = slice_adopt(
        &(struct buf){(char *)(uintptr_t)bytes.data, bytes.size, bytes.size});

    slice.block->give_back = give_back;
    slice.block->owner = owner;
    slice.block->item = item;
    return slice;
}

static bool
is_nearly_full(const struct buf *buf)
{
    return buf->room <= mem_good_size(buf->used + buf->used / 16);
}

struct slice
slice_adopt_trimmed(struct buf *buf)
{
    char *data =
        is_nearly_full(buf) ? NULL : mem_try_resize(buf->data, buf->used);

    if (data != NULL) *buf = (struct buf){data, buf->used, buf->used};
    return slice_adopt(buf);
}

struct slice
slice_within(struct shared_block *block, struct bytes bytes)
{
    bool is_part = block != NULL && bytes.size >= block->buf.used / 4 * 3 &&
                   bytes.size <= block->buf.used &&
                   (uintptr_t)bytes.data - (uintptr_t)block->buf.data <=
                       block->buf.used - bytes.size;

    return (struct slice){bytes, is_part ? block : NULL};
}

struct shared_block *
slice_retain(struct shared_block *block)
{
    atomic_fetch_add(&block->holders, 1);
    return block;
}

void
slice_release(struct shared_block *block)
{
    if (block == NULL || atomic_fetch_sub(&block->holders, 1) > 1) return;
    if (block->give_back != NULL)
        block->give_back(block->owner, block->item);
    else
        buf_deinit(&block->buf);
    mem_free(block);
}

struct buf
slice_reclaim(struct slice slice)
{
    struct shared_block *block = slice.block;
    struct buf buf = {0};

    if (atomic_load(&block->holders) == 1 && block->give_back == NULL &&
        slice.bytes.data == block->buf.data) {
        buf = block->buf;
        buf.used = slice.bytes.size;
        block->buf = (struct buf){0};
    } else {
        buf_must_add(&buf, slice.bytes.data, slice.bytes.size);
    }
    slice_release(block);
    return buf;
}

bool
slice_move_buf(struct buf *to, struct buf *from)
{
    struct buf empty = *to;

    if (to->used > 0 || from->used < SLICE_MIN_BYTES || !is_nearly_full(from))
        return false;
    *to = *from;
    to->room = mem_room(to->data); /* a short trailer must not move it */
    *from = empty;
    return true;
}
