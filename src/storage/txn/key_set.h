/*
 * key_set.h - distinct keys, numbered in the order in which they were added.
 */
#ifndef STORAGE_TXN_KEY_SET_H
#define STORAGE_TXN_KEY_SET_H

#include "storage/store/store.h"

#define KEY_SET_NONE UINT32_MAX

struct name_block;

/* A zeroed set is empty. */
struct key_set {
    struct store_key *keys; /* owned */
    uint32_t count, room;
    uint32_t *index; /* owned; positions + 1, by hash. NULL while it is small */
    struct name_block *names; /* owned */
};

/* Remove all keys. A small set keeps its memory. */
void key_set_clear(struct key_set *set);
void key_set_deinit(struct key_set *set);

/* Fill a zeroed set with these keys, whose names must outlive it. It cannot be
 * cleared or added to. Return false without memory. */
WARN_UNUSED bool key_set_borrow(struct key_set *set,
                                const struct store_key *keys, uint32_t count);

/* Return the key's position, or KEY_SET_NONE. */
uint32_t key_set_find(const struct key_set *set, const struct store_key *key);
/* Add the key unless it is there, and return its position; KEY_SET_NONE without
 * memory. Its name is copied, and stays in place until the set is cleared. */
uint32_t key_set_add(struct key_set *set, const struct store_key *key);

#endif
