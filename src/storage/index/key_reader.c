#include "storage/index/key_reader.h"

#include "storage/persist/cold_reads.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/fetch.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"
#include "storage/types/image.h"

enum {
    /* A value may leave memory again before its visit. Like a command, the
     * reader then gives up on the background, and waits for the disk. */
    TRIES_MAX = 3,
    LIST_ENTRIES = 32, /* looked at in one call, on average */
    LOCK_COST = 30,
    ENTRY_COST = 100, /* to pass, or to free after a flush */
    LOOKUP_COST = 300,
    DISK_COST = 3000,
};

bool
key_reader_is_document(const struct schema *schema, const struct object *object)
{
    return !(object->flags & OBJECT_TOMBSTONE) && object_db(object) == 0 &&
           object_stored_type(object) ==
               (schema->is_json ? TYPE_JSON : TYPE_HASH) &&
           schema_covers(schema, object_key(object));
}

uint64_t
key_reader_cost(const struct schema *schema,
                const struct collection *collection)
{
    uint64_t bytes = collection_payload_bytes(collection);

    return (uint64_t)schema->field_count * (schema->is_json ? 300 : 60) +
           (schema->is_json ? bytes : min_u64(bytes, 1 << 20) / 8);
}

bool
key_reader_lock(struct store *store, uint32_t slot, uint32_t *budget)
{
    uint32_t allowed = *budget / ENTRY_COST + 1, left = allowed;
    bool is_locked = store_visit_within(store, slot, &left);

    budget_spend(budget, LOCK_COST + (allowed - left) * ENTRY_COST);
    return is_locked;
}

/* ---- listing ---- */

struct listing {
    const struct key_reader *reader;
    uint64_t from, *hashes;
    uint32_t count, seen;
    uint64_t cut; /* the least hash that did not fit; 0: none */
};

static void
list_entry(void *context, struct object *object)
{
    struct listing *list = context;
    uint32_t most = 0;
    uint64_t hash;

    list->seen++;
    if (!key_reader_is_document(list->reader->schema, object)) return;
    hash = lookup_object_hash(list->reader->store, object);
    if (hash < list->from || (list->cut != 0 && hash > list->cut)) return;
    if (list->count < READER_LIST_MAX) {
        list->hashes[list->count++] = hash;
        return;
    }
    for (uint32_t i = 1; i < READER_LIST_MAX; i++)
        if (list->hashes[i] > list->hashes[most]) most = i;
    list->cut = max_u64(hash, list->hashes[most]);
    list->hashes[most] = min_u64(hash, list->hashes[most]);
}

/* As in store/scan.c, a range of tags is a range of hashes at any table size.
 */
uint32_t
key_reader_list(const struct key_reader *reader, uint32_t slot, uint64_t *from,
                uint64_t hashes[READER_LIST_MAX], uint32_t *budget)
{
    const struct table *table =
        slot_table_of(&reader->store->slots[slot], *from);
    struct listing list = {.reader = reader, .from = *from, .hashes = hashes};
    uint32_t tag = hash_tag(*from, table->depth), shift = 48 - table->depth;
    uint32_t tags = (uint32_t)min_u64(
        0x10000 * LIST_ENTRIES / max_u64(table->used, 1), 0x10000 - tag);

    table_visit_tags(table, tag, tag + tags, list_entry, &list);
    *from = list.cut != 0 ? list.cut : ((*from >> shift) + tags) << shift;
    budget_spend(budget, list.seen * ENTRY_COST);
    return list.count;
}

/* ---- visiting ---- */

void
key_reader_add(struct key_reader *reader, uint32_t slot, uint64_t hash,
               bool is_counted)
{
    ASSERT(reader->count < READER_KEYS);
    reader->keys[reader->count++] = (struct reader_key){
        .hash = hash, .slot = (uint16_t)slot, .is_counted = is_counted};
}

