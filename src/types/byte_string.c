/*
 * Large strings that are edited in place. The bytes stay contiguous, so string
 * commands read them like any other value. A write that meets a snapshot copies
 * them once, unless the snapshot is only for undo.
 */
#include "base/err.h"
#include "base/memory.h"
#include "types/type_ops.h"

/* Make the blob private, with capacity for `size` bytes. */
static struct blob *
reserve(struct collection *collection, size_t size)
{
    struct blob *old = collection->blob, *blob;
    bool is_private = old != NULL && tree_node_is_private(&old->node);
    size_t room = pool_good_size(collection->pool, sizeof(*blob) + size);
    size_t old_room = old != NULL && is_private ? old->room : 0;

    if (sizeof(*blob) + size <= old_room) return old;
    blob =
        pool_resize(collection->pool, is_private ? old : NULL, old_room, room);
    if (blob == NULL) return NULL;
    if (!is_private) {
        atomic_init(&blob->node.refs, 1);
        blob->undo = NULL;
        blob->size = old != NULL ? old->size : 0;
        if (old != NULL) memcpy(blob->data, old->data, old->size);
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
    struct blob *blob = log_undo(collection->blob, offset, bytes.size)
                            ? collection->blob
                            : reserve(collection, size);

    (void)rank;
    if (blob == NULL) {
        collection->has_failed = true;
        return;
    }
    if (offset > had) memset(blob->data + had, 0, offset - had);
    if (bytes.size > 0) memcpy(blob->data + offset, bytes.data, bytes.size);
    blob->size = size;
}

const struct type_ops byte_string_ops = {.patch = patch};
