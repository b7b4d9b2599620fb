#include "storage/store/entry_copy.h"

#include "base/err.h"
#include "storage/object/codec.h"
#include "storage/store/collections/last_edit.h"
#include "storage/store/counts.h"
#include "storage/store/detached.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/key_use.h"
#include "storage/store/lookup.h"
#include "storage/store/removals.h"
#include "storage/types/type_ops.h"

enum { IMAGE_KEPT_BYTES = 8192 };

static struct collection *
collection_at_place(const struct found *found)
{
    const struct object *object =
        found->place.bucket != NULL ? place_object(found->place) : NULL;

    return object != NULL && object_is_indirect(object)
               ? object_indirect(object).collection
               : NULL;
}

/* A key's entry is at least as new as its removals, which saves a lookup. A
 * provisional write can arrive after them. */
static uint64_t
last_removal(struct store *store, const struct store_key *key,
             const struct found *found)
{
    if (found->place.bucket != NULL) {
        struct stamp newest = object_newest(place_object(found->place));

        if (!stamp_is_provisional(newest)) return newest.bits;
    }
    return store->watches.own != NULL
               ? removals_last(store->watches.own, key->slot, key->hash)
               : found->slot->removed.bits;
}

bool
entry_copy_make(struct entry_copy *copy, struct store *store,
                const struct store_key *key, enum copy_purpose purpose)
{
    struct found found = lookup_key(store, key);
    struct collection *collection = collection_at_place(&found);
    const struct object *object;

    entry_copy_drop(copy);
    detached_free_key(store, key);
    copy->removed = found.slot->removed;
    copy->last_removal = last_removal(store, key, &found);
    copy->edited_ms = 0;
    if (found.place.bucket == NULL) return true;
    object = place_object(found.place);
    if (object_is_collection(object))
        copy->edited_ms = last_edit_ms(store, key, object);
    if (copy->edited_ms == stamp_wall_ms(object->stamp)) copy->edited_ms = 0;
    if (buf_add(&copy->image, object, object_bytes(object)) != ERR_OK)
        return false;
    if (codec_is_used(object)) {
        copy->dictionaries = store->compression.dictionaries;
        dictionaries_refer(copy->dictionaries, codec_dictionary(object), 1);
    }
    if (collection == NULL) return true;
    layout_share(&copy->collection, collection);
    copy->is_indirect = true;
    if (purpose == COPY_TO_UNDO && collection->blob != NULL)
        copy->patches = byte_string_begin_undo(collection->blob);
    return true;
}

/* Move the snapshot to the heap, and point the image at it. The entry's present
 * block is reused, because compaction recognizes a collection by its address.
 */
static struct collection *
attach_collection(struct entry_copy *copy, struct collection *present)
{
    const struct object *image = (const void *)copy->image.data;
    struct object_indirect indirect = object_indirect(image);
    size_t offset = (size_t)(object_value(image).data - copy->image.data);

    if (copy->patches != NULL)
        byte_string_end_undo(copy->collection.blob, copy->patches, true);
    copy->patches = NULL;
    if (present == NULL) {
        present = layout_move_to_heap(&copy->collection);
    } else {
        layout_deinit(present);
        *present = copy->collection;
    }
    copy->is_indirect = false;
    indirect.collection = present;
    memcpy(copy->image.data + offset, &indirect, sizeof(indirect));
    return present;
}

static bool
put_image(struct entry_copy *copy, struct store *store, struct found *found,
          const struct store_key *key)
{
    const struct object *image = (const void *)copy->image.data;
    struct collection *present = collection_at_place(found), *attached = NULL;

    if (copy->is_indirect) attached = attach_collection(copy, present);
    if (entry_put_image(store, found, key, buf_bytes(&copy->image),
                        (image->flags & OBJECT_TOMBSTONE) != 0) == ERR_OK)
        return true;
    if (attached != present) layout_destroy(attached);
    return false;
}

void
entry_copy_put(struct entry_copy *copy, struct store *store,
               const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    /* Without memory the key is lost, as it is when a tombstone has none. */
    if ((copy->image.used == 0 || !put_image(copy, store, &found, key)) &&
        found.place.bucket != NULL)
        entry_drop(store, &found, place_object(found.place), key->hash, 0);
    if (copy->edited_ms != 0) last_edit_keep(store, key, copy->edited_ms);
    found.slot->removed = copy->removed;
    if (store->watches.own != NULL)
        removals_undo(store->watches.own, key->slot, key->hash,
                      copy->last_removal);
    entry_copy_drop(copy);
}

bool
entry_copy_set_aside(struct entry_copy *copy, struct store *store,
                     const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    if (!entry_copy_make(copy, store, key, COPY_TO_RESTORE)) return false;
    if (found.place.bucket != NULL) {
        copy->heat = (uint8_t)place_heat(found.place);
        copy->use = (uint8_t)key_use_code(found.table, found.place);
    }
    *counts_changes(store, key->slot) |= COUNTS_CHANGES_PAUSED;
    return true;
}

void
entry_copy_put_back(struct entry_copy *copy, struct store *store,
                    const struct store_key *key)
{
    struct found found;

    entry_copy_put(copy, store, key);
    found = lookup_key(store, key);
    if (found.place.bucket != NULL) {
        heat_restore(store, found.place, copy->heat);
        key_use_set_code(found.table, found.place, copy->use);
    }
    *counts_changes(store, key->slot) &= ~COUNTS_CHANGES_PAUSED;
}

static size_t
indirect_bytes(const struct entry_copy *copy)
{
    return copy->is_indirect
               ? object_indirect((const void *)copy->image.data).memory_bytes
               : 0;
}

size_t
entry_copy_bytes(const struct entry_copy *copy, const struct entry_copy *base)
{
    size_t own = indirect_bytes(copy), shared = indirect_bytes(base);

    return copy->image.used + (own > shared ? own - shared : 0);
}

void
entry_copy_drop(struct entry_copy *copy)
{
    if (copy->patches != NULL)
        byte_string_end_undo(copy->collection.blob, copy->patches, false);
    if (copy->is_indirect) layout_deinit(&copy->collection);
    if (UNLIKELY(copy->dictionaries != NULL))
        dictionaries_refer(copy->dictionaries,
                           codec_dictionary((const void *)copy->image.data),
                           -1);
    copy->dictionaries = NULL;
    if (UNLIKELY(copy->image.room > IMAGE_KEPT_BYTES)) buf_deinit(&copy->image);
    copy->patches = NULL;
    copy->is_indirect = false;
    copy->image.used = 0;
}

void
entry_copy_deinit(struct entry_copy *copy)
{
    entry_copy_drop(copy);
    buf_deinit(&copy->image);
}
