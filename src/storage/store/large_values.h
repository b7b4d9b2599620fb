/*
 * large_values.h - send and receive large strings without copying them.
 */
#ifndef STORAGE_STORE_LARGE_VALUES_H
#define STORAGE_STORE_LARGE_VALUES_H

#include "base/slice.h"
#include "storage/store/store.h"

enum { LARGE_VALUE_BYTES = 16 * 1024 };

/* Keep the value unchanged at its address until it is unpinned, whatever
 * happens to its key. The object is a plain string of at least
 * LARGE_VALUE_BYTES, and its slot is locked. Unpinning needs no lock. */
void large_values_pin(struct store *store, const struct object *object);
void large_values_unpin(struct store *store, const struct object *object);
/* Return the key's string, pinned until the slice is released, if `stamp` is
 * its version. Otherwise, or if its slot is locked, the slice has no block. */
struct slice large_values_share(struct store *store,
                                const struct store_key *key,
                                struct stamp stamp);

struct large_offer {
    struct object *object; /* pinned; the caller unpins it */
    char *value;
    size_t size, received;
    size_t room; /* at `value`; may exceed its size */
};

/* Allocate the object for a large string that is about to arrive. A write of
 * the bytes at offer->value takes it over, if its key's size and expiry are as
 * announced. Return false without memory. */
bool large_values_offer(struct store *store, size_t key_size, size_t size,
                        bool has_expiry, struct large_offer *offer);
/* Append to the value. The bytes may be in their place already. An offer
 * without an object gets no checksum. */
void large_values_receive(struct large_offer *offer, struct bytes part);

/* Estimate the length of the key's string, or return 0 if there is none in
 * memory. With `any_type`, a collection counts too. The slot is locked. */
size_t large_values_measure(struct store *store, const struct store_key *key,
                            bool any_type);
/* The same without the slot's lock. Return `if_locked` if another has it. */
size_t large_values_peek(struct store *store, const struct store_key *key,
                         bool any_type, size_t if_locked);
/* Guess whether the key has a string that can be pinned. */
bool large_values_may_pin(struct store *store, const struct store_key *key);

#endif
