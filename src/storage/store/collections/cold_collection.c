/*
 * Each piece has its own checksum in the list, so the frames around the pieces
 * are never parsed, and a copy of a piece is valid wherever it lies.
 */
#include "storage/store/collections/cold_collection.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/object/checksum.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"
#include "storage/store/tier.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

#include <stddef.h>
#include <string.h>

static_assert(offsetof(struct cold_head, type) == OBJECT_COLD_TYPE_AT &&
                  offsetof(struct cold_head, header) +
                          sizeof(struct cold_piece) >
                      OBJECT_STUB_BYTES,
              "object.h recognizes a cold collection");

/* ---- lists of pieces ---- */

void
cold_pieces_add(struct buf *pieces, uint64_t place, struct bytes data)
{
    const struct cold_piece piece = {.place = place,
                                     .bytes = data.size & INT32_MAX,
                                     .check = checksum_of(data)};

    if (data.size > 0) buf_must_add(pieces, &piece, sizeof(piece));
}

struct cold_piece
cold_pieces_at(struct bytes pieces, size_t index)
{
    struct cold_piece piece;

    memcpy(&piece, pieces.data + index * sizeof(piece), sizeof(piece));
    return piece;
}

static bool
is_piece(struct cold_piece piece, struct bytes data)
{
    return data.size == piece.bytes && checksum_of(data) == piece.check;
}

bool
cold_pieces_read(struct store *store, struct bytes pieces, size_t index,
                 struct buf *out)
{
    struct cold_piece piece;
    size_t size;

    if (index >= cold_pieces_count(pieces)) return false;
    piece = cold_pieces_at(pieces, index);
    if (buf_reserve(out, piece.bytes) != ERR_OK) return false;
    size = store->tier->read(store, piece.place, out->data + out->used,
                             piece.bytes);
    if (!is_piece(piece, bytes_of(out->data + out->used, size))) return false;
    out->used += size;
    return true;
}

/* Return true if two lists describe the same bytes, wherever those lie. */
static bool
is_same_image(struct bytes one, struct bytes other)
{
    size_t i;

    if (one.size != other.size) return false;
    for (i = 0; i < cold_pieces_count(one); i++) {
        if (cold_pieces_at(one, i).check != cold_pieces_at(other, i).check)
            return false;
    }
    return true;
}

/* ---- leaving memory ---- */

bool
cold_is_possible(const struct collection *collection)
{
    return collection->type != TYPE_BYTES && collection->elements.count > 0 &&
           !field_expiry_is_used(collection);
}

void
cold_note_image(struct collection *collection, struct bytes pieces)
{
    layout_drop_logged(collection);
    if (pieces.size == 0 || !cold_is_possible(collection)) return;
    collection->logged = mem_try(sizeof(*collection->logged) + pieces.size);
    if (collection->logged == NULL) return; /* it will be logged again */
    collection->logged->size = pieces.size;
    memcpy(collection->logged->pieces, pieces.data, pieces.size);
}

/* Each change set costs a read. A small image is cheaper to write again, and a
 * large one must be copied without loading it. */
static bool
has_space_for_change(struct bytes pieces, size_t size)
{
    enum { CHANGES_MAX = 16, BYTES_EACH = 8 * 1024, BYTES_MAX = 1024 * 1024 };
    uint64_t image = 0, changed = size, count = 1;

    for (size_t i = 0; i < cold_pieces_count(pieces) && image <= BYTES_MAX;
         i++) {
        struct cold_piece piece = cold_pieces_at(pieces, i);

        *(piece.is_change ? &changed : &image) += piece.bytes;
        count += piece.is_change;
    }
    return count <= min_u64(CHANGES_MAX, image / BYTES_EACH) &&
           changed <= image / 4 && image <= BYTES_MAX;
}

void
cold_note_change(struct collection *collection, uint64_t place,
                 struct bytes change_set)
{
    const struct logged_image *logged = collection->logged;
    struct wire_reader reader = wire_reader(change_set);
    struct change_set set;
    struct buf pieces = {0};

    if (LIKELY(logged == NULL)) return;
    /* The other modes depend on the time at which they apply. */
    if (place != 0 && change_set_read(&reader, &set) && wire_is_done(&reader) &&
        set.mode == CHANGE_FENCED &&
        has_space_for_change(bytes_of(logged->pieces, logged->size),
                             change_set.size)) {
        const struct cold_piece piece = {.place = place,
                                         .bytes = change_set.size & INT32_MAX,
                                         .is_change = true,
                                         .check = checksum_of(change_set)};

        buf_must_add(&pieces, logged->pieces, logged->size);
        buf_must_add(&pieces, &piece, sizeof(piece));
    }
    cold_note_image(collection, buf_bytes(&pieces));
    buf_deinit(&pieces);
}

