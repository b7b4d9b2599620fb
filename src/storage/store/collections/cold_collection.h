/*
 * cold_collection.h - indirect collections that are only in the commit log.
 *
 * The log holds a collection's image (types/image.h) in pieces. While that
 * image and a few change sets are current, the collection keeps a list of them,
 * and can leave memory without a write. Its object then holds a cold_head and
 * that list.
 *
 * A function that takes an object or an entry requires the slot's lock.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLD_COLLECTION_H
#define STORAGE_STORE_COLLECTIONS_COLD_COLLECTION_H

#include "storage/object/cold_head.h"
#include "storage/store/store.h"
#include "storage/types/overlay.h"

struct found;

struct cold_piece {
    uint64_t place; /* of the image's bytes, not of their frame */
    uint32_t bytes : 31;
    uint32_t is_change : 1; /* a change set; they follow the image */
    uint32_t check;
};

/* ---- lists of pieces ---- */

void cold_pieces_add(struct buf *pieces, uint64_t place, struct bytes data);
static inline size_t
cold_pieces_count(struct bytes pieces)
{
    return pieces.size / sizeof(struct cold_piece);
}
struct cold_piece cold_pieces_at(struct bytes pieces, size_t index);
/* Append a piece to `out`, waiting for the disk. Return false, and append
 * nothing, if it does not exist, is damaged or memory runs out. */
bool cold_pieces_read(struct store *store, struct bytes pieces, size_t index,
                      struct buf *out);

/* ---- leaving memory ---- */

/* Return false for strings, emptied maps, and hashes with fields that expire.
 */
bool cold_is_possible(const struct collection *collection);
/* The collection's present image is in these pieces; none: it is unknown. */
void cold_note_image(struct collection *collection, struct bytes pieces);
/* The collection has taken a change set, which is at `place`. Add it to the
 * pieces, or forget those if `place` is 0 or they would take too long to read.
 */
void cold_note_change(struct collection *collection, uint64_t place,
                      struct bytes change_set);
/* Free the entry's collection. Return false if the log lacks its present image,
 * or memory runs out. */
bool cold_leave(struct store *store, struct found *found);

/* ---- cold objects ---- */

struct cold_head cold_head(const struct object *object);
/* Return true for a cold collection whose image is outdated by change sets or
 * a floor. Accepts any object. */
bool cold_has_changes(const struct object *object);
struct bytes cold_header(const struct object *object);
struct bytes cold_pieces(const struct object *object);
struct summary cold_summary(struct store *store, const struct object *object);
/* Return the stamp of the last write that left no shields. */
struct stamp cold_unmarked(const struct object *object);
/* The pieces have been copied to new places. */
void cold_move(struct object *object, struct bytes pieces);
void cold_note_damage(struct store *store, struct object *object);

/* ---- returning to memory ---- */

/* A collection that is being rebuilt. Only begin and finish need a lock. */
struct cold_load {
    struct store *store;
    uint32_t bytes;     /* of all pieces */
    struct stamp stamp; /* of the object */
    struct buf pieces;
    size_t done; /* pieces */
    bool has_failed;
    struct collection collection;
    struct summary summary;
};

void cold_load_begin(struct cold_load *load, struct store *store,
                     const struct object *object);
/* Return false if there is nothing more to read. */
bool cold_load_next(const struct cold_load *load, struct cold_piece *piece);
/* Check and decode what was read for that piece. */
void cold_load_add(struct cold_load *load, struct store *store,
                   struct bytes data);
/* Put the collection in place. Return false if the entry's own pieces are
 * damaged or memory runs out; do nothing if the entry has changed meanwhile. */
bool cold_load_finish(struct cold_load *load, struct store *store,
                      struct found *found);
void cold_load_deinit(struct cold_load *load);

/* Load the entry's collection, waiting for the disk. Return NULL on failure. */
struct object *cold_fetch(struct store *store, struct found *found);
/* Return true for a cold map that this floor, which is below its stamp, would
 * change; see overlay_clear(). Accepts any object. */
bool cold_is_cut_by(struct store *store, const struct object *object,
                    struct stamp floor);
/* Apply the slot's floor to such a map, and leave it on disk. If it cannot be
 * loaded now, its next load applies the floor, and may find it empty. */
void cold_apply_floor(struct store *store, struct found *found);

#endif
