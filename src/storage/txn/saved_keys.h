/*
 * saved_keys.h - copies of entries, by key: an undo log, or staged changes.
 *
 * The slot of a key that is saved or put back must be locked.
 */
#ifndef STORAGE_TXN_SAVED_KEYS_H
#define STORAGE_TXN_SAVED_KEYS_H

#include "storage/store/entry_copy.h"
#include "storage/txn/key_set.h"

/* A zeroed one is empty. */
struct saved_keys {
    struct key_set set;
    struct entry_copy *copies; /* owned; by position in the set */
    uint32_t room;
    size_t staged_bytes, staged_largest; /* see saved_keys_stage() */
};

/* Drop all copies. */
void saved_keys_clear(struct saved_keys *saved);
void saved_keys_deinit(struct saved_keys *saved);

static inline bool
saved_keys_has(const struct saved_keys *saved, const struct store_key *key)
{
    return key_set_find(&saved->set, key) != KEY_SET_NONE;
}

/* Save the key's entry, replacing an earlier copy. Return false without memory;
 * a new key is then not added. */
WARN_UNUSED bool saved_keys_save(struct saved_keys *saved, struct store *store,
                                 const struct store_key *key,
                                 enum copy_purpose purpose);
/* The same for a staged entry, whose real one is `real`. It counts the memory
 * of all staged entries, and notes the largest so far. */
WARN_UNUSED bool saved_keys_stage(struct saved_keys *saved, struct store *store,
                                  const struct store_key *key,
                                  const struct entry_copy *real);
/* Put the key's copy into the store, if there is one. It must be saved again
 * before the next call for that key. */
void saved_keys_put(struct saved_keys *saved, struct store *store,
                    const struct store_key *key);
/* Put all copies back, newest first, and drop them. */
void saved_keys_restore(struct saved_keys *saved, struct store *store);

#endif
