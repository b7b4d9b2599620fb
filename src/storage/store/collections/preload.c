/*
 * The list has its own lock, which is taken after slot locks. A preload keeps a
 * reference to its root, which is therefore never changed in place. So a
 * collection with the same root has the same elements.
 */
#include "storage/store/collections/preload.h"

#include "base/memory.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

enum {
    STARTED_MAX = 32,
    PRELOADS_MAX = 256,
    /* A primary stops using a preload well before its followers drop it. */
    READY_TICKS = 100,
    KEPT_TICKS = 200,
};

/* ---- pieces ---- */

void
preload_write_piece(struct buf *out, const struct preload_piece *piece)
{
    wire_put_u8(out, piece->kind);
    wire_put_u64(out, piece->id);
    wire_put_u8(out, piece->db);
    wire_put_bytes(out, piece->target);
    wire_put_u16(out, (uint16_t)piece->source_slot);
    wire_put_u64(out, piece->source_hash);
    wire_put_u8(out, piece->type);
    wire_put_varint(out, piece->rank);
    wire_put_varint(out, piece->count);
    wire_put_raw(out, piece->operations);
}

bool
preload_read_piece(struct bytes bytes, struct preload_piece *piece)
{
    struct wire_reader reader = wire_reader(bytes);

    piece->kind = wire_u8(&reader);
    piece->id = wire_u64(&reader);
    piece->db = wire_u8(&reader);
    piece->target = wire_bytes(&reader);
    piece->source_slot = wire_u16(&reader);
    piece->source_hash = wire_u64(&reader);
    piece->type = wire_u8(&reader);
    piece->rank = wire_varint(&reader);
    piece->count = wire_varint(&reader);
    piece->operations = wire_rest(&reader);
    return !reader.is_bad && piece->kind <= PRELOAD_DROP && piece->id != 0 &&
           (piece->kind != PRELOAD_ELEMENTS ||
            (piece->type >= TYPE_HASH && piece->type <= TYPE_BLOOM &&
             piece->type != TYPE_BYTES && piece->count > 0));
}

bool
preload_write_elements(const struct collection *collection, uint64_t *rank,
                       struct buf *out)
{
    struct collection unmarked = *collection;

    unmarked.overlay = NULL;
    return image_write(&unmarked, rank, PRELOAD_PIECE_BYTES, out) !=
           IMAGE_NO_MEMORY;
}

/* ---- the list ---- */

/* Return the link to it, or the end of the list. */
static struct preload **
find(struct store *store, uint64_t id)
{
    struct preload **link = &store->preloads;

    while (*link != NULL && (*link)->id != id)
        link = &(*link)->next;
    return link;
}

static void
drop(struct store *store, struct preload **link)
{
    struct preload *preload = *link;

    if (store->observer != NULL)
        store->observer->preload(store, preload, bytes_of(NULL, 0));
    *link = preload->next;
    store->preload_count--;
    layout_deinit(&preload->collection);
    buf_deinit(&preload->name);
    mem_free(preload);
}

bool
preload_has_room(const struct store *store)
{
    return store->preload_count < STARTED_MAX;
}

void
preload_tick(struct store *store)
{
    struct preload_piece piece = {.kind = PRELOAD_DROP};
    uint32_t slot = 0;

    if (store->preload_count == 0) return;
    lock_take(&store->preload_lock);
    for (struct preload *at = store->preloads; at != NULL; at = at->next) {
        if (++at->idle_ticks < KEPT_TICKS) continue;
        piece.id = at->id;
        slot = at->key.slot;
    }
    lock_drop(&store->preload_lock);
    if (piece.id == 0) return;
    store_lock(store, slot);
    (void)preload_apply(store, slot, &piece);
    store_unlock(store, slot);
}

void
preload_free_all(struct store *store)
{
    while (store->preloads != NULL)
        drop(store, &store->preloads);
}

/* ---- building ---- */

static const struct collection *
find_long_to_log(struct store *store, uint32_t slot, uint64_t hash)
{
    const struct collection *source;
    struct found found;

    if (store->observer == NULL) return NULL;
    found = lookup_by_hash(store, slot, hash);
    if (found.place.bucket == NULL ||
        !object_is_indirect(place_object(found.place)))
        return NULL;
    source = object_indirect(place_object(found.place)).collection;
    return source->elements.count > 0 && image_bytes(source) > PRELOAD_LOG_BYTES
               ? source
               : NULL;
}

bool
preload_is_long_to_log(struct store *store, const struct store_key *key)
{
    return find_long_to_log(store, key->slot, key->hash) != NULL;
}

static struct preload *
start(struct store *store, uint32_t slot, const struct preload_piece *piece,
      const struct collection *source)
{
    struct preload *preload = mem_must_zero(sizeof(*preload));

    buf_must_reserve(&preload->name, piece->target.size + 1);
    wire_put_raw(&preload->name, piece->target);
    preload->key =
        store_key_in(store, slot, piece->db, buf_bytes(&preload->name));
    preload->id = piece->id;
    preload->is_shared = source != NULL;
    preload->count = source != NULL ? source->elements.count : piece->count;
    layout_init(&preload->collection, &store->pool,
                source != NULL ? source->type : piece->type);
    if (source != NULL) collection_copy(&preload->collection, source);
    preload->collection.stamp.bits = 1; /* a logged header needs one */
    store->preload_count++;
    return preload;
}

