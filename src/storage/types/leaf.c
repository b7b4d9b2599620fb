/*
 * A leaf is allocated in the pool's size classes, and changes class when
 * it outgrows one or falls well below it.
 */
#include "storage/types/leaf.h"

enum { SMALL_ENTRY_BYTES = 40, GROWTH_SHARE = 16 };

void
leaf_borrow(struct leaf *leaf, struct bytes bytes, uint32_t count)
{
    atomic_init(&leaf->node.refs, 0);
    leaf->node.count = (uint16_t)count;
    leaf->node.height = 0;
    leaf->size = (uint32_t)bytes.size;
    leaf->room = 0;
    leaf->bytes = (char *)(uintptr_t)bytes.data;
}

bool
leaf_is_valid(const struct leaf *leaf)
{
    uint32_t count = leaf->node.count, i;

    if (count == 0 || count > LEAF_ENTRIES_MAX || leaf->size < 2 * count)
        return false;
    for (i = 0; i < count; i++) {
        if (leaf_start(leaf, i) > leaf_start(leaf, i + 1)) return false;
    }
    return leaf_start(leaf, 0) == 0;
}

void
leaf_release(struct pool *pool, struct leaf *leaf)
{
    if (tree_node_unref(&leaf->node)) pool_give(pool, leaf, leaf->room);
}

static struct leaf *
allocate(struct pool *pool, struct leaf *old, size_t size)
{
    size_t room = pool_good_size(pool, sizeof(*old) + size);
    struct leaf *leaf =
        pool_resize(pool, old, old != NULL ? old->room : 0, room);

    if (leaf == NULL) return NULL;
    leaf->room = (uint32_t)room;
    leaf->bytes = (char *)(leaf + 1);
    return leaf;
}

struct leaf *
leaf_reserve(struct pool *pool, struct leaf *leaf, size_t size)
{
    struct leaf *copy;

    if (leaf != NULL) size = max_u64(size, leaf->size);
    if (leaf != NULL && tree_node_is_private(&leaf->node)) {
        size_t needed = sizeof(*leaf) + size;
        bool is_wasteful =
            needed + needed / 2 + 64 < leaf->room && needed < POOL_MUST_BYTES;

        if (needed <= leaf->room && !is_wasteful) return leaf;
        /* small entries would otherwise move the leaf at almost every write */
        if (!is_wasteful && size - leaf->size < SMALL_ENTRY_BYTES)
            size += size / GROWTH_SHARE;
        return allocate(pool, leaf, size);
    }
    copy = allocate(pool, NULL, size);
    if (copy == NULL) return NULL;
    atomic_init(&copy->node.refs, 1);
    copy->node.height = 0;
    copy->node.count = leaf != NULL ? leaf->node.count : 0;
    copy->size = leaf != NULL ? leaf->size : 0;
    if (leaf == NULL) return copy;
    memcpy(copy->bytes, leaf->bytes, leaf->size);
    leaf_release(pool, leaf);
    return copy;
}

/* Add `delta` to the starts from `index` on, four at a time. No start leaves
 * its 16 bits, so nothing carries into a neighbour. */
static void
shift_starts(struct leaf *leaf, uint32_t index, int64_t delta)
{
    uint64_t wide = (uint64_t)delta * UINT64_C(0x0001000100010001);
    char *at = leaf->bytes + 2 * (size_t)index;
    const char *end = leaf->bytes + 2 * (size_t)leaf->node.count;

    for (; end - at >= 8; at += 8)
        bytes_put_little(at, bytes_little(at, 8) + wide, 8);
    for (; at < end; at += 2)
        bytes_put_little(at, bytes_little(at, 2) + (uint64_t)delta, 2);
}

char *
leaf_insert(struct leaf *leaf, uint32_t index, uint32_t size)
{
    size_t start = leaf_start(leaf, index);
    size_t split = 2 * (size_t)leaf->node.count + start;
    char *slot = leaf->bytes + 2 * (size_t)index;

    memmove(leaf->bytes + split + 2 + size, leaf->bytes + split,
            leaf->size - split);
    memmove(slot + 2, slot, split - 2 * (size_t)index);
    bytes_put_little(slot, start, 2);
    leaf->node.count++;
    leaf->size += size + 2;
    shift_starts(leaf, index + 1, size);
    return leaf->bytes + split + 2;
}

char *
leaf_resize(struct leaf *leaf, uint32_t index, uint32_t size)
{
    struct bytes entry = leaf_entry(leaf, index);
    size_t at = (size_t)(entry.data - leaf->bytes);

    if (entry.size == size) return leaf->bytes + at;
    memmove(leaf->bytes + at + size, leaf->bytes + at + entry.size,
            leaf->size - at - entry.size);
    leaf->size = leaf->size - (uint32_t)entry.size + size;
    shift_starts(leaf, index + 1, (int64_t)size - (int64_t)entry.size);
    return leaf->bytes + at;
}

void
leaf_remove(struct leaf *leaf, uint32_t index, uint32_t count)
{
    size_t table = 2 * (size_t)leaf->node.count, gone = 2 * (size_t)count;
    size_t from = leaf_start(leaf, index), to = leaf_start(leaf, index + count);
    char *slot = leaf->bytes + 2 * (size_t)index;

    memmove(slot, slot + gone, table + from - 2 * (size_t)index - gone);
    memmove(leaf->bytes + table + from - gone, leaf->bytes + table + to,
            leaf->size - table - to);
    leaf->node.count = (uint16_t)(leaf->node.count - count);
    leaf->size -= (uint32_t)(gone + to - from);
    shift_starts(leaf, index, -(int64_t)(to - from));
}

void
leaf_append(struct leaf *leaf, const struct leaf *from, uint32_t index)
{
    uint32_t had = leaf->node.count, count = from->node.count - index;
    size_t data = leaf_start(leaf, had), first = leaf_start(from, index);
    size_t more = leaf_start(from, from->node.count) - first;
    char *table_end = leaf->bytes + 2 * (size_t)had;
    char *entries = table_end + 2 * (size_t)count;

    memmove(entries, table_end, data);
    memcpy(table_end, from->bytes + 2 * (size_t)index, 2 * (size_t)count);
    memcpy(entries + data, from->bytes + from->size - more, more);
    leaf->node.count = (uint16_t)(had + count);
    leaf->size += (uint32_t)(2 * (size_t)count + more);
    shift_starts(leaf, had, (int64_t)data - (int64_t)first);
}
