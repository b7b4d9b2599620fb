/*
 * Large strings that are edited in place. The bytes stay contiguous, so string
 * commands read them like any other value. A write that meets a snapshot copies
 * them once, unless the snapshot is only for undo.
 *
 * A new bitmap is mostly zeros. Their pages are neither written nor copied.
 */
#include "base/err.h"
#include "base/memory.h"
#include "storage/types/type_ops.h"

enum { PAGE_BYTES = 4096, REGION_BYTES = 1024 * 1024 };

static void
mark_written(struct blob *blob, size_t offset, size_t size)
{
    for (size_t i = offset / REGION_BYTES; i * REGION_BYTES < offset + size;
         i++)
        blob->written[i / 8 % sizeof(blob->written)] |= (uint8_t)(1u << i % 8);
}

/* This spares the page faults of reading what was never written. */
static bool
may_be_written(const struct blob *blob, size_t offset)
{
    size_t i = offset / REGION_BYTES;

    return blob->written[i / 8 % sizeof(blob->written)] >> i % 8 & 1;
}

static bool
is_zero_page(const struct blob *blob, size_t offset, size_t end)
{
    static const char zeros[PAGE_BYTES];

    if (end - offset < PAGE_BYTES) return false;
    return !(may_be_written(blob, offset) ||
             may_be_written(blob, offset + PAGE_BYTES - 1)) ||
           memcmp(blob->data + offset, zeros, PAGE_BYTES) == 0;
}

struct bytes
byte_string_next_run(const struct blob *blob, size_t *offset, size_t end)
{
    size_t stop;

    while (is_zero_page(blob, *offset, end))
        *offset += PAGE_BYTES;
    for (stop = *offset; stop < end && !is_zero_page(blob, stop, end);)
        stop = min_u64(stop + PAGE_BYTES, end);
    return bytes_of(blob->data + *offset, stop - *offset);
}

static void
copy_contents(struct blob *to, const struct blob *from)
{
    memcpy(to->written, from->written, sizeof(to->written));
    while (to->size < from->size) {
        size_t offset = to->size;
        struct bytes run = byte_string_next_run(from, &offset, from->size);

        mem_clear(to->data + to->size, offset - to->size);
        memcpy(to->data + offset, run.data, run.size);
        to->size = offset + run.size;
    }
}

/* Make the blob private, with capacity for `size` bytes. */
static struct blob *
reserve(struct collection *collection, size_t size, bool is_sparse)
{
    struct blob *old = collection->blob, *blob;
    bool is_private = old != NULL && tree_node_is_private(&old->node);
    size_t room = pool_good_size(collection->pool, sizeof(*blob) + size);
    size_t old_room = old != NULL && is_private ? old->room : 0;

    if (sizeof(*blob) + size <= old_room) return old;
    if (is_sparse) old_room = 0; /* resizing would copy the zeros too */
    blob = pool_resize(collection->pool, old_room > 0 ? old : NULL, old_room,
                       room);
    if (blob == NULL) return NULL;
    if (old_room == 0) {
        atomic_init(&blob->node.refs, 1);
        blob->undo = NULL;
        blob->size = 0;
        memset(blob->written, 0, sizeof(blob->written));
        if (old != NULL) copy_contents(blob, old);
        layout_drop_blob(collection);
    }
    blob->room = room;
    collection->blob = blob;
    return blob;
}

/* In the undo log, this follows the bytes that were replaced. */
struct undo_note {
    size_t offset, count, old_size;
};

/* Return true if the blob may be patched in place despite its snapshot. */
static bool
log_undo(const struct blob *blob, size_t offset, size_t size)
{
    struct undo_note note = {.offset = offset};

    if (blob == NULL || blob->undo == NULL ||
        atomic_load(&blob->node.refs) != 2 ||
        sizeof(*blob) + offset + size > blob->room)
        return false;
    note.old_size = blob->size;
    if (offset < blob->size) note.count = min_u64(size, blob->size - offset);
    if (buf_reserve(blob->undo, note.count + sizeof(note)) != ERR_OK)
        return false;
    buf_must_add(blob->undo, blob->data + offset, note.count);
    buf_must_add(blob->undo, &note, sizeof(note));
    return true;
}

struct buf *
byte_string_begin_undo(struct blob *blob)
{
    if (blob->undo != NULL || atomic_load(&blob->node.refs) != 2) return NULL;
    return blob->undo = mem_must_zero(sizeof(*blob->undo));
}

void
byte_string_end_undo(struct blob *blob, struct buf *log, bool reverts)
{
    struct undo_note note;

    while (reverts && log->used > 0) {
        memcpy(&note, log->data + log->used - sizeof(note), sizeof(note));
        log->used -= sizeof(note) + note.count;
        memcpy(blob->data + note.offset, log->data + log->used, note.count);
        blob->size = note.old_size;
    }
    blob->undo = NULL;
    buf_deinit(log);
    mem_free(log);
}

static void
patch(struct collection *collection, uint64_t rank, uint32_t offset,
      struct bytes bytes)
{
    size_t had = collection->blob != NULL ? collection->blob->size : 0;
    size_t size = max_u64(had, offset + bytes.size);
    struct blob *blob =
        log_undo(collection->blob, offset, bytes.size)
            ? collection->blob
            : reserve(collection, size, offset > had + PAGE_BYTES);

    (void)rank;
    if (blob == NULL) {
        collection->has_failed = true;
        return;
    }
    if (offset > had) mem_clear(blob->data + had, offset - had);
    if (bytes.size > 0) memcpy(blob->data + offset, bytes.data, bytes.size);
    mark_written(blob, offset, bytes.size);
    blob->size = size;
}

const struct type_ops byte_string_ops = {.patch = patch};
