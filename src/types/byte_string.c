/*
 * Large strings that are edited in place. The bytes stay contiguous, so string
 * commands read them like any other value. A write that meets a snapshot copies
 * them once.
 */
#include "base/memory.h"
#include "types/type_ops.h"

/* Make the blob private, with capacity for `size` bytes. */
static struct blob *
reserve(struct collection *collection, size_t size)
{
    struct blob *old = collection->blob, *blob;
    bool is_private = old != NULL && tree_node_is_private(&old->node);
    size_t room = mem_good_size(sizeof(*blob) + size);

    if (is_private && sizeof(*blob) + size <= old->room) return old;
    blob = pool_resize(collection->pool, is_private ? old : NULL,
                       is_private ? old->room : 0, room);
    if (blob == NULL) return NULL;
    if (!is_private) {
        atomic_init(&blob->node.refs, 1);
        blob->size = old != NULL ? old->size : 0;
        if (old != NULL) memcpy(blob->data, old->data, old->size);
        layout_drop_blob(collection);
    }
    blob->room = room;
    collection->blob = blob;
    return blob;
}

static void
patch(struct collection *collection, uint64_t rank, uint32_t offset,
      struct bytes bytes)
{
    size_t had = collection->blob != NULL ? collection->blob->size : 0;
    size_t size = max_u64(had, offset + bytes.size);
    struct blob *blob = reserve(collection, size);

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
