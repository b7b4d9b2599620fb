/*
 * The entry keeps its old place until the last piece is written. If the place
 * changes before that, the key was deleted or logged whole, and the snapshot is
 * abandoned. A cold collection may be loaded and changed while it is copied.
 */
#include "storage/persist/relog.h"

#include "storage/persist/journal.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"
#include "storage/types/image.h"

static void
begin(struct relog *relog, struct store *store, uint32_t slot,
      const struct object *object)
{
    struct bytes name = object_key(object);

    *relog = (struct relog){.is_active = true,
                            .version = object_version(object),
                            .old_place = object_place(object)};
    if (store->tier != NULL) relog->pieces.list = &relog->list;
    buf_must_add(&relog->name, name.data, name.size);
    relog->key =
        store_key_in(store, slot, object_db(object), buf_bytes(&relog->name));
}

static void
move_to(struct store *store, struct object *object, uint64_t place)
{
    int64_t bytes = object_external_bytes(object);

    tier_count_value(store->tier, object_place(object), -bytes);
    tier_count_value(store->tier, place, bytes);
    memcpy(object_place_at(object), &place, 8);
}

/* Copy the next of a cold collection's pieces. Return false if it is unreadable
 * or the log missed it. */
static bool
copy_piece(struct store *store, const struct store_key *key,
           struct object *object, struct bytes from, struct piece_log *to,
           uint8_t flags)
{
    struct buf data = {0};
    bool is_copied = cold_pieces_read(store, from, to->count, &data);

    if (to->count + 1 == cold_pieces_count(from)) flags |= JOURNAL_IS_LAST;
    if (is_copied) {
        is_copied =
            journal_piece(store, key, to, NULL, buf_bytes(&data), flags) != 0;
    } else if (object_is_cold_collection(object)) {
        cold_note_damage(store, object);
    } else {
        layout_drop_logged(object_indirect(object).collection);
    }
    buf_deinit(&data);
    return is_copied;
}

uint64_t
relog_cold(struct store *store, const struct store_key *key,
           struct object *object)
{
    struct bytes from = cold_pieces(object);
    struct buf list = {0};
    struct piece_log to = {.list = &list};
    bool is_copied = true;

    while (is_copied && to.count < cold_pieces_count(from))
        is_copied = copy_piece(store, key, object, from, &to, 0);
    if (is_copied) {
        cold_move(object, buf_bytes(&list));
        move_to(store, object, to.first_place);
    }
    buf_deinit(&list);
    return is_copied ? LOG_FRAME_BYTES + object_external_bytes(object) : 0;
}

static bool
is_readable(struct store *store, struct bytes pieces)
{
    struct buf data = {0};
    size_t read = 0;

    while (cold_pieces_read(store, pieces, read, &data)) {
        data.used = 0;
        read++;
    }
    buf_deinit(&data);
    return read == cold_pieces_count(pieces);
}

/* One that is still unreadable is left to relog_cold(), whose caller reports
 * the failure. After a passing error it is copied in steps like any other. */
static bool
defer_cold(struct store *store, struct relog *relog, uint32_t slot,
           struct object *object)
{
    struct bytes pieces = cold_pieces(object);

    if (!journal_is_long_copy(object)) return false;
    if (relog->is_active) return true;
    if (cold_head(object).is_damaged && !is_readable(store, pieces))
        return false;
    begin(relog, store, slot, object);
    layout_init(&relog->snapshot, &store->pool, object_stored_type(object));
    buf_must_add(&relog->cold, pieces.data, pieces.size);
    if (!copy_piece(store, &relog->key, object, pieces, &relog->pieces,
                    JOURNAL_IS_RELOGGED))
        journal_end_relog(relog);
    return true;
}

bool
relog_defer(struct store *store, uint32_t slot, struct object *object)
{
    const struct collection *collection;
    struct relog *relog = journal_relog(store);

    if (object_is_cold_collection(object))
        return defer_cold(store, relog, slot, object);
    if (!object_is_indirect(object)) return false;
    collection = object_indirect(object).collection;
    if (image_bytes(collection) <= JOURNAL_PIECE_BYTES) return false;
    if (relog->is_active) return true;
    begin(relog, store, slot, object);
    atomic_store(&store->pool.anchored, collection);
    layout_share(&relog->snapshot, collection);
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

    if (object == NULL || object_place(object) != relog->old_place) return NULL;
    if (cold_has_changes(object)) return NULL;
    if (relog->cold.used > 0) {
        return object_is_indirect(object) || object_is_cold_collection(object)
                   ? object
                   : NULL;
    }
    return object_is_indirect(object) && object_indirect(object).collection ==
                                             atomic_load(&store->pool.anchored)
               ? object
               : NULL;
}

/* The last piece has been written. The old ones may go with their segment. */
static void
adopt_pieces(struct store *store, const struct relog *relog,
             struct object *object)
{
    /* An unfenced write may change a map and keep its stamp. */
    bool is_current = object_version(object) == relog->version;

    if (object->flags & OBJECT_PLACED)
        move_to(store, object, relog->pieces.first_place);
    if (object_is_cold_collection(object)) {
        cold_move(object, buf_bytes(&relog->list));
    } else {
        cold_note_image(object_indirect(object).collection,
                        is_current ? buf_bytes(&relog->list)
                                   : bytes_of(NULL, 0));
    }
}

/* Like write_piece(), for a collection that was cold at the start. */
static uint64_t
write_cold_piece(struct store *store, struct relog *relog)
{
    struct object *object = find_source(store, relog);
    struct bytes from = buf_bytes(&relog->cold);
    uint64_t size =
        cold_pieces_at(from, relog->pieces.count).bytes + relog->name.used + 64;

    if (!log_has_room(journal_log(store), size)) return 0;
    if (object == NULL ||
        !copy_piece(store, &relog->key, object, from, &relog->pieces, 0)) {
        journal_end_relog(relog);
    } else if (relog->pieces.count == cold_pieces_count(from)) {
        adopt_pieces(store, relog, object);
        journal_end_relog(relog);
    }
    return size;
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
    if (place != 0 && progress == IMAGE_DONE)
        adopt_pieces(store, relog, object);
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
        if (relog != NULL && relog->is_active) {
            size = relog->cold.used > 0 ? write_cold_piece(store, relog)
                                        : write_piece(store, relog);
        }
        store_unlock(store, slot);
        *written += size;
    }
    return !is_active;
}
