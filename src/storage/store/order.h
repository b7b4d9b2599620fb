/*
 * order.h - keys that the store drops by itself, when replication is ordered.
 *
 * Expiry, purging and eviction then happen only between begin and end, and only
 * in the slots that `may_drop` accepts. An access leaves an expired key alone.
 */
#ifndef STORAGE_STORE_ORDER_H
#define STORAGE_STORE_ORDER_H

#include "base/lock_order.h"
#include "storage/store/lookup.h"
#include "storage/store/state.h"

static inline const struct store_order *
order_of_store(const struct store *store)
{
    return atomic_load_explicit(&store->order, memory_order_acquire);
}

/* Call it with no lock of the store, and pass the result to order_end(). */
static inline const struct store_order *
order_begin(const struct store *store)
{
    const struct store_order *order = order_of_store(store);

    return order != NULL && order->begin(order->self) ? order : NULL;
}

static inline void
order_end(const struct store_order *order)
{
    if (order != NULL) order->end(order->self);
}

/* Call it with no slot locked. Afterwards store_lock() is allowed. */
static inline void
order_exclude(const struct store *store)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL && !lock_order_allows_slots())
        (void)order->exclude(order->self, true);
}

/* The same, but return false if a command is slow. */
static inline bool
order_try_exclude(const struct store *store)
{
    const struct store_order *order = order_of_store(store);

    return order == NULL || lock_order_allows_slots() ||
           order->exclude(order->self, false);
}

/* Unlock a slot that store_visit_slot() has locked in order to drop keys. */
static inline void
order_unlock(struct store *store, uint32_t slot)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL && lock_order.is_dropping) order->visited(order->self);
    store_unlock(store, slot);
}

/* A write's frames must share a step of the commit log with its entry. */
static inline void
order_before_logging(const struct store *store)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL && lock_order.is_writing) order->logging(order->self);
}

static inline bool
order_may_drop(const struct store *store, uint32_t slot)
{
    const struct store_order *order = order_of_store(store);

    return order == NULL || order->may_drop(order->self, slot);
}

/* Return a negative time if the slot's expired fields must all stay. */
static inline bool
order_delays_expiry(const struct store *store, uint64_t hash)
{
    const struct store_order *order = order_of_store(store);

    return order != NULL && order->delays_expiry != NULL &&
           order->delays_expiry(order->self, hash);
}

/* Only this entry may tell a stuck piece that a sloppy write has passed it. */
static inline bool
order_needs_entry(const struct store *store, const struct object *object)
{
    return order_of_store(store) != NULL &&
           UNLIKELY(stamp_is_provisional(object_newest(object))) &&
           order_delays_expiry(store, lookup_object_hash(store, object));
}

static inline int64_t
order_confirmed_ms(const struct store *store, uint32_t slot)
{
    const struct store_order *order = order_of_store(store);

    return order != NULL ? order->confirmed_ms(order->self, slot) : INT64_MAX;
}

static inline void
order_note_dropped(const struct store *store, uint32_t slot, uint64_t hash,
                   enum store_drop why)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL) order->dropped(order->self, slot, hash, why);
}

/* Added to the slot in store_order.read if only eviction needs the read. */
enum { ORDER_READ_REPEATED = 1 << 15 };

static inline void
order_note_read(const struct store *store, const struct store_key *key,
                bool is_for_key_use)
{
    const struct store_order *order = order_of_store(store);

    if (order != NULL)
        order->read(order->self,
                    key->slot | (is_for_key_use ? 0 : ORDER_READ_REPEATED),
                    key->hash);
}

#endif
