/* Collections in a store, for tests. */
#ifndef UNIT_STORE_COLLECTIONS_H
#define UNIT_STORE_COLLECTIONS_H

#include "base/rng.h"
#include "ring.h"
#include "storage/store/collections/collection_edit.h"

/* Begin an edit of the key. Return NULL if it holds another type. */
static inline struct collection *
edit_begin(struct collection_edit *edit, struct store *store,
           const struct store_key *key, enum value_type type, int64_t wall)
{
    const struct object *live = store_get(store, key, STORE_TOUCH, wall);

    if (live != NULL && object_stored_type(live) != type) return NULL;
    *edit = (struct collection_edit){0};
    return collection_edit_begin(edit, store, key, live, type, true, wall);
}

static inline void
edit_commit(struct collection_edit *edit, struct store *store)
{
    if (!collection_edit_commit(edit, store)) abort();
    collection_edit_deinit(edit);
}

static inline void
change_element(struct collection *collection, struct rng *rng, size_t most)
{
    static thread_local char data[4096];
    enum value_type type = collection->type;
    uint64_t count = collection_count(collection);
    uint8_t name = (uint8_t)rng_below(rng, 200);
    struct element element = {.name = bytes_of(&name, 1),
                              .value = bytes_of(data, 1 + rng_below(rng, most)),
                              .score = (double)rng_below(rng, 9)};

    memset(data, name, element.value.size);
    if (type == TYPE_BYTES) {
        collection_patch(collection, 0, (uint32_t)rng_below(rng, 40 * most),
                         element.value);
    } else if (count > 0 && rng_below(rng, 4) == 0) {
        collection_remove_range(collection, rng_below(rng, count), 1);
    } else if (type == TYPE_LIST) {
        collection_insert(collection, rng_below(rng, count + 1), element.value);
    } else {
        (void)collection_put(collection, &element);
    }
}

/* Make a random change to the key's collection, or create one of any type.
 * Values have up to `most` bytes, at most 4096. */
static inline void
change_collection(struct store *store, const struct store_key *key,
                  struct rng *rng, size_t most, int64_t wall)
{
    const struct object *live = store_get(store, key, STORE_TOUCH, wall);
    enum value_type type =
        live != NULL ? object_stored_type(live) : TYPE_HASH + rng_below(rng, 6);
    uint64_t count = rng_below(rng, 10) == 0 ? 60 : 1;
    struct collection_edit edit;
    struct collection *collection;

    if (type == TYPE_STRING) return;
    collection = edit_begin(&edit, store, key, type, wall);
    for (; count > 0; count--)
        change_element(collection, rng, most);
    edit_commit(&edit, store);
}

static inline bool
add_to_digest(void *context, const struct element *element)
{
    uint64_t *sums = context; /* the digest, and the rank in a list or 0 */
    uint64_t score;

    memcpy(&score, &element->score, sizeof(score));
    sums[0] += hash_mix(hash_mix(hash_plain(element->name),
                                 hash_plain(element->value) + sums[1]),
                        score + (uint64_t)element->expire_ms);
    sums[1] += sums[1] != 0;
    return true;
}

/* A digest of the collection that clients see; 0 if there is none. Versions do
 * not cover the elements, so tests compare this as well. */
static inline uint64_t
contents_digest(struct store *store, const struct store_key *key, int64_t wall)
{
    const struct object *object = store_get(store, key, STORE_NO_TOUCH, wall);
    struct collection_view view;
    struct collection *collection;
    uint64_t sums[2];

    if (object == NULL || !object_is_collection(object)) return 0;
    collection = collection_view_open(&view, store, object);
    collection->now_ms = wall;
    sums[0] = hash_mix(hash_plain(collection_bytes(collection)),
                       (uint64_t)collection->expire_ms + collection->type);
    sums[1] = collection->type == TYPE_LIST;
    collection_walk(collection, 0, UINT64_MAX, false, add_to_digest, sums);
    collection_view_close(&view);
    return sums[0];
}

#endif
