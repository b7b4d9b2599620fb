/*
 * Nothing marks a collection that a writer abandoned, so the list is bounded by
 * what can be in progress at once: one relogged collection and a few that are
 * being fetched. The oldest is dropped. Preloads last longer, and stay until
 * their last piece or a piece of a later process run.
 */
#include "storage/persist/collection_recovery.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/persist/journal_format.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/pinning.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

enum { ASSEMBLIES_MAX = 16, CHANGES_BYTES_MAX = 1024 * 1024 * 1024 };

struct assembly {
    struct assembly *next; /* the most recently extended comes first */
    uint64_t id, hash, place;
    uint32_t count; /* of pieces so far */
    bool is_relogged, is_preloaded;
    struct collection collection;
    struct summary summary;
    struct buf pieces;  /* store/collections/cold_collection.h */
    bool lacks_places;  /* so that list is of no use */
    struct buf changes; /* logged between the pieces of a relogged collection */
};

static void
free_assembly(struct assembly *assembly)
{
    layout_deinit(&assembly->collection);
    buf_deinit(&assembly->changes);
    buf_deinit(&assembly->pieces);
    mem_free(assembly);
}

static struct assembly *
unlink_assembly(struct assembly **link)
{
    struct assembly *assembly = *link;

    *link = assembly->next;
    return assembly;
}

void
collection_recovery_end(struct assembly **list)
{
    while (*list != NULL)
        free_assembly(unlink_assembly(list));
}

/* Each run starts a new segment, and counts its ids from that place. */
static bool
is_of_earlier_run(const struct assembly *assembly, uint64_t id)
{
    return assembly->place != 0 && assembly->place >> 32 < id >> 32;
}

static struct assembly *
begin(struct assembly **list, const struct store_key *key,
      const struct journal_collection *piece, bool is_relogged)
{
    struct assembly *assembly = mem_must_zero(sizeof(*assembly));
    uint32_t count = 1;

    while (*list != NULL) {
        if ((*list)->is_preloaded && !is_of_earlier_run(*list, piece->id)) {
            list = &(*list)->next;
        } else if ((*list)->is_preloaded ||
                   (is_relogged && (*list)->is_relogged) ||
                   count == ASSEMBLIES_MAX) {
            free_assembly(unlink_assembly(list));
        } else {
            list = &(*list)->next;
            count++;
        }
    }
    assembly->id = piece->id;
    assembly->hash = key->hash;
    assembly->is_relogged = is_relogged;
    return assembly;
}

static struct assembly *
take(struct assembly **list, const struct store_key *key,
     const struct journal_collection *piece)
{
    for (; *list != NULL; list = &(*list)->next) {
        if ((*list)->id == piece->id && (*list)->hash == key->hash &&
            (*list)->count == piece->number) {
            return unlink_assembly(list);
        }
    }
    return NULL;
}

static void
apply_each(struct store *store, const struct store_key *key,
           struct bytes changes, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_set set;

    while (change_set_read(&reader, &set))
        (void)collection_changes_apply(store, key, set.whole, wall_ms);
}

static int
install(struct store *store, const struct store_key *key,
        struct assembly *assembly, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);

    if (!image_is_complete(&assembly->collection, &assembly->summary))
        return ERR_SYNTAX;
    store_learn(store, key->slot, assembly->collection.stamp);
    if (!assembly->lacks_places)
        cold_note_image(&assembly->collection, buf_bytes(&assembly->pieces));
    if (!collection_entry_put(store, &found, key, &assembly->collection,
                              PLACE_INDIRECTLY, assembly->place)) {
        return ERR_MEMORY;
    }
    apply_each(store, key, buf_bytes(&assembly->changes), wall_ms);
    return ERR_OK;
}

/* Give a preload's elements the header in its last piece. */
static bool
replace_header(struct assembly *assembly, struct wire_reader *reader)
{
    struct collection elements = assembly->collection;
    bool is_fine =
        image_read_header(reader, elements.pool, &assembly->collection,
                          &assembly->summary) &&
        assembly->collection.type == elements.type;

    elements.expire_ms = assembly->collection.expire_ms;
    if (is_fine) collection_copy(&assembly->collection, &elements);
    layout_deinit(&elements);
    return is_fine;
}

/* The value that a preload has replaced may be later in the log than its start.
 */
static void
drop_replaced(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);

    if (found.place.bucket != NULL)
        entry_drop(store, &found, place_object(found.place), key->hash,
                   wall_ms);
}

static bool
read_frame(struct store *store, const struct log_frame *frame,
           struct journal_collection *out, struct store_key *key)
{
    if (!journal_collection_read(frame, out)) return false;
    *key = store_key(store, out->db, out->key);
    return store_key_as_logged(store, key, frame->slot);
}