static size_t
head_bytes(uint8_t header_bytes)
{
    return offsetof(struct cold_head, header) + header_bytes;
}

static struct cold_head
head_of(const struct collection *collection, struct bytes pieces)
{
    struct cold_head head = {.type = collection->type,
                             .is_large = collection_entry_is_large(collection),
                             .overlay_version = overlay_version(collection)};
    struct buf header = {0};
    uint64_t bytes = 0;
    size_t i;

    for (i = 0; i < cold_pieces_count(pieces); i++)
        bytes += cold_pieces_at(pieces, i).bytes;
    head.bytes = (uint32_t)min_u64(bytes, UINT32_MAX);
    image_write_header(collection, &header);
    ASSERT(header.used <= sizeof(head.header));
    memcpy(head.header, header.data, header.used);
    head.header_bytes = (uint8_t)header.used;
    buf_deinit(&header);
    return head;
}

bool
cold_leave(struct store *store, struct found *found)
{
    const struct object *object = place_object(found->place);
    const struct collection *collection = object_indirect(object).collection;
    struct buf value = {0};
    struct cold_head head;
    struct bytes pieces;
    bool has_left;

    if (collection->logged == NULL || object_place(object) == 0 ||
        !cold_is_possible(collection))
        return false;
    pieces = bytes_of(collection->logged->pieces, collection->logged->size);
    head = head_of(collection, pieces);
    has_left =
        buf_add(&value, &head, head_bytes(head.header_bytes)) == ERR_OK &&
        buf_add(&value, pieces.data, pieces.size) == ERR_OK &&
        entry_convert(store, found, FORM_EXTERNAL, buf_bytes(&value)) != NULL;
    buf_deinit(&value);
    return has_left;
}

/* ---- cold objects ---- */

struct cold_head
cold_head(const struct object *object)
{
    struct bytes value = object_value(object);
    struct cold_head head = {0};

    memcpy(&head, value.data, min_u64(sizeof(head), value.size));
    return head;
}

struct bytes
cold_header(const struct object *object)
{
    return bytes_of(object_value(object).data +
                        offsetof(struct cold_head, header),
                    cold_head(object).header_bytes);
}

struct bytes
cold_pieces(const struct object *object)
{
    return layout_after(object_value(object),
                        head_bytes(cold_head(object).header_bytes));
}

bool
cold_has_changes(const struct object *object)
{
    return object_is_cold_collection(object) &&
           (cold_head(object).lacks_floor ||
            cold_pieces_at(cold_pieces(object),
                           cold_pieces_count(cold_pieces(object)) - 1)
                .is_change);
}

struct summary
cold_summary(struct store *store, const struct object *object)
{
    struct wire_reader reader = wire_reader(cold_header(object));
    struct summary summary = {0};
    struct collection empty;

    (void)image_read_header(&reader, &store->pool, &empty, &summary);
    layout_deinit(&empty);
    return summary;
}

struct stamp
cold_unmarked(const struct object *object)
{
    return image_header_unmarked(cold_header(object), object->stamp);
}

static char *
value_of(struct object *object)
{
    return (char *)object + (object_value(object).data - (char *)object);
}

void
cold_move(struct object *object, struct bytes pieces)
{
    ASSERT(pieces.size == cold_pieces(object).size);
    memcpy(value_of(object) + head_bytes(cold_head(object).header_bytes),
           pieces.data, pieces.size);
    value_of(object)[offsetof(struct cold_head, is_damaged)] = false;
}

void
cold_note_damage(struct store *store, struct object *object)
{
    value_of(object)[offsetof(struct cold_head, is_damaged)] = true;
    store_note_unreadable(
        store, store_key(store, object_db(object), object_key(object)));
}

static struct object *
cold_object(const struct found *found)
{
    return found->place.bucket != NULL &&
                   object_is_cold_collection(place_object(found->place))
               ? place_object(found->place)
               : NULL;
}

/* ---- returning to memory ---- */

void
cold_load_begin(struct cold_load *load, struct store *store,
                const struct object *object)
{
    struct bytes pieces = cold_pieces(object);

    *load =
        (struct cold_load){.store = store, .bytes = cold_head(object).bytes};
    atomic_fetch_add(&store->loading_bytes, load->bytes);
    buf_must_add(&load->pieces, pieces.data, pieces.size);
    layout_init(&load->collection, &store->pool, object_stored_type(object));
    load->stamp = object->stamp;
}

