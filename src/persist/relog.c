/*
 * The entry keeps its old place until the last piece is written. If the place
 * changes before that, the key was deleted or logged whole, and the snapshot is
 * abandoned.
 */
#include "persist/relog.h"

#include "base/memory.h"
#include "persist/journal.h"
#include "store/lookup.h"
#include "types/image.h"

bool
relog_defer(struct store *store, uint32_t slot, const struct object *object)
{
    struct bytes name = object_key(object);
    const struct collection *collection;
    struct relog *relog = journal_relog(store);

    if (!object_is_indirect(object)) return false;
    collection = object_indirect(object).collection;
    if (image_bytes(collection) <= JOURNAL_PIECE_BYTES) return false;
    if (relog->is_active) return true;
    *relog = (struct relog){.is_active = true,
                            .source = collection,
                            .old_place = object_place(object)};
    buf_must_add(&relog->name, name.data, name.size);
    relog->key = store_key(store, object_db(object), buf_bytes(&relog->name));
    object_indirect(object).collection->is_anchored = true;
    layout_share(&relog->snapshot, collection);
    ASSERT(relog->key.slot == slot);
    /* now, so that every later change set follows it in the log */
    if (journal_piece(store, &relog->key, &relog->pieces, &relog->snapshot,
                      bytes_of(NULL, 0), JOURNAL_IS_RELOGGED) == 0) {
        journal_end_relog(relog);
    }
    return true;
}

/* The entry, if it still descends from the snapshot. */
static struct object *
find_source(struct store *store, const struct relog *relog)
{
    struct found found = lookup_key(store, &relog->key);
    struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;

    return object != NULL && object_is_indirect(object) &&
                   object_indirect(object).collection == relog->source &&
                   object_place(object) == relog->old_place
               ? object
               : NULL;
}

/* Return the bytes written, or 0 if the log has no room now. */
static uint64_t
write_piece(struct store *store, struct relog *relog)
{
    struct object *object = find_source(store, relog);
    uint64_t position = relog->position, place = 0, size;
    enum image_progress progress = IMAGE_NO_MEMORY;
    struct buf piece = {0};

    if (object != NULL)
        progress = image_write(&relog->snapshot, &position, JOURNAL_PIECE_BYTES,
                               &piece);
    size = piece.used + relog->name.used + 64;
    if (!log_has_room(journal_log(store), size)) {
        buf_deinit(&piece);
        return 0;
    }
    relog->position = position;
    if (progress != IMAGE_NO_MEMORY) {
        place = journal_piece(store, &relog->key, &relog->pieces, NULL,
                              buf_bytes(&piece),
                              progress == IMAGE_DONE ? JOURNAL_IS_LAST : 0);
    }
    buf_deinit(&piece);
    if (place != 0 && progress == IMAGE_DONE && (object->flags & OBJECT_PLACED))
        memcpy(object_place_at(object), &place, sizeof(place));
    if (place == 0 || progress == IMAGE_DONE) journal_end_relog(relog);
    return size;
}

bool
relog_step(struct store *store, uint64_t bytes, uint64_t *written)
{
    uint64_t until = *written + bytes, size = 1;
    bool is_active = true;

    while (is_active && size > 0) {
        struct relog *relog;
        uint32_t slot;

        /* any slot's lock keeps the journal from being replaced */
        store_lock(store, 0);
        relog = journal_relog(store);
        is_active = relog != NULL && relog->is_active;
        slot = is_active ? relog->key.slot : 0;
        store_unlock(store, 0);
        if (!is_active || *written >= until) break;
        store_lock(store, slot);
        relog = journal_relog(store);
        if (relog != NULL && relog->is_active) size = write_piece(store, relog);
        store_unlock(store, slot);
        *written += size;
    }
    return !is_active;
}
