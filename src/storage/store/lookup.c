/*
 * Hash keys, prefetch their memory and find their entries.
 */
#include "storage/store/lookup.h"

#include "storage/store/eviction/heat.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

uint64_t
lookup_hash(const struct store *store, uint32_t db, struct bytes name)
{
    uint64_t hash = hash_bytes(&store->hash_key, name);

    return db == 0 ? hash : hash_mix(hash, db);
}

struct store_key
store_key(const struct store *store, uint32_t db, struct bytes name)
{
    return (struct store_key){
        .name = name,
        .hash = lookup_hash(store, db, name),
        .slot = lookup_slot(store, db, name),
        .db = db,
    };
}

struct store_key
store_key_in(const struct store *store, uint32_t slot, uint32_t db,
             struct bytes name)
{
    return (struct store_key){name, lookup_hash(store, db, name), slot, db};
}

bool
store_has_rules(const struct store *store)
{
    return lookup_placement(store) != NULL || store_pinned_dbs(store) != 0;
}

uint32_t
store_pinned_dbs(const struct store *store)
{
    return atomic_load_explicit(&store->pinned, memory_order_relaxed);
}

void
store_prefetch_slot(const struct store *store, const struct store_key *key)
{
    PREFETCH_WRITE(&store->slots[key->slot]);
    if (!store->is_single) PREFETCH(&store->changes[key->slot]);
}

void
store_prefetch_write(const struct store *store, uint32_t slot)
{
    const struct ring *ring =
        atomic_load_explicit(&store->ring, memory_order_acquire);

    if (ring != NULL) PREFETCH_WRITE(&ring->slots[slot]);
    PREFETCH(&store->expire_at[slot]);
}

/* The first bucket of the key, or NULL. */
static const struct bucket *
home_bucket(struct slot *slot, uint64_t hash, uint32_t *tag)
{
    const struct table *table = slot_table_of(slot, hash);

    if (table->buckets == NULL) return NULL;
    *tag = hash_tag(hash, table->depth);
    return &table->buckets[table_home(table, *tag)];
}

void
store_prefetch_bucket(const struct store *store, const struct store_key *key)
{
    struct slot *slot = &store->slots[key->slot];
    uint32_t tag;

    if (!store->is_single && !lock_try(&slot->lock)) return;
    PREFETCH_WRITE(home_bucket(slot, key->hash, &tag));
    if (!store->is_single) lock_drop(&slot->lock);
}

/* Return the first object with the hash's tag, without reading any. Another key
 * with that tag is rare. */
static inline const struct object *
tagged_object(struct slot *slot, uint64_t hash)
{
    const struct table *table = slot_table_of(slot, hash);
    uint32_t tag = hash_tag(hash, table->depth), at = table_home(table, tag);

    for (uint32_t left = table->buckets != NULL ? table->bucket_count : 0;
         left > 0; left--) {
        const struct bucket *bucket = &table->buckets[at];

        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            if (entry_tag(bucket->entry[i]) == tag && bucket->entry[i] != 0)
                return entry_object(bucket->entry[i]);
        }
        if (bucket_passed(bucket) == 0) break;
        if (++at == table->bucket_count) at = 0;
    }
    return NULL;
}

void
store_prefetch_object(const struct store *store, const struct store_key *key)
{
    struct slot *slot = &store->slots[key->slot];
    const char *object;

    if (!store->is_single && !lock_try(&slot->lock)) return;
    object = (const char *)tagged_object(slot, key->hash);
    if (object != NULL) {
        PREFETCH(object);
        PREFETCH(object + 64);
        PREFETCH(object + 128);
    } else {
        heat_prefetch_ghost(store, key->hash);
    }
    if (!store->is_single) lock_drop(&slot->lock);
}

void
store_prefetch(const struct store *store, const struct store_key *keys,
               uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        store_prefetch_slot(store, &keys[i]);
    for (uint32_t i = 0; i < count; i++)
        store_prefetch_bucket(store, &keys[i]);
    for (uint32_t i = 0; i < count; i++)
        store_prefetch_object(store, &keys[i]);
}

struct found
lookup_key(struct store *store, const struct store_key *key)
{
    struct slot *slot = &store->slots[key->slot];
    struct table *table = slot_table_of(slot, key->hash);
    uint32_t tag = hash_tag(key->hash, table->depth);

    return (struct found){
        .slot = slot,
        .table = table,
        .place = table_find(table, tag, key->db, key->name),
        .tag = tag,
    };
}

struct wanted {
    const struct store *store;
    uint64_t hash;
    struct object *object;
};

static void
look_at(void *context, struct object *object)
{
    struct wanted *wanted = context;

    if (lookup_object_hash(wanted->store, object) == wanted->hash)
        wanted->object = object;
}

struct found
lookup_by_hash(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = {.slot = &store->slots[slot]};
    struct wanted wanted = {.store = store, .hash = hash};

    found.table = slot_table_of(found.slot, hash);
    found.tag = hash_tag(hash, found.table->depth);
    table_visit_tags(found.table, found.tag, found.tag + 1, look_at, &wanted);
    if (wanted.object != NULL) {
        found.place = table_find_object(found.table, found.tag, wanted.object);
    }
    return found;
}