int
collection_recovery_piece(struct store *store, struct assembly **list,
                          const struct log_frame *frame, uint64_t place,
                          uint64_t payload_place, int64_t wall_ms)
{
    struct journal_collection piece;
    struct assembly *assembly;
    struct wire_reader reader;
    struct store_key key;
    int err = ERR_OK;

    if (!read_frame(store, frame, &piece, &key)) return ERR_SYNTAX;
    reader = wire_reader(piece.data);
    if (piece.number > 0) {
        assembly = take(list, &key, &piece);
        if (assembly == NULL) { /* its start was compacted away */
            if (frame->flags == (JOURNAL_IS_PRELOADED | JOURNAL_IS_LAST) &&
                piece.data.size > 0)
                drop_replaced(store, &key, wall_ms);
            return ERR_OK;
        }
        if (assembly->is_preloaded && (frame->flags & JOURNAL_IS_LAST) &&
            !replace_header(assembly, &reader)) {
            free_assembly(assembly);
            return piece.data.size == 0 ? ERR_OK : ERR_SYNTAX;
        }
    } else {
        assembly =
            begin(list, &key, &piece, frame->flags & JOURNAL_IS_RELOGGED);
        assembly->place = place;
        assembly->is_preloaded = frame->flags & JOURNAL_IS_PRELOADED;
        if (!image_read_header(&reader, &store->pool, &assembly->collection,
                               &assembly->summary)) {
            err = ERR_SYNTAX;
        }
    }
    assembly->lacks_places |=
        store->tier == NULL || payload_place == 0 || assembly->is_preloaded;
    if (!assembly->lacks_places && piece.data.size > 0) {
        cold_pieces_add(&assembly->pieces,
                        payload_place +
                            (uint64_t)(piece.data.data - frame->payload.data),
                        piece.data);
    }
    if (err == ERR_OK &&
        !change_set_run(&assembly->collection, wire_rest(&reader)))
        err = assembly->collection.has_failed ? ERR_MEMORY : ERR_SYNTAX;
    if (err == ERR_OK && !(frame->flags & JOURNAL_IS_LAST)) {
        assembly->count++;
        assembly->next = *list;
        *list = assembly;
        return ERR_OK;
    }
    if (err == ERR_OK) err = install(store, &key, assembly, wall_ms);
    free_assembly(assembly);
    return err;
}

/* Return the key's indirect collection, if it has this stamp. */
static struct collection *
load_version(struct store *store, const struct store_key *key,
             struct stamp stamp)
{
    struct found found = lookup_key(store, key);
    const struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;

    if (object == NULL || object->stamp.bits != stamp.bits) return NULL;
    if (object_is_cold_collection(object)) object = cold_fetch(store, &found);
    return object != NULL && object_is_indirect(object)
               ? object_indirect(object).collection
               : NULL;
}

/* Recovery cannot write, so the collection needs its pieces to leave memory. */
static int
apply_logged(struct store *store, const struct store_key *key,
             const struct change_set *set, uint64_t place, int64_t wall_ms)
{
    struct collection *collection =
        store->tier != NULL ? load_version(store, key, set->base) : NULL;
    enum store_outcome outcome;
    struct buf pieces = {0};

    if (collection != NULL && collection->logged != NULL)
        buf_must_add(&pieces, collection->logged->pieces,
                     collection->logged->size);
    outcome = collection_changes_apply(store, key, set->whole, wall_ms);
    if (outcome == STORE_STORED && pieces.used > 0 &&
        load_version(store, key, set->stamp) == collection) {
        cold_note_image(collection, buf_bytes(&pieces));
        cold_note_change(collection, place, set->whole);
    }
    buf_deinit(&pieces);
    return outcome == STORE_FULL ? ERR_MEMORY : ERR_OK;
}

int
collection_recovery_change(struct store *store, struct assembly **list,
                           const struct log_frame *frame,
                           uint64_t payload_place, int64_t wall_ms)
{
    struct journal_collection change;
    struct wire_reader reader;
    struct change_set set;
    struct store_key key;

    if (!read_frame(store, frame, &change, &key)) return ERR_SYNTAX;
    reader = wire_reader(change.data);
    if (!change_set_read(&reader, &set) || !wire_is_done(&reader))
        return ERR_SYNTAX;
    for (; *list != NULL; list = &(*list)->next) {
        struct buf *changes = &(*list)->changes;

        if (!(*list)->is_relogged || (*list)->hash != key.hash) continue;
        if (changes->used < CHANGES_BYTES_MAX &&
            buf_add(changes, change.data.data, change.data.size) != ERR_OK) {
            return ERR_MEMORY;
        }
    }
    if (payload_place != 0)
        payload_place += frame->payload.size - change.data.size;
    return apply_logged(store, &key, &set, payload_place, wall_ms);
}
