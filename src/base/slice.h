/*
 * slice.h - pass large byte strings between layers without copying them.
 *
 * A shared block is immutable memory with a reference count, and a slice is a
 * part of one. Any thread may retain or release a block. A function that is
 * given a slice borrows it, and retains the block if it keeps the bytes.
 */
#ifndef BASE_SLICE_H
#define BASE_SLICE_H

#include "base/buf.h"

enum { SLICE_MIN_BYTES = 16 * 1024 }; /* fewer are cheaper to copy */

struct shared_block;

struct slice {
    struct bytes bytes;
    struct shared_block *block; /* NULL: whoever keeps the bytes copies them */
};

/* Turn the buffer's memory into a block, and leave the buffer empty. The caller
 * has the first reference. */
struct slice slice_adopt(struct buf *buf);
/* The same for a block that may be kept for long. This frees the buffer's spare
 * capacity, so the bytes may move. */
struct slice slice_adopt_trimmed(struct buf *buf);
/* Make a block of memory that has another owner. Its last holder calls
 * give_back(owner, item), in any thread. */
struct slice slice_borrow(struct bytes bytes,
                          void (*give_back)(void *owner, const void *item),
                          void *owner, const void *item);
/* Return `bytes` with `block` if they are a large part of it, and otherwise
 * without a block. So a few bytes never keep many alive. `block` may be NULL.
 */
struct slice slice_within(struct shared_block *block, struct bytes bytes);
struct shared_block *slice_retain(struct shared_block *block);
void slice_release(struct shared_block *block); /* NULL is fine */
/* Release the slice, and return its bytes in a buffer. They are copied only if
 * the block has other holders. */
struct buf slice_reclaim(struct slice slice);

/* Swap the buffers if `to` is empty, and `from` is large and nearly full.
 * Return false if the caller should copy instead. */
bool slice_move_buf(struct buf *to, struct buf *from);

#endif