bool
cold_load_next(const struct cold_load *load, struct cold_piece *piece)
{
    struct bytes pieces = buf_bytes(&load->pieces);

    if (load->has_failed || load->done == cold_pieces_count(pieces))
        return false;
    *piece = cold_pieces_at(pieces, load->done);
    return true;
}

static void
decode(struct cold_load *load, struct store *store, struct bytes data)
{
    struct wire_reader reader = wire_reader(data);
    struct change_set set;

    if (cold_pieces_at(buf_bytes(&load->pieces), load->done).is_change) {
        load->has_failed =
            !change_set_read(&reader, &set) ||
            !change_set_fits(&set, &load->collection) ||
            !change_set_apply(&set, &load->collection, STAMP_NEVER);
        load->summary = overlay_summary(&load->collection);
        load->done++;
        return;
    }
    load->has_failed =
        (load->done == 0 &&
         !image_read_header(&reader, &store->pool, &load->collection,
                            &load->summary)) ||
        !change_set_run(&load->collection, wire_rest(&reader));
    load->done++;
}

void
cold_load_add(struct cold_load *load, struct store *store, struct bytes data)
{
    load->has_failed =
        !is_piece(cold_pieces_at(buf_bytes(&load->pieces), load->done), data);
    if (!load->has_failed) decode(load, store, data);
}

/* A map that the floor changes is logged again. */
static bool
put_loaded(struct store *store, struct found *found,
           struct collection *collection)
{
    const struct object *object = place_object(found->place);
    const struct store_key key =
        lookup_key_of(store, slot_index(store, found->slot), object);

    if (cold_head(object).lacks_floor &&
        overlay_clear(collection, slot_floor(store, key.slot, key.db))) {
        found->tag = hash_tag(key.hash, found->table->depth);
        return !collection->has_failed &&
               collection_entry_put(store, found, &key, collection,
                                    PLACE_INDIRECTLY, 0);
    }
    cold_note_image(collection, cold_pieces(object));
    return collection_entry_restore(store, found, collection);
}

bool
cold_load_finish(struct cold_load *load, struct store *store,
                 struct found *found)
{
    struct bytes pieces = buf_bytes(&load->pieces);
    struct object *object = cold_object(found);

    if (object == NULL || object->stamp.bits != load->stamp.bits ||
        !is_same_image(pieces, cold_pieces(object)))
        return true;
    if (load->collection.has_failed) return false;
    if (load->has_failed || load->collection.stamp.bits != load->stamp.bits ||
        !image_is_complete(&load->collection, &load->summary)) {
        if (!bytes_equal(pieces, cold_pieces(object)))
            return true; /* compaction has moved them */
        cold_note_damage(store, object);
        return false;
    }
    if (!put_loaded(store, found, &load->collection)) return false;
    atomic_fetch_add_explicit(&store->fetched, 1, memory_order_relaxed);
    return true;
}

void
cold_load_deinit(struct cold_load *load)
{
    layout_deinit(&load->collection);
    atomic_fetch_sub(&load->store->loading_bytes, load->bytes);
    buf_deinit(&load->pieces);
}

struct object *
cold_fetch(struct store *store, struct found *found)
{
    struct cold_piece piece;
    struct cold_load load;
    struct buf data = {0};

    cold_load_begin(&load, store, place_object(found->place));
    while (cold_load_next(&load, &piece)) {
        data.used = 0;
        load.has_failed =
            !cold_pieces_read(store, buf_bytes(&load.pieces), load.done, &data);
        if (!load.has_failed) decode(&load, store, buf_bytes(&data));
    }
    (void)cold_load_finish(&load, store, found);
    cold_load_deinit(&load);
    buf_deinit(&data);
    return cold_object(found) == NULL ? place_object(found->place) : NULL;
}

bool
cold_is_cut_by(struct store *store, const struct object *object,
               struct stamp floor)
{
    struct summary summary;

    if (!object_is_cold_collection(object) ||
        floor.bits >= object->stamp.bits ||
        floor.bits <= cold_unmarked(object).bits)
        return false;
    summary = cold_summary(store, object);
    return floor.bits > max_u64(summary.horizon.bits, summary.floor.bits);
}

/* Recovery loads nothing. It could not log the result, so that would stay in
 * memory, and the log has the new image right after the floor. */
void
cold_apply_floor(struct store *store, struct found *found)
{
    value_of(place_object(
        found->place))[offsetof(struct cold_head, lacks_floor)] = true;
    if (!store->is_filling && cold_fetch(store, found) != NULL)
        (void)cold_leave(store, found);
}