static bool
add_elements(struct store *store, struct preload *preload,
             const struct preload_piece *piece)
{
    struct collection *collection = &preload->collection;

    if (piece->kind != PRELOAD_ELEMENTS || piece->rank != preload->rank)
        return false;
    if (preload->rank == preload->count) return true;
    if (!change_set_run(collection, piece->operations) ||
        collection->overlay != NULL ||
        collection->elements.count <= piece->rank)
        return false;
    if (store->observer != NULL)
        store->observer->preload(store, preload, piece->operations);
    preload->rank = collection->elements.count;
    return preload->rank <= preload->count;
}

static bool
log_shared(struct store *store, struct preload *preload,
           const struct collection *source)
{
    struct buf operations = {0};
    uint64_t rank = preload->rank;
    bool is_fine =
        source != NULL &&
        source->elements.root == preload->collection.elements.root &&
        preload_write_elements(&preload->collection, &rank, &operations);

    if (is_fine && operations.used > 0)
        store->observer->preload(store, preload, buf_bytes(&operations));
    preload->rank = rank;
    buf_deinit(&operations);
    return is_fine && preload->logged.first_place != 0;
}

uint64_t
preload_apply(struct store *store, uint32_t slot,
              const struct preload_piece *piece)
{
    const struct collection *source =
        piece->kind == PRELOAD_SHARE
            ? find_long_to_log(store, piece->source_slot, piece->source_hash)
            : NULL;
    struct preload **link, *preload;
    uint64_t next = 0;

    lock_take(&store->preload_lock);
    link = find(store, piece->id);
    if (*link == NULL && piece->rank == 0 &&
        store->preload_count < PRELOADS_MAX &&
        (piece->kind == PRELOAD_ELEMENTS || source != NULL))
        *link = start(store, slot, piece, source);
    preload = *link;
    if (preload != NULL && preload->key.slot == slot) {
        if (preload->is_shared ? log_shared(store, preload, source)
                               : add_elements(store, preload, piece)) {
            preload->idle_ticks = 0;
            next = preload->rank < preload->count ? preload->rank
                                                  : PRELOAD_COMPLETE;
        } else {
            drop(store, link);
        }
    }
    lock_drop(&store->preload_lock);
    return next;
}

/* ---- using ---- */

static bool
is_complete(const struct preload *preload)
{
    return preload != NULL && preload->rank == preload->count;
}

static bool
is_ready(const struct preload *preload)
{
    return is_complete(preload) && !preload->is_shared &&
           preload->idle_ticks < READY_TICKS;
}

static bool
check(struct store *store, uint64_t id, bool (*test)(const struct preload *))
{
    bool result;

    lock_take(&store->preload_lock);
    result = test(*find(store, id));
    lock_drop(&store->preload_lock);
    return result;
}

bool
preload_is_complete(struct store *store, uint64_t id)
{
    return check(store, id, is_complete);
}

bool
preload_is_ready(struct store *store, uint64_t id)
{
    return check(store, id, is_ready);
}

bool
preload_copy(struct store *store, uint64_t id, struct collection *to)
{
    int64_t expire_ms = to->expire_ms;
    const struct preload *preload;
    bool is_found;

    lock_take(&store->preload_lock);
    preload = *find(store, id);
    is_found = is_complete(preload) && preload->collection.type == to->type;
    if (is_found) collection_copy(to, &preload->collection);
    lock_drop(&store->preload_lock);
    to->expire_ms = expire_ms;
    return is_found;
}

static bool
is_same(const struct preload *preload, const struct store_key *key,
        const struct collection *collection)
{
    return is_complete(preload) && collection->overlay == NULL &&
           preload->collection.elements.root == collection->elements.root &&
           preload->key.slot == key->slot && preload->key.db == key->db &&
           bytes_equal(preload->key.name, key->name);
}

uint64_t
preload_id_of(struct store *store, const struct store_key *key,
              const struct collection *collection)
{
    uint64_t id = 0;

    lock_take(&store->preload_lock);
    for (struct preload *at = store->preloads; at != NULL; at = at->next) {
        if (is_ready(at) && is_same(at, key, collection)) id = at->id;
    }
    lock_drop(&store->preload_lock);
    return id;
}

bool
preload_take_logged(struct store *store, const struct store_key *key,
                    const struct collection *collection, struct piece_log *out)
{
    struct preload *at;

    if (store->preload_count == 0) return false;
    lock_take(&store->preload_lock);
    for (at = store->preloads; at != NULL; at = at->next) {
        if (at->logged.first_place == 0 || !is_same(at, key, collection))
            continue;
        *out = at->logged;
        at->logged = (struct piece_log){0};
        break;
    }
    lock_drop(&store->preload_lock);
    return at != NULL;
}

void
preload_lose_logged(struct store *store, uint32_t slot, uint64_t place)
{
    if (store->preload_count == 0) return;
    lock_take(&store->preload_lock);
    for (struct preload *at = store->preloads; at != NULL; at = at->next) {
        if (at->key.slot == slot && at->logged.first_place <= place)
            at->logged.first_place = 0;
    }
    lock_drop(&store->preload_lock);
}