void
key_reader_clear(struct key_reader *reader)
{
    while (reader->count > 0)
        cold_reads_end(reader->store, reader->keys[--reader->count].read);
}

/* View a small hash in the bytes that were read for it. It stays on disk. */
static struct collection *
open_private(struct store *store, const struct reader_key *key,
             const struct object *object, struct collection_view *view)
{
    struct bytes value;

    if (key->read == NULL || key->read->data.used == 0 ||
        object_is_cold_collection(object) ||
        !disk_tier_plain_value(object, buf_bytes(&key->read->data), &value))
        return NULL;
    (void)collection_view_empty(view, store, object_inline_type(object->flags));
    image_borrow(&view->local, &view->leaf, value);
    store->fetched++;
    return view->collection;
}

/* Return true if the value will be read in the background. */
static bool
read_later(struct store *store, struct reader_key *key, bool is_first)
{
    cold_reads_end(store, key->read);
    key->read = NULL;
    if (key->tries == TRIES_MAX) return false;
    if (!is_first && cold_reads_are_many(store)) return true;
    key->read = cold_reads_begin(store, key->slot, key->hash,
                                 key->tries++ == 0 ? UINT32_MAX : 0);
    return key->read != NULL;
}

static void
open_stored(struct store *store, struct found *found, struct key_visit *visit,
            struct collection_view *view)
{
    const struct object *object = visit->object;
    uint64_t unreadable = store_unreadable(store);

    if (!object_is_readable(object)) object = fetch_to_read(store, found);
    if (object == NULL) {
        visit->object = place_object(found->place);
        visit->is_damaged = store_unreadable(store) != unreadable;
    } else if (object->flags & OBJECT_TOMBSTONE) { /* see cold_apply_floor() */
        visit->object = NULL;
    } else {
        visit->object = object;
        visit->collection = collection_view_open(view, store, object);
    }
}

/* Return false if the key has to wait. Its slot is locked. */
static bool
visit_key(struct key_reader *reader, struct reader_key *key, bool is_first,
          uint32_t *budget)
{
    struct store *store = reader->store;
    struct found found = lookup_by_hash(store, key->slot, key->hash);
    struct key_visit visit = {.key = key};
    struct collection_view view;

    budget_spend(budget, LOOKUP_COST);
    if (found.place.bucket != NULL &&
        key_reader_is_document(reader->schema, place_object(found.place)))
        visit.object = place_object(found.place);
    if (visit.object != NULL && object_is_external(visit.object)) {
        budget_spend(budget, DISK_COST);
        visit.collection = open_private(store, key, visit.object, &view);
        if (visit.collection == NULL && read_later(store, key, is_first))
            return false;
    }
    if (visit.object != NULL && visit.collection == NULL)
        open_stored(store, &found, &visit, &view);
    budget_spend(budget, reader->visit(reader->context, &visit));
    if (visit.collection != NULL) collection_view_close(&view);
    return true;
}

enum index_progress
key_reader_run(struct key_reader *reader, uint32_t *budget)
{
    struct store *store = reader->store;
    bool has_waited = false; /* for a slow command; once is enough */
    uint32_t kept = 0;

    for (uint32_t i = 0; i < reader->count; i++) {
        struct reader_key *key = &reader->keys[i];
        bool is_done = false;

        if (*budget > 0 && !cold_reads_is_pending(key->read) &&
            !(has_waited && store_is_locked(store, key->slot))) {
            if (key_reader_lock(store, key->slot, budget)) {
                is_done = visit_key(reader, key, kept == 0, budget);
                store_unlock(store, key->slot);
            } else {
                has_waited = true;
            }
        }
        if (is_done) {
            cold_reads_end(store, key->read);
        } else {
            reader->keys[kept++] = *key;
        }
    }
    reader->count = kept;
    return kept == 0 ? INDEX_DONE : *budget == 0 ? INDEX_MORE : INDEX_WAITING;
}
