/*
 * observer.h - notify a higher layer of every change to the store.
 *
 * The journal (persist/journal.h) is the observer. Each callback runs under the
 * slot's lock and must not change the slot. Without an observer, a notification
 * costs one NULL check.
 */
#ifndef STORAGE_STORE_OBSERVER_H
#define STORAGE_STORE_OBSERVER_H

#include "storage/store/collections/collection_view.h"
#include "storage/store/state.h"

/* For wipe(): drop only the floors and horizons. */
enum { OBSERVER_WIPE_FLOORS = STORE_ALL_HIGH_DBS + 1 };

struct store_observer {
    /* An entry has a new version. The observer sets the object's place. */
    void (*write)(struct store *store, uint32_t slot, struct object *object);
    /* An indirect collection has taken this change set. */
    void (*change)(struct store *store, uint32_t slot,
                   const struct object *object, struct bytes change_set);
    /* A preload has these elements from its rank on. None: it is dropped. */
    void (*preload)(struct store *store, struct preload *preload,
                    struct bytes operations);
    /* Only the expiry changed. `before` is the previous object_version(). */
    void (*expiry)(struct store *store, uint32_t slot, struct object *object,
                   uint64_t before);
    /* An entry is about to be removed without a tombstone. Not reported for
     * entries that expire or fall below a floor, since that can be deduced. */
    void (*remove)(struct store *store, uint32_t slot,
                   const struct object *object, bool is_evicted);
    /* All entries and floors of a database (negative: of all) are dropped. */
    void (*wipe)(struct store *store, uint32_t slot, int32_t db);
    /* The floor of a database has risen; see floors_raise(). */
    void (*floor)(struct store *store, uint32_t slot, int32_t db,
                  struct stamp floor);
    void (*evicted_through)(struct store *store, uint32_t slot,
                            struct stamp stamp);
    void (*forgotten_through)(struct store *store, uint32_t slot,
                              struct stamp stamp);
    /* The lowest place that the log still holds. */
    uint64_t (*first_place)(const struct store *store);
    void (*free)(struct store_observer *observer);
};

/* The listener of store.h is separate: it needs only the key. */
static inline void
listener_changed(const struct store *store, uint64_t key_hash)
{
    if (store->listener.changed != NULL)
        store->listener.changed(store->listener.self, key_hash);
}

static inline void
listener_lost(struct store *store, enum store_loss why, uint32_t slot,
              const struct object *object)
{
    if (why == LOSS_EXPIRED && object_type(object) == TYPE_HASH &&
        store_key_expiry_ms(object) != object_expiry_ms(object)) {
        why = LOSS_ALL_FIELDS;
        store_count_expired_fields(
            store, object_indirect(object).collection->elements.count);
    }
    if (store->listener.lost == NULL) return;
    store->listener.lost(store->listener.self, why,
                         &(struct store_key){.name = object_key(object),
                                             .slot = slot,
                                             .db = object_db(object)});
}

static inline void
observer_write(struct store *store, uint32_t slot, struct object *object)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->write(store, slot, object);
}

static inline void
observer_expiry(struct store *store, uint32_t slot, struct object *object,
                uint64_t before)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->expiry(store, slot, object, before);
}

static inline void
observer_remove(struct store *store, uint32_t slot, const struct object *object,
                bool is_evicted)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->remove(store, slot, object, is_evicted);
}

static inline void
observer_wipe(struct store *store, uint32_t slot, int32_t db)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->wipe(store, slot, db);
}

static inline void
observer_floor(struct store *store, uint32_t slot, int32_t db,
               struct stamp floor)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->floor(store, slot, db, floor);
}

static inline void
observer_evicted_through(struct store *store, uint32_t slot, struct stamp stamp)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->evicted_through(store, slot, stamp);
}

static inline void
observer_forgotten_through(struct store *store, uint32_t slot,
                           struct stamp stamp)
{
    if (UNLIKELY(store->observer != NULL))
        store->observer->forgotten_through(store, slot, stamp);
}

/* Return 0 without an observer. */
static inline uint64_t
observer_first_place(const struct store *store)
{
    return store->observer != NULL ? store->observer->first_place(store) : 0;
}

#endif
